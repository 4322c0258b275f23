/* mq/priority.c - one warning for each place that removes priorities. */
#include "mq/priority.h"

#include "base/log.h"
#include "mq/connection.h"

void relmq__msg_remove_priority(relmq__msg *m, atomic_bool *told, const char *subject, const char *why)
{
	char id[256];

	if ((m->props._flags & AMQP_BASIC_PRIORITY_FLAG) == 0)
		return;
	m->props._flags &= ~(amqp_flags_t) AMQP_BASIC_PRIORITY_FLAG;

	if (atomic_exchange(told, true))
		return;

	bool has_id = (m->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0;
	LOG_WARN(subject,
	    "the priority %u of message %s is removed, as will be that of others without a further line: %s",
	    m->props.priority, has_id ? relmq__bytes_text(m->props.message_id, id, sizeof(id)) : "without an id", why);
}
