/* http/management.c - builds the address, logs in, and turns the answer into JSON or into one line. */
#include "http/management.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/loops.h"
#include "base/redact.h"
#include "base/shipped.h"
#include "http/diagnosis.h"
#include "settings/expiry.h"

enum {
	ANSWER_MAX_BYTES = 16 << 20,
	HTTP_OK = 200,
	HTTP_REDIRECT = 300,
	HTTP_BAD_REQUEST = 400,
	HTTP_FORBIDDEN = 403,
	HEADERS_TOO_LARGE = 431,
	HTTP_BAD_GATEWAY = 502,
	PAGES_MAX = 1000
};

#define RIGHT_URL                                                                                                   \
	"it must be the address of the broker's management page, such as http://HOST:15672, which needs the plugin" \
	" rabbitmq_management"

#define KEEP_SLASHES                                                                                                 \
	"let the proxy pass the path as it came: in nginx, write proxy_pass without a path, and give the broker the" \
	" prefix as management.path_prefix; in Apache, set AllowEncodedSlashes NoDecode and nocanon"

void relmq__management_open(relmq__management *m, const relmq__rabbitmq_settings *broker, int64_t deadline_ms)
{
	*m = (relmq__management){ .broker = broker, .deadline_ms = deadline_ms, .easy = relmq__http_new(&broker->tls) };
	relmq__login_rabbitmq(&m->login, broker);
	if (m->easy != NULL && !relmq__http2_is_sound())
		(void) RELMQ__HTTP_SET(m->easy, HTTP_VERSION, (long) CURL_HTTP_VERSION_1_1);
}

void relmq__management_close(relmq__management *m)
{
	relmq__login_end(&m->login);
	curl_easy_cleanup(m->easy);
}

static size_t on_body(const char *bytes, size_t size, size_t count, void *arg)
{
	relmq__buf *body = arg;
	relmq__buf_add(body, bytes, size * count);
	return body->failed ? 0 : size * count;
}

static void add_part(relmq__buf *url, const char *part)
{
	relmq__buf_adds(url, part != NULL ? "/" : "");
	for (; part != NULL && *part != '\0'; part++)
		relmq__buf_addf(url, isalnum((unsigned char) *part) ? "%c" : "%%%02X", (unsigned char) *part);
}

static bool set_login(const relmq__management *m)
{
	const char *password = m->login.password;
	if (!m->sends_basic && relmq__is_token(password))
		return RELMQ__HTTP_SET(m->easy, HTTPAUTH, (long) CURLAUTH_BEARER) &&
		    relmq__http_set_text(m->easy, CURLOPT_XOAUTH2_BEARER, password);

	return RELMQ__HTTP_SET(m->easy, HTTPAUTH, (long) CURLAUTH_BASIC) &&
	    relmq__http_set_text(m->easy, CURLOPT_USERNAME, m->broker->user) &&
	    relmq__http_set_text(m->easy, CURLOPT_PASSWORD, password);
}

/* The broker's password goes to the broker only, and through no proxy of the environment. */
static CURLcode perform_once(
    relmq__management *m, const char *method, const char *url, const char *put, relmq__buf *body, long *status)
{
	static char json[] = "Content-Type: application/json";
	static struct curl_slist headers = { json, NULL };
	CURL *easy = m->easy;

	int64_t left_ms = m->deadline_ms != 0 ? m->deadline_ms - relmq__now_ms() : m->broker->send_timeout_ms;
	if (left_ms <= 0)
		return CURLE_OPERATION_TIMEDOUT;

	relmq__buf_reset(body);
	bool ready = easy != NULL && RELMQ__HTTP_SET(easy, NOPROXY, "*") && RELMQ__HTTP_SET(easy, URL, url) &&
	    set_login(m) && RELMQ__HTTP_SET(easy, WRITEFUNCTION, on_body) && RELMQ__HTTP_SET(easy, WRITEDATA, body) &&
	    RELMQ__HTTP_SET(easy, TIMEOUT_MS, (long) left_ms) && RELMQ__HTTP_SET(easy, HTTPHEADER, &headers) &&
	    relmq__http_set_text(easy, CURLOPT_CUSTOMREQUEST, method) &&
	    (put != NULL ? RELMQ__HTTP_SET(easy, POSTFIELDS, put) : RELMQ__HTTP_SET(easy, HTTPGET, 1L));

	relmq__loop_wait_for_server(left_ms);
	CURLcode code = ready ? curl_easy_perform(easy) : CURLE_FAILED_INIT;
	relmq__loop_resume();
	return code == CURLE_OK ? curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, status) : code;
}

