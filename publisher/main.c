/* publisher/main.c - relmq-publisher: runs one relay as a daemon. */
#include "consumer/review.h"
#include "program/manual/manual.h"
#include "publisher/daemon.h"
#include "spans/exporter.h"

static int run(const relmq__settings *s)
{
	relmq__exporter_start(s);
	int status = relmq__relay_daemon_run(s);
	relmq__exporter_stop();
	return status;
}

static const relmq__term examples[] = {
	{ "relmq-publisher --config relmq.json", "run a relay in the foreground" },
	{ "systemctl enable --now relmq-publisher", "run the packaged service, now and after each boot" },
	{ 0 },
};

static const relmq__manual manual = {
	.description =
	    "relmq-publisher is the relay. An application inserts a row into the table message_outbox within its own "
	    "transaction. The relay publishes the row to RabbitMQ, and counts it as sent only after the broker's "
	    "confirm. Rows of one key go out in order. After a crash, a row can be sent again under the same id.\n"
	    "Several relays can run against one database: they share the rows, and take over from one that has "
	    "died. Run \"relmq setup\" before the first start.\n"
	    "The relay stays in the foreground and logs to standard error. It reads the sections mysql, rabbitmq, "
	    "publisher and log of the configuration.",
	.examples = examples,
};

static const relmq__program program = {
	.name = "relmq-publisher",
	.summary = "publish the committed rows of message_outbox with confirms",
	.manual = &manual,
	.review = relmq__consumer_review,
	.unused = { "consumer", "dlx", "alerts", "serve", "sagas", "checks", "reconcile" },
	.run = run,
	.stop = relmq__relay_daemon_stop,
};

int main(int argc, char **argv)
{
	return relmq__manual_main(&program, argc, argv);
}
