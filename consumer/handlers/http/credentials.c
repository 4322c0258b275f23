/* consumer/handlers/http/credentials.c - tells when a refusal may concern the caller's credentials and not the message.
 * nginx answers 400 to a certificate that it does not accept, and some services to a key, which would park each
 * message. */
#include <time.h>

#include "base/clock.h"
#include "base/log.h"
#include "consumer/handlers/http/request.h"

enum { SKEW_S = 60 }; /* the server's clock may differ by so much, or by a tenth of a short certificate's life */

static bool refuses_login(int status)
{
	enum {
		UNAUTHORIZED = 401,
		FORBIDDEN = 403,
		PROXY_UNAUTHORIZED = 407,
		BAD_CERTIFICATE = 495,
		NO_CERTIFICATE = 496
	};
	return status == UNAUTHORIZED || status == FORBIDDEN || status == PROXY_UNAUTHORIZED ||
	    status == BAD_CERTIFICATE || status == NO_CERTIFICATE;
}

static bool may_refuse_login(const relmq__http_request *r)
{
	enum { BAD_REQUEST = 400 };
	return r->cert_refused || r->answer.status == BAD_REQUEST || refuses_login(r->answer.status);
}

void relmq__http_look_at_files(relmq__http_site *s)
{
	if (s->looked_ms == relmq__now_ms())
		return;
	relmq__headers_file_update(&s->headers);
	if (s->tls != NULL)
		relmq__tls_files_update(&s->tls_files);
	s->looked_ms = relmq__now_ms();
}

/* The other credentials are newer ones, or else the former ones: a file may be half written, or be rewritten before the
 * service learns the key or trusts the issuer. The former ones go when they are refused, or the new ones work. */
bool relmq__http_choose_other_credentials(relmq__http_request *r)
{
	relmq__http_site *s = r->site;
	int status = r->answer.status;

	if (r->files_version == relmq__http_files_version(s) &&
	    (r->with_former ? refuses_login(status) : status / 100 == 2)) {
		relmq__headers_file_forget_former(&s->headers);
		relmq__key_pair_free(&s->tls_files.former);
	}

	if (r->with_former && status / 100 == 2 && s->logged_version != r->files_version) {
		s->logged_version = r->files_version;
		LOG_WARN("http",
		    "%s refuses the new headers_file or client certificate, so the former ones stay in use:"
		    " correct that before they expire",
		    s->calls->outage.where);
	}

	if (!may_refuse_login(r) || r->repeated)
		return false;

	s->looked_ms = 0;
	relmq__http_look_at_files(s);
	r->with_former = r->files_version == relmq__http_files_version(s);
	return !r->with_former || s->headers.former != NULL || s->tls_files.former.chain.len > 0;
}

/* A service that accepts a certificate after its end means what it answers. That it ignores the end of an issuer in the
 * chain says nothing about the certificate's own end. A call that must not be repeated gets no margin for clocks. */
bool relmq__http_blame_certificate(const relmq__http_request *r, CURLcode result)
{
	char when[RELMQ__VALIDITY_SIZE];
	relmq__validity v = r->certificate;
	int64_t margin_s =
	    relmq__calls_never_repeat(r->site->calls) ? 0 : relmq__earlier(SKEW_S, (v.own_until_s - v.from_s) / 10);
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
