/* consumer/transaction/past.c - claims a single delivery's step, and asks the service of an earlier external handler
 * whether it has done that step. */
#include "consumer/transaction/transaction.h"
#include "mq/fields.h"

/* The key of the service's claim for earlier calls of the delivery's step. Its id is empty if there were none, or if
 * they had the key of the message's own calls, which the claim of its id deals with. */
static relmq__inbox_key key_of_earlier_calls(const relmq__transaction *t, relmq_delivery *d)
{
	relmq__inbox_key key = relmq__inbox_key_of(d);
	amqp_bytes_t earlier = relmq__once_earlier_key(d);

	bool is_own = t->past.external && relmq__bytes_equal(earlier, relmq__inbox_key_of_calls(key, &t->past).id);
	key.id = is_own ? amqp_empty_bytes : earlier;
	key.txn_token = t->cursor.txn_token;
	return key;
}

relmq_code relmq__transaction_claim_step(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	if (!relmq__delivery_has_step(d))
		return RELMQ_OK;

	relmq__multi_query_reset(&t->multi);
	relmq__once_add_claims(&t->multi, &t->sql, &d, 1);
	relmq_code code = relmq__multi_query_run(t->db, &t->multi, err);

	t->met_step = code != RELMQ_OK && relmq__once_met_row(err, &d, 1);
	if (code != RELMQ_OK)
		return t->met_step ? RELMQ_OK : code;

	if (d->once.found.state == RELMQ__STEP_UNFINISHED && d->once.found.has_token)
		t->past.has_token = true;

	relmq__inbox_key earlier = key_of_earlier_calls(t, d);
	if (earlier.id.len == 0 || t->past.served)
		return RELMQ_OK;
	return relmq__service_lock(t->db, &t->sql, earlier, &t->past.served, err);
}

/* Without a token, relmq__service_lock() has written these claims already. */
void relmq__transaction_add_service_claims(relmq__transaction *t, relmq_delivery *d)
{
	relmq__inbox_key earlier = key_of_earlier_calls(t, d);
	if (t->cursor.txn_token == 0)
		return;

	if (t->past.external) {
		relmq__service_claim(&t->sql, relmq__inbox_key_of_calls(relmq__inbox_key_of(d), &t->past));
		(void) relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);
	}

	if (earlier.id.len > 0) {
		relmq__service_claim(&t->sql, earlier);
		(void) relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);
	}
}
