/* admin/messages/outbox/retry.c - `relmq outbox retry` and `skip`: finds the rows, and says what becomes of them. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "admin/messages/outbox/outbox.h"
#include "base/cell.h"
#include "program/program.h"
#include "program/table.h"

enum { TRIES = 5, SAY_ROWS = 100 };

typedef struct job {
	const relmq__outbox_request *request;
	relmq__record *record;
	relmq__action_kind kind;
	const char *verb;
	uint64_t chunk[RELMQ__CHANGE_ROWS], found;
	size_t chunk_count;
	relmq__bindings bindings; /* read only for a redirection */
	relmq__order_judge judge;
	uint64_t stayed[RELMQ__ROW_ORDERS]; /* the abandoned rows that are left, by cause */
	bool warned;
	relmq__error err; /* the first failure of a walk; RELMQ_OK: none */
} job;

/* --- many rows ---------------------------------------------------------------------------- */

static void flush(job *j)
{
	if (j->err.code == RELMQ_OK && j->chunk_count > 0)
		j->err.code = relmq__outbox_change(j->record, &j->judge, j->chunk, j->chunk_count, j->stayed, &j->err);
	j->chunk_count = 0;
}

static void say_name(const char *label, const char *name, size_t len)
{
	(void) printf(" %s \"", label);
	relmq__cell_print_whole(stdout, name, len);
	(void) printf("\"");
}

static void say_row(const job *j, MYSQL_ROW row, const unsigned long *lengths)
{
	static const relmq__table_column retried[] = { { "", .whole = true }, { "", 8, .whole = true },
		{ "", .width = 36 }, { "", .whole = true }, { 0 } };
	static const relmq__table_column redirected[] = { { "", .whole = true }, { "", 8, .whole = true },
		{ "", .width = 36 }, { "", .width = 9 }, { "", .open = true }, { 0 } };
	bool redirects = j->kind == RELMQ__ACT_REDIRECT;
	const char *status = row[RELMQ__CHANGE_STATUS];
	relmq__table t = { stdout, .columns = redirects ? redirected : retried };

	if (redirects)
		relmq__table_text(&t, "would redirect");
	else
		relmq__table_text(&t, j->kind == RELMQ__ACT_SKIP ? "would skip" : "would retry");
	relmq__table_text(&t, row[RELMQ__CHANGE_ID]);
	relmq__table_bytes(&t, row[RELMQ__CHANGE_MSG_ID], lengths[RELMQ__CHANGE_MSG_ID]);
	relmq__table_text(
	    &t, redirects ? relmq__outbox_state_of(status) : relmq__outbox_effect_on(j->kind, status).text);
	if (!redirects)
		return;

	(void) printf("from");
	say_name("exchange", row[RELMQ__CHANGE_EXCHANGE], lengths[RELMQ__CHANGE_EXCHANGE]);
	say_name("routing key", row[RELMQ__CHANGE_ROUTING_KEY], lengths[RELMQ__CHANGE_ROUTING_KEY]);
	(void) printf("\n");
}

static void warn_once(job *j, MYSQL_ROW row)
{
	const char *warning = relmq__outbox_drop_warning(j->request->settings, &j->bindings, j->record->action, row);
	if (warning != NULL && !j->warned)
		(void) relmq__program_fail("outbox %s: warning: row %s: %s", j->verb, row[RELMQ__CHANGE_ID], warning);
	j->warned = j->warned || warning != NULL;
}

static bool take_row(void *arg, MYSQL_ROW row, const unsigned long *lengths)
{
	job *j = arg;
	uint64_t id = strtoull(row[RELMQ__CHANGE_ID], NULL, 10);

	relmq__row_order order;
	j->err.code = relmq__order_of(&j->judge, id, row[RELMQ__CHANGE_STATUS], &order, &j->err);
	if (j->err.code != RELMQ_OK)
		return false;
	if (order != RELMQ__ROW_IN_ORDER) {
		j->stayed[order]++;
		return true;
	}

	warn_once(j, row);
	if (j->request->yes)
		j->chunk[j->chunk_count++] = id;
	else if (j->found < SAY_ROWS)
		say_row(j, row, lengths);
	else if (j->found == SAY_ROWS)
		(void) printf("...\n");

	j->found++;
	if (j->chunk_count == RELMQ__CHANGE_ROWS)
		flush(j);
	return j->err.code == RELMQ_OK && j->found != (uint64_t) j->request->limit;
}

