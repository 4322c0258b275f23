/* admin/main.c - the program `relmq`: the table of its commands. */
#include <string.h>

#include "admin/admin.h"
#include "admin/health/alerts/notifier.h"
#include "admin/install/init/init.h"
#include "admin/show/serve/access.h"
#include "admin/usage/usage.h"
#include "base/log.h"
#include "consumer/daemon.h"
#include "consumer/review.h"
#include "dlx/commands/commands.h"
#include "program/manual/manual.h"

/* `relmq setup --print` writes for a DBA, often on a machine that has none of the service's files. */
static relmq__secrets_need secrets_of_setup(const relmq__args *a)
{
	const char *what = relmq__args_text(a, "--print");
	if (what == NULL)
		return RELMQ__SECRETS_NEEDED;
	if (strcmp(what, "sql") == 0)
		return relmq__args_has(a, "--from-nothing") ? RELMQ__SECRETS_UNUSED : RELMQ__SECRETS_WANTED;
	if (strcmp(what, "definitions") == 0)
		return relmq__args_has(a, "--rabbitmq") ? RELMQ__SECRETS_UNUSED : RELMQ__SECRETS_NEEDED;
	return RELMQ__SECRETS_UNUSED;
}

static const relmq__command commands[] = {
	{ "init", "[OPTION]... MYSQL_URL [AMQP_URL]",
	    "write a first configuration, by default relmq.json; with one URL it needs no broker. "
	    "A password may come from RELMQ_MYSQL_PASSWORD or RELMQ_RABBITMQ_PASSWORD",
	    .run = relmq__admin_init, .options = relmq__usage_init_options, .makes_config = true },
	{ "setup", "[OPTION]...",
	    "create or update the tables, policies, queues and bindings, and verify them; safe to run again",
	    .run = relmq__admin_setup, .options = relmq__usage_setup_options, .no_operands = true,
	    .checks_config = true, .secrets = secrets_of_setup },
	{ "migrate", "[OPTION]...", "create or update relmq's tables; safe to run again, and while messages flow",
	    .run = relmq__admin_migrate, .options = relmq__usage_migrate_options, .no_operands = true },
	{ "run", "[OPTION]...", "run the relay, the consumer and serve in one process, until it is stopped",
	    .run = relmq__admin_run, .options = relmq__usage_run_options, .ends_with = "--until-idle",
	    .no_operands = true, .daemon = true, .check = relmq__consumer_daemon_check },
	{ "try", "[OPTION]... QUEUE [PAYLOAD]",
	    "run a message through the queue's handler, show what happens, and roll back; PAYLOAD is JSON, a file, - for "
	    "stdin, or a file of relmq parked export. Exit 4 when the handler fails it",
	    .run = relmq__admin_try, .options = relmq__usage_try_options, .offer = RELMQ__OFFER_QUEUE },
	{ "send", "[OPTION]... QUEUE PAYLOAD", "write a message to the outbox; PAYLOAD is JSON, a file, or - for stdin",
	    .run = relmq__admin_send, .options = relmq__usage_send_options, .offer = RELMQ__OFFER_QUEUE },
	{ "tail", "[OPTION]... [QUEUE]...", "show messages as they are done, retried or parked",
	    .run = relmq__admin_tail, .options = relmq__usage_tail_options, .offer = RELMQ__OFFER_QUEUE },
	{ "adopt", "[OPTION]... DATABASE.TABLE", "send the rows of an outbox table that the application already writes",
	    .run = relmq__admin_adopt, .options = relmq__usage_adopt_options },
	{ "status", "[OPTION]... [PROBLEM]...",
	    "show problems, a line for each part, and details of what is not well; a PROBLEM, such as parked, means "
	    "--problems for only that problem and the causes that hide it",
	    .run = relmq__admin_status, .options = relmq__usage_status_options, .offer = RELMQ__OFFER_PROBLEM },
	{ "trace", "[--json] [--since DURATION] VALUE | PREFIX/ | --key KEY",
	    "show what happened to all messages of an id, a business key or a value of once_per; also where they are "
	    "now, and the command that helps. Exit 1 when nothing is found",
	    .run = relmq__admin_trace, .options = relmq__usage_trace_options },
	{ "parked", "list|show|replay|drop|export|import|watch ...",
	    "manage the dead letters: messages that have failed for good, and wait in a parking queue or in the "
	    "table message_parked",
	    .subcommands = relmq__parked_commands },
	{ "waiting", "list|show|retry|park ...",
	    "manage the messages that wait for a retry, behind a held key, for a service, or without a broker for "
	    "their turn",
	    .run = relmq__admin_waiting, .subcommands = relmq__usage_waiting_commands },
	{ "outbox", "list|show|retry|skip ...", "manage the rows of the outbox; ID is a row id (digits) or a msg_id",
	    .run = relmq__admin_outbox, .subcommands = relmq__usage_outbox_commands },
	{ "saga", "list|show|retry|skip|undo ...", "manage sagas; ID is the message id of the start",
	    .run = relmq__admin_saga, .options = relmq__usage_saga_options, .subcommands = relmq__usage_saga_commands },
	{ "reconcile", "[OPTION]... [NAME]...",
	    "compare both sides of the named checks, or of all; exit 1 on a finding or a failure",
	    .run = relmq__admin_reconcile, .options = relmq__usage_reconcile_options, .offer = RELMQ__OFFER_CHECK },
	{ "serve", NULL,
	    "watch for problems and send alerts; serve a page, /metrics and /health, by default on "
	    "http://127.0.0.1:9472/. See the configuration's sections serve and alerts",
	    .run = relmq__admin_serve, .daemon = true },
	{ "test-alert", "[--close]", "send an alert about no real problem to alerts.command and alerts.url",
	    .run = relmq__admin_test_alert, .options = relmq__usage_test_alert_options, .no_operands = true },
	{ "restored", "[OPTION]...", "record that the database has gone back to a backup", .run = relmq__admin_restored,
	    .options = relmq__usage_restored_options, .no_operands = true },
	{ "audit", NULL,
	    "compare the sent messages with what the consumers have got, as relmq serve does; needs \"audit\": true. Takes "
	    "about a minute with the default intervals. Exit 1 when messages are missing, or that is not known",
	    .run = relmq__admin_audit, .no_operands = true },
	{ "resend", "[OPTION]...",
	    "find sent messages that never took effect, and send them again; needs publisher.keep_sent",
	    .run = relmq__admin_resend, .options = relmq__usage_resend_options, .no_operands = true },
	{ "acknowledge", "[OPTION]...", "end a problem that waits for a person, by default the losses",
	    .run = relmq__admin_acknowledge, .options = relmq__usage_acknowledge_options, .no_operands = true },
	{ "queue", "pause|resume|retire ...", "manage work queues", .run = relmq__admin_pause,
	    .subcommands = relmq__usage_queue_commands },
	{ "purge", "sent|unparked|ids|sagas ...", "delete old rows that no daemon purges", .run = relmq__admin_purge,
	    .options = relmq__usage_purge_options, .subcommands = relmq__usage_purge_commands },
	{ "erase", "--key KEY [OPTION]...",
	    "remove a key's payloads, headers and error texts for good, and cancel its unfinished messages; ids and "
	    "the values of once_per stay",
	    .run = relmq__admin_erase, .options = relmq__usage_erase_options, .no_operands = true },
	{ "uninstall", "[--yes]",
	    "remove all queues, policies and tables of relmq, unless messages wait or programs run",
	    .run = relmq__admin_uninstall, .options = relmq__usage_uninstall_options, .no_operands = true },
	{ 0 },
};

/* For --check-config. A handler's missing file gives only a warning: an operator's machine need not have the consumer's
 * files. */
static relmq_code check_config(const relmq__settings *s, relmq__error *err)
{
	if (relmq__consumer_daemon_check(s, err) != RELMQ_OK)
		LOG_WARN("consumer", "cannot start on this machine: %s", err->text);
	relmq_code rc = relmq__access_check(s, err);
	if (rc == RELMQ_OK)
		rc = relmq__notifier_check(&s->alerts, err);
	return rc == RELMQ_OK ? relmq__reconcile_check(s, err) : rc;
}

int main(int argc, char **argv)
{
	static const relmq__program program = {
		.name = "relmq",
		.summary = "manage the tables of relmq, and watch its messages",
		.manual = &relmq__usage_manual,
		.commands = commands,
		.check = check_config,
		.review = relmq__consumer_review,
		.stop = relmq__admin_stop,
	};

	return relmq__manual_main(&program, argc, argv);
}
