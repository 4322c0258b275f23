/* consumer/main.c - relmq-consumer: runs one consumer as a daemon. */
#include "consumer/daemon.h"
#include "consumer/review.h"
#include "program/manual/manual.h"
#include "spans/exporter.h"

static int run(const relmq__settings *s)
{
	relmq__exporter_start(s);
	int status = relmq__consumer_daemon_open(s);
	if (status == RELMQ__EXIT_OK)
		status = relmq__consumer_daemon_run(s);
	relmq__exporter_stop();
	relmq__consumer_daemon_close();
	return status;
}

static const relmq__term examples[] = {
	{ "relmq-consumer --config relmq.json --check-config", "check the handlers without contacting a server" },
	{ "relmq-consumer --config relmq.json", "run a consumer in the foreground" },
	{ "systemctl enable --now relmq-consumer", "run the packaged service, now and after each boot" },
	{ 0 },
};

static const relmq__term environment[] = {
	{ "PATH", "where the program of an exec handler is searched, if its name has no slash" },
	{ 0 },
};

static const relmq__manual manual = {
	.description =
	    "relmq-consumer runs a handler for each message of the queues in consumer.queues, and coordinates the "
	    "configured sagas. An sql or plugin handler commits its effect together with the message's id, so a copy "
	    "has no second effect. An http or exec handler acts outside the transaction, and a crash can repeat its "
	    "call.\n"
	    "A message that fails is retried, and parked after its last attempt. Run \"relmq setup\" "
	    "before the first start.\n"
	    "The consumer stays in the foreground and logs to standard error.",
	.examples = examples,
	.environment = environment,
};

static const relmq__program program = {
	.name = "relmq-consumer",
	.summary = "give each message its effect once, in order per key",
	.manual = &manual,
	.review = relmq__consumer_review,
	.unused = { "publisher", "serve", "checks", "reconcile" },
	.run = run,
	.check = relmq__consumer_daemon_check,
	.stop = relmq__consumer_daemon_stop,
};

int main(int argc, char **argv)
{
	return relmq__manual_main(&program, argc, argv);
}
