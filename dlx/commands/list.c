/* dlx/commands/list.c - `relmq parked list`: prints a table, one JSON object a line, or the count of each kind. The
 * text comes from messages, so control bytes are never printed raw. */
#include <string.h>

#include "dlx/commands/commands.h"
#include "dlx/commands/select.h"
#include "dlx/commands/spool.h"
#include "dlx/commands/summary.h"
#include "mq/connection.h"
#include "program/table.h"
#include "json/write.h"

enum { QUEUE_COLUMN = 3, MANY = 100 };

typedef struct listing {
	relmq__selector selected;
	relmq__printout spool;
	relmq__table table;
	relmq__summary groups;
	const char *by; /* the value of --by; NULL: each message is listed by itself */
	bool json;
	bool nomem;
	relmq__walk walk;
	uint64_t count, rows; /* messages listed; those of them that are in message_parked */
} listing;

/* --- the table ---------------------------------------------------------------------------------- */

static relmq__table_column columns[] = {
	{ "ID", 36, .whole = true }, /* never cut: `relmq parked show` needs the whole id */
	{ "KEY", .width = 16 },
	{ "TYPE", .width = 16 },
	[QUEUE_COLUMN] = { "QUEUE", 20, .whole = true },
	{ "ATTEMPTS", 8, .right = true },
	{ "AGE", 5, .whole = true },
	{ "REASON", .width = 100 },
	{ 0 },
};

static void print_row(relmq__table *t, const relmq__parked *m)
{
	relmq__table_text(t, m->id);
	relmq__table_bytes(t, m->key, m->key_len);
	relmq__table_bytes(t, m->type, m->type_len);
	relmq__table_text(t, m->queue);
	relmq__table_number(t, m->attempts);
	relmq__table_age(t, m->age_s);
	relmq__table_text(t, m->reason);
}

/* --- one message ---------------------------------------------------------------------------------- */

static void print_json(listing *l, const relmq__msg *msg, const relmq__parked *m)
{
	relmq__buf line = { 0 };
	relmq__json_object(&line, NULL);
	relmq__parked_members(&line, m);
	relmq__json_uint(&line, "body_bytes", msg->body.len);
	relmq__json_end_object(&line);
	l->nomem = !relmq__json_put(&line, l->spool.out);
}

static relmq__decision list_one(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	listing *l = arg;
	if (l->nomem || relmq__selector_is_over(&l->selected) || relmq__printout_is_over(&l->spool))
		return RELMQ__ENOUGH;
	if (!relmq__selector_takes(&l->selected, m))
		return RELMQ__KEEP;

	if (l->by != NULL) {
		l->nomem = !relmq__summary_add(&l->groups, m);
	} else if (l->json) {
		print_json(l, msg, m);
	} else {
		print_row(&l->table, m);
	}

	l->count++;
	l->rows += l->walk.row != 0;
	return RELMQ__KEEP;
}

/* --- the command ------------------------------------------------------------------------------------ */

static void print_end(listing *l)
{
	const relmq__walk *w = &l->walk;
	FILE *out = l->spool.out;
	if (l->by != NULL) {
		if (!relmq__summary_print(&l->groups, out, l->json))
			l->nomem = true;
	}

	if (l->json)
		return;

	(void) fprintf(out, "%llu ", (unsigned long long) l->count);
	if (!relmq__selector_is_empty(&l->selected))
		(void) fprintf(out, "of %llu ", (unsigned long long) w->there);
	(void) fputs("parked message(s)", out);
	if (l->rows > 0 && l->selected.from_queue)
		(void) fprintf(out, ", %llu of them in the table message_parked", (unsigned long long) l->rows);
	if (w->there == 0 && (!l->selected.from_table || l->selected.no_database))
		(void) fputs("; `relmq status` counts those in the table message_parked", out);
	else if (l->by != NULL && strcmp(l->by, "reason") == 0 && l->count > 0)
		(void) fputs("; --group GROUP selects one line", out);
	else if (l->by == NULL && l->count > MANY)
		(void) fputs("; --by reason tells how many there are of each kind", out);
	(void) putc('\n', out);
}

static int list_all(listing *l, const relmq__settings *s)
{
	relmq__error err;
	l->walk = (relmq__walk){ .decide = list_one, .arg = l, .stop = relmq__program_catch_stop() };
	columns[QUEUE_COLUMN].hidden = l->selected.queue != NULL || s->dlx.queue_count == 1;
	if (!relmq__printout_open(&l->spool))
		return relmq__program_fail("list: out of memory");

	l->table = (relmq__table){ l->spool.out, .columns = columns };

	relmq_code code = relmq__selector_walk(&l->selected, &l->walk, &err);
	if (code == RELMQ_OK || (relmq__queue_is_away(&err) && l->walk.there > 0))
		print_end(l);
	int status = relmq__printout_close(&l->spool);

	if (code != RELMQ_OK)
		return relmq__program_fail("%s", err.text);
	if (l->nomem)
		return relmq__program_fail("list: out of memory");
	if (l->groups.others > 0)
		return relmq__program_fail("list: too many groups, so %llu message(s) are in none: add a filter",
		    (unsigned long long) l->groups.others);
	return status != RELMQ__EXIT_OK ? status : relmq__selector_tell_missing(&l->selected, &l->walk);
}

int relmq__dlx_list(const relmq__settings *s, const relmq__args *a)
{
	static listing l;
	l.json = relmq__args_has(a, "--json");
	int status = relmq__selector_init(&l.selected, s, a, l.json ? RELMQ__FOR_PROGRAMS : RELMQ__FOR_PEOPLE);
	if (status != RELMQ__EXIT_OK)
		return status;

	l.by = relmq__args_text(a, "--by");
	l.groups.by = (unsigned) relmq__args_number(a, "--by", 0);

	status = list_all(&l, s);
	relmq__summary_free(&l.groups);
	return status;
}
