/* consumer/handlers/sql/value.c - finds a parameter's value in the message, and writes the literal. */
#include "consumer/handlers/sql/value.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/utf8.h"
#include "consumer/delivery/delivery.h"
#include "db/literal.h"
#include "db/session.h"
#include "mq/encoding.h"
#include "mq/table.h"
#include "json/text.h"

/* The longest value that is always sent as hex. Hex digits cost client and server less time than escapes, but take
 * twice the space, which the server's max_allowed_packet limits. */
enum { HEX_MAX = 64 * 1024 };

typedef relmq__sql_datum datum;

const char relmq__sql_missing[] = "is missing";

/* --- writing ---------------------------------------------------------------------------------- */

static void add_escaped(relmq__buf *out, MYSQL *mysql, const char *bytes, size_t len)
{
	char *at = len < SIZE_MAX / 4 ? relmq__buf_reserve(out, 2 * len + 2) : NULL;
	if (at == NULL) {
		out->failed = true;
		return;
	}

	unsigned long n = mysql_real_escape_string(mysql, at + 1, bytes, (unsigned long) len);
	if (n == (unsigned long) -1) { /* libmysqlclient fails in a session without backslash escapes */
		out->failed = true;
		return;
	}

	at[0] = at[n + 1] = '\'';
	at[n + 2] = '\0';
	out->len += n + 2;
}

/* Valid UTF-8 is sent as text: a text literal stores the same bytes in VARBINARY and BLOB
 * as a binary one, and suits VARCHAR and JSON too (MySQL refuses a binary string as JSON). */
static void add_bytes(relmq__buf *out, MYSQL *mysql, const char *bytes, size_t len)
{
	bool is_text = relmq__utf8_ok(bytes, len);
	if (len > HEX_MAX && mysql != NULL) {
		relmq__buf_adds(out, is_text ? "_utf8mb4" : "_binary");
		add_escaped(out, mysql, bytes, len);
	} else if (is_text) {
		relmq__sql_text(out, bytes, len);
	} else {
		relmq__sql_bytes(out, bytes, len);
	}
}

/* What a time needs if it may lie in the hour that the clocks repeat, where two instants have the same local time. */
typedef enum ambiguity {
	IS_HARMLESS,  /* only the local time counts, as in a DATETIME */
	NEEDS_OFFSET, /* the offset tells the server which instant is meant */
	MUST_RETURN,  /* the server must take the local time back to this instant */
	MUST_BE_ONLY  /* no other instant may have this local time, because the server compares local times */
} ambiguity;

/* A value whose column is not known may end in a TIMESTAMP. */
static ambiguity ambiguity_of(const relmq__sql_source *s, const relmq__sql_part *param, const datum *v)
{
	const relmq__sql_use *use = &s->uses[param - s->parts];
	const relmq__sql_type *type = &s->types[param - s->parts];

	if (!s->has_named_zone || v->kind == RELMQ__VALUE_JSON)
		return IS_HARMLESS;
	if (!type->is_instant)
		return use->role == RELMQ__SQL_OTHER ? MUST_RETURN : IS_HARMLESS;

	if (use->role == RELMQ__SQL_STORED)
		return s->takes_offsets ? NEEDS_OFFSET : MUST_RETURN;
	return use->role == RELMQ__SQL_PASSED ? MUST_RETURN : MUST_BE_ONLY;
}

#define TO_LOCAL(time) "CONVERT_TZ(" time ", '+00:00', @@time_zone)"

/* Writes the instant as a string. Only the server knows the zone, so the statement itself tests the local time. If that
 * is ambiguous, the string is a sentence, which the server quotes when it refuses it as a time. */
static void add_unless_ambiguous(relmq__buf *out, const char *utc, ambiguity needs)
{
	relmq__sql_addf(out, "IF(CONVERT_TZ(" TO_LOCAL("%s:text") ", @@time_zone, '+00:00') = %s:text", utc, utc);
	if (needs == MUST_BE_ONLY)
		relmq__sql_addf(
		    out, " AND " TO_LOCAL("%s:text + INTERVAL 1 HOUR") " <> " TO_LOCAL("%s:text"), utc, utc);
	relmq__sql_addf(out, ", %s:text, 'a time of the repeated hour, which a TIMESTAMP can get only in UTC')", utc);
}

