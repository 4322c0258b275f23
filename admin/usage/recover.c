/* admin/usage/recover.c - the options of the commands for the time after a loss. */
#include "admin/usage/usage.h"
#include "program/action.h"

const relmq__option relmq__usage_restored_options[] = {
	{ "--age", "DURATION", .help = "how old the backup is; default: as its last heartbeat",
	    .takes = RELMQ__TAKES_DURATION, .min = 1 },
	{ "--broker", .help = "instead, record that the broker has lost its messages" },
	{ "--copy", .help = "instead, record that this database is a copy, with no claim to the original's queues" },
	{ 0 },
};

const relmq__option relmq__usage_resend_options[] = {
	{ "--queue", "Q", .help = "only messages for this queue", .offer = RELMQ__OFFER_QUEUE, .min = 1,
	    .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--missing", .help = "only those that the audit has named" },
	{ "--exchange", "X", .help = "this exchange's events for --queue, also from before its binding", .min = 1,
	    .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--routing-key", "R", .help = "only messages with this routing key, or a pattern with * and #", .min = 1,
	    .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--since", "DURATION", .help = "only messages that were sent in this time, such as 6h",
	    .takes = RELMQ__TAKES_DURATION, .min = 1, .is_filter = true },
	{ "--all", .help = "also messages that are done, or whose inbox relmq cannot ask; needs --since" },
	{ "--given-up", .help = "also those that relmq acknowledge has given up" },
	RELMQ__YES_OPTION,
	RELMQ__WHY_OPTION,
	{ 0 },
};

const relmq__option relmq__usage_acknowledge_options[] = {
	{ "--queue", "Q", .help = "only the loss of this queue", .offer = RELMQ__OFFER_QUEUE, .min = 1,
	    .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--why", "TEXT", .help = "say what was done about the loss, or why the setting may stay" },
	{ "--setting", "NAME=VALUE", .help = "instead, accept that this setting of the database can lose messages",
	    .min = 1, .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--action", "ID", .help = "instead, end this action, which was cut short", .takes = RELMQ__TAKES_NUMBER,
	    .is_filter = true },
	{ "--alerts", .help = "instead, give up the undelivered alerts of closed tickets" },
	{ "--tickets", "NAME", .help = "instead, close the tickets of a removed queue or check, without an alert",
	    .min = 1, .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--left-in", "VHOST", .help = "instead, let the queues stay in this virtual host, which the outbox has left",
	    .min = 1, .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--repairs", "CHECK",
	    .help = "instead, close the check's open repairs, so that their keys are repaired again",
	    .offer = RELMQ__OFFER_CHECK, .min = 1, .max = RELMQ__NAME_ARG_MAX, .is_filter = true },
	{ "--key", "K", .help = "with --repairs: only that of this key", .is_filter = true },
	{ 0 },
};
