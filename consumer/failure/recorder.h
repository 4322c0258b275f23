/* consumer/failure/recorder.h - one thread's use of message_failure, outside any transaction. A write that
 * fails must not stop messages, so after such an error the recorder writes nothing for a while. */
#ifndef RELMQ_CONSUMER_FAILURE_RECORDER_H
#define RELMQ_CONSUMER_FAILURE_RECORDER_H

#include "consumer/delivery/delivery.h"
#include "consumer/queue/work_queue.h"
#include "records/waiting/failure_table.h"

typedef struct relmq__recorder {
	const relmq__mysql_settings *mysql;
	const relmq__rabbitmq_settings *rabbitmq; /* set only by workers */
	atomic_bool *error_logged;                /* shared by the recorders of a consumer */
	relmq__db *db;
	int64_t from_ms; /* after an error, nothing is written until then */
	struct {         /* the sessions in a row that were lost at a write */
		unsigned count;
		unsigned long id; /* mysql_thread_id() of the last one */
		/* After too many, what the worker takes from message_deferred until this time gets no row. */
		int64_t until_ms;
	} lost;
} relmq__recorder;

/** True after a write has failed, until the next is tried. */
bool relmq__recorder_is_paused(const relmq__recorder *r);

/** Writes the row of a delivery whose verdict is RETRY or REJECT. Fails only if the session is lost or its server is
 *  read-only, and not for the third lost session in a row. `err` must not be NULL. */
[[nodiscard]] relmq_code relmq__record_failure(relmq__recorder *r, const relmq_delivery *d, relmq__error *err);
/** Records the messages that failed and stay in message_deferred, for `first` and all key batches linked behind it.
 *  Each key batch is recorded once. */
void relmq__record_key_batches(relmq__recorder *r, relmq__key_batch *first);
/** Marks messages as done after a failure, and empties the list. */
void relmq__record_recovered(relmq__recorder *r, relmq__failure_list *list);
/** Ends the watch for replays that are done, and empties the list. */
void relmq__record_replayed(relmq__recorder *r, relmq__failure_list *list);
/** Like relmq__failure_read_waiting(). NULL: not known. */
MYSQL_RES *relmq__recorded_waiting(relmq__recorder *r, const char *consumer, const relmq__buf *ids, bool any_in_table);
/** Fills the queue's filter anew, if that is due. False: it is out of date, and another worker is still filling it. */
bool relmq__recorded_renew_filter(relmq__recorder *r, relmq__work_queue *q);
/** True only if the message is known to have failed before. */
bool relmq__recorded_failure(relmq__recorder *r, const relmq_delivery *d);
/** True only if the queue's parking queue is known to hold at least as many messages as message_failure records as
 *  parked there. Opens a short connection to the broker. */
bool relmq__recorded_parking_is_complete(relmq__recorder *r, const char *queue);

#endif
