/* admin/audit/services/ask.c - the HTTP requests to other services. The secret goes through no proxy of the environment
 * and follows no redirect. */
#include <ctype.h>
#include <stdatomic.h>
#include <string.h>
#include <strings.h>

#include "admin/audit/services/answer.h"
#include "base/clock.h"
#include "base/fit.h"
#include "http/client.h"
#include "http/diagnosis.h"
#include "settings/renewed.h"

enum { POLL_MS = 100, HEADER_BYTES = 64 << 10, HTTP_BAD_GATEWAY = 502 };

static atomic_bool stopping;

typedef struct transfer {
	CURL *easy;
	CURLcode result;
	relmq__buf headers, body;
	char *secret;
} transfer;

static size_t collect(const char *bytes, size_t size, size_t count, void *arg)
{
	relmq__buf *to = arg;
	relmq__buf_add(to, bytes, size * count);
	return to->failed ? 0 : size * count;
}

static bool prepare(transfer *t, const relmq__service_settings *s, relmq__question question, const relmq__buf *form)
{
	static const char *const routes[] = { [RELMQ__ASK_STATUS] = "status",
		[RELMQ__ASK_TRACE] = "trace",
		[RELMQ__ASK_QUEUE] = "queue",
		[RELMQ__ASK_IDS] = "queue" };
	char url[1100];
	(void) snprintf(url, sizeof(url), "%s" RELMQ__SERVICE_ROUTES "%s", s->url, routes[question]);

	*t = (transfer){ relmq__http_new(&(relmq__tls_settings){ .verify = true, .ca_file = s->ca_file }),
		CURLE_FAILED_INIT, { .max = HEADER_BYTES }, { .max = RELMQ__ANSWER_BYTES },
		relmq__service_secret_now(s) };
	CURL *easy = t->easy;
#if LIBCURL_VERSION_NUM >= 0x075700
	if (easy != NULL) /* or else the time-out would still wait for a name server */
		(void) RELMQ__HTTP_SET(easy, QUICK_EXIT, 1L);
#endif

	return easy != NULL && s->secret[0] != '\0' && t->secret != NULL && RELMQ__HTTP_SET(easy, URL, url) &&
	    RELMQ__HTTP_SET(easy, NOPROXY, "*") && RELMQ__HTTP_SET(easy, HTTP_VERSION, (long) CURL_HTTP_VERSION_1_1) &&
	    RELMQ__HTTP_SET(easy, HTTPAUTH, CURLAUTH_BEARER) && RELMQ__HTTP_SET(easy, XOAUTH2_BEARER, t->secret) &&
	    RELMQ__HTTP_SET(easy, TIMEOUT_MS, (long) s->timeout_ms) && RELMQ__HTTP_SET(easy, WRITEFUNCTION, collect) &&
	    RELMQ__HTTP_SET(easy, WRITEDATA, &t->body) && RELMQ__HTTP_SET(easy, HEADERFUNCTION, collect) &&
	    RELMQ__HTTP_SET(easy, HEADERDATA, &t->headers) &&
	    (form == NULL || (!form->failed && RELMQ__HTTP_SET(easy, POSTFIELDS, form->data)));
}

/* Why a proxy has answered in the place of relmq serve, which refuses only in plain text, and never redirects a
 * service. NULL: the answer may be that of relmq serve, or tells no cause. */
static const char *blame_proxy(const transfer *t, long status, const char *body, char out[RELMQ__DIAGNOSIS_SIZE])
{
	char *type = NULL;
	(void) curl_easy_getinfo(t->easy, CURLINFO_CONTENT_TYPE, &type);

	bool is_plain = type == NULL || strncasecmp(type, "text/plain", strlen("text/plain")) == 0;
	bool only_from_proxy = status / 100 == 3 || status == HTTP_BAD_GATEWAY;
	return is_plain && !only_from_proxy ? NULL : relmq__http_diagnose_answer(t->easy, body, out);
}

