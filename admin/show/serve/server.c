/* admin/show/serve/server.c - the callbacks of libmicrohttpd: the guards in their order, and the answer. */
#include "admin/show/serve/server.h"

#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/audit/services/answer.h"
#include "base/clock.h"
#include "base/error.h"

/* Login proxies add cookies and tokens to the headers. libmicrohttpd copies the cookies, and closes without an answer
 * if the connection's memory runs out, so CONNECTION_BYTES is several times HEADERS_MAX_BYTES. */
enum : size_t { ANSWER_MAX_BYTES = 16 << 20, HEADERS_MAX_BYTES = 128 << 10, CONNECTION_BYTES = 512 << 10 };

#define POLICY                                                                                              \
	"default-src 'none'; style-src 'self'; img-src 'self' data:; form-action 'self'; base-uri 'none'; " \
	"frame-ancestors 'none'"

static const char plain_text[] = "text/plain; charset=utf-8";

/* A request from its headers to its answer. */
typedef struct visit {
	relmq__web *web;
	struct MHD_Connection *connection;
	relmq__web_request request;
	relmq__buf posted;
	char cookie[128]; /* the value of Set-Cookie; "": none */
} visit;

void relmq__web_request_refuse(relmq__web_request *request, unsigned status, const char *line)
{
	request->status = status;
	request->type = plain_text;
	relmq__buf_reset(&request->body);
	relmq__buf_addf(&request->body, "%s\n", line);
}

