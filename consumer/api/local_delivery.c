/* consumer/api/local_delivery.c - relmq_test_deliver(): turns a message of relmq/outbox.h into the delivery that the
 * relay and the broker would make of it, and uses neither. */
#include "consumer/api/local_delivery.h"

#include <stdio.h>
#include <time.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/uuid.h"
#include "consumer/handlers/callback.h"
#include "consumer/transaction/step.h"
#include "outbox/json.h"
#include "records/message/envelope.h"

/* Builds in `out` the AMQP message that the relay would make of the row that relmq_outbox_add() writes for `m`. */
static bool fill(relmq__msg *out, const relmq_msg *m, const relmq__buf *headers, const relmq__buf *properties,
    const char *default_content_type, relmq__error *err)
{
	relmq__item item = { 0 };
	char made[RELMQ__UUID_SIZE] = "";
	if (m->message_id == NULL && relmq__uuid7(made) != 0) {
		(void) relmq__fail(err, RELMQ_EINTERNAL, 0, "no random bytes for a message id");
		return false;
	}

	relmq_msg with_id = *m;
	if (with_id.message_id == NULL)
		with_id.message_id = made;

	relmq__row_columns columns = relmq__outbox_values(&with_id, headers, properties);
	columns.created_us = (uint64_t) time(NULL) * 1'000'000;
	columns.default_content_type = default_content_type;
	if (relmq__envelope(&item, out, &columns))
		return true;

	if (item.reason[0] != '\0') /* an empty reason means out of memory */
		(void) relmq__fail(err, RELMQ_EINVAL, 0, "%s", item.reason);
	else
		(void) relmq__fail_nomem(err);
	return false;
}

relmq_delivery *relmq__local_delivery(const relmq_msg *msg, const char *default_content_type, relmq__error *err)
{
	relmq_msg m;
	relmq_delivery *d = NULL;
	relmq__buf headers = { 0 }, properties = { 0 };
	relmq__msg *sent = relmq__msg_new();
	if (sent == NULL) {
		(void) relmq__fail_nomem(err);
		return NULL;
	}

	relmq_code code = relmq__outbox_read(&m, msg, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_headers(&headers, &m, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_properties(&properties, &m, err);

	if (code == RELMQ_OK && fill(sent, &m, &headers, &properties, default_content_type, err)) {
		d = relmq__delivery_new(sent);
		sent = NULL;
	}

	relmq__buf_free(&headers);
	relmq__buf_free(&properties);
	relmq__msg_free(sent);
	return d;
}

relmq_verdict relmq_test_deliver(
    relmq_handler_fn fn, void *arg, const relmq_msg *msg, unsigned attempt, MYSQL *tx, char reason[RELMQ_REASON_SIZE])
{
	relmq__error err = { RELMQ_ENOMEM, 0, RELMQ_FROM_LIB, 0, "", "out of memory" };
	relmq__callback handler = { .fn = fn, .arg = arg };
	relmq__steps steps = { .db = { .mysql = tx }, .is_test = true };
	relmq_verdict verdict = 0;
	relmq_delivery *d = NULL;

	if (fn == NULL || msg == NULL)
		(void) relmq__fail(&err, RELMQ_EINVAL, 0, "handler or message is NULL");
	else
		d = relmq__local_delivery(msg, NULL, &err);

	if (d != NULL) {
		d->queue = d->consumer = msg->routing_key;
		d->attempt = attempt;
		d->txn.steps = &steps;
		verdict = relmq__callback_run(&handler.base, d, &steps.db, NULL);
		relmq__kept_release(&steps.db);
	}

	if (reason != NULL)
		(void) relmq__fit_text(reason, RELMQ_REASON_SIZE, "%s", d != NULL ? d->reason : err.text);

	relmq__delivery_free(d);
	relmq__buf_free(&steps.sql);
	return verdict;
}
