/* admin/usage/repair.c - the subcommands and options that act on rows, waiting messages, sagas, queues and keys. */
#include "admin/admin.h"
#include "admin/messages/waiting/waiting.h"
#include "admin/usage/usage.h"
#include "program/action.h"
#include "records/saga/saga.h"

/* --- outbox ------------------------------------------------------------------------- */

static const relmq__option filter_options[] = {
	{ "--status", "STATE,...", .help = "only pending, sent, failed, abandoned or scheduled rows",
	    .offer = RELMQ__OFFER_CHOICE_LIST, .choices = "pending sent failed abandoned scheduled" },
	{ "--key", "K", .help = "only rows with this key", .is_filter = true },
	{ "--exchange", "X", .help = "only rows for this exchange", .is_filter = true },
	{ "--routing-key", "R", .help = "only rows with this routing key", .is_filter = true },
	{ "--limit", "N", .help = "at most N rows; default for list: 100", .takes = RELMQ__TAKES_NUMBER, .min = 1,
	    .max = 1'000'000, .is_filter = true },
	{ 0 },
};

static const relmq__filters filters = { "A FILTER chooses rows of the outbox. A row must match every filter.",
	filter_options };

static const char msg_id_help[] = "name a row by its msg_id, even one of digits only; with --all, a filter";

static const relmq__option only_json[] = { { "--json", .help = "print JSON" }, { 0 } };
static const relmq__option only_why[] = { RELMQ__WHY_OPTION, { 0 } };

static const relmq__option outbox_show_options[] = {
	{ "--msg-id", "ID", .help = msg_id_help },
	{ "--payload", .help = "print only the payload" },
	{ "--json", .help = "print JSON" },
	{ 0 },
};

static const relmq__option outbox_retry_options[] = {
	{ "--msg-id", "ID", .help = msg_id_help },
	{ "--all", .help = "take all rows that match the filters" },
	{ "--to-queue", "Q", .help = "redirect unsent rows of any state to this queue", .offer = RELMQ__OFFER_QUEUE,
	    .min = 1, .max = RELMQ__NAME_ARG_MAX },
	{ "--to-exchange", "X", .help = "redirect unsent rows to this exchange", .max = RELMQ__NAME_ARG_MAX },
	{ "--to-routing-key", "R", .help = "redirect unsent rows to this routing key", .min = 1,
	    .max = RELMQ__NAME_ARG_MAX },
	{ "--out-of-order", .help = "also retry abandoned rows that a later one of their key may have overtaken" },
	{ "--yes", .help = "change the rows; without it, --all and a redirection are dry runs" },
	RELMQ__WHY_OPTION,
	{ 0 },
};

static const relmq__option outbox_skip_options[] = {
	{ "--msg-id", "ID", .help = msg_id_help },
	{ "--all", .help = "take all failed and pending rows that match the filters" },
	{ "--yes", .help = "change the rows; without it, --all is a dry run" },
	RELMQ__WHY_OPTION,
	{ 0 },
};

const relmq__command relmq__usage_outbox_commands[] = {
	{ "list", "[--json] [FILTER]...", "list rows, by default the failed and abandoned ones", .options = only_json,
	    .filters = &filters },
	{ "show", "[--payload | --json] ID", "show all details of one row", .options = outbox_show_options },
	{ "retry", "[OPTION]... ID... | --all [FILTER]...",
	    "send failed rows at once, and abandoned ones in their turn", .options = outbox_retry_options,
	    .filters = &filters },
	{ "skip", "[OPTION]... ID... | --all FILTER...", "give up failed or paused rows, so that their keys go on",
	    .options = outbox_skip_options, .filters = &filters },
	{ 0 },
};

/* --- waiting ------------------------------------------------------------------------ */

static const relmq__option waiting_filter_options[] = {
	{ "--queue", "Q", .help = "only messages of this work queue", .offer = RELMQ__OFFER_QUEUE, .is_filter = true },
	{ "--key", "K", .help = "only messages with exactly this key", .min = 1, .max = RELMQ__NAME_ARG_MAX,
	    .is_filter = true },
	{ "--reason", "TEXT", .help = "only messages with TEXT in their own reason", .min = 1, .max = 1024,
	    .is_filter = true },
	{ "--state", "STATE", .help = "only running, retrying, service, held or waiting messages",
	    .offer = RELMQ__OFFER_CHOICE, .choices = RELMQ__WAIT_CHOICES, .takes = RELMQ__TAKES_CHOICE,
	    .is_filter = true },
	{ 0 },
};

static const relmq__filters waiting_filters = {
	"WHICH is any number of message ids and of these filters. A message must match all that is given.",
	waiting_filter_options
};

static const relmq__option waiting_list_options[] = {
	{ "--json", .help = "print one JSON object a line" },
	{ "--limit", "N", .help = "at most N messages; default: 100", .takes = RELMQ__TAKES_NUMBER, .min = 1,
	    .max = 1'000'000 },
	{ 0 },
};

static const relmq__option waiting_show_options[] = {
	{ "--queue", "Q", .help = "only in this work queue", .offer = RELMQ__OFFER_QUEUE, .is_filter = true },
	{ "--payload", .help = "print only the payload" },
	{ 0 },
};

