/* outbox/columns.c - expands the list of columns into a table, and takes their values from a message. */
#include "outbox/columns.h"

#include <string.h>

#include "mq/amqp.h"

#define FROM(source, fallback) .member = #source, .member_at = offsetof(relmq_msg, source), .otherwise = (fallback)
#define PROPERTY(target, flag) \
	.property_at = offsetof(amqp_basic_properties_t, target), .property_flag = AMQP_BASIC_##flag##_FLAG
#define STATE(column, type, ...)   { .name = #column, .kind = RELMQ__COLUMN_##type, .label = __VA_ARGS__ },
#define MESSAGE(column, type, ...) STATE(column, type, __VA_ARGS__, .value_at = offsetof(relmq__row_columns, column))

const relmq__outbox_column relmq__outbox_columns[] = { RELMQ__OUTBOX_COLUMNS(MESSAGE, STATE) };
const relmq__outbox_column relmq__message_columns[] = { RELMQ__OUTBOX_COLUMNS(MESSAGE, RELMQ__SKIP_COLUMN) };

static relmq__column json_value(const relmq__buf *json)
{
	return (relmq__column){ json->len > 0 ? json->data : NULL, json->len };
}

relmq__row_columns relmq__outbox_values(const relmq_msg *m, const relmq__buf *headers, const relmq__buf *properties)
{
	relmq__row_columns row = {
		.headers = json_value(headers),
		.properties = json_value(properties),
		.payload = { m->body != NULL ? m->body : "", m->body_len },
	};

	for (size_t i = 0; i < RELMQ__MESSAGE_COLUMN_COUNT; i++) {
		const char *text;
		if (relmq__message_columns[i].member == NULL)
			continue;
		memcpy(&text, (const char *) m + relmq__message_columns[i].member_at, sizeof(text));
		*relmq__row_column(&row, i) = (relmq__column){ text, strlen(text) };
	}

	return row;
}