/* RabbitMQ refuses a login with 401. A proxy in front of it may refuse a scheme with one of the others. */
static bool may_refuse_scheme(long status)
{
	return status == RELMQ__HTTP_UNAUTHORIZED || status == HTTP_BAD_REQUEST || status == HTTP_FORBIDDEN;
}

/* Tries a refused token by the other scheme too: a broker may take only Bearer, and a proxy only Basic. If that does
 * not help, the first answer counts, because the second may only say that its scheme is off. */
static CURLcode perform(
    relmq__management *m, const char *method, const char *url, const char *put, relmq__buf *body, long *status)
{
	CURLcode sent = perform_once(m, method, url, put, body, status);
	if (sent != CURLE_OK || !may_refuse_scheme(*status) || !relmq__is_token(m->login.password))
		return sent;

	long second_status = 0;
	relmq__buf second_body = { .max = ANSWER_MAX_BYTES };
	m->sends_basic = !m->sends_basic;
	sent = perform_once(m, method, url, put, &second_body, &second_status);

	if (sent != CURLE_OK || may_refuse_scheme(second_status) || second_status == HEADERS_TOO_LARGE) {
		m->sends_basic = !m->sends_basic;
		relmq__buf_free(&second_body);
		return CURLE_OK;
	}

	relmq__buf_free(body);
	*body = second_body;
	*status = second_status;
	return CURLE_OK;
}

/* Explains a 401 that no password or tag of an account would mend. False: the 401 is of another kind. */
static bool explain_oauth(const relmq__management *m, const json_t *answer, relmq__error *err)
{
	char when[RELMQ__VALIDITY_SIZE];
	relmq__validity token = relmq__token_validity(m->login.password);

	if (relmq__is_invalid(token, 0))
		(void) relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_LIB, RELMQ__HTTP_UNAUTHORIZED,
		    "the management API refuses a token that %s: write a new one into rabbitmq.password_file",
		    relmq__validity_text(token, when));
	else if (relmq__is_token(m->login.password))
		(void) relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_LIB, RELMQ__HTTP_UNAUTHORIZED,
		    "the management API refuses the token (HTTP 401): it needs the scope tag:monitoring, and for setup"
		    " tag:policymaker too");
	else if (strstr(relmq__member_text(answer, "reason"), "basic auth disabled") != NULL)
		(void) relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_LIB, RELMQ__HTTP_UNAUTHORIZED,
		    "the management API takes no passwords (HTTP 401): put an OAuth 2 token into rabbitmq.password_file"
		    " (%s)",
		    relmq__shipped("docs/guides/CREDENTIALS.md").path);
	else
		return false;
	return true;
}

static relmq_code fail_unexpected(relmq__error *err)
{
	return relmq__fail(
	    err, RELMQ_EBROKER, 0, "rabbitmq.management_url does not answer like the management API; " RIGHT_URL);
}

static relmq_code fail_without_answer(relmq__management_request r, CURLcode code, relmq__error *err)
{
	char cause[RELMQ__DIAGNOSIS_SIZE];
	if (code == CURLE_WRITE_ERROR)
		return relmq__fail(
		    err, RELMQ_EBROKER, 0, "rabbitmq.management_url answers with more than 16 MiB of %s", r.resource);

	bool is_about_tls = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CONNECT_ERROR;
	return relmq__fail(err, RELMQ_EBROKER, RELMQ_F_RETRY, "no answer from rabbitmq.management_url: %s%s",
	    relmq__http_diagnose_failure(code, "rabbitmq.tls.ca_file", cause), is_about_tls ? "" : "; " RIGHT_URL);
}

/* The API's own refusal is JSON with "error" or "reason", or else empty. It never redirects a right URL, and has no
 * server behind it. */
static bool is_from_other_server(long status, const relmq__buf *body, const json_t *answer)
{
	if (status < HTTP_REDIRECT || status == HEADERS_TOO_LARGE)
		return false;
	if (json_object_get(answer, "error") != NULL || json_object_get(answer, "reason") != NULL)
		return false;
	return body->len > 0 || status < HTTP_BAD_REQUEST || status >= HTTP_BAD_GATEWAY;
}

static bool has_slash(relmq__management_request r)
{
	return (r.vhost != NULL && strchr(r.vhost, '/') != NULL) || (r.name != NULL && strchr(r.name, '/') != NULL);
}

