/* admin/install/migrate.c - `relmq migrate`: applies the schema, and drops or restores the outbox's optional
 * indexes. */
#include <stdlib.h>

#include "admin/admin.h"
#include "admin/install/setup/tables.h"
#include "outbox/indexes.h"
#include "program/program.h"

/* Reads the schema version of --to. Returns an exit status. */
static int read_target(const char *text, int *target)
{
	char *end = NULL;
	long version = strtol(text, &end, 10);
	if (version < RELMQ__SCHEMA_BASE || version > relmq__schema_newest() || *end != '\0')
		return relmq__program_misuse("migrate: --to takes one schema version, at least %d and at most %d",
		    RELMQ__SCHEMA_BASE, relmq__schema_newest());
	*target = (int) version;
	return RELMQ__EXIT_OK;
}

int relmq__admin_migrate(const relmq__settings *s, const relmq__args *a)
{
	relmq__db db;
	relmq__error err = {};
	relmq__mysql_settings long_timeouts = s->mysql;
	const char *to = relmq__args_text(a, "--to"), *indexes = relmq__args_text(a, "--indexes");
	int target = RELMQ__SCHEMA_BASE;

	int status = to != NULL ? read_target(to, &target) : RELMQ__EXIT_OK;
	if (status != RELMQ__EXIT_OK)
		return status;

	relmq_code code = relmq__migrate_open(&db, &long_timeouts, &err);
	if (code == RELMQ_OK)
		code = relmq__tables_migrate(&db, s, target, relmq__index_choice_of(indexes), &err);
	if (code == RELMQ_OK && indexes != NULL)
		code = relmq__tables_set_indexes(&db, s, relmq__index_choice_of(indexes), &err);

	return relmq__tables_close(&db, "migrate", &s->mysql, code, &err);
}
