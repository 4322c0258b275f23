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

#define CODE_WORDS     "handler listener subscriber consumer receiver observer"
#define RECEIVER_WORDS CODE_WORDS " dest sink endpoint callback webhook transport"
/* Words that often mean something else, such as a sales channel. */
#define VAGUE_WORDS "target recipient subscription channel processor projector projection executor bean"
/* Words for where a row comes from, where it lies, and how its sending went. */
#define ORDINARY_WORDS                                                                                        \
	"creat updat modif source origin produc sender author user trace span correlat causation request "    \
	"tenant partition shard bucket retr attempt tries count seq version priority error reason exception " \
	"fail lock lease claim owner instance node time duration size hash status state phase stage sent "    \
	"published processed"
#define BROKER_WORDS "rabbit amqp mq broker externaliz"

enum {
	SAMPLE_ROWS = 5000,
	VALUES_MAX = 64, /* a column with more values in the sample tells no receivers apart */
	VALUES_SHOWN = 5,
	REPEATS_MAX = 3 /* more equal rows for each value are a constant payload, and not one event */
};

/* The fields of a row of the sample. */
enum { EVENT, SAME_CONTENTS, FIRST_CANDIDATE };

typedef struct sample {
	MYSQL_RES *result;
	MYSQL_ROW *rows; /* with those of one event together */
	size_t count;
} sample;

/* What the sample shows of one column. */
typedef struct seen {
	const char *values[VALUES_MAX]; /* point into the sample; NULL counts as "" */
	size_t value_count;
	bool has_many;
	size_t rows;
	size_t split_events;            /* events that have several rows, which differ in the column */
	size_t even_events, their_rows; /* those with exactly one row for each of their values */
} seen;

typedef enum strength { NO_SIGN, HINT, IN_ROWS } strength;

typedef struct verdict {
	strength strength;
	const char *evidence; /* continues the column's name */
} verdict;

/* --- the sample --------------------------------------------------------------------- */

static bool is_event_id(const relmq__adoption *a, const relmq__old_column *c)
{
	return c->index == NULL && (c == a->roles[RELMQ__AS_ID] || relmq__adopt_suggests(c->name, RELMQ__AS_ID));
}

static bool can_hold_a_name(const relmq__old_column *c)
{
	if (c->json || c->flag)
		return false;
	return *c->charset != '\0' || c->number || c->binary || strcmp(c->type, "uuid") == 0;
}

static bool is_candidate(const relmq__adoption *a, const relmq__old_column *c)
{
	if (!can_hold_a_name(c) || c->means_nothing || c->index != NULL)
		return false;
	return !is_event_id(a, c) && !relmq__adopt_uses(a, c, RELMQ__AS_ID);
}

/* SQL for checksums of the columns that a role reads, each after a comma. The role's own expression could fail on an
 * old row. */
static const char *checksums(relmq__adoption *a, relmq__role role)
{
	const char *sql = "";
	for (const relmq__old_column *c = a->columns; a->roles[role] != NULL && c < a->columns + a->column_count; c++)
		if (c != a->row_id && strstr(a->roles[role]->sql, c->sql) != NULL)
			sql = relmq__adopt_text(a, "%s, CRC32(%s)", sql, c->sql);
	return sql;
}

/* SQL for EVENT and SAME_CONTENTS. Each is equal for the rows of one event that go to the same place. */
static const char *event_sql(relmq__adoption *a)
{
	const char *place =
	    relmq__adopt_text(a, "%s%s", checksums(a, RELMQ__AS_EXCHANGE), checksums(a, RELMQ__AS_ROUTING_KEY));
	const char *contents = relmq__adopt_text(a, "CONCAT_WS(',', 0%s%s%s)", checksums(a, RELMQ__AS_PAYLOAD),
	    checksums(a, RELMQ__AS_KEY), checksums(a, RELMQ__AS_TYPE));

	const char *id = contents;
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
		if (is_event_id(a, c))
			id = relmq__adopt_text(a, "IF(OCTET_LENGTH(%s) > 0, SHA2(%s, 256), %s)", c->sql, c->sql, id);

	return relmq__adopt_text(a, "CONCAT_WS(';', %s%s), CONCAT_WS(';', %s%s)", id, place, contents, place);
}

