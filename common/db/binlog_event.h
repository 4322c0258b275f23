/* db/binlog_event.h - what an event of the binary log means for one table. Reads headers and names, never a row,
 * so neither the row image nor the server's kind matters. No I/O. */
#ifndef RELMQ_DB_BINLOG_EVENT_H
#define RELMQ_DB_BINLOG_EVENT_H

#include <stddef.h>
#include <stdint.h>

typedef struct relmq__binlog_table { /* the caller sets the names; the rest is zero before a stream */
	const char *database, *table;
	uint64_t table_id; /* under which the stream has last named the table, plus one; 0: none */
} relmq__binlog_table;

enum {                             /* bits; none: the event does not matter, as a DELETE does not */
	RELMQ__EVENT_INSERT = 1,   /* rows are inserted, or a statement names the table */
	RELMQ__EVENT_MAYBE = 2,    /* rows are updated, or the event cannot be read and may do anything */
	RELMQ__EVENT_DATABASE = 4, /* rows of some table of the database change, as far as can be seen */
};

/** `event` may be any bytes. A transaction's events can arrive before its rows are visible, and it may roll back. */
unsigned relmq__binlog_event(relmq__binlog_table *t, const unsigned char *event, size_t len);

#endif
