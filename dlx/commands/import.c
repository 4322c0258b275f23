/* dlx/commands/import.c - `relmq parked import`: parks the messages that `export` or `drop` has written.
 *
 * The first pass checks every record. A bad record stops the import before any message is sent, because half an
 * import is hard to repair. The second pass sends the messages that are not parked yet, so a killed import can
 * simply run again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/sentence.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/copies.h"
#include "dlx/commands/input.h"
#include "dlx/commands/select.h"
#include "dlx/ladder/ladder.h"
#include "dlx/parking/resend.h"
#include "dlx/table/failure_updates.h"
#include "dlx/table/parked_json.h"
#include "dlx/table/parked_table.h"
#include "program/progress.h"
#include "json/text.h"

enum { BAD_SHOWN = 10, BAD_MAX = 10000 };

typedef struct parking_queue {
	const char *queue; /* the work queue of this parking queue */
	char parked[RELMQ__QUEUE_NAME_SIZE];
	uint64_t wanted; /* records for this queue */
	relmq__copies copies;
	bool nomem;
} parking_queue;

typedef struct importing {
	const relmq__settings *settings;
	const char *path, *to;
	bool yes;
	parking_queue *queues;
	relmq__selector selected; /* finds what is parked already; without a broker, its session also inserts */
	relmq__resend out;
	relmq__parked_table table;
	uint64_t unwritten;   /* messages added to `table` and not yet committed */
	relmq__error refusal; /* why the first refused message was not imported; RELMQ_OK: none */
	relmq__progress_line progress;
	relmq__failure_updates failures;
	const volatile sig_atomic_t *stop;
	relmq__input input;
	uint64_t bad, known, chosen, arrived; /* counts: bad records, already parked, to be imported, imported */
} importing;

/* --- the file -------------------------------------------------------------------------------- */

/* The parking queue for a record, or NULL with the reason in `why`. */
static parking_queue *queue_of(const importing *in, const char *queue, char why[RELMQ__SELECT_WHY_SIZE])
{
	const char *to = in->to != NULL ? in->to : queue;
	for (size_t i = 0; i < in->settings->dlx.queue_count; i++)
		if (strcmp(in->queues[i].queue, to) == 0)
			return &in->queues[i];

	if (to[0] == '\0')
		(void) snprintf(why, RELMQ__SELECT_WHY_SIZE, "it names no queue: add --queue");
	else
		relmq__selector_wrong_queue(in->settings, to, why);
	return NULL;
}

/* Handles one record of the input, and takes its message. */
typedef relmq_code (*each_fn)(importing *in, relmq__msg *msg, parking_queue *p, relmq__error *err);

/* For a common mistake in the JSON, `why` gets a plainer text. Returns whether the record breaks off. */
static bool explain(const relmq__input *input, char why[RELMQ__SELECT_WHY_SIZE])
{
	json_error_t e;
	json_t *root = json_loadb(input->record, input->len, JSON_REJECT_DUPLICATES, &e);
	bool parses = root != NULL;
	json_decref(root);

	if (parses || json_error_code(&e) == json_error_premature_end_of_input)
		return !parses;
	if (json_error_code(&e) == json_error_end_of_input_expected)
		(void) relmq__fit_text(
		    why, RELMQ__SELECT_WHY_SIZE, "more follows the object: `jq -c .` puts each on its own line");
	else if (relmq__json_explain(input->record, input->len, &e))
		(void) relmq__fit_text(why, RELMQ__SELECT_WHY_SIZE, "%s", e.text);
	return false;
}

static relmq_code read_record(importing *in, each_fn fn, relmq__error *err)
{
	char why[RELMQ__SELECT_WHY_SIZE];
	const char *queue;
	const relmq__input *input = &in->input;

	relmq__msg *msg = relmq__parked_from_json(input->record, input->len, &queue, why, sizeof(why));
	parking_queue *p = msg != NULL ? queue_of(in, queue, why) : NULL;
	if (p != NULL)
		return fn(in, msg, p, err);

	relmq__msg_free(msg);
	if (why[0] == '\0')
		return relmq__fail_nomem(err);

	if (++in->bad <= BAD_SHOWN) {
		bool breaks_off = explain(input, why);
		relmq__progress_line_clear(&in->progress);
		(void) relmq__program_fail("line %llu: %s%s", (unsigned long long) input->line,
		    relmq__sentence_of("%s", why).text,
		    breaks_off && input->cut ? " (the file ends in the middle of it)" : "");
	}
	return RELMQ_OK;
}

static void report(void *arg)
{
	importing *in = arg;
	if (in->unwritten == 0)
		relmq__failure_updates_tick(&in->failures);
	if (relmq__progress_line_is_due(&in->progress))
		relmq__progress_line_say(&in->progress, "%llu line(s) read, %llu message(s) imported",
		    (unsigned long long) in->input.line, (unsigned long long) in->arrived);
}

