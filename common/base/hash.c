/* base/hash.c - FNV-1a of 64 bits, folded; and SHA-256 by OpenSSL, over the length and the bytes of each part. */
#include "base/hash.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <stdint.h>

uint64_t relmq__hash(const void *bytes, size_t n)
{
	const unsigned char *p = bytes;
	uint64_t hash = UINT64_C(0xcbf29ce484222325);
	for (size_t i = 0; i < n; i++)
		hash = (hash ^ p[i]) * UINT64_C(0x100000001b3);
	/* Fold the high bits in: the low bits are weak, and they choose the table slot or the worker. */
	return (hash ^ (hash >> 32)) >> 1;
}

bool relmq__digest(unsigned char out[RELMQ__DIGEST_SIZE], const relmq__part *parts, size_t count)
{
	EVP_MD_CTX *c = EVP_MD_CTX_new();
	bool ok = c != NULL && EVP_DigestInit_ex(c, EVP_sha256(), NULL) == 1;

	for (size_t i = 0; i < count && ok; i++) {
		uint64_t len = parts[i].len;
		ok = EVP_DigestUpdate(c, &len, sizeof(len)) == 1 &&
		    (len == 0 || EVP_DigestUpdate(c, parts[i].bytes, parts[i].len) == 1);
	}

	ok = ok && EVP_DigestFinal_ex(c, out, NULL) == 1;
	EVP_MD_CTX_free(c);
	return ok;
}

static pthread_once_t sha256_once = PTHREAD_ONCE_INIT;
static const EVP_MD *sha256; /* kept until the process ends */

/* Fetches SHA-256 once. OpenSSL 3 would otherwise look the algorithm up for each message, under a lock. */
static void find_sha256(void)
{
#if OPENSSL_VERSION_NUMBER >= 0x30000000L
	sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
#else
	sha256 = EVP_sha256();
#endif
}

uint64_t relmq__payload_hash(const void *bytes, size_t len)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	uint64_t hash = 0;
	(void) pthread_once(&sha256_once, find_sha256);
	if (sha256 == NULL || EVP_Digest(bytes, len, digest, NULL, sha256, NULL) != 1)
		return 0;

	for (size_t i = 0; i < sizeof(hash); i++)
		hash = hash << 8 | digest[i];
	return hash;
}
