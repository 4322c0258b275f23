/* admin/adopt/renamed.c - what RENAME TABLE does to an adoption by triggers: they follow the table to its new name, and
 * a table that takes the old name may use the same row ids again. */
#include "admin/adopt/renamed.h"

#include <string.h>

#include "admin/adopt/record.h"
#include "admin/adopt/session.h"
#include "admin/adopt/table.h"
#include "admin/adopt/triggers.h"

/* Finds another table of the database that has this table's triggers after a RENAME TABLE. Each trigger that sends has
 * the table's original name in its message ids, and no trigger can leave its database. */
void relmq__adopt_find_renamed(relmq__adoption *a)
{
	const char *prefix = strchr(relmq__adopt_literal(a, relmq__adopt_text(a, "%s/", a->name)), '\'');
	const char *name = relmq__adopt_value(a,
	    "SELECT EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s:text"
	    " AND LEFT(TRIGGER_NAME, 6) = 'relmq_' AND CAST(EVENT_OBJECT_TABLE AS BINARY) <> %s:text"
	    " AND INSTR(CAST(ACTION_STATEMENT AS BINARY), %s:text)",
	    a->schema_name, a->table_name, prefix != NULL ? prefix : "");
	a->renamed = *name != '\0' ? name : NULL;
}

static const char *renamed_table(relmq__adoption *a)
{
	return relmq__adopt_text(a, "%s.%s:name", a->schema, a->renamed);
}

void relmq__adopt_drop_renamed(relmq__adoption *a)
{
	const char *names[RELMQ__TRIGGERS] = { 0 };
	if (a->renamed == NULL)
		return;

	relmq__adopt_read_triggers(a, a->renamed, names);
	relmq__adopt_lock(a, renamed_table(a), NULL);
	for (int t = RELMQ__MARK; t >= RELMQ__STAGE; t--)
		if (names[t] != NULL)
			relmq__adopt_run(a, "%s", relmq__trigger_drop_sql(a, names[t]));
	relmq__adopt_unlock(a);

	relmq__adopt_say(a, "dropped the triggers that had moved to %s", a->renamed);
}

bool relmq__adopt_lost_triggers(const relmq__adoption *a)
{
	return (a->has_record || a->renamed != NULL) && !relmq__adopt_has_triggers(a);
}

/* Decides whether message ids get a new prefix, after the table has lost its triggers. If new rows are marked, relmq
 * has sent no unsent row, so new ids repeat no effect. Otherwise only equal ids keep a row that is taken over again
 * from taking effect twice, so the prefix changes only if the table's ids are below those of the renamed table. */
void relmq__adopt_choose_generation(relmq__adoption *a)
{
	bool lost = relmq__adopt_lost_triggers(a);
	a->begins_generation = lost && a->marks_new;
	if (lost && !a->marks_new && a->renamed != NULL && a->row_id->number)
		a->begins_generation =
		    relmq__adopt_number(a,
		        "SELECT COALESCE(MAX(%s), 0) < (SELECT MAX(%s) FROM %s AS NEW) FROM %s AS NEW", a->row_id->sql,
		        a->row_id->sql, renamed_table(a), a->table) == 1;

	a->generation = a->begins_generation + relmq__adopt_generations(a);
}
