/* admin/trace/saga/command.c - `relmq saga`: checks the arguments, and finds the sagas that they name. */
#include "admin/trace/saga/command.h"

#include <string.h>
#include <strings.h>

#include "admin/admin.h"
#include "base/error.h"
#include "program/program.h"
#include "program/proposal.h"
#include "schema/migrate.h"

enum { LOCK_WAIT_S = 5, LIMIT_DEFAULT = 50 };

/* --- the request ---------------------------------------------------------------------- */

static bool is_list(const relmq__sagas_request *r)
{
	return strcmp(r->verb, "list") == 0;
}

static bool is_change(const relmq__sagas_request *r)
{
	return r->event >= RELMQ__SAGA_ON_RETRY;
}

/* Reads the value of --state. Returns an exit status. */
static int take_state(relmq__sagas_request *r, const char *text)
{
	for (r->state = RELMQ__SAGA_RUNNING; r->state <= RELMQ__SAGA_UNDONE; r->state++)
		if (strcasecmp(text, relmq__sagas_state_word(r->state)) == 0)
			return RELMQ__EXIT_OK;
	return relmq__program_misuse("--state takes running, undoing, stuck, done or undone");
}

static int check(const relmq__sagas_request *r, size_t ids)
{
	if (is_list(r) && ids > 0)
		return relmq__program_misuse("saga list takes no ID: use saga show ID, or saga list --saga NAME");
	if (r->stuck && r->state != RELMQ__SAGA_NEW)
		return relmq__program_misuse("saga list takes --stuck or --state, not both");
	if (!is_list(r) && (ids != 1 || r->id[0] == '\0' || strlen(r->id) > RELMQ__SAGA_ID_MAX))
		return relmq__program_misuse("saga %s takes one ID of 1 to %d bytes", r->verb, RELMQ__SAGA_ID_MAX);
	return RELMQ__EXIT_OK;
}

static int read_request(relmq__sagas_request *r, const relmq__settings *s, const relmq__args *a)
{
	*r = (relmq__sagas_request){
		.verb = a->subcommand->name,
		.id = a->operands[0],
		.name = relmq__args_text(a, "--saga"),
		.limit = (size_t) relmq__args_number(a, "--limit", LIMIT_DEFAULT),
		.stuck = relmq__args_has(a, "--stuck"),
		.json = relmq__args_has(a, "--json"),
		.forced = relmq__args_has(a, "--force"),
		.args = a,
		.settings = s,
	};

	for (relmq__saga_event event = RELMQ__SAGA_ON_RETRY; event <= RELMQ__SAGA_ON_UNDO; event++)
		if (strcmp(r->verb, relmq__saga_event_name(event)) == 0)
			r->event = event;

	const char *state = relmq__args_text(a, "--state");
	int status = state != NULL ? take_state(r, state) : RELMQ__EXIT_OK;
	return status == RELMQ__EXIT_OK ? check(r, a->operand_count) : status;
}

/* --- the database ------------------------------------------------------------------- */

static relmq_code open_table(relmq__db *db, const relmq__settings *s, bool to_write, relmq__error *err)
{
	bool readable = false;

	relmq_code code = relmq__db_open_any(db, &s->mysql, LOCK_WAIT_S, to_write, err);
	if (code == RELMQ_OK)
		code = relmq__schema_check(db, err);
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "message_saga", "state", &readable, err);

	if (code != RELMQ_OK || readable)
		return code;
	return relmq__fail(err, RELMQ_ESCHEMA, 0, RELMQ__SAGAS_UNREADABLE);
}

static int run_on_id(relmq__db *db, const relmq__sagas_request *r)
{
	relmq__sagas found = { 0 };
	relmq__error err = {};

	relmq_code code = relmq__sagas_with_id(db, r->id, r->name, &found, &err);
	int status;
	if (code != RELMQ_OK)
		status = relmq__program_fail("saga %s: %s", r->verb, err.text);
	else if (found.count == 0)
		status = relmq__program_fail("saga %s: database %s has no saga %swith the id %s; "
		                             "`relmq trace%s` finds a start that waits or is parked",
		    r->verb, db->settings->database, r->name != NULL ? "of that kind " : "", r->id,
		    relmq__shell_last(r->id).text);
	else
		status = is_change(r) ? relmq__sagas_change(db, &found, r) : relmq__sagas_show(&found, r);

	relmq__sagas_free(&found);
	return status;
}

int relmq__admin_saga(const relmq__settings *s, const relmq__args *a)
{
	relmq__sagas_request r;
	relmq__db db;
	relmq__error err = {};

	int status = read_request(&r, s, a);
	if (status != RELMQ__EXIT_OK)
		return status;

	if (open_table(&db, s, is_change(&r), &err) != RELMQ_OK)
		status = relmq__program_fail("saga %s: %s", r.verb, err.text);
	else
		status = r.id != NULL ? run_on_id(&db, &r) : relmq__sagas_list(&db, &r);

	relmq__db_close(&db);
	return status;
}
