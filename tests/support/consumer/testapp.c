/* support/consumer/testapp.c - opens, runs and ends an embedded consumer. */
#include "support/consumer/testapp.h"

#include <criterion/criterion.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

env e;
relmq_consumer *consumer;

static char amqp_uri[256], mysql_dsn[256];

void open_env(void)
{
	consumer_open(&e, &(setup){ .tiers = "\"200ms\"" });
	(void) snprintf(amqp_uri, sizeof(amqp_uri), "amqp://%s:%s@%s:%lld/%%2F", e.settings.rabbitmq.user,
	    e.settings.rabbitmq.password, e.settings.rabbitmq.host, (long long) e.settings.rabbitmq.port);
	(void) snprintf(mysql_dsn, sizeof(mysql_dsn), "mysql://%s:%s@%s:%lld/%s", e.settings.mysql.user,
	    e.settings.mysql.password, e.settings.mysql.host, (long long) e.settings.mysql.port, e.name);
}

void close_env(void)
{
	relmq_consumer_close(consumer);
	consumer_close(&e);
}

relmq_consumer_opts options(void)
{
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	o.amqp_uri = amqp_uri;
	o.mysql_dsn = mysql_dsn;
	o.retry_tiers = "200ms";
	return o;
}

relmq_verdict retry_bad_message(MYSQL *tx)
{
	(void) mysql_query(tx, "SIGNAL SQLSTATE '45000'");
	return RELMQ_RETRY;
}

relmq_verdict write_effect(relmq_delivery *d, MYSQL *tx, void *arg)
{
	app *a = arg;
	char sql[512];
	size_t len;
	const char *body = relmq_delivery_body(d, &len);
	(void) snprintf(sql, sizeof(sql),
	    "INSERT INTO effects (id, `key`, body, attempt) VALUES ('%s', '%s', '%.*s', %u)", relmq_delivery_id(d),
	    relmq_delivery_key(d), (int) len, body, relmq_delivery_attempt(d));
	if (mysql_query(tx, sql) != 0) {
		relmq_delivery_reason(d, "%s", mysql_error(tx));
		return RELMQ_RETRY;
	}
	if (atomic_fetch_add(&a->calls, 1) + 1 == a->stop_after)
		relmq_consumer_stop(consumer);
	if (strcmp(relmq_delivery_type(d), "again") == 0 && relmq_delivery_attempt(d) == 1)
		return retry_bad_message(tx);
	return strcmp(relmq_delivery_type(d), "bad") == 0 ? RELMQ_REJECT : RELMQ_DONE;
}

void open_consumer(relmq_consumer_opts o, app *a)
{
	relmq_error err;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle(consumer, e.queue, write_effect, a, &err), RELMQ_OK, "%s", err.text);
}

void run_well(void)
{
	relmq_error err = RELMQ_ERROR_INIT;
	cr_assert_eq(relmq_consumer_run(consumer, &err), RELMQ_OK, "%s", err.text);
}
