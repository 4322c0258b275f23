/* dlx/operate/act.c - an action on parked messages by way of a selection: chooses them by a search, and gives a mover
 * first the rows and then the queue. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/minmax.h"
#include "dlx/operate/catalog.h"
#include "dlx/operate/key_turns.h"
#include "dlx/operate/mover.h"
#include "dlx/parking/decided.h"
#include "dlx/parking/resend.h"
#include "dlx/risk/risk.h"
#include "dlx/table/parked_json.h"
#include "dlx/table/row_walk.h"

static relmq__edit edit_of(const relmq__action *a)
{
	return (relmq__edit){ a, "the new body", .force = "forcing", .is_typed = true };
}

/* Equal copies in a parking queue have one handle, and each item of an action names only one of them. Returns the flag
 * in `used` of an item with this handle that no copy has used yet, or NULL. */
static bool *unused_item(const relmq__action *a, bool *used, uint64_t handle)
{
	for (size_t i = 0; i < a->item_count; i++)
		if (a->items[i] == handle && !used[i])
			return &used[i];
	return NULL;
}

/* --- choosing --------------------------------------------------------------------------------- */

typedef struct parked_search {
	relmq__selection *selection;
	const relmq__action *action;
	relmq__risk_facts facts; /* empty for a drop */
	int64_t search_after_us; /* from when the inbox must be searched for these messages; INT64_MAX: not at all */
	uint64_t at_risk[RELMQ__RISKS]; /* counts the messages that stay parked */
	bool *used;                     /* for each item */
	relmq__error edit;              /* why the edit cannot be made */
} parked_search;

/* Tries the edit on a copy of the message, so that a preview refuses what the run would refuse. */
static void try_edit(parked_search *c, const relmq__found *m)
{
	char why[200];
	const relmq__part *body = &m->parts[RELMQ__FOUND_BODY], *props = &m->parts[RELMQ__FOUND_PROPERTIES];
	const relmq__edit edit = edit_of(c->action);
	relmq__buf what = { 0 };
	relmq__msg *msg = relmq__msg_new();
	json_t *properties = json_loadb(props->bytes, props->len, 0, NULL);

	if (body->len < m->size)
		(void) relmq__fail(
		    &c->edit, RELMQ_EINVAL, 0, "the body is too large to be edited here: use relmq parked replay");
	else if (msg != NULL && relmq__parked_props_read(msg, properties, NULL, why, sizeof(why)) &&
	    relmq__msg_set_body(msg, body->bytes, body->len))
		c->edit.code = relmq__edit_apply(&edit, msg, &what, &c->edit);

	json_decref(properties);
	relmq__msg_free(msg);
	relmq__buf_free(&what);
}

static relmq__dead_letter letter_of(const parked_search *c, const relmq__found *m)
{
	bool has_only_row = m->written_s < 0 && m->born_us > 0;
	return (relmq__dead_letter){ .id = amqp_cstring_bytes(m->parts[RELMQ__FOUND_ID].bytes),
		.order_hash = relmq__risk_order_hash(&c->facts, m->parts[RELMQ__FOUND_KEY].bytes),
		.written_s = has_only_row ? (int64_t) (m->born_us / 1'000'000) : m->written_s,
		.dead_lettered_s = m->dead_lettered_s,
		.is_conflict = m->is_conflict };
}

static void note_needed_search(void *arg, const char *queue, const relmq__found *m)
{
	parked_search *c = arg;
	(void) queue;
	const relmq__dead_letter letter = letter_of(c, m);
	const relmq__overtaking order = relmq__overtaking_of(&c->facts.order, &letter);
	if (order.needs_search)
		c->search_after_us = relmq__min(c->search_after_us, order.parked_us);
}

/* The session is busy while a search offers its messages. So a search of its own first finds out what they need. */
static relmq_code read_facts(
    relmq__catalog *catalog, relmq__db *db, relmq__search search, parked_search *c, relmq__error *err)
{
	search.found = note_needed_search;
	search.whole = false;
	c->search_after_us = INT64_MAX;

	relmq_code code = relmq__risk_read(&c->facts, db, relmq__catalog_settings(catalog), search.queue, false, err);
	if (code == RELMQ_OK)
		code = relmq__catalog_search(catalog, db, &search, err);
	if (code == RELMQ_OK && c->search_after_us != INT64_MAX)
		code = relmq__overtaking_search_inbox(&c->facts.order, db, c->facts.consumer, c->search_after_us, err);
	return code;
}

