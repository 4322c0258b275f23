/* admin/adopt/command.c - `relmq adopt`: decides from the options and the table's triggers what is to be done. */
#include <stdio.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/adopt/expression.h"
#include "admin/adopt/mapping.h"
#include "admin/adopt/print.h"
#include "admin/adopt/questions.h"
#include "admin/adopt/reading.h"
#include "admin/adopt/record.h"
#include "admin/adopt/renamed.h"
#include "admin/adopt/sent.h"
#include "admin/adopt/session.h"
#include "admin/adopt/table.h"
#include "admin/adopt/takeover.h"
#include "admin/adopt/triggers.h"
#include "db/lock.h"
#include "program/program.h"
#include "schema/migrate.h"

static bool has(const relmq__adoption *a, const char *option)
{
	return relmq__args_has(a->args, option);
}

/* Takes a named lock, because two adoptions at once could reserve the same ids of the outbox. A killed command keeps
 * the lock until its last statement has ended. */
static void take_adoption_lock(relmq__adoption *a)
{
	bool mine = false;
	if (relmq__adopt_ok(a))
		a->err.code = relmq__lock_take(&a->db, RELMQ__ADOPT_LOCK, 10, &mine, &a->err);
	if (relmq__adopt_ok(a) && !mine)
		relmq__adopt_refuse(a, "another `relmq adopt` is at work: repeat the command when that one has ended");
}

/* Does the command deal with triggers? Yes, unless the table is adopted by reading or --by reading is given: a repeated
 * undo finds no trace of the adoption, so it must be told that there were no triggers. */
static bool concerns_triggers(const relmq__adoption *a)
{
	return a->has_record || relmq__adopt_has_triggers(a) || !(a->is_read || a->reads);
}

static void leave_renamed(relmq__adoption *a)
{
	if (a->begins_generation)
		relmq__adopt_run(a, "%s", relmq__adopt_new_generation_sql(a));
	relmq__adopt_drop_renamed(a);
}

static void end_adoption(relmq__adoption *a)
{
	leave_renamed(a);
	if (a->is_read)
		relmq__adopt_stop_reading(a);
	if (concerns_triggers(a))
		relmq__adopt_undo(a);

	if (!a->gone)
		relmq__adopt_await_outbox(a);

	relmq__adopt_say(a, "%s is %s", a->name,
	    a->gone ? "gone or hidden from this account, and relmq has forgotten its adoption"
	            : "not adopted: its new rows are the old relay's");
}

static void undo(relmq__adoption *a)
{
	const char *unfinished = relmq__adopt_unfinished(a);
	bool staging = a->triggers[RELMQ__STAGE] != NULL, sending = a->triggers[RELMQ__SEND] != NULL;

	/* An undo of an unfinished adoption would release the staged messages, which would overtake the old rows. */
	bool can_finish = false;
	if (staging && !sending)
		can_finish = relmq__adopt_can_finish(a);
	if (can_finish || (staging && has(a, "--print")))
		relmq__adopt_refuse(a, "first finish the adoption of %s: `%s`", a->name, unfinished);
	else if (has(a, "--print") && !sending && a->renamed == NULL)
		relmq__adopt_refuse(a, "%s has no trigger of relmq that this account can see", a->name);
	if (!relmq__adopt_ok(a))
		return;

	if (has(a, "--print")) {
		relmq__adopt_print_sql(a);
	} else if (has(a, "--yes")) {
		end_adoption(a);
	} else {
		bool adopted = sending || a->is_read || a->has_record || a->renamed != NULL;
		relmq__adopt_say(a, "%s is %sadopted. Nothing was changed%s", a->name, adopted ? "" : "not ",
		    adopted ? ": add --yes to end the adoption." : ".");
	}
}

