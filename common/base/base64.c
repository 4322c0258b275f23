/* base/base64.c - base64 by OpenSSL. The input goes there in parts, because OpenSSL's lengths are ints. */
#include "base/base64.h"

#include <openssl/evp.h>

#include "base/minmax.h"

enum { BYTES = 3 << 18, TEXT = 4 << 18 }; /* size of one part, decoded and encoded */

void relmq__base64_add(relmq__buf *out, const void *bytes, size_t n)
{
	const unsigned char *from = bytes;
	while (n > 0) {
		size_t part = relmq__min(n, BYTES);
		char *to = relmq__buf_reserve(out, (part + 2) / 3 * 4 + 1);
		if (to == NULL)
			return;

		out->len += (size_t) EVP_EncodeBlock((unsigned char *) to, from, (int) part);
		from += part;
		n -= part;
	}
}

/* Checks the characters first: OpenSSL would skip white space at both ends, and decodes the padding to zeros. */
static bool read_part(relmq__buf *out, const char *text, size_t n, bool last)
{
	size_t padding = 0;
	while (last && padding < 2 && text[n - 1 - padding] == '=')
		padding++;

	for (size_t i = 0; i < n - padding; i++)
		if (text[i] <= ' ' || text[i] == '=')
			return false;

	char *to = relmq__buf_reserve(out, n / 4 * 3 + 1);
	if (to == NULL)
		return false;
	int got = EVP_DecodeBlock((unsigned char *) to, (const unsigned char *) text, (int) n);
	if (got < 0 || (size_t) got < padding)
		return false;

	out->len += (size_t) got - padding;
	out->data[out->len] = '\0';
	return true;
}

bool relmq__base64_read(relmq__buf *out, const char *text, size_t n)
{
	if (n % 4 != 0)
		return false;

	while (n > 0) {
		size_t part = relmq__min(n, TEXT);
		if (!read_part(out, text, part, part == n))
			return false;
		text += part;
		n -= part;
	}
	return true;
}