/* Writes an instant as the session's local time. CONVERT_TZ() leaves a time unchanged that no TIMESTAMP could hold, so
 * such a time gets the offset that its month has in the nearest year that works. CONCAT() makes the result text, as any
 * other time is. */
static void add_local_time(relmq__buf *out, const char *utc, ambiguity needs)
{
	enum { FIRST_YEAR = 1971, LAST_YEAR = 2037 };
	long year = strtol(utc, NULL, 10);
	const char *point = strchr(utc, '.');
	size_t places = point != NULL ? strlen(point + 1) : 0;

	if (year >= FIRST_YEAR && year <= LAST_YEAR && needs == NEEDS_OFFSET) {
		relmq__sql_addf(out, "CONCAT(%s:text, '+00:00')", utc);
		return;
	}

	if (year >= FIRST_YEAR && year <= LAST_YEAR) {
		relmq__buf_adds(out, "CONCAT(CONVERT_TZ(CAST(");
		if (needs == IS_HARMLESS)
			relmq__sql_addf(out, "%s:text", utc);
		else
			add_unless_ambiguous(out, utc, needs);
		relmq__buf_addf(out, " AS DATETIME(%zu)), '+00:00', @@time_zone))", places);
		return;
	}

	char near[RELMQ__INSTANT_SIZE];
	(void) snprintf(
	    near, sizeof(near), "%d%.4s15", year < FIRST_YEAR ? FIRST_YEAR : LAST_YEAR, utc + strlen("2026"));
	relmq__sql_addf(out,
	    "CONCAT(CAST(%s:text AS DATETIME(%zu))"
	    " + INTERVAL TIMESTAMPDIFF(SECOND, %s:text, CONVERT_TZ(%s:text, '+00:00', @@time_zone)) SECOND)",
	    utc, places, near, near);
}

static void add_literal(relmq__buf *out, MYSQL *mysql, const datum *v)
{
	if (v->kind == RELMQ__VALUE_NULL)
		relmq__buf_adds(out, "NULL");
	else if (v->kind == RELMQ__VALUE_BOOLEAN)
		relmq__buf_adds(out, *v->text == 't' ? "TRUE" : "FALSE");
	else if (v->kind == RELMQ__VALUE_NUMBER)
		relmq__buf_add(out, v->text, v->len);
	else if (v->kind == RELMQ__VALUE_FLOAT)
		relmq__buf_addf(out, "CAST(%.*s AS FLOAT)", (int) v->len, v->text);
	else
		add_bytes(out, mysql, v->text, v->len);
}

/* --- reading: each function returns NULL, or what is wrong ---------------------------------------- */

static const char *found(datum *v, relmq__sql_value_kind kind, const void *text, size_t len)
{
	v->kind = kind;
	v->text = len > 0 ? text : "";
	v->len = len;
	return NULL;
}

static const char *found_text(datum *v, amqp_bytes_t text)
{
	return found(v, RELMQ__VALUE_TEXT, text.bytes, text.len);
}

static const char *found_boolean(datum *v, bool value)
{
	return found(v, RELMQ__VALUE_BOOLEAN, value ? "true" : "false", value ? 4 : 5);
}

static const char *missing(const relmq__sql_source *s, const relmq__sql_part *param)
{
	return s->strict && !param->is_optional ? relmq__sql_missing : NULL;
}

static const char *read_header(relmq__sql_source *s, const relmq__sql_part *param, datum *v)
{
	const amqp_field_value_t *h = relmq__msg_header(s->d->msg, param->header);
	if (h == NULL)
		return missing(s, param);

	if (h->kind == AMQP_FIELD_KIND_VOID)
		return NULL;
	if (h->kind == AMQP_FIELD_KIND_UTF8 || h->kind == AMQP_FIELD_KIND_BYTES)
		return found_text(v, h->value.bytes);
	if (h->kind == AMQP_FIELD_KIND_BOOLEAN)
		return found_boolean(v, h->value.boolean != 0);

	if (relmq__number_write(&s->text, h)) {
		(void) found(v, h->kind == AMQP_FIELD_KIND_TIMESTAMP ? RELMQ__VALUE_SECONDS : RELMQ__VALUE_NUMBER,
		    s->text.data, s->text.len);
		return *v->text == 'n' ? "is infinite or NaN, which SQL does not have" : NULL;
	}

	/* An array or a table is written as the JSON {"":VALUE}, and VALUE is cut out of that. */
	amqp_table_entry_t entry = { .key = amqp_cstring_bytes(""), .value = *h };
	relmq__table_to_json(&s->text, &(amqp_table_t){ 1, &entry });
	return s->text.failed ? NULL : found(v, RELMQ__VALUE_JSON, s->text.data + 4, s->text.len - 5);
}

