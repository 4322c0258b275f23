/* admin/health/alerts/notifier.c - pipes an alert to a command or POSTs it, and checks the answer. */
#include "admin/health/alerts/notifier.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "base/redact.h"
#include "base/utf8.h"
#include "child/child.h"
#include "http/client.h"
#include "settings/hosts.h"
#include "settings/renewed.h"
#include "json/text.h"

enum { POLL_MS = 10, TIMED_OUT = -1, ANSWER_MAX = 65536, REASON_MAX = 160, SECRET_WORD_MIN = 6 };
enum { TOO_MANY_REQUESTS = 429, WAIT_MAX_MS = 3600 * 1000 };

typedef struct response {
	long status;
	int64_t retry_after_ms;
	relmq__buf body;
	char failure[RELMQ__HTTP_FAILURE_SIZE];
} response;

static bool refused(relmq__error *err, int number, const char *reason)
{
	(void) relmq__fail_from(err, RELMQ_EINTERNAL, RELMQ_F_RETRY, RELMQ_FROM_OS, number, "%s",
	    number == TIMED_OUT ? "no answer within alerts.timeout" : reason);
	return false;
}

static bool must_stop(const relmq__notifier *n)
{
	return relmq__now_ms() >= atomic_load(&n->stop_at_ms);
}

/* --- alerts.command --------------------------------------------------------------------------- */

static void close_pipe(int *fd)
{
	(void) close(*fd);
	*fd = -1;
}

/* Writes the alert and discards the output, until the command exits or its time is over. */
static void feed(const relmq__notifier *n, relmq__child *child, const relmq__buf *body)
{
	int64_t deadline = relmq__now_ms() + n->settings->alerts.timeout_ms;
	size_t written = 0;
	while (!relmq__child_ended(child) && relmq__now_ms() < deadline && !must_stop(n)) {
		char output[16384];
		struct pollfd fds[] = { { .fd = child->to, .events = POLLOUT },
			{ .fd = child->from, .events = POLLIN } };
		(void) poll(fds, 2, POLL_MS);

		if (fds[0].revents != 0) {
			ssize_t len = write(child->to, body->data + written, body->len - written);
			written += len > 0 ? (size_t) len : 0;
			if (written == body->len || (len < 0 && errno != EAGAIN))
				close_pipe(&child->to);
		}

		if (fds[1].revents != 0) {
			ssize_t len = read(child->from, output, sizeof(output));
			if (len == 0)
				close_pipe(&child->from);
		}
	}
}

static bool run_command(const relmq__notifier *n, const relmq__buf *body, relmq__error *err)
{
	relmq__child child;
	siginfo_t end = { 0 };
	char how[RELMQ__CHILD_END_SIZE];

	if (relmq__child_start(&child, &n->command, err) != RELMQ_OK)
		return false;

	feed(n, &child, body);
	(void) waitid(P_PID, (id_t) child.pid, &end, WEXITED | WNOHANG | WNOWAIT);
	relmq__child_end(&child, 0, NULL, NULL, how);

	if (end.si_pid != 0 && end.si_code == CLD_EXITED && end.si_status == 0)
		return true;
	return refused(err, end.si_pid != 0 ? end.si_status : TIMED_OUT, how);
}

/* --- alerts.url ------------------------------------------------------------------------------- */

/* libcurl's write callbacks. An answer that exceeds the limit of the buffer `text` ends the transfer. */
static size_t keep_answer(const char *bytes, size_t size, size_t count, void *text)
{
	relmq__buf_add(text, bytes, size * count);
	return ((const relmq__buf *) text)->failed ? 0 : size * count;
}

static const char *skip_blanks(const char *text)
{
	return text + strspn(text, " \t\r\n");
}

/* Like keep_answer(), but ends the transfer as soon as the answer shows that it is no JSON object. */
static size_t keep_object(const char *bytes, size_t size, size_t count, void *text)
{
	const relmq__buf *body = text;
	return keep_answer(bytes, size, count, text) > 0 && strchr("{", *skip_blanks(body->data)) != NULL ? size * count
	                                                                                                  : 0;
}

static int on_progress(void *arg, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
	(void) to_get, (void) got, (void) to_send, (void) sent;
	return must_stop(arg);
}

/* Appends alerts.url, with the signature if the service wants one there. */
static void add_url(const relmq__notifier *n, const relmq__alert *alert, relmq__buf *out)
{
	char *url = relmq__alerts_url_now(&n->settings->alerts);
	relmq__buf_adds(out, url != NULL ? url : n->settings->alerts.url);
	relmq__secret_free(url);
	if (n->service->sign == NULL || alert->secret[0] == '\0' || out->failed)
		return;
	relmq__buf_adds(out, strchr(out->data, '?') != NULL ? "&" : "?");
	n->service->sign(alert, out);
}

