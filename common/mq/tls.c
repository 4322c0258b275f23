/* mq/tls.c - sets up OpenSSL's context under rabbitmq-c, and keeps the reason why a certificate was refused. */
#include "mq/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/error.h"

/* OpenSSL's first error; the later ones follow from the first. */
static const char *openssl_text(void)
{
	const char *text = ERR_reason_error_string(ERR_peek_error());
	return text != NULL ? text : "unknown reason";
}

/* Keys with a passphrase are refused; OpenSSL would ask for it on the terminal. */
static int no_passphrase(char *buf, int size, int writing, void *arg)
{
	(void) writing;
	(void) arg;
	if (size > 0)
		buf[0] = '\0';
	return 0;
}

static int on_verify(int ok, X509_STORE_CTX *store)
{
	SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
	relmq__tls_session *session = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
	if (!ok && session->verdict == 0)
		session->verdict = X509_STORE_CTX_get_error(store);
	return ok;
}

static int on_verify_any_name(int ok, X509_STORE_CTX *store)
{
	int error = X509_STORE_CTX_get_error(store);
	if (error != X509_V_ERR_HOSTNAME_MISMATCH && error != X509_V_ERR_IP_ADDRESS_MISMATCH)
		return on_verify(ok, store);
	X509_STORE_CTX_set_error(store, X509_V_OK);
	return 1;
}

/* Sets the server name (SNI) to the name that the certificate must have. rabbitmq-c sets the host to which it connects,
 * which may differ. Also notes the session, which no function of rabbitmq-c returns. */
static void on_progress(const SSL *ssl, int where, int result)
{
	char *name = X509_VERIFY_PARAM_get0_host(SSL_CTX_get0_param(SSL_get_SSL_CTX(ssl)), 0);
	relmq__tls_session *session = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
	(void) result;

	session->ssl = (SSL *) ssl;
	if ((where & SSL_CB_HANDSHAKE_START) != 0 && name != NULL)
		(void) SSL_set_tlsext_host_name(session->ssl, name);
}

static relmq_code fail_file(const char *key, const char *path, const char *host, relmq__error *err)
{
	return relmq__fail(
	    err, RELMQ_EBROKER, RELMQ_F_RETRY, "rabbitmq %s: %s %s: %s", host, key, path, openssl_text());
}

static relmq_code load_files(SSL_CTX *ctx, const relmq__tls_settings *s, const char *host, relmq__error *err)
{
	bool own_ca = s->ca_file[0] != '\0';
	ERR_clear_error();

	if (own_ca && SSL_CTX_load_verify_locations(ctx, s->ca_file, NULL) != 1)
		return fail_file("tls.ca_file", s->ca_file, host, err);
	if (!own_ca && SSL_CTX_set_default_verify_paths(ctx) != 1)
		return fail_file("authorities", "of the system", host, err);

	if (s->cert_file[0] == '\0')
		return RELMQ_OK;
	if (SSL_CTX_use_certificate_chain_file(ctx, s->cert_file) != 1)
		return fail_file("tls.cert_file", s->cert_file, host, err);
	if (SSL_CTX_use_PrivateKey_file(ctx, s->key_file, SSL_FILETYPE_PEM) != 1)
		return fail_file("tls.key_file", s->key_file, host, err);
	return RELMQ_OK;
}

/* Makes OpenSSL check the certificate's name with the chain, so that a wrong name ends the handshake. */
static bool expect_host(SSL_CTX *ctx, const char *host)
{
	X509_VERIFY_PARAM *param = SSL_CTX_get0_param(ctx);
	X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
	return X509_VERIFY_PARAM_set1_ip_asc(param, host) == 1 || X509_VERIFY_PARAM_set1_host(param, host, 0) == 1;
}

