/* settings/removed.c - the keys and values that earlier releases had, each with the step that replaces it. */
#include <string.h>

#include "settings/config_inside.h"

#define OLD_DEFAULTS                                                                                       \
	"missing, isolation, on_retry, on_error and unroutable.default have new defaults; set them as the" \
	" guide to upgrading says, and write \"0.7\""

static const struct {
	const char *key;
	const char *value; /* NULL: the key itself is gone */
	const char *step;
} removed[] = {
	{ "defaults", "0.4", OLD_DEFAULTS },
	{ "defaults", "0.5", OLD_DEFAULTS },
	{ "indexes", NULL,
	    "remove it; setup adds the indexes that are needed, and `relmq migrate --indexes all` the others" },
	{ "ids_reused", NULL, "remove it; a message that reuses an id is parked, which the problem `parked` reports" },
	{ "retry", NULL, "remove it; every retry waits in message_deferred, for the delays of tiers" },
	{ "keyed_priority", "warn",
	    "remove the key, which keeps each key's order, or write \"keep\" to send priorities" },
	{ "on_error", "outage", "remove the key, or write \"by_cause\", which also waits while other messages fail" },
};

const char *relmq__config_removed(const char *key, const char *value)
{
	for (size_t i = 0; i < sizeof(removed) / sizeof(removed[0]); i++) {
		const char *gone = removed[i].value;
		bool is_same_value = gone == NULL || value == NULL ? gone == value : strcmp(gone, value) == 0;
		if (is_same_value && strcmp(removed[i].key, key) == 0)
			return removed[i].step;
	}
	return NULL;
}
