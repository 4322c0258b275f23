/* admin/adopt/questions.c - stops the command while the table may say something about its rows that the mapping does
 * not use. A column's name and type only choose the options that are proposed: the user decides. */
#include "admin/adopt/questions.h"

#include <ctype.h>
#include <string.h>

#include "admin/adopt/mapping.h"
#include "admin/adopt/receivers.h"
#include "admin/adopt/sent.h"
#include "admin/adopt/session.h"
#include "admin/adopt/table.h"
#include "base/shipped.h"

#define STATE_WORDS "status state phase stage"
#define SENT_WORDS                                                                \
	"sent send publish process complet dispatch deliver finish done handled " \
	"consumed ack relayed confirm"
#define FAILED_WORDS "fail blocked blacklisted dead cancel discard deleted poison abandon"
#define DUE_WORDS    "availab due schedul run next before after visible delay execute"
#define LOCK_WORDS   "reserved locked lease claimed"
#define OTHER_WORDS  "creat updat modif expir occurred timestamp attempts count reason id by sender"

typedef struct questions {
	relmq__buf columns, options, unknown;
	bool filled[RELMQ__ROLES]; /* the role has a column, by the mapping or by a proposal */
} questions;

/* True for a time of the next retry that delays no first attempt. Triggers may ignore such a column, but not one that
 * holds back a row which was never tried. */
static bool only_delays_retries(relmq__adoption *a, const relmq__old_column *c)
{
	const relmq__old_column *retries = a->roles[RELMQ__AS_RETRIES];
	if (a->reads || !c->time || !relmq__adopt_has_word(c->name, "retry"))
		return false;

	return !relmq__adopt_has_row(a,
	    relmq__adopt_text(a, "%s > %s AND COALESCE(%s, 0) = 0", c->sql, relmq__adopt_now(a, c),
	        retries != NULL ? retries->sql : "0"));
}

/* The role of a column whose name says "sent". A time that cannot be NULL has none. */
static relmq__role role_of_sent_column(const relmq__old_column *c, bool is_moment)
{
	if (!is_moment)
		return RELMQ__AS_STATUS;
	return c->nullable ? RELMQ__AS_SENT_AT : RELMQ__ROLES;
}

/* May the column say that a row is sent, failed or not yet due? *role is the role to propose, or RELMQ__ROLES for
 * none. */
static bool may_tell(relmq__adoption *a, const relmq__old_column *c, relmq__role *role)
{
	bool moment = c->time || (c->number && relmq__adopt_has_word(c->name, "at time date"));
	*role = RELMQ__ROLES;
	if (c->json || c->length > 255)
		return false;

	if (!moment && relmq__adopt_has_word(c->name, STATE_WORDS))
		*role = RELMQ__AS_STATUS;
	else if (relmq__adopt_has_word(c->name, OTHER_WORDS))
		return false;
	else if (relmq__adopt_has_word(c->name, LOCK_WORDS " last"))
		return moment || c->flag;
	else if (relmq__adopt_has_word(c->name, FAILED_WORDS))
		*role = RELMQ__AS_HOLD;
	else if (relmq__adopt_has_word(c->name, DUE_WORDS))
		*role = moment ? RELMQ__AS_DUE : RELMQ__ROLES;
	else if (relmq__adopt_has_word(c->name, SENT_WORDS))
		*role = role_of_sent_column(c, moment);
	else
		return c->flag || strncmp(c->type, "enum", 4) == 0 || (c->time && c->nullable);

	if (*role == RELMQ__AS_DUE)
		return !only_delays_retries(a, c);
	return true;
}

static void propose(relmq__adoption *a, questions *q, const relmq__old_column *c, relmq__role role)
{
	relmq__buf_addf(&q->columns, "%s%s", q->columns.len > 0 ? ", " : "", c->name);
	if (role == RELMQ__ROLES || q->filled[role]) {
		relmq__buf_addf(&q->unknown, "%s%s", q->unknown.len > 0 ? ", " : "; no role is known for ", c->name);
		return;
	}

	q->filled[role] = true;
	relmq__buf_addf(&q->options, " --map %s=%s", relmq__role_name(role), relmq__adopt_word(a, c->name));
	if (role == RELMQ__AS_SENT_AT && a->roles[RELMQ__AS_STATUS] != NULL && !relmq__args_has(a->args, "--sent"))
		relmq__buf_addf(&q->options, " %s", relmq__adopt_options_for_sent_at(a, c));
}