amqp_socket_t *relmq__tls_socket(amqp_connection_state_t state, const relmq__tls_settings *s, const char *host,
    relmq__tls_session *session, relmq__error *err)
{
	amqp_socket_t *socket = amqp_ssl_socket_new(state);
	if (socket == NULL) {
		(void) relmq__fail_nomem(err);
		return NULL;
	}

	SSL_CTX *ctx = amqp_ssl_socket_get_context(socket);
	*session = (relmq__tls_session){ 0 };
	amqp_ssl_socket_set_verify_peer(socket, s->verify);
	amqp_ssl_socket_set_verify_hostname(socket, 0);
	SSL_CTX_set_app_data(ctx, session);
	if (s->verify)
		SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, s->any_name ? on_verify_any_name : on_verify);
	else
		SSL_CTX_set_verify(ctx, SSL_VERIFY_NONE, on_verify_any_name);
	SSL_CTX_set_default_passwd_cb(ctx, no_passphrase);
	SSL_CTX_set_info_callback(ctx, on_progress);

	int min_version = s->min_version == RELMQ__TLS_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION;
	if (SSL_CTX_set_min_proto_version(ctx, min_version) != 1 || !expect_host(ctx, host)) {
		(void) relmq__fail_nomem(err);
		return NULL;
	}

	relmq_code code = load_files(ctx, s, host, err);
	ERR_clear_error(); /* so that later errors are those of the handshake */
	return code == RELMQ_OK ? socket : NULL;
}

const char *relmq__tls_reason(int status, int verdict)
{
	if (verdict != 0)
		return X509_verify_cert_error_string(verdict);

	switch (status) {
	case AMQP_STATUS_SSL_ERROR:
	case AMQP_STATUS_SSL_CONNECTION_FAILED:
	case AMQP_STATUS_SSL_PEER_VERIFY_FAILED:
	case AMQP_STATUS_SSL_HOSTNAME_VERIFY_FAILED:
		break;
	default:
		return NULL;
	}

	unsigned long said = ERR_peek_error();
	if (said == 0)
		return "the server hung up in the TLS handshake";
	if (ERR_GET_LIB(said) == ERR_LIB_SSL && ERR_GET_REASON(said) == SSL_R_WRONG_VERSION_NUMBER)
		return "the server does not speak TLS on this port; write its port for TLS, usually 5671, or turn TLS off";
	return openssl_text();
}

const char *relmq__tls_remedy(int verdict)
{
	switch (verdict) {
	case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
	case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
		return "; name the broker's authority in rabbitmq.tls.ca_file, in a URL ?cacertfile=FILE";
	case X509_V_ERR_HOSTNAME_MISMATCH:
	case X509_V_ERR_IP_ADDRESS_MISMATCH:
		return "; connect by a name that the certificate has, or put that name into rabbitmq.server_name";
	default:
		return "";
	}
}

static int count_or_status(const SSL *ssl, int result)
{
	switch (SSL_get_error(ssl, result)) {
	case SSL_ERROR_NONE:
		return result;
	case SSL_ERROR_WANT_READ:
	case SSL_ERROR_WANT_WRITE:
		return 0;
	case SSL_ERROR_ZERO_RETURN:
		return AMQP_STATUS_CONNECTION_CLOSED;
	default:
		return AMQP_STATUS_SSL_ERROR;
	}
}

int relmq__tls_read(const relmq__tls_session *session, void *bytes, size_t len, bool peeks)
{
	ERR_clear_error();
	int result = peeks ? SSL_peek(session->ssl, bytes, (int) len) : SSL_read(session->ssl, bytes, (int) len);
	return count_or_status(session->ssl, result);
}

int relmq__tls_write(const relmq__tls_session *session, const void *bytes, size_t len)
{
	ERR_clear_error();
	return count_or_status(session->ssl, SSL_write(session->ssl, bytes, (int) len));
}

bool relmq__tls_has_input(const relmq__tls_session *session)
{
	return SSL_pending(session->ssl) > 0;
}

void relmq__tls_clear_errors(void)
{
	ERR_clear_error();
}