/* Call before the handle sends another request. */
static relmq_code fail_by_other_server(
    relmq__management *m, relmq__management_request r, long status, const relmq__buf *body, relmq__error *err)
{
	char text[RELMQ__DIAGNOSIS_SIZE];
	const char *cause = relmq__http_diagnose_answer(m->easy, body->len > 0 ? body->data : "", text);

	if (cause == NULL && has_slash(r))
		cause = "the answer is that of a proxy or another server; check the URL's path, "
		        "and since a name has a /, " KEEP_SLASHES;
	if (cause == NULL)
		cause = "the answer is that of a proxy or another server; " RIGHT_URL;
	return relmq__fail(err, RELMQ_EBROKER, 0, "rabbitmq.management_url answers HTTP %ld: %s", status, cause);
}

static relmq_code check_response(relmq__management_request r, int status, const json_t *answer, relmq__error *err)
{
	char reason[RELMQ__REDACTED_MAX + 1];
	const char *said = json_string_value(json_object_get(answer, "reason"));
	(void) snprintf(reason, sizeof(reason), "%s", said != NULL ? said : "");

	if (status == HEADERS_TOO_LARGE)
		return relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_LIB, status,
		    "rabbitmq.management_url answers HTTP 431, so the token is too long for it: raise its"
		    " max_header_value_length (%s)",
		    relmq__shipped("docs/guides/CREDENTIALS.md").path);
	if (status >= HTTP_REDIRECT)
		return relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_LIB, status,
		    "rabbitmq.management_url answers HTTP %d for %s%s%s%s%s", status, r.resource,
		    r.name != NULL ? " " : "", r.name != NULL ? r.name : "", said != NULL ? ": " : "",
		    relmq__redact(reason));

	return r.put == NULL && !r.deletes && answer == NULL ? fail_unexpected(err) : RELMQ_OK;
}

/* Returns the length of management_url before the API's "/api". Hosting platforms hand out the URL with "/api" at its
 * end. That ending may also be the broker's path prefix, so a request for "whoami" decides. */
static size_t find_base(relmq__management *m)
{
	static const char api[] = "/api";
	const char *base = m->broker->management_url;
	size_t len = strlen(base);
	while (base[len - 1] == '/')
		len--;

	size_t shorter = len - strlen(api);
	if (strncmp(base + shorter, api, strlen(api)) != 0 || base[shorter - 1] == '/') /* as in http://api */
		return len;

	long status = 0;
	relmq__buf url = { 0 }, body = { .max = ANSWER_MAX_BYTES };
	relmq__buf_addf(&url, "%.*s/whoami", (int) len, base);
	CURLcode sent = url.failed ? CURLE_OUT_OF_MEMORY : perform(m, NULL, url.data, NULL, &body, &status);
	bool is_prefix = sent == CURLE_OK && status != HTTP_OK && status != RELMQ__HTTP_UNAUTHORIZED;

	relmq__buf_free(&url);
	relmq__buf_free(&body);
	return is_prefix ? len : shorter;
}

static void restart_login(relmq__management *m)
{
	relmq__login_end(&m->login);
	relmq__login_rabbitmq(&m->login, m->broker);
}

static void follow_password(relmq__management *m)
{
	char joined[PATH_MAX];
	const char *path = relmq__secret_path(m->broker->password_file, m->broker->credential, joined);
	if (relmq__file_changed(&m->password_file, path))
		restart_login(m);
}

static relmq_code send_request(relmq__management *m, relmq__management_request r, json_t **answer, relmq__error *err)
{
	long status = 0;
	relmq__buf url = { 0 }, body = { .max = ANSWER_MAX_BYTES };

	relmq__buf_addf(&url, "%.*s/api/%s", (int) m->base_len, m->broker->management_url, r.resource);
	add_part(&url, r.vhost);
	add_part(&url, r.name);
	if (r.below != NULL)
		relmq__buf_addf(&url, "/%s", r.below);
	if (r.query != NULL)
		relmq__buf_addf(&url, "?%s", r.query);

	char *put = json_dumps(r.put, JSON_COMPACT);
	const char *method = NULL;
	if (r.deletes)
		method = "DELETE";
	else if (r.put != NULL)
		method = "PUT";

	bool ready = !url.failed && (put != NULL || r.put == NULL);
	CURLcode sent = ready ? perform(m, method, url.data, put, &body, &status) : CURLE_OUT_OF_MEMORY;
	while (sent == CURLE_OK && status == RELMQ__HTTP_UNAUTHORIZED && relmq__login_next(&m->login))
		sent = perform(m, method, url.data, put, &body, &status);

	/* A 401 may only mean that this request needs another tag, so the next one begins with the newest password. */
	bool is_refused = sent == CURLE_OK && status == RELMQ__HTTP_UNAUTHORIZED;
	if (is_refused)
		restart_login(m);

	json_t *root = json_loadb(body.data, body.len, 0, NULL);
	relmq_code code = RELMQ_EBROKER;
	m->about_oauth = false;

	if (sent != CURLE_OK)
		code = fail_without_answer(r, sent, err);
	else if (is_from_other_server(status, &body, root))
		code = fail_by_other_server(m, r, status, &body, err);
	else if (is_refused && explain_oauth(m, root, err))
		m->about_oauth = true;
	else
		code = check_response(r, (int) status, root, err);

	m->has_answered |= code == RELMQ_OK;
	if (answer != NULL)
		*answer = code == RELMQ_OK ? json_incref(root) : NULL;

	json_decref(root);
	free(put);
	relmq__buf_free(&url);
	relmq__buf_free(&body);
	return code;
}

