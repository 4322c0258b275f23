/* outbox/saga_rows.h - the statements by which sagas write message_outbox. They are text, so that they can share a
 * round trip with other statements, and need a session of relmq's own: its time zone is UTC. */
#ifndef RELMQ_OUTBOX_SAGA_ROWS_H
#define RELMQ_OUTBOX_SAGA_ROWS_H

#include <jansson.h>

#include "mq/amqp.h"
#include "outbox/edit.h"

typedef struct relmq__command_row { /* a coordinator's command, undo or time-out */
	const char *msg_id, *queue;
	const json_t *headers, *properties; /* properties NULL: none */
	int64_t due_us;                     /* since 1970; 0: at once */
	amqp_bytes_t key, type, content_type, payload;
	const char *saga_id, *saga_name; /* unless NULL, the server copies the payload from this row of message_saga */
} relmq__command_row;

typedef struct relmq__answer_row { /* a participant's answer, which has no payload */
	const char *msg_id;        /* NULL: the server makes one */
	amqp_bytes_t key, queue;
	const relmq__outbox_header *headers; /* one without text is left out */
	size_t header_count, header_bytes;   /* a longer text is cut to header_bytes */
} relmq__answer_row;

/** Each appends a row to the INSERT in `sql`, or begins it if `sql` is empty. One INSERT has one kind of row. */
void relmq__outbox_add_command(relmq__buf *sql, const relmq__command_row *row);
void relmq__outbox_add_answer(relmq__buf *sql, const relmq__answer_row *row);
/** Appends a DELETE of the rows with these `msg_ids`, a list of db/list.h. It fails without the index msg_id. */
void relmq__outbox_delete_timeouts(relmq__buf *sql, const relmq__buf *msg_ids);

#endif
