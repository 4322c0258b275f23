/* app.c - uses each public header once. The library refuses the calls before any I/O. */
#include <relmq/consumer.h>
#include <relmq/dlx.h>
#include <relmq/histogram.h>
#include <relmq/inbox.h>
#include <relmq/log.h>
#include <relmq/outbox.h>
#include <relmq/plugin.h>
#include <relmq/publisher.h>
#include <relmq/setup.h>
#include <relmq/step.h>
#include <relmq/version.h>

#include <stdio.h>
#include <string.h>

int main(void)
{
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_consumer_opts opts = RELMQ_CONSUMER_OPTS_INIT;
	relmq_consumer *consumer = NULL;
	relmq_publisher_opts relay = RELMQ_PUBLISHER_OPTS_INIT;
	relmq_publisher_stats stats = RELMQ_PUBLISHER_STATS_INIT;
	relmq_consumer_stats effects = RELMQ_CONSUMER_STATS_INIT;
	relmq_publisher *publisher = NULL;
	relmq_dlx *parking = NULL;
	relmq_dlx_opts dlx_opts = RELMQ_DLX_OPTS_INIT;
	relmq_outbox *outbox = NULL;
	relmq_inbox *inbox = NULL;
	relmq_log_set(NULL, RELMQ_LOG_INFO, NULL);
	if (strcmp(relmq_version(), RELMQ_VERSION) != 0)
		return 1;
	if (relmq_consumer_open(&consumer, &opts, &err) != RELMQ_EINVAL)
		return 2;
	opts.amqp_uri = "amqp://localhost/";
	opts.mysql_dsn = "mysql://localhost/shop";
	if (relmq_consumer_open(&consumer, &opts, &err) != RELMQ_OK)
		return 10;
	relmq_consumer_stats_get(consumer, &effects);
	if (effects.struct_size != sizeof(effects) || effects.latency.buckets[RELMQ_LATENCY_BUCKETS - 1] != 0)
		return 11;
	if (relmq_outbox_open(&outbox, NULL, NULL, &err) != RELMQ_EINVAL)
		return 3;
	MYSQL *db = mysql_init(NULL); /* linking relmq also links the client library */
	if (db == NULL || relmq_outbox_open(&outbox, db, NULL, &err) != RELMQ_OK)
		return 12;
	if (relmq_inbox_open(&inbox, NULL, "app", &err) != RELMQ_EINVAL)
		return 8;
	if (relmq_step_on(NULL, "app", "entity", "step", NULL, NULL, &err) != RELMQ_EINVAL)
		return 9;
	relay.config = "{\"publisher\":{\"window\":0}}";
	if (relmq_publisher_open(&publisher, &relay, &err) != RELMQ_ECONFIG)
		return 5;
	relay.config = "{}";
	if (relmq_publisher_open(&publisher, &relay, &err) != RELMQ_OK)
		return 6;
	relmq_publisher_stats_get(publisher, &stats);
	if (stats.struct_size != sizeof(stats) || stats.read != 0)
		return 7;
	if (relmq_dlx_open(&parking, &dlx_opts, &err) != RELMQ_OK)
		return 13;
	if (relmq_dlx_each(parking, "", NULL, NULL, NULL, &err) != RELMQ_EINVAL)
		return 14;
	relmq_setup_opts setup = RELMQ_SETUP_OPTS_INIT;
	setup.schema_version = 1;
	if (relmq_migrate(&setup, &err) != RELMQ_EINVAL || relmq_declare(&setup, &err) != RELMQ_ECONFIG)
		return 15;
	relmq_dlx_close(parking);
	relmq_publisher_close(publisher);
	relmq_consumer_close(consumer);
	relmq_outbox_close(outbox);
	mysql_close(db);
	relmq_inbox_close(inbox);
	printf("%s: %s\n", relmq_code_name(err.code), relmq_code_text(err.code));
	return RELMQ_PLUGIN_ABI == 1 ? 0 : 4;
}
