/* admin/adopt/receivers.c - some tables have a row for each handler of an event, and only one of those handlers sends
 * to the broker. Without the role `only`, relmq would send the event once for each row, and mark the application's own
 * jobs as done. README.md lists the evidence for such a column. */
#include "admin/adopt/receivers.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/adopt/mapping.h"
#include "admin/adopt/session.h"
#include "base/error.h"

#define HANDLER_WORDS  "handler listener"
#define CODE_WORDS     HANDLER_WORDS " subscriber consumer receiver observer processor projector"
#define RECEIVER_WORDS CODE_WORDS " subscription projection executor bean dest sink endpoint callback webhook transport"
/* Words that often mean something else, such as a sales channel. */
#define VAGUE_WORDS "target recipient channel"
/* Words for how the sending of a row went. */
#define PROGRESS_WORDS                                                                                            \
	"retr attempt tries count error reason exception fail lock lease claim time duration status state phase " \
	"stage sent published processed"
/* Words for where a row comes from, and where it lies. */
#define ORIGIN_WORDS                                                                                              \
	"creat updat modif source origin produc sender author user trace span correlat causation request tenant " \
	"shop company customer account partition shard bucket seq version priority owner instance node host size hash"
#define BROKER_WORDS "rabbit amqp mq broker externaliz"

enum {
	SAMPLE_ROWS = 5000,
	GROUPINGS_MAX = 10,
	VALUES_SHOWN = 5,
	VALUES_MAX = 64,     /* more values are rather people or things, such as the subscribers of a newsletter */
	EQUAL_ROWS_MAX = 32, /* more rows with equal contents have a constant payload, and are not one event */
	REPEATS_MAX = 3,     /* likewise, for the equal rows that have the same value in a column */
	RARE = 20            /* a value in fewer than one of so many split events is there by chance */
};

/* One way to tell which rows are of the same event. */
typedef struct grouping {
	bool by_id;     /* otherwise by contents, which can be equal by chance */
	bool is_strict; /* the rows would also be sent to the same place, with the same type */
} grouping;

/* One row of the sample, as one grouping and one column see it. */
typedef struct cell {
	const char *event, *value; /* NULL counts as "" */
	bool is_split;             /* its event has several values in the column, each in equally many rows */
} cell;

/* The newest rows. Each has a field for each grouping, and then one for each candidate. */
typedef struct sample {
	grouping groupings[GROUPINGS_MAX];
	size_t grouping_count;
	MYSQL_RES *result;
	cell *cells;
	size_t count;
} sample;

/* What the sample shows of one column. */
typedef struct seen {
	const char *values[VALUES_MAX]; /* the first ones; they point into the sample */
	size_t value_count, all_values;
	bool splits;        /* rows of one event differ in the column */
	bool splits_often;  /* in too many events for a coincidence */
	bool splits_copies; /* often, and by a strict grouping */
} seen;

/* --- the sample --------------------------------------------------------------------- */

static bool ends_with_word(const char *text, const char *words)
{
	size_t len = strlen(text);
	for (const char *word = words; *word != '\0'; word += strcspn(word, " "), word += *word == ' ') {
		size_t word_len = strcspn(word, " ");
		if (len >= word_len && strncasecmp(text + len - word_len, word, word_len) == 0)
			return true;
	}
	return false;
}

/* True for event_id, eventUuid or domain_event_id. Another id, such as message_id, may be a row's own. */
static bool is_event_id(const relmq__old_column *c)
{
	if (c->counts_up || relmq__adopt_has_word(c->name, "caus parent prev last"))
		return false;
	return ends_with_word(c->name, "event_id eventid event_uuid eventuuid event_guid eventguid event_ulid");
}

static bool is_id(const relmq__adoption *a, const relmq__old_column *c)
{
	if (is_event_id(c))
		return true;
	if (c == a->row_id)
		return false;
	return c == a->roles[RELMQ__AS_ID] || relmq__adopt_suggests(c->name, RELMQ__AS_ID) ||
	    ends_with_word(c->name, "message_uuid msg_uuid");
}

