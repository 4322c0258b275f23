/* admin/usage/watch.c - the options of the commands that find and report problems. */
#include "admin/usage/usage.h"

const relmq__option relmq__usage_status_options[] = {
	{ "--all", .help = "show every figure, also of the parts that are well" },
	{ "--json", .help = "print JSON" },
	{ "--problems",
	    .help = "show only the problems; exit 1 when there is one, unless it is newer than the file's defaults and "
	            "stops or loses no message" },
	{ "--max-age", "DURATION", .help = "exit 1 when a ready row is older", .takes = RELMQ__TAKES_DURATION },
	{ "--history", "DURATION", .help = "instead, show the problems that relmq serve saw in that time, such as 24h",
	    .takes = RELMQ__TAKES_DURATION, .min = 1 },
	{ 0 },
};

const relmq__option relmq__usage_trace_options[] = {
	{ "--key", "KEY", .help = "take the value only as a business key or a value of once_per, and not as an id" },
	{ "--since", "DURATION",
	    .help = "search finished messages by their key at least this far back, such as 7d; by default, "
	            "only the newest 200,000 rows",
	    .takes = RELMQ__TAKES_DURATION, .min = 1 },
	{ "--json", .help = "print JSON" },
	{ 0 },
};

const relmq__option relmq__usage_reconcile_options[] = {
	{ "--due", .help = "only checks without a complete run in this period of `every`" },
	{ "--json", .help = "print JSON" },
	{ "--limit", "N|all", .help = "findings of each kind to print; default: 10", .offer = RELMQ__OFFER_CHOICE,
	    .choices = "all" },
	{ "--repair", .help = "say which messages would repair the findings" },
	{ "--yes", .help = "with --repair, write those messages" },
	{ "--accept-shrunk", .help = "trust a side that has less than half of its usual rows" },
	{ 0 },
};

const relmq__option relmq__usage_test_alert_options[] = {
	{ "--close", .help = "send the alert that closes it" },
	{ 0 },
};
