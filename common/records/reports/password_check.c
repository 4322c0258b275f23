/* records/reports/password_check.c - keeps a report's fallbacks about the servers' passwords up to date. */
#include "records/reports/password_check.h"

#include <stdatomic.h>
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "db/session.h"
#include "settings/login.h"

enum { CHECK_MS = 10000, LOCK_WAIT_S = 1 };

/* Whether the server refuses the former password too. If that one works, the login itself notes the fallback. */
static bool refuses_all(const relmq__mysql_settings *s)
{
	relmq__db db;
	relmq__error err;

	relmq_code code = relmq__db_open_any(&db, s, LOCK_WAIT_S, false, &err);
	relmq__db_close(&db);
	return code == RELMQ_EDB && err.native == ER_ACCESS_DENIED_ERROR;
}

/* The account may get the new password between the two logins of a check, and then refuses both. So where the former
 * password has worked until now, the new one is tried once more, alone. */
static bool is_refused(const relmq__mysql_settings *s, const relmq__login *login, uint64_t hash)
{
	static _Atomic uint64_t awaited; /* the hash of a password whose last check has let some login in */

	if (!refuses_all(s)) {
		atomic_store(&awaited, hash);
		return false;
	}
	if (atomic_exchange(&awaited, 0) != hash)
		return true;

	relmq__mysql_settings alone = *s;
	alone.password = (char *) login->password;
	alone.password_file = NULL;
	alone.credential = NULL;
	return refuses_all(&alone);
}

/* A server may lock the account after a few refused logins in a row. So a password is not tried again after a check in
 * which no login has worked. */
static void check_database_password(const relmq__mysql_settings *s)
{
	static _Atomic uint64_t refused; /* the hash of that password */
	relmq__login login;

	relmq__login_mysql(&login, s);
	uint64_t hash = relmq__hash(login.password, strlen(login.password));

	if (relmq__login_has_worked(&login)) {
		atomic_store(&refused, 0);
		relmq__login_note_success(&login); /* a wrong file may have been put back */
	} else if (hash == atomic_load(&refused) || is_refused(s, &login, hash)) {
		atomic_store(&refused, hash);
		relmq__login_note_refusal(&login);
	}

	relmq__login_end(&login);
}

/* mq/renewal.c tries a new password of the broker. So here its file is only read, which notes an unusable one. */
void relmq__passwords_check(const relmq__settings *s, int64_t *due_ms)
{
	if (relmq__now_ms() < *due_ms)
		return;

	check_database_password(&s->mysql);
	if (s->broker != RELMQ__BROKER_NONE) {
		relmq__login login;
		relmq__login_rabbitmq(&login, &s->rabbitmq);
		relmq__login_end(&login);
	}

	*due_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("fallback.check_ms", CHECK_MS);
}
