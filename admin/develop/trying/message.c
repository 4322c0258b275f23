/* admin/develop/trying/message.c - reads a payload from the command line, a file or stdin, and finds out whether it is
 * JSON. */
#include "admin/develop/trying/message.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/utf8.h"
#include "outbox/json.h"
#include "program/program.h"
#include "json/path.h"
#include "json/text.h"

enum { READ_BYTES = 64 << 10, PAYLOAD_MAX = 512 << 20 };

static bool begins_like_json(const char *text, size_t len)
{
	const char *at = relmq__json_skip_blanks(text, text + len);
	return at < text + len && (*at == '{' || *at == '[');
}

/* --- exports --------------------------------------------------------------------------------- */

bool relmq__typed_message_next(const relmq__typed_message *m, relmq__export_record *e)
{
	json_error_t why;
	if (m->payload.len == 0)
		return false;

	const char *at = m->payload.data, *end = at + m->payload.len;
	at = e->text != NULL ? e->text + e->len : at + relmq__utf8_bom(at, m->payload.len);
	at += strspn(at, " \t\r\n[,]");
	if (at == end)
		return false;

	json_t *record = json_loadb(at, (size_t) (end - at), JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, &why);
	*e = (relmq__export_record){ at, (size_t) why.position, e->number + 1, "" };
	if (record == NULL)
		(void) snprintf(e->wrong, sizeof(e->wrong), "not JSON: %s", why.text);
	json_decref(record);
	return e->wrong[0] == '\0';
}

static bool has_member(const relmq__export_record *e, const char *name)
{
	return relmq__json_find(e->text, e->len, &(relmq__json_step){ name, strlen(name), 0 }, 1).kind !=
	    RELMQ__JSON_MISSING;
}

static bool is_export(const relmq__typed_message *m)
{
	relmq__export_record e = { 0 };
	return relmq__typed_message_next(m, &e) && has_member(&e, "queue") && has_member(&e, "properties") &&
	    has_member(&e, "headers") && (has_member(&e, "body") || has_member(&e, "body_base64"));
}

/* --- the bytes ------------------------------------------------------------------------------- */

static int read_stream(relmq__typed_message *m, FILE *in, const char *command)
{
	char part[READ_BYTES];
	while (!m->payload.failed && !feof(in) && !ferror(in))
		relmq__buf_add(&m->payload, part, fread(part, 1, sizeof(part), in));

	if (ferror(in))
		return relmq__program_misuse("%s: cannot read %s: %s", command, m->source, strerror(errno));
	if (m->payload.failed)
		return relmq__program_misuse("%s: %s is too large for a message", command, m->source);
	if (m->payload.len == 0)
		return relmq__program_misuse(
		    "%s: %s is empty; for an empty payload, say --text ''", command, m->source);
	return RELMQ__EXIT_OK;
}

static int read_file(relmq__typed_message *m, const char *path, const char *command)
{
	const char *ending = strrchr(path, '.');
	FILE *in = fopen(path, "re");
	if (in == NULL)
		return relmq__program_misuse(
		    "%s: cannot open the file %s: %s; a payload that is no JSON object or array"
		    " goes behind --text",
		    command, path, strerror(errno));

	m->source = path;
	m->claims_json = ending != NULL && (strcasecmp(ending, ".json") == 0 || strcasecmp(ending, ".jsonl") == 0);
	int status = read_stream(m, in, command);
	(void) fclose(in);
	return status;
}

static int read_payload(relmq__typed_message *m, const relmq__args *a)
{
	const char *command = a->command->name, *text = relmq__args_text(a, "--text");
	*m = (relmq__typed_message){ .source = "the payload", .payload.max = PAYLOAD_MAX };

	if (a->operand_count + (text != NULL) != 2 || a->operand_count == 0)
		return relmq__program_misuse(
		    "%s takes a QUEUE and one payload: JSON in quotes, a file, - or --text", command);

	const char *given = text != NULL ? text : a->operands[1];
	if (text != NULL || begins_like_json(given, strlen(given))) {
		relmq__buf_adds(&m->payload, given);
		return m->payload.failed ? relmq__program_fail("out of memory") : RELMQ__EXIT_OK;
	}

	if (strcmp(given, "-") != 0)
		return read_file(m, given, command);
	m->source = "standard input";
	return read_stream(m, stdin, command);
}

int relmq__typed_message_read(relmq__typed_message *m, const relmq__args *a)
{
	int status = read_payload(m, a);
	m->is_export = status == RELMQ__EXIT_OK && !relmq__args_has(a, "--text") &&
	    !relmq__args_has(a, "--content-type") && is_export(m);
	return status;
}

/* --- the message ----------------------------------------------------------------------------- */

static int refuse_json(const relmq__typed_message *m, const char *command, const char *why)
{
	static const char hint[] = "--content-type takes it as it is";
	json_error_t e;
	json_t *parsed = json_loadb(m->msg.body, m->msg.body_len, JSON_DECODE_ANY | JSON_ALLOW_NUL, &e);
	bool explained = parsed == NULL && relmq__json_explain(m->msg.body, m->msg.body_len, &e);
	json_decref(parsed);

	if (explained)
		return relmq__program_misuse(
		    "%s: %s is not JSON: line %d: %s; %s", command, m->source, e.line, e.text, hint);
	return relmq__program_misuse("%s: %s is not JSON: %s; %s", command, m->source, why, hint);
}