/* Refuses a table without a column for "sent", unless an option says what to do. Triggers need no option for an empty
 * table, or for Debezium's, whose writers are known to delete their rows. */
static void ask_without_sent_column(relmq__adoption *a)
{
	if (a->roles[RELMQ__AS_STATUS] != NULL || a->roles[RELMQ__AS_SENT_AT] != NULL || a->by_hand[RELMQ__AS_STATUS] ||
	    relmq__args_has(a->args, "--all-unsent") || relmq__args_has(a->args, "--only-new"))
		return;

	bool needs_option = a->reads;
	if (!needs_option && relmq__adopt_column(a, "aggregatetype") == NULL)
		needs_option = relmq__adopt_has_row(a, "TRUE");
	if (needs_option)
		relmq__adopt_refuse(a,
		    "no column of %s says which rows are sent: if the old job deletes them, add `--all-unsent`, which "
		    "sends and DELETES every row; if it keeps its place elsewhere, use triggers with `--only-new`",
		    a->name);
}

static bool is_adopted(const relmq__adoption *a)
{
	return a->is_read || a->has_record || relmq__adopt_has_triggers(a);
}

/* Refuses a framework's table while the mapping cannot send what the framework sends. An earlier version may have
 * adopted it so, and that command must stay repeatable, so an adopted table only gets a warning. */
void relmq__adopt_refuse_frameworks(relmq__adoption *a)
{
	static const struct {
		const char *name, *columns[3]; /* the columns by which the table is recognised */
		relmq__role role;              /* that no guess gets right */
	} known[] = {
		{ "Brighter", { "HeaderBag", "Dispatched", "MessageType" }, RELMQ__AS_HEADERS },
		{ "CAP", { "StatusName", "Content", "ExpiresAt" }, RELMQ__AS_PAYLOAD },
		{ "django-outbox-pattern", { "destination", "added", "expires_at" }, RELMQ__AS_ROUTING_KEY },
		{ "Eventuate", { "destination", "published", "creation_time" }, RELMQ__AS_PAYLOAD },
		{ "Spring Modulith", { "LISTENER_ID", "SERIALIZED_EVENT", "COMPLETION_DATE" }, RELMQ__AS_HOLD },
		{ "Symfony Messenger", { "queue_name", "available_at", "delivered_at" }, RELMQ__AS_HOLD },
		{ "watermill", { "offset", "uuid", "metadata" }, RELMQ__AS_PAYLOAD },
	};

	bool adopted = is_adopted(a);
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		bool chooses_rows = known[i].role == RELMQ__AS_HOLD && a->roles[RELMQ__AS_ONLY] != NULL;
		bool doubtful = !a->by_hand[known[i].role] && !chooses_rows;
		for (size_t n = 0; n < 3; n++)
			doubtful = doubtful && relmq__adopt_column(a, known[i].columns[n]) != NULL;
		if (doubtful)
			(adopted ? relmq__adopt_say : relmq__adopt_refuse)(a,
			    "%s%s looks like a table of %s, which sends other messages than this mapping would: take the "
			    "options in %s, or give your own --map for %s",
			    adopted ? "-- warning: " : "", a->name, known[i].name,
			    relmq__shipped("examples/adoption/README.md").path, relmq__role_name(known[i].role));
	}
}

/* Whether the last `--map only` of a stored command has a condition. Each value of --map is in a shell's quotes. */
static bool has_only(const char *command)
{
	static const char start[] = "'only=";
	bool has_condition = false;

	for (const char *at = command; (at = strstr(at, start)) != NULL;) {
		at += strlen(start);
		has_condition = strcmp(at, "'") != 0 && strncmp(at, "' ", 2) != 0;
	}
	return has_condition;
}

/* A repeated command replaces the mapping of a table that is read, or that has lost its triggers. Existing triggers
 * refuse every other mapping anyway. */
void relmq__adopt_refuse_dropped_only(relmq__adoption *a, const char *command)
{
	if (a->by_hand[RELMQ__AS_ONLY] || relmq__adopt_has_triggers(a))
		return;

	if (has_only(command))
		relmq__adopt_refuse(a,
		    "without --map only, relmq would also send and settle the rows of %s that it leaves alone now: repeat "
		    "that option, or take all rows with `--map only=`; the table was adopted by `%s`",
		    a->name, command);
}