static CURLcode post(const relmq__notifier *n, const char *url, const char *body, int64_t timeout_ms, response *r)
{
	const relmq__alerts_settings *s = &n->settings->alerts;
	CURL *easy = relmq__http_new(&(relmq__tls_settings){ .verify = true, .ca_file = s->ca_file });
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
	CURLcode result = CURLE_OUT_OF_MEMORY;

	if (easy != NULL && headers != NULL && curl_slist_append(headers, "Expect:") != NULL &&
	    RELMQ__HTTP_SET(easy, URL, url) && RELMQ__HTTP_SET(easy, TIMEOUT_MS, (long) timeout_ms) &&
	    RELMQ__HTTP_SET(easy, XFERINFOFUNCTION, on_progress) && RELMQ__HTTP_SET(easy, XFERINFODATA, n) &&
	    RELMQ__HTTP_SET(easy, NOPROGRESS, 0L) && RELMQ__HTTP_SET(easy, HTTPHEADER, headers) &&
	    RELMQ__HTTP_SET(easy, POSTFIELDS, body) && RELMQ__HTTP_SET(easy, WRITEDATA, &r->body) &&
	    relmq__http_watch_retry_after(easy, &r->retry_after_ms) &&
	    RELMQ__HTTP_SET(easy, WRITEFUNCTION, n->service->accepted != NULL ? keep_answer : keep_object)) {
		result = curl_easy_perform(easy);
		(void) curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &r->status);
	}

	(void) relmq__http_failure(easy, result, r->failure);
	curl_easy_cleanup(easy);
	curl_slist_free_all(headers);
	return result;
}

/* Appends the first line of a service's reason. All of the address is secret, so also its ordinary words are left out,
 * which base/redact.h must not hide in every text. */
static void add_reason(relmq__buf *out, const char *reason, const char *url)
{
	char text[RELMQ__REDACTED_MAX + 1];
	(void) snprintf(text, sizeof(text), "%s", reason);
	const char *end = text + relmq__utf8_cut(text, strcspn(relmq__redact(text), "\r\n"), REASON_MAX);

	relmq__buf_adds(out, end > text ? ": " : "");
	for (const char *at = text; at < end;) {
		size_t len = 0;
		while (isalnum((unsigned char) at[len]))
			len++;
		bool hidden = len >= SECRET_WORD_MIN && memmem(url, strlen(url), at, len) != NULL;
		len += len == 0;

		if (hidden)
			relmq__buf_add(out, "***", 3);
		else
			relmq__buf_add(out, iscntrl((unsigned char) *at) ? " " : at, len);
		at += len;
	}
}

static bool check_response(const relmq__notifier *n, long status, const char *text, const char *url, relmq__error *err)
{
	json_t *json = *skip_blanks(text) == '{' ? json_loads(text, 0, NULL) : NULL;
	const relmq__alert_answer answer = { status, text, json };
	bool accepted = relmq__alert_accepted(n->service, &answer);

	if (!accepted) {
		relmq__buf why = { 0 };
		relmq__buf_addf(&why, "%s with HTTP status %ld", status < 300 ? "refused it" : "answered", status);
		add_reason(&why, relmq__alert_refusal(&answer), url);
		(void) refused(err, (int) status, why.failed ? "refused it" : why.data);
		relmq__buf_free(&why);
	}

	json_decref(json);
	return accepted;
}

/* Is the answer's body complete although its transfer failed, as with a wrong Content-Length? */
static bool is_whole(const relmq__buf *body)
{
	char why[96];
	return body->len > 0 &&
	    (strcmp(body->data, "ok") == 0 || relmq__json_check(body->data, body->len, why, sizeof(why)));
}

static bool send_to_address(const relmq__notifier *n, const char *url, const char *body, int64_t timeout_ms,
    int64_t *wait_ms, relmq__error *err)
{
	response r = { .body.max = ANSWER_MAX };
	CURLcode result = post(n, url, body, timeout_ms, &r);

	bool answered = r.status >= 300 ||
	    (r.status >= 200 && (n->service->accepted == NULL || result == CURLE_OK || is_whole(&r.body)));
	bool accepted = answered ? check_response(n, r.status, r.body.len > 0 ? r.body.data : "", url, err)
	                         : refused(err, result == CURLE_OPERATION_TIMEDOUT ? TIMED_OUT : (int) result,
	                               r.body.failed ? "the answer is too long for alerts.format" : r.failure);

	if (!accepted && r.retry_after_ms > 0)
		*wait_ms = relmq__min(r.retry_after_ms, WAIT_MAX_MS);
	else if (r.status == TOO_MANY_REQUESTS)
		*wait_ms = n->settings->alerts.retry_delay_ms;

	relmq__buf_free(&r.body);
	return accepted;
}

/* The members of an Alertmanager cluster do not pass alerts on, so each address gets the alert, within its share of
 * alerts.timeout. */
