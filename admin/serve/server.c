/* admin/serve/server.c - the callbacks of libmicrohttpd, and the security headers of each answer. */
#include "admin/serve/server.h"

#include <microhttpd.h>
#include <string.h>

#include "base/error.h"

enum { ANSWER_MAX_BYTES = 16 << 20 };

static const char plain_text[] = "text/plain; charset=utf-8";

static const struct {
	unsigned status; /* 0: every answer */
	const char *name, *value;
} headers[] = {
	{ 0, "Content-Security-Policy",
	    "default-src 'none'; style-src 'self'; img-src 'self' data:; form-action 'self'; base-uri 'none'; "
	    "frame-ancestors 'none'" },
	{ 0, "Cross-Origin-Resource-Policy", "same-origin" },
	{ 0, "X-Content-Type-Options", "nosniff" },
	{ 0, "Referrer-Policy", "no-referrer" },
	{ 0, "Cache-Control", "no-store" },
	{ 0, "Connection", "close" },
	{ MHD_HTTP_UNAUTHORIZED, "WWW-Authenticate", "Basic realm=\"relmq\", charset=\"UTF-8\"" },
	{ MHD_HTTP_METHOD_NOT_ALLOWED, "Allow", "GET, HEAD" },
};

const char *relmq__request_parameter(const relmq__request *request, const char *name)
{
	const char *value = NULL;
	size_t len = 0;
	(void) MHD_lookup_connection_value_n(
	    request->connection, MHD_GET_ARGUMENT_KIND, name, strlen(name), &value, &len);
	return len > 0 && strlen(value) == len ? value : NULL;
}

void relmq__request_refuse(relmq__request *request, unsigned status, const char *line)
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

static const char *header(const relmq__request *r, const char *name)
{
	return MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, name);
}

static void build_answer(const relmq__web *web, relmq__request *r, const char *method)
{
	if (!relmq__access_host(web->settings, socket_of(r->connection), header(r, "Host")))
		relmq__request_refuse(r, MHD_HTTP_FORBIDDEN, "unknown host name: add the name to serve.names");
	else if (!relmq__access_password(web->settings, header(r, "Authorization")))
		relmq__request_refuse(
		    r, MHD_HTTP_UNAUTHORIZED, "log in with any user name and the password of relmq serve");
	else if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		relmq__request_refuse(r, MHD_HTTP_METHOD_NOT_ALLOWED, "relmq serve is read-only: use GET");
	else
		web->route(web->arg, r);
	if (r->body.failed)
		relmq__request_refuse(r, MHD_HTTP_INTERNAL_SERVER_ERROR, "the answer is too large: use relmq status");
}

/* Takes the body. */
static enum MHD_Result send_answer(relmq__request *r)
{
	struct MHD_Response *response =
	    MHD_create_response_from_buffer(r->body.len, r->body.data, MHD_RESPMEM_MUST_FREE);
	if (response == NULL) {
		relmq__buf_free(&r->body);
		return MHD_NO;
	}
	enum MHD_Result result = MHD_add_response_header(response, "Content-Type", r->type);
	for (size_t i = 0; result == MHD_YES && i < sizeof(headers) / sizeof(headers[0]); i++)
		if (headers[i].status == 0 || headers[i].status == r->status)
			result = MHD_add_response_header(response, headers[i].name, headers[i].value);
	if (result == MHD_YES)
		result = MHD_queue_response(r->connection, r->status, response);
	MHD_destroy_response(response);
	return result;
}

/* Answers as soon as the headers have come, so the body of a request is never read. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path, const char *method,
    const char *version, const char *upload, size_t *upload_len, void **state)
{
	(void) version;
	(void) upload;
	(void) state;
	*upload_len = 0;
	relmq__web *web = arg;
	relmq__client *client = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
	relmq__request request = { path, connection, MHD_HTTP_OK, plain_text, { .max = ANSWER_MAX_BYTES } };
	relmq__clients_move(&web->clients, client, RELMQ__CLIENT_WAITING);
	build_answer(web, &request, method);
	relmq__clients_move(&web->clients, client, RELMQ__CLIENT_READING);
	return send_answer(&request);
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

relmq_code relmq__web_start(relmq__web *web, relmq_error *err)
{
	int fd = -1;
	relmq_code code = relmq__access_listen(web->settings, &fd, web->where, err);
	if (code != RELMQ_OK)
		return code;
	(void) pthread_mutex_init(&web->clients.lock, NULL);
	web->daemon = MHD_start_daemon(MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC, 0,
	    NULL, NULL, on_request, web, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
	    (unsigned) RELMQ__CLIENTS_MAX, MHD_OPTION_NOTIFY_CONNECTION, on_connection, web, MHD_OPTION_END);
	if (web->daemon == NULL)
		return relmq__fail(err, RELMQ_EINTERNAL, 0,
		    "cannot start the HTTP server on %s: check the limits for threads and open files", web->where);
	return RELMQ_OK;
}

void relmq__web_tick(relmq__web *web)
{
	relmq__clients_expire(&web->clients, web->settings->timeout_ms);
}

void relmq__web_stop(relmq__web *web)
{
	if (web->daemon != NULL)
		MHD_stop_daemon(web->daemon);
	web->daemon = NULL;
}
