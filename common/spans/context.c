/* spans/context.c - checks the form of each header. */
#include "spans/context.h"

#include <stdio.h>
#include <string.h>

#include "base/log_json.h"

enum { TRACESTATE_MAX = 512, BAGGAGE_MAX = 8192 }; /* bytes that the W3C asks everybody to hand on */

const char *const relmq__context_names[] = { "traceparent", "tracestate", "baggage" };

static bool is_zero(const char *digits, size_t len)
{
	return strspn(digits, "0") == len;
}

/* A version after 00 may have more fields. */
static bool is_traceparent(const char *text)
{
	static const char form[] = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
	for (size_t i = 0; i < RELMQ__TRACEPARENT_LEN; i++) {
		bool is_digit = (text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'f');
		if (form[i] == 'x' ? !is_digit : text[i] != '-')
			return false;
	}

	char next = text[RELMQ__TRACEPARENT_LEN];
	return (next == '\0' || (next == '-' && !is_zero(text, 2))) && strncmp(text, "ff", 2) != 0 &&
	    !is_zero(text + RELMQ__TRACE_ID_AT, RELMQ__TRACE_ID_LEN) &&
	    !is_zero(text + RELMQ__SPAN_ID_AT, RELMQ__SPAN_ID_LEN);
}

bool relmq__context_is_valid(int header, const char *text)
{
	size_t len = 0;
	while ((text[len] >= ' ' && text[len] <= '~') || text[len] == '\t')
		len++;
	return text[len] == '\0' && len > 0 && len <= (header == RELMQ__BAGGAGE ? BAGGAGE_MAX : TRACESTATE_MAX) &&
	    (header != RELMQ__TRACEPARENT || is_traceparent(text));
}

char *relmq__context_of(const relmq__msg *m, int header)
{
	amqp_bytes_t value = relmq__msg_header_bytes(m, relmq__context_names[header]);
	bool is_text = value.len > 0 && strlen(value.bytes) == value.len;
	return is_text && relmq__context_is_valid(header, value.bytes) ? value.bytes : NULL;
}

bool relmq__context_is_sampled(const char *traceparent)
{
	return strchr("13579bdf", traceparent[RELMQ__TRACEPARENT_LEN - 1]) != NULL;
}

void relmq__context_log(const relmq__msg *m, const char *queue)
{
	if (!relmq__log_is_json())
		return;

	relmq__log_about *about = relmq__log_context();
	*about = (relmq__log_about){ 0 };
	if (m == NULL)
		return;

	const char *parent = relmq__context_of(m, RELMQ__TRACEPARENT);
	amqp_bytes_t id = m->props.message_id;
	if ((m->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0 && id.len > 0 && id.len <= sizeof(about->id)) {
		about->id_len = id.len;
		memcpy(about->id, id.bytes, id.len);
	}
	if (parent != NULL)
		memcpy(about->trace_id, parent + RELMQ__TRACE_ID_AT, RELMQ__TRACE_ID_LEN);
	(void) snprintf(about->queue, sizeof(about->queue), "%s", queue != NULL ? queue : "");
}
