/* dlx/commands/show.c - `relmq parked show`: prints all parts of a parked message. Only `--body raw`, which writes just
 * the body, prints control bytes unchanged. */
#include <stdlib.h>
#include <string.h>

#include "base/cell.h"
#include "base/utf8.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/select.h"
#include "dlx/commands/spool.h"
#include "dlx/table/parked_json.h"
#include "program/table.h"
#include "json/text.h"

enum { PREVIEW_BYTES = 64 << 10, WHY_SIZE = 128 };

typedef enum body_format { TEXT, JSON, HEX, RAW, FITTING } body_format; /* the choices of --body, then the default */
static const char *const forms[] = { "text", "json", "hex" };

typedef struct showing {
	relmq__selector selected;
	relmq__walk walk;
	relmq__printout spool;
	body_format form;
	bool json, nomem;
	uint64_t count;
	relmq__buf text; /* a line of JSON, or the one body that `raw` writes */
} showing;

/* Begins a line with its label. Returns `out`. */
static FILE *label(FILE *out, const char *name)
{
	static const relmq__table_column columns[] = { { "", .width = 12 }, { "", .open = true }, { 0 } };
	relmq__table_text(&(relmq__table){ out, .columns = columns, .narrow = true }, name);
	return out;
}

/* --- the body ------------------------------------------------------------------------------------- */

/* Keeps the line breaks. */
static void print_text(FILE *out, const char *text, size_t len)
{
	const char *end = text + len;
	while (text < end) {
		const char *line_end = memchr(text, '\n', (size_t) (end - text));
		size_t n = (size_t) ((line_end != NULL ? line_end : end) - text);
		relmq__cell_print_whole(out, text, n);
		(void) putc('\n', out);
		text += n + 1;
	}
}

static void print_hex(FILE *out, const char *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++)
		(void) fprintf(
		    out, "%02x%s", (unsigned) (unsigned char) bytes[i], i % 32 == 31 || i + 1 == len ? "\n" : "");
}

/* The form in which to print the body: `wanted` if the body allows it, else the first of JSON, text and hex that
 * fits. */
static body_format fit(amqp_bytes_t body, body_format wanted, char why[WHY_SIZE])
{
	why[0] = '\0';
	if (wanted == TEXT || wanted == HEX)
		return wanted;

	if (relmq__json_check(body.bytes, body.len, why, WHY_SIZE))
		return JSON;
	if (wanted == FITTING)
		why[0] = '\0';
	return relmq__cell_is_text(body.bytes, body.len) ? TEXT : HEX;
}

static void print_body(const showing *s, amqp_bytes_t body)
{
	FILE *out = s->spool.out;
	char why[WHY_SIZE];
	const char *bytes = body.bytes;
	size_t whole = body.len;
	if (s->form == FITTING && whole > PREVIEW_BYTES)
		body.len = relmq__utf8_cut(bytes, whole, PREVIEW_BYTES);
	body_format f = fit(body, s->form, why);

	(void) fprintf(label(out, "body"), "%zu bytes%s", whole, f == HEX ? ", in hex" : "");
	if (why[0] != '\0')
		(void) fprintf(out, ", and no JSON: %s", why);
	if (body.len < whole)
		(void) fprintf(out, "; this is its beginning, --body %s shows all", forms[f]);
	(void) putc('\n', out);

	if (f == JSON)
		relmq__json_print(out, bytes, body.len);
	else if (f == TEXT)
		print_text(out, bytes, body.len);
	else
		print_hex(out, bytes, body.len);
}

/* --- for people ------------------------------------------------------------------------------------ */

static void print_field(FILE *out, const char *name, const char *text)
{
	relmq__cell_print_whole(label(out, name), text, strlen(text));
	(void) putc('\n', out);
}

static void print_origin(FILE *out, const relmq__parked *m)
{
	(void) label(out, "published to");
	if (m->exchange == NULL) {
		(void) fputs("?", out);
	} else if (m->exchange[0] == '\0') {
		(void) fputs("default exchange", out);
	} else {
		(void) fputs("exchange ", out);
		relmq__cell_print_whole(out, m->exchange, strlen(m->exchange));
	}

	if (m->routing_key != NULL) {
		(void) fputs(", routing key ", out);
		relmq__cell_print_whole(out, m->routing_key, strlen(m->routing_key));
	}

	(void) putc('\n', out);
}

/* s->text comes from parked_json.c, so it is valid JSON. */
static void print_object(showing *s, const char *name)
{
	(void) label(s->spool.out, name);
	if (s->text.failed)
		s->nomem = true;
	else
		relmq__json_print(s->spool.out, s->text.data, s->text.len);
	relmq__buf_reset(&s->text);
}

/* A message that the broker parked may have failed in a handler before. That reason is shown, too. */
static void print_reasons(FILE *out, const relmq__msg *msg, const relmq__parked *m)
{
	amqp_bytes_t earlier = relmq__msg_header_bytes(msg, "x-relmq-reason");
	print_field(out, "reason", m->reason);
	if (earlier.len > 0 && strcmp(earlier.bytes, m->reason) != 0)
		print_field(out, "before that", earlier.bytes);
}