/* The page cannot overrule a risk, because the effects must first be checked outside relmq. */
static void choose_one(void *arg, const char *queue, const relmq__found *m)
{
	parked_search *c = arg;
	relmq__preview *p = c->selection->preview;
	(void) queue;
	if (c->action->item_count > 0) {
		bool *item = unused_item(c->action, c->used, m->handle);
		if (item == NULL)
			return;
		*item = true;
	}

	if (p != NULL && c->action->group != 0 && p->pattern[0] == '\0')
		(void) snprintf(
		    p->pattern, sizeof(p->pattern), "%s", relmq__pattern_of(m->parts[RELMQ__FOUND_REASON].bytes).text);

	if (c->action->kind != RELMQ__ACT_DROP) {
		const relmq__dead_letter letter = letter_of(c, m);
		const relmq__overtaking order = relmq__overtaking_of(&c->facts.order, &letter);
		relmq__risk risk = relmq__risk_of(&c->facts, &letter, &order, (relmq__replay_flags){});
		c->at_risk[risk]++;
		if (risk != RELMQ__RISK_NONE)
			return;
	}

	if (!relmq__selection_offer(c->selection, (relmq__chosen){ m->handle, m->size, m->born_us },
	        m->parts[RELMQ__FOUND_ID].bytes, m->parts[RELMQ__FOUND_REASON].bytes))
		return;
	if (c->action->kind == RELMQ__ACT_EDIT && c->selection->found.count == 1)
		try_edit(c, m);
}

static relmq_code check_broker(const relmq__catalog *catalog, relmq__db *db, relmq__error *err)
{
	relmq__error why;
	relmq_code code = relmq__resend_check(relmq__catalog_settings(catalog), db, &why);
	if (code == RELMQ_ECONFIG)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s", why.text);
	if (code != RELMQ_OK)
		*err = why;
	return code;
}

/* Says how many messages stay parked, and names one of their risks. Leaves `why` as it is if there is none. */
static void describe_risks(const parked_search *c, relmq__error *why)
{
	uint64_t count = 0;
	relmq__risk commonest = RELMQ__RISK_FORGOTTEN;
	for (relmq__risk risk = RELMQ__RISK_FORGOTTEN; risk < RELMQ__RISKS; risk++) {
		count += c->at_risk[risk];
		if (c->at_risk[risk] > c->at_risk[commonest])
			commonest = risk;
	}

	if (count > 0)
		(void) relmq__fail(why, RELMQ_EINVAL, 0,
		    "%llu message(s) stay parked; %llu need relmq parked replay %s: %s", (unsigned long long) count,
		    (unsigned long long) c->at_risk[commonest], relmq__risk_flag(commonest),
		    relmq__risk_text(commonest));
}

