/* consumer/admission/copies.c - drops a delivery if another copy of its message awaits a retry or is parked, or
 * was dropped after this one was written. Rejects a copy of a dropped message that has no time of writing. */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "consumer/admission/admission.h"
#include "consumer/inbox/hashes.h"
#include "db/list.h"
#include "records/message/conflict.h"
#include "records/waiting/deferred_table.h"
#include "spans/context.h"

enum { ASK_ANYWAY_MS = 1000 };
enum {
	NUMBER,
	CREATED_US,
	PAYLOAD_HASH,
	TYPE_HASH,
	PARKED_IN,
	DROPPED_US,
	QUEUE,
	IS_PARKED
}; /* of relmq__failure_read_waiting() */

static _Atomic uint64_t *slot_of(relmq__work_queue *q, uint64_t id_hash)
{
	return &q->failed_ids[id_hash % RELMQ__FAILED_ID_SLOTS];
}

static void remember(relmq__work_queue *q, const relmq_delivery *d)
{
	uint64_t hash = relmq__delivery_id_hash(d);
	atomic_store(slot_of(q, hash), hash);
}

/* A replay, a repair and a saga's message are sent again on purpose, under the same id. */
static bool may_be_dropped(const relmq__work_queue *q, const relmq_delivery *d)
{
	return d->inbox.payload_hash != 0 && d->saga.role == RELMQ__ROLE_NONE &&
	    q->settings->handler.kind != RELMQ__HANDLER_SAGA && !relmq__is_repair(d) &&
	    relmq__msg_header(d->msg, "x-relmq-replayed") == NULL;
}

/* Is `d` certainly not the copy recorded in message_failure? The failed copy must not be dropped: it comes again if its
 * consumer dies before the retry or the parking is confirmed, or from `relmq resend`. Copies differ in the header
 * x-relmq-created-us. Nothing else tells them apart: even the broker's redelivered flag is lost in a shovel. */
static bool is_other_copy(const relmq_delivery *d, int64_t failed_created_us)
{
	return relmq__msg_header_int(d->msg, "x-relmq-created-us", 0) != failed_created_us;
}

/* Only a relay's message tells when it was written. One that was written after the drop is sent anew on purpose. */
static bool was_written_before(const relmq_delivery *d, int64_t dropped_us)
{
	int64_t created_us = relmq__msg_header_int(d->msg, "x-relmq-created-us", 0);
	return created_us != 0 && created_us <= dropped_us;
}

static bool is_undated(const relmq_delivery *d)
{
	return relmq__msg_header_int(d->msg, "x-relmq-created-us", 0) == 0;
}

/* A row of message_deferred also stands for the copies that it has counted, and one of those may be sent anew. */
static bool has_later_copy(relmq__db *db, const relmq_delivery *d, int64_t dropped_us)
{
	return d->row.copies > 0 && relmq__deferred_table_last_copy_us(db, d->row.position) > dropped_us;
}

static bool has_same_content(const relmq_delivery *d, MYSQL_ROW row)
{
	const relmq__known_hashes failed = relmq__hashes_read_known(row + PAYLOAD_HASH);
	return failed.payload == d->inbox.payload_hash && !relmq__types_differ(failed.type, d->inbox.type_hash);
}

/* Whether the failure in a row of relmq__failure_read_waiting() stands for the delivery too. */
static bool is_covered_by(const relmq__recorder *r, const relmq_delivery *d, MYSQL_ROW row)
{
	if (row[CREATED_US] == NULL || !has_same_content(d, row))
		return false;

	bool is_other = is_other_copy(d, relmq__field_number(row[CREATED_US]));
	if (row[DROPPED_US] == NULL)
		return is_other;

	/* During a rename both queues get the very same event, and a drop at one of them counts for both. */
	bool is_same_event = !is_other && strcmp(row[QUEUE], d->queue) != 0;
	int64_t dropped_us = relmq__field_number(row[DROPPED_US]);
	if (!is_same_event && !was_written_before(d, dropped_us))
		return false;

	return !has_later_copy(r->db, d, dropped_us);
}

/* Nothing tells whether such a message is a late copy, or is sent anew on purpose. */
static bool may_be_copy_of_dropped(const relmq_delivery *d, MYSQL_ROW row)
{
	return d->state == RELMQ__DELIVERY_QUEUED && row[DROPPED_US] != NULL && is_undated(d) &&
	    has_same_content(d, row);
}

static void reject(relmq_delivery *d)
{
	relmq_delivery_reason(d,
	    "a message with this id and payload was dropped, and this one has no time of writing; drop it too if it is"
	    " a copy, and otherwise replay it");
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
}

static void drop(relmq__work_queue *q, relmq_delivery *d)
{
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&q->retry_log,
	        "queue %s: message %s is a duplicate: another copy has failed, and is retried, parked or dropped",
	        d->queue, relmq_delivery_id(d)));
	remember(q, d);
	d->failure.has_other_copy = true;
	relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
}

