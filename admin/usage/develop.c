/* admin/usage/develop.c - the options of the commands with which a developer tries messages. */
#include "admin/usage/usage.h"

/* clang-format off */
#define MESSAGE_OPTIONS \
	{ "--text", "TEXT", .help = "the payload, if it is neither JSON nor in a file" }, \
	{ "--id", "ID", .help = "the message id; default: a new UUID", .min = 1, .max = RELMQ__NAME_ARG_MAX }, \
	{ "--key", "K", .help = "the business key", .max = RELMQ__NAME_ARG_MAX }, \
	{ "--type", "T", .help = "the message type", .max = RELMQ__NAME_ARG_MAX }, \
	{ "--header", "NAME=VALUE", .help = "add a header; may be repeated" }, \
	{ "--content-type", "T", .help = "take the payload as it is; default: application/json for JSON", .min = 1, \
	    .max = RELMQ__NAME_ARG_MAX }, \
	{ "--correlation-id", "ID", .help = "default: the message id", .max = RELMQ__NAME_ARG_MAX }, \
	{ "--reply-to", "Q", .help = "the queue for an answer", .offer = RELMQ__OFFER_QUEUE, .max = RELMQ__NAME_ARG_MAX }

#define TWICE_HELP \
	"repeat each successful call of an http or exec handler, as after a crash, and check the handler's claim. " \
	"If nothing else is wrong, exit 7 after an unsafe answer, and 8 when the handler has committed no claim"
/* clang-format on */

const relmq__option relmq__usage_run_options[] = {
	{ "--until-idle",
	    .help = "for tests: handle all that is due, without serve, print what is left, and end. Exit 3 "
	            "when the time is over, 4 when a message is parked, 5 when one has failed and will be "
	            "retried, and 6 when one only waits" },
	{ "--timeout", "DURATION", .help = "with --until-idle: stop after this time; default: 30s",
	    .takes = RELMQ__TAKES_DURATION, .min = 1 },
	{ "--due-within", "DURATION",
	    .help = "with --until-idle: also wait for retries and scheduled messages that are due so soon",
	    .takes = RELMQ__TAKES_DURATION },
	{ "--twice", .help = "with --until-idle: " TWICE_HELP },
	{ 0 },
};

const relmq__option relmq__usage_send_options[] = {
	{ "--wait", .help = "wait for the outcome in each queue; exit 4 when it failed, and 3 when the time is over" },
	{ "--timeout", "DURATION", .help = "wait at most so long; default: 30s beyond --delay",
	    .takes = RELMQ__TAKES_DURATION, .min = 1 },
	MESSAGE_OPTIONS,
	{ "--exchange", "X", .help = "send to this exchange, with QUEUE as the routing key",
	    .max = RELMQ__NAME_ARG_MAX },
	{ "--delay", "DURATION", .help = "send the message after this time", .takes = RELMQ__TAKES_DURATION },
	{ "--force", .help = "write the message even if no queue would get it" },
	{ "--json", .help = "print JSON" },
	{ 0 },
};

const relmq__option relmq__usage_try_options[] = {
	{ "--parked", "ID", .help = "take this parked message, which stays parked; PAYLOAD is then a corrected body",
	    .min = 1, .max = RELMQ__NAME_ARG_MAX },
	{ "--call",
	    .help = "also do what no rollback undoes: call an http, exec or plugin handler, or change a MyISAM table" },
	{ "--twice", .help = "with --call: " TWICE_HELP },
	MESSAGE_OPTIONS,
	{ "--exchange", "X", .help = "try an event of this exchange", .max = RELMQ__NAME_ARG_MAX },
	{ "--routing-key", "R", .help = "the event's routing key; default: QUEUE", .min = 1,
	    .max = RELMQ__NAME_ARG_MAX },
	{ 0 },
};

const relmq__option relmq__usage_tail_options[] = {
	{ "--since", "DURATION", .help = "begin so far in the past; default: 1m", .takes = RELMQ__TAKES_DURATION,
	    .is_filter = true },
	{ "--once", .help = "show what has finished, and end" },
	{ "--json", .help = "print a line of JSON for each message" },
	{ 0 },
};
