/* records/password_check.c - keeps a report's fallbacks about the servers' passwords up to date. */
#include "records/password_check.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "db/session.h"
#include "settings/login.h"

enum { CHECK_MS = 10000, LOCK_WAIT_S = 1 };

static void check_database_password(const relmq__mysql_settings *s)
{
	relmq__login login;
	relmq__login_mysql(&login, s);
	bool has_worked = relmq__login_has_worked(&login);
	if (has_worked)
		relmq__login_note_success(&login); /* a wrong file may have been put back */
	relmq__login_end(&login);
	if (has_worked)
		return;

	relmq__db db;
	relmq_error ignored; /* the login notes a fallback, and the other sessions tell of an outage */
	(void) !relmq__db_open_any(&db, s, LOCK_WAIT_S, false, &ignored);
	relmq__db_close(&db);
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