/* A table that is adopted already only gets a warning. */
void relmq__adopt_ask_for_receiver(relmq__adoption *a)
{
	const relmq__receivers found = relmq__adopt_find_receivers(a);
	if (found.question == NULL)
		return;

	if (!is_adopted(a))
		relmq__adopt_refuse(a, "%s", found.question);
	else
		relmq__adopt_say(a, "-- warning: %s", found.question);
}

void relmq__adopt_refuse_doubtful_columns(relmq__adoption *a)
{
	questions q = { 0 };
	relmq__role role;
	for (role = 0; role < RELMQ__ROLES; role++)
		q.filled[role] = a->roles[role] != NULL;

	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++) {
		if (c->ignored || relmq__adopt_uses(a, c, RELMQ__AS_STATUS))
			continue;
		if (!may_tell(a, c, &role))
			continue;
		if (role == RELMQ__AS_DUE || role == RELMQ__AS_HOLD || !relmq__adopt_uses(a, c, RELMQ__AS_ID))
			propose(a, &q, c, role);
	}

	bool needs_reading = !a->reads && (q.filled[RELMQ__AS_DUE] || q.filled[RELMQ__AS_HOLD]);
	const char *columns = relmq__adopt_keep(a, &q.columns), *options = relmq__adopt_keep(a, &q.options);
	const char *unknown = relmq__adopt_keep(a, &q.unknown);
	if (*options != '\0')
		options = relmq__adopt_text(a, "; probably `%s%s`", options + 1, needs_reading ? " --by reading" : "");

	if (*columns != '\0')
		relmq__adopt_refuse(a,
		    "%s may say in %s that a row is sent, failed or not yet due%s%s; see what the old job does with "
		    "each, and %s",
		    a->name, columns, options, unknown,
		    relmq__shipped("docs/guides/ADOPTING.md#check-the-mapping").path);

	ask_without_sent_column(a);
}

/* --- hazards ---------------------------------------------------------------------------------- */

/* Only a new adoption is refused. The warning is a comment, because --print writes SQL. */
static void name_hazard(relmq__adoption *a, bool may_refuse, const char *text)
{
	if (may_refuse && !is_adopted(a))
		relmq__adopt_refuse(a, "%s", text);
	else
		relmq__adopt_say(a, "-- warning: %s", text);
}

/* Marking can make two rows equal in a unique key, unless another column of the key is unique or becomes NULL. */
static void check_unique_keys(relmq__adoption *a)
{
	const char *marked = "''", *distinct = "''";
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++) {
		if (c->sent_value != NULL && strcasecmp(c->sent_value, "(NULL)") != 0)
			marked = relmq__adopt_text(a, "%s, %s:text", marked, c->name);
		else if (c->sent_value != NULL || c->index != NULL)
			distinct = relmq__adopt_text(a, "%s, %s:text", distinct, c->name);
	}

	const char *key = relmq__adopt_value(a,
	    "SELECT INDEX_NAME FROM information_schema.STATISTICS WHERE %s AND NON_UNIQUE = 0 GROUP BY INDEX_NAME"
	    " HAVING MAX(COLUMN_NAME IN (%s)) > MAX(COLUMN_NAME IN (%s)) LIMIT 1",
	    a->where, marked, distinct);
	if (*key != '\0')
		name_hazard(a, !a->reads,
		    relmq__adopt_text(a, "the unique key %s can refuse a row that is marked as sent, %s", key,
		        a->reads ? "and that row then waits and holds its key"
		                 : "and its INSERT then fails: change the key, or use `--by reading`"));
}

/* Whether a row has a value that programs write for "no time": the column's constant default, 0, a zero date, the start
 * of 1970 in any time zone, or the first or last year. */
static bool has_placeholder(relmq__adoption *a, const relmq__old_column *c)
{
	return relmq__adopt_has_row(a,
	    relmq__adopt_text(a, "(%s %s OR CAST(%s AS BINARY) = %s:bytes)", c->sql,
	        c->number ? "<= 0" : "+ 0 NOT BETWEEN 19700102000000 AND 99990101000000", c->sql, c->usual));
}

/* Whether the server writes the current time into the column. A constant default begins with a digit. */
static bool gets_the_time(const relmq__old_column *c)
{
	return c->on_update || isalpha((unsigned char) *c->usual) || *c->usual == '(';
}

