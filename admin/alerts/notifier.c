/* admin/alerts/notifier.c - writes an alert as JSON, and pipes it to a command or POSTs it. */
#include "admin/alerts/notifier.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "child/child.h"
#include "http/client.h"
#include "settings/config.h"
#include "settings/hosts.h"
#include "json/write.h"

enum { POLL_MS = 10, TIMED_OUT = -1 };

static bool refused(relmq_error *err, int number, const char *reason)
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
		if (fds[1].revents != 0 && read(child->from, output, sizeof(output)) == 0)
			close_pipe(&child->from);
	}
}

static bool run_command(const relmq__notifier *n, const relmq__buf *body, relmq_error *err)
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

/* Only the status counts, so the first byte of a body ends the transfer. */
static size_t refuse_body(const char *bytes, size_t size, size_t count, void *arg)
{
	(void) bytes, (void) size, (void) count, (void) arg;
	return 0;
}

static int on_progress(void *arg, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
	(void) to_get, (void) got, (void) to_send, (void) sent;
	return must_stop(arg);
}

/* The address is a secret, which may be changed while serve runs. A pipe cannot be read again, and a file that is
 * half written leaves the address of the start in force. */
static bool set_url(CURL *easy, const relmq__alerts_settings *s)
{
	struct stat facts;
	char *url = NULL;
	bool fresh = stat(s->url_file, &facts) == 0 && S_ISREG(facts.st_mode) &&
	    relmq__config_secret(&url, s->url_file, NULL, "", "", NULL) == RELMQ_OK &&
	    relmq__uri_web_wrong(url) == NULL;
	bool ok = RELMQ__HTTP_SET(easy, URL, fresh ? url : s->url);
	if (url != NULL)
		explicit_bzero(url, strlen(url));
	free(url);
	return ok;
}

static bool post(const relmq__notifier *n, const relmq__buf *body, relmq_error *err)
{
	const relmq__alerts_settings *s = &n->settings->alerts;
	CURL *easy = relmq__http_new(&(relmq__tls_settings){ .verify = true, .ca_file = s->ca_file });
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
	CURLcode result = CURLE_OUT_OF_MEMORY;
	long status = 0;
	if (easy != NULL && headers != NULL && curl_slist_append(headers, "Expect:") != NULL && set_url(easy, s) &&
	    RELMQ__HTTP_SET(easy, TIMEOUT_MS, (long) s->timeout_ms) &&
	    RELMQ__HTTP_SET(easy, XFERINFOFUNCTION, on_progress) && RELMQ__HTTP_SET(easy, XFERINFODATA, n) &&
	    RELMQ__HTTP_SET(easy, NOPROGRESS, 0L) && RELMQ__HTTP_SET(easy, HTTPHEADER, headers) &&
	    RELMQ__HTTP_SET(easy, POSTFIELDS, body->data) && RELMQ__HTTP_SET(easy, WRITEFUNCTION, refuse_body)) {
		result = curl_easy_perform(easy);
		(void) curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
	}
	curl_easy_cleanup(easy);
	curl_slist_free_all(headers);
	if (status < 200) /* libcurl's longer texts can quote the address */
		return refused(
		    err, result == CURLE_OPERATION_TIMEDOUT ? TIMED_OUT : (int) result, curl_easy_strerror(result));
	if (status < 300)
		return true;
	char reason[64];
	(void) snprintf(reason, sizeof(reason), "answered with HTTP status %ld", status);
	return refused(err, (int) status, reason);
}

/* --- both ------------------------------------------------------------------------------------- */

static void compose(const relmq__ticket *t, bool closing, const char *database, relmq__buf *out)
{
	char text[sizeof(*t)];
	(void) snprintf(text, sizeof(text), "%s %s%s%s%s %s", closing ? "RESOLVED" : "PROBLEM", t->name,
	    t->subject[0] != '\0' ? " " : "", t->subject, closing ? ", was:" : ":", t->sentence);
	relmq__json_object(out, NULL);
	relmq__json_string(out, "event", closing ? "closed" : "opened");
	relmq__ticket_json(t, out);
	relmq__json_string(out, "database", database);
	relmq__json_string(out, "text", text);
	relmq__json_end_object(out);
	relmq__buf_adds(out, "\n");
}

bool relmq__notifier_send(const relmq__notifier *n, relmq__recipient to, const relmq__ticket *t, relmq_error *err)
{
	relmq__buf body = { 0 };
	bool accepted = false;
	compose(t, t->told[to] == RELMQ__TOLD_OPENED, n->settings->mysql.database, &body);
	if (body.failed)
		(void) relmq__fail_nomem(err);
	else
		accepted = to == RELMQ__TO_COMMAND ? run_command(n, &body, err) : post(n, &body, err);
	relmq__buf_free(&body);
	return accepted;
}

static relmq_code init_url(relmq__notifier *n, const relmq__alerts_settings *s, relmq_error *err)
{
	char server[RELMQ__HTTP_SERVER_SIZE];
	n->has_curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
	if (!n->has_curl)
		return relmq__fail_nomem(err);
	if (!relmq__http_server(s->url, server))
		return relmq__fail(
		    err, RELMQ_ECONFIG, RELMQ_F_FATAL, "alerts.url: not a valid address; check host and port");
	if (s->ca_file[0] != '\0' && access(s->ca_file, R_OK) != 0)
		return relmq__fail(
		    err, RELMQ_ECONFIG, RELMQ_F_FATAL, "alerts.ca_file: cannot read: %s", strerror(errno));
	return RELMQ_OK;
}

relmq_code relmq__notifier_init(relmq__notifier *n, const relmq__settings *s, relmq_error *err)
{
	const relmq__alerts_settings *a = &s->alerts;
	relmq_error why = RELMQ_ERROR_INIT;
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
