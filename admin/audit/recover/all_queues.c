/* admin/audit/recover/all_queues.c - asks every queue about a page's messages, also the queues that the options do not
 * choose. Two questions need all of them: whether an event may pass its exchange again, and which queue had an earlier
 * name. */
#include <string.h>

#include "admin/audit/recover/resend.h"

/* An earlier name that has an event's id may be any subscriber's, except that of a queue which had its present name
 * before the event was written. */
bool relmq__may_claim(const relmq__receiver *receiver, const relmq__sent_row *row)
{
	if (receiver == NULL || row->exchange[0] == '\0')
		return true;
	return receiver->first_id_us == 0 || receiver->first_id_us >= row->created_us;
}

/* A queue with a `name` of its own may have changed it. That queue may have got the event through a binding that is
 * gone, or was made by hand. */
static bool may_have_got(const relmq__resender *r, const relmq__receiver *receiver, const relmq__sent_row *row)
{
	if (receiver->is_chosen && r->exchange != NULL)
		return true;
	if (receiver->to.answer.service == NULL && receiver->to.inbox != NULL &&
	    strcmp(receiver->to.inbox, receiver->to.queue) != 0)
		return true;
	return relmq__subscriber_expects(&receiver->to, row->exchange, row->routing_key, row->sent_us) != NULL;
}

static relmq_code ask_receiver(relmq__resender *r, relmq__receiver *receiver, relmq__error *err)
{
	r->pair_count = 0;

	for (relmq__sent_row *row = r->rows; row < r->rows + r->row_count; row++)
		if (row->exchange[0] != '\0' &&
		    (relmq__exchange_reaches(r, receiver, row) || may_have_got(r, receiver, row)))
			r->pairs[r->pair_count++] = (relmq__pair){ .row = row };
	if (r->pair_count == 0)
		return RELMQ_OK;

	relmq_code code = relmq__pairs_judge(r, receiver, err);
	for (size_t i = 0; code == RELMQ_OK && i < r->pair_count; i++) {
		relmq__sent_row *row = r->pairs[i].row;
		if (r->pairs[i].verdict == RENAMED && may_have_got(r, receiver, row) && relmq__may_claim(receiver, row))
			row->claimants++;
	}
	return code;
}

/* A writer may give one id to its messages for several queues. The earlier name that has the id may then be that of
 * any of them. */
static relmq_code count_namesakes(relmq__resender *r, relmq__error *err)
{
	MYSQL_RES *counts = NULL;
	relmq_code code = relmq__db_askf(&r->db, &counts, err,
	    "SELECT o.id, COUNT(DISTINCT l.queue) FROM message_outbox o FORCE INDEX (PRIMARY)"
	    " STRAIGHT_JOIN message_outbox same FORCE INDEX (msg_id) ON same.msg_id = o.msg_id AND same.exchange = ''"
	    " STRAIGHT_JOIN relmq_layout l ON l.queue = same.routing_key"
	    " LEFT JOIN message_inbox i FORCE INDEX (PRIMARY) ON i.consumer = l.inbox AND i.msg_id = o.msg_id"
	    " WHERE o.id BETWEEN %lld AND %lld AND o.exchange = '' AND l.inbox IS NOT NULL AND i.msg_id IS NULL"
	    " GROUP BY o.id ORDER BY o.id",
	    (long long) r->rows[0].id, (long long) r->rows[r->row_count - 1].id);

	relmq__sent_row *row = r->rows;
	for (MYSQL_ROW count; code == RELMQ_OK && (count = mysql_fetch_row(counts)) != NULL;) {
		int64_t id = relmq__field_number(count[0]);
		while (row->id < id)
			row++;
		if (row->id == id)
			row->claimants = (unsigned) relmq__field_number(count[1]);
	}

	mysql_free_result(counts);
	return code;
}

relmq_code relmq__ask_all_queues(relmq__resender *r, relmq__error *err)
{
	relmq_code code = relmq__receivers_add_others(r, err);
	for (size_t i = 0; code == RELMQ_OK && i < r->receiver_count; i++)
		code = ask_receiver(r, &r->receivers[i], err);
	if (code == RELMQ_OK && r->has_index)
		code = count_namesakes(r, err);

	return code;
}

/* No table says which queue had an earlier name, but each such name stands for one queue. So the message has reached
 * all its claimants, unless they outnumber the earlier names that have it. */
void relmq__count_claims(relmq__resender *r)
{
	for (const relmq__sent_row *row = r->rows; row < r->rows + r->row_count; row++) {
		bool may_be_lost = row->claimants > row->earlier_names;
		r->counts[may_be_lost ? RENAMED : DONE_BEFORE_RENAMING] += row->claiming_pairs;
	}
}
