/* admin/problems/policies.c - asks about each queue in one request, because the list of queues is costly on a large
 * broker. But that answer has the policy only from the queue's statistics, which a new queue lacks, and every queue
 * while the broker's metrics collector is off. The list, asked without statistics, has the policy always. */
#include "admin/problems/policies.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/loops.h"
#include "http/client.h"
#include "records/ladder_names.h"
#include "settings/login.h"

enum { ANSWER_MAX_BYTES = 1 << 20, HTTP_OK = 200, HTTP_UNAUTHORIZED = 401, HTTP_NOT_FOUND = 404 };

typedef struct client {
	CURL *easy;
	const relmq__rabbitmq_settings *broker;
	relmq__login login;
	const char *work_queue;
	int64_t deadline_ms;
	relmq__buf answer;
	json_t *listed; /* the queues whose names begin with the work queue's; NULL: not asked */
	relmq__policy_check *out;
} client;

#define CONCLUDE(c, result, ...) \
	((c)->out->state = (result), (void) snprintf((c)->out->text, sizeof((c)->out->text), __VA_ARGS__))

static size_t on_body(const char *bytes, size_t size, size_t count, void *arg)
{
	relmq__buf *answer = arg;
	relmq__buf_add(answer, bytes, size * count);
	return answer->failed ? 0 : size * count;
}

/* The broker's password goes to the broker only, and through no proxy of the environment. */
static bool set_up(client *c)
{
	CURL *easy = c->easy;
	return easy != NULL && RELMQ__HTTP_SET(easy, NOPROXY, "*") &&
	    relmq__http_set_text(easy, CURLOPT_USERNAME, c->broker->user) &&
	    relmq__http_set_text(easy, CURLOPT_PASSWORD, c->login.password) &&
	    RELMQ__HTTP_SET(easy, WRITEFUNCTION, on_body) && RELMQ__HTTP_SET(easy, WRITEDATA, &c->answer);
}

static void add_escaped(const client *c, relmq__buf *url, const char *before, const char *name)
{
	char *escaped = curl_easy_escape(c->easy, name, 0);
	if (escaped != NULL)
		relmq__buf_addf(url, "%s%s", before, escaped);
	else
		url->failed = true;
	curl_free(escaped);
}

/* Brokers differ in how they decode a pattern, so a wildcard stands for all but letters and digits. */
static void add_filter(const client *c, relmq__buf *url)
{
	relmq__buf pattern = { 0 };
	relmq__buf_adds(&pattern, "^");
	for (const char *at = c->work_queue; *at != '\0' && (*at & 0x80) == 0; at++)
		relmq__buf_add(&pattern, isalnum((unsigned char) *at) ? at : ".", 1);
	url->failed = url->failed || pattern.failed;
	if (!pattern.failed)
		add_escaped(c, url, "?disable_stats=true&page=1&page_size=500&use_regex=true&name=", pattern.data);
	relmq__buf_free(&pattern);
}

/* A NULL `queue` asks for the list. */
static CURLcode request(client *c, const char *queue, long *status)
{
	int64_t left_ms = c->deadline_ms - relmq__now_ms();
	if (left_ms <= 0)
		return CURLE_OPERATION_TIMEDOUT;
	relmq__buf url = { 0 };
	const char *base = c->broker->management_url;
	size_t len = strlen(base);
	relmq__buf_add(&url, base, base[len - 1] == '/' ? len - 1 : len);
	relmq__buf_adds(&url, "/api/queues");
	add_escaped(c, &url, "/", c->broker->vhost);
	if (queue != NULL)
		add_escaped(c, &url, "/", queue);
	else
		add_filter(c, &url);
	relmq__buf_addf(&url, "%ccolumns=name,policy", queue != NULL ? '?' : '&');
	relmq__buf_reset(&c->answer);
	bool ready = !url.failed && RELMQ__HTTP_SET(c->easy, URL, url.data) &&
	    RELMQ__HTTP_SET(c->easy, TIMEOUT_MS, (long) left_ms);
	relmq__buf_free(&url);
	relmq__loop_wait_for_server(left_ms);
	CURLcode code = ready ? curl_easy_perform(c->easy) : CURLE_OUT_OF_MEMORY;
	relmq__loop_resume();
	return code == CURLE_OK ? curl_easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, status) : code;
}