relmq_code relmq__catalog_choose(
    relmq__catalog *catalog, relmq__db *db, const relmq__action *a, relmq__selection *selection, relmq__error *err)
{
	bool edits = a->kind == RELMQ__ACT_EDIT;
	parked_search c = { selection, a, .edit = {} };
	relmq__search s = { a->queue, .handles = a->items, .handle_count = a->item_count, .whole = edits,
		.found = choose_one, .arg = &c };
	if (a->queue == NULL || (edits && (a->item_count != 1 || a->body == NULL)))
		return relmq__fail(err, RELMQ_EINVAL, 0, "an action needs a queue, and an edit one message and a body");
	if (a->msg_id != NULL || a->key != NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "parked messages are chosen here by a group or a search");

	if (a->item_count == 0) {
		s.text = a->search;
		s.group = a->group;
	}

	c.used = calloc(a->item_count + 1, sizeof(*c.used));
	if (c.used == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = a->kind == RELMQ__ACT_DROP ? RELMQ_OK : check_broker(catalog, db, err);
	if (code == RELMQ_OK && a->kind != RELMQ__ACT_DROP)
		code = read_facts(catalog, db, s, &c, err);
	if (code == RELMQ_OK)
		code = relmq__catalog_search(catalog, db, &s, err);
	relmq__risk_free(&c.facts);
	free(c.used);

	relmq__error risks = {};
	describe_risks(&c, &risks);
	if (code == RELMQ_OK && risks.code != RELMQ_OK && selection->found.count == 0)
		return relmq__fail(err, risks.code, 0, "%s", risks.text);
	if (code == RELMQ_OK && c.edit.code != RELMQ_OK)
		return relmq__fail(err, c.edit.code, 0, "%s", c.edit.text);

	relmq__preview *p = selection->preview;
	if (code == RELMQ_OK && p == NULL && s.note[0] != '\0' && selection->found.count < selection->shown.count)
		return relmq__fail(err, RELMQ_EINVAL, 0, "nothing was done; %s", s.note);
	if (s.last_touch < selection->found.last_touch)
		selection->found.last_touch = s.last_touch;

	const char *between = risks.code != RELMQ_OK && s.note[0] != '\0' ? "; " : "";
	if (p != NULL)
		(void) relmq__fit_text(p->warning, sizeof(p->warning), "%s%s%s", risks.text, between, s.note);
	return code;
}

/* --- acting ----------------------------------------------------------------------------------- */

typedef struct acting {
	relmq__catalog *catalog;
	relmq__mover mover;
	relmq__decision decision;
	bool in_queue;
	relmq__idset handles; /* of the chosen messages of the queue */
	size_t count, left;   /* of `handles`: all, and those not met yet; later equal messages stay */
	bool *used;           /* for each item of the action */
	bool kept_equal;      /* a message has stayed that equals a chosen one */
	relmq__key_turns turns;
	bool walks_again; /* for the messages that have come before their turn */
	volatile sig_atomic_t stop;
} acting;

static relmq__decision take_one(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	acting *a = arg;
	const char *queue = a->mover.walk.queue;

	if (a->in_queue && a->left == 0)
		return RELMQ__ENOUGH;

	const relmq__action *action = a->mover.record->action;
	const uint64_t handle = a->in_queue ? relmq__decided_hash(msg, what) | RELMQ__NO_ROW : 0;
	if (a->in_queue && !relmq__idset_has(&a->handles, handle))
		return RELMQ__KEEP;

	bool *item = unused_item(action, a->used, handle);
	if (a->in_queue && action->item_count > 0 && item == NULL) {
		a->kept_equal = true;
		return RELMQ__KEEP;
	}

	if (a->walks_again && !relmq__key_turns_was_held(&a->turns, queue, what->id))
		return RELMQ__KEEP;
	if (!relmq__key_turns_take(&a->turns, queue, what->id))
		return RELMQ__KEEP;

	if (item != NULL)
		*item = true;
	if (a->in_queue)
		a->left--;
	return a->decision;
}

static void copy_stop(void *arg)
{
	acting *a = arg;
	a->stop = relmq__catalog_is_stopped(a->catalog);
}

static relmq_code move(acting *a, relmq__db *db, const relmq__chosen *chosen, size_t count, relmq__error *err)
{
	relmq__walk *w = &a->mover.walk;
	size_t rows = 0;
	while (rows < count && (chosen[rows].handle & RELMQ__NO_ROW) == 0)
		rows++;

	a->count = a->left = count - rows;
	a->used = calloc(a->mover.record->action->item_count + 1, sizeof(*a->used));
	bool room = a->used != NULL && relmq__idset_init(&a->handles, a->left);
	for (size_t i = rows; i < count && room; i++)
		room = relmq__idset_add(&a->handles, chosen[i].handle);

	relmq_code code = room ? RELMQ_OK : relmq__fail_nomem(err);
	if (code == RELMQ_OK && a->decision == RELMQ__REPLAY)
		code = relmq__key_turns_read(&a->turns, db, w->queue, err);

	relmq__row_source table = { relmq__catalog_settings(a->catalog), db, .changes = true };
	while (code == RELMQ_OK) {
		a->in_queue = w->enough = false;
		code = relmq__row_walk_run(w, &table, chosen, rows, err);

		a->in_queue = true;
		if (code == RELMQ_OK && a->left > 0 && !w->enough)
			code = relmq__walk_run(w, err);

		a->walks_again = true;
		if (a->stop || a->mover.failed.code != RELMQ_OK || !relmq__key_turns_need_walk(&a->turns))
			break;
	}

	relmq__key_turns_free(&a->turns);
	free(a->used);
	return code;
}

relmq_code relmq__catalog_act(relmq__catalog *c, relmq__record *r, const relmq__selection *selection, relmq__error *err)
{
	const relmq__action *action = r->action;
	const relmq__edit edit = edit_of(action);
	acting a = { c, .decision = action->kind == RELMQ__ACT_DROP ? RELMQ__DROP : RELMQ__REPLAY };
	a.mover = (relmq__mover){
		.choose = take_one,
		.meanwhile = copy_stop,
		.arg = &a,
		.walk = { .queue = action->queue, .rate = action->rate, .limit = RELMQ__LIMIT_IGNORE }
	}; /* making the queue's copy has ruled out a delivery limit */
	if (action->kind == RELMQ__ACT_EDIT)
		a.mover.edit = &edit;
	relmq__mover_init(&a.mover, relmq__catalog_settings(c), r, &a.stop);

	uint64_t last_touch;
	relmq_code code = relmq__selection_last_touch(r->db, action->queue, &last_touch, err);
	if (code == RELMQ_OK)
		code = move(&a, r->db, (const void *) selection->chosen.data, selection->found.count, err);
	code = relmq__mover_end(&a.mover, code, err);

	if (code == RELMQ_OK && r->done == selection->found.count && !a.kept_equal)
		relmq__catalog_removed(c, r->db, action->queue, last_touch, &a.handles, a.count);
	if (a.mover.failures.failure.code != RELMQ_OK)
		LOG_WARN(
		    "serve", "relmq trace will not know that messages have moved: %s", a.mover.failures.failure.text);

	relmq__mover_free(&a.mover);
	relmq__idset_free(&a.handles);
	return code;
}
