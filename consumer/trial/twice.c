/* consumer/trial/twice.c - the two calls of `relmq try --call --twice`. */
#include "consumer/external/twice.h"

#include "consumer/trial/parts.h"

static relmq_code call_and_judge(relmq__trial *t, relmq_delivery *d, relmq__twice_call *call, relmq__error *err)
{
	*call = (relmq__twice_call){ 0 };
	relmq_code code = relmq__trial_call(t, d, err);
	if (code != RELMQ_OK)
		return code;

	/* The server may have dropped the session during a long call. Otherwise the claim is read at once, so that a
	 * service that commits only after its answer is noticed. */
	code = relmq__twice_judge(t->queue.twice, &t->db, d, call, err);
	if (code == RELMQ_EDB && t->db.class == RELMQ__DB_RECONNECT) {
		relmq__db_close(&t->db);
		code = relmq__db_open_any(&t->db, &t->mysql, RELMQ__TRIAL_LOCK_WAIT_S, true, err);
		if (code == RELMQ_OK)
			code = relmq__twice_judge(t->queue.twice, &t->db, d, call, err);
	}

	if (code == RELMQ_OK && call->is_judged)
		relmq__trial_say("claim: %s", call->has_claim ? "committed" : "not committed");
	return code;
}

relmq_code relmq__trial_call_and_repeat(relmq__trial *t, relmq_delivery *d, relmq__error *err)
{
	relmq__twice_call call;

	relmq__trial_say("first call");
	relmq_code code = call_and_judge(t, d, &call, err);
	if (code != RELMQ_OK || !call.must_repeat)
		return code;

	relmq__delivery_move(d, RELMQ__DELIVERY_QUEUED);
	relmq__trial_say("second call, as if a crash had lost the first answer");
	return call_and_judge(t, d, &call, err);
}