static const char *read_path(relmq__sql_source *s, const relmq__sql_part *param, datum *v)
{
	relmq__json_value j = relmq__sql_source_find(s, param);

	switch (j.kind) {
	case RELMQ__JSON_MISSING:
		return missing(s, param);
	case RELMQ__JSON_TWICE:
		return "is there twice";
	case RELMQ__JSON_NULL:
		break;
	case RELMQ__JSON_FALSE:
	case RELMQ__JSON_TRUE:
		return found_boolean(v, j.kind == RELMQ__JSON_TRUE);
	case RELMQ__JSON_NUMBER:
		return found(v, RELMQ__VALUE_NUMBER, j.text, j.len);
	case RELMQ__JSON_STRING:
		if (memchr(j.text, '\\', j.len) == NULL)
			return found(v, RELMQ__VALUE_TEXT, j.text, j.len);
		relmq__json_unescape(&s->text, j.text, j.len);
		return found(v, RELMQ__VALUE_TEXT, s->text.data, s->text.len);
	case RELMQ__JSON_ARRAY:
	case RELMQ__JSON_OBJECT:
		return found(v, RELMQ__VALUE_JSON, j.text, j.len);
	}
	return NULL;
}

/* Decompresses the body, and leaves out a byte order mark, only if the statement reads it as text or JSON. A binary
 * column gets the bytes as they came. */
static const char *read_body(relmq__sql_source *s, const relmq__sql_part *param, datum *v)
{
	const relmq__sql_type *type = &s->types[param - s->parts];
	amqp_bytes_t body = s->body;
	bool is_read = param->cast != RELMQ__CAST_NONE || s->uses[param - s->parts].parsed ||
	    (type->family != RELMQ__FAMILY_UNKNOWN && !type->is_binary);
	const char *wrong = is_read && !s->is_json ? relmq__encoding_json(s->d->msg, &s->decompressed, &body) : NULL;
	return wrong != NULL ? wrong : found(v, RELMQ__VALUE_BODY, body.bytes, body.len);
}

static const char *read_value(relmq__sql_source *s, const relmq__sql_part *param, datum *v)
{
	switch (param->kind) {
	case RELMQ__SQL_TEXT:
		break;
	case RELMQ__SQL_MSG_ID:
		return found_text(v, relmq__delivery_id_bytes(s->d));
	case RELMQ__SQL_BUSINESS_KEY:
		return found_text(v, relmq__delivery_key_bytes(s->d));
	case RELMQ__SQL_TYPE:
		return found_text(v, relmq__delivery_type_bytes(s->d));
	case RELMQ__SQL_ATTEMPT:
		relmq__buf_addu(&s->text, relmq_delivery_attempt(s->d));
		return found(v, RELMQ__VALUE_NUMBER, s->text.data, s->text.len);
	case RELMQ__SQL_INDEX:
		relmq__buf_addu(&s->text, s->index);
		return found(v, RELMQ__VALUE_NUMBER, s->text.data, s->text.len);
	case RELMQ__SQL_QUEUE:
		return found_text(v, amqp_cstring_bytes(relmq_delivery_queue(s->d)));
	case RELMQ__SQL_EXCHANGE:
		return found_text(v, amqp_cstring_bytes(relmq_delivery_exchange(s->d)));
	case RELMQ__SQL_ROUTING_KEY:
		return found_text(v, relmq__delivery_routing_key_bytes(s->d));
	case RELMQ__SQL_REPLY_TO:
		return found_text(v, relmq__delivery_reply_to_bytes(s->d));
	case RELMQ__SQL_CORRELATION_ID:
		return found_text(v, s->d->msg->props.correlation_id);
	case RELMQ__SQL_CONTENT_ENCODING:
		return found_text(v, relmq__encoding_of(s->d->msg));
	case RELMQ__SQL_HEADER:
		return read_header(s, param, v);
	case RELMQ__SQL_PAYLOAD:
		return read_body(s, param, v);
	case RELMQ__SQL_PAYLOAD_PATH:
		return read_path(s, param, v);
	}
	return NULL;
}

