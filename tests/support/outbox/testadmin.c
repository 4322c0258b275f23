/* support/outbox/testadmin.c - writes rows in each state, and runs `relmq outbox`. */
#include "support/outbox/testadmin.h"

#include <stdarg.h>
#include <stdio.h>

env e;

void admin_open(void)
{
	env_open(&e);
	env_declare(&e, e.queue, NULL);
	env_config(&e, "\"publisher\":{\"lease\":\"2s\",\"retry_delays\":[\"1h\"]}");
}

char *outbox_said(int status, const char *fmt, ...)
{
	char words[512];
	char *args[32] = { (char *) "outbox" };
	char *rest = words;
	char *said = NULL;
	va_list list;
	va_start(list, fmt);
	(void) vsnprintf(words, sizeof(words), fmt, list);
	va_end(list);
	for (int i = 1; i < 31 && (args[i] = strsep(&rest, " ")) != NULL; i++) {
	}
	int ended = env_run(&e, &said, "relmq", args);
	cr_expect_eq(ended, status, "outbox %s: exit status %d, said: %s", fmt, ended, said);
	return said;
}

int times_in(const char *text, const char *what)
{
	int times = 0;
	for (; (text = strstr(text, what)) != NULL; text++)
		times++;
	return times;
}

void row(const char *id, const char *key, int status, int attempts)
{
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, business_key, routing_key, payload, status,"
	    " retry_count, next_retry_at, last_error) VALUES ('%s', '%s', '%s', '%s', %d, %d,"
	    " IF(%d IN (2, 4), NOW(6) + INTERVAL 1 HOUR, NULL), IF(%d IN (2, 3), '312 NO_ROUTE', NULL))",
	    id, key, e.queue, id, status, attempts, status, status);
}

int64_t row_id(const char *id)
{
	return env_number(&e, "SELECT id FROM message_outbox WHERE msg_id = '%s'", id);
}