static bool reads(const relmq__adoption *a, relmq__role role, const relmq__old_column *c)
{
	return a->roles[role] != NULL && strstr(a->roles[role]->sql, c->sql) != NULL;
}

/* Whether the user has said what the column means for a row's way. Copying it into the message says nothing of that. */
static bool is_answered(const relmq__adoption *a, const relmq__old_column *c)
{
	return c->means_nothing || reads(a, RELMQ__AS_ONLY, c) || reads(a, RELMQ__AS_HOLD, c) ||
	    reads(a, RELMQ__AS_EXCHANGE, c) || reads(a, RELMQ__AS_ROUTING_KEY, c);
}

static bool is_candidate(const relmq__adoption *a, const relmq__old_column *c)
{
	for (relmq__role role = RELMQ__AS_STATUS; role < RELMQ__ROLES; role++)
		if (a->roles[role] == c)
			return false;
	if (c == a->roles[RELMQ__AS_PAYLOAD] || c->sent_value != NULL)
		return false;
	if (c->index != NULL || is_id(a, c) || is_answered(a, c))
		return false;

	return *c->charset != '\0' || c->json || c->number || c->binary || strcmp(c->type, "uuid") == 0;
}

/* SQL for checksums of the columns that a role reads, each after a comma. The role's own expression could fail on an
 * old row. */
static const char *checksums(relmq__adoption *a, relmq__role role)
{
	const char *sql = "";
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
		if (c != a->row_id && reads(a, role, c))
			sql = relmq__adopt_text(a, "%s, CRC32(%s)", sql, c->sql);
	return sql;
}

/* Adds a grouping by `event`, and a strict one by `event` and `more`. Returns the SQL of their fields. */
static const char *add_groupings(relmq__adoption *a, sample *s, bool by_id, const char *event, const char *more)
{
	if (s->grouping_count == GROUPINGS_MAX)
		return "";

	s->groupings[s->grouping_count++] = (grouping){ .by_id = by_id };
	s->groupings[s->grouping_count++] = (grouping){ .by_id = by_id, .is_strict = true };
	return relmq__adopt_text(a, "%s, CONCAT(%s, CONCAT_WS(',', ''%s)), ", event, event, more);
}

/* SQL for the fields of the groupings: by each id, and by contents. Rows with different event ids are never of one
 * event. A row without an id gets NULL. */
static const char *choose_groupings(relmq__adoption *a, sample *s)
{
	const char *place = relmq__adopt_text(a, "%s%s%s", checksums(a, RELMQ__AS_EXCHANGE),
	    checksums(a, RELMQ__AS_ROUTING_KEY), checksums(a, RELMQ__AS_TYPE));
	const char *contents =
	    relmq__adopt_text(a, "%s%s", checksums(a, RELMQ__AS_PAYLOAD), checksums(a, RELMQ__AS_KEY));
	const char *place_and_ids = place;

	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++) {
		if (is_event_id(c))
			contents = relmq__adopt_text(a, "%s, CRC32(%s)", contents, c->sql);
		else if (is_id(a, c))
			place_and_ids = relmq__adopt_text(a, "%s, CRC32(%s)", place_and_ids, c->sql);
	}

	const char *sql =
	    add_groupings(a, s, false, relmq__adopt_text(a, "CONCAT_WS(',', 0%s)", contents), place_and_ids);
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++) {
		if (!is_id(a, c) || c->index != NULL)
			continue;
		const char *id = relmq__adopt_text(a, "IF(OCTET_LENGTH(%s) > 0, SHA2(%s, 256), NULL)", c->sql, c->sql);
		sql = relmq__adopt_text(a, "%s%s", sql, add_groupings(a, s, true, id, place));
	}
	return sql;
}

/* False: there is no candidate, or the adoption has failed. The server does not group the rows, because MySQL fails
 * when a payload does not fit its sort buffer. */
