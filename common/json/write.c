/* json/write.c - the JSON writer. The last byte of the buffer is all its state. */
#include "json/write.h"

#include <string.h>
#include <time.h>

#include "base/base64.h"

static size_t length_of(const char *text)
{
	return text != NULL ? strlen(text) : 0;
}

static int64_t power_of_ten(int exponent)
{
	int64_t power = 1;
	while (exponent-- > 0)
		power *= 10;
	return power;
}

static void separate(relmq__buf *b)
{
	if (b->len == 0)
		return;
	char last = b->data[b->len - 1];
	/* 'e' ends true and false; 'l' ends null */
	if (last == '"' || last == '}' || last == ']' || last == 'e' || last == 'l' || (last >= '0' && last <= '9'))
		relmq__buf_add(b, ",", 1);
}

relmq__buf *relmq__json_namen(relmq__buf *b, const char *name, size_t n)
{
	separate(b);
	relmq__buf_add_json(b, name, n);
	relmq__buf_add(b, ":", 1);
	return b;
}

relmq__buf *relmq__json_name(relmq__buf *b, const char *name)
{
	if (name != NULL)
		return relmq__json_namen(b, name, strlen(name));
	separate(b);
	return b;
}

void relmq__json_object(relmq__buf *b, const char *name)
{
	relmq__buf_add(relmq__json_name(b, name), "{", 1);
}

void relmq__json_end_object(relmq__buf *b)
{
	relmq__buf_add(b, "}", 1);
}

void relmq__json_array(relmq__buf *b, const char *name)
{
	relmq__buf_add(relmq__json_name(b, name), "[", 1);
}

void relmq__json_end_array(relmq__buf *b)
{
	relmq__buf_add(b, "]", 1);
}

void relmq__json_null(relmq__buf *b, const char *name)
{
	relmq__buf_adds(relmq__json_name(b, name), "null");
}

void relmq__json_bool(relmq__buf *b, const char *name, bool value)
{
	relmq__buf_adds(relmq__json_name(b, name), value ? "true" : "false");
}

void relmq__json_int(relmq__buf *b, const char *name, int64_t value)
{
	relmq__buf_adds(relmq__json_name(b, name), value < 0 ? "-" : "");
	relmq__buf_addu(b, value < 0 ? 0 - (uint64_t) value : (uint64_t) value);
}

void relmq__json_uint(relmq__buf *b, const char *name, uint64_t value)
{
	relmq__buf_addu(relmq__json_name(b, name), value);
}

void relmq__json_count(relmq__buf *b, const char *name, int64_t value)
{
	if (value < 0)
		relmq__json_null(b, name);
	else
		relmq__json_int(b, name, value);
}

void relmq__json_fixed(relmq__buf *b, const char *name, int64_t value, int decimals)
{
	int64_t one = power_of_ten(decimals);
	if (value < 0)
		relmq__json_null(b, name);
	else
		relmq__buf_addf(relmq__json_name(b, name), "%lld.%0*lld", (long long) (value / one), decimals,
		    (long long) (value % one));
}

void relmq__json_time(relmq__buf *b, const char *name, int64_t at_us, int decimals)
{
	char text[32];
	struct tm utc;
	time_t seconds = (time_t) (at_us / 1'000'000);
	if (at_us <= 0 || gmtime_r(&seconds, &utc) == NULL ||
	    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &utc) == 0) {
		relmq__json_null(b, name);
		return;
	}

	relmq__buf_addf(relmq__json_name(b, name), "\"%s", text);
	if (decimals > 0)
		relmq__buf_addf(b, ".%0*lld", decimals, (long long) (at_us % 1'000'000 / power_of_ten(6 - decimals)));
	relmq__buf_adds(b, "Z\"");
}

void relmq__json_stringn(relmq__buf *b, const char *name, const char *text, size_t n)
{
	if (text == NULL)
		relmq__json_null(b, name);
	else
		relmq__buf_add_json(relmq__json_name(b, name), text, n);
}

void relmq__json_string(relmq__buf *b, const char *name, const char *text)
{
	relmq__json_stringn(b, name, text, length_of(text));
}

void relmq__json_idn(relmq__buf *b, const char *name, const char *id, size_t n)
{
	relmq__buf_add_json_bytes(relmq__json_name(b, name), id, n);
}

void relmq__json_id(relmq__buf *b, const char *name, const char *id)
{
	relmq__json_idn(b, name, id, length_of(id));
}

void relmq__json_rawn(relmq__buf *b, const char *name, const char *json, size_t n)
{
	while (
	    json != NULL && n > 0 && (unsigned char) json[n - 1] <= ' ') /* the next comma depends on the last byte */
		n--;

	if (json == NULL || n == 0) {
		relmq__json_null(b, name);
		return;
	}

	size_t at = relmq__json_name(b, name)->len;
	relmq__buf_add(b, json, n);
	for (; at < b->len; at++)
		if ((unsigned char) b->data[at] < ' ')
			b->data[at] = ' ';
}

void relmq__json_raw(relmq__buf *b, const char *name, const char *json)
{
	relmq__json_rawn(b, name, json, length_of(json));
}

void relmq__json_base64(relmq__buf *b, const char *name, const void *bytes, size_t n)
{
	relmq__buf_add(relmq__json_name(b, name), "\"", 1);
	relmq__base64_add(b, bytes, n);
	relmq__buf_add(b, "\"", 1);
}

void relmq__json_hex(relmq__buf *b, const char *name, const void *bytes, size_t n)
{
	relmq__buf_add(relmq__json_name(b, name), "\"", 1);
	relmq__buf_add_hex(b, bytes, n);
	relmq__buf_add(b, "\"", 1);
}

void relmq__json_flush(relmq__buf *b, FILE *out)
{
	if (b->failed || b->len == 0)
		return;
	(void) fwrite(b->data, 1, b->len - 1, out);
	memmove(b->data, b->data + b->len - 1, 2);
	b->len = 1;
}

bool relmq__json_put(relmq__buf *b, FILE *out)
{
	relmq__buf_add(b, "\n", 1);
	bool ok = !b->failed;
	if (ok)
		(void) fwrite(b->data, 1, b->len, out);
	relmq__buf_free(b);
	return ok;
}
