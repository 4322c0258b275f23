/* admin/messages/outbox/change.c - retries, redirects or skips rows, for the command and for the page.
 *
 * outbox/edit.h says what each does to a row. Rows are changed in id order, whatever their state. So the redirected
 * rows of a key are sent in id order, also when the action is killed half-way and run again. */
#include <stdlib.h>

#include "admin/lookup/where.h"
#include "admin/messages/outbox/outbox.h"
#include "db/list.h"
#include "records/routes/routes.h"

enum { TRIES = 5 };

#define SENT_ALREADY "is already sent"

/* For each action: its edit of the outbox, and for each state of a row, what becomes of the row or why it stays. */
static const struct verb {
	relmq__edit_kind edit;
	const char *on[RELMQ__OUTBOX_STATES];
} verbs[] = {
	[RELMQ__ACT_RETRY] = { RELMQ__EDIT_RETRY,
	    {
	        [RELMQ__PENDING] = "is pending: it is sent without a retry, when its turn comes",
	        [RELMQ__SENT] = SENT_ALREADY,
	        [RELMQ__FAILED] = "failed -> due now",
	        [RELMQ__ABANDONED] = "abandoned -> pending",
	        [RELMQ__SCHEDULED] = "is scheduled: it is sent when its time has come",
	    } },
	[RELMQ__ACT_REDIRECT] = { RELMQ__EDIT_REDIRECT,
	    {
	        [RELMQ__PENDING] = "stays pending",
	        [RELMQ__SENT] = SENT_ALREADY,
	        [RELMQ__FAILED] = "failed -> pending",
	        [RELMQ__ABANDONED] = "abandoned -> pending",
	        [RELMQ__SCHEDULED] = "stays scheduled",
	    } },
	[RELMQ__ACT_SKIP] = { RELMQ__EDIT_SKIP,
	    {
	        [RELMQ__PENDING] = "pending -> abandoned",
	        [RELMQ__SENT] = SENT_ALREADY,
	        [RELMQ__FAILED] = "failed -> abandoned",
	        [RELMQ__ABANDONED] = "is already abandoned",
	        [RELMQ__SCHEDULED] = "is scheduled, and holds up no other row",
	    } },
};

static unsigned states_of(relmq__action_kind kind)
{
	return relmq__outbox_edited_states(verbs[kind].edit);
}

relmq__outbox_effect relmq__outbox_effect_on(relmq__action_kind kind, const char *status)
{
	unsigned long state = strtoul(status, NULL, 10) % RELMQ__OUTBOX_STATES;
	return (relmq__outbox_effect){ (states_of(kind) & 1U << state) != 0, verbs[kind].on[state] };
}

relmq__outbox_effect relmq__outbox_effect_on_named(relmq__db *db, relmq__action_kind kind, MYSQL_ROW row)
{
	if (kind == RELMQ__ACT_SKIP && strtoul(row[RELMQ__CHANGE_STATUS], NULL, 10) == RELMQ__PENDING) {
		if (!relmq__destination_is_paused(db, row[RELMQ__CHANGE_EXCHANGE], row[RELMQ__CHANGE_ROUTING_KEY]))
			return (relmq__outbox_effect){ false,
				"is pending, and no relay reports its destination as paused: only --all with"
				" --routing-key skips it" };
	}
	return relmq__outbox_effect_on(kind, row[RELMQ__CHANGE_STATUS]);
}

const char *relmq__outbox_drop_warning(
    const relmq__settings *s, const relmq__bindings *bindings, const relmq__action *a, MYSQL_ROW row)
{
	amqp_bytes_t exchange =
	    amqp_cstring_bytes(a->to_exchange != NULL ? a->to_exchange : row[RELMQ__CHANGE_EXCHANGE]);
	amqp_bytes_t key =
	    amqp_cstring_bytes(a->to_routing_key != NULL ? a->to_routing_key : row[RELMQ__CHANGE_ROUTING_KEY]);

	if (a->kind == RELMQ__ACT_SKIP && row[RELMQ__CHANGE_OF_SAGA] != NULL && row[RELMQ__CHANGE_OF_SAGA][0] == '1')
		return "A saga waits for this message, and without it can undo a step that was done, or get stuck."
		       " Set up the message's queue instead.";

	if (a->kind != RELMQ__ACT_REDIRECT || exchange.len == 0 ||
	    relmq__subscription_of(s, bindings, false, exchange, key).then != RELMQ__UNROUTABLE_DROP)
		return NULL;
	return "No binding that relmq knows matches the new destination, and publisher.unroutable drops such events."
	       " Check its spelling.";
}

