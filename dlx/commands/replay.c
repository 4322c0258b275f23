/* dlx/commands/replay.c - `relmq parked replay`: sends parked messages again, unchanged or edited. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cell.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/select.h"
#include "dlx/operate/key_turns.h"
#include "dlx/operate/mover.h"
#include "dlx/risk/risk.h"
#include "program/action.h"
#include "program/table.h"
#include "records/message/conflict.h"
#include "records/queues/ladder_names.h"

enum {
	SAY_ROWS = 100,
	FACTS_MS = 5000 /* older facts about an inbox are read again, because a slow replay may take hours */
};

typedef struct destination {
	char queue[RELMQ__QUEUE_NAME_SIZE]; /* the queue that `facts` were read for; "": none yet */
	relmq__risk_facts facts;
	int64_t read_ms;
} destination;

typedef struct replay_job {
	relmq__selector selected;
	relmq__command_action command;
	relmq__mover mover;
	relmq__edit edit;
	relmq__buf body;
	bool yes, verbose;
	relmq__replay_flags flags;
	destination direct, by_exchange; /* with --to origin, messages of both kinds may alternate */
	relmq__error unread;             /* why a destination's facts could not be read */
	uint64_t at_risk[RELMQ__RISKS];  /* messages that stay parked for each risk */
	int64_t exceeded_ms;             /* the retention that the last message counted in `forgotten` has exceeded */
	char unrecorded[RELMQ__QUEUE_NAME_SIZE]; /* the queue of the last RELMQ__RISK_UNRECORDED */
	relmq__key_turns turns;
	const char *turns_queue; /* the last queue that `turns` were read for */
	bool walks_again;        /* for the messages that have come before their turn */
	uint64_t held;           /* the messages that the first walk has held back, and that are not replayed yet */
	uint64_t chosen;
	uint64_t conflicts;          /* that stay, because they would go to an exchange */
	uint64_t forgotten, nowhere; /* messages older than inbox_retention; those whose first destination is unknown */
	relmq__progress_line progress;
} replay_job;

/* --- options --------------------------------------------------------------------------------- */

static int read_body(replay_job *c, const char *path)
{
	enum { BODY_MAX = (512 << 20) - 1 };
	char part[BUFSIZ];
	struct stat facts;
	FILE *f = fopen(path, "rb");
	bool too_large = f != NULL && fstat(fileno(f), &facts) == 0 && facts.st_size > BODY_MAX;

	while (f != NULL && !feof(f) && !ferror(f) && !too_large && !c->body.failed) {
		size_t n = fread(part, 1, sizeof(part), f);
		too_large = c->body.len + n > BODY_MAX;
		relmq__buf_add(&c->body, part, too_large ? 0 : n);
	}

	int status = RELMQ__EXIT_OK;
	if (too_large)
		status = relmq__program_fail("%s is too large: a body has 512 MiB at most", path);
	else if (f == NULL || ferror(f) || c->body.failed)
		status = relmq__program_fail("cannot read %s: %s", path, strerror(c->body.failed ? ENOMEM : errno));

	if (f != NULL)
		(void) fclose(f);
	c->command.action.body = c->body.data;
	c->command.action.body_len = c->body.len;
	return status;
}