static void list_id(relmq__buf *ids, size_t number, const relmq_delivery *d, bool in_table)
{
	amqp_bytes_t id = relmq__delivery_id_bytes(d);
	relmq__list_row(ids);
	relmq__list_number(ids, number);
	relmq__list_bytes(ids, id.bytes, id.len);
	relmq__list_number(ids, in_table);
}

/* Drops each delivery in `ids` of which another copy has failed; true if any has got an outcome. message_failure does
 * not show a purge of a parking queue. So if the parking queue may lack the failed copy, the delivery is kept, and
 * listed in `doubtful` (unless NULL), for the caller to look up in message_parked. */
static bool drop_listed(relmq__recorder *r, relmq__work_queue *q, relmq_delivery *const *ds, size_t n,
    const relmq__buf *ids, bool any_in_table, relmq__buf *doubtful)
{
	const char *asked = NULL;
	bool any = false, is_complete = false;
	MYSQL_RES *rows = ids->len > 0 ? relmq__recorded_waiting(r, q->consumer, ids, any_in_table) : NULL;

	for (MYSQL_ROW row; rows != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		size_t i = strtoul(row[NUMBER], NULL, 10) % n;

		/* A copy of a parked message that is not dropped here runs in that message's place, and may be overtaken. */
		if (relmq__field_number(row[IS_PARKED]) != 0 && has_same_content(ds[i], row))
			ds[i]->order.is_replay = true;

		if (!is_covered_by(r, ds[i], row)) {
			if (may_be_copy_of_dropped(ds[i], row)) {
				reject(ds[i]);
				any = true;
			}
			continue;
		}

		/* Unless an operator has dropped the failed message, it must be known to exist, or both would be gone. */
		if (row[PARKED_IN] != NULL && (asked == NULL || strcmp(asked, row[PARKED_IN]) != 0)) {
			asked = row[PARKED_IN];
			is_complete = relmq__recorded_parking_is_complete(r, asked);
		}
		if (row[PARKED_IN] == NULL || is_complete) {
			drop(q, ds[i]);
			any = true;
		} else if (doubtful != NULL) {
			list_id(doubtful, i, ds[i], true);
		}
	}

	mysql_free_result(rows);
	return any;
}

static bool drop_copies(relmq__recorder *r, relmq__work_queue *q, relmq_delivery *const *ds, size_t n, bool ask_for_all)
{
	relmq__buf ids = { 0 }, doubtful = { 0 };
	bool any_in_table = false;

	for (size_t i = 0; i < n; i++) {
		uint64_t hash = relmq__delivery_id_hash(ds[i]);
		bool has_failed = ds[i]->attempt == 1 && atomic_load(slot_of(q, hash)) == hash;
		int64_t last_drop_us = atomic_load(&q->parked.last_drop_us);
		bool may_predate_drop =
		    last_drop_us != 0 && (is_undated(ds[i]) || was_written_before(ds[i], last_drop_us));
		bool may_be_copy =
		    ask_for_all || has_failed || may_predate_drop || relmq__parked_filter_has_id(&q->parked, hash);
		if (!may_be_copy || !may_be_dropped(q, ds[i]))
			continue;

		/* The failed copy itself, as a retry or a replay, may have joined this delivery's row in
		 * message_deferred. */
		bool in_table = q->without_broker || ds[i]->row.copies > 0;
		list_id(&ids, i, ds[i], in_table);
		any_in_table = any_in_table || in_table;
	}

	bool any = drop_listed(r, q, ds, n, &ids, any_in_table, &doubtful);
	if (drop_listed(r, q, ds, n, &doubtful, true, NULL))
		any = true;

	relmq__buf_free(&doubtful);
	relmq__buf_free(&ids);
	return any;
}

bool relmq__copies_drop(relmq__recorder *r, relmq__work_queue *q, relmq_delivery *const *ds, size_t n)
{
	int64_t now_ms = relmq__now_ms();
	bool is_due = now_ms >= atomic_load(&q->ask_failures_at_ms);
	bool ask_for_all = is_due || atomic_load(&q->agreed.shares_name);

	/* A message that a command or another process has parked never failed here, and its copy may well succeed. */
	if (!ask_for_all)
		ask_for_all = !relmq__recorded_renew_filter(r, q);

	bool any = drop_copies(r, q, ds, n, ask_for_all);
	if (is_due && !any)
		atomic_store(&q->ask_failures_at_ms, now_ms + ASK_ANYWAY_MS);
	return any;
}

bool relmq__copies_drop_failed(relmq__recorder *r, relmq__work_queue *q, relmq_delivery *d, bool retries)
{
	remember(q, d);
	if (retries)
		return false;
	return drop_copies(r, q, &d, 1, true);
}
