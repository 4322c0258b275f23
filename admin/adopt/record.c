/* admin/adopt/record.c - the rows in message_check that record an adoption, and what became of its row ids. */
#include "admin/adopt/record.h"

#include "admin/adopt/session.h"

const char *relmq__adopt_delete_record_sql(relmq__adoption *a)
{
	return relmq__adopt_text(a, "DELETE FROM %s WHERE name = %s:text", a->records, a->tag);
}

const char *relmq__adopt_insert_record_sql(relmq__adoption *a)
{
	return relmq__adopt_text(a,
	    "INSERT INTO %s SET name = %s:text, outcome = " RELMQ__SQL_CHECK_NO_RUN ","
	    " started_at = UTC_TIMESTAMP(), ended_at = UTC_TIMESTAMP(),\n"
	    "  " RELMQ__RECORD_FULL_NAME " = %s:text,"
	    " " RELMQ__RECORD_FACTS " = JSON_ARRAY(%s:text, %s:text, CURRENT_USER(), %s:text)",
	    a->records, a->tag, a->name, a->schema_name, a->table_name, relmq__adopt_command(a));
}

const char *relmq__adopt_recorded_command(relmq__adoption *a)
{
	if (!a->has_record)
		return "";
	return relmq__adopt_value(a,
	    "SELECT JSON_UNQUOTE(JSON_EXTRACT(" RELMQ__RECORD_FACTS
	    ", '$[3]')) FROM message_check WHERE name = %s:text",
	    a->tag);
}

void relmq__adopt_try_record(relmq__adoption *a)
{
	relmq__adopt_run(a, "DELETE FROM message_check WHERE FALSE");
}

/* Each time that the table's row ids begin again, message_check gets a row of this name. An undo leaves those rows,
 * because inboxes still know the earlier message ids. */
static const char *generation_name(relmq__adoption *a)
{
	return relmq__adopt_text(a, RELMQ__GENERATION_NAME "%s", relmq__adopt_digest(a, a->table));
}

long long relmq__adopt_generations(relmq__adoption *a)
{
	return relmq__adopt_count_if_allowed(
	    a, relmq__adopt_text(a, "FROM message_check WHERE name = %s:text", generation_name(a)));
}

const char *relmq__adopt_new_generation_sql(relmq__adoption *a)
{
	return relmq__adopt_text(a,
	    "INSERT INTO %s SET name = %s:text, outcome = " RELMQ__SQL_CHECK_NO_RUN ","
	    " started_at = UTC_TIMESTAMP(), ended_at = UTC_TIMESTAMP(), examples = '[]'",
	    a->records, generation_name(a));
}

static const char *taken_name(relmq__adoption *a, const char *id)
{
	return relmq__adopt_text(
	    a, RELMQ__TAKEN_NAME "%s", relmq__adopt_digest(a, relmq__adopt_text(a, "%s%s", a->table, id)));
}

void relmq__adopt_store_taken(relmq__adoption *a, const char *id, const char *highest_taken)
{
	relmq__adopt_run(a, "DELETE FROM message_check WHERE name = %s:text", taken_name(a, id));
	relmq__adopt_run(a,
	    "INSERT INTO message_check SET name = %s:text, outcome = " RELMQ__SQL_CHECK_NO_RUN ","
	    " started_at = UTC_TIMESTAMP(), ended_at = UTC_TIMESTAMP(), examples = %s:text",
	    taken_name(a, id), highest_taken);
}

const char *relmq__adopt_stored_taken(relmq__adoption *a, const char *id)
{
	const char *from = relmq__adopt_text(a, "FROM message_check WHERE name = %s:text", taken_name(a, id));
	if (relmq__adopt_count_if_allowed(a, from) == 0)
		return "";
	return relmq__adopt_value(a, "SELECT examples %s", from);
}