static int socket_of(struct MHD_Connection *connection)
{
	return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

static enum MHD_Result keep_if_named(void *field, enum MHD_ValueKind kind, const char *name, const char *value)
{
	(void) kind;
	relmq__field *f = field;
	if (strcasecmp(name, f->name) == 0)
		f->value = value;
	return MHD_YES;
}

/* The last header of that name, because a proxy adds its own after the client's. */
static const char *header(const visit *v, const char *name)
{
	relmq__field found = { .name = name };
	(void) MHD_get_connection_values(v->connection, MHD_HEADER_KIND, keep_if_named, &found);
	return found.value;
}

/* --- the guards ------------------------------------------------------------------------------ */

static bool refuse(visit *v, unsigned status, const char *line)
{
	relmq__web_request_refuse(&v->request, status, line);
	return false;
}

static relmq__guess guess_of(const visit *v, const char *sent, bool right)
{
	relmq__guess guess = { .right = right };
	relmq__access_source(socket_of(v->connection), header(v, "X-Forwarded-For"), guess.source);

	if (!right) {
		relmq__token signature = relmq__access_sign(v->web->settings, sent, "guess");
		signature.text[2 * sizeof(guess.digest)] = '\0';
		guess.digest = strtoull(signature.text, NULL, 16);
	}
	return guess;
}

/* May this client try a password now? A browser that has once sent the right password gets a cookie. Its tries are then
 * counted apart, so another client at the same address cannot use them up. The cookie does not replace the password.
 * Cookies ignore ports, so each installation gives the cookie its own name. */
static bool may_try(visit *v, const char *sent, bool right)
{
	const relmq__settings *s = v->web->settings;
	relmq__guess guess = guess_of(v, sent, right);
	char name[16];

	(void) snprintf(name, sizeof(name), "relmq-%.8s", relmq__access_sign(s, "", "name").text);
	const char *cookie = MHD_lookup_connection_value(v->connection, MHD_COOKIE_KIND, name);
	guess.has_cookie = relmq__access_signed(s, "", "cookie", cookie);
	if (guess.has_cookie) {
		size_t len = strlen(guess.source);
		(void) snprintf(guess.source + len, sizeof(guess.source) - len, " (with a cookie)");
	}

	bool admitted = relmq__guesses_admit(&v->web->guesses, &guess, relmq__now_ms());
	if (admitted && right && !guess.has_cookie)
		(void) snprintf(v->cookie, sizeof(v->cookie), "%s=%s; Max-Age=31536000; HttpOnly; SameSite=Lax", name,
		    relmq__access_sign(s, "", "cookie").text);
	return admitted;
}

static bool logs_in(visit *v)
{
	const relmq__serve_settings *s = &v->web->settings->serve;
	const char *login = header(v, "Authorization");
	char *user = v->request.user;

	if (!relmq__access_has_password(s))
		return refuse(v, MHD_HTTP_FORBIDDEN,
		    "relmq has no password, so it answers only /metrics and /health: write a password into a file, name"
		    " that file in serve.password_file, and restart relmq");

	bool right = relmq__access_password(s, login, user);
	const char *sent = relmq__access_login(login, "Basic ");
	if (sent != NULL && !may_try(v, sent, right))
		return refuse(v, MHD_HTTP_TOO_MANY_REQUESTS, "too many wrong passwords: wait 5 s");
	if (!right)
		return refuse(v, MHD_HTTP_UNAUTHORIZED, "log in with any user name and the password of relmq serve");

	if (s->user_header[0] != '\0') {
		const char *named = header(v, s->user_header);
		(void) snprintf(user, RELMQ__USER_SIZE, "%s", named != NULL ? named : "");
	} else if (user[0] == '\0') {
		(void) snprintf(user, RELMQ__USER_SIZE, "anonymous");
	}
	return true;
}

/* A wrong secret gets 403, because 401 asks for the page's password. */
static bool knows_secret(visit *v)
{
	const relmq__serve_settings *s = &v->web->settings->serve;
	const char *login = header(v, "Authorization");
	if (s->secret[0] == '\0')
		return refuse(v, MHD_HTTP_FORBIDDEN, "this relmq serve answers no services: set its serve.secret_file");

	bool right = relmq__access_secret(s, login);
	const char *sent = relmq__access_login(login, "Bearer ");
	if (sent != NULL) {
		const relmq__guess guess = guess_of(v, sent, right);
		if (!relmq__guesses_admit(&v->web->secret_guesses, &guess, relmq__now_ms()))
			return refuse(v, MHD_HTTP_TOO_MANY_REQUESTS, "too many wrong secrets: wait 5 s");
	}

	if (!right)
		return refuse(v, MHD_HTTP_FORBIDDEN, "wrong secret: send the one of this service's serve.secret_file");
	return true;
}

static bool comes_through_proxy(const visit *v)
{
	static const char *const signs[] = { "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP",
		"Forwarded", "Via" };
	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		if (header(v, signs[i]) != NULL)
			return true;
	return false;
}

/* Metrics and the health check show no message. So the programs of this machine read them without a password, and what
 * they send as one is not looked at. The client of a proxy on loopback is no such program. */
static bool may_monitor(visit *v)
{
	const relmq__serve_settings *s = &v->web->settings->serve;
	bool is_local = v->web->on_loopback && !comes_through_proxy(v) &&
	    relmq__access_host_is_local(socket_of(v->connection), header(v, "Host"));
	if (is_local || !relmq__access_has_password(s))
		return true;

	bool sends_secret = s->secret[0] != '\0' && relmq__access_login(header(v, "Authorization"), "Bearer ") != NULL;
	return sends_secret ? knows_secret(v) : logs_in(v);
}

static bool may_post(visit *v)
{
	static const char form_type[] = "application/x-www-form-urlencoded";
	const relmq__serve_settings *s = &v->web->settings->serve;
	const char *type = header(v, "Content-Type"), *length = header(v, "Content-Length");

	if (!relmq__access_origin(s, header(v, "Sec-Fetch-Site"), header(v, "Origin"), header(v, "Host")))
		return refuse(v, MHD_HTTP_FORBIDDEN,
		    "the form comes from another site; behind a proxy, add the proxy's name and port to serve.names");
	if (v->request.user[0] == '\0')
		return refuse(v, MHD_HTTP_FORBIDDEN, "the header of serve.user_header is missing: log in at the proxy");
	if (type == NULL || strncasecmp(type, form_type, strlen(form_type)) != 0)
		return refuse(v, MHD_HTTP_UNSUPPORTED_MEDIA_TYPE, "only the page's own forms are accepted");
	if (length != NULL && strtoull(length, NULL, 10) > RELMQ__FORM_BYTES)
		return refuse(v, MHD_HTTP_CONTENT_TOO_LARGE, "the form is larger than 2 MiB: use the command");

	return true;
}

/* Decides by the headers, so no byte of a refused request's body is kept. */
static bool is_accepted(visit *v, const char *method)
{
	const relmq__serve_settings *s = &v->web->settings->serve;
	if (MHD_get_connection_info(v->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size >
	    HEADERS_MAX_BYTES)
		return refuse(v, MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE,
		    "the headers are larger than 128 KiB: let the proxy drop its cookies");
	if (!relmq__access_host(s, socket_of(v->connection), header(v, "Host")))
		return refuse(v, MHD_HTTP_FORBIDDEN, "unknown host name: add the name to serve.names");

	const char *path = v->request.path;
	if (strncmp(path, RELMQ__SERVICE_ROUTES, strlen(RELMQ__SERVICE_ROUTES)) == 0) {
		if (!knows_secret(v))
			return false;
		v->request.of_service = true;
		return v->request.post || strcmp(method, "GET") == 0 ||
		    refuse(v, MHD_HTTP_BAD_REQUEST, "use GET or POST");
	}

	bool reads = strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
	if (reads && (strcmp(path, "/metrics") == 0 || strcmp(path, "/health") == 0))
		return may_monitor(v);

	if (!logs_in(v))
		return false;
	if (v->request.post && s->actions)
		return may_post(v);
	return reads ||
	    refuse(
	        v, MHD_HTTP_METHOD_NOT_ALLOWED, s->actions ? "use GET or POST" : "relmq serve is read-only: use GET");
}

/* --- the answer ------------------------------------------------------------------------------ */

static enum MHD_Result add_field(
    void *form, enum MHD_ValueKind kind, const char *name, size_t name_len, const char *value, size_t len)
{
	(void) kind;
	(void) name_len;
	relmq__form_add(form, name, value, len);
	return MHD_YES;
}

static void build_answer(visit *v)
{
	relmq__web_request *r = &v->request;
	if (r->post)
		relmq__form_parse(&r->form, v->posted.data);
	else
		(void) MHD_get_connection_values_n(v->connection, MHD_GET_ARGUMENT_KIND, add_field, &r->form);

	if (r->form.too_many)
		relmq__web_request_refuse(r, MHD_HTTP_CONTENT_TOO_LARGE, "the form has too many fields: choose fewer");
	else
		v->web->route(v->web->arg, r);

	if (r->body.failed)
		relmq__web_request_refuse(
		    r, MHD_HTTP_INTERNAL_SERVER_ERROR, "the answer is too large: use relmq status");
}

static enum MHD_Result add_headers(const visit *v, struct MHD_Response *response)
{
	const relmq__web_request *r = &v->request;
	const bool actions = v->web->settings->serve.actions;
	const struct {
		bool wanted;
		const char *name, *value;
	} headers[] = {
		{ true, "Content-Type", r->type },
		{ true, "Content-Security-Policy",
		    r->live ? POLICY "; script-src 'self'; connect-src 'self'" : POLICY },
		{ true, "Cross-Origin-Resource-Policy", "same-origin" },
		{ true, "X-Content-Type-Options", "nosniff" },
		/* With no-referrer, a browser posts the page's own forms with "Origin: null". */
		{ true, "Referrer-Policy", actions ? "same-origin" : "no-referrer" },
		{ true, "Cache-Control", "no-store" },
		{ true, "Connection", "close" },
		{ v->cookie[0] != '\0', "Set-Cookie", v->cookie },
		{ r->refresh, "Refresh", "2" },
		{ r->status == MHD_HTTP_SEE_OTHER, "Location", r->location },
		{ r->status == MHD_HTTP_UNAUTHORIZED, "WWW-Authenticate", "Basic realm=\"relmq\", charset=\"UTF-8\"" },
		{ r->status == MHD_HTTP_METHOD_NOT_ALLOWED, "Allow", actions ? "GET, HEAD, POST" : "GET, HEAD" },
		{ r->status == MHD_HTTP_TOO_MANY_REQUESTS, "Retry-After", "5" },
	};

	enum MHD_Result result = MHD_YES;
	for (size_t i = 0; result == MHD_YES && i < sizeof(headers) / sizeof(headers[0]); i++)
		if (headers[i].wanted)
			result = MHD_add_response_header(response, headers[i].name, headers[i].value);
	return result;
}

static enum MHD_Result answer(visit *v, bool accepted)
{
	relmq__web_request *r = &v->request;
	relmq__client *client =
	    MHD_get_connection_info(v->connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;

	relmq__clients_move(&v->web->clients, client, RELMQ__CLIENT_WAITING);
	if (accepted)
		build_answer(v);
	relmq__clients_move(&v->web->clients, client, RELMQ__CLIENT_READING);

	struct MHD_Response *response =
	    MHD_create_response_from_buffer(r->body.len, r->body.data, MHD_RESPMEM_MUST_FREE);
	if (response == NULL)
		return MHD_NO;
	r->body = (relmq__buf){ 0 };

	enum MHD_Result result = add_headers(v, response);
	if (result == MHD_YES)
		result = MHD_queue_response(v->connection, r->status, response);
	MHD_destroy_response(response);
	return result;
}

/* Called when the headers have come. For an accepted POST, called again with each part of the body, and at its end. */
static enum MHD_Result on_request(void *web, struct MHD_Connection *connection, const char *path, const char *method,
    const char *version, const char *upload, size_t *upload_len, void **state)
{
	(void) version;
	visit *v = *state;
	if (v != NULL && *upload_len == 0)
		return answer(v, true);

	if (v != NULL) {
		relmq__buf_add(&v->posted, upload, *upload_len);
		*upload_len = 0;
		return v->posted.failed ? MHD_NO : MHD_YES;
	}

	v = malloc(sizeof(*v));
	*state = v;
	if (v == NULL)
		return MHD_NO;
	*v = (visit){ web, connection, .posted.max = RELMQ__FORM_BYTES + 1,
		.request = { path, strcmp(method, "POST") == 0, .status = MHD_HTTP_OK, .type = plain_text,
		    .body.max = ANSWER_MAX_BYTES } };

	bool accepted = is_accepted(v, method);
	return accepted && v->request.post ? MHD_YES : answer(v, accepted);
}

static void on_request_end(
    void *web, struct MHD_Connection *connection, void **state, enum MHD_RequestTerminationCode how)
{
	(void) web;
	(void) connection;
	(void) how;

	visit *v = *state;
	if (v != NULL) {
		relmq__buf_free(&v->posted);
		relmq__buf_free(&v->request.body);
	}
	free(v);
}

static void on_connection(
    void *arg, struct MHD_Connection *connection, void **client, enum MHD_ConnectionNotificationCode event)
{
	relmq__web *web = arg;
	if (event == MHD_CONNECTION_NOTIFY_STARTED)
		*client = relmq__clients_add(&web->clients, socket_of(connection));
	else
		relmq__clients_move(&web->clients, *client, RELMQ__CLIENT_NONE);
}

relmq_code relmq__web_start(relmq__web *web, relmq__error *err)
{
	int fd = -1;
	relmq_code code = relmq__access_listen(&web->settings->serve, &fd, web->where, err);
	if (code != RELMQ_OK)
		return code;

	web->on_loopback = relmq__access_is_loopback(fd);
	(void) pthread_mutex_init(&web->clients.lock, NULL);
	relmq__guesses_init(&web->guesses, "password");
	relmq__guesses_init(&web->secret_guesses, "secret");

	web->daemon = MHD_start_daemon(MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC, 0,
	    NULL, NULL, on_request, web, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
	    (unsigned) RELMQ__CLIENTS_MAX, MHD_OPTION_NOTIFY_CONNECTION, on_connection, web,
	    MHD_OPTION_NOTIFY_COMPLETED, on_request_end, web, MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_BYTES,
	    MHD_OPTION_END);
	if (web->daemon == NULL)
		return relmq__fail(err, RELMQ_EINTERNAL, 0,
		    "cannot start the HTTP server on %s: check the limits for threads and open files", web->where);
	return RELMQ_OK;
}

void relmq__web_tick(relmq__web *web)
{
	relmq__clients_expire(&web->clients, web->settings->serve.timeout_ms);
	relmq__repeats_tick(&web->guesses.log);
	relmq__repeats_tick(&web->secret_guesses.log);
}

void relmq__web_stop(relmq__web *web)
{
	if (web->daemon == NULL)
		return;

	MHD_stop_daemon(web->daemon);
	web->daemon = NULL;
	relmq__repeats_end(&web->guesses.log);
	relmq__repeats_end(&web->secret_guesses.log);
}