static bool read_sample(relmq__adoption *a, sample *s)
{
	const char *values = "";
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
		if (is_candidate(a, c))
			values = relmq__adopt_text(a, "%s, LEFT(%s, 500)", values,
			    c->binary ? relmq__adopt_text(a, "HEX(%s)", c->sql) : c->text);
	if (*values == '\0')
		return false;

	const relmq__old_column *order = a->roles[RELMQ__AS_ORDER];
	if (order == NULL || order == &a->computed[RELMQ__AS_ORDER])
		order = a->row_id;

	const char *newest =
	    relmq__adopt_in_order(a, a->is_ours, relmq__adopt_text(a, "%s DESC", order->sql), SAMPLE_ROWS);
	s->result = relmq__adopt_ask(a, "SELECT %s%s FROM %s", choose_groupings(a, s), values + 1, newest);
	if (s->result == NULL)
		return false;

	s->count = mysql_num_rows(s->result);
	s->cells = calloc(s->count + 1, sizeof(*s->cells));
	if (s->cells == NULL)
		(void) relmq__fail_nomem(&a->err);
	return s->cells != NULL;
}

/* --- what the rows show ------------------------------------------------------------- */

static int compare_values(const void *one, const void *other)
{
	return strcmp(((const cell *) one)->value, ((const cell *) other)->value);
}

static int compare_events(const void *one, const void *other)
{
	return strcmp(((const cell *) one)->event, ((const cell *) other)->event);
}

/* Returns how many cells from `first` on are equal to it. */
static size_t count_equal(const cell *first, const cell *end, int (*compare)(const void *, const void *))
{
	const cell *c = first + 1;
	while (c < end && compare(first, c) == 0)
		c++;
	return (size_t) (c - first);
}

static void fill_cells(const sample *s, size_t event_field, size_t value_field)
{
	cell *c = s->cells;
	mysql_data_seek(s->result, 0);
	for (MYSQL_ROW row; (row = mysql_fetch_row(s->result)) != NULL; c++) {
		c->event = row[event_field] != NULL ? row[event_field] : "";
		c->value = row[value_field] != NULL ? row[value_field] : "";
		c->is_split = false;
	}
}

static bool is_split(cell *event, size_t rows, const grouping *g)
{
	if (*event->event == '\0' || (!g->by_id && rows > EQUAL_ROWS_MAX))
		return false;

	qsort(event, rows, sizeof(*event), compare_values);
	size_t repeats = count_equal(event, event + rows, compare_values);
	for (size_t i = 0; i < rows; i += repeats)
		if (count_equal(event + i, event + rows, compare_values) != repeats)
			return false;
	return repeats < rows && repeats <= REPEATS_MAX;
}

/* Looks for a value that behaves like a receiver: it comes back in the split events, and seldom has an event to itself.
 * A shop or a host meets an equal payload now and then, but most of its rows stand alone. */
static void look_for_splits(const sample *s, const grouping *g, seen *found)
{
	cell *end = s->cells + s->count;
	size_t split_events = 0, widest = 0, rows;

	qsort(s->cells, s->count, sizeof(*s->cells), compare_events);
	for (cell *event = s->cells; event < end; event += rows) {
		rows = count_equal(event, end, compare_events);
		if (!is_split(event, rows, g))
			continue;

		split_events++;
		if (rows > widest)
			widest = rows;
		for (size_t i = 0; i < rows; i++)
			event[i].is_split = true;
	}

	qsort(s->cells, s->count, sizeof(*s->cells), compare_values);
	for (const cell *value = s->cells; value < end; value += rows) {
		rows = count_equal(value, end, compare_values);
		size_t shared = 0;
		for (size_t i = 0; i < rows; i++)
			shared += value[i].is_split;

		bool comes_back = shared > (found->all_values > VALUES_SHOWN ? 2 : 0) && RARE * shared >= split_events;
		bool is_seldom_alone = 4 * shared >= 3 * rows;
		if (!comes_back || !(g->by_id || is_seldom_alone))
			continue;

		found->splits = true;
		found->splits_often |= shared > widest;
		found->splits_copies |= shared > widest && g->is_strict;
	}
}