static void adopt(relmq__adoption *a)
{
	const char *unfinished = relmq__adopt_unfinished(a);
	relmq__trigger t = a->triggers[RELMQ__SEND] != NULL ? RELMQ__SEND : RELMQ__STAGE;
	if (a->triggers[t] != NULL &&
	    (has(a, "--print") || strcmp(a->triggers[t], relmq__trigger_name(a, t)) != 0 ||
	        (a->triggers[RELMQ__MARK] != NULL && !a->marks_new)))
		relmq__adopt_refuse(a, "%s is adopted already%s: %s%s%s", a->name,
		    has(a, "--print") ? "" : ", with another mapping",
		    *unfinished != '\0' ? "finish that with `" : "--undo takes that back", unfinished,
		    *unfinished != '\0' ? "`" : "");
	if (!relmq__adopt_ok(a))
		return;

	if (has(a, "--print")) {
		relmq__adopt_print_sql(a);
	} else if (has(a, "--yes")) {
		if (*a->statuses != '\0')
			relmq__adopt_say(a, "%s%s", a->roles[RELMQ__AS_STATUS]->name, a->statuses);
		leave_renamed(a);
		(a->reads ? relmq__adopt_start_reading : relmq__adopt_take_over)(a);
		relmq__adopt_say(a, "%s is adopted: its new rows become messages", a->name);
	} else {
		relmq__adopt_print_plan(a);

		const char *advice = "add --yes to adopt the table";
		if (t == RELMQ__SEND && *unfinished == '\0')
			advice = "the table is adopted already";
		else if (a->is_read)
			advice = "the table is adopted already, and --yes replaces its mapping";
		if (relmq__adopt_ok(a))
			(void) printf("\nNothing was changed: %s.\n", advice);
	}
}

static void read_state(relmq__adoption *a)
{
	relmq__adopt_read_table(a, a->args->operands[0]);
	relmq__adopt_read_triggers(a, a->table_name, a->triggers);
	relmq__adopt_find_renamed(a);

	a->is_read = relmq__adopt_is_read(a);
	a->has_record = relmq__adopt_count_if_allowed(
	                    a, relmq__adopt_text(a, "FROM message_check WHERE name = %s:text", a->tag)) > 0;

	if (a->gone && !(has(a, "--undo") && (a->is_read || a->has_record || a->renamed != NULL)))
		relmq__adopt_refuse(a, "there is no table %s, or the account has no right to it", a->args->operands[0]);
}

/* A trigger cannot notice that row ids begin again, as after TRUNCATE, so such ids get a checksum.
 * Rows that stay unmarked may be taken over again, and then need the same ids. Existing triggers keep their ids. */
static void add_checksum_to_ids(relmq__adoption *a)
{
	relmq__trigger t = a->triggers[RELMQ__SEND] != NULL ? RELMQ__SEND : RELMQ__STAGE;
	if (relmq__adopt_has_id(a) || !a->marks_new)
		return;
	a->id_has_checksum = a->triggers[t] == NULL || strcmp(a->triggers[t], relmq__trigger_name(a, t)) != 0;
	relmq__adopt_write_values(a);
}

/* Neither way suits every table, so there is no default. A table that has, or had, triggers needs no --by: the command
 * that 0.7.0 has stored for it lacks the option, and `relmq status` proposes that command. */
static void require_way(relmq__adoption *a)
{
	if (has(a, "--by") || relmq__adopt_has_triggers(a) || a->has_record || a->renamed != NULL)
		return;

	if (a->is_read)
		relmq__adopt_refuse(a, "%s is adopted by reading: add --by reading; --undo takes that back", a->name);
	else
		relmq__adopt_refuse(a,
		    "say how to adopt %s: --by reading sends each committed row when it is due; --by triggers sends it"
		    " as it was inserted, whatever its status",
		    a->name);
}

/* Works out the mapping. A table that already has triggers is asked no questions about its columns: an earlier version
 * of relmq may have adopted it without them. */
