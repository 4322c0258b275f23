/* consumer/handlers/http/members.c - follows only strings and brackets, one byte at a time. */
#include "consumer/handlers/http/members.h"

#include <stdlib.h>
#include <string.h>
#define ZLIB_CONST
#include <zlib.h>

enum { VALUE_MAX = 1 << 20, OBJECT_MAX = 64 << 20 };

static const char *const names[RELMQ__MEMBERS] = { "\"emit\"", "\"reply\"" };

static bool is_blank(char c)
{
	return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

/* Follows one member through the next byte. `outermost`: the byte stands directly in the body's object, in no
 * string. */
static void follow_member(relmq__http_member *m, const char *name, char c, bool outermost)
{
	m->reading = m->reading && !(outermost && (c == ',' || c == '}'));
	if (m->reading) {
		relmq__buf_add(&m->value, &c, 1);
	} else if (m->named && outermost && c == ':') {
		m->reading = true;
		m->value.max = VALUE_MAX;
		relmq__buf_reset(&m->value);
	}

	m->named = m->named && is_blank(c);
	m->matched = c == name[m->matched] ? m->matched + 1 : c == '"';
	if (name[m->matched] == '\0') {
		m->named = m->unplaced = true;
		m->matched = 0;
	}
}

static void take_byte(relmq__http_members *m, char c)
{
	bool outermost = m->depth == 1 && m->first == '{' && !m->in_string;
	for (int i = 0; i < RELMQ__MEMBERS; i++) /* an escaped quote neither begins nor ends a name */
		if (!m->escaped || m->of[i].reading)
			follow_member(&m->of[i], names[i], c, outermost);

	if (m->first == '\0' && !is_blank(c) && strchr("\xef\xbb\xbf", c) == NULL) { /* skips a byte order mark */
		m->first = c;
		m->depth = c == '{' || c == '[';
	} else if (m->depth == 0 || m->escaped) {
		m->escaped = false;
	} else if (c == '"') {
		m->in_string = !m->in_string;
	} else if (m->in_string) {
		m->escaped = c == '\\';
	} else if (c == '{' || c == '[') {
		m->depth++;
	} else if (c == '}' || c == ']') {
		m->depth--;
		if (m->depth == 0)
			for (int i = 0; i < RELMQ__MEMBERS; i++)
				m->of[i].unplaced = false;
	}
}

static bool take(relmq__http_members *m, const char *bytes, size_t n)
{
	for (size_t i = 0; i < n && m->first != '['; i++)
		take_byte(m, bytes[i]);
	m->bytes += n;
	return m->bytes <= (relmq__http_members_may_follow(m) ? OBJECT_MAX : VALUE_MAX);
}

static bool decompress(relmq__http_members *m, const char *bytes, size_t n)
{
	char plain[4096];
	z_stream *z = m->compressed;

	z->next_in = (const Bytef *) bytes;
	z->avail_in = (uInt) n;
	do {
		z->next_out = (Bytef *) plain;
		z->avail_out = sizeof(plain);

		int result = inflate(z, Z_NO_FLUSH);
		m->damaged = result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR;
		if (!take(m, plain, sizeof(plain) - z->avail_out) || m->damaged)
			return false;
	} while (z->avail_out == 0);
	return z->avail_in == 0;
}

/* The body's first byte tells more than Content-Encoding: proxies decompress and leave that header, or drop only the
 * header. */
bool relmq__http_members_read(relmq__http_members *m, const char *bytes, size_t n, bool labelled)
{
	enum { GZIP = 0x1f, ZLIB = 0x78, EITHER_HEADER = 32 };

	if (n > 0 && m->bytes == 0 && m->compressed == NULL &&
	    (bytes[0] == GZIP || (labelled && strchr("{[\" \r\n\t\xef", bytes[0]) == NULL))) {
		int window = bytes[0] == GZIP || bytes[0] == ZLIB ? MAX_WBITS + EITHER_HEADER : -MAX_WBITS;
		m->compressed = calloc(1, sizeof(*m->compressed));
		m->damaged = m->compressed == NULL || inflateInit2(m->compressed, window) != Z_OK;
	}

	return !m->damaged && (m->compressed != NULL ? decompress(m, bytes, n) : take(m, bytes, n));
}

bool relmq__http_members_may_follow(const relmq__http_members *m)
{
	return m->first == '\0' || (m->first == '{' && m->depth > 0);
}

void relmq__http_members_free(relmq__http_members *m)
{
	for (int i = 0; i < RELMQ__MEMBERS; i++)
		relmq__buf_free(&m->of[i].value);
	if (m->compressed != NULL)
		(void) inflateEnd(m->compressed);
	free(m->compressed);
}
