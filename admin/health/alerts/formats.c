/* admin/health/alerts/formats.c - one row for each service that takes alerts. Names of queues and reasons come from
 * users, so each body uses a kind of text in which the service sees no markup and no mention. */
#include "admin/health/alerts/formats.h"

#include <inttypes.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/health/rules/rule.h"
#include "base/base64.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/sentence.h"
#include "base/utf8.h"
#include "json/write.h"

enum { TEXT_SIZE = RELMQ__BURST_BYTES + sizeof(relmq__ticket) + 1024, PAGERDUTY_SUMMARY_MAX = 1024 };
enum { WECOM_TEXT_MAX = 2048, ORIGIN_MAX = 400 /* bytes of a chat message's last line */ };

static char *headline(const relmq__alert *a, char out[TEXT_SIZE])
{
	const relmq__ticket *t = a->ticket;
	(void) snprintf(out, TEXT_SIZE, "%s %s%s%s%s %s", a->closing ? "RESOLVED" : "PROBLEM", t->name,
	    t->subject[0] != '\0' ? " " : "", relmq__sentence_of("%s", t->subject).text, a->closing ? ", was:" : ":",
	    t->sentence);
	return out;
}

static bool is_named(const relmq__alert *a)
{
	return a->installation[0] != '\0';
}

/* The text of a chat message. It always has the word "relmq", for a bot that demands a keyword. */
static char *chat_text(const relmq__alert *a, char out[TEXT_SIZE])
{
	char line[TEXT_SIZE];
	size_t len = 0;

	for (const relmq__ticket *t = a->ticket; t <= a->ticket + a->more; t++) {
		const relmq__alert one = { t,
			.closing = relmq__ticket_next_told(t, RELMQ__TO_URL) == RELMQ__TOLD_CLOSED };
		const char *command = one.closing ? "" : t->command;
		(void) snprintf(out + len, TEXT_SIZE - len, "%.4000s%s%s\n", headline(&one, line),
		    command[0] != '\0' ? "\nRun: " : "", command);
		len += strlen(out + len);
	}

	(void) snprintf(out + len, TEXT_SIZE - len, "From relmq, %s%sdatabase %s", a->installation,
	    is_named(a) ? ", " : "", a->database);
	return out;
}

static void add_origin(const relmq__alert *a, relmq__buf *out)
{
	relmq__json_string(out, "database", a->database);
	if (is_named(a))
		relmq__json_string(out, "installation", a->installation);
}

/* The severity comes from the rule and not from the ticket, so that it stays the same from the opening to the
 * closing. */
static const char *severity(const relmq__ticket *t)
{
	for (const relmq__rule *rule = relmq__rules; rule->name != NULL; rule++)
		if (rule->stands_still && strcmp(rule->name, t->name) == 0)
			return "critical";
	return "warning";
}

/* HMAC-SHA256, in base64. */
static void add_signature(relmq__buf *out, const char *key, const char *text)
{
	unsigned char mac[EVP_MAX_MD_SIZE];
	unsigned len = 0;
	if (HMAC(EVP_sha256(), key, (int) strlen(key), (const unsigned char *) text, strlen(text), mac, &len) == NULL)
		out->failed = true;
	relmq__base64_add(out, mac, len);
}

static bool is_zero(const relmq__alert_answer *answer, const char *member)
{
	const json_t *code = json_object_get(answer->json, member);
	return json_is_integer(code) && json_integer_value(code) == 0;
}

/* --- relmq's own ------------------------------------------------------------------------------ */

static void compose_json(const relmq__alert *a, relmq__buf *out)
{
	char text[TEXT_SIZE];
	relmq__json_string(out, "event", a->closing ? "closed" : "opened");
	relmq__ticket_json(a->ticket, out);
	add_origin(a, out);
	relmq__json_string(out, "text", headline(a, text));
}

/* --- Slack: an incoming webhook --------------------------------------------------------------- */

/* NULL for a character that Slack takes as it is. */
static const char *slack_entity(char c)
{
	switch (c) {
	case '&':
		return "&amp;";
	case '<':
		return "&lt;";
	case '>':
		return "&gt;";
	default:
		return NULL;
	}
}

static void compose_slack(const relmq__alert *a, relmq__buf *out)
{
	char text[TEXT_SIZE];
	relmq__buf plain = { 0 };
	for (const char *c = chat_text(a, text); *c != '\0'; c++) {
		const char *entity = slack_entity(*c);
		relmq__buf_add(&plain, entity != NULL ? entity : c, entity != NULL ? strlen(entity) : 1);
	}

	relmq__json_string(out, "text", plain.data);
	relmq__json_bool(out, "mrkdwn", false);
	out->failed |= plain.failed;
	relmq__buf_free(&plain);
}