static void conclude(relmq__service_answer *a, relmq__question question, const transfer *t)
{
	long status = 0;
	char limit[RELMQ__DURATION_SIZE], text[RELMQ__DIAGNOSIS_SIZE];
	relmq__duration_text(a->service->timeout_ms, limit);

	*a = (relmq__service_answer){ .service = a->service };
	bool answers = t->result == CURLE_OK && curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status) == CURLE_OK;
	const char *body = t->body.len > 0 ? t->body.data : "";
	const char *by_proxy = answers ? blame_proxy(t, status, body, text) : NULL;
	a->status = by_proxy == NULL ? status : 0;

	if (answers &&
	    memmem(body, t->body.len, t->secret, strlen(t->secret)) != NULL) /* relmq serve never does that */
		(void) snprintf(
		    a->why, sizeof(a->why), "answers HTTP %ld, and quotes the secret: check its url", status);
	else if (by_proxy != NULL)
		(void) relmq__fit_text(a->why, sizeof(a->why), "answers HTTP %ld: %s", status, by_proxy);
	else if (answers)
		relmq__answer_read(a, question, status, body, t->body.len);
	else if (a->service->secret[0] == '\0')
		(void) snprintf(a->why, sizeof(a->why), "is not asked: set its secret_file, or serve.secret_file");
	else if (t->body.failed || t->headers.failed)
		(void) relmq__fit_text(a->why, sizeof(a->why), "answers with more than %s: check its url",
		    t->body.failed ? "1 MiB" : "64 KiB of headers");
	else if (t->result == CURLE_OPERATION_TIMEDOUT)
		(void) relmq__fit_text(a->why, sizeof(a->why), "does not answer within %s", limit);
	else
		(void) relmq__fit_text(a->why, sizeof(a->why), "does not answer: %s",
		    stopping ? "relmq is stopping" : relmq__http_diagnose_failure(t->result, "its ca_file", text));
}

void relmq__services_ask(relmq__service_answer *all, size_t count, relmq__question question, const relmq__buf *form)
{
	transfer transfers[RELMQ__SERVICES_MAX];
	CURLM *multi = curl_multi_init();

	for (size_t i = 0; i < count; i++)
		if (prepare(&transfers[i], all[i].service, question, form))
			(void) curl_multi_add_handle(multi, transfers[i].easy);

	int left = 0;
	while (!stopping) {
		CURLMcode result = curl_multi_perform(multi, &left);
		if (result != CURLM_OK || left <= 0)
			break;
		(void) curl_multi_poll(multi, NULL, 0, POLL_MS, NULL);
	}
	for (const CURLMsg *done; (done = curl_multi_info_read(multi, &left)) != NULL;)
		for (size_t i = 0; i < count; i++)
			if (transfers[i].easy == done->easy_handle)
				transfers[i].result = done->data.result;

	for (size_t i = 0; i < count; i++) {
		conclude(&all[i], question, &transfers[i]);
		(void) curl_multi_remove_handle(multi, transfers[i].easy);
		curl_easy_cleanup(transfers[i].easy);
		relmq__buf_free(&transfers[i].headers);
		relmq__buf_free(&transfers[i].body);
		relmq__secret_free(transfers[i].secret);
	}
	(void) curl_multi_cleanup(multi);
}

void relmq__services_ask_all(
    relmq__service_answer *all, const relmq__settings *s, relmq__question question, const relmq__buf *form)
{
	for (size_t i = 0; i < s->service_count; i++)
		all[i] = (relmq__service_answer){ .service = &s->services[i] };
	if (s->service_count > 0)
		relmq__services_ask(all, s->service_count, question, form);
}

/* Whoever runs a command may lack the secret. That says nothing about the service. */
relmq__seen_service relmq__service_seen(const relmq__service_answer *a)
{
	relmq__seen_service seen = { a->json != NULL ? RELMQ__SERVICE_ANSWERS : RELMQ__SERVICE_FAILS, "" };
	if (a->service->secret[0] == '\0')
		seen.answers = RELMQ__SERVICE_NO_SECRET;
	(void) relmq__fit_text(seen.why, sizeof(seen.why), "%s", a->why);
	return seen;
}

void relmq__inspect_services(relmq__snapshot *s)
{
	relmq__service_answer all[RELMQ__SERVICES_MAX];
	const size_t count = s->settings->service_count;
	relmq__services_ask_all(all, s->settings, RELMQ__ASK_STATUS, NULL);
	for (size_t i = 0; i < count; i++) {
		s->services[i] = relmq__service_seen(&all[i]);
		json_decref(all[i].json);
	}
}

void relmq__services_field(relmq__buf *form, const char *name, const char *value)
{
	relmq__buf_addf(form, "%s%s=", form->len > 0 ? "&" : "", name);
	for (; *value != '\0'; value++)
		relmq__buf_addf(form, isalnum((unsigned char) *value) ? "%c" : "%%%02X", (unsigned char) *value);
}

void relmq__services_stop(void)
{
	stopping = true;
}