static MYSQL_RES *ask_for_newest(relmq__adoption *a)
{
	const char *values = "";
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
		if (is_candidate(a, c))
			values = relmq__adopt_text(a, "%s, LEFT(COALESCE(%s, ''), 500)", values,
			    c->binary ? relmq__adopt_text(a, "HEX(%s)", c->sql) : c->text);
	if (*values == '\0')
		return NULL;

	const relmq__old_column *order = a->roles[RELMQ__AS_ORDER];
	if (order == NULL || order == &a->computed[RELMQ__AS_ORDER])
		order = a->row_id;

	const char *newest_first = relmq__adopt_text(a, "%s DESC", order->sql);
	return relmq__adopt_ask(a, "SELECT %s%s FROM %s", event_sql(a), values,
	    relmq__adopt_in_order(a, a->is_ours, newest_first, SAMPLE_ROWS));
}

static int compare_events(const void *one, const void *other)
{
	return strcmp((*(const MYSQL_ROW *) one)[EVENT], (*(const MYSQL_ROW *) other)[EVENT]);
}

/* The server does not sort, because MySQL fails when a payload does not fit its sort buffer. An id that no two rows
 * share may be a row's and not an event's, so the contents then take its place. */
static void sort_by_event(sample *s)
{
	qsort((void *) s->rows, s->count, sizeof(*s->rows), compare_events);
	for (size_t i = 1; i < s->count; i++)
		if (strcmp(s->rows[i - 1][EVENT], s->rows[i][EVENT]) == 0)
			return;

	for (size_t i = 0; i < s->count; i++)
		s->rows[i][EVENT] = s->rows[i][SAME_CONTENTS];
	qsort((void *) s->rows, s->count, sizeof(*s->rows), compare_events);
}

/* False: there is no candidate, or the adoption has failed. */
static bool read_sample(relmq__adoption *a, sample *s)
{
	s->result = ask_for_newest(a);
	if (s->result == NULL)
		return false;

	s->rows = (MYSQL_ROW *) calloc(mysql_num_rows(s->result) + 1, sizeof(*s->rows));
	if (s->rows == NULL) {
		(void) relmq__fail_nomem(&a->err);
		return false;
	}

	for (MYSQL_ROW row; (row = mysql_fetch_row(s->result)) != NULL;)
		s->rows[s->count++] = row;
	sort_by_event(s);
	return true;
}

/* Returns the bit that stands for the value. */
static uint64_t note_value(seen *s, const char *value)
{
	size_t i = 0;
	while (i < s->value_count && strcmp(s->values[i], value) != 0)
		i++;

	if (i == VALUES_MAX) {
		s->has_many = true;
		return 0;
	}
	if (i == s->value_count)
		s->values[s->value_count++] = value;
	return UINT64_C(1) << i;
}

static void note_event(seen *s, size_t rows, uint64_t value_bits)
{
	size_t values = (size_t) __builtin_popcountll(value_bits);
	s->rows += rows;
	if (values < 2 || rows > REPEATS_MAX * values)
		return;

	s->split_events++;
	if (rows == values) {
		s->even_events++;
		s->their_rows += rows;
	}
}

static seen look_at(const sample *newest, size_t field)
{
	seen s = { 0 };
	const char *event = "";
	size_t rows = 0;
	uint64_t value_bits = 0;

	for (size_t i = 0; i < newest->count; i++, rows++) {
		MYSQL_ROW row = newest->rows[i];
		if (strcmp(row[EVENT], event) != 0) {
			note_event(&s, rows, value_bits);
			event = row[EVENT];
			rows = value_bits = 0;
		}
		value_bits |= note_value(&s, row[field] != NULL ? row[field] : "");
	}

	note_event(&s, rows, value_bits);
	return s;
}

/* --- the evidence ------------------------------------------------------------------- */

static bool ends_with_word(const char *text, const char *words)
{
	size_t len = strlen(text);
	for (const char *word = words; *word != '\0'; word += strcspn(word, " "), word += *word == ' ') {
		size_t word_len = strcspn(word, " ");
		if (len > word_len && strncasecmp(text + len - word_len, word, word_len) == 0)
			return true;
	}
	return false;
}

