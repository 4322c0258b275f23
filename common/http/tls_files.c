/* http/tls_files.c - hands libcurl the client certificate from memory, and the authorities under a changing name. */
#include "http/tls_files.h"

#include <time.h>

#include "base/clock.h"
#include "http/client.h"

enum { SPELLINGS = 64 };

void relmq__tls_files_free(relmq__tls_files *t)
{
	relmq__buf_free(&t->chain);
	relmq__buf_wipe(&t->key);
}

/* A certificate that is not valid yet waits until it is, or until the present one expires. */
static void read_pair(relmq__tls_files *t)
{
	relmq__tls_files read = { 0 };
	relmq__validity v =
	    relmq__certificate_read(t->settings->cert_file, t->settings->key_file, &read.chain, &read.key);
	int64_t due_s = relmq__earlier(v.from_s, t->validity.until_s);
	t->read_again_s = due_s > time(NULL) && !t->is_invalid ? due_s : 0;
	if (v.until_s == 0 || t->read_again_s != 0) {
		relmq__tls_files_free(&read);
		return;
	}
	relmq__tls_files_free(t);
	t->chain = read.chain;
	t->key = read.key;
	t->validity = v;
	t->version++;
}

void relmq__tls_files_update(relmq__tls_files *t)
{
	bool new_certificate = relmq__file_changed(&t->cert_file, t->settings->cert_file);
	if (relmq__file_changed(&t->key_file, t->settings->key_file) || new_certificate ||
	    (t->read_again_s != 0 && time(NULL) >= t->read_again_s))
		read_pair(t);
	/* A server judges the dates only in a full handshake. A further line end makes libcurl begin one. */
	if (t->is_invalid != relmq__is_invalid(t->validity, 0)) {
		t->is_invalid = !t->is_invalid;
		relmq__buf_adds(&t->chain, "\n");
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
static bool apply_certificate(const relmq__tls_files *t, CURL *easy)
{
#if LIBCURL_VERSION_NUM >= 0x074700
	struct curl_blob chain = { t->chain.data, t->chain.len, CURL_BLOB_COPY };
	struct curl_blob key = { t->key.data, t->key.len, CURL_BLOB_COPY };
	return RELMQ__HTTP_SET(easy, SSLCERT_BLOB, &chain) && RELMQ__HTTP_SET(easy, SSLKEY_BLOB, &key);
#else
	(void) t;
	return RELMQ__HTTP_SET(easy, SSL_SESSIONID_CACHE, 0L);
#endif
}

void relmq__tls_files_apply(const relmq__tls_files *t, CURL *easy, unsigned *version)
{
	if (*version == t->version)
		return;
	if (t->ca_version > 0)
		apply_authorities(t, easy);
	if (t->chain.len == 0 || apply_certificate(t, easy))
		*version = t->version;
}