/* Sets the content type of a payload that looks like JSON, and refuses it if it is not valid, because a handler would
 * park it. Drops a byte order mark, which no reader of JSON expects. */
static int find_content_type(relmq__typed_message *m, const char *command)
{
	char why[96];
	const char *text = m->msg.body, *other = relmq__utf8_other_encoding(text, m->msg.body_len);
	size_t bom = relmq__utf8_bom(text, m->msg.body_len), len = m->msg.body_len - bom;
	bool has_wide_bom = len >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0);

	if (other != NULL && (m->claims_json || has_wide_bom))
		return relmq__program_misuse(
		    "%s: %s is %s text: save it as UTF-8; --content-type takes it as it is", command, m->source, other);
	if (!m->claims_json && !begins_like_json(text + bom, len))
		return RELMQ__EXIT_OK;

	m->msg.body = text + bom;
	m->msg.body_len = len;
	m->msg.content_type = "application/json";
	return relmq__json_check(text + bom, len, why, sizeof(why)) ? RELMQ__EXIT_OK : refuse_json(m, command, why);
}

/* Warns of a payload that is taken as it is, although it looks like JSON with a mistake: it begins with a brace, has
 * the end of a member's name near its start, or has a content type of JSON. */
static void warn_of_near_json(const relmq__typed_message *m, const char *command)
{
	char start[80], why[96];
	const char *type = m->msg.content_type;

	(void) snprintf(start, sizeof(start), "%.79s", m->payload.len > 0 ? m->payload.data : "");
	bool is_near = type != NULL ? strstr(type, "json") != NULL && strstr(type, "ndjson") == NULL
	                            : start[strspn(start, " \t\r\n'")] == '{' || strstr(start, "\":") != NULL;
	if (is_near && !relmq__json_check(m->msg.body, m->msg.body_len, why, sizeof(why)))
		(void) relmq__program_fail(
		    "%s: warning: %s looks like JSON, but is not, and is taken as it is: %s", command, m->source, why);
}

static int read_headers(relmq__typed_message *m, const relmq__args *a)
{
	for (size_t i = 0; i < a->option_count; i++)
		if (strcmp(a->options[i].name, "--header") == 0)
			relmq__buf_add(&m->header_texts, a->options[i].text, strlen(a->options[i].text) + 1);

	m->msg.headers = m->headers = calloc(a->option_count + 1, sizeof(*m->headers));
	if (m->headers == NULL || m->header_texts.failed)
		return relmq__program_fail("out of memory");

	for (size_t at = 0; at < m->header_texts.len;) {
		char *name = m->header_texts.data + at, *equals = strchr(name, '=');
		if (equals == NULL)
			return relmq__program_misuse("%s: --header takes NAME=VALUE", a->command->name);

		at += strlen(name) + 1;
		*equals = '\0';
		m->headers[m->msg.header_count++] = (relmq_header){ name, equals + 1 };
	}
	return RELMQ__EXIT_OK;
}

int relmq__typed_message_build(relmq__typed_message *m, const relmq__args *a)
{
	relmq__error err = {};
	const char *routing_key = relmq__args_text(a, "--routing-key");
	m->msg = (relmq_msg){ .struct_size = sizeof(relmq_msg),
		.exchange = relmq__args_text(a, "--exchange"),
		.routing_key = routing_key != NULL ? routing_key : a->operands[0],
		.content_type = relmq__args_text(a, "--content-type"),
		.message_id = relmq__args_text(a, "--id"),
		.business_key = relmq__args_text(a, "--key"),
		.body = m->payload.len > 0 ? m->payload.data : "",
		.body_len = m->payload.len,
		.delay_ms = relmq__args_number(a, "--delay", 0),
		.type = relmq__args_text(a, "--type"),
		.correlation_id = relmq__args_text(a, "--correlation-id"),
		.reply_to = relmq__args_text(a, "--reply-to") };

	int status = read_headers(m, a);
	if (status == RELMQ__EXIT_OK && m->msg.content_type == NULL && !relmq__args_has(a, "--text"))
		status = find_content_type(m, a->command->name);
	if (status == RELMQ__EXIT_OK)
		warn_of_near_json(m, a->command->name);
	if (status == RELMQ__EXIT_OK && relmq__outbox_check(&m->msg, &err) != RELMQ_OK)
		status = relmq__program_misuse("%s: %s", a->command->name, err.text);
	return status;
}

const char *relmq__typed_message_option(const relmq__args *a)
{
	static const char *const names[] = { "--text", "--id", "--key", "--type", "--header", "--content-type",
		"--correlation-id", "--reply-to", "--exchange", "--routing-key" };
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (relmq__args_has(a, names[i]))
			return names[i];
	return NULL;
}

void relmq__typed_message_free(relmq__typed_message *m)
{
	relmq__buf_free(&m->payload);
	relmq__buf_free(&m->header_texts);
	free(m->headers);
}