/* --- the value of a parameter ----------------------------------------------------------------- */

bool relmq__sql_source_begin(relmq__sql_source *s, relmq_delivery *d, bool reads_json)
{
	char why[96];

	s->d = d;
	s->body = d->msg->body;
	s->is_json = reads_json;
	s->item = (relmq__json_value){ 0 };
	if (!reads_json)
		return true;

	const char *wrong = relmq__encoding_json(d->msg, &s->decompressed, &s->body);
	if (wrong != NULL)
		relmq_delivery_reason(
		    d, "payload with content_encoding %s %s", (const char *) relmq__encoding_of(d->msg).bytes, wrong);
	else if (!relmq__json_check(s->body.bytes, s->body.len, why, sizeof(why)))
		relmq_delivery_reason(d, "payload is not JSON: %s", why);
	else
		return true;
	return false;
}

void relmq__sql_source_free(relmq__sql_source *s)
{
	relmq__buf_free(&s->text);
	relmq__buf_free(&s->quoted);
	relmq__buf_free(&s->decompressed);
	relmq__buf_free(&s->paths);
}

relmq__json_value relmq__sql_source_find(const relmq__sql_source *s, const relmq__sql_part *param)
{
	if (param->in_item)
		return relmq__json_find_in(s->item, param->steps, param->step_count);
	if (relmq__sql_source_has_item(s) && s->paths.len > 0 && !s->paths.failed)
		return ((const relmq__json_value *) (const void *) s->paths.data)[param - s->parts];
	return relmq__json_find(s->body.bytes, s->body.len, param->steps, param->step_count);
}

bool relmq__sql_source_nearest(
    const relmq__sql_source *s, const relmq__sql_part *param, char out[RELMQ__JSON_PATH_SIZE])
{
	if (!param->in_item)
		return relmq__json_nearest(s->body.bytes, s->body.len, param->steps, param->step_count, out);
	return s->item.kind != RELMQ__JSON_STRING &&
	    relmq__json_nearest(s->item.text, s->item.len, param->steps, param->step_count, out);
}

void relmq__sql_value(relmq__buf *out, const relmq__sql_part *param, void *source)
{
	relmq__sql_source *s = source;
	datum v = { .quoted = &s->quoted, .is_for_zone = s->has_zone && !s->uses[param - s->parts].is_converted };

	relmq__buf_reset(&s->text);
	const char *wrong = read_value(s, param, &v);
	if (wrong == NULL)
		wrong = relmq__sql_cast(&v, param->cast);
	if (wrong == NULL)
		wrong = relmq__sql_convert(&v, &s->uses[param - s->parts], &s->types[param - s->parts]);

	bool is_from_message = param->kind != RELMQ__SQL_ATTEMPT && param->kind != RELMQ__SQL_INDEX;
	if (wrong == NULL && v.kind == RELMQ__VALUE_NUMBER && is_from_message && s->uses[param - s->parts].is_hidden)
		wrong = "is a number for a routine, a trigger or EXECUTE, where 42 can match '0042';"
		        " write ::text or ::number behind it";

	if (s->text.failed || s->quoted.failed) {
		out->failed = true;
	} else if (wrong == NULL && v.is_for_zone && v.instant[0] != '\0') {
		relmq__buf_adds(out, v.kind == RELMQ__VALUE_JSON ? "JSON_QUOTE(" : "(");
		add_local_time(out, v.instant, ambiguity_of(s, param, &v));
		relmq__buf_adds(out, ")");
	} else if (wrong == NULL) {
		add_literal(out, s->escaping, &v);
	} else if (s->fault == NULL) {
		s->fault = param;
		s->why = wrong;
	}
}
