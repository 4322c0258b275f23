/* dlx/commands/replay.c - `relmq-dlx replay`: sends parked messages again, unchanged or edited. */
#include <stdio.h>

#include "base/cell.h"
#include "base/clock.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/edit.h"
#include "dlx/commands/select.h"
#include "dlx/table/failure_marks.h"
#include "program/table.h"

enum { SAY_ROWS = 100 };

typedef struct choice {
	relmq__select selected;
	relmq__walk walk;
	relmq__edit edit;
	bool yes, verbose;
	int64_t remembered_ms; /* by the inbox; 0: for ever */
	uint64_t chosen;
	uint64_t forgotten, nowhere; /* messages older than that; messages whose first destination is not known */
	relmq_error failed;          /* an edit that could not be made */
	relmq__progress progress;
	relmq__failure_marks marks;
} choice;

/* --- options ------------------------------------------------------------------------------- */

static int take_options(choice *c, const relmq__args *a)
{
	relmq_error err;
	relmq__target *target = &c->walk.to;
	const char *to = relmq__args_text(a, "--to"), *routing_key = relmq__args_text(a, "--routing-key");
	c->yes = relmq__args_has(a, "--yes");
	c->verbose = relmq__args_has(a, "--verbose");
	c->walk.rate = relmq__args_number(a, "--rate", 0);
	if (to != NULL && !relmq__target_parse(target, to))
		return relmq__program_misuse("--to takes origin, queue:NAME or exchange:NAME");
	if (routing_key != NULL && (target->kind != RELMQ__TO_EXCHANGE || target->routing_key != NULL))
		return relmq__program_misuse("--routing-key goes with --to exchange:NAME");
	if (routing_key != NULL)
		target->routing_key = routing_key;
	const char *wrong = relmq__edit_init(&c->edit, a);
	if (wrong != NULL)
		return relmq__program_misuse("%s", wrong);
	return relmq__edit_load(&c->edit, &err) == RELMQ_OK ? RELMQ__EXIT_OK : relmq__program_fail("%s", err.text);
}

/* --- choosing -------------------------------------------------------------------------------- */

static void print_row(choice *c, const relmq__parked *m, const relmq__address *to, bool forgotten)
{
	static const relmq__table_column columns[] = { { "", .width = 12 }, { "", .width = 36 }, { "", .open = true },
		{ 0 } };
	relmq__table t = { stdout, .columns = columns };
	if (c->chosen > SAY_ROWS && !c->verbose) {
		if (c->chosen == SAY_ROWS + 1)
			(void) printf("...\n");
		return;
	}
	relmq__progress_clear(&c->progress);
	relmq__table_text(&t, c->yes ? "replay" : "would replay");
	relmq__table_text(&t, m->id);
	(void) printf("to ");
	relmq__address_print(stdout, to);
	(void) printf("%s\n", forgotten ? "  (older than inbox_retention)" : "");
}

/* False: the edit cannot be made. */
static bool edit(choice *c, relmq__msg *msg)
{
	relmq__buf what = { 0 };
	if (!relmq__edit_is_wanted(&c->edit))
		return true;
	bool ok = relmq__edit_apply(&c->edit, msg, &what, &c->failed) == RELMQ_OK;
	if (ok) {
		(void) printf("  edited: ");
		relmq__cell_print_whole(stdout, what.data, what.len);
		(void) printf("\n");
	}
	relmq__buf_free(&what);
	return ok;
}

static relmq__fate choose(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	choice *c = arg;
	relmq__address to;
	if (relmq__select_is_over(&c->selected))
		return RELMQ__ENOUGH;
	if (!relmq__select_takes(&c->selected, m))
		return RELMQ__KEEP;
	if (!relmq__target_address(&c->walk.to, m, c->walk.queue, &to)) {
		c->nowhere++;
		return RELMQ__KEEP;
	}
	bool forgotten = c->remembered_ms > 0 && m->age_s > c->remembered_ms / 1000;
	c->forgotten += forgotten;
	c->chosen++;
	print_row(c, m, &to, forgotten);
	if (!edit(c, msg))
		return RELMQ__ENOUGH;
	return c->yes ? RELMQ__REPLAY : RELMQ__KEEP;
}

