/* admin/saga/command.c - `relmq saga`: reads the command line, and finds the sagas that it names. */
#include "admin/saga/command.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/admin.h"
#include "base/error.h"
#include "db/literal.h"
#include "program/program.h"
#include "schema/migrate.h"

enum { LOCK_WAIT_S = 5, LIMIT_DEFAULT = 50, LIMIT_MAX = 10000 };

/* --- the command line; these functions return an exit status ------------------------- */

static bool is_list(const relmq__sagas_request *r)
{
	return strcmp(r->verb, "list") == 0;
}

static bool is_change(const relmq__sagas_request *r)
{
	return r->event >= RELMQ__SAGA_ON_RETRY;
}

static int take_name(relmq__sagas_request *r, const char *text)
{
	r->name = text;
	if (text[0] == '\0' || strlen(text) > RELMQ__SAGA_NAME_MAX)
		return relmq__program_misuse("--saga takes a name of 1 to %d bytes", RELMQ__SAGA_NAME_MAX);
	return RELMQ__EXIT_OK;
}

static int take_state(relmq__sagas_request *r, const char *text)
{
	for (r->state = RELMQ__SAGA_RUNNING; r->state <= RELMQ__SAGA_UNDONE; r->state++)
		if (strcasecmp(text, relmq__sagas_state_word(r->state)) == 0)
			return RELMQ__EXIT_OK;
	return relmq__program_misuse("--state takes running, undoing, stuck, done or undone");
}

static int take_limit(relmq__sagas_request *r, const char *text)
{
	r->limit = strspn(text, "0123456789") == strlen(text) ? strtoul(text, NULL, 10) : 0;
	if (r->limit == 0 || r->limit > LIMIT_MAX)
		return relmq__program_misuse("--limit takes a number from 1 to %d", LIMIT_MAX);
	return RELMQ__EXIT_OK;
}

/* "--name VALUE" or "--name=VALUE". Leaves `*at` at the last word that was used. */
static int take_option(relmq__sagas_request *r, char **argv, int *at)
{
	static const struct {
		const char *name;
		bool only_list;
		int (*take)(relmq__sagas_request *r, const char *text);
	} options[] = { { "--saga", false, take_name }, { "--state", true, take_state },
		{ "--limit", true, take_limit } };
	const char *word = argv[*at];
	size_t len = strcspn(word, "=");
	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
		if (strlen(options[i].name) != len || strncmp(options[i].name, word, len) != 0 ||
		    (options[i].only_list && !is_list(r)))
			continue;
		const char *value = word[len] == '=' ? word + len + 1 : argv[++*at];
		return options[i].take(r, value != NULL ? value : "");
	}
	return relmq__program_misuse(
	    "saga %s has no option %s%s", r->verb, word, is_list(r) ? "" : "; write -- before such an id");
}

static int check(const relmq__sagas_request *r, int ids)
{
	if (is_list(r) && ids > 0)
		return relmq__program_misuse("saga list takes no ID: use saga show ID, or saga list --saga NAME");
	if (r->stuck && r->state != RELMQ__SAGA_NEW)
		return relmq__program_misuse("saga list takes --stuck or --state, not both");
	if (!is_list(r) && (ids != 1 || r->id[0] == '\0' || strlen(r->id) > RELMQ__SAGA_ID_MAX))
		return relmq__program_misuse("saga %s takes one ID of 1 to %d bytes", r->verb, RELMQ__SAGA_ID_MAX);
	return RELMQ__EXIT_OK;
}

static int parse(relmq__sagas_request *r, int argc, char **argv)
{
	int status = RELMQ__EXIT_OK, ids = 0;
	bool options = true;
	for (relmq__saga_event event = RELMQ__SAGA_ON_RETRY; event <= RELMQ__SAGA_ON_UNDO; event++)
		if (strcmp(r->verb, relmq__saga_event_name(event)) == 0)
			r->event = event;
	if (!is_list(r) && !is_change(r) && strcmp(r->verb, "show") != 0)
		return relmq__program_misuse("saga takes list, show, retry, skip or undo");
	for (int i = 1; i < argc && status == RELMQ__EXIT_OK; i++) {
		if (!options || argv[i][0] != '-') {
			r->id = argv[i];
			ids++;
		} else if (strcmp(argv[i], "--") == 0) {
			options = false;
		} else if (strcmp(argv[i], "--json") == 0) {
			r->json = true;
		} else if (strcmp(argv[i], "--stuck") == 0 && is_list(r)) {
			r->stuck = true;
		} else if (strcmp(argv[i], "--force") == 0 && r->event == RELMQ__SAGA_ON_SKIP) {
			r->forced = true;
		} else {
			status = take_option(r, argv, &i);
		}
	}
	return status == RELMQ__EXIT_OK ? check(r, ids) : status;
}

/* --- the database ------------------------------------------------------------------- */

static relmq_code open_table(relmq__db *db, const relmq__settings *s, bool to_write, relmq_error *err)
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
	relmq__buf where = { 0 };
	relmq_error err = RELMQ_ERROR_INIT;
	relmq__buf_adds(&where, "id = ");
	relmq__sql_bytes(&where, r->id, strlen(r->id));
	const relmq__sagas_query query = { "PRIMARY", where.data, "id, name", r->name, RELMQ__SAGA_KINDS_MAX, true };
	relmq_code code = where.failed ? relmq__fail_nomem(&err) : relmq__sagas_read(db, &query, &found, &err);
	int status;
	if (code != RELMQ_OK)
		status = relmq__program_fail("saga %s: %s", r->verb, err.text);
	else if (found.count == 0)
		status = relmq__program_fail("saga %s: database %s has no saga %swith the id %s; "
		                             "`relmq trace` finds a start that waits or is parked",
		    r->verb, db->settings->database, r->name != NULL ? "of that kind " : "", r->id);
	else
		status = is_change(r) ? relmq__sagas_change(db, &found, r) : relmq__sagas_show(&found, r);
	relmq__sagas_free(&found);
	relmq__buf_free(&where);
	return status;
}

int relmq__admin_saga(const relmq__settings *s, int argc, char **argv)
{
	relmq__sagas_request r = { .verb = argc > 0 ? argv[0] : "", .limit = LIMIT_DEFAULT };
	relmq__db db;
	relmq_error err = RELMQ_ERROR_INIT;
	int status = parse(&r, argc, argv);
	if (status != RELMQ__EXIT_OK)
		return status;
	if (open_table(&db, s, is_change(&r), &err) != RELMQ_OK)
		status = relmq__program_fail("saga %s: %s", r.verb, err.text);
	else
		status = r.id != NULL ? run_on_id(&db, &r) : relmq__sagas_list(&db, &r);
	relmq__db_close(&db);
	return status;
}
