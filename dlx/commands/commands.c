/* dlx/commands/commands.c - the table of the commands and their options, for `relmq parked`. */
#include "dlx/commands/commands.h"

#include "program/action.h"

static const relmq__option filter_options[] = {
	{ "--queue", "Q", .help = "only messages of this work queue", .offer = RELMQ__OFFER_QUEUE, .is_filter = true },
	{ "--key", "K", .help = "only messages with exactly this key", .is_filter = true },
	{ "--type", "T", .help = "only messages of exactly this type", .is_filter = true },
	{ "--reason", "TEXT", .help = "only messages with TEXT anywhere in their reason", .is_filter = true },
	{ "--group", "GROUP", .help = "only the messages of this group of `list --by reason`", .is_filter = true },
	{ "--older", "DURATION", .help = "only messages written longer ago, such as 1h", .takes = RELMQ__TAKES_DURATION,
	    .min = 1, .is_filter = true },
	{ "--newer", "DURATION", .help = "only messages written within this time", .takes = RELMQ__TAKES_DURATION,
	    .min = 1, .is_filter = true },
	{ "--attempts", "N", .help = "only messages tried at least N times", .takes = RELMQ__TAKES_NUMBER, .min = 1,
	    .is_filter = true },
	{ "--from", "WHERE", .help = "only the parking queue, only the table message_parked, or both",
	    .takes = RELMQ__TAKES_CHOICE, .offer = RELMQ__OFFER_CHOICE, .choices = "queue table both",
	    .is_filter = true },
	{ "--limit", "N", .help = "only the first N messages that match", .takes = RELMQ__TAKES_NUMBER, .min = 1,
	    .is_filter = true },
	{ 0 },
};

static const relmq__filters filters = {
	"WHICH is any number of message ids and of these filters. A message must have one of the ids and match every "
	"filter. Without any, all messages are selected.",
	filter_options
};

static const relmq__option one_queue[] = {
	{ "--queue", "Q", .help = "only for this work queue", .offer = RELMQ__OFFER_QUEUE, .is_filter = true },
	{ 0 },
};

static const relmq__option list_options[] = {
	{ "--json", .help = "print one JSON object a line" },
	{ "--by", "WHAT", .help = "count the messages by reason, type, queue or key", .takes = RELMQ__TAKES_CHOICE,
	    .offer = RELMQ__OFFER_CHOICE, .choices = "reason type queue key" },
	{ 0 },
};

static const relmq__option show_options[] = {
	{ "--json", .help = "print JSON, with the whole body" },
	{ "--body", "FORM", .help = "show the body as text, json or hex; raw prints only its bytes",
	    .takes = RELMQ__TAKES_CHOICE, .offer = RELMQ__OFFER_CHOICE, .choices = "text json hex raw" },
	{ 0 },
};

static const relmq__option replay_options[] = {
	{ "--yes", .help = "send the messages" },
	{ "--to", "WHERE", .help = "send to origin (the original destination), queue:Q or exchange:X",
	    .offer = RELMQ__OFFER_CHOICE, .choices = "origin queue: exchange:" },
	{ "--routing-key", "K", .help = "with --to exchange:X, replace the routing key" },
	{ "--rate", "N", .help = "send at most N messages a second", .takes = RELMQ__TAKES_NUMBER, .min = 1,
	    .max = 1'000'000 },
	{ "--verbose", .help = "name all messages, not only the first 100" },
	{ "--edit", "FILE", .help = "for one ID: take the body from FILE", .offer = RELMQ__OFFER_FILE },
	{ "--force",
	    .help =
	        "also replay conflicts, and messages whose effect could be repeated or lost; with --edit, also take a "
	        "body that is empty, invalid JSON or no UTF-8 text" },
	{ "--out-of-order", .help = "also replay messages that a later one of their key has overtaken" },
	{ "--header", "NAME=VALUE", .help = "for one ID: set a header; may be repeated" },
	{ "--no-header", "NAME", .help = "for one ID: remove a header; may be repeated" },
	RELMQ__WHY_OPTION,
	{ 0 },
};

static const relmq__option drop_options[] = {
	{ "--all", .help = "drop without naming ids or a filter" },
	{ "--yes", "COUNT", .help = "do not ask; COUNT must be the number of messages", .takes = RELMQ__TAKES_NUMBER },
	{ "--save", "FILE", .help = "write to this new file; default: relmq-dropped-TIME.jsonl",
	    .offer = RELMQ__OFFER_FILE },
	{ "--verbose", .help = "name all messages, not only the first 100" },
	RELMQ__WHY_OPTION,
	{ 0 },
};

static const relmq__option export_options[] = {
	{ "--save", "FILE", .help = "write to this new file; default: standard output", .offer = RELMQ__OFFER_FILE },
	{ 0 },
};

static const relmq__option import_options[] = {
	{ "--yes", .help = "park the messages" },
	{ "--queue", "Q", .help = "park them for this work queue instead of their own", .offer = RELMQ__OFFER_QUEUE },
	{ 0 },
};

const relmq__command relmq__parked_commands[] = {
	{ "list", "[--json] [--by WHAT] [WHICH]", "list parked messages, one a line", .run = relmq__dlx_list,
	    .options = list_options, .filters = &filters },
	{ "show", "[--json | --body FORM] WHICH", "show parked messages in full", .run = relmq__dlx_show,
	    .options = show_options, .filters = &filters },
	{ "replay", "[OPTION]... [WHICH]", "send parked messages back to their queue; a dry run without --yes",
	    .run = relmq__dlx_replay, .options = replay_options, .filters = &filters },
	{ "drop", "[OPTION]... --all|WHICH", "write parked messages to a file and remove them; asks for their number",
	    .run = relmq__dlx_drop, .options = drop_options, .filters = &filters },
	{ "export", "[--save FILE] [WHICH]",
	    "write parked messages as lines of JSON; they stay parked. Exits with 3 when a pipe closes before all"
	    " are written",
	    .run = relmq__dlx_export, .options = export_options, .filters = &filters },
	{ "import", "[--yes] [--queue Q] FILE|-",
	    "park again what export or drop has written; a dry run without --yes. Messages that are parked already "
	    "are skipped. FILE holds JSON objects or an array of them, and - is standard input",
	    .run = relmq__dlx_import, .options = import_options, .offer = RELMQ__OFFER_FILE },
	{ "watch", "[--queue Q]",
	    "move parked messages into the table message_parked; runs until stopped, and replays the rows that are due",
	    .run = relmq__dlx_watch, .options = one_queue, .no_operands = true, .daemon = true },
	{ 0 },
};
