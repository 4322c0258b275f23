/* consumer/saga/role.c - see role.h. */
#include "consumer/saga/role.h"

#include <string.h>

#include "base/utf8.h"
#include "records/saga.h"

/* What follows the header's value at the start of `id`; NULL: `id` does not start with that value. */
static const char *after(const char *id, const relmq_delivery *d, const char *header)
{
	amqp_bytes_t value = relmq__msg_header_bytes(d->msg, header);
	bool starts = value.len > 0 && value.len <= strlen(id) && memcmp(id, value.bytes, value.len) == 0;
	return starts ? id + value.len : NULL;
}

static const char *after_slash(const char *id, const relmq_delivery *d, const char *header)
{
	return id != NULL && id[0] == '/' ? after(id + 1, d, header) : NULL;
}

relmq__saga_role relmq__participant_role(const relmq_delivery *d)
{
	if ((d->msg->props._flags & AMQP_BASIC_REPLY_TO_FLAG) == 0 || d->msg->props.reply_to.len == 0)
		return RELMQ__ROLE_NONE;
	const char *id = relmq_delivery_id(d);
	size_t len = relmq__delivery_id_bytes(d).len;
	const char *rest = after_slash(after(id, d, RELMQ__SAGA_H_ID), d, RELMQ__SAGA_H_NAME);
	if (rest == NULL || strlen(id) != len || !relmq__utf8_ok(id, len))
		return RELMQ__ROLE_NONE;
	if (strcmp(rest, "/undo") == 0)
		return RELMQ__ROLE_SAGA_UNDO;
	rest = after_slash(rest, d, RELMQ__SAGA_H_STEP);
	if (rest != NULL && rest[0] == '\0')
		return RELMQ__ROLE_COMMAND;
	return rest != NULL && strcmp(rest, "/undo") == 0 ? RELMQ__ROLE_STEP_UNDO : RELMQ__ROLE_NONE;
}
