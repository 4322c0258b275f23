/* http/tls_files.c - hands libcurl the client certificate from memory, and the authorities under a changing name. */
#include "http/tls_files.h"

#include <time.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "http/client.h"

enum { SPELLINGS = 64 };

static void free_pair(relmq__key_pair *pair)
{
	relmq__buf_wipe(&pair->chain);
	relmq__buf_wipe(&pair->key);
	*pair = (relmq__key_pair){ 0 };
}

void relmq__tls_files_free(relmq__tls_files *t)
{
	free_pair(&t->pair);
}

bool relmq__tls_files_copy(relmq__tls_files *to, const relmq__tls_files *from)
{
	*to = *from;
	to->pair.chain = to->pair.key = (relmq__buf){ 0 };

	if (from->pair.chain.len == 0)
		return true;

	relmq__buf_add(&to->pair.chain, from->pair.chain.data, from->pair.chain.len);
	relmq__buf_add(&to->pair.key, from->pair.key.data, from->pair.key.len);
	return !to->pair.chain.failed && !to->pair.key.failed;
}

/* A certificate that is not valid yet waits until it is, or until the present one expires. */
static void read_pair(relmq__tls_files *t)
{
	relmq__key_pair read = { 0 };
	read.validity = relmq__certificate_read(t->settings->cert_file, t->settings->key_file, &read.chain, &read.key);

	int64_t due_s = relmq__min(read.validity.from_s, t->pair.validity.until_s);
	t->read_again_s = due_s > time(NULL) && !t->pair.is_invalid ? due_s : 0;
	t->is_damaged = read.validity.until_s == 0;
	if (t->is_damaged || t->read_again_s != 0) {
		free_pair(&read);
		return;
	}

	free_pair(&t->pair);
	t->pair = read;
	t->version++;
}

bool relmq__tls_files_lack_pair(const relmq__tls_files *t)
{
	return t->pair.chain.len > 0 && (t->cert_file.is_gone || t->key_file.is_gone || t->is_damaged);
}

void relmq__tls_files_update(relmq__tls_files *t)
{
	bool new_certificate = relmq__file_changed(&t->cert_file, t->settings->cert_file);
	bool new_key = relmq__file_changed(&t->key_file, t->settings->key_file);
	if (new_key || new_certificate || (t->read_again_s != 0 && time(NULL) >= t->read_again_s))
		read_pair(t);
	if (t->pair.chain.len > 0)
		relmq__file_note_use(t->settings->cert_file, relmq__tls_files_lack_pair(t));

	/* A server judges the dates only in a full handshake. A further line end makes libcurl begin one. */
	if (t->pair.is_invalid != relmq__is_invalid(t->pair.validity, 0)) {
		t->pair.is_invalid = !t->pair.is_invalid;
		relmq__buf_adds(&t->pair.chain, "\n");
		t->version++;
	}

	if (relmq__file_changed(&t->ca_file, t->settings->ca_file)) {
		t->ca_version++;
		t->version++;
	}
}

/* libcurl parses authorities from memory for each connection, and those of a file only once for each path. So a new
 * content gets another spelling of its path. */
static void apply_authorities(const relmq__tls_files *t, CURL *easy)
{
	relmq__buf path = { 0 };
	for (unsigned i = 0; i < (t->ca_version - 1) % SPELLINGS; i++)
		relmq__buf_adds(&path, t->settings->ca_file[0] == '/' ? "/." : "./");
	relmq__buf_adds(&path, t->settings->ca_file);
	if (!path.failed)
		(void) RELMQ__HTTP_SET(easy, CAINFO, path.data);
	relmq__buf_free(&path);
}

/* The paths stay set, for a libcurl that takes no certificate from memory. */
static bool apply_certificate(const relmq__key_pair *pair, CURL *easy)
{
#if LIBCURL_VERSION_NUM >= 0x074700
	struct curl_blob chain = { pair->chain.data, pair->chain.len, CURL_BLOB_COPY };
	struct curl_blob key = { pair->key.data, pair->key.len, CURL_BLOB_COPY };
	return RELMQ__HTTP_SET(easy, SSLCERT_BLOB, &chain) && RELMQ__HTTP_SET(easy, SSLKEY_BLOB, &key);
#else
	(void) pair;
	return RELMQ__HTTP_SET(easy, SSL_SESSIONID_CACHE, 0L);
#endif
}

void relmq__tls_files_apply(const relmq__tls_files *t, CURL *easy, unsigned *applied)
{
	if (*applied == t->version)
		return;
	if (t->ca_version > 0)
		apply_authorities(t, easy);
	if (t->pair.chain.len == 0 || apply_certificate(&t->pair, easy))
		*applied = t->version;
}