/* One pass over all records. A bad record ends the pass, unless `count_bad` is set. */
static relmq_code read_file(importing *in, each_fn fn, bool count_bad, relmq__error *err)
{
	bool found = true;
	relmq_code code = relmq__input_rewind(&in->input, err);

	while (code == RELMQ_OK && found && !*in->stop && in->bad < BAD_MAX) {
		report(in);
		code = relmq__input_next(&in->input, &found, err);
		if (code == RELMQ_OK && found)
			code = read_record(in, fn, err);
		if (in->bad > 0 && !count_bad)
			code = relmq__fail(err, RELMQ_EINVAL, 0, "%s has changed during the import", in->input.name);
	}

	if (code == RELMQ_OK && *in->stop)
		code = relmq__fail(err, RELMQ_ECLOSED, 0, "stopped at line %llu", (unsigned long long) in->input.line);
	return code;
}

/* --- checking -------------------------------------------------------------------------------- */

static relmq_code count_line(importing *in, relmq__msg *msg, parking_queue *p, relmq__error *err)
{
	(void) in;
	(void) err;
	p->wanted++;
	relmq__msg_free(msg);
	return RELMQ_OK;
}

static relmq__decision note_parked(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	parking_queue *p = arg;
	(void) what;
	p->nomem = p->nomem || !relmq__copies_add(&p->copies, msg);
	return p->nomem ? RELMQ__ENOUGH : RELMQ__KEEP;
}

static relmq_code check_input(importing *in, relmq__error *err)
{
	relmq_code code = read_file(in, count_line, true, err);
	if (code == RELMQ_OK && in->bad > 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s%llu line(s) of %s are no good: nothing was imported",
		    in->bad == BAD_MAX ? "at least " : "", (unsigned long long) in->bad, in->input.name);

	for (size_t i = 0; i < in->settings->dlx.queue_count && code == RELMQ_OK; i++) {
		parking_queue *p = &in->queues[i];
		relmq__walk w = { .decide = note_parked, .arg = p, .stop = in->stop };
		in->selected.queue = p->queue;
		if (p->wanted > 0)
			code = relmq__selector_walk(&in->selected, &w, err);

		if (code == RELMQ_OK && p->nomem)
			code = relmq__fail_nomem(err);
		if (code == RELMQ_OK && !w.enough && (w.shared || w.seen < w.there))
			code = relmq__fail(err, RELMQ_EBROKER, RELMQ_F_RETRY,
			    "queue %s has another reader, so its messages are not known: "
			    "nothing was imported; try again",
			    p->parked);
	}
	return code;
}

/* --- sending --------------------------------------------------------------------------------- */

static void on_arrived(void *arg, uint64_t tag, const relmq__msg *msg)
{
	importing *in = arg;
	amqp_bytes_t queue = { msg->routing_key.len - strlen(".parked"), msg->routing_key.bytes };
	(void) tag;
	relmq__failure_updates_add(&in->failures, queue, msg);
	in->arrived++;
}

