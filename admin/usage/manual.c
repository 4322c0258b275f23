/* admin/usage/manual.c - what the help and the man page say beyond the options: overview, examples and problems. */
#include "admin/health/rules/rule.h"
#include "admin/usage/usage.h"

static const relmq__term examples[] = {
	{ "relmq init mysql://app@127.0.0.1/shop", "write relmq.json" },
	{ "relmq setup --config relmq.json", "create the tables, policies and queues" },
	{ "relmq migrate --indexes needed", "update the tables, and drop the indexes that nothing needs" },
	{ "relmq adopt shop.outbox --by reading --queue orders", "see how that table's rows would be sent" },
	{ "relmq run --config relmq.json", "send and handle messages, and watch for problems" },
	{ "relmq run --until-idle --timeout 10s", "in a test: handle all that is due, and end" },
	{ "relmq run --until-idle --twice", "in a test: also repeat each call of a service, as a crash would" },
	{ "relmq serve --config relmq.json", "only watch, beside separate daemons" },
	{ "relmq test-alert --close", "end the test alert that was sent before" },
	{ "relmq try orders --parked order-17 fixed.json", "try a parked message with a corrected body" },
	{ "relmq try orders order.json --call --twice", "see whether a service claims the message" },
	{ "relmq send --wait orders order.json", "send a message, and wait for its outcome" },
	{ "relmq tail --since 10m orders", "show the last ten minutes, and what follows" },
	{ "relmq status --problems no-relay no-consumer",
	    "let a probe fail while no consumer runs, or rows wait and no relay runs" },
	{ "relmq trace order-17", "find out what became of a message" },
	{ "relmq reconcile --due", "run the checks whose time has come" },
	{ "relmq parked list --by reason --queue orders", "see why a queue's messages are parked" },
	{ "relmq parked replay order-17 --edit fixed.json --yes", "replay a message with a corrected body" },
	{ "relmq waiting retry --reason 500 --yes", "end the delays after a service is back" },
	{ "relmq waiting park order-17 --yes", "cancel a message that holds up its key" },
	{ "relmq outbox retry --all --status abandoned --yes", "send all abandoned rows again" },
	{ "relmq saga undo order-17 --why cancelled", "cancel a running saga" },
	{ "relmq queue pause orders --why maintenance", "stop handling a queue's messages" },
	{ "relmq restored --age 6h", "record the restore of a backup that is six hours old" },
	{ "relmq audit --config relmq.json", "see whether every sent message has arrived" },
	{ "relmq resend --queue orders --since 6h", "see which messages would be sent again" },
	{ "relmq acknowledge --why resent", "end the problem of a loss" },
	{ "relmq purge ids payments --older-than 90d", "see how many ids would be deleted" },
	{ "relmq erase --key customer-17", "see what would be erased of a customer" },
	{ "relmq uninstall --config relmq.json", "see what would be removed" },
	{ 0 },
};

static const relmq__term environment[] = {
	{ "TMPDIR", "where parked import copies input from a pipe; default: /var/tmp" },
	{ "TZDIR", "the folder of the time zones that checks name" },
	{ 0 },
};

#define SEE_PARKED "relmq calls a dead letter a parked message: did you mean `relmq parked`?"

static const relmq__term other_words[] = {
	{ "dead", SEE_PARKED },
	{ "dlq", SEE_PARKED },
	{ "dlx", SEE_PARKED },
	{ 0 },
};

static relmq__term problem(size_t index)
{
	return (relmq__term){ relmq__rules[index].name, relmq__rules[index].sentence };
}

static const char overview[] = /* at most 24 lines of 80 columns */
    "usage: relmq [--config FILE] COMMAND [OPTION]... [OPERAND]...\n\n"
    "Install  init               write a first configuration\n"
    "         setup, migrate     create or update tables and queues; only the tables\n"
    "         adopt              send the rows of your own outbox table\n"
    "         uninstall, purge   remove relmq; delete old rows that no daemon purges\n"
    "Run      run                relay, consumer and serve in one process\n"
    "         serve, test-alert  page, metrics and alerts; send a test alert\n"
    "Develop  try                run a message through its handler, and roll back\n"
    "         send, tail         write a message; show messages as they finish\n"
    "Watch    status             show the problems, and a line for every part\n"
    "         trace              show what happened to a message\n"
    "         reconcile, audit   compare two systems' data; find lost messages\n"
    "Repair   parked             list, correct, replay or drop dead letters\n"
    "         waiting            list, retry or park messages that wait\n"
    "         outbox             list, retry or skip rows that were not sent\n"
    "         saga               list sagas, and move a stuck one on\n"
    "         queue              pause, resume or retire a queue\n"
    "         erase              remove the payloads and error texts of one key\n"
    "Recover  restored, resend   record a restore; send again what was lost\n"
    "         acknowledge        end a loss, or another problem that waits for you\n\n"
    "relmq help COMMAND  a command's options and examples; relmq help all: every one\n"
    "relmq --check-config, --show-config, --help-config, --config-schema, --version\n";

const relmq__manual relmq__usage_manual = {
	.overview = overview,
	.description =
	    "relmq carries messages between MySQL and RabbitMQ without losing any. An application writes a message "
	    "into the table message_outbox within its own transaction, relmq-publisher sends it to the broker, and "
	    "relmq-consumer gives it its effect.\n"
	    "The program relmq is the operator's tool. It creates the tables, reports problems, follows messages, "
	    "replays parked ones, fixes rows and sagas, and compares the data of two systems.\n"
	    "For a small installation, \"relmq run\" does the work of relmq-publisher, relmq-consumer and \"relmq serve\" "
	    "in one process.",
	.examples = examples,
	.environment = environment,
	.other_words = other_words,
	.problem = problem,
};