static seen look_at(const sample *s, size_t field)
{
	const cell *end = s->cells + s->count;
	seen found = { 0 };

	fill_cells(s, 0, field);
	qsort(s->cells, s->count, sizeof(*s->cells), compare_values);
	for (const cell *c = s->cells; c < end; c += count_equal(c, end, compare_values), found.all_values++)
		if (found.value_count < VALUES_MAX)
			found.values[found.value_count++] = c->value;

	for (size_t g = 0; g < s->grouping_count; g++) {
		fill_cells(s, g, field);
		look_for_splits(s, &s->groupings[g], &found);
	}
	return found;
}

/* --- what names suggest ------------------------------------------------------------- */

/* True for Mailer#send, but not for a route such as orders#create, or an address such as 2001:db8::a1. */
static bool has_method_after(const char *value, const char *separator)
{
	const char *at = strstr(value, separator);
	if (at == NULL || !islower((unsigned char) at[strlen(separator)]))
		return false;

	for (; value < at; value++)
		if (isupper((unsigned char) value[0]) && islower((unsigned char) value[1]))
			return true;
	return false;
}

/* True for a method, as in Mailer#send, Mailer::send or Mailer.send(Paid), and for a name such as MailHandler. The name
 * of any other class may be the event's type. */
static bool names_code(const char *value)
{
	const char *end_of_name = strpbrk(value, "( ");
	if (end_of_name != NULL)
		return end_of_name > value && *end_of_name == '(' && ends_with_word(value, ")");

	if (has_method_after(value, "#") || has_method_after(value, "::"))
		return true;
	return ends_with_word(value, CODE_WORDS " publisher job");
}

/* Most values must name code or a broker, because one of several event types may well be NewSubscriber. */
static bool has_code(const seen *s)
{
	size_t code = 0, others = 0;
	for (size_t i = 0; i < s->value_count; i++) {
		if (names_code(s->values[i]))
			code++;
		else if (*s->values[i] != '\0' && !relmq__adopt_has_word(s->values[i], BROKER_WORDS))
			others++;
	}
	return code > others;
}

/* Whether a unique key allows an event's id once for each value of the column. */
static bool is_in_key_of_event(relmq__adoption *a, const relmq__old_column *c)
{
	for (const relmq__old_column *id = a->columns; id < a->columns + a->column_count; id++) {
		if (!is_id(a, id))
			continue;
		int64_t found = relmq__adopt_number(a,
		    "SELECT 1 FROM information_schema.STATISTICS WHERE %s AND NON_UNIQUE = 0"
		    " AND COLUMN_NAME IN (%s:text, %s:text) GROUP BY INDEX_NAME HAVING COUNT(*) = 2 LIMIT 1",
		    a->where, id->name, c->name);
		if (found == 1)
			return true;
	}
	return false;
}

/* Whether the column's name or role explains why rows differ in it. */
static bool is_ordinary(const relmq__adoption *a, const relmq__old_column *c)
{
	if (relmq__adopt_has_word(c->name, PROGRESS_WORDS))
		return true;
	if (relmq__adopt_has_word(c->name, HANDLER_WORDS))
		return false;

	for (relmq__role role = RELMQ__AS_KEY; role <= RELMQ__AS_AGGREGATE; role++)
		if (role == RELMQ__AS_HEADERS ? a->roles[role] == c : reads(a, role, c))
			return true;
	return relmq__adopt_has_word(c->name, ORIGIN_WORDS);
}

/* What in the column's definition or values suggests receivers; or NULL. The text continues the column's name. */
static const char *find_hint(relmq__adoption *a, const relmq__old_column *c, const seen *s)
{
	static const char by_name[] = "has the name of a receiver";
	const char *other_table = strstr(c->constraints, " REFERENCES ");
	bool is_an_entity = relmq__adopt_has_word(c->name, "id type key");

	if (relmq__adopt_has_word(c->name, HANDLER_WORDS))
		return by_name;
	if (has_code(s))
		return "names code";
	if (s->all_values > VALUES_MAX || c->flag)
		return NULL;

	if (relmq__adopt_has_word(c->name, RECEIVER_WORDS) ||
	    (relmq__adopt_has_word(c->name, "target job") && !is_an_entity))
		return by_name;
	if (is_in_key_of_event(a, c))
		return "shares a unique key with the event's id";
	if (other_table != NULL && relmq__adopt_has_word(other_table, RECEIVER_WORDS))
		return "refers to a table of receivers";
	if (relmq__adopt_has_word(
	        c->comment, HANDLER_WORDS " subscriber consumer receiver 处理器 监听 订阅 消费者 消费方 接收方"))
		return "has a comment about a receiver";

	bool has_few = s->all_values > 1 && s->all_values <= VALUES_SHOWN;
	if (has_few && !c->number && relmq__adopt_has_word(c->name, VAGUE_WORDS))
		return "has few values, and a name that can mean a receiver";
	return NULL;
}