static int take_edit(replay_job *c, const relmq__args *a)
{
	relmq__error err;
	relmq__action *action = &c->command.action;
	relmq__edit *e = &c->edit;
	*e = (relmq__edit){ action, relmq__args_text(a, "--edit"), .force = "--force" };
	action->forced = relmq__args_has(a, "--force");

	for (const relmq__arg *o = a->options; o < a->options + a->option_count; o++) {
		bool set = strcmp(o->name, "--header") == 0;
		if (!set && strcmp(o->name, "--no-header") != 0)
			continue;
		if (set != (strchr(o->text, '=') != NULL))
			return relmq__program_misuse("%s takes %s", o->name, set ? "NAME=VALUE" : "a name");
		if (e->header_count == RELMQ__EDIT_HEADERS_MAX)
			return relmq__program_misuse("too many headers");
		e->headers[e->header_count++] = o->text;
	}

	if (e->source != NULL || e->header_count > 0) {
		action->kind = RELMQ__ACT_EDIT;
		c->mover.edit = e;
	}

	if (c->mover.edit != NULL && a->operand_count != 1)
		return relmq__program_misuse("an edit is for one message: name its id");
	if (relmq__edit_check(e, &err) != RELMQ_OK)
		return relmq__program_fail("%s", err.text);

	return e->source != NULL ? read_body(c, e->source) : RELMQ__EXIT_OK;
}

static int take_options(replay_job *c, const relmq__args *a)
{
	relmq__target *target = &c->mover.walk.to;
	const char *to = relmq__args_text(a, "--to"), *routing_key = relmq__args_text(a, "--routing-key");
	c->yes = relmq__args_has(a, "--yes");
	c->verbose = relmq__args_has(a, "--verbose");
	c->flags = (relmq__replay_flags){ relmq__args_has(a, "--force"), relmq__args_has(a, "--out-of-order") };
	c->mover.walk.rate = relmq__args_number(a, "--rate", 0);

	if (to != NULL && !relmq__target_parse(target, to))
		return relmq__program_misuse("--to takes origin, queue:NAME or exchange:NAME");
	if (routing_key != NULL && (target->kind != RELMQ__TO_EXCHANGE || target->routing_key != NULL))
		return relmq__program_misuse("--routing-key goes with --to exchange:NAME");

	if (routing_key != NULL)
		target->routing_key = routing_key;
	return take_edit(c, a);
}

/* --- choosing -------------------------------------------------------------------------------- */

static void print_row(replay_job *c, const relmq__parked *m, const relmq__address *to, bool forgotten)
{
	static const relmq__table_column columns[] = { { "", .width = 12 }, { "", .width = 36 }, { "", .open = true },
		{ 0 } };
	relmq__table t = { stdout, .columns = columns };
	if (c->chosen > SAY_ROWS && !c->verbose) {
		if (c->chosen == SAY_ROWS + 1)
			(void) printf("...\n");
		return;
	}

	relmq__progress_line_clear(&c->progress);
	relmq__table_text(&t, c->yes ? "replay" : "would replay");
	relmq__table_text(&t, m->id);
	(void) printf("to ");
	relmq__address_print(stdout, to);
	(void) printf("%s\n", forgotten ? "  (older than inbox_retention)" : "");
}

static uint64_t count_at_risk(const replay_job *c)
{
	uint64_t count = 0;
	for (relmq__risk risk = RELMQ__RISK_FORGOTTEN; risk < RELMQ__RISKS; risk++)
		count += c->at_risk[risk];
	return count;
}

/* Names a message that stays for its risk, so that a person can check its effect. */
static void print_kept(replay_job *c, const relmq__parked *m)
{
	if (count_at_risk(c) > SAY_ROWS && !c->verbose)
		return;

	relmq__progress_line_clear(&c->progress);
	(void) printf("stays parked  ");
	relmq__cell_print_whole(stdout, m->id, strlen(m->id));
	(void) printf("\n");
}

static void print_edit(const relmq__buf *what)
{
	(void) printf("  edited: ");
	relmq__cell_print_whole(stdout, what->data, what->len);
	(void) printf("\n");
}

static relmq_code open_database(replay_job *c, relmq__error *err)
{
	relmq__parked_rows *rows = &c->selected.rows;
	bool is_in_use = c->mover.walk.row != 0 && rows->db.mysql != NULL; /* the walk of the rows renews its session */
	return is_in_use ? RELMQ_OK : relmq__parked_rows_open(rows, err);
}

