/* consumer/handlers/http/credentials.c - tells when a refusal may concern the caller's credentials and not the message.
 * nginx answers 400 to a certificate that it does not accept, and some services to a key, which would park each
 * message. */
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "consumer/handlers/http/request.h"

enum { SKEW_S = 60 }; /* the server's clock may differ by so much, or by a tenth of a short certificate's life */

enum {
	BAD_REQUEST = 400,
	UNAUTHORIZED = 401,
	FORBIDDEN = 403,
	PROXY_UNAUTHORIZED = 407,
	BAD_CERTIFICATE = 495,
	NO_CERTIFICATE = 496
};

static bool refuses_login(int status)
{
	return status == UNAUTHORIZED || status == FORBIDDEN || status == PROXY_UNAUTHORIZED ||
	    status == BAD_CERTIFICATE || status == NO_CERTIFICATE;
}

static bool may_refuse_login(const relmq__http_request *r)
{
	return r->cert_refused || r->answer.status == BAD_REQUEST || refuses_login(r->answer.status);
}

/* Each worker reads the files by itself, so only the contents tell whether two have the same credentials. */
static uint64_t hash_credentials(const relmq__http_site *s)
{
	const relmq__buf *chain = &s->tls_files.pair.chain;
	uint64_t hash = relmq__hash(chain->data, chain->len);

	for (const struct curl_slist *line = s->headers.lines; line != NULL; line = line->next) {
		const uint64_t both[] = { hash, relmq__hash(line->data, strlen(line->data)) };
		hash = relmq__hash(both, sizeof(both));
	}
	return hash | 1;
}

void relmq__http_look_at_files(relmq__http_site *s)
{
	if (s->looked_ms == relmq__now_ms())
		return;

	if (s->credentials == 0) { /* the worker still has the credentials of the start */
		uint64_t none = 0;
		s->credentials = hash_credentials(s);
		(void) atomic_compare_exchange_strong(s->proven, &none, s->credentials);
	}

	unsigned before = relmq__http_files_version(s);
	relmq__headers_file_update(&s->headers);
	if (s->tls != NULL)
		relmq__tls_files_update(&s->tls_files);

	if (relmq__http_files_version(s) != before)
		s->credentials = hash_credentials(s);
	s->looked_ms = relmq__now_ms();
}

/* The path of a file that has lost its secret, or NULL. */
static const char *unusable_file(const relmq__http_site *s)
{
	if (relmq__headers_file_is_unusable(&s->headers))
		return s->headers.path;
	return s->tls != NULL && relmq__tls_files_lack_pair(&s->tls_files) ? s->tls->cert_file : NULL;
}

/* The former secret may be that of another account, such as a sandbox. So no call is made with it. */
bool relmq__http_blame_files(const relmq__http_request *r)
{
	const char *path = unusable_file(r->site);
	if (path != NULL)
		relmq_delivery_reason(
		    r->delivery, "%s is missing, empty or wrong, and its former content is no longer used", path);
	return path != NULL;
}

bool relmq__http_has_newer_credentials(const relmq__http_request *r)
{
	relmq__http_site *s = r->site;
	if (r->answer.status / 100 == 2 && r->files_version == relmq__http_files_version(s))
		atomic_store(s->proven, s->credentials);

	if (!may_refuse_login(r) || r->repeated)
		return false;

	s->looked_ms = 0;
	relmq__http_look_at_files(s);
	return r->files_version != relmq__http_files_version(s) && unusable_file(s) == NULL;
}

/* A 400 may concern credentials that have changed, and have not worked since. With a client certificate, it may also
 * be the error page of a gateway that has learnt of a revocation. */
bool relmq__http_doubt_rejection(const relmq__http_request *r)
{
	const relmq__http_site *s = r->site;
	int status = r->answer.status;
	if (status != BAD_REQUEST)
		return status == BAD_CERTIFICATE || status == NO_CERTIFICATE;

	bool has_certificate = s->tls != NULL && s->tls->cert_file[0] != '\0';
	return atomic_load(s->proven) != s->credentials || (has_certificate && r->answer.html);
}

/* A service that accepts a certificate after its end means what it answers. That it ignores the end of an issuer in the
 * chain says nothing about the certificate's own end. A call that must not be repeated gets no margin for clocks. */
bool relmq__http_blame_certificate(const relmq__http_request *r, CURLcode result)
{
	char when[RELMQ__VALIDITY_SIZE];
	relmq__validity v = r->certificate;
	int64_t margin_s =
	    relmq__calls_never_repeat(r->site->calls) ? 0 : relmq__min(SKEW_S, (v.own_until_s - v.from_s) / 10);
	if (!r->certificate_was_invalid && !relmq__is_invalid(v, margin_s))
		return false;

	v.until_s = time(NULL) + margin_s >= v.own_until_s ? v.own_until_s : v.until_s;
	if (r->answer.status / 100 == 2 && r->certificate_was_invalid && time(NULL) >= v.until_s + SKEW_S)
		*r->site->ignored_end_s = v.until_s;

	bool is_refused = r->answer.status == 0
	    ? !r->sent_before && (r->cert_refused || relmq__http_request_was_hung_up(r, result))
	    : may_refuse_login(r) && *r->site->ignored_end_s != v.until_s;

	if (is_refused)
		relmq_delivery_reason(r->delivery,
		    "the client certificate %s: renew handler.tls.cert_file and key_file",
		    relmq__validity_text(v, when));
	return is_refused;
}