/* A proxy that decodes %2F changes what a request means, often without an error: for the policies of the virtual host
 * "/", the API then lists those of all virtual hosts. The API knows "whoami%2F" only if it arrives as "whoami/". */
static relmq_code check_slashes(relmq__management *m, relmq__error *err)
{
	relmq__error why = {};
	json_t *me = NULL;
	relmq_code code = send_request(m, (relmq__management_request){ .resource = "whoami%2F" }, &me, &why);
	bool decodes = json_object_get(me, "tags") != NULL;
	json_decref(me);

	if (decodes)
		return relmq__fail(err, RELMQ_EBROKER, 0,
		    "a proxy before rabbitmq.management_url turns %%2F into /, so the API would mistake a name with a /, "
		    "such as the virtual host \"/\"; " KEEP_SLASHES);
	if (code != RELMQ_OK && (why.flags & RELMQ_F_RETRY) != 0) {
		*err = why;
		return code;
	}

	/* After any other answer, the request itself will meet the same obstacle, and name it. */
	m->keeps_slashes = why.native == RELMQ__HTTP_NOT_FOUND;
	return RELMQ_OK;
}

/* The API answers a wrong path as it answers for a queue that is missing. "whoami" is never missing. */
static bool has_right_path(relmq__management *m)
{
	relmq__error why = {};
	json_t *me = NULL;
	relmq_code code = send_request(m, (relmq__management_request){ .resource = "whoami" }, &me, &why);

	json_decref(me);
	return code == RELMQ_OK || why.native != RELMQ__HTTP_NOT_FOUND;
}

relmq_code relmq__management_ask(relmq__management *m, relmq__management_request r, json_t **answer, relmq__error *err)
{
	if (answer != NULL)
		*answer = NULL;

	follow_password(m);
	if (m->base_len == 0)
		m->base_len = find_base(m);

	relmq_code code = has_slash(r) && !m->keeps_slashes ? check_slashes(m, err) : RELMQ_OK;
	if (code != RELMQ_OK)
		return code;

	code = send_request(m, r, answer, err);
	bool may_be_wrong_path = code != RELMQ_OK && err->native == RELMQ__HTTP_NOT_FOUND && !m->has_answered;
	if (!may_be_wrong_path || has_right_path(m))
		return code;

	return relmq__fail(err, RELMQ_EBROKER, 0,
	    "rabbitmq.management_url answers HTTP 404: the API is not under this path; write the address of the "
	    "management page itself, and give the broker a prefix that a proxy passes on as management.path_prefix");
}

static relmq_code read_page(
    relmq__management *m, relmq__management_request r, json_t **list, json_int_t *pages, relmq__error *err)
{
	json_t *answer = NULL;
	relmq_code code = relmq__management_ask(m, r, &answer, err);
	json_t *items = json_is_object(answer) ? json_object_get(answer, "items") : answer; /* a page, or all */

	if (code == RELMQ_OK && !json_is_array(items))
		code = fail_unexpected(err);
	for (size_t i = 0; code == RELMQ_OK && i < json_array_size(items); i++)
		if (!json_is_string(json_object_get(json_array_get(items, i), "name")))
			code = fail_unexpected(err);

	*pages = json_integer_value(json_object_get(answer, "page_count"));
	*list = code == RELMQ_OK ? json_incref(items) : NULL;
	json_decref(answer);
	return code;
}

