/* admin/usage/install.c - the options of the commands that install and remove relmq. */
#include "admin/usage/usage.h"
#include "program/action.h"

const relmq__option relmq__usage_init_options[] = {
	{ "--queue", "Q", .help = "the first queue, with --sql or --url; default: hello, an example without an effect",
	    .min = 1, .max = 200 },
	{ "--sql", "STATEMENT", .help = "handle its messages by this statement; may be repeated" },
	{ "--url", "URL", .help = "handle its messages by a POST to this address" },
	{ "--management-url", "URL", .help = "the broker's management API, such as http://HOST:15672" },
	{ "--offline", .help = "do not try the logins" },
	{ "--force", .help = "replace files that exist, but keep a page's password and a token" },
	{ 0 },
};

const relmq__option relmq__usage_setup_options[] = {
	{ "--dry-run", .help = "say what would change, and change nothing" },
	{ "--force",
	    .help = "set relmq's policies even where they replace settings of yours; with broker \"none\": leave a "
	            "RabbitMQ that is gone" },
	{ "--prune", .help = "remove the bindings that relmq has made, and that their queue no longer names" },
	{ "--bind-now",
	    .help = "the handlers know all events: make new bindings at once, and with --prune, park no events of "
	            "removed ones" },
	{ "--move-outbox",
	    .help = "send the outbox to this file's virtual host; the relays of any other stop sending" },
	{ "--take-queues", .help = "move the queues to this database, although another one has consumed them" },
	{ "--share-queues", .help = "let any database consume the queues" },
	{ "--share-name", .help = "for a rename: let a new queue have the `name` of another queue" },
	{ "--print", "WHAT",
	    .help = "change nothing, and print what somebody else must run: sql: the tables; grants: the database's "
	            "accounts; broker: the broker's accounts and policies; definitions: policies and queues for "
	            "RabbitMQ's import; plan: what the policy scripts need where relmq is not installed",
	    .offer = RELMQ__OFFER_CHOICE, .choices = "sql definitions grants broker plan",
	    .takes = RELMQ__TAKES_CHOICE },
	{ "--from-nothing", .help = "with --print sql: for an empty database, whatever the server has" },
	{ "--each-program", .help = "with --print grants or broker: an account for each program, not the file's one" },
	{ "--service", "NAME", .help = "with --print grants or broker: the service's name; default: mysql.database" },
	{ "--rabbitmq", "VERSION",
	    .help = "with --print broker or definitions: the broker's version, such as 4.1; asks no server" },
	{ "--nodes", "N", .help = "the broker's number of nodes; default: ask the broker", .takes = RELMQ__TAKES_NUMBER,
	    .min = 1, .max = 99 },
	{ 0 },
};

const relmq__option relmq__usage_migrate_options[] = {
	{ "--to", "VERSION", .help = "7: also rebuild the index of an outbox that has schema version 6" },
	{ "--indexes", "WHICH", .help = "needed: drop the outbox's indexes that nothing needs; all: restore them",
	    .offer = RELMQ__OFFER_CHOICE, .choices = "needed all", .takes = RELMQ__TAKES_CHOICE },
	{ 0 },
};

const relmq__option relmq__usage_adopt_options[] = {
	{ "--by", "HOW", .help = "reading (recommended) or triggers; required for a new adoption",
	    .offer = RELMQ__OFFER_CHOICE, .choices = "reading triggers", .takes = RELMQ__TAKES_CHOICE },
	{ "--queue", "Q", .help = "send all messages to this queue", .offer = RELMQ__OFFER_QUEUE, .min = 1,
	    .max = RELMQ__NAME_ARG_MAX },
	{ "--exchange", "X", .help = "send to this exchange, by default with the type as routing key", .min = 1,
	    .max = RELMQ__NAME_ARG_MAX },
	{ "--routing-key", "R", .help = "send with this routing key", .min = 1, .max = RELMQ__NAME_ARG_MAX },
	{ "--content-type", "T", .help = "default: application/json for a JSON column", .max = RELMQ__NAME_ARG_MAX },
	{ "--map", "ROLE=COLUMN", .help = "give a role a column or a SQL expression; may be repeated" },
	{ "--set", "COLUMN=SQL", .help = "also set this column when a row is marked; may be repeated" },
	{ "--sent", "VALUE,...", .help = "the statuses of sent rows; relmq writes the first", .min = 1, .max = 1024 },
	{ "--unsent", "VALUE,...", .help = "statuses of unsent rows that no row has now", .min = 1, .max = 1024 },
	{ "--ignore", "COLUMN", .help = "this column says nothing about sending; may be repeated" },
	{ "--all-unsent", .help = "no column says what is sent: send and delete every row" },
	{ "--time-zone", "ZONE", .help = "of the application's DATETIME columns, such as +00:00", .min = 1, .max = 64 },
	{ "--no-mark", .help = "do not mark new rows as sent" },
	{ "--only-new", .help = "leave the existing rows alone" },
	{ "--wait", "DURATION", .help = "go on when the other relay has sent nothing for so long; default: 10s",
	    .takes = RELMQ__TAKES_DURATION },
	{ "--undo", .help = "end the adoption" },
	{ "--print", "sql", .help = "print a script for a DBA", .offer = RELMQ__OFFER_CHOICE, .choices = "sql",
	    .takes = RELMQ__TAKES_CHOICE },
	RELMQ__YES_OPTION,
	{ 0 },
};

const relmq__option relmq__usage_uninstall_options[] = {
	RELMQ__YES_OPTION,
	{ 0 },
};

const relmq__option relmq__usage_purge_options[] = {
	{ "--older-than", "DURATION", .help = "only rows of this age; required", .takes = RELMQ__TAKES_DURATION,
	    .is_filter = true },
	{ "--queue", "Q",
	    .help = "for ids: a queue that had this name; resend skips its older messages; may be repeated",
	    .offer = RELMQ__OFFER_QUEUE, .min = 1, .max = RELMQ__NAME_ARG_MAX },
	RELMQ__YES_OPTION,
	RELMQ__WHY_OPTION,
	{ 0 },
};

const relmq__command relmq__usage_purge_commands[] = {
	{ "sent", NULL, "the sent rows of the outbox, after publisher.keep_sent was turned off", .no_operands = true },
	{ "unparked", NULL, "the rows of message_parked that were replayed", .no_operands = true },
	{ "ids", "NAME", .help = "the inbox's ids of a retired queue, or of a program that claims ids itself" },
	{ "sagas", "NAME", .help = "the ended sagas of a kind that the configuration no longer has" },
	{ 0 },
};