relmq_code relmq__outbox_each_to_change(relmq__db *db, relmq__action_kind kind, relmq__outbox_filter filter,
    relmq__outbox_row_fn fn, void *arg, relmq__error *err)
{
	int64_t last = 0;
	if (filter.states == 0)
		filter.states = states_of(kind);
	relmq_code code = relmq__db_number(db, 0, &last, err, "SELECT MAX(id) FROM message_outbox");
	filter.up_to = (uint64_t) last;
	return code == RELMQ_OK && last > 0 ? relmq__outbox_each(db, &filter, RELMQ__CHANGE_COLUMNS, fn, arg, err)
	                                    : code;
}

static relmq_code record_rows(relmq__record *r, const relmq__buf *ids, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	relmq__list_join(&sql, "SELECT o.msg_id FROM", ids, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o"));
	relmq__outbox_add_states(&sql, states_of(r->action->kind));

	relmq_code code = relmq__db_ask(r->db, &sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;)
		(void) relmq__record_add(r, &(relmq__touched){ row[0], .msg_id_len = mysql_fetch_lengths(res)[0] });
	mysql_free_result(res);
	relmq__buf_free(&sql);

	if (code != RELMQ_OK)
		return code;
	if (!relmq__record_write(r))
		return relmq__record_check(r, err);
	return RELMQ_OK;
}

/* The later FAILED rows yield in the same transaction, or a relay would send one of them first. */
static relmq_code edit_and_yield(relmq__db *db, relmq__outbox_edit edit, const relmq__buf *ids, const relmq__buf *later,
    uint64_t *changed, relmq__error *err)
{
	if (later->len == 0 && !later->failed)
		return relmq__outbox_edit_rows(db, edit, ids, changed, err);

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_edit_rows(db, edit, ids, changed, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_edit_rows(db, (relmq__outbox_edit){ .kind = RELMQ__EDIT_YIELD }, later, NULL, err);
	return relmq__db_finish(db, code, err);
}

static relmq_code edit_rows(relmq__record *r, const relmq__buf *ids, const relmq__buf *later, relmq__error *err)
{
	const relmq__action *a = r->action;
	relmq__outbox_edit edit = { .kind = verbs[a->kind].edit };
	uint64_t changed = 0;
	unsigned tries = 0;
	relmq_code code;
	if (a->kind == RELMQ__ACT_REDIRECT)
		edit = (relmq__outbox_edit){ edit.kind, a->to_exchange, a->to_routing_key };

	do
		code = edit_and_yield(r->db, edit, ids, later, &changed, err);
	while (
	    relmq__db_again(r->db, code, &tries, TRIES) && err->native == ER_LOCK_DEADLOCK); /* not after a lock wait */

	r->done += code == RELMQ_OK ? changed : 0;
	relmq__record_tick(r);
	return code;
}

relmq_code relmq__outbox_change(relmq__record *r, relmq__order_judge *judge, const uint64_t *ids, size_t count,
    uint64_t stayed[RELMQ__ROW_ORDERS], relmq__error *err)
{
	relmq_code code = relmq__record_check(r, err);
	if (code == RELMQ_OK)
		code = relmq__order_judge_rows(judge, ids, count, err);
	if (code != RELMQ_OK)
		return code;

	relmq__buf list = { 0 }, later = { 0 };
	size_t listed = 0;
	for (size_t i = 0; i < count; i++) {
		const relmq__judged_row *row = relmq__order_find(judge, ids[i]);
		if (row != NULL && row->order != RELMQ__ROW_IN_ORDER) {
			stayed[row->order]++;
			continue;
		}

		relmq__list_number(&list, ids[i]);
		listed++;
		if (row != NULL && row->failed_id != 0)
			relmq__list_number(&later, row->failed_id);
	}

	if (listed > 0)
		code = record_rows(r, &list, err);
	if (listed > 0 && code == RELMQ_OK)
		code = edit_rows(r, &list, &later, err);

	relmq__buf_free(&list);
	relmq__buf_free(&later);
	return code;
}