static void print_message(showing *s, const relmq__msg *msg, const relmq__parked *m)
{
	FILE *out = s->spool.out;
	char age[RELMQ__AGE_SIZE];
	relmq__age_text(m->age_s, age);
	if (s->count > 1)
		(void) putc('\n', out);

	print_field(out, "id", m->id);
	print_field(out, "key", m->key);
	print_field(out, "type", m->type);
	print_field(out, "failed in", m->queue);
	if (s->walk.row != 0)
		(void) fprintf(
		    label(out, "parked in"), "row %llu of message_parked\n", (unsigned long long) s->walk.row);

	print_origin(out, m);
	(void) fprintf(label(out, "attempts"), "%lld\n", (long long) m->attempts);
	print_field(out, "age", age);
	print_reasons(out, msg, m);

	relmq__parked_props_write(&s->text, &msg->props);
	print_object(s, "properties");
	relmq__parked_headers_write(&s->text, msg);
	print_object(s, "headers");

	print_body(s, msg->body);
}

/* --- for scripts ----------------------------------------------------------------------------------- */

/* Prints the message as a line of JSON, in the format of `export`. */
static void print_json(showing *s, const relmq__msg *msg)
{
	relmq__buf_reset(&s->text);
	relmq__parked_to_json(&s->text, msg, s->walk.queue);
	s->nomem = s->text.failed;
	if (!s->nomem)
		(void) fwrite(s->text.data, 1, s->text.len, s->spool.out);
}

/* --- the command ------------------------------------------------------------------------------------ */

/* Several messages can share an id, so the walk goes on after a match. */
static relmq__decision show_one(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	showing *s = arg;
	if (s->nomem || relmq__selector_is_over(&s->selected) || relmq__printout_is_over(&s->spool))
		return RELMQ__ENOUGH;
	if (!relmq__selector_takes(&s->selected, m))
		return RELMQ__KEEP;

	s->count++;
	if (s->json) {
		print_json(s, msg);
	} else if (s->form != RAW) {
		print_message(s, msg, m);
	} else if (s->count == 1) { /* the raw body is kept, and printed only if no second message matches */
		relmq__buf_add(&s->text, msg->body.bytes, msg->body.len);
		s->nomem = s->text.failed;
	}
	return RELMQ__KEEP;
}

static int check_options(const showing *s)
{
	if (s->json && s->form != FITTING)
		return relmq__program_misuse("--json has the whole body: not with --body");
	if (relmq__selector_is_empty(&s->selected))
		return relmq__program_misuse("show takes an id, or what else names it: see `list`");
	return RELMQ__EXIT_OK;
}

static int tell_count(showing *s)
{
	if (s->nomem)
		return relmq__program_fail("show: out of memory");

	int missing = relmq__selector_tell_missing(&s->selected, &s->walk);
	if (s->count == 0 && missing == RELMQ__EXIT_OK)
		return relmq__program_fail("there is no such parked message");
	if (s->count > 1 && s->form == RAW)
		return relmq__program_fail(
		    "%llu parked messages are meant, and `raw` writes one: --limit 1 takes the first",
		    (unsigned long long) s->count);
	return missing;
}

static int show_all(showing *s)
{
	relmq__error err;
	s->walk = (relmq__walk){ .decide = show_one, .arg = s, .stop = relmq__program_catch_stop() };
	if (!relmq__printout_open(&s->spool))
		return relmq__program_fail("show: out of memory");

	relmq_code code = relmq__selector_walk(&s->selected, &s->walk, &err);
	if (s->form == RAW && s->count == 1 && !s->nomem && code == RELMQ_OK)
		(void) fwrite(s->text.data, 1, s->text.len, s->spool.out);
	else if (s->count > 1 && !s->json && s->form != RAW)
		(void) fprintf(s->spool.out, "\n%llu parked messages\n", (unsigned long long) s->count);
	int status = relmq__printout_close(&s->spool);

	if (code != RELMQ_OK)
		return relmq__program_fail("%s", err.text);
	return status != RELMQ__EXIT_OK ? status : tell_count(s);
}

int relmq__dlx_show(const relmq__settings *settings, const relmq__args *a)
{
	static showing s;
	s.json = relmq__args_has(a, "--json");
	s.form = (body_format) relmq__args_number(a, "--body", FITTING);

	int status = relmq__selector_init(
	    &s.selected, settings, a, s.json || s.form == RAW ? RELMQ__FOR_PROGRAMS : RELMQ__FOR_PEOPLE);
	if (status == RELMQ__EXIT_OK)
		status = check_options(&s);
	if (status == RELMQ__EXIT_OK)
		status = show_all(&s);

	relmq__buf_free(&s.text);
	return status;
}