/* Without a status, any value in sent_at means sent. Triggers send each new row anyway, so only old rows matter. */
static void check_sent_at(relmq__adoption *a)
{
	const relmq__old_column *c = a->roles[RELMQ__AS_SENT_AT];
	const char *but = NULL;
	if (c == NULL || a->roles[RELMQ__AS_STATUS] != NULL || relmq__args_has(a->args, "--only-new"))
		return;

	if (a->reads && (*c->usual != '\0' || c->on_update))
		but = "gets a value by DEFAULT or ON UPDATE is never sent: remove that clause";
	else if (has_placeholder(a, c))
		but = "has a placeholder such as a zero date is never sent: write NULL, or the time of sending";

	if (but != NULL) {
		name_hazard(
		    a, true, relmq__adopt_text(a, "only NULL in %s means unsent, so a row that %s", c->name, but));
		return;
	}

	if (!gets_the_time(c))
		return;
	if (relmq__adopt_has_row(a, relmq__adopt_text(a, "%s IS NOT NULL", c->sql)))
		name_hazard(a, false,
		    relmq__adopt_text(a,
		        "only NULL in %s means unsent, so an old row that got its time by DEFAULT or ON UPDATE is never "
		        "sent: write NULL into the unsent rows",
		        c->name));
}

const relmq__old_column *relmq__adopt_changing_order(const relmq__adoption *a)
{
	const relmq__old_column *order = a->roles[RELMQ__AS_KEY] != NULL ? a->roles[RELMQ__AS_ORDER] : NULL;
	for (size_t i = 0; order != NULL && i < a->column_count; i++)
		if (a->columns[i].on_update && strstr(order->sql, a->columns[i].sql) != NULL)
			return &a->columns[i];
	return NULL;
}

static void check_order(relmq__adoption *a)
{
	const relmq__old_column *c = relmq__adopt_changing_order(a);
	if (c == NULL)
		return;

	bool order_matters = a->reads;
	if (!order_matters)
		order_matters = relmq__adopt_has_row(a, a->unsent);
	if (order_matters)
		name_hazard(a, !a->by_hand[RELMQ__AS_ORDER],
		    relmq__adopt_text(a,
		        "%s has ON UPDATE, so an updated row goes after later rows of its key: name another "
		        "column in --map order=COLUMN, or this one if nothing updates unsent rows",
		        c->name));
}

/* A row that is unsent again may be the same row, as after a restore, or a new one that has got an old row id. New ids
 * double the first, and ids that are made of the row id can lose the second, so the user must choose. */
static void ask_for_lasting_ids(relmq__adoption *a)
{
	if (!a->reads || a->by_hand[RELMQ__AS_ID])
		return;
	if (a->is_read && a->other_ids_by == NULL)
		return;

	const char *row_id = relmq__adopt_word(a, a->row_id->name);
	const relmq__old_column *id = a->roles[RELMQ__AS_ID];
	if (a->is_read)
		relmq__adopt_refuse(a,
		    "this mapping would change the message ids of %s, so a row that is unsent again would take effect "
		    "twice: add `--map msg_id`; the table was adopted by `%s`",
		    a->name, a->other_ids_by);
	else if (!relmq__adopt_has_id(a))
		relmq__adopt_refuse(a,
		    "no column of %s has a message id, so a row that is unsent again, as after a restore, would take effect "
		    "twice: add `--map msg_id=%s`, or accept that with `--map msg_id=`",
		    a->name, row_id);
	else if (id->nullable)
		relmq__adopt_refuse(a,
		    "%s of %s can be NULL, and such a row would take effect twice if it is unsent again, as after a "
		    "restore: make the column NOT NULL, add `--map msg_id=%s`, or accept that with `--map msg_id=%s`",
		    id->name, a->name, row_id, relmq__adopt_word(a, id->name));
}

/* A slip in the condition would leave every row unsent, and `relmq status` knows only of the rows that it chooses. */
static void check_only(relmq__adoption *a)
{
	if (a->roles[RELMQ__AS_ONLY] == NULL || relmq__adopt_has_row(a, a->is_ours))
		return;
	if (relmq__adopt_has_row(a, "TRUE"))
		name_hazard(
		    a, false, "no row meets the condition of --map only, so nothing may ever be sent: check it");
}

void relmq__adopt_check_hazards(relmq__adoption *a)
{
	check_only(a);
	if (a->marks_new)
		check_unique_keys(a);
	check_sent_at(a);
	check_order(a);
	ask_for_lasting_ids(a);
}
