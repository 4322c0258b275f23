/* admin/audit/services/answer.c - the shape of each answer. All other code may rely on an answer that has passed here.
 * A member that the shape does not name is ignored, so a later release can add some. */
#include "admin/audit/services/answer.h"

#include <stdio.h>
#include <string.h>

#include "base/fit.h"
#include "base/redact.h"
#include "program/proposal.h"
#include "records/reports/report.h"
#include "json/write.h"

enum { VALUES_MAX = 50000, NAME_BYTES = 255, TEXT_BYTES = 16384 };

/* As a time, this is the year 5138. No sum of a few such numbers overflows. */
constexpr int64_t number_max = 100'000'000'000'000'000;

typedef struct member {
	const char *name;
	enum { NAME, TEXT, NUMBER, COUNT, FLAG, ARRAY } type; /* a TEXT and a COUNT may be null */
	size_t max;                                           /* of an ARRAY's items */
	const struct member *item;                            /* NULL: each item is a TEXT */
} member;

static const member problem[] = { { "name", .type = NAME }, { "sentence", .type = TEXT },
	{ "stands_still", .type = FLAG }, { 0 } };
static const member queue[] = { { "queue", .type = NAME }, { "waiting", .type = COUNT }, { "parked", .type = COUNT },
	{ 0 } };
static const member binding[] = { { "queue", .type = NAME }, { "exchange", .type = NAME },
	{ "routing_key", .type = NAME }, { 0 } };
static const member send[] = { { "exchange", .type = NAME }, { "routing_key", .type = NAME },
	{ "unsent", .type = NUMBER }, { 0 } };
static const member status[] = { { "database", .type = NAME }, { "place", .type = NAME }, { "vhost", .type = NAME },
	{ "all_known", .type = FLAG }, { "problem_count", .type = NUMBER },
	{ "problems", ARRAY, RELMQ__ANSWER_PROBLEMS, problem }, { "all_queues", .type = FLAG },
	{ "queues", ARRAY, RELMQ__ANSWER_QUEUES, queue }, { "bindings", ARRAY, RELMQ__ANSWER_BINDINGS, binding },
	{ "sends", ARRAY, RELMQ__ANSWER_SENDS, send }, { "more_unsent", .type = FLAG }, { 0 } };

static const member event[] = { { "at_us", .type = NUMBER }, { "event", .type = NAME }, { "msg_id", .type = TEXT },
	{ "consumer", .type = TEXT }, { "text", .type = TEXT }, { "saga", .type = TEXT }, { 0 } };
static const member place[] = { { "state", .type = NAME }, { "msg_id", .type = TEXT }, { "consumer", .type = TEXT },
	{ "text", .type = TEXT }, { "command", .type = TEXT }, { "saga", .type = TEXT }, { 0 } };
static const member trace[] = { { "more", .type = FLAG }, { "events", ARRAY, RELMQ__ANSWER_LINES, event },
	{ "notes", ARRAY, RELMQ__ANSWER_LINES, NULL }, { "now", ARRAY, RELMQ__ANSWER_LINES, place }, { 0 } };

static const member expected[] = { { "exchange", .type = NAME }, { "pattern", .type = NAME },
	{ "certain", .type = FLAG }, { "any_key", .type = FLAG }, { "since_us", .type = NUMBER }, { 0 } };
static const member facts[] = { { "now_us", .type = NUMBER }, { "inbox", .type = NAME }, { "mark_us", .type = NUMBER },
	{ "none_ready", .type = FLAG }, { "begins_anew", .type = FLAG }, { "obstacle", .type = TEXT },
	{ "forgotten_us", .type = NUMBER }, { "restored_us", .type = NUMBER }, { "parking_empty", .type = FLAG },
	{ "redirected_us", .type = NUMBER }, { "has_unrecorded", .type = FLAG },
	{ "bindings", ARRAY, RELMQ__BINDINGS_MAX, expected }, { 0 } };

static const member id[] = { { "state", .type = NAME }, { "at_us", .type = NUMBER }, { "renamed", .type = FLAG },
	{ 0 } };
static const member ids[] = { { "ids", ARRAY, RELMQ__ANSWER_IDS, id }, { 0 } };

static const char *misfit(const json_t *object, const member *shape);

