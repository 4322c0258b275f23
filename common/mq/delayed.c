/* mq/delayed.c - reads the header x-delay as the plugin does, and finds an exchange's type from the broker's
 * refusals. */
#include "mq/delayed.h"

#include <string.h>

#include "mq/topology.h"

/* 0 unless the bytes are digits, after an optional plus. */
static double number_in(amqp_bytes_t bytes)
{
	const char *text = bytes.bytes;
	double number = 0;

	for (size_t i = bytes.len > 0 && text[0] == '+'; i < bytes.len; i++) {
		if (text[i] < '0' || text[i] > '9')
			return 0;
		number = 10 * number + (text[i] - '0');
	}
	return number;
}

/* The plugin takes an integer, a string of digits, or a fraction, which it rounds down. Erlang's timers end at 2^32. */
int64_t relmq__msg_delay_ms(const relmq__msg *m)
{
	const amqp_field_value_t *header = relmq__msg_header(m, "x-delay");
	double ms;

	if (header == NULL)
		return 0;

	if (header->kind == AMQP_FIELD_KIND_UTF8)
		ms = number_in(header->value.bytes);
	else if (header->kind == AMQP_FIELD_KIND_F64)
		ms = header->value.f64;
	else
		ms = (double) relmq__msg_header_int(m, "x-delay", 0);

	return ms >= 1 && ms < (double) UINT32_MAX + 1 ? (int64_t) ms : 0;
}

/* Returns 0, the broker's reply code, or -1 without an answer. The plugin creates no exchange without the argument
 * x-delayed-type, and does not compare that argument for an exchange that exists. */
static int declare_as_delaying(relmq__conn *c, const char *exchange, bool transient, bool auto_delete)
{
	const relmq__exchange_form form = { RELMQ__DELAYED_EXCHANGE_TYPE, false, transient, auto_delete };
	relmq__error err = {};

	if (relmq__exchange_declare_as(c, exchange, form, &err) == RELMQ_OK)
		return 0;

	/* The broker compares this argument last, so the type was right. Only the text tells that. If a later broker words
	 * it differently, the exchange counts as one of another type, whose rows stay in the outbox. */
	if (strstr(err.text, "PRECONDITION_FAILED - inequivalent arg 'alternate-exchange'") != NULL)
		return 0;
	return err.native > 0 ? err.native : -1;
}

relmq__delaying relmq__exchange_delays(relmq__conn *c, const char *exchange)
{
	/* Nobody may declare the default exchange, but the broker first looks whether it knows the type. */
	int answer = declare_as_delaying(c, "", false, false);
	if (answer == AMQP_COMMAND_INVALID || answer == AMQP_PRECONDITION_FAILED)
		return RELMQ__DELAYING_NO_PLUGIN;
	if (answer != AMQP_ACCESS_REFUSED)
		return RELMQ__DELAYING_NOT_KNOWN;

	/* The broker accepts a second declaration only with the same type and the same two flags. */
	answer = AMQP_PRECONDITION_FAILED;
	for (unsigned flags = 0; flags < 4 && answer == AMQP_PRECONDITION_FAILED; flags++)
		answer = declare_as_delaying(c, exchange, (flags & 1U) != 0, (flags & 2U) != 0);

	switch (answer) {
	case 0:
		return RELMQ__DELAYING_YES;
	case AMQP_PRECONDITION_FAILED:
		return RELMQ__DELAYING_OTHER_TYPE;
	case AMQP_ACCESS_REFUSED:
		return RELMQ__DELAYING_NO_RIGHT;
	default:
		return RELMQ__DELAYING_NOT_KNOWN;
	}
}
