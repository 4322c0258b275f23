/* spans/protobuf.c - appends tags, lengths and numbers. */
#include "spans/protobuf.h"

#include <endian.h>
#include <string.h>

#include "base/utf8.h"

enum { VARINT = 0, FIXED64 = 1, WITH_LENGTH = 2 }; /* wire types */
enum { VARINT_MAX = 10, MORE = 0x80 };

static size_t write_varint(unsigned char *out, uint64_t value)
{
	size_t n = 0;
	for (; value >= MORE; value >>= 7)
		out[n++] = (unsigned char) (value | MORE);
	out[n] = (unsigned char) value;
	return n + 1;
}

static void add_field(relmq__buf *b, int field, int type, uint64_t value)
{
	unsigned char bytes[1 + VARINT_MAX] = { (unsigned char) (field << 3 | type) };
	relmq__buf_add(b, bytes, 1 + write_varint(bytes + 1, value));
}

size_t relmq__proto_open(relmq__buf *b, int field)
{
	add_field(b, field, WITH_LENGTH, 0);
	return b->len;
}

/* Writes the field's length. relmq__proto_open() left one byte for it; a longer length moves the contents. */
void relmq__proto_close(relmq__buf *b, size_t opened)
{
	unsigned char length[VARINT_MAX];
	size_t len = b->len - opened, width = write_varint(length, len);
	if (width > 1)
		relmq__buf_add(b, length, width - 1);
	if (b->failed)
		return;

	if (width > 1)
		memmove(b->data + opened + width - 1, b->data + opened, len);
	memcpy(b->data + opened - 1, length, width);
}

void relmq__proto_number(relmq__buf *b, int field, uint64_t value)
{
	add_field(b, field, VARINT, value);
}

void relmq__proto_fixed64(relmq__buf *b, int field, uint64_t value)
{
	unsigned char bytes[1 + sizeof(value)] = { (unsigned char) (field << 3 | FIXED64) };
	uint64_t little = htole64(value);
	memcpy(bytes + 1, &little, sizeof(little));
	relmq__buf_add(b, bytes, sizeof(bytes));
}

static void add_text(relmq__buf *b, int field, const char *text, size_t len)
{
	add_field(b, field, WITH_LENGTH, len);
	relmq__buf_add(b, text, len);
}

void relmq__proto_text(relmq__buf *b, int field, const char *text)
{
	size_t len = 0;
	unsigned char all = 0;
	for (; text[len] != '\0'; len++)
		all |= (unsigned char) text[len];
	add_text(b, field, text, len);
	if (all >= MORE && !b->failed)
		relmq__utf8_sanitize(b->data + b->len - len, len);
}

void relmq__proto_attribute(relmq__buf *b, int field, const char *key, const char *text, uint64_t number)
{
	enum { KEY = 1, VALUE = 2, STRING_VALUE = 1, INT_VALUE = 3 };
	size_t pair = relmq__proto_open(b, field);
	add_text(b, KEY, key, strlen(key));

	size_t value = relmq__proto_open(b, VALUE);
	if (text != NULL)
		relmq__proto_text(b, STRING_VALUE, text);
	else
		relmq__proto_number(b, INT_VALUE, number);
	relmq__proto_close(b, value);

	relmq__proto_close(b, pair);
}

uint64_t relmq__proto_read(const char **at, const char *end)
{
	uint64_t value = 0;
	for (unsigned shift = 0, byte = MORE; byte >= MORE && *at < end && shift < 64; shift += 7) {
		byte = (unsigned char) *(*at)++;
		value |= (uint64_t) (byte % MORE) << shift;
	}
	return value;
}