/* The facts about the queues that get a replay to this address. A failure is left in c->unread. A forced replay goes on
 * without the database, and does not wait for it again: its consumer still judges the order. */
static relmq__risk_facts *facts_for(replay_job *c, const relmq__address *to)
{
	char queue[RELMQ__QUEUE_NAME_SIZE];

	bool is_direct = to->exchange.len == 0 && to->routing_key.len > 0;
	destination *d = is_direct ? &c->direct : &c->by_exchange;
	amqp_bytes_t name = is_direct ? to->routing_key : amqp_cstring_bytes(c->mover.walk.queue);
	(void) snprintf(queue, sizeof(queue), "%.*s", RELMQ__BYTES(name));

	bool is_outdated = relmq__now_ms() - d->read_ms >= RELMQ_FAIL_NUMBER("replay.facts_ms", FACTS_MS);
	if (strcmp(d->queue, queue) == 0 && !is_outdated)
		return &d->facts;

	memcpy(d->queue, queue, sizeof(queue));
	relmq__risk_free(&d->facts);
	d->facts.kept.ms = c->selected.rows.settings->consumer.inbox_retention_ms;
	d->read_ms = relmq__now_ms();
	if (c->flags.force && (c->selected.no_database || c->unread.code != RELMQ_OK))
		return &d->facts;

	c->unread.code = open_database(c, &c->unread);
	if (c->unread.code == RELMQ_OK)
		c->unread.code = relmq__risk_read(
		    &d->facts, &c->selected.rows.db, c->selected.rows.settings, queue, !is_direct, &c->unread);
	d->read_ms = relmq__now_ms();
	return &d->facts;
}

/* A failure is left in c->unread. */
static relmq__risk risk_of(replay_job *c, relmq__risk_facts *facts, const relmq__parked *m)
{
	relmq__dead_letter letter = relmq__risk_letter(m, relmq__risk_order_hash(facts, m->key));
	if (letter.written_s < 0 && c->mover.walk.parked_us > 0)
		letter.written_s = (int64_t) (c->mover.walk.parked_us / 1'000'000);

	relmq__overtaking order = relmq__overtaking_of(&facts->order, &letter);
	bool are_read = c->unread.code == RELMQ_OK && facts->consumer[0] != '\0';
	if (order.needs_search && are_read && !c->flags.out_of_order) {
		c->unread.code = relmq__overtaking_search_inbox(
		    &facts->order, &c->selected.rows.db, facts->consumer, order.parked_us, &c->unread);
		order = relmq__overtaking_of(&facts->order, &letter);
	}
	return relmq__risk_of(facts, &letter, &order, c->flags);
}

/* Whether the message is older than the retention, which gets it a warning if it is replayed. */
static bool is_forgotten(replay_job *c, const relmq__risk_facts *facts, const relmq__parked *m)
{
	int64_t kept_ms = facts->kept.ms;
	bool forgotten = kept_ms > 0 && m->age_s > kept_ms / 1000;
	if (forgotten)
		c->exceeded_ms = kept_ms;
	return forgotten;
}

/* Tells the consumer what the person has allowed. False: out of memory. */
static bool add_flags(const replay_job *c, relmq__msg *msg, const relmq__parked *m)
{
	if (m->is_conflict && !relmq__conflict_force(msg))
		return false;
	return relmq__replay_set_flags(msg, c->flags);
}

/* Without the database, the messages go as they lie, and the consumer judges their order. */
static bool has_its_turn(replay_job *c, const relmq__parked *m)
{
	relmq__error ignored;
	relmq__db *db = &c->selected.rows.db;
	const char *queue = c->mover.walk.queue;

	if (!c->walks_again && c->turns_queue != queue && db->mysql != NULL) {
		(void) relmq__key_turns_read(&c->turns, db, queue, &ignored);
		c->turns_queue = queue;
	}

	/* A message counts for --limit only in its turn. */
	bool has_turn = relmq__key_turns_take(&c->turns, queue, m->id);
	if (!has_turn && !c->walks_again) {
		c->held++;
		c->selected.taken--;
	}
	if (has_turn && c->walks_again) {
		c->held--;
		c->selected.taken++;
	}
	return has_turn;
}

