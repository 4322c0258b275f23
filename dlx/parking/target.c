/* dlx/parking/target.c - parses --to, and computes the address of each message. */
#include "dlx/parking/target.h"

#include <string.h>

#include "base/cell.h"

static const char *after_prefix(const char *text, const char *word)
{
	size_t n = strlen(word);
	return strncmp(text, word, n) == 0 ? text + n : NULL;
}

/* All text after the prefix is the name, so a name may contain any character. */
bool relmq__target_parse(relmq__target *t, const char *text)
{
	const char *queue = after_prefix(text, "queue:");
	const char *exchange = after_prefix(text, "exchange:");
	*t = (relmq__target){ .kind = RELMQ__TO_ORIGIN };

	if (queue != NULL)
		*t = (relmq__target){ RELMQ__TO_EXCHANGE, "", queue };
	if (exchange != NULL)
		*t = (relmq__target){ RELMQ__TO_EXCHANGE, exchange, NULL };

	return (queue != NULL && queue[0] != '\0') || exchange != NULL || strcmp(text, "origin") == 0;
}

bool relmq__target_is_one(const relmq__target *t)
{
	return t->kind == RELMQ__TO_WORK || (t->kind == RELMQ__TO_EXCHANGE && t->routing_key != NULL);
}

bool relmq__target_address(
    const relmq__target *t, const relmq__parked *what, const char *work_queue, relmq__address *out)
{
	const char *exchange = t->kind == RELMQ__TO_ORIGIN ? what->exchange : t->exchange;
	const char *key = t->kind == RELMQ__TO_EXCHANGE && t->routing_key != NULL ? t->routing_key : what->routing_key;
	if (t->kind == RELMQ__TO_WORK) {
		exchange = "";
		key = work_queue;
	}

	if (exchange == NULL || key == NULL)
		return false;
	*out = (relmq__address){ amqp_cstring_bytes(exchange), amqp_cstring_bytes(key) };
	return true;
}

void relmq__address_print(FILE *out, const relmq__address *a)
{
	if (a->exchange.len > 0) {
		(void) fputs("exchange ", out);
		relmq__cell_print_whole(out, a->exchange.bytes, a->exchange.len);
		(void) fputs(", routing key ", out);
	}
	relmq__cell_print_whole(out, a->routing_key.bytes, a->routing_key.len);
}