static const relmq__option waiting_change_options[] = {
	{ "--all", .help = "take all messages, or all of --queue" },
	RELMQ__YES_OPTION,
	RELMQ__WHY_OPTION,
	{ 0 },
};

const relmq__command relmq__usage_waiting_commands[] = {
	{ "list", "[OPTION]... [WHICH]", "list waiting messages and open calls, with what each waits for",
	    .options = waiting_list_options, .filters = &waiting_filters },
	{ "show", "[OPTION]... ID", "show a waiting message with its payload", .options = waiting_show_options },
	{ "retry", "[OPTION]... --all|WHICH", "run the next attempt now; a key keeps its order",
	    .options = waiting_change_options, .filters = &waiting_filters },
	{ "park", "[OPTION]... --all|WHICH",
	    "cancel messages by parking them; without on_park, the rest of their keys goes on",
	    .options = waiting_change_options, .filters = &waiting_filters },
	{ 0 },
};

/* --- saga --------------------------------------------------------------------------- */

const relmq__option relmq__usage_saga_options[] = {
	{ "--saga", "NAME", .help = "only this kind of saga", .offer = RELMQ__OFFER_SAGA, .min = 1,
	    .max = RELMQ__SAGA_NAME_MAX, .is_filter = true },
	{ "--json", .help = "print JSON" },
	{ 0 },
};

static const relmq__option saga_list_options[] = {
	{ "--stuck", .help = "only stuck sagas" },
	{ "--state", "STATE", .help = "only running, undoing, stuck, done or undone sagas",
	    .offer = RELMQ__OFFER_CHOICE, .choices = "running undoing stuck done undone", .is_filter = true },
	{ "--limit", "N", .help = "at most N sagas; default: 50", .takes = RELMQ__TAKES_NUMBER, .min = 1,
	    .max = 10000 },
	{ 0 },
};

static const relmq__option saga_skip_options[] = {
	{ "--force", .help = "go on at once, without the participant's confirmation" },
	RELMQ__WHY_OPTION,
	{ 0 },
};

const relmq__command relmq__usage_saga_commands[] = {
	{ "list", "[--stuck | --state STATE] [--limit N]", "list sagas: stuck ones first, ended ones last",
	    .options = saga_list_options },
	{ "show", "ID", .help = "show the timeline, and the command that helps" },
	{ "retry", "ID", .help = "send the awaited undo again", .options = only_why },
	{ "skip", "[--force] ID", "go on without the undo that is stuck; you then undo that step by hand",
	    .options = saga_skip_options },
	{ "undo", "ID", .help = "stop a running saga, and undo all steps", .options = only_why },
	{ 0 },
};

/* --- queue -------------------------------------------------------------------------- */

static const relmq__option retire_options[] = {
	{ "--to", "Q", .help = "first move all that waits to this queue", .offer = RELMQ__OFFER_QUEUE, .min = 1,
	    .max = RELMQ__NAME_ARG_MAX },
	{ "--force", .help = "with --to: also move messages behind newer ones of their keys, or to another database" },
	{ "--discard", .help = "first delete, for good, its messages that wait in message_deferred" },
	{ "--keep-queue", .help = "leave the work queue itself, which another program declares" },
	{ "--partitions", .help = "remove only the partitions that the queue no longer uses" },
	RELMQ__YES_OPTION,
	{ 0 },
};

static const relmq__option pause_options[] = {
	{ "--wait", "DURATION", .help = "for the consumers to stop; default: 1m; 0s: do not wait",
	    .takes = RELMQ__TAKES_DURATION },
	RELMQ__WHY_OPTION,
	{ 0 },
};

const relmq__command relmq__usage_queue_commands[] = {
	{ "pause", "[OPTION]... QUEUE", "let all consumers finish what runs, and start nothing until you resume",
	    .options = pause_options, .offer = RELMQ__OFFER_QUEUE },
	{ "resume", "QUEUE", "end a pause by hand", .options = only_why, .offer = RELMQ__OFFER_QUEUE },
	{ "retire", "[OPTION]... QUEUE",
	    "remove a queue with its ladder, partitions and policies, unless messages wait", .run = relmq__admin_retire,
	    .options = retire_options },
	{ 0 },
};

/* --- erase -------------------------------------------------------------------------- */

const relmq__option relmq__usage_erase_options[] = {
	{ "--key", "KEY", .help = "the business key, or the one that key_from finds; compared byte by byte", .min = 1,
	    .max = RELMQ__NAME_ARG_MAX },
	{ "--queue", "Q",
	    .help = "only the key's messages for this queue, and the sagas that it starts; may be repeated",
	    .offer = RELMQ__OFFER_QUEUE, .min = 1, .max = RELMQ__NAME_ARG_MAX },
	{ "--all-queues", NULL,
	    .help = "the key means the same in all queues; a key that occurs in several "
	            "needs this or --queue" },
	{ "--wait", "DURATION", .help = "for the messages that RabbitMQ's work queues have now; default: 1m",
	    .takes = RELMQ__TAKES_DURATION },
	RELMQ__YES_OPTION,
	RELMQ__WHY_OPTION,
	{ 0 },
};