static bool is_selected(replay_job *c, const relmq__parked *m)
{
	if (c->walks_again)
		return relmq__key_turns_was_held(&c->turns, c->mover.walk.queue, m->id);
	return relmq__selector_takes(&c->selected, m);
}

static relmq__decision choose(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	replay_job *c = arg;
	relmq__address to;
	if (relmq__selector_is_over(&c->selected))
		return RELMQ__ENOUGH;
	if (!is_selected(c, m))
		return RELMQ__KEEP;

	if (!relmq__target_address(&c->mover.walk.to, m, c->mover.walk.queue, &to)) {
		c->nowhere++;
		return RELMQ__KEEP;
	}

	/* A conflict may have got a new id, under which the other queues of an exchange would run it again. */
	if (to.exchange.len > 0 && relmq__msg_header(msg, RELMQ__CONFLICT_H_FIRST) != NULL) {
		c->conflicts++;
		return RELMQ__KEEP;
	}

	relmq__risk_facts *facts = facts_for(c, &to);
	relmq__risk risk = risk_of(c, facts, m);
	if (!c->flags.force && c->unread.code != RELMQ_OK)
		return RELMQ__ENOUGH;

	if (risk == RELMQ__RISK_UNRECORDED)
		memcpy(c->unrecorded, facts->unrecorded, sizeof(c->unrecorded));
	if (risk != RELMQ__RISK_NONE) {
		c->at_risk[risk]++;
		print_kept(c, m);
		return RELMQ__KEEP;
	}

	if (!has_its_turn(c, m))
		return RELMQ__KEEP;
	if (c->yes && !add_flags(c, msg, m)) {
		c->mover.failed.code = relmq__fail_nomem(&c->mover.failed);
		return RELMQ__ENOUGH;
	}

	bool forgotten = is_forgotten(c, facts, m);
	c->forgotten += forgotten;
	c->chosen++;
	print_row(c, m, &to, forgotten);
	return RELMQ__REPLAY;
}

static bool must_end(const replay_job *c)
{
	bool lacks_facts = !c->flags.force && c->unread.code != RELMQ_OK;
	bool has_failed = c->mover.failed.code != RELMQ_OK || lacks_facts;
	return has_failed || *c->mover.walk.stop || relmq__selector_is_over(&c->selected);
}

/* The counts of what is parked are those of the first walk. */
static relmq_code walk_in_turns(replay_job *c, relmq__error *err)
{
	relmq__walk *w = &c->mover.walk;
	relmq_code code = relmq__selector_walk(&c->selected, w, err);
	const relmq__walk first = *w;

	c->walks_again = true;
	while (code == RELMQ_OK && !must_end(c) && relmq__key_turns_need_walk(&c->turns)) {
		w->enough = false;
		code = relmq__selector_walk(&c->selected, w, err);
	}

	w->there = first.there;
	w->seen = first.seen;
	w->enough = w->enough || first.enough;
	return code;
}

/* --- the result ------------------------------------------------------------------------------ */

static void report(void *arg)
{
	replay_job *c = arg;
	if (!c->verbose)
		relmq__selector_report(&c->mover.walk, &c->progress);
}

/* A parked message may already have taken effect through another copy. Once the inbox has purged the id, a replay
 * repeats that effect. */
static void warn_of_forgotten(const replay_job *c)
{
	char kept[RELMQ__DURATION_SIZE];
	if (c->forgotten == 0)
		return;

	relmq__duration_text(c->exceeded_ms, kept);
	(void) relmq__program_fail(
	    "warning: %llu message(s) older than consumer.inbox_retention (%s): the inbox may have "
	    "forgotten that one had its effect, and then it has it again",
	    (unsigned long long) c->forgotten, kept);
}

