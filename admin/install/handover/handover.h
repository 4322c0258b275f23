/* admin/install/handover/handover.h - prints what a DBA and a broker's administrator must run for a service. Nothing
 * here asks a server or needs a password. */
#ifndef RELMQ_ADMIN_INSTALL_HANDOVER_HANDOVER_H
#define RELMQ_ADMIN_INSTALL_HANDOVER_HANDOVER_H

#include "needs/needs.h"
#include "program/args.h"

enum { RELMQ__ACCOUNTS_MAX = 4, RELMQ__ACCOUNT_NAME_SIZE = 272 };

typedef struct relmq__account {
	char name[RELMQ__ACCOUNT_NAME_SIZE];
	unsigned programs; /* bits of relmq__needer */
} relmq__account;

typedef struct relmq__accounts {
	const char *service; /* --service, or else mysql.database */
	relmq__account items[RELMQ__ACCOUNTS_MAX];
	size_t count;
	bool is_missing_in_file; /* the one account is named after the service, and the file must still name it */
} relmq__accounts;

/** The accounts on one server. There is one, called `user` as in the file, or for NULL after the service. With
 *  --each-program there is one for each program, such as SERVICE-relay, and none for a consumer without queues. */
relmq__accounts relmq__accounts_of(const relmq__settings *s, const relmq__args *a, const char *user);
/** Says on stderr if the file's `key` must still name the account. */
void relmq__accounts_tell_of_name(const relmq__accounts *accounts, const char *key);

/** `relmq setup --print grants`. Returns the exit status. */
int relmq__handover_print_grants(const relmq__settings *s, const relmq__args *a);
/** `relmq setup --print broker`. `version` is that of --rabbitmq, or 0. Returns the exit status. */
int relmq__handover_print_broker(const relmq__settings *s, const relmq__args *a, unsigned version);

#endif
