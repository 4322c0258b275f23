/* records/message/inbox.c - the name and the id under which an external handler claims a message. */
#include "records/message/inbox.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"

static bool write_hashed(char *out, const void *bytes, size_t len)
{
	unsigned char digest[RELMQ__DIGEST_SIZE];
	if (EVP_Digest(bytes, len, digest, NULL, EVP_sha256(), NULL) != 1)
		return false;
	out[0] = out[1] = '%'; /* "%%" begins no percent-encoded text */
	for (size_t i = 0; i < sizeof(digest); i++)
		(void) snprintf(out + 2 + 2 * i, 3, "%02x", digest[i]);
	return true;
}

/* Percent-encodes the bytes to visible ASCII, which no header, JSON reader or character set changes. A result over
 * `max` is replaced by a hash. Different bytes give different texts. */
static bool write_plain(char *out, size_t max, const void *bytes, size_t len)
{
	const unsigned char *in = bytes;
	size_t n = 0;

	for (size_t i = 0; i < len; i++) {
		bool plain = in[i] > ' ' && in[i] < 0x7f && in[i] != '%';
		if (n + (plain ? 1 : 3) > max)
			return write_hashed(out, bytes, len);
		if (plain)
			out[n++] = (char) in[i];
		else
			n += (size_t) snprintf(out + n, 4, "%%%02X", in[i]);
	}

	out[n] = '\0';
	return true;
}

bool relmq__inbox_handler_name(char out[RELMQ__INBOX_TEXT_SIZE], const char *consumer)
{
	static const char suffix[] = RELMQ__INBOX_HANDLER;
	if (!write_plain(out, RELMQ__INBOX_TEXT_SIZE - sizeof(suffix), consumer, strlen(consumer)))
		return false;
	memcpy(out + strlen(out), suffix, sizeof(suffix));
	return true;
}

bool relmq__inbox_handler_id(char out[RELMQ__INBOX_TEXT_SIZE], const void *id, size_t len)
{
	return write_plain(out, RELMQ__INBOX_TEXT_SIZE - 1, id, len);
}
