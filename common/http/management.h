/* http/management.h - requests to RabbitMQ's management API at `management_url`, with the broker's account and TLS
 * files. A password that is an OAuth 2 token goes as a Bearer token. One thread owns a client. */
#ifndef RELMQ_HTTP_MANAGEMENT_H
#define RELMQ_HTTP_MANAGEMENT_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "http/client.h"
#include "settings/login.h"
#include "settings/renewed.h"

enum { RELMQ__HTTP_UNAUTHORIZED = 401, RELMQ__HTTP_NOT_FOUND = 404 };
enum { RELMQ__EXCHANGE_TYPE_SIZE = 64 };
/* The broker reads all queues to list any. So from this many ladders on, one list of all queues is cheaper. */
enum { RELMQ__LADDERS_MANY = 20 };

typedef struct relmq__management {
	const relmq__rabbitmq_settings *broker;
	int64_t deadline_ms; /* of all requests; 0: each may take rabbitmq.send_timeout */
	size_t base_len;     /* of the part of management_url before /api; 0: not known yet */
	CURL *easy;
	relmq__login login;
	bool sends_basic;   /* a token too goes by the scheme Basic, because only that has worked */
	bool about_oauth;   /* the last 401 concerns a token or the lack of one, and its error says what to do */
	bool has_answered;  /* the API itself has answered a request, so management_url has the right path */
	bool keeps_slashes; /* no proxy turns %2F into a slash */
	relmq__file_version password_file;
} relmq__management;

typedef struct relmq__management_request {
	const char *resource;     /* such as "policies" */
	const char *vhost, *name; /* the further parts of the path, or NULL */
	const char *query;        /* encoded already, or NULL */
	const json_t *put;        /* NULL: GET */
	bool deletes;
	bool in_pages;     /* the answer is a list, and `query` has a page_size */
	const char *below; /* the rest of the path, encoded already; or NULL */
} relmq__management_request;

/** Prepares the client. Sends nothing, and cannot fail. */
void relmq__management_open(relmq__management *m, const relmq__rabbitmq_settings *broker, int64_t deadline_ms);
void relmq__management_close(relmq__management *m);

/** Sends one request. The caller frees `*answer`, which is NULL after a failure. Pass NULL as `answer` for a PUT or
 *  DELETE. `err` is required.
 *  @retval RELMQ_EBROKER `native` is the HTTP status of the API's own answer; or 0, as for that of a proxy. So 404
 *  means that the thing is missing, and never that the URL is wrong. */
[[nodiscard]] relmq_code relmq__management_ask(
    relmq__management *m, relmq__management_request r, json_t **answer, relmq__error *err);
/** Like relmq__management_ask(), for an array of objects that have a `name`. Fetches all pages. */
[[nodiscard]] relmq_code relmq__management_list(
    relmq__management *m, relmq__management_request r, json_t **list, relmq__error *err);
/** Lists a work queue and its ladder, and perhaps other queues, as an array. Asks without statistics, because only then
 *  does an entry always have its queue's policy. With `work_queue` NULL, lists all queues of the virtual host. */
[[nodiscard]] relmq_code relmq__management_ladder(
    relmq__management *m, const char *work_queue, json_t **queues, relmq__error *err);
/** Lists the bindings of a queue, as an array. A queue that is missing has none. */
[[nodiscard]] relmq_code relmq__management_bindings(
    relmq__management *m, const char *queue, json_t **bindings, relmq__error *err);
/** Does the array from relmq__management_bindings() have this binding, without arguments? */
bool relmq__management_binds(const json_t *bindings, const char *exchange, const char *routing_key);
[[nodiscard]] relmq_code relmq__management_exchange_type(
    relmq__management *m, const char *exchange, char type[RELMQ__EXCHANGE_TYPE_SIZE], relmq__error *err);
/** The entry of an array that has this `name`, or NULL. */
json_t *relmq__management_find(const json_t *list, const char *name);

/** The object's member if it is a string, else "". */
const char *relmq__member_text(const json_t *object, const char *name);

#endif
