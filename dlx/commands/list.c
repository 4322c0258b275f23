/* dlx/commands/list.c - `relmq-dlx list`: prints a table, one JSON object a line, or the count of each kind. The
 * text comes from messages, so control bytes are never printed raw. */
#include <string.h>

#include "base/cell.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/select.h"
#include "dlx/commands/spool.h"
#include "dlx/commands/summary.h"
#include "program/program.h"

enum { REASON_WIDTH = 100, ID_WIDTH = 36, KEY_WIDTH = 16, TYPE_WIDTH = 16, QUEUE_WIDTH = 20 };
enum { MANY = 100 };

typedef struct listing {
	relmq__select selected;
	relmq__spool spool;
	relmq__summary groups;
	relmq__buf line;
	const char *by; /* NULL: each message by itself */
	bool json;
	bool queues; /* several queues are listed, so each row names its queue */
	bool nomem;
	uint64_t count;
} listing;

/* --- the table ---------------------------------------------------------------------------------- */

static void print_cell(FILE *out, const char *text, int width)
{
	relmq__cell_print(out, text, strlen(text), width);
	(void) fputs("  ", out);
}

static void print_heading(const listing *l)
{
	FILE *out = l->spool.out;
	print_cell(out, "ID", ID_WIDTH);
	print_cell(out, "KEY", KEY_WIDTH);
	print_cell(out, "TYPE", TYPE_WIDTH);
	if (l->queues)
		print_cell(out, "QUEUE", QUEUE_WIDTH);
	(void) fputs("ATTEMPTS  AGE    REASON\n", out);
}

static void print_row(const listing *l, const relmq__parked *m)
{
	FILE *out = l->spool.out;
	char age[RELMQ__AGE_SIZE];
	int id_bytes = (int) strlen(m->id);
	relmq__age_text(m->age_s, age);
	print_cell(out, m->id, id_bytes > ID_WIDTH ? id_bytes : ID_WIDTH); /* `show` needs the whole id */
	print_cell(out, m->key, KEY_WIDTH);
	print_cell(out, m->type, TYPE_WIDTH);
	if (l->queues)
		print_cell(out, m->queue, QUEUE_WIDTH);
	(void) fprintf(out, "%8lld  %-5s  ", (long long) m->attempts, age);
	relmq__cell_print_last(out, m->reason, strlen(m->reason), REASON_WIDTH);
}

/* --- one message ---------------------------------------------------------------------------------- */

static void print_json(listing *l, const relmq__msg *msg, const relmq__parked *m)
{
	relmq__buf_reset(&l->line);
	relmq__buf_adds(&l->line, "{");
	relmq__parked_members(&l->line, m);
	relmq__buf_addf(&l->line, ",\"body_bytes\":%zu}\n", msg->body.len);
	l->nomem = l->line.failed;
	if (!l->nomem)
		(void) fwrite(l->line.data, 1, l->line.len, l->spool.out);
}

static relmq__fate list_one(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	listing *l = arg;
	if (l->nomem || relmq__select_is_over(&l->selected) || relmq__spool_is_over(&l->spool))
		return RELMQ__ENOUGH;
	if (!relmq__select_takes(&l->selected, m))
		return RELMQ__KEEP;
	if (l->by != NULL) {
		l->nomem = !relmq__summary_add(&l->groups, m);
	} else if (l->json) {
		print_json(l, msg, m);
	} else {
		if (l->count == 0)
			print_heading(l);
		print_row(l, m);
	}
	l->count++;
	return RELMQ__KEEP;
}

/* --- the command ------------------------------------------------------------------------------------ */

static void print_end(listing *l, const relmq__walk *w)
{
	FILE *out = l->spool.out;
	if (l->by != NULL)
		l->nomem = !relmq__summary_print(&l->groups, out, l->json) || l->nomem;
	if (l->json)
		return;
	(void) fprintf(out, "%llu ", (unsigned long long) l->count);
	if (!relmq__select_is_empty(&l->selected))
		(void) fprintf(out, "of %llu ", (unsigned long long) w->there);
	(void) fputs("parked message(s)", out);
	if (w->there == 0)
		(void) fputs("; `relmq status` counts those in the table message_parked", out);
	else if (l->by == NULL && l->count > MANY)
		(void) fputs("; --by reason tells how many there are of each kind", out);
	(void) putc('\n', out);
}

static int list_all(listing *l, const relmq__settings *s)
{
	relmq_error err;
	relmq__walk w = { .decide = list_one, .arg = l, .stop = relmq__program_stop() };
	l->queues = l->selected.queue == NULL && s->dlx.queue_count > 1;
	if (!relmq__spool_open(&l->spool))
		return relmq__program_fail("list: out of memory");
	relmq_code code = relmq__select_walk(&l->selected, s, &w, &err);
	if (code == RELMQ_OK || (err.native == AMQP_NOT_FOUND && w.there > 0))
		print_end(l, &w);
	int status = relmq__spool_close(&l->spool);
	if (code != RELMQ_OK)
		return relmq__program_fail("%s", err.text);
	if (l->nomem)
		return relmq__program_fail("list: out of memory");
	return status != RELMQ__EXIT_OK ? status : relmq__select_tell_missing(&l->selected, &w);
}

int relmq__dlx_list(const relmq__settings *s, const relmq__args *a)
{
	static listing l;
	int status = relmq__select_init(&l.selected, s, a);
	if (status != RELMQ__EXIT_OK)
		return status;
	l.json = relmq__args_has(a, "--json");
	l.by = relmq__args_text(a, "--by");
	l.groups.by = (unsigned) relmq__args_number(a, "--by", 0);
	status = list_all(&l, s);
	relmq__summary_free(&l.groups);
	relmq__buf_free(&l.line);
	return status;
}