static bool send_to_url(
    const relmq__notifier *n, const relmq__alert *alert, const char *body, relmq__sending *m, relmq__error *err)
{
	relmq__buf urls = { 0 };
	char *rest = NULL;
	int count = 0, accepted = 0;

	add_url(n, alert, &urls);
	for (const char *url = urls.data; !urls.failed && *url != '\0'; url = relmq__uri_next(url))
		count++;

	for (int i = 0; i < count; i++) {
		relmq__error why = {};
		const char *url = strtok_r(i == 0 ? urls.data : NULL, " ", &rest);
		if (send_to_address(n, url, body, n->settings->alerts.timeout_ms / count + 1, &m->wait_ms, &why))
			accepted++;
		else if (count > 1)
			(void) relmq__fail(err, why.code, why.flags, "address %d of %d: %s", i + 1, count, why.text);
		else
			*err = why;
	}

	m->missed = accepted < count;
	m->wait_ms = accepted > 0 ? 0 : m->wait_ms;
	if (urls.failed)
		(void) relmq__fail_nomem(err);

	relmq__buf_wipe(&urls);
	return accepted > 0;
}

/* --- either recipient ------------------------------------------------------------------------- */

bool relmq__notifier_send(const relmq__notifier *n, relmq__sending *m, relmq__error *err)
{
	const relmq__recipient to = m->to;
	char *secret = relmq__alerts_secret_now(&n->settings->alerts);
	const relmq__alert alert = { .ticket = m->tickets,
		.more = m->count - 1,
		.closing = relmq__ticket_next_told(m->tickets, to) == RELMQ__TOLD_CLOSED,
		.database = n->settings->mysql.database,
		.installation = n->settings->alerts.installation,
		.secret = secret != NULL ? secret : n->settings->alerts.secret,
		.now_ms = relmq__calendar_ms() };

	relmq__buf body = { 0 };
	bool accepted = false;
	relmq__alert_body(
	    to == RELMQ__TO_URL ? n->service : relmq__alert_service_of(RELMQ__ALERT_JSON, ""), &alert, &body);

	if (body.failed)
		(void) relmq__fail_nomem(err);
	else if (to == RELMQ__TO_URL)
		accepted = send_to_url(n, &alert, body.data, m, err);
	else
		accepted = run_command(n, &body, err);

	relmq__buf_free(&body);
	relmq__secret_free(secret);
	return accepted;
}

bool relmq__notifier_repeats(const relmq__notifier *n, relmq__recipient to)
{
	return to == RELMQ__TO_URL && n->service != NULL && n->service->forgets;
}

relmq_code relmq__notifier_check(const relmq__alerts_settings *s, relmq__error *err)
{
	if (s->url[0] == '\0' || s->secret[0] != '\0' || !relmq__alert_service_of(s->format, "")->needs_secret)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "alerts.format: this service needs its integration key; write the key into a file, and set alerts.secret_file");
}

static relmq_code init_url(relmq__notifier *n, const relmq__alerts_settings *s, relmq__error *err)
{
	char server[RELMQ__HTTP_SERVER_SIZE] = "";
	n->has_curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
	if (!n->has_curl)
		return relmq__fail_nomem(err);

	bool valid = true;
	for (const char *rest = s->url; valid && *rest != '\0'; rest = relmq__uri_next(rest)) {
		char *url = strndup(rest, strcspn(rest, " "));
		valid = url != NULL && relmq__http_server(url, server);
		free(url);
	}
	if (!valid)
		return relmq__fail(
		    err, RELMQ_ECONFIG, RELMQ_F_FATAL, "alerts.url: not a valid address; check host and port");

	if (s->ca_file[0] != '\0') {
		if (access(s->ca_file, R_OK) != 0)
			return relmq__fail(
			    err, RELMQ_ECONFIG, RELMQ_F_FATAL, "alerts.ca_file: cannot read: %s", strerror(errno));
	}

	n->service = relmq__alert_service_of(s->format, server);
	return relmq__notifier_check(s, err);
}

relmq_code relmq__notifier_init(relmq__notifier *n, const relmq__settings *s, relmq__error *err)
{
	const relmq__alerts_settings *a = &s->alerts;
	relmq__error why = {};

	n->settings = s;
	atomic_init(&n->stop_at_ms, INT64_MAX);

	if (relmq__recipient_is_set(a, RELMQ__TO_COMMAND) &&
	    relmq__child_command_init(&n->command, a->command, a->command_count, a->directory, &why) != RELMQ_OK)
		return relmq__fail(err, why.code, why.flags, "alerts.command: %s", why.text);
	return relmq__recipient_is_set(a, RELMQ__TO_URL) ? init_url(n, a, err) : RELMQ_OK;
}

void relmq__notifier_free(relmq__notifier *n)
{
	relmq__child_command_free(&n->command);
	if (n->has_curl)
		curl_global_cleanup();
}