/* --- the result --------------------------------------------------------------------------- */

static void on_arrived(void *arg, const relmq__msg *msg)
{
	choice *c = arg;
	relmq__failure_marks_add(&c->marks, amqp_cstring_bytes(c->walk.queue), msg);
}

static void report(void *arg)
{
	choice *c = arg;
	relmq__failure_marks_tend(&c->marks);
	if (!c->verbose)
		relmq__select_report(&c->walk, &c->progress);
}

/* A parked message may already have taken effect through another copy. */
static void warn_of_forgotten(const choice *c)
{
	char kept[RELMQ__DURATION_SIZE];
	if (c->forgotten == 0)
		return;
	relmq__duration_text(c->remembered_ms, kept);
	(void) relmq__program_fail(
	    "warning: %llu message(s) older than consumer.inbox_retention (%s): the inbox may have "
	    "forgotten that one had its effect, and then it has it again",
	    (unsigned long long) c->forgotten, kept);
}

static void print_sum(const choice *c)
{
	const relmq__walk *w = &c->walk;
	(void) printf("%llu of %llu parked message(s) %s", (unsigned long long) (c->yes ? w->replayed : c->chosen),
	    (unsigned long long) w->there, c->yes ? "replayed" : "would be replayed");
	if (!c->yes && c->chosen > 0)
		(void) printf("; add --yes to do it");
	if (w->refused > 0)
		(void) printf(", %llu refused", (unsigned long long) w->refused);
	(void) printf("\n");
	(void) fflush(stdout);
	warn_of_forgotten(c);
	if (c->nowhere > 0)
		(void) relmq__program_fail("%llu message(s) stay: where they were first published is not known; --to"
		                           " queue:NAME takes them",
		    (unsigned long long) c->nowhere);
}

static int finish(const choice *c, relmq_code code, const relmq_error *err)
{
	const relmq__walk *w = &c->walk;
	if (c->failed.code != RELMQ_OK)
		return relmq__program_fail("%s; it stays parked", c->failed.text);
	if (code == RELMQ_OK || w->seen > 0)
		print_sum(c);
	if (code != RELMQ_OK)
		return relmq__program_fail(
		    "%s%s", err->text, w->refusals || w->seen == 0 ? "" : "; the rest stays parked: run it again");
	bool all = w->seen == w->there && (!c->yes || w->replayed + w->refused == c->chosen);
	if (*w->stop && !all) {
		(void) relmq__program_fail("stopped; the rest stays parked");
		return RELMQ__EXIT_STOPPED;
	}
	int missing = relmq__select_tell_missing(&c->selected, w);
	return c->nowhere > 0 ? RELMQ__EXIT_FAILED : missing;
}

int relmq__dlx_replay(const relmq__settings *s, const relmq__args *a)
{
	static choice c;
	relmq_error err = RELMQ_ERROR_INIT;
	int status = relmq__select_init(&c.selected, s, a);
	if (status == RELMQ__EXIT_OK)
		status = take_options(&c, a);
	if (status != RELMQ__EXIT_OK)
		return status;
	c.remembered_ms = s->consumer.inbox_retention_ms;
	relmq__failure_marks_init(&c.marks, s, RELMQ__FAILURE_REPLAYED);
	c.walk.decide = choose;
	c.walk.arrived = on_arrived;
	c.walk.meanwhile = report;
	c.walk.arg = &c;
	c.walk.stop = relmq__program_stop();
	relmq_code code = relmq__select_walk(&c.selected, s, &c.walk, &err);
	relmq__progress_clear(&c.progress);
	relmq__failure_marks_write(&c.marks);
	relmq__edit_free(&c.edit);
	return finish(&c, code, &err);
}
