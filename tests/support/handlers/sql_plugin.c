/* sql_plugin.c - a plugin that runs each line of the body as a statement. With the argument "step" it does so in one
 * step of relmq/step.h. With "prepared" it prepares and closes each statement, and gives no reason for a failure.
 * "prepared step" combines the two. The line "crash" kills the process: the tests take an abort for a fault of
 * relmq. */
#include <relmq/plugin.h>
#include <relmq/step.h>

#include <signal.h>
#include <stdlib.h>
#include <string.h>

static int open_plugin(const char *argument, void **state, relmq_error *err)
{
	(void) err;
	*state = strdup(argument);
	return *state == NULL;
}

static bool run_prepared(MYSQL *tx, const char *sql, size_t len)
{
	MYSQL_STMT *statement = mysql_stmt_init(tx);
	bool ok =
	    statement != NULL && mysql_stmt_prepare(statement, sql, len) == 0 && mysql_stmt_execute(statement) == 0;
	if (statement != NULL)
		(void) mysql_stmt_close(statement);
	return ok;
}

static relmq_verdict run_body(MYSQL *tx, relmq_delivery *delivery, bool prepares)
{
	size_t size;
	const char *body = relmq_delivery_body(delivery, &size);
	for (size_t at = 0, len; at < size; at += len + 1) {
		const char *end = memchr(body + at, '\n', size - at);
		len = end != NULL ? (size_t) (end - body) - at : size - at;
		if (len == strlen("crash") && memcmp(body + at, "crash", len) == 0)
			(void) raise(SIGKILL);
		if (prepares && !run_prepared(tx, body + at, len))
			return RELMQ_RETRY;
		if (!prepares && mysql_real_query(tx, body + at, len) != 0) {
			relmq_delivery_reason(delivery, "%s", mysql_error(tx));
			return RELMQ_RETRY;
		}
	}
	return RELMQ_DONE;
}

static relmq_verdict run_lines(MYSQL *tx, void *delivery)
{
	return run_body(tx, delivery, false);
}

static relmq_verdict run_prepared_lines(MYSQL *tx, void *delivery)
{
	return run_body(tx, delivery, true);
}

static relmq_verdict on_message(relmq_delivery *d, MYSQL *tx, void *argument)
{
	if (strcmp(argument, "step") == 0)
		return relmq_step(d, NULL, "lines", run_lines, d);
	if (strcmp(argument, "prepared step") == 0)
		return relmq_step(d, NULL, "lines", run_prepared_lines, d);
	return run_body(tx, d, strcmp(argument, "prepared") == 0);
}

RELMQ_API const relmq_plugin *relmq_plugin_entry(void)
{
	static const relmq_plugin plugin = {
		.abi = RELMQ_PLUGIN_ABI, .open = open_plugin, .handle = on_message, .close = free
	};
	return &plugin;
}