/* --- the question ------------------------------------------------------------------- */

/* Whether the text can stand in an error, and in quotes of both SQL and a shell. */
static bool is_plain(const char *text)
{
	for (; *text != '\0'; text++)
		if (!isprint((unsigned char) *text) || strchr("'\"`$!\\", *text) != NULL)
			return false;
	return true;
}

/* The only value that names a broker, or else a word for the user to replace. */
static const char *likely_value(const seen *s)
{
	const char *found = NULL;
	for (size_t i = 0; i < s->value_count; i++) {
		if (!relmq__adopt_has_word(s->values[i], BROKER_WORDS))
			continue;
		if (found != NULL)
			return "VALUE";
		found = s->values[i];
	}
	return found != NULL && is_plain(found) ? found : "VALUE";
}

static const char *list_values(relmq__adoption *a, const seen *s)
{
	relmq__buf list = { 0 };
	for (size_t i = 0; i < s->value_count && i < VALUES_SHOWN; i++) {
		relmq__buf_adds(&list, i == 0 ? " (" : ", ");
		if (*s->values[i] == '\0')
			relmq__buf_adds(&list, "no value");
		for (const char *at = s->values[i]; *at != '\0'; at++)
			relmq__buf_add(&list, iscntrl((unsigned char) *at) ? "?" : at, 1);
	}

	if (s->value_count > 0)
		relmq__buf_adds(&list, s->value_count > VALUES_SHOWN ? ", ...)" : ")");
	return relmq__adopt_keep(a, &list);
}

static const char *question(relmq__adoption *a, const relmq__old_column *c, const seen *s, const char *evidence)
{
	const char *word = relmq__adopt_word(a, c->name);
	const char *condition = strcmp(word, c->name) == 0 && strchr(word, '-') == NULL
	    ? relmq__adopt_text(a, "\"%s = '%s'\"", word, likely_value(s)) /* not SQL */
	    : relmq__adopt_word(a, relmq__adopt_text(a, "%s:name = %s:text", c->name, likely_value(s)));

	return relmq__adopt_text(a,
	    "%s may have a row for each receiver of an event, because %s %s%s; relmq would send and settle all of them, "
	    "also the application's own jobs: choose the broker's rows with `--map only=%s`, or add --ignore %s if "
	    "every row is a message of its own",
	    a->name, c->name, evidence, list_values(a, s), condition, word);
}

/* The rows give a column up to two points. Names add or take one, so they cannot overrule what the rows show often. */
relmq__receivers relmq__adopt_find_receivers(relmq__adoption *a)
{
	relmq__receivers found = { 0 };
	sample newest = { 0 };
	bool has_sample = read_sample(a, &newest);
	size_t field = newest.grouping_count;
	int best = 0;

	for (const relmq__old_column *c = a->columns; has_sample && c < a->columns + a->column_count; c++) {
		if (!is_candidate(a, c))
			continue;

		const seen s = look_at(&newest, field++);
		const char *hint = NULL;
		int points = s.splits + s.splits_copies;
		if (is_ordinary(a, c)) {
			points--;
		} else {
			hint = find_hint(a, c, &s);
			points += hint != NULL;
		}

		bool are_in_rows = points >= 2 && s.splits_often;
		int rank = points + are_in_rows;
		if (rank <= best)
			continue;

		best = rank;
		found.question = question(a, c, &s, s.splits ? "differs between rows of the same event" : hint);
	}

	free(newest.cells);
	mysql_free_result(newest.result);
	return found;
}
