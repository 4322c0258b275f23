/* admin/audit/recover/send.c - gives missing messages to the relay, each for its one queue.
 *
 * A row that names only that queue is made PENDING. Any other message gets a new row for the queue.
 * Each statement commits by itself, so the command may be repeated after a kill. */
#include <string.h>

#include "admin/audit/recover/resend.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/hash.h"
#include "db/list.h"
#include "outbox/edit.h"

enum { IDS_SHOWN = 10, COPY_MS = 20 };

/* The right is tried with no rows, so that its lack does not stop the messages that need no new row. A dry run does not
 * try, because it may be on a read-only server. */
relmq_code relmq__resend_prepare(relmq__resender *r, relmq__error *err)
{
	r->copy_rows = 1;
	if (!r->changes)
		return RELMQ_OK;

	relmq_code code = relmq__outbox_copy_rows(&r->db, &(relmq__buf){ 0 }, "none", NULL, err);
	r->lacks_insert = code == RELMQ_EDB && err->native == ER_TABLEACCESS_DENIED_ERROR;
	return r->lacks_insert ? RELMQ_OK : code;
}

static bool needs_copy(relmq__resender *r, const relmq__receiver *receiver, const relmq__pair *p)
{
	if (receiver == NULL)
		return false;

	bool names_queue = p->row->exchange[0] == '\0' && strcmp(p->row->routing_key.bytes, receiver->to.queue) == 0;
	return r->copies || !names_queue || (p->row->has_cc && !r->all);
}

/* Several rows can have one id: an earlier copy, or a message that was written twice. The first of them is sent. */
static relmq_code list_once(relmq__resender *r, const relmq__where *place, bool *is_new, relmq__error *err)
{
	uint64_t hash = relmq__hash(place->queue, strlen(place->queue)) * 31 + relmq__hash(place->id, place->id_len);
	*is_new = place->queue[0] == '\0' || !relmq__idset_has(&r->listed, hash);
	return relmq__idset_add(&r->listed, hash) ? RELMQ_OK : relmq__fail_nomem(err);
}

static void note_missing(relmq__resender *r, relmq__receiver *receiver, const relmq__sent_row *row)
{
	if (r->changes)
		(void) relmq__record_add(
		    r->record, &(relmq__touched){ .msg_id = row->msg_id.bytes, .msg_id_len = row->msg_id.len });

	if (!r->is_quiet && r->counts[MISSING] < IDS_SHOWN) {
		relmq__cell_print_whole(stdout, row->msg_id.bytes, row->msg_id.len);
		(void) printf("\n");
	} else if (!r->is_quiet && r->counts[MISSING] == IDS_SHOWN) {
		(void) printf("...\n");
	}

	if (receiver != NULL)
		receiver->missing++;
	else
		r->through_exchange += row->exchange[0] != '\0';
}

/* Sends the rows `ids`, and empties that list. With a `queue`, they are copied. An INSERT ... SELECT can hold the
 * outbox's AUTO_INCREMENT lock, and so the application's writers, to its end. So it gets more rows only while it is
 * quick. */
static relmq_code flush(relmq__resender *r, relmq__buf *ids, const char *queue, relmq__error *err)
{
	uint64_t changed = 0;

	if (!r->changes || (ids->len == 0 && !ids->failed))
		return RELMQ_OK;

	(void) relmq__record_write(r->record);
	int64_t began_ms = relmq__now_ms();
	relmq_code code = relmq__record_check(r->record, err);
	if (code == RELMQ_OK && queue == NULL)
		code = relmq__outbox_edit_rows(
		    &r->db, (relmq__outbox_edit){ .kind = RELMQ__EDIT_RESEND }, ids, &changed, err);
	else if (code == RELMQ_OK)
		code = relmq__outbox_copy_rows(&r->db, ids, queue, &changed, err);

	if (queue != NULL && relmq__now_ms() - began_ms >= COPY_MS)
		r->copy_rows = (r->copy_rows + 1) / 2;
	else if (queue != NULL && changed == r->copy_rows)
		r->copy_rows += r->copy_rows / 2 + 1;

	r->record->done += changed;
	relmq__buf_reset(ids);
	return code;
}

typedef struct batch { /* the ids of the rows that are sent next */
	relmq__buf in_place, to_copy;
	size_t copies;
} batch;

/* The rows that need no copy come first, because they are the earlier ones. */
static relmq_code flush_batch(relmq__resender *r, const relmq__receiver *receiver, batch *b, relmq__error *err)
{
	relmq_code code = flush(r, &b->in_place, NULL, err);
	if (code == RELMQ_OK && receiver != NULL)
		code = flush(r, &b->to_copy, receiver->to.queue, err);
	b->copies = 0;
	return code;
}

/* True: the pair's verdict only goes into its row, which is judged as a whole afterwards. */
static bool leave_to_row(const relmq__resender *r, const relmq__receiver *receiver, const relmq__pair *p)
{
	if (receiver != NULL && relmq__goes_through_exchange(r, p->row)) {
		p->row->harms_a_queue = p->row->harms_a_queue || p->verdict != MISSING;
		return true;
	}
	if (p->verdict == RENAMED && relmq__may_claim(receiver, p->row)) {
		p->row->claiming_pairs++;
		return true;
	}
	return false;
}

/* Counts the pair with the index `i`, and adds its row to the batch if the message is to be sent. */
static relmq_code take_pair(relmq__resender *r, relmq__receiver *receiver, size_t i, batch *b, relmq__error *err)
{
	const relmq__pair *p = &r->pairs[i];
	relmq__resend_verdict v = p->verdict;

	bool is_copy = needs_copy(r, receiver, p);
	if (v == MISSING) {
		bool is_new = true;
		relmq_code code = list_once(r, &r->places[i], &is_new, err);
		if (code != RELMQ_OK || !is_new)
			return code;
		if (is_copy && r->lacks_insert)
			v = NO_RIGHT;
	}

	if (is_copy && (v == MISSING || v == UNSENT))
		r->copies = true;
	if (v == MISSING) {
		note_missing(r, receiver, p->row);
		relmq__list_number(is_copy ? &b->to_copy : &b->in_place, (uint64_t) p->row->id);
		b->copies += is_copy;
	}

	r->counts[v]++;
	if (receiver != NULL) {
		r->has_events = r->has_events || p->row->exchange[0] != '\0';
		r->cause[v] = receiver->to.queue;
	}
	return RELMQ_OK;
}

relmq_code relmq__pairs_send(relmq__resender *r, relmq__receiver *receiver, relmq__error *err)
{
	batch b = { 0 };
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && i < r->pair_count; i++) {
		if (leave_to_row(r, receiver, &r->pairs[i]))
			continue;
		code = take_pair(r, receiver, i, &b, err);
		if (code == RELMQ_OK && b.copies > 0 && b.copies >= r->copy_rows)
			code = flush_batch(r, receiver, &b, err);
	}
	if (code == RELMQ_OK)
		code = flush_batch(r, receiver, &b, err);

	relmq__buf_free(&b.in_place);
	relmq__buf_free(&b.to_copy);
	return code;
}