/* A webhook says "ok", and other addresses of Slack answer in JSON. A web page comes from something else, such as a
 * proxy that wants a login. */
static bool slack_accepted(const relmq__alert_answer *answer)
{
	return answer->text[0] != '<';
}

/* --- Teams: an Adaptive Card for the webhook of a workflow ------------------------------------- */

static const char *teams_color(const char *line)
{
	if (strncmp(line, "RESOLVED", 8) == 0)
		return "good";
	if (strncmp(line, "PROBLEM", 7) == 0)
		return "attention";
	return "default";
}

static void compose_teams(const relmq__alert *a, relmq__buf *out)
{
	char text[TEXT_SIZE], *rest = NULL;

	relmq__json_string(out, "type", "message");
	relmq__json_array(out, "attachments");
	relmq__json_object(out, NULL);
	relmq__json_string(out, "contentType", "application/vnd.microsoft.card.adaptive");
	relmq__json_null(out, "contentUrl");
	relmq__json_object(out, "content");
	relmq__json_string(out, "$schema", "http://adaptivecards.io/schemas/adaptive-card.json");
	relmq__json_string(out, "type", "AdaptiveCard");
	relmq__json_string(out, "version", "1.2");
	relmq__json_array(out, "body");

	for (char *line = strtok_r(chat_text(a, text), "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
		relmq__json_object(out, NULL);
		relmq__json_string(out, "type", "RichTextBlock"); /* a TextBlock would be read as Markdown */
		relmq__json_array(out, "inlines");
		relmq__json_object(out, NULL);
		relmq__json_string(out, "type", "TextRun");
		relmq__json_string(out, "text", line);
		relmq__json_string(out, "color", teams_color(line));
		relmq__json_end_object(out);
		relmq__json_end_array(out);
		relmq__json_end_object(out);
	}

	relmq__json_end_array(out);
	relmq__json_end_object(out);
	relmq__json_end_object(out);
	relmq__json_end_array(out);
}

/* A workflow answers 202. A connector answers 200, with "1" or with the text of an error. */
static bool teams_accepted(const relmq__alert_answer *answer)
{
	return answer->status != 200 || answer->text[0] == '\0' || strcmp(answer->text, "1") == 0;
}

/* --- PagerDuty: the Events API, version 2 ------------------------------------------------------ */

static void compose_pagerduty(const relmq__alert *a, relmq__buf *out)
{
	const relmq__ticket *t = a->ticket;
	const char *origin = t->place[0] != '\0' ? t->place : a->installation;
	const relmq__part parts[] = { { a->database, strlen(a->database) }, { t->name, strlen(t->name) },
		{ t->subject, strlen(t->subject) }, { origin, strlen(origin) } };
	unsigned char key[RELMQ__DIGEST_SIZE] = { 0 }; /* a digest: a subject can be longer than a dedup_key */
	char text[TEXT_SIZE];

	out->failed |= !relmq__digest(key, parts, origin[0] != '\0' ? 4 : 3);
	relmq__json_string(out, "routing_key", a->secret);
	relmq__json_string(out, "event_action", a->closing ? "resolve" : "trigger");
	relmq__json_hex(out, "dedup_key", key, sizeof(key));
	if (a->closing)
		return;

	(void) headline(a, text);
	relmq__json_string(out, "client", "relmq");
	relmq__json_object(out, "payload");
	relmq__json_stringn(out, "summary", text, relmq__proposal_cut(text, PAGERDUTY_SUMMARY_MAX));
	relmq__json_string(out, "source", is_named(a) ? a->installation : a->database);
	relmq__json_string(out, "severity", t->stands_still ? "critical" : severity(t));
	relmq__json_time(out, "timestamp", t->since * 1000, 3);
	relmq__json_string(out, "class", t->name);

	relmq__json_object(out, "custom_details");
	relmq__ticket_json(t, out);
	relmq__json_end_object(out);
	relmq__json_end_object(out);
}

static bool pagerduty_accepted(const relmq__alert_answer *answer)
{
	const char *status = json_string_value(json_object_get(answer->json, "status"));
	return status != NULL && strcmp(status, "success") == 0;
}

/* --- Alertmanager: /api/v2/alerts -------------------------------------------------------------- */

/* The labels are the alert's identity. Without endsAt, Alertmanager would report the problem as resolved five minutes
 * after serve has died. An end in Alertmanager's future leaves the alert open, so the times of a closing are capped by
 * this machine's clock. */
static void compose_alertmanager(const relmq__alert *a, relmq__buf *out)
{
	const relmq__ticket *t = a->ticket;
	int64_t until = relmq__ticket_until(t);
	int64_t end = a->closing ? relmq__min(until, a->now_ms) : a->now_ms + RELMQ__OPENING_LASTS_MS;

	relmq__json_object(out, "labels");
	relmq__json_string(out, "alertname", t->name);
	relmq__json_string(out, "job", "relmq");
	if (t->place[0] == '\0') {
		add_origin(a, out);
	} else { /* also if the installation has got a name since */
		relmq__json_string(out, "database", a->database);
		relmq__json_string(out, "place", t->place);
	}
	if (t->subject[0] != '\0')
		relmq__json_string(out, "subject", t->subject);
	relmq__json_string(out, "severity", severity(t));
	relmq__json_end_object(out);

	relmq__json_object(out, "annotations");
	relmq__json_string(out, "summary", t->sentence);
	relmq__json_string(out, "command", t->command);
	relmq__json_end_object(out);

	relmq__json_time(out, "startsAt", relmq__min(t->since, end) * 1000, 3);
	relmq__json_time(out, "endsAt", end * 1000, 3);
}

/* Alertmanager answers with an empty body. A 200 with a body comes from something else, such as a proxy's login
 * page. */
static bool alertmanager_accepted(const relmq__alert_answer *answer)
{
	return answer->text[0] == '\0';
}

/* --- DingTalk, WeCom and Feishu: a group's custom bot ------------------------------------------ */

static void add_bot_text(relmq__buf *out, const char *text, size_t most)
{
	size_t len = relmq__proposal_cut(text, most);
	const char *line = memrchr(text, '\n', len);
	if (line != NULL && strncmp(line, "\nRun: ", 6) == 0 && text[len] != '\n') /* half a command takes more rows */
		len = (size_t) (line - text);

	relmq__json_string(out, "msgtype", "text");
	relmq__json_object(out, "text");
	relmq__json_stringn(out, "content", text, len);
	relmq__json_end_object(out);
}

static void compose_dingtalk(const relmq__alert *a, relmq__buf *out)
{
	char text[TEXT_SIZE];
	add_bot_text(out, chat_text(a, text), TEXT_SIZE);
}

static void compose_wecom(const relmq__alert *a, relmq__buf *out)
{
	char text[TEXT_SIZE];
	for (char *mention = chat_text(a, text); (mention = strstr(mention, "<@")) != NULL;)
		*mention = '(';
	add_bot_text(out, text, WECOM_TEXT_MAX);
}

static void sign_dingtalk(const relmq__alert *a, relmq__buf *query)
{
	relmq__buf text = { 0 }, signature = { 0 };

	relmq__buf_addf(&text, "%" PRId64 "\n%s", a->now_ms, a->secret);
	if (!text.failed)
		add_signature(&signature, a->secret, text.data);

	relmq__buf_addf(query, "timestamp=%" PRId64 "&sign=", a->now_ms);
	for (const char *c = signature.data; c != NULL && *c != '\0'; c++)
		if (strchr("+/=", *c) != NULL)
			relmq__buf_addf(query, "%%%02X", (unsigned) *c);
		else
			relmq__buf_add(query, c, 1);

	query->failed |= text.failed || signature.failed;
	relmq__buf_free(&text);
	relmq__buf_free(&signature);
}

static bool errcode_is_zero(const relmq__alert_answer *answer)
{
	return is_zero(answer, "errcode");
}

/* Feishu signs an empty text, with time and secret as the key. */
static void sign_feishu(const relmq__alert *a, relmq__buf *out)
{
	relmq__buf key = { 0 }, signature = { 0 };

	relmq__buf_addf(&key, "%" PRId64, a->now_ms / 1000);
	relmq__json_string(out, "timestamp", key.data);

	relmq__buf_addf(&key, "\n%s", a->secret);
	if (!key.failed)
		add_signature(&signature, key.data, "");
	relmq__json_string(out, "sign", signature.data);

	out->failed |= key.failed || signature.failed;
	relmq__buf_free(&key);
	relmq__buf_free(&signature);
}

static void compose_feishu(const relmq__alert *a, relmq__buf *out)
{
	char text[TEXT_SIZE];
	if (a->secret[0] != '\0')
		sign_feishu(a, out);

	relmq__json_string(out, "msg_type", "post"); /* the type "text" would obey <at user_id="all"> */
	relmq__json_object(out, "content");
	relmq__json_object(out, "post");
	relmq__json_object(out, "zh_cn");
	relmq__json_array(out, "content");
	relmq__json_array(out, NULL);
	relmq__json_object(out, NULL);
	relmq__json_string(out, "tag", "text");
	relmq__json_string(out, "text", chat_text(a, text));

	relmq__json_end_object(out);
	relmq__json_end_array(out);
	relmq__json_end_array(out);
	relmq__json_end_object(out);
	relmq__json_end_object(out);
	relmq__json_end_object(out);
}

static bool feishu_accepted(const relmq__alert_answer *answer)
{
	return is_zero(answer, json_object_get(answer->json, "code") != NULL ? "code" : "StatusCode");
}

/* --- the table -------------------------------------------------------------------------------- */

static const relmq__alert_service services[] = {
	[RELMQ__ALERT_JSON] = { .compose = compose_json },
	[RELMQ__ALERT_SLACK] = { .compose = compose_slack,
	    .accepted = slack_accepted,
	    .gap_ms = 1000,
	    .burst_bytes = RELMQ__BURST_BYTES },
	[RELMQ__ALERT_TEAMS] = { .compose = compose_teams,
	    .accepted = teams_accepted,
	    .gap_ms = 1000,
	    .burst_bytes = RELMQ__BURST_BYTES },
	[RELMQ__ALERT_PAGERDUTY] = { .compose = compose_pagerduty,
	    .accepted = pagerduty_accepted,
	    .gap_ms = 500,
	    .needs_secret = true,
	    .has_keys = true },
	[RELMQ__ALERT_ALERTMANAGER] = { .compose = compose_alertmanager,
	    .accepted = alertmanager_accepted,
	    .in_array = true,
	    .forgets = true,
	    .has_keys = true },
	[RELMQ__ALERT_DINGTALK] = { .compose = compose_dingtalk,
	    .accepted = errcode_is_zero,
	    .sign = sign_dingtalk,
	    .gap_ms = 3500, /* over 20 messages a minute block the bot for ten minutes */
	    .burst_bytes = RELMQ__BURST_BYTES,
	    .servers = { "https://oapi.dingtalk.com:443" } },
	[RELMQ__ALERT_FEISHU] = { .compose = compose_feishu,
	    .accepted = feishu_accepted,
	    .gap_ms = 1000,
	    .burst_bytes = RELMQ__BURST_BYTES,
	    .servers = { "https://open.feishu.cn:443", "https://open.larksuite.com:443" } },
	[RELMQ__ALERT_WECOM] = { .compose = compose_wecom,
	    .accepted = errcode_is_zero,
	    .gap_ms = 3500, /* a bot takes 20 messages a minute */
	    .burst_bytes = WECOM_TEXT_MAX - ORIGIN_MAX,
	    .servers = { "https://qyapi.weixin.qq.com:443" } },
};

/* A known vendor's server overrides `format`. Those servers refuse relmq's own JSON. */
const relmq__alert_service *relmq__alert_service_of(relmq__alert_format format, const char *server)
{
	for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++)
		for (const char *const *own = services[i].servers; *own != NULL; own++)
			if (strcmp(*own, server) == 0)
				return &services[i];
	return &services[format];
}

