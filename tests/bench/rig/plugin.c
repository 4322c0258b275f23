/* plugin.c - the effect of BENCH_STATEMENT written by a plugin: one INSERT a batch, or a message. */
#include <relmq/plugin.h>

#include <mysql.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROW_MAX = 600 };

/* {"n":N,...}, and keys that need no escaping: the bench writes them. */
static size_t add_row(char *at, const relmq_delivery *d, size_t i)
{
	size_t len;
	const char *body = relmq_delivery_body(d, &len);
	return (size_t) snprintf(at, ROW_MAX, "%s(%llu,'%s',NOW(6))", i > 0 ? "," : "",
	    strtoull(body + strlen("{\"n\":"), NULL, 10), relmq_delivery_key(d));
}

static relmq_verdict on_batch(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *state)
{
	static const char head[] = "INSERT INTO bench_effect (n, business_key, at) VALUES ";
	char *sql = malloc(sizeof(head) + n * ROW_MAX);
	size_t len = sizeof(head) - 1;
	(void) state;
	if (sql == NULL)
		return RELMQ_RETRY;
	memcpy(sql, head, len);
	for (size_t i = 0; i < n; i++)
		len += add_row(sql + len, ds[i], i);
	int failed = mysql_real_query(tx, sql, (unsigned long) len);
	free(sql);
	return failed ? RELMQ_RETRY : RELMQ_DONE;
}

static relmq_verdict on_message(relmq_delivery *d, MYSQL *tx, void *state)
{
	return on_batch((relmq_delivery *const *) &d, 1, tx, state);
}

RELMQ_API const relmq_plugin *relmq_plugin_entry(void)
{
	static const relmq_plugin plugin = {
		.abi = RELMQ_PLUGIN_ABI,
		.handle = on_message,
		.handle_batch = on_batch,
	};
	static const relmq_plugin singly = { .abi = RELMQ_PLUGIN_ABI, .handle = on_message };
	return getenv("BENCH_PLUGIN_SINGLY") != NULL ? &singly : &plugin;
}