static void say_changed(const job *j)
{
	const char *done = j->kind == RELMQ__ACT_SKIP ? "skipped" : "retried";
	uint64_t changed = j->record->done;

	if (!j->request->yes)
		(void) printf(
		    "%" PRIu64 " row(s) would be %s%s\n", j->found, done, j->found > 0 ? "; add --yes to do it" : "");
	else if (changed == j->found)
		(void) printf("%" PRIu64 " row(s) %s\n", changed, done);
	else
		(void) printf("%" PRIu64 " of %" PRIu64 " row(s) %s; the others had changed meanwhile\n", changed,
		    j->found, done);
}

static void say_redirected(const job *j)
{
	const relmq__action *a = j->record->action;
	bool yes = j->request->yes, to_queue = j->request->to_queue != NULL;
	uint64_t changed = j->record->done;

	(void) printf("%" PRIu64 " row(s) %sredirected to", yes ? changed : j->found, yes ? "" : "would be ");
	if (!to_queue && a->to_exchange != NULL)
		say_name("exchange", a->to_exchange, strlen(a->to_exchange));
	if (a->to_routing_key != NULL)
		say_name(to_queue ? "queue" : "routing key", a->to_routing_key, strlen(a->to_routing_key));

	if (!yes && j->found > 0)
		(void) printf("; add --yes to do it");
	if (yes && j->err.code == RELMQ_OK && changed < j->found)
		(void) printf("; %" PRIu64 " more had been sent meanwhile", j->found - changed);
	(void) printf("\n");
}

/* Returns the exit status. */
static int say_stayed(const job *j)
{
	int status = RELMQ__EXIT_OK;
	(void) fflush(stdout);

	for (relmq__row_order order = RELMQ__ROW_OVERTAKEN; order < RELMQ__ROW_ORDERS; order++)
		if (j->stayed[order] > 0)
			status =
			    relmq__program_fail("%" PRIu64 " row(s) stay abandoned: %s; --out-of-order retries them",
			        j->stayed[order], relmq__order_text(order));
	return status;
}

/* --- named rows --------------------------------------------------------------------------- */

/* Reads the row if the action would change it. NULL: it would not, and the reason is printed; or the row could not be
 * read, and `err` says why. */
static MYSQL_ROW read_row(const job *j, uint64_t id, MYSQL_RES **res, relmq__error *err)
{
	err->code =
	    relmq__outbox_named(j->record->db, &(relmq__outbox_ref){ .id = id }, RELMQ__CHANGE_COLUMNS, 1, res, err);
	MYSQL_ROW row = err->code == RELMQ_OK ? mysql_fetch_row(*res) : NULL;

	relmq__outbox_effect effect = { false, "is gone: it was sent and deleted, or never was" };
	if (row != NULL)
		effect = relmq__outbox_effect_on_named(j->record->db, j->kind, row);

	if (err->code == RELMQ_OK && !effect.changes)
		(void) relmq__program_fail("row %" PRIu64 " %s", id, effect.text);
	return effect.changes ? row : NULL;
}

static int redirect_row(job *j, uint64_t id)
{
	MYSQL_RES *res = NULL;
	MYSQL_ROW row = j->err.code == RELMQ_OK ? read_row(j, id, &res, &j->err) : NULL;
	if (row != NULL)
		(void) take_row(j, row, mysql_fetch_lengths(res));
	mysql_free_result(res);
	return row != NULL ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED;
}

/* Reads the row's state and changes the row. If a relay has changed the row in between, starts again, up to TRIES
 * times. */
static int change_row(job *j, uint64_t id)
{
	relmq__error err = {};
	for (int i = 0; i < TRIES; i++) {
		MYSQL_RES *res = NULL;
		uint64_t before = j->record->done;

		MYSQL_ROW row = read_row(j, id, &res, &err);
		const char *text =
		    row != NULL ? relmq__outbox_effect_on(j->kind, row[RELMQ__CHANGE_STATUS]).text : NULL;
		if (row != NULL)
			warn_once(j, row);
		mysql_free_result(res);

		if (text == NULL)
			return err.code == RELMQ_OK ? RELMQ__EXIT_FAILED
			                            : relmq__program_fail("outbox %s: %s", j->verb, err.text);

		uint64_t stayed[RELMQ__ROW_ORDERS] = { 0 };
		if (relmq__outbox_change(j->record, &j->judge, &id, 1, stayed, &err) != RELMQ_OK)
			return relmq__program_fail(
			    "outbox %s: row %" PRIu64 " was not changed: %s", j->verb, id, err.text);

		for (relmq__row_order order = RELMQ__ROW_OVERTAKEN; order < RELMQ__ROW_ORDERS; order++)
			if (stayed[order] > 0)
				return relmq__program_fail("row %" PRIu64
				                           " stays abandoned: %s; --out-of-order retries it",
				    id, relmq__order_text(order));

		if (j->record->done > before) {
			(void) printf("row %" PRIu64 ": %s\n", id, text);
			return RELMQ__EXIT_OK;
		}
	}

	return relmq__program_fail(
	    "row %" PRIu64 " keeps changing under relays at work and was not changed: try again", id);
}

