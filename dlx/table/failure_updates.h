/* dlx/table/failure_updates.h - notes in message_failure which messages a command has replayed, dropped or imported.
 * The command must work without a database, so the first failure ends the marking. */
#ifndef RELMQ_DLX_TABLE_FAILURE_UPDATES_H
#define RELMQ_DLX_TABLE_FAILURE_UPDATES_H

#include "mq/message.h"
#include "records/waiting/failure_table.h"
#include "settings/settings.h"

typedef struct relmq__failure_updates {
	relmq__mysql_settings mysql; /* borrows its texts */
	relmq__failure_state state;
	int64_t began_us;  /* the command's start; a row with a later failure is not marked: its message failed again */
	int64_t listed_ms; /* when the list got its first message */
	relmq__failure_list list;
	relmq__buf rows; /* the listed messages for relmq__failure_write_moved(); not for a replay */
	const relmq__settings *settings;
	bool given_up;
	relmq__error failure; /* why marking was given up; RELMQ_OK if only the table is missing */
} relmq__failure_updates;

/** Adds a message to `rows`, for relmq__failure_write_moved(). Without that row, a consumer would run the next copy of
 *  a parked message, and `relmq resend` might send a dropped one. `f` has what the message does not say: the
 *  state, the queue, its name in the inbox or NULL, and perhaps the key to watch. No I/O. */
void relmq__failure_note(relmq__buf *rows, const relmq__msg *msg, relmq__failure f);
/** The name in the inbox that the configuration gives a work queue, or NULL. */
const char *relmq__configured_inbox(const relmq__settings *s, const char *queue);

/** Call before the first message moves. No I/O. */
void relmq__failure_updates_init(relmq__failure_updates *m, const relmq__settings *s, relmq__failure_state state);
/** Adds the message's id to the list to be marked. No I/O. `queue` is the work queue. */
void relmq__failure_updates_add(relmq__failure_updates *m, amqp_bytes_t queue, const relmq__msg *msg);
/** Writes and frees the list. Each wait for the database lasts at most 2 s. */
void relmq__failure_updates_write(relmq__failure_updates *m);
/** Calls relmq__failure_updates_write() if the list is long or old enough. */
void relmq__failure_updates_tick(relmq__failure_updates *m);
void relmq__failure_updates_free(relmq__failure_updates *m);
/** For a command: prints the failure, if there was one. */
void relmq__failure_updates_warn(const relmq__failure_updates *m);

#endif
