/* publisher/daemon.c - keeps the relay where a signal handler finds it. */
#include "publisher/daemon.h"

#include <poll.h>

#include "base/log.h"
#include "base/minmax.h"
#include "program/usage.h"
#include "publisher/relay.h"

enum { LOCK_WAIT_S = 1, CHECK_MS = 1000, LOOK_MS = 50 };

static relmq__relay relay;

/* The time-outs are short, because the probes of `relmq run` are not answered meanwhile. */
int relmq__relay_daemon_check(const relmq__settings *s)
{
	relmq__db db = { 0 };
	relmq__vhost v = { .fits = true };
	relmq__error err = {};

	relmq__mysql_settings mysql = relmq__lease_bound_session(s, LOCK_WAIT_S);
	mysql.connect_timeout_ms = relmq__min(mysql.connect_timeout_ms, CHECK_MS);
	relmq_code code = RELMQ_OK;
	if (s->broker != RELMQ__BROKER_NONE) {
		code = relmq__db_open(&db, &mysql, LOCK_WAIT_S, &err);
		if (code == RELMQ_OK)
			code = relmq__vhost_compare(&db, s, &v, &err);
	}
	bool is_known = code == RELMQ_OK;
	relmq__db_close(&db);

	if (is_known && relmq__vhost_check_relay(&v, &err) != RELMQ_OK) {
		LOG_ERROR("relay", "%s", err.text);
		return RELMQ__EXIT_USAGE;
	}

	atomic_store(&relay.is_admitted, is_known);
	return RELMQ__EXIT_OK;
}

bool relmq__relay_daemon_await_check(void)
{
	while (!atomic_load(&relay.is_admitted) && !atomic_load(&relay.stop))
		(void) poll(NULL, 0, LOOK_MS);
	return atomic_load(&relay.is_admitted);
}

int relmq__relay_daemon_run(const relmq__settings *s)
{
	relmq__error err;
	if (relmq__relay_run(&relay, s, &err) == RELMQ_OK)
		return RELMQ__EXIT_OK;
	LOG_ERROR("relay", "%s", err.text);
	return err.code == RELMQ_ECONFIG ? RELMQ__EXIT_USAGE : RELMQ__EXIT_FAILED;
}

void relmq__relay_daemon_stop(void)
{
	relmq__relay_stop(&relay);
}