/* Fails if any page fails: a caller would take a part of the list for the whole. */
relmq_code relmq__management_list(relmq__management *m, relmq__management_request r, json_t **list, relmq__error *err)
{
	json_int_t pages = 0;
	relmq__buf query = { 0 };
	const char *given = r.query != NULL ? r.query : "";
	relmq_code code = RELMQ_OK;

	*list = json_array();
	for (int page = 1; code == RELMQ_OK && (page == 1 || page <= pages); page++) {
		json_t *items = NULL;
		relmq__buf_reset(&query);
		relmq__buf_addf(&query, "%s&page=%d", given, page);
		if (r.in_pages || page > 1)
			r.query = query.data;

		code = pages > PAGES_MAX ? fail_unexpected(err) : read_page(m, r, &items, &pages, err);
		if (code == RELMQ_OK && (query.failed || json_array_extend(*list, items) != 0))
			code = relmq__fail_nomem(err);
		json_decref(items);
	}
	relmq__buf_free(&query);

	if (code != RELMQ_OK) {
		json_decref(*list);
		*list = NULL;
	}
	return code;
}

/* Appends a URL-encoded regular expression that matches `name`. Brokers differ in how they decode a pattern, so a
 * wildcard stands for each character but ASCII's letters and digits. A broker may count bytes or characters. */
static void add_pattern(relmq__buf *query, const char *name)
{
	while (*name != '\0') {
		size_t len = 0;
		while ((name[len] & 0x80) != 0)
			len++;

		if (len > 0)
			relmq__buf_addf(query, ".%%7B%zu%%2C%zu%%7D", (len + 3) / 4, len);
		else
			relmq__buf_add(query, isalnum((unsigned char) *name) ? name : ".", 1);
		name += len > 0 ? len : 1;
	}
}

relmq_code relmq__management_ladder(relmq__management *m, const char *work_queue, json_t **queues, relmq__error *err)
{
	relmq__buf query = { 0 };
	relmq__buf_addf(
	    &query, "disable_stats=true&sort=name&page_size=%d", (int) RELMQ_FAIL_NUMBER("management.page_size", 500));

	if (work_queue != NULL) {
		relmq__buf_adds(&query, "&use_regex=true&name=%5E");
		add_pattern(&query, work_queue);
		relmq__buf_adds(&query, "(.retry.%7C.parked%7C.p%5B0-9%5D%7C%24)");
	}

	relmq__management_request r = { "queues", m->broker->vhost, .query = query.data, .in_pages = true };
	*queues = NULL;
	relmq_code code = query.failed ? relmq__fail_nomem(err) : relmq__management_list(m, r, queues, err);
	relmq__buf_free(&query);
	return code;
}

relmq_code relmq__management_bindings(relmq__management *m, const char *queue, json_t **bindings, relmq__error *err)
{
	relmq__management_request r = { "queues", m->broker->vhost, queue, .below = "bindings" };
	relmq_code code = relmq__management_ask(m, r, bindings, err);
	if (code != RELMQ_OK || json_is_array(*bindings))
		return code;
	json_decref(*bindings);
	*bindings = NULL;
	return fail_unexpected(err);
}

static bool has_text(const json_t *object, const char *name, const char *wanted)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text != NULL && strcmp(text, wanted) == 0;
}

bool relmq__management_binds(const json_t *bindings, const char *exchange, const char *routing_key)
{
	for (size_t i = 0; i < json_array_size(bindings); i++) {
		const json_t *b = json_array_get(bindings, i);
		if (has_text(b, "source", exchange) && has_text(b, "routing_key", routing_key) &&
		    json_object_size(json_object_get(b, "arguments")) == 0)
			return true;
	}
	return false;
}

relmq_code relmq__management_exchange_type(
    relmq__management *m, const char *exchange, char type[RELMQ__EXCHANGE_TYPE_SIZE], relmq__error *err)
{
	json_t *answer = NULL;
	relmq__management_request r = { "exchanges", m->broker->vhost, exchange, .query = "disable_stats=true" };
	relmq_code code = relmq__management_ask(m, r, &answer, err);
	const char *text = json_string_value(json_object_get(answer, "type"));
	(void) snprintf(type, RELMQ__EXCHANGE_TYPE_SIZE, "%s", text != NULL ? text : "");
	json_decref(answer);
	return code == RELMQ_OK && type[0] == '\0' ? fail_unexpected(err) : code;
}

json_t *relmq__management_find(const json_t *list, const char *name)
{
	for (size_t i = 0; name != NULL && i < json_array_size(list); i++) {
		const char *its = json_string_value(json_object_get(json_array_get(list, i), "name"));
		if (its != NULL && strcmp(its, name) == 0)
			return json_array_get(list, i);
	}
	return NULL;
}

const char *relmq__member_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text != NULL ? text : "";
}
