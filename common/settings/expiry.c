/* settings/expiry.c - reads the claims of a token, and the dates of a certificate chain. */
#include "settings/expiry.h"

#include <jansson.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

#include "base/base64.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "settings/config.h"
#include "settings/renewed.h"

enum { PEM_MAX = 1 << 20 };
constexpr int64_t year_9999_s = 253402300799;

/* A token is HEADER.CLAIMS.SIGNATURE, each in the base64 of URLs and without padding. Returns a new
 * object; NULL for another password. */
static json_t *read_claims(const char *password)
{
	relmq__buf encoded = { 0 }, text = { 0 };
	const char *first = strchr(password, '.'), *last = strrchr(password, '.');
	if (first == last)
		return NULL;

	for (const char *at = first + 1; at < last; at++) {
		if (*at == '-')
			relmq__buf_add(&encoded, "+", 1);
		else if (*at == '_')
			relmq__buf_add(&encoded, "/", 1);
		else
			relmq__buf_add(&encoded, at, 1);
	}
	relmq__buf_add(&encoded, "===", (4 - encoded.len % 4) % 4);

	json_t *claims = encoded.len > 0 && relmq__base64_read(&text, encoded.data, encoded.len)
	    ? json_loadb(text.data, text.len, JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, NULL)
	    : NULL;

	relmq__buf_wipe(&encoded);
	relmq__buf_wipe(&text);
	return claims;
}

bool relmq__is_token(const char *password)
{
	static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.+/=";
	if (password[strspn(password, alphabet)] != '\0')
		return false;

	json_t *claims = read_claims(password);
	bool is_token = json_is_object(claims);
	json_decref(claims);
	return is_token;
}

uint64_t relmq__token_user(const char *password)
{
	static const char *const names[] = { "sub", "client_id", "user_name", "username", "preferred_username",
		"email" };
	uint64_t parts[sizeof(names) / sizeof(names[0])] = { 0 };
	json_t *claims = read_claims(password);

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const char *value = json_string_value(json_object_get(claims, names[i]));
		if (value != NULL)
			parts[i] = relmq__hash(value, strlen(value));
	}

	json_decref(claims);
	return relmq__hash(parts, sizeof(parts));
}

relmq__validity relmq__token_validity(const char *password)
{
	json_t *claims = read_claims(password);
	double until_s = json_number_value(json_object_get(claims, "exp"));
	json_decref(claims);
	return (relmq__validity){ .until_s = until_s > 0 && until_s < (double) year_9999_s ? (int64_t) until_s : 0 };
}

/* --- certificates ----------------------------------------------------------------------------- */

static BIO *read_pem(const char *path, relmq__buf *text)
{
	if (!relmq__file_is_regular(path))
		return NULL;
	if (relmq__config_file_text(path, PEM_MAX, text, NULL) != RELMQ_OK)
		return NULL;
	return BIO_new_mem_buf(text->data, (int) text->len);
}

static int64_t seconds_of(const ASN1_TIME *time)
{
	struct tm utc;
	return ASN1_TIME_to_tm(time, &utc) == 1 ? timegm(&utc) : 0;
}

/* The empty passphrase keeps OpenSSL from asking on the terminal. */
static relmq__validity validity_of(BIO *chain, BIO *key_text)
{
	char passphrase[] = "";
	relmq__validity v = { 0 };
	EVP_PKEY *key = PEM_read_bio_PrivateKey(key_text, NULL, NULL, passphrase);
	X509 *last = PEM_read_bio_X509_AUX(chain, NULL, NULL, passphrase);
	bool fits = key != NULL && last != NULL && X509_check_private_key(last, key) == 1;

	if (fits) {
		v.from_s = seconds_of(X509_get0_notBefore(last));
		v.until_s = v.own_until_s = seconds_of(X509_get0_notAfter(last));
	}

	for (X509 *next; fits && (next = PEM_read_bio_X509(chain, NULL, NULL, passphrase)) != NULL;) {
		bool is_issuer = X509_check_issued(next, last) == X509_V_OK;
		X509_free(is_issuer ? last : next);
		last = is_issuer ? next : last;
		v.until_s = relmq__min(v.until_s, seconds_of(X509_get0_notAfter(last)));
	}

	X509_free(last);
	EVP_PKEY_free(key);
	bool is_whole = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
	return fits && is_whole ? v : (relmq__validity){ 0 };
}

relmq__validity relmq__certificate_read(const char *cert_file, const char *key_file, relmq__buf *chain, relmq__buf *key)
{
	BIO *chain_text = read_pem(cert_file, chain), *key_text = read_pem(key_file, key);
	relmq__validity v = { 0 };
	if (chain_text != NULL && key_text != NULL)
		v = validity_of(chain_text, key_text);

	(void) BIO_free(chain_text);
	(void) BIO_free(key_text);
	ERR_clear_error();
	return v;
}

/* --- the clock -------------------------------------------------------------------------------- */

bool relmq__is_invalid(relmq__validity v, int64_t margin_s)
{
	int64_t now_s = time(NULL);
	return v.until_s != 0 && (now_s < v.from_s || now_s + margin_s >= v.until_s);
}

const char *relmq__validity_text(relmq__validity v, char out[RELMQ__VALIDITY_SIZE])
{
	struct tm utc = { 0 };
	char date[32] = "";
	time_t now_s = time(NULL), at = (time_t) (now_s < v.from_s ? v.from_s : v.until_s);
	const char *end = now_s < v.until_s ? "expires at" : "expired at";

	(void) gmtime_r(&at, &utc);
	(void) strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S", &utc);
	(void) snprintf(out, RELMQ__VALIDITY_SIZE, "%s %s UTC", now_s < v.from_s ? "is valid only from" : end, date);
	return out;
}
