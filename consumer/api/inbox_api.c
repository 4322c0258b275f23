/* consumer/api/inbox_api.c - the claim behind relmq/inbox.h: what a worker does for a message, inside
 * the caller's transaction, on the caller's connection. */
#include <relmq/inbox.h>

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "consumer/inbox/inbox.h"
#include "db/client.h"
#include "db/guest.h"

enum { NAME_MAX_BYTES = 255 }; /* of `consumer` and `msg_id` in message_inbox */

static const char subject[] = "inbox";

struct relmq_inbox {
	MYSQL *mysql; /* borrowed from the caller */
	relmq__buf sql;
	char consumer[NAME_MAX_BYTES + 1];
	char service[RELMQ__INBOX_TEXT_SIZE]; /* the name for ids that an external handler of `consumer` has */
};

static relmq_code open_inbox(relmq_inbox **out, MYSQL *db, const char *consumer, relmq__error *err)
{
	if (out == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "inbox: `out` is NULL");
	*out = NULL;

	if (db == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "inbox: `db` is NULL");
	size_t len = consumer != NULL ? strnlen(consumer, NAME_MAX_BYTES + 1) : 0;
	if (len == 0 || len > NAME_MAX_BYTES)
		return relmq__fail(err, RELMQ_EINVAL, 0, "inbox: `consumer` must have 1 to %d bytes", NAME_MAX_BYTES);

	relmq_code code = relmq__client_check(db, RELMQ__CLIENT_TEXT, subject, err);
	if (code != RELMQ_OK)
		return code;

	relmq_inbox *in = calloc(1, sizeof(*in));
	if (in == NULL || !relmq__inbox_handler_name(in->service, consumer)) {
		free(in);
		return relmq__fail_nomem(err);
	}

	in->mysql = db;
	memcpy(in->consumer, consumer, len);
	*out = in;
	return RELMQ_OK;
}

relmq_code relmq_inbox_open(relmq_inbox **out, MYSQL *db, const char *consumer, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(open_inbox(out, db, consumer, &failure), &failure, err);
}

void relmq_inbox_close(relmq_inbox *in)
{
	if (in == NULL)
		return;
	relmq__buf_free(&in->sql);
	free(in);
}

static relmq_code check_id(const void *id, size_t id_len, relmq__error *err)
{
	if (id == NULL || id_len == 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "inbox: the id must not be empty");
	if (id_len > NAME_MAX_BYTES)
		return relmq__fail(
		    err, RELMQ_ETOOBIG, 0, "inbox: the id has %zu bytes, more than %d", id_len, NAME_MAX_BYTES);
	return RELMQ_OK;
}

static relmq_code claim(relmq_inbox *in, const void *id, size_t id_len, relmq__error *err)
{
	relmq__inbox_state state;
	if (in == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "inbox: `in` is NULL");

	relmq_code code = check_id(id, id_len, err);
	if (code == RELMQ_OK)
		code = relmq__guest_check(in->mysql, subject, err);
	if (code != RELMQ_OK)
		return code;

	relmq__guest_hold(in->mysql);
	relmq__db db = relmq__guest_session(in->mysql);
	relmq__inbox_key key = { .consumer = in->consumer,
		.id = { id_len, (void *) (uintptr_t) id },
		.through_view = true,
		.skips_external = true };
	code = relmq__inbox_claim_one(&db, &in->sql, key, &state, err);

	/* The id is claimed for an external handler, which may be calling this very service. If that claim became DONE
	 * here, the consumer would take its message for a duplicate, and drop the answer's `emit` and `reply`. */
	if (code == RELMQ_OK && state == RELMQ__INBOX_EXTERNAL) {
		key = (relmq__inbox_key){ .consumer = in->service, .id = key.id, .through_view = true };
		code = relmq__inbox_claim_one(&db, &in->sql, key, &state, err);
	}

	if (code != RELMQ_OK)
		err->flags |= RELMQ_F_TX_LOST;
	if (code == RELMQ_OK && state == RELMQ__INBOX_DONE)
		return relmq__fail(err, RELMQ_EDONE, 0, "inbox: %s has done it already", in->consumer);
	return code;
}

relmq_code relmq_inbox_claim(relmq_inbox *in, const void *id, size_t id_len, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(claim(in, id, id_len, &failure), &failure, err);
}
