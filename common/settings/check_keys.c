/* settings/check_keys.c - see keys.h. After a change, build the target configuration-page. */
#include "settings/check_keys.h"

#include "settings/rows.h"
#include "settings/values.h"

static const relmq__config_key word_item = { .type = RELMQ__CONFIG_STRING, .max = 64 * KIB };

static const relmq__config_key side_keys[] = {
	{ "sql", TEXT(check_side, sql), .fallback = "", .max = 64 * KIB, .flags = RELMQ__CONFIG_LINES,
	    .help = "A SELECT of one to three columns: key, value, and the id of the original message. "
	            "May be a list of lines" },
	{ "server", TEXT(check_side, server), .fallback = "", .max = 64,
	    .help = "sql: a name in reconcile.servers; empty: the server of the section mysql" },
	{ "command", LIST(check_side, command, char **, command_count), .max = 256, .sub = &word_item,
	    .help = "Instead of sql: program and arguments, run without a shell. The program prints each row as a JSON "
	            "array in one line" },
	{ "directory", FILE_AT(check_side, directory), .fallback = "",
	    .help = "Working directory of the command; empty: the folder of the configuration file" },
	{ .key = NULL },
};

static const relmq__config_key repair_keys[] = {
	{ "sql", TEXT(check_repair, sql), .fallback = "", .max = 64 * KIB, .flags = RELMQ__CONFIG_LINES,
	    .help = "INSERT into message_outbox for one missing or different key, with :key and :repair_id. "
	            "May be a list of lines" },
	{ "extra_sql", TEXT(check_repair, extra_sql), .fallback = "", .max = 64 * KIB, .flags = RELMQ__CONFIG_LINES,
	    .help = "The same for an extra key; needs repeatable. May be a list of lines" },
	{ "settle", DURATION(check_repair, settle_ms), .fallback = "1h", .min = 0, .max = 30 * DAY,
	    .help = "Longest time from a handler's start until `found` shows the effect. A message that was handled "
	            "more recently is not repaired" },
	{ "repeatable", BOOL(check_repair, repeatable), .fallback = "false",
	    .help =
	        "The handler sets and does not add, so any finding may be repaired, also without its original's id" },
	{ .key = NULL },
};

static const char *const only[] = { "all", "missing", "different", "extra", "twice", "expected", NULL };
static const char *const numbers[] = { "auto", "keys", "values", "both", NULL };

static const relmq__config_key check_keys[] = {
	{ "name", TEXT(check_settings, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 64,
	    .help = "Name of the check, of a-z, 0-9, - and _" },
	{ "every", DURATION(check_settings, every_ms), .fallback = "1d", .min = 0, .max = 366 * DAY,
	    .help = "How often the check should run, for relmq reconcile --due and the problem check-late; 0s: never "
	            "due and never late" },
	{ "grace", DURATION(check_settings, grace_ms), .fallback = "30s", .min = 0, .max = DAY,
	    .help = "Pause before each further look, in which messages on their way can arrive" },
	{ "timeout", DURATION(check_settings, timeout_ms), .fallback = "1h", .min = SECOND, .max = DAY,
	    .help = "Longest time for a side to deliver all its rows once" },
	{ "time_zone", TEXT(check_settings, time_zone), .fallback = "UTC", .min = 1, .max = 64,
	    .help = "Zone of NOW(), CURDATE() and TIMESTAMP columns, such as Asia/Shanghai or +08:00" },
	{ "only", CHOICE(check_settings, only), .fallback = "all", .choices = only,
	    .help = "The one kind of finding that counts; expected: all kinds, but only for the keys of that side" },
	{ "numbers", CHOICE(check_settings, numbers), .fallback = "auto", .choices = numbers,
	    .help = "Where text is compared as a number; auto: where a SELECT has a numeric column" },
	{ "expected", SECTION(check_settings, expected, relmq__check_side), .flags = RELMQ__CONFIG_REQUIRED,
	    .sub = side_keys, .help = "The rows that should be there" },
	{ "found", SECTION(check_settings, found, relmq__check_side), .flags = RELMQ__CONFIG_REQUIRED, .sub = side_keys,
	    .help = "The rows that are there" },
	{ "repair", SECTION(check_settings, repair, relmq__check_repair), .sub = repair_keys,
	    .help = "What relmq reconcile --repair writes" },
	{ .key = NULL },
};

const relmq__config_key relmq__check_item = { .type = RELMQ__CONFIG_OBJECT, .sub = check_keys };
