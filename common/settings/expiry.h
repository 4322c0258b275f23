/* settings/expiry.h - until when a token or a client certificate is valid, by its own words and this machine's clock.
 * Verifies no signature. */
#ifndef RELMQ_SETTINGS_EXPIRY_H
#define RELMQ_SETTINGS_EXPIRY_H

#include "base/buf.h"

typedef struct relmq__validity {
	int64_t from_s, until_s; /* since 1970; `until_s` is 0 if it is not known */
	int64_t own_until_s;     /* of a certificate without its issuers */
} relmq__validity;

/** For a password that is a JSON Web Token with `exp`, as OAuth 2 providers issue them. */
relmq__validity relmq__token_validity(const char *password);
/** A hash of the claims from which RabbitMQ usually takes the user's name. Equal for two tokens of one user. */
uint64_t relmq__token_user(const char *password);
/** Whether the password has the form of a JSON Web Token, with or without `exp`, and has no white space. */
bool relmq__is_token(const char *password);
/** Reads two regular PEM files into `chain` and `key`, which the caller wipes. Returns the time in which the first
 *  certificate and its issuers are valid. That is not known if a file is damaged, or the key does not fit. */
relmq__validity relmq__certificate_read(
    const char *cert_file, const char *key_file, relmq__buf *chain, relmq__buf *key);

/** Whether the credential is not valid now, or will not be in `margin_s`. */
bool relmq__is_invalid(relmq__validity v, int64_t margin_s);

enum { RELMQ__VALIDITY_SIZE = 64 };
/** Writes and returns "expired at TIME", "expires at TIME" or "is valid only from TIME". */
const char *relmq__validity_text(relmq__validity v, char out[RELMQ__VALIDITY_SIZE]);

#endif
