/* publisher/daemon.c - keeps the relay where a signal handler finds it. */
#include "publisher/daemon.h"

#include "base/log.h"
#include "program/usage.h"
#include "publisher/relay.h"

static relmq__relay relay;

int relmq__relay_daemon_run(const relmq__settings *s)
{
	relmq_error err;
	if (relmq__relay_run(&relay, s, &err) == RELMQ_OK)
		return RELMQ__EXIT_OK;
	LOG_ERROR("relay", "%s", err.text);
	return err.code == RELMQ_ECONFIG ? RELMQ__EXIT_USAGE : RELMQ__EXIT_FAILED;
}

void relmq__relay_daemon_stop(void)
{
	relmq__relay_stop(&relay);
}