static void tell_of_risk(const replay_job *c, relmq__risk risk)
{
	unsigned long long count = c->at_risk[risk];
	const char *text = relmq__risk_text(risk);
	if (count == 0)
		return;

	if (risk == RELMQ__RISK_UNRECORDED)
		(void) relmq__program_fail(
		    "%llu message(s) stay because of queue %s: %s; if nobody uses that queue, retire it; --force replays them",
		    count, c->unrecorded, text);
	else
		(void) relmq__program_fail(
		    "%llu message(s) stay: %s; %s replays them", count, text, relmq__risk_flag(risk));
}

static void print_sum(const replay_job *c)
{
	const relmq__walk *w = &c->mover.walk;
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

	if (c->conflicts > 0)
		(void) relmq__program_fail(
		    "%llu conflict(s) stay, because other queues of the exchange could run them again: leave out --to",
		    (unsigned long long) c->conflicts);

	for (relmq__risk risk = RELMQ__RISK_FORGOTTEN; risk < RELMQ__RISKS; risk++)
		tell_of_risk(c, risk);
}

static int finish(replay_job *c, relmq_code code, const relmq__error *err)
{
	const relmq__walk *w = &c->mover.walk;
	if (c->mover.failed.code == RELMQ_EINVAL)
		return relmq__program_fail("%s; it stays parked", err->text);

	if (code == RELMQ_OK || w->seen > 0)
		print_sum(c);

	/* This failure comes first, because the broker may have given up during the wait for the database. */
	if (!c->flags.force && c->unread.code != RELMQ_OK)
		return relmq__program_fail(
		    "the rest stays parked, because the inbox cannot be asked: %s; run it again when"
		    " the database answers; --force replays without that check",
		    c->unread.text);
	if (code != RELMQ_OK)
		return relmq__program_fail(
		    "%s%s", err->text, w->refusals || w->seen == 0 ? "" : "; the rest stays parked: run it again");

	bool all = w->seen == w->there && c->held == 0 && (!c->yes || w->replayed + w->refused == c->chosen);
	if (*w->stop && !all) {
		(void) relmq__program_fail("stopped; the rest stays parked");
		return RELMQ__EXIT_STOPPED;
	}

	int missing = relmq__selector_tell_missing(&c->selected, w);
	return c->nowhere + c->conflicts + count_at_risk(c) > 0 ? RELMQ__EXIT_FAILED : missing;
}

int relmq__dlx_replay(const relmq__settings *s, const relmq__args *a)
{
	static replay_job c;
	relmq__error err = {};
	relmq__command_action_init(&c.command, RELMQ__ACT_REPLAY, relmq__args_text(a, "--why"), a);
	c.mover = (relmq__mover){ .choose = choose, .edited = print_edit, .meanwhile = report, .arg = &c };

	int status = relmq__selector_init(&c.selected, s, a, RELMQ__TO_SEND);
	c.selected.action = &c.command;
	if (status == RELMQ__EXIT_OK)
		status = take_options(&c, a);
	if (status != RELMQ__EXIT_OK)
		return status;

	c.mover.dry = !c.yes;
	c.selected.rows.changes = c.yes;
	relmq__mover_init(&c.mover, s, &c.command.record, relmq__program_catch_stop());

	relmq_code code = relmq__mover_end(&c.mover, walk_in_turns(&c, &err), &err);
	relmq__progress_line_clear(&c.progress);
	relmq__failure_updates_warn(&c.mover.failures);

	status = relmq__command_action_end(&c.command, finish(&c, code, &err), &err);
	relmq__mover_free(&c.mover);
	relmq__key_turns_free(&c.turns);
	relmq__risk_free(&c.direct.facts);
	relmq__risk_free(&c.by_exchange.facts);
	relmq__buf_free(&c.body);
	return status;
}