void relmq__alert_body(const relmq__alert_service *service, const relmq__alert *alert, relmq__buf *out)
{
	relmq__buf_adds(out, service->in_array ? "[{" : "{");
	service->compose(alert, out);
	relmq__buf_adds(out, service->in_array ? "}]\n" : "}\n");
}

/* The member "errcode" of a webhook's answer, as a number. A word counts as -1, unless the word means success. */
static long long errcode_of(const relmq__alert_answer *answer)
{
	const json_t *errcode = json_object_get(answer->json, "errcode");
	const char *text = json_string_value(errcode);
	char *rest = NULL;
	if (text == NULL)
		return json_integer_value(errcode);
	long long code = strtoll(text, &rest, 10);
	return *rest == '\0' || strcasecmp(text, "ok") == 0 || strcasecmp(text, "success") == 0 ? code : -1;
}

/* How services report an error with the status 200. These count in every format, because a gateway may stand before any
 * service. A member "code" does not: many webhooks answer 1 or 200 there for a success, and some do in "errcode". */
static bool reports_error(const relmq__alert_answer *answer)
{
	long long code = errcode_of(answer);
	return (code != 0 && code != answer->status) || json_is_false(json_object_get(answer->json, "ok")) ||
	    json_is_false(json_object_get(answer->json, "success")) ||
	    (answer->json == NULL && strstr(answer->text, "Teams endpoint returned HTTP error") != NULL);
}

bool relmq__alert_accepted(const relmq__alert_service *service, const relmq__alert_answer *answer)
{
	return answer->status < 300 && !reports_error(answer) &&
	    (service->accepted == NULL || service->accepted(answer));
}

const char *relmq__alert_refusal(const relmq__alert_answer *answer)
{
	static const char *const members[] = { "errmsg", "msg", "error", "message", "description" };
	const json_t *reason = json_array_get(json_object_get(answer->json, "errors"), 0);
	for (size_t i = 0; i < sizeof(members) / sizeof(members[0]) && !json_is_string(reason); i++)
		reason = json_object_get(answer->json, members[i]);
	if (json_is_string(reason))
		return json_string_value(reason);
	return answer->json == NULL && answer->text[0] != '<' ? answer->text : "";
}