static bool fits(const json_t *value, const member *m)
{
	if (json_is_null(value))
		return m->type == TEXT || m->type == COUNT;
	if (m->type == NAME || m->type == TEXT)
		return json_is_string(value) &&
		    json_string_length(value) <= (m->type == NAME ? NAME_BYTES : TEXT_BYTES);
	if (m->type == NUMBER || m->type == COUNT)
		return json_is_integer(value) && json_integer_value(value) >= 0 &&
		    json_integer_value(value) < number_max;
	if (m->type == FLAG)
		return json_is_boolean(value);

	bool all = json_is_array(value) && json_array_size(value) <= m->max;
	for (size_t i = 0; all && i < json_array_size(value); i++)
		all = m->item != NULL ? misfit(json_array_get(value, i), m->item) == NULL
		                      : fits(json_array_get(value, i), &(member){ "", .type = TEXT });
	return all;
}

/* The name of the first member that is missing or wrong; or NULL. */
static const char *misfit(const json_t *object, const member *shape)
{
	while (shape->name != NULL && fits(json_object_get(object, shape->name), shape))
		shape++;
	return shape->name;
}

/* jansson needs up to 200 bytes for a value of 3 bytes, so the values are counted before they are parsed. */
static json_t *parse(const char *body, size_t len)
{
	size_t values = 0;
	for (size_t i = 0; i < len; i++)
		values += body[i] == ',' || body[i] == '[' || body[i] == '{';
	return values <= VALUES_MAX ? json_loadb(body, len, JSON_REJECT_DUPLICATES, NULL) : NULL;
}

/* relmq refuses with one line of text. */
static void explain_refusal(relmq__service_answer *a, long code, const char *body, size_t len)
{
	int line = 0;
	bool is_html = len > 0 && body[0] == '<';
	while (!is_html && (size_t) line < len && line < (int) sizeof(a->why) && body[line] >= ' ' && body[line] <= '~')
		line++;

	char said[sizeof(a->why) + 1];
	relmq__buf text = { 0 };
	(void) snprintf(said, sizeof(said), "%.*s", line, body);
	relmq__proposal_omit(&text, relmq__redact(said), RELMQ__ASK_THAT_SERVICE);

	if (code == 401 || code == 404)
		(void) snprintf(a->why, sizeof(a->why),
		    "answers HTTP %ld: its url is not that of relmq serve; write the address of the page itself, "
		    "and let a proxy remove its path prefix",
		    code);
	else
		(void) relmq__fit_text(a->why, sizeof(a->why), "answers HTTP %ld%s%s", code, line > 0 ? ": " : "",
		    text.failed ? "" : relmq__buf_text(&text));

	relmq__buf_free(&text);
}

void relmq__answer_read(relmq__service_answer *a, relmq__question question, long code, const char *body, size_t len)
{
	static const member *const shapes[] = { [RELMQ__ASK_STATUS] = status,
		[RELMQ__ASK_TRACE] = trace,
		[RELMQ__ASK_QUEUE] = facts,
		[RELMQ__ASK_IDS] = ids };

	a->json = NULL;
	a->status = code;
	if (code != 200) {
		explain_refusal(a, code, body, len);
		return;
	}

	json_t *json = parse(body, len);
	const char *wrong =
	    relmq__answer_number(json, "version") != RELMQ__ANSWER_VERSION ? "version" : misfit(json, shapes[question]);
	if (wrong == NULL)
		a->json = json_incref(json);
	else if (json == NULL)
		(void) snprintf(
		    a->why, sizeof(a->why), "answers with no JSON that relmq serve would write: check its url");
	else
		(void) relmq__fit_text(
		    a->why, sizeof(a->why), "answers with JSON whose \"%s\" is missing or wrong", wrong);

	json_decref(json);
}

void relmq__answer_begin(relmq__buf *out)
{
	relmq__json_object(out, NULL);
	relmq__json_int(out, "version", RELMQ__ANSWER_VERSION);
}

const char *relmq__answer_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text != NULL ? text : "";
}

int64_t relmq__answer_number(const json_t *object, const char *name)
{
	const json_t *value = json_object_get(object, name);
	return json_is_integer(value) ? json_integer_value(value) : -1;
}

bool relmq__answer_is(const json_t *object, const char *name)
{
	return json_is_true(json_object_get(object, name));
}

const json_t *relmq__answer_item(const json_t *object, const char *name, size_t index)
{
	return json_array_get(json_object_get(object, name), index);
}
