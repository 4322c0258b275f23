/* settings/uri_parts.h - an address while it is parsed. */
#ifndef RELMQ_SETTINGS_URI_PARTS_H
#define RELMQ_SETTINGS_URI_PARTS_H

#include "base/buf.h"
#include "base/error.h"

typedef struct relmq__uri_report { /* the caller zeroes and frees it */
	relmq__buf keys;           /* the section's keys that the address has set, each between blanks */
	relmq__buf unused;         /* the parameters that mean nothing to relmq, with commas between them */
} relmq__uri_report;

enum { /* what an address says about TLS */
	RELMQ__URI_TLS = 1,
	RELMQ__URI_PLAIN = 2, /* TLS is not required */
	RELMQ__URI_VERIFY = 4,
	RELMQ__URI_NO_VERIFY = 8,   /* do not check the server's certificate */
	RELMQ__URI_ANY_SERVER = 16, /* check the certificate only if the settings have TLS, or a CA is named */
	/* The options below do not ask for TLS by themselves. */
	RELMQ__URI_NAME = 32,
	RELMQ__URI_ANY_NAME = 64, /* accept any name in the certificate, if a CA file is named */
	RELMQ__URI_TLS_1_3 = 128,
	RELMQ__URI_CLEAR = 256 /* the connection may be unencrypted beyond loopback too */
};

typedef struct relmq__uri_parts { /* NULL and 0: not there */
	const char *scheme;       /* for messages */
	bool is_database;
	char *user, *password, *host, *path;
	char **hosts; /* instead of host and port */
	size_t host_count;
	int64_t port;
	char *socket, *ca_file, *cert_file, *key_file, *server_name, *query_password; /* of the query */
	char *query_host, *query_port, *query_path, *query_login; /* of the query too; they must agree with the parts */
	unsigned tls_options;
	bool user_in_query;
	relmq__uri_report *report; /* NULL: an unknown parameter is refused */
	relmq__error *err;
} relmq__uri_parts;

relmq_code relmq__uri_refuse(relmq__uri_parts *p, const char *part, const char *why);
/** Reports something that means nothing to relmq. `p->report` must not be NULL. */
void relmq__uri_note_unused(relmq__uri_parts *p, const char *what);
/** Replaces *out by `n` bytes, percent-decoded. In a query only % and & need encoding. */
relmq_code relmq__uri_decode(relmq__uri_parts *p, const char *part, const char *s, size_t n, bool in_query, char **out);
/** `s` is what follows the path: nothing, or "?...". */
relmq_code relmq__uri_parse_query(relmq__uri_parts *p, const char *s);
bool relmq__uri_wants_tls(const relmq__uri_parts *p);
/** Whether a name that relmq does not know might ask for TLS, or for a property of it. */
bool relmq__uri_is_about_tls(const char *name);

#endif
