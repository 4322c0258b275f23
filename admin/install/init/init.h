/* admin/install/init/init.h - `relmq init`, which writes a first configuration. It reads from the servers, and changes
 * nothing there. */
#ifndef RELMQ_ADMIN_INSTALL_INIT_INIT_H
#define RELMQ_ADMIN_INSTALL_INIT_INIT_H

#include <limits.h>

#include "base/buf.h"
#include "program/args.h"

/* The `concurrency` of a queue with --url. With fewer calls, the consumer claims and marks in small batches, which cost
 * the database more. With more, a service that opens a session for each call could use up MySQL's 151. */
enum { RELMQ__INIT_CONCURRENCY = 100 };

typedef enum relmq__init_file { /* in the order of writing: a configuration never names a file that is missing */
	RELMQ__INIT_MYSQL_PASSWORD,
	RELMQ__INIT_RABBITMQ_PASSWORD,
	RELMQ__INIT_PAGE_PASSWORD,
	RELMQ__INIT_HANDLER_HEADERS,
	RELMQ__INIT_SCHEMA, /* the files before this one are secret */
	RELMQ__INIT_CONFIG,
	RELMQ__INIT_FILES
} relmq__init_file;

typedef struct relmq__init {
	const relmq__args *args;
	relmq__settings s; /* the default settings, overridden by the URLs */
	bool has_broker, doorbell;
	bool has_local_time; /* the server gives new sessions another time zone than UTC */
	bool has_found_tls;  /* the URL is silent on the database's TLS, and init has tried to verify it */
	const char *queue;
	char paths[RELMQ__INIT_FILES][PATH_MAX];
	relmq__buf contents[RELMQ__INIT_FILES]; /* empty: the file is not needed */
	bool is_random[RELMQ__INIT_FILES];      /* a file that exists is kept, since others may know its secret */
} relmq__init;

/** Exit status 1: a server refuses, or a file is in the way; nothing is written then. */
int relmq__admin_init(const relmq__settings *none, const relmq__args *a);

/** servers.c: logs in, and sets `doorbell` and `has_local_time`. Returns an exit status. */
int relmq__init_ask_servers(relmq__init *in);
/** tls.c: call after a login has worked. If the URL is silent and the database is beyond loopback, turns verified TLS
 *  on in the settings, if the system's authorities vouch for each server. */
void relmq__init_find_tls(relmq__init *in);
/** tls.c: whether one of the broker's servers is beyond loopback. */
bool relmq__init_broker_is_far(const relmq__init *in);
/** tls.c: prints a line for each connection beyond loopback that is unencrypted, or whose TLS init has chosen. */
void relmq__init_tell_tls(const relmq__init *in);
/** secrets.c: fills `contents` and `is_random` for the secret files. Returns an exit status. */
int relmq__init_make_secrets(relmq__init *in);
/** text.c: fills the other `contents`. False: out of memory. */
bool relmq__init_compose(relmq__init *in);
/** files.c: fills `paths`, and refuses an existing configuration without --force. Returns an exit status. */
int relmq__init_name_files(relmq__init *in);
/** files.c: writes `contents` to `paths`. Returns an exit status. */
int relmq__init_write_files(const relmq__init *in);

#endif