static bool has_method_after(const char *value, const char *separator)
{
	const char *at = strstr(value, separator);
	return at != NULL && at > value && strspn(at + strlen(separator), "abcdefghijklmnopqrstuvwxyz_") > 0;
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
	return ends_with_word(value, CODE_WORDS " processor publisher projector job");
}

static bool has_code(const seen *s)
{
	for (size_t i = 0; i < s->value_count && !s->has_many; i++)
		if (names_code(s->values[i]))
			return true;
	return false;
}

/* A receiver's name comes back in many rows. A table with one event has each name only once. */
static bool has_few_values(const seen *s)
{
	return !s->has_many && (s->value_count <= VALUES_SHOWN || 2 * s->value_count <= s->rows);
}

/* Whether a unique key allows an event's id once for each value of the column. */
static bool is_in_key_of_event(relmq__adoption *a, const relmq__old_column *c)
{
	for (const relmq__old_column *id = a->columns; id < a->columns + a->column_count; id++) {
		if (!is_event_id(a, id))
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

/* What in the column's definition points to receivers; or NULL. */
static const char *sign_in_schema(relmq__adoption *a, const relmq__old_column *c)
{
	const char *other_table = strstr(c->constraints, " REFERENCES ");
	bool is_an_entity = relmq__adopt_has_word(c->name, "id type key");

	if (relmq__adopt_has_word(c->name, RECEIVER_WORDS) ||
	    (relmq__adopt_has_word(c->name, "target") && !is_an_entity))
		return "has the name of a receiver";
	if (is_in_key_of_event(a, c))
		return "shares a unique key with the event's id";
	if (other_table != NULL && relmq__adopt_has_word(other_table, RECEIVER_WORDS))
		return "refers to a table of receivers";
	if (relmq__adopt_has_word(c->comment, CODE_WORDS " 处理器 监听 订阅 消费者 消费方 接收方"))
		return "has a comment about a receiver";
	return NULL;
}

static verdict judge(relmq__adoption *a, const relmq__old_column *c, const seen *s)
{
	static const char splits[] = "differs between rows of the same event";
	bool is_few = has_few_values(s), is_several = is_few && s->value_count > 1;

	if (relmq__adopt_has_word(c->name, ORDINARY_WORDS)) {
		bool is_the_rule = is_few && s->even_events > 1 && 2 * s->their_rows > s->rows;
		return (verdict){ is_the_rule ? IN_ROWS : NO_SIGN, splits };
	}

	const char *sign = sign_in_schema(a, c);
	if (sign == NULL && has_code(s))
		sign = "names code";

	if (s->split_events > 0 && (is_few || sign != NULL))
		return (verdict){ IN_ROWS, splits };
	if (s->has_many) /* such as the subscribers of a newsletter */
		return (verdict){ NO_SIGN, NULL };

	bool is_certain = is_several && (has_code(s) || relmq__adopt_has_word(c->name, "handler listener"));
	if (sign != NULL)
		return (verdict){ is_certain ? IN_ROWS : HINT, sign };
	if (is_several && !c->number && relmq__adopt_has_word(c->name, VAGUE_WORDS))
		return (verdict){ HINT, "has few values, and a name that can mean a receiver" };
	return (verdict){ NO_SIGN, NULL };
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

relmq__receivers relmq__adopt_find_receivers(relmq__adoption *a)
{
	relmq__receivers found = { 0 };
	sample newest = { 0 };
	bool has_sample = read_sample(a, &newest);
	size_t field = FIRST_CANDIDATE;
	int best = 0;

	for (const relmq__old_column *c = a->columns; has_sample && c < a->columns + a->column_count; c++) {
		if (!is_candidate(a, c))
			continue;

		const seen s = look_at(&newest, field++);
		const verdict v = judge(a, c, &s);

		/* Of two columns with equal evidence, one that looks like a receiver is the better question. */
		int rank = 2 * (int) v.strength + (relmq__adopt_has_word(c->name, RECEIVER_WORDS) || has_code(&s));
		if (v.strength == NO_SIGN || rank <= best)
			continue;
		best = rank;
		found = (relmq__receivers){ question(a, c, &s, v.evidence), v.strength == IN_ROWS };
	}

	free((void *) newest.rows);
	mysql_free_result(newest.result);
	return found;
}
