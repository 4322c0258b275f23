/* mq/number.h - the numbers of AMQP tables in digits, as JSON and SQL write them, whatever the locale. */
#ifndef RELMQ_MQ_NUMBER_H
#define RELMQ_MQ_NUMBER_H

#include "base/buf.h"
#include "mq/amqp.h"

/** Read an integer of any width. False: the field is no integer. */
bool relmq__field_int(const amqp_field_value_t *v, int64_t *out);
/** Append a number of any kind with all its digits; "null" for infinity and NaN. False: the field is no number. */
bool relmq__number_write(relmq__buf *out, const amqp_field_value_t *v);
/** Appends a double with enough digits to read back as the same value; "null" for infinity and NaN. */
void relmq__real_to_json(relmq__buf *out, double value);

#endif