/* The queue's entry in the list, or NULL. An entry without `policy` has none. */
static const json_t *find_listed(client *c, const char *queue)
{
	long status = 0;
	if (c->listed == NULL && request(c, NULL, &status) == CURLE_OK && status == HTTP_OK)
		c->listed = json_loadb(c->answer.data, c->answer.len, 0, NULL);
	const json_t *items = json_object_get(c->listed, "items");
	for (size_t i = 0; i < json_array_size(items); i++) {
		const char *name = json_string_value(json_object_get(json_array_get(items, i), "name"));
		if (name != NULL && strcmp(name, queue) == 0)
			return json_array_get(items, i);
	}
	return NULL;
}

static void judge(client *c, const char *queue, const char *kind)
{
	char wanted[RELMQ__QUEUE_NAME_SIZE + 16];
	(void) snprintf(wanted, sizeof(wanted), "relmq.%s.%s", kind, c->work_queue);
	json_t *root = json_loadb(c->answer.data, c->answer.len, 0, NULL);
	bool named = json_object_get(root, "name") != NULL;
	const json_t *entry = named && json_object_get(root, "policy") == NULL ? find_listed(c, queue) : root;
	const json_t *policy = json_object_get(entry, "policy");
	if (!named)
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN, "rabbitmq.management_url does not answer like the management API");
	else if (entry == NULL)
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN,
		    "the management API shows no policy of queue %s: run rabbit-policies/verify.sh --config FILE",
		    queue);
	else if (json_string_length(policy) == 0)
		CONCLUDE(c, RELMQ__POLICY_MISSING, "queue %s lacks the policy %s", queue, wanted);
	else if (strcmp(json_string_value(policy), wanted) != 0)
		CONCLUDE(c, RELMQ__POLICY_MISSING, "queue %s has the policy %s in place of %s", queue,
		    json_string_value(policy), wanted);
	json_decref(root);
}

/* False: asking about further queues is of no use. */
static bool check_queue(client *c, const char *queue, const char *kind)
{
	long status = 0;
	CURLcode code = request(c, queue, &status);
	if (status == HTTP_UNAUTHORIZED && relmq__login_next(&c->login) && set_up(c))
		code = request(c, queue, &status);
	if (code != CURLE_OK)
		CONCLUDE(
		    c, RELMQ__POLICY_NOT_KNOWN, "no answer from rabbitmq.management_url: %s", curl_easy_strerror(code));
	else if (status == HTTP_UNAUTHORIZED)
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN,
		    "the management API refuses user %s: check the password, and give the user the tag monitoring",
		    c->broker->user);
	else if (status != HTTP_OK)
		CONCLUDE(
		    c, RELMQ__POLICY_NOT_KNOWN, "rabbitmq.management_url answers HTTP %ld for queue %s", status, queue);
	else
		judge(c, queue, kind);
	return (status == HTTP_OK || status == HTTP_NOT_FOUND) && c->out->state != RELMQ__POLICY_MISSING;
}

static void check_ladder(client *c, const relmq__dlx_queue *ladder)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__ladder_parked_name(name, ladder->queue);
	bool go_on = check_queue(c, ladder->queue, "work") && check_queue(c, name, "parked");
	for (size_t i = 0; go_on && ladder->retry == RELMQ__RETRY_LADDER && i < ladder->tier_count; i++) {
		relmq__ladder_tier_name(name, ladder->queue, ladder->tiers[i]);
		go_on = check_queue(c, name, "tier");
	}
}

void relmq__policies_check(const relmq__rabbitmq_settings *broker, const relmq__dlx_queue *ladder, int64_t deadline_ms,
    relmq__policy_check *out)
{
	client c = {
		.broker = broker,
		.work_queue = ladder->queue,
		.deadline_ms = deadline_ms,
		.answer = { .max = ANSWER_MAX_BYTES },
		.out = out,
	};
	*out = (relmq__policy_check){ .state = RELMQ__POLICY_APPLIED };
	if (broker->management_url[0] == '\0') {
		CONCLUDE(&c, RELMQ__POLICY_NOT_KNOWN,
		    "not checked: set rabbitmq.management_url, or run rabbit-policies/verify.sh --config FILE");
		return;
	}
	relmq__login_rabbitmq(&c.login, broker);
	c.easy = relmq__http_new(&broker->tls);
	if (set_up(&c))
		check_ladder(&c, ladder);
	else
		CONCLUDE(&c, RELMQ__POLICY_NOT_KNOWN, "libcurl could not be set up for rabbitmq.management_url");
	relmq__login_end(&c.login);
	json_decref(c.listed);
	curl_easy_cleanup(c.easy);
	relmq__buf_free(&c.answer);
}
