/* settings/keys_checks.c - the keys of checks, and of the servers that they read. */
#include "settings/keys_rows.h"

static const relmq__config_key side_keys[] = {
	{ "sql", TEXT(check_side, sql), .fallback = "", .max = 64 * KIB,
	    .flags = RELMQ__CONFIG_LINES | RELMQ__CONFIG_CODE,
	    .help = "A SELECT that returns one to three columns: key, value, and the id of the original message. "
	            "May be written as a list of lines" },
	{ "server", TEXT(check_side, server), .fallback = "", .max = 64,
	    .help = "sql: the name of an entry in reconcile.servers; empty: the server in the section mysql" },
	{ "command", LIST(check_side, command, char **, command_count), .max = 256, .sub = &relmq__word_item,
	    .help = "Instead of sql: program and arguments, run without a shell. The program prints one line for "
	            "each row, as a JSON array" },
	{ "directory", FILE_AT(check_side, directory), .fallback = "",
	    .help = "Working directory of the command; empty: the folder of the configuration file" },
	{ .key = NULL },
};

static const relmq__config_key repair_keys[] = {
	{ "sql", TEXT(check_repair, sql), .fallback = "", .max = 64 * KIB,
	    .flags = RELMQ__CONFIG_LINES | RELMQ__CONFIG_CODE,
	    .help = "An INSERT into message_outbox that repairs one missing or different key. It uses the "
	            "parameters :key and :repair_id. May be written as a list of lines" },
	{ "extra_sql", TEXT(check_repair, extra_sql), .fallback = "", .max = 64 * KIB,
	    .flags = RELMQ__CONFIG_LINES | RELMQ__CONFIG_CODE,
	    .help = "An INSERT like sql, for a key that only `found` has. Requires repeatable. May be written as "
	            "a list of lines" },
	{ "settle", DURATION(check_repair, settle_ms), .fallback = "1h", .min = 0, .max = 30 * DAY,
	    .help = "The longest time from a handler's start until `found` shows the effect, including any "
	            "replication lag. A message that was handled more recently is not repaired" },
	{ "repeatable", BOOL(check_repair, repeatable), .fallback = "false",
	    .help = "Set this only if the handler is idempotent (SET total = 5, not SET total = total + 5). "
	            "Then relmq also repairs different and extra keys, and missing keys without the id of the "
	            "original message" },
	{ .key = NULL },
};

static const char *const only[] = { "all", "missing", "different", "extra", "twice", "expected", NULL };
static const char *const numbers[] = { "auto", "keys", "values", "both", NULL };

static const relmq__config_key check_keys[] = {
	{ "name", TEXT(check_settings, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 64,
	    .help = "Name of the check. It may contain a-z, 0-9, - and _" },
	{ "every", DURATION(check_settings, every_ms), .fallback = "1d", .min = 0, .max = 366 * DAY,
	    .help = "How often the check should run. relmq reconcile --due and the problem check-late use this "
	            "interval; 0s: the check is never due and never late" },
	{ "grace", DURATION(check_settings, grace_ms), .fallback = "30s", .min = 0, .max = DAY,
	    .help = "Delay before the check reads both sides again after finding a difference, so that messages "
	            "in flight can arrive" },
	{ "timeout", DURATION(check_settings, timeout_ms), .fallback = "1h", .min = SECOND, .max = DAY,
	    .help = "Time-out for reading all rows of one side once" },
	{ "time_zone", TEXT(check_settings, time_zone), .fallback = "UTC", .min = 1, .max = 64,
	    .help = "Time zone for NOW(), CURDATE() and TIMESTAMP columns, such as Asia/Shanghai or +08:00" },
	{ "only", CHOICE(check_settings, only), .fallback = "all", .choices = only,
	    .help = "Report only this kind of difference; all: every kind; expected: every kind, but only for "
	            "keys in `expected`" },
	{ "numbers", CHOICE(check_settings, numbers), .fallback = "auto", .choices = numbers,
	    .help = "Whether keys, values or both are compared as numbers rather than as text; auto: as numbers "
	            "where a SELECT returns a numeric column" },
	{ "expected", SECTION(check_settings, expected, relmq__check_side), .flags = RELMQ__CONFIG_REQUIRED,
	    .sub = side_keys, .help = "The side with the rows that should exist" },
	{ "found", SECTION(check_settings, found, relmq__check_side), .flags = RELMQ__CONFIG_REQUIRED, .sub = side_keys,
	    .help = "The side with the rows that actually exist" },
	{ "repair", SECTION(check_settings, repair, relmq__check_repair), .sub = repair_keys,
	    .help = "The messages that relmq reconcile --repair writes" },
	{ .key = NULL },
};

const relmq__config_key relmq__check_item = { .type = RELMQ__CONFIG_OBJECT, .sub = check_keys };

static const relmq__config_key server_keys[] = {
	{ "name", TEXT(check_server, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 64,
	    .help = "Name by which checks refer to this server" },
	{ "mysql", SECTION(check_server, mysql, relmq__mysql_settings), .flags = RELMQ__CONFIG_REQUIRED,
	    .sub = relmq__server_mysql_keys,
	    .help = "The connection. Its password comes only from its own password_file, never from the environment" },
	{ .key = NULL },
};

static const relmq__config_key server_item = { .type = RELMQ__CONFIG_OBJECT, .sub = server_keys };

const relmq__config_key relmq__reconcile_keys[] = {
	{ "spill_directory", FILE_AT(reconcile_settings, spill_directory), .fallback = "/var/tmp", .min = 1,
	    .help = "Folder for the temporary files in which the rows of both sides are sorted" },
	{ "retention", DURATION(reconcile_settings, retention_ms), .fallback = "90d", .min = 0, .max = 3650 * DAY,
	    .help = "How long rows of message_check are kept. The last complete run of each check is always kept; "
	            "0s: forever" },
	{ "servers", LIST(reconcile_settings, servers, relmq__check_server *, server_count), .max = 32,
	    .sub = &server_item, .help = "Other MySQL or MariaDB servers that checks read" },
	{ .key = NULL },
};