/* Appends the ids of the rows that `ref` names. */
static int find_ids(const job *j, const relmq__outbox_ref *ref, relmq__buf *ids)
{
	char name[300];
	relmq__error err = {};
	MYSQL_RES *res = NULL;
	int status = RELMQ__EXIT_OK;

	if (ref->msg_id == NULL) {
		relmq__buf_add(ids, &ref->id, sizeof(ref->id));
		return status;
	}

	relmq__outbox_name(ref, name, sizeof(name));
	if (relmq__outbox_named(j->record->db, ref, "o.id", RELMQ__OUTBOX_IDS_MAX + 1, &res, &err) != RELMQ_OK)
		return relmq__program_fail("outbox %s: %s", j->verb, err.text);

	if (mysql_num_rows(res) == 0)
		status = relmq__program_fail("no %s: it was sent and deleted, or never was", name);
	else if (mysql_num_rows(res) > RELMQ__OUTBOX_IDS_MAX)
		status = relmq__program_fail(
		    "more than %d rows have msg_id %s: name them by row id", RELMQ__OUTBOX_IDS_MAX, ref->msg_id);
	else
		for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
			relmq__buf_add(ids, &(uint64_t){ strtoull(row[0], NULL, 10) }, sizeof(uint64_t));

	mysql_free_result(res);
	return status;
}

/* Changes the named rows, lowest id first: of two rows of one key, the earlier must be changed first, or the later
 * could overtake it. */
static int take_named(job *j)
{
	const relmq__outbox_request *r = j->request;
	relmq__buf ids = { 0 };
	int status = RELMQ__EXIT_OK; /* becomes 1 if any row fails */

	for (int i = 0; i < r->ref_count; i++)
		status |= find_ids(j, &r->refs[i], &ids);

	size_t count = ids.len / sizeof(uint64_t);
	if (ids.failed) {
		status = relmq__program_fail("outbox %s: out of memory", j->verb);
		count = 0;
	}
	if (count > 1)
		qsort(ids.data, count, sizeof(uint64_t), relmq__outbox_compare_ids);

	uint64_t last = 0; /* no row has the id 0 */
	for (size_t i = 0; i < count; i++) {
		uint64_t id;
		memcpy(&id, ids.data + i * sizeof(id), sizeof(id));
		if (id != last)
			status |= j->kind == RELMQ__ACT_REDIRECT ? redirect_row(j, id) : change_row(j, id);
		last = id;
	}

	relmq__buf_free(&ids);
	return status;
}

/* --- the command -------------------------------------------------------------------------- */

int relmq__outbox_retry(relmq__db *db, const relmq__outbox_request *r)
{
	relmq__command_action *c = r->change;
	job j = { r, &c->record, c->action.kind, .verb = c->action.kind == RELMQ__ACT_SKIP ? "skip" : "retry" };
	bool redirects = j.kind == RELMQ__ACT_REDIRECT;
	relmq__error err = {};

	j.judge = (relmq__order_judge){ db, r->settings, j.kind, .out_of_order = r->out_of_order };
	c->record.db = db;
	c->action.to_exchange = r->to_queue != NULL ? "" : r->to_exchange;
	c->action.to_routing_key = r->to_queue != NULL ? r->to_queue : r->to_routing_key;

	if (redirects) {
		if (relmq__bindings_read(db, r->settings, &j.bindings, &err) != RELMQ_OK)
			j.err = err;
	}

	int status = RELMQ__EXIT_OK;
	if (!r->all)
		status = take_named(&j);
	else if (relmq__outbox_each_to_change(db, j.kind, r->filter, take_row, &j, &err) != RELMQ_OK)
		j.err = err;
	flush(&j);
	relmq__bindings_free(&j.bindings);

	bool sums = j.err.code == RELMQ_OK || c->record.done > 0;
	if (sums && redirects)
		say_redirected(&j);
	else if (sums && r->all)
		say_changed(&j);
	status |= say_stayed(&j);

	if (j.err.code != RELMQ_OK)
		status = relmq__program_fail("outbox %s: %s; run the command again", j.verb, j.err.text);
	return relmq__command_action_end(c, status, &j.err);
}
