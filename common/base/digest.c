/* base/digest.c - feeds the length and the bytes of each part to OpenSSL. */
#include "base/digest.h"

#include <openssl/evp.h>
#include <stdint.h>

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