static void plan(relmq__adoption *a)
{
	require_way(a);

	bool triggers =
	    relmq__adopt_has_triggers(a) || a->triggers[RELMQ__CHANGE] != NULL || a->triggers[RELMQ__MARK] != NULL;
	if (a->reads ? triggers || a->has_record : a->is_read)
		relmq__adopt_refuse(
		    a, "%s is adopted by %s: --undo takes that back", a->name, a->reads ? "triggers" : "reading");

	if (relmq__adopt_ok(a))
		relmq__adopt_map(a);
	if (!relmq__adopt_ok(a))
		return;

	const char *stored = a->is_read ? relmq__adopt_reading_command(a) : relmq__adopt_recorded_command(a);
	relmq__adopt_refuse_dropped_only(a, stored);
	relmq__adopt_refuse_frameworks(a);
	relmq__adopt_ask_for_receiver(a);
	if (!relmq__adopt_has_triggers(a))
		relmq__adopt_refuse_doubtful_columns(a);

	relmq__adopt_classify_statuses(a);
	relmq__adopt_choose_generation(a);
	relmq__adopt_write_values(a);
	(a->reads ? relmq__adopt_renew_ids : add_checksum_to_ids)(a);

	if (*a->expressions != '\0')
		relmq__adopt_try_expressions(a);
	relmq__adopt_check_hazards(a);
}

/* If the table has lost its triggers, or relays have seen its row ids again, the undo records that those may have
 * begun again. It deletes the adoption's record, so the next adoption could not tell. */
static void plan_undo(relmq__adoption *a)
{
	bool begins = false;
	if (relmq__adopt_lost_triggers(a))
		begins = *relmq__adopt_unfinished(a) == '\0';
	if (!begins)
		begins = relmq__adopt_ids_began_again(a);
	a->begins_generation = begins;
}

static void check_triggers(relmq__adoption *a)
{
	relmq__adopt_check_rights(a);
	if (a->refusal != NULL && relmq__adopt_could_read(a))
		a->refusal = relmq__adopt_text(a, "%s; --by reading needs only SELECT and UPDATE", a->refusal);
}

static void run(relmq__adoption *a)
{
	if (has(a, "--yes"))
		take_adoption_lock(a);

	read_state(a);
	(has(a, "--undo") ? plan_undo : plan)(a);
	if (!relmq__adopt_ok(a))
		return;

	if (a->reads && !has(a, "--undo"))
		relmq__adopt_check_reading(a);
	else if (a->gone && a->has_record) /* without the record, `relmq uninstall` would not know of hidden triggers */
		relmq__adopt_check_gone(a);
	else if (!has(a, "--print") && !a->gone && concerns_triggers(a))
		check_triggers(a);

	if (relmq__adopt_ok(a))
		(has(a, "--undo") ? undo : adopt)(a);
}

int relmq__admin_adopt(const relmq__settings *s, const relmq__args *args)
{
	relmq__mysql_settings long_timeouts = s->mysql; /* counting the rows of an old table can take long */
	relmq__adoption a = { .args = args, .settings = s, .err = {} };

	if (args->operand_count != 1)
		return relmq__program_misuse("adopt: name one table, as DATABASE.TABLE");
	if (has(&a, "--yes") && has(&a, "--print"))
		return relmq__program_misuse("adopt: --print changes nothing, so it takes no --yes");
	if (has(&a, "--queue") && (has(&a, "--exchange") || has(&a, "--routing-key")))
		return relmq__program_misuse("adopt: --queue excludes --exchange and --routing-key");
	a.reads = has(&a, "--by") && strcmp(relmq__args_text(args, "--by"), "reading") == 0;
	if (a.reads && (has(&a, "--no-mark") || has(&a, "--only-new") || has(&a, "--print")))
		return relmq__program_misuse("adopt: --by reading excludes --no-mark, --only-new and --print");
	if (has(&a, "--all-unsent") && has(&a, "--only-new"))
		return relmq__program_misuse("adopt: --all-unsent excludes --only-new");

	relmq_code code = relmq__migrate_open(&a.db, &long_timeouts, &a.err);
	if (code == RELMQ_OK)
		code = relmq__schema_check(&a.db, &a.err);
	if (code == RELMQ_OK)
		run(&a);

	bool half = has(&a, "--yes") && a.triggers[RELMQ__STAGE] != NULL && a.triggers[RELMQ__SEND] == NULL;
	int status = relmq__adopt_ok(&a)
	    ? RELMQ__EXIT_OK
	    : relmq__program_fail("adopt: %s%s", a.refusal != NULL ? a.refusal : a.err.text,
	          half ? "; new messages wait until the adoption is finished" : "");

	relmq__adopt_close(&a);
	return status;
}