static relmq_code write_rows(importing *in, relmq__error *err)
{
	relmq_code code = relmq__parked_rows_open(&in->selected.rows, err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_write(&in->table, err);
	if (code != RELMQ_OK)
		return code;

	in->arrived += in->unwritten;
	in->unwritten = 0;
	return RELMQ_OK;
}

/* Adds the message to the INSERT into message_parked, and frees the message. */
static relmq_code add_row(importing *in, relmq__msg *msg, const parking_queue *p, relmq__error *err)
{
	relmq_code code = relmq__parked_rows_open(&in->selected.rows, err);
	if (code == RELMQ_OK && !relmq__ladder_park_again(msg, amqp_cstring_bytes(p->parked)))
		code = relmq__fail_nomem(err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_add(&in->table, msg, p->queue, err);
	if (code == RELMQ_OK)
		relmq__failure_updates_add(&in->failures, amqp_cstring_bytes(p->queue), msg);
	relmq__msg_free(msg);

	if (code == RELMQ_ETOOBIG && in->refusal.code == RELMQ_OK)
		(void) relmq__fail(&in->refusal, code, 0, "line %llu is not imported: %s",
		    (unsigned long long) in->input.line, err->text);
	if (code != RELMQ_OK)
		return code == RELMQ_ETOOBIG ? RELMQ_OK : code;

	in->unwritten++;
	return in->unwritten == RELMQ__TAKE_MAX ? write_rows(in, err) : RELMQ_OK;
}

static relmq_code send_line(importing *in, relmq__msg *msg, parking_queue *p, relmq__error *err)
{
	bool known;
	if (!relmq__copies_take(&p->copies, msg, &known)) {
		relmq__msg_free(msg);
		return relmq__fail_nomem(err);
	}

	in->known += known;
	in->chosen += !known;

	if (!known && in->yes && !in->selected.from_queue)
		return add_row(in, msg, p, err);
	if (!known && in->yes) {
		const relmq__address to = { amqp_empty_bytes, amqp_cstring_bytes(p->parked) };
		return relmq__resend_one(&in->out, msg, in->input.line, &to, err);
	}

	relmq__msg_free(msg);
	return relmq__resend_tick(&in->out, err);
}

static relmq_code send_all(importing *in, relmq__error *err)
{
	relmq__error later;

	relmq__failure_updates_init(&in->failures, in->settings, RELMQ__FAILURE_PARKED);
	in->out = (relmq__resend){ .settings = &in->settings->rabbitmq,
		.parks = true,
		.arrived = on_arrived,
		.meanwhile = report,
		.stop = in->stop,
		.arg = in };
	if (!relmq__resend_init(&in->out))
		return relmq__fail_nomem(err);

	in->selected.rows.changes = true;
	in->table.db = &in->selected.rows.db;

	relmq_code code = read_file(in, send_line, false, err);
	relmq_code settled = relmq__resend_settle(&in->out, &later);
	if (in->unwritten > 0 && (code == RELMQ_OK || code == RELMQ_ECLOSED))
		settled = write_rows(in, &later);
	if (code == RELMQ_OK && settled != RELMQ_OK)
		*err = later;
	code = code == RELMQ_OK ? settled : code;

	if (in->out.refusal.code != RELMQ_OK)
		in->refusal = in->out.refusal;
	if (code == RELMQ_OK && in->refusal.code != RELMQ_OK) {
		*err = in->refusal;
		code = err->code;
	}

	relmq__resend_free(&in->out);
	if (in->unwritten == 0)
		relmq__failure_updates_write(&in->failures);
	relmq__failure_updates_warn(&in->failures);
	return code;
}

/* --- the command ----------------------------------------------------------------------------- */

static void print_sum(const importing *in)
{
	if (in->yes)
		(void) printf("%llu message(s) imported", (unsigned long long) in->arrived);
	else
		(void) printf("%llu message(s) would be imported", (unsigned long long) in->chosen);
	if (in->known > 0)
		(void) printf(", %llu were parked already", (unsigned long long) in->known);
	(void) printf("%s\n", in->yes || in->chosen == 0 ? "" : "; add --yes to do it");
}

static int run(importing *in)
{
	relmq__error err;

	relmq_code code = relmq__input_open(&in->input, in->path, in->stop, &err);
	if (code == RELMQ_OK)
		code = check_input(in, &err);

	if (code == RELMQ_OK) {
		code = send_all(in, &err);
		relmq__progress_line_clear(&in->progress);
		print_sum(in);
	}
	relmq__progress_line_clear(&in->progress);

	if (code == RELMQ_OK)
		return RELMQ__EXIT_OK;
	(void) relmq__program_fail("%s%s", err.text,
	    in->arrived > 0 && code != RELMQ_ETOOBIG ? " (the same command again brings in the rest)" : "");
	return code == RELMQ_ECLOSED ? RELMQ__EXIT_STOPPED : RELMQ__EXIT_FAILED;
}

int relmq__dlx_import(const relmq__settings *s, const relmq__args *a)
{
	static importing in;
	in.to = relmq__args_text(a, "--queue");
	int status = relmq__selector_check_queue(s, in.to);
	if (status != RELMQ__EXIT_OK)
		return status;
	if (a->operand_count != 1)
		return relmq__program_misuse("import takes one file (- is standard input), --queue and --yes");

	in.settings = s;
	relmq__selector_all(&in.selected, s, RELMQ__TO_SEND);
	in.stop = relmq__program_catch_stop();
	in.path = a->operands[0];
	in.yes = relmq__args_has(a, "--yes");

	in.queues = calloc(s->dlx.queue_count, sizeof(*in.queues));
	if (in.queues == NULL)
		return relmq__program_fail("out of memory");
	for (size_t i = 0; i < s->dlx.queue_count; i++) {
		in.queues[i].queue = s->dlx.queues[i].queue;
		relmq__ladder_parked_name(in.queues[i].parked, in.queues[i].queue);
	}

	status = run(&in);

	relmq__input_close(&in.input);
	relmq__parked_table_free(&in.table);
	relmq__parked_rows_close(&in.selected.rows);
	relmq__failure_updates_free(&in.failures);
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		relmq__copies_free(&in.queues[i].copies);
	free(in.queues);
	return status;
}
