/* db/binlog_event.c - the kinds of event of MySQL and MariaDB, and where the names stand in them. */
#include "db/binlog_event.h"

#include <string.h>
#include <strings.h>

/* Offsets and sizes in an event of the binary log, in bytes. MySQL and MariaDB have had them since MySQL 5.1. */
enum { TYPE_AT = 4, HEADER = 19, TABLE_ID = 6, MAP_HEAD = 8, QUERY_NAME_AT = 8, QUERY_VARS_AT = 11, QUERY_HEAD = 13 };

typedef enum kind { UNKNOWN = 0, HARMLESS, STATEMENT, TABLE_MAP, INSERT, UPDATE, TRANSACTION } kind;

/* The kind of each event type. Types from 160 on are MariaDB's; compressed row events keep the table id readable. */
/* clang-format off */
static const unsigned char kinds[256] = {
	[2] = STATEMENT, [19] = TABLE_MAP, [40] = TRANSACTION, /* compressed as a whole */
	[23] = INSERT, [30] = INSERT, [166] = INSERT, [169] = INSERT,
	[24] = UPDATE, [31] = UPDATE, [39] = UPDATE, [167] = UPDATE, [170] = UPDATE,
	[25] = HARMLESS, [32] = HARMLESS, [168] = HARMLESS, [171] = HARMLESS,  /* deleted rows */
	[16] = HARMLESS, [38] = HARMLESS, [27] = HARMLESS, [41] = HARMLESS,    /* commit, XA PREPARE, heartbeats */
	[33] = HARMLESS, [34] = HARMLESS, [42] = HARMLESS, [162] = HARMLESS,   /* GTIDs */
	[5] = HARMLESS, [13] = HARMLESS, [14] = HARMLESS,                      /* values for the next statement */
	[28] = HARMLESS, [29] = HARMLESS, [160] = HARMLESS,                    /* comments */
	[3] = HARMLESS, [4] = HARMLESS, [15] = HARMLESS, [35] = HARMLESS,      /* a file's end and beginning */
	[161] = HARMLESS, [163] = HARMLESS, [164] = HARMLESS,
};
/* clang-format on */

static uint64_t table_id(const unsigned char *body)
{
	uint64_t id = 0;
	for (int i = TABLE_ID; i-- > 0;)
		id = id << 8 | body[i];
	return id + 1;
}

/* Does `name` stand at `at`, as a length byte and the text? Case is ignored: a server may keep names in lower case. */
static bool is_name(const unsigned char *body, size_t len, size_t at, const char *name)
{
	size_t n = strlen(name);
	return at + n < len && body[at] == n && strncasecmp((const char *) body + at + 1, name, n) == 0;
}

/* Learns the table's id from a table map, which precedes each statement's row events. The server may later give the
 * same id to another table. */
static unsigned read_map(relmq__binlog_table *t, const unsigned char *body, size_t len)
{
	bool ours = is_name(body, len, MAP_HEAD, t->database);
	if (ours && is_name(body, len, MAP_HEAD + strlen(t->database) + 2, t->table))
		t->table_id = table_id(body);
	else if (t->table_id == table_id(body))
		t->table_id = 0;
	return ours ? RELMQ__EVENT_DATABASE : 0;
}

static bool holds(const unsigned char *body, size_t len, const char *name)
{
	return memmem(body, len, name, strlen(name)) != NULL;
}

/* A statement that does not name the table is still a MAYBE: it can reach the table through a trigger, a function or a
 * view, and XA COMMIT shows rows that were logged long before. The database's name stands in the statement's text, or
 * before the text as the writing session's default database. */
static unsigned read_statement(const relmq__binlog_table *t, const unsigned char *body, size_t len)
{
	static const char *const frames[] = { "BEGIN", "COMMIT", "SAVEPOINT ", "ROLLBACK", "XA START ", "XA END " };
	if (len < QUERY_HEAD)
		return RELMQ__EVENT_MAYBE;

	size_t at = QUERY_HEAD + body[QUERY_VARS_AT] + body[QUERY_VARS_AT + 1] * 256U + body[QUERY_NAME_AT] + 1;
	for (size_t i = 0; i < sizeof(frames) / sizeof(frames[0]); i++)
		if (at + strlen(frames[i]) <= len && memcmp(body + at, frames[i], strlen(frames[i])) == 0)
			return 0;

	return holds(body, len, t->table) && holds(body, len, t->database) ? RELMQ__EVENT_INSERT : RELMQ__EVENT_MAYBE;
}

unsigned relmq__binlog_event(relmq__binlog_table *t, const unsigned char *event, size_t len)
{
	kind k = len >= HEADER ? kinds[event[TYPE_AT]] : UNKNOWN;
	if (k == HARMLESS)
		return 0;
	if (k == UNKNOWN || len < HEADER + TABLE_ID)
		return RELMQ__EVENT_MAYBE;

	if (k == TRANSACTION)
		return RELMQ__EVENT_MAYBE | RELMQ__EVENT_DATABASE;
	if (k == STATEMENT)
		return read_statement(t, event + HEADER, len - HEADER);
	if (k == TABLE_MAP)
		return read_map(t, event + HEADER, len - HEADER);

	if (table_id(event + HEADER) != t->table_id)
		return 0;
	return k == INSERT ? RELMQ__EVENT_INSERT : RELMQ__EVENT_MAYBE;
}
