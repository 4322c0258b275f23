/* support/env/testsettings.h - configuration files for a test to load, and parts to make them of. */
#ifndef RELMQ_TEST_SETTINGS_H
#define RELMQ_TEST_SETTINGS_H

#include "settings/settings.h"
#include "support/env/scratch.h"

#define SQL           "\"handler\":{\"kind\":\"sql\",\"statements\":[\"x\"]}"
#define QUEUES(list)  "{\"consumer\":{\"queues\":[" list "]}}"
#define LADDERS(list) "{\"consumer\":{\"queues\":[{\"queue\":\"a\"," SQL "}]},\"dlx\":{\"queues\":[" list "]}}"

static inline void no_environment(void)
{
	(void) unsetenv("RELMQ_MYSQL_PASSWORD");
	(void) unsetenv("RELMQ_RABBITMQ_PASSWORD");
}

static inline relmq_code load(const char *json, relmq__settings *s, relmq__error *err)
{
	return relmq__settings_load(s, scratch_text("relmq.json", json), err);
}

#endif
