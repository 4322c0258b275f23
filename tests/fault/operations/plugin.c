/* plugin.c - the C handler of the scenes, which writes a row of `effects`, and commits if its argument says so. */
#include <relmq/plugin.h>

#include <mysql.h>
#include <stdio.h>
#include <string.h>

enum { BODY_MAX = 200 };

static bool commits;

static int open_plugin(const char *argument, void **state, relmq_error *err)
{
	(void) state;
	(void) err;
	commits = strcmp(argument, "commit") == 0;
	return 0;
}

static relmq_verdict on_message(relmq_delivery *d, MYSQL *tx, void *state)
{
	size_t len = 0;
	const char *body = relmq_delivery_body(d, &len);
	char hex[2 * BODY_MAX + 1];
	char sql[sizeof(hex) + 300];
	(void) state;

	if (len > BODY_MAX)
		return RELMQ_REJECT;
	(void) mysql_hex_string(hex, body, (unsigned long) len);
	(void) snprintf(sql, sizeof(sql),
	    "INSERT INTO effects (n, says, attempt, ms)"
	    " SELECT JSON_VALUE(body, '$.n'), JSON_VALUE(body, '$.says'), %u, JSON_VALUE(body, '$.ms')"
	    " FROM (SELECT CONVERT(X'%s' USING utf8mb4) AS body) AS message",
	    relmq_delivery_attempt(d), hex);
	if (mysql_query(tx, sql) == 0 && (!commits || mysql_query(tx, "COMMIT AND CHAIN") == 0))
		return RELMQ_DONE;
	relmq_delivery_reason(d, "%s", mysql_error(tx));
	return RELMQ_RETRY;
}

RELMQ_API const relmq_plugin *relmq_plugin_entry(void)
{
	static const relmq_plugin plugin = { .abi = RELMQ_PLUGIN_ABI, .open = open_plugin, .handle = on_message };
	return &plugin;
}
