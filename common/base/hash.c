/* base/hash.c - FNV-1a of 64 bits, folded; and SHA-256 by OpenSSL, over the length and the bytes of each part. */
#include "base/hash.h"

#include <openssl/evp.h>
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
