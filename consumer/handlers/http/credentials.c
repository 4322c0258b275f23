/* consumer/handlers/http/credentials.c - tells when a refusal may concern the caller's credentials and not the message.
 * nginx answers 400 to a certificate that it does not accept, and some services to a key, which would park each
 * message. */
#include <time.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/minmax.h"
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

bool relmq__http_blame_files(const relmq__http_request *r)
{
	const relmq__http_site *s = r->site;
	const char *const paths[] = { s->headers.path, s->tls != NULL ? s->tls->cert_file : NULL };

	for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
		if (paths[i] == NULL || !relmq__file_is_overdue(paths[i]))
			continue;
		relmq_delivery_reason(
		    r->delivery, "%s is missing, empty or wrong, and its former content is no longer used", paths[i]);
		return true;
	}
	return false;
}

/* The former credentials may be those of another account, such as a sandbox. So they serve only for a minute from the
 * first call that they have saved, and people are told. */
static void note_use_of_former(const relmq__http_request *r)
{
	relmq__http_site *s = r->site;
	int64_t never_used = 0,
	        until_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("http.former_ms", RELMQ__FORMER_CREDENTIALS_MS);

	atomic_store(&s->renewal->refusal, r->refusal);
	if (s->calls->tally != NULL)
		relmq__tally_former_credentials(s->calls->tally, r->delivery);
	if (atomic_compare_exchange_strong(&s->renewal->former_until_ms, &never_used, until_ms))
		LOG_WARN("http",
		    "%s refuses the new headers_file or client certificate, so the former ones stay in use for a minute;"
		    " correct the new ones, or the messages will wait",
		    s->calls->outage.where);
}

static bool former_have_expired(const relmq__http_site *s)
{
	int64_t until_ms = atomic_load(&s->renewal->former_until_ms);
	return until_ms != 0 && relmq__now_ms() >= until_ms;
}

/* Each worker reads the files by itself, so only the contents tell whether two have the same credentials. */
static uint64_t hash_credentials(const relmq__http_site *s)
{
	const relmq__buf *chain = &s->tls_files.pair.chain;
	const uint64_t contents[] = { s->headers.file.content, relmq__hash(chain->data, chain->len) };
	return relmq__hash(contents, sizeof(contents));
}

static void forget_former(relmq__http_site *s)
{
	relmq__headers_file_forget_former(&s->headers);
	relmq__key_pair_free(&s->tls_files.former);
}

/* The former credentials go when they are refused, when their time is over, or when the new ones work. */
static void judge_credentials(const relmq__http_request *r)
{
	relmq__http_site *s = r->site;
	bool is_current = r->files_version == relmq__http_files_version(s);
	bool new_work = is_current && !r->with_former && r->answer.status / 100 == 2;
	bool former_fail = is_current && r->with_former && refuses_login(r->answer.status);

	if (r->with_former && r->answer.status != 0 && !may_refuse_login(r))
		note_use_of_former(r);

	if (new_work || former_fail || former_have_expired(s))
		forget_former(s);

	if (new_work) {
		atomic_store(&s->renewal->proven, hash_credentials(s));
		atomic_store(&s->renewal->former_until_ms, 0);
	}
}

/* The other credentials are newer ones, or else the former ones: a file may be half written, or be rewritten before the
 * service learns the key or trusts the issuer. */
bool relmq__http_choose_other_credentials(relmq__http_request *r)
{
	relmq__http_site *s = r->site;

	judge_credentials(r);
	if (!may_refuse_login(r) || r->repeated)
		return false;

	s->looked_ms = 0;
	relmq__http_look_at_files(s);
	if (atomic_load(&s->renewal->proven) == hash_credentials(s)) /* in another worker */
		forget_former(s);

	r->refusal = r->answer.status;
	r->with_former = r->files_version == relmq__http_files_version(s);
	return !r->with_former || s->headers.former != NULL || s->tls_files.former.chain.len > 0;
}

bool relmq__http_blame_new_credentials(const relmq__http_request *r)
{
	int status = r->answer.status;
	bool is_refusal = refuses_login(status) || status == atomic_load(&r->site->renewal->refusal);
	if (status == 0 || !is_refusal || !former_have_expired(r->site))
		return false;

	relmq_delivery_reason(r->delivery,
	    "HTTP %d: the service refuses the new headers_file or client certificate, and the former ones are"
	    " no longer used",
	    status);
	return true;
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
