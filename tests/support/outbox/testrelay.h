/* support/outbox/testrelay.h - the set-up of a test program that runs one relay into one queue. */
#ifndef RELMQ_TEST_RELAY_H
#define RELMQ_TEST_RELAY_H

#include <criterion/criterion.h>

#include "support/outbox/testoutbox.h"

static env e;
static proc relay;
static arrived got;

/** Opens the env and declares its queue. `keys` are those of the section "publisher"; NULL: the test sets them. */
static inline void relay_setup(const char *keys)
{
	env_open(&e);
	env_declare(&e, e.queue, NULL);
	if (keys != NULL)
		env_config(&e, "\"publisher\":{%s}", keys);
}

static inline void relay_teardown(void)
{
	proc_kill(&relay);
	arrived_free(&got);
	env_close(&e);
}

/** A suite that needs no other set-up. */
#define RELAY_SUITE(name, timeout_s, keys) \
	static void name##_setup(void)     \
	{                                  \
		relay_setup(keys);         \
	}                                  \
	TestSuite(name, .init = name##_setup, .fini = relay_teardown, .timeout = (timeout_s))

static inline void expect_stopped(int64_t within_ms)
{
	int status = proc_stop(&relay, within_ms);
	cr_expect_eq(status, 0, "exit status %d", status);
}

#endif
