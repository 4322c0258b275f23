/* mq/tls.h - a TLS socket for a connection to the broker.
 *
 * OpenSSL verifies chain and name within the handshake. rabbitmq-c checks only afterwards, ignores addresses in the
 * certificate, and in some versions checks names wrongly. A failed handshake never falls back to plain text. */
#ifndef RELMQ_MQ_TLS_H
#define RELMQ_MQ_TLS_H

#include "base/error.h"
#include "mq/amqp.h"
#include "settings/settings.h"

/* What the handshake tells. */
typedef struct relmq__tls_session {
	int verdict;        /* OpenSSL's X509_V_ERR code for a refused certificate, or 0 */
	struct ssl_st *ssl; /* rabbitmq-c owns it, and frees it when it closes the socket */
} relmq__tls_session;

/** A socket of `state`, not yet opened, that accepts only `host`. `*session` is written during the handshake, and must
 *  live as long as the socket. NULL: `err` names the file at fault. */
amqp_socket_t *relmq__tls_socket(amqp_connection_state_t state, const relmq__tls_settings *s, const char *host,
    relmq__tls_session *session, relmq__error *err);
/** Why the socket failed to open with `status`, for a person; NULL when TLS was not the cause. */
const char *relmq__tls_reason(int status, int verdict);
/** What to do about a certificate with this verdict, to follow the reason; or "". */
const char *relmq__tls_remedy(int verdict);

/** Read and write an open socket past rabbitmq-c, without waiting. With `peeks`, the bytes stay for the next read.
 *  Return the count of bytes, 0 if the socket is not ready, or a status of rabbitmq-c, which is below 0. */
int relmq__tls_read(const relmq__tls_session *session, void *bytes, size_t len, bool peeks);
int relmq__tls_write(const relmq__tls_session *session, const void *bytes, size_t len);
/** Whether OpenSSL has bytes of an open socket in memory, for which poll() would not wake. */
bool relmq__tls_has_input(const relmq__tls_session *session);

/** Clear this thread's OpenSSL errors after a connection is closed. Otherwise a database session on the same thread
 *  would take those errors for its own. */
void relmq__tls_clear_errors(void);

#endif
