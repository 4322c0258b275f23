/* outbox/message.c - checks the members of a relmq_msg, and fills in their defaults. No I/O. */
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "outbox/columns.h"
#include "outbox/json.h"

enum {
	SHORT_MAX = 255,     /* AMQP short string */
	BODY_MAX = 512 << 20 /* RabbitMQ's own upper bound for max_message_size */
};

constexpr int64_t delay_max_ms = INT64_C(10) * 365 * 86400 * 1000;

/* A caller compiled with an older header passes a shorter struct, and the rest gets defaults. A longer struct from a
 * newer header is accepted if all unknown members are zero. */
static relmq_code copy_known(relmq_msg *out, const relmq_msg *msg, relmq__error *err)
{
	*out = (relmq_msg) RELMQ_MSG_INIT;
	size_t size = msg->struct_size;
	if (size < offsetof(relmq_msg, content_type) || size % _Alignof(relmq_msg) != 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: struct_size: start from RELMQ_MSG_INIT");

	for (size_t i = sizeof(*out); i < size; i++)
		if (((const char *) msg)[i] != 0)
			return relmq__fail(err, RELMQ_EINVAL, 0,
			    "message: a member is set that this version of the library does not know");

	memcpy(out, msg, relmq__min(size, sizeof(*out)));
	return RELMQ_OK;
}

static relmq_code check_text(relmq_msg *m, const relmq__outbox_column *c, relmq__error *err)
{
	const char **text = (const char **) (void *) ((char *) m + c->member_at);
	if (*text == NULL)
		*text = c->otherwise;
	if (*text == NULL) /* the message id, which is made later */
		return RELMQ_OK;

	size_t n = strnlen(*text, SHORT_MAX + 1);
	if (n == 0 && c->not_empty)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: %s must not be empty", c->member);
	if (n > SHORT_MAX)
		return relmq__fail(err, RELMQ_ETOOBIG, 0, "message: %s is longer than %d bytes", c->member, SHORT_MAX);
	return RELMQ_OK;
}

static relmq_code check_message(relmq_msg *m, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < RELMQ__MESSAGE_COLUMN_COUNT && code == RELMQ_OK; i++)
		if (relmq__message_columns[i].member != NULL)
			code = check_text(m, &relmq__message_columns[i], err);
	if (code != RELMQ_OK)
		return code;

	if (m->body == NULL && m->body_len > 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: body is NULL and body_len is not 0");
	if (m->body_len > BODY_MAX)
		return relmq__fail(err, RELMQ_ETOOBIG, 0, "message: body is longer than %d bytes", BODY_MAX);
	if (m->headers == NULL && m->header_count > 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: headers is NULL and header_count is not 0");
	if (m->delay_ms < 0 || m->delay_ms > delay_max_ms)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: delay_ms must be 0 to ten years");
	return RELMQ_OK;
}

relmq_code relmq__outbox_read(relmq_msg *out, const relmq_msg *msg, relmq__error *err)
{
	relmq_code code = copy_known(out, msg, err);
	return code == RELMQ_OK ? check_message(out, err) : code;
}

relmq_code relmq__outbox_check(const relmq_msg *msg, relmq__error *err)
{
	relmq_msg m;
	relmq__buf json = { 0 };
	relmq_code code = relmq__outbox_read(&m, msg, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_headers(&json, &m, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_properties(&json, &m, err);

	relmq__buf_free(&json);
	return code;
}
