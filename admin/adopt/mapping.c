/* admin/adopt/mapping.c - chooses a column for each role, and writes the expressions that make a message of a row. No
 * value of a column may make them fail or warn, because a trigger would then fail the application's INSERT. */
#include "admin/adopt/mapping.h"

#include <ctype.h>
#include <string.h>

#include "admin/adopt/expression.h"
#include "admin/adopt/session.h"
#include "admin/adopt/table.h"

static const struct {
	const char *name;
	const char *usual; /* column names that suggest the role, best first; case and underscores are ignored */
	const char *needs;
} roles[RELMQ__ROLES] = {
	{ "msg_id", .usual = "msgid messageid eventid uuid" },
	{ "business_key",
	    .usual = "businesskey aggregateid bizid bizkey businessid partitionkey messagekey msgkey entityid" },
	{ "exchange", .usual = "exchange exchangename" },
	{ "routing_key", .usual = "routingkey queue queuename topic destination" },
	{ "type", .usual = "eventtype type messagetype msgtype biztype eventname" },
	{ "content_type", .usual = "contenttype" },
	{ "headers", "headers", "a column of JSON or text" },
	{ "payload", .usual = "payload body messagebody msgbody eventdata content message data serializedevent" },
	{ "aggregate_type", "aggregatetype", "a column of text" },
	{ "status", .usual = "status state sendstatus published ispublished processed isprocessed sent issent" },
	{ "sent_at", "publishedat sentat processedat senttime publishtime", "a column for a time or NULL" },
	{ "retries", "retrycount retries attempts retrytimes", "a column of numbers" },
	{ "order",
	    .usual =
	        "seq sequence createdat createtime createdon occurredat occurredon timestamp publicationdate added" },
	{ "due", "", "a column for a time, or of numbers" },
	{ "hold", .usual = "" },
	{ "only", "", "a condition, such as handler = 'broker'" },
};

const char *relmq__role_name(relmq__role role)
{
	return roles[role].name;
}

static bool fits(relmq__role role, const relmq__old_column *c)
{
	return (role != RELMQ__AS_HEADERS || c->json) && (role != RELMQ__AS_AGGREGATE || !c->binary) &&
	    (role != RELMQ__AS_SENT_AT || (c->time && c->nullable)) && (role != RELMQ__AS_RETRIES || c->number);
}

/* May --map give the column this role? That allows more than a guess: only the user knows that a text is JSON, or a
 * number a time. */
static bool fits_by_hand(relmq__role role, const relmq__old_column *c)
{
	if (role == RELMQ__AS_DUE)
		return c->time || c->number;
	if (role == RELMQ__AS_ONLY)
		return c->number;
	return fits(role, c) || (role == RELMQ__AS_HEADERS && *c->charset != '\0') ||
	    (role == RELMQ__AS_SENT_AT && c->number && c->nullable);
}

static bool is_named(const char *name, const char *word)
{
	for (; *name != '\0'; name++) {
		if (*name == '_')
			continue;
		if (tolower((unsigned char) *name) != *word)
			return false;
		word++;
	}
	return *word == ' ' || *word == '\0';
}

bool relmq__adopt_suggests(const char *name, relmq__role role)
{
	for (const char *word = roles[role].usual; *word != '\0'; word += strcspn(word, " "), word += *word == ' ')
		if (is_named(name, word))
			return true;
	return false;
}

bool relmq__adopt_has_word(const char *name, const char *words)
{
	for (const char *at = name; *at != '\0'; at++) {
		if (at > name && isalpha((unsigned char) at[-1]) &&
		    !(islower((unsigned char) at[-1]) && isupper((unsigned char) *at)))
			continue;
		for (const char *word = words; *word != '\0'; word += strcspn(word, " "), word += *word == ' ')
			if (strncasecmp(at, word, strcspn(word, " ")) == 0)
				return true;
	}
	return false;
}

static const relmq__old_column *guess(const relmq__adoption *a, relmq__role role)
{
	if (role == RELMQ__AS_ORDER && a->row_id->number)
		return a->row_id;

	for (const char *word = roles[role].usual; *word != '\0'; word += strcspn(word, " "), word += *word == ' ')
		for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
			if (!c->ignored && is_named(c->name, word) && fits(role, c) &&
			    (role != RELMQ__AS_ID || c->index != NULL))
				return c;
	return role == RELMQ__AS_ID ? a->row_id : NULL;
}

/* `pair` is ROLE=COLUMN, ROLE=EXPRESSION, or ROLE= for neither. */
static void map_by_hand(relmq__adoption *a, const char *pair)
{
	size_t len = strcspn(pair, "=");
	relmq__role role = 0;
	while (role < RELMQ__ROLES && (strlen(roles[role].name) != len || strncmp(roles[role].name, pair, len) != 0))
		role++;
	if (role == RELMQ__ROLES || pair[len] != '=') {
		relmq__adopt_refuse(a,
		    "--map %s: write ROLE=COLUMN, where ROLE is one of " RELMQ__MESSAGE_COLUMNS
		    ", aggregate_type, status, sent_at, retries, order, due, hold, only",
		    pair);
		return;
	}

	const char *text = pair + len + 1;
	const relmq__old_column *c = a->roles[role];
	if (c != NULL && c != &a->computed[role]) /* the column that was guessed for this role gets no other */
		a->columns[c - a->columns].ignored = true;

	c = relmq__adopt_column(a, text);
	bool is_expression = c == NULL && strpbrk(text, " (`'<=>") != NULL;
	if (role == RELMQ__AS_ONLY) /* also a bare column, so that it is tried as expressions are */
		is_expression = *text != '\0';
	if (is_expression && role != RELMQ__AS_STATUS && role != RELMQ__AS_SENT_AT) {
		relmq__adopt_expression(a, roles[role].name, text, &a->computed[role]);
		c = &a->computed[role];
	}

	a->roles[role] = c;
	a->by_hand[role] = true;
	if (c == NULL && *text != '\0')
		relmq__adopt_refuse(a, "--map %s: %s has no column %s", pair, a->name, text);
	else if (c != NULL && !fits_by_hand(role, c))
		relmq__adopt_refuse(a, "--map %s: this role needs %s", pair, roles[role].needs);
}

void relmq__adopt_add_sent_value(relmq__adoption *a, const relmq__old_column *c, const char *value)
{
	a->columns[c - a->columns].sent_value = value;
	a->set_sent = relmq__adopt_text(
	    a, "%s%s%s = %s", a->set_sent != NULL ? a->set_sent : "", a->set_sent != NULL ? ", " : "", c->sql, value);
}

/* `pair` is COLUMN=EXPRESSION. */
static void set_by_hand(relmq__adoption *a, const char *pair)
{
	const char *name = relmq__adopt_text(a, "%.*s", (int) strcspn(pair, "="), pair), *text = strchr(pair, '=');
	const relmq__old_column *c = relmq__adopt_column(a, name), *const *r = a->roles;
	relmq__old_column value;
	if (c == NULL || text == NULL || c == a->row_id || c == r[RELMQ__AS_STATUS] || c == r[RELMQ__AS_SENT_AT]) {
		relmq__adopt_refuse(a, "--set %s: write COLUMN=SQL, but not for the row's id, status or sent_at", pair);
		return;
	}

	if (r[RELMQ__AS_STATUS] == NULL && r[RELMQ__AS_SENT_AT] == NULL)
		relmq__adopt_refuse(a, "--set: %s has no status and no sent_at, so its rows get no mark", a->name);

	relmq__adopt_expression(a, name, text + 1, &value);
	relmq__adopt_add_sent_value(a, c, value.sql);
	a->sets = a->set_sent;
}

static void ignore(relmq__adoption *a, const char *name)
{
	relmq__old_column *c = relmq__adopt_column(a, name);
	if (c != NULL)
		c->ignored = c->means_nothing = true;
	else
		relmq__adopt_refuse(a, "--ignore: %s has no column %s", a->name, name);
}

static void fix(relmq__adoption *a, relmq__role role, const char *value)
{
	if (value == NULL)
		return;
	a->roles[role] = NULL;
	a->constants[role] = value;
}

static void choose(relmq__adoption *a)
{
	const relmq__old_column **r = a->roles;
	const char *queue = relmq__args_text(a->args, "--queue");
	for (size_t i = 0; i < a->args->option_count; i++)
		if (strcmp(a->args->options[i].name, "--ignore") == 0)
			ignore(a, a->args->options[i].text);

	for (relmq__role role = 0; role < RELMQ__ROLES; role++)
		r[role] = guess(a, role);

	for (size_t i = 0; i < a->args->option_count; i++)
		if (strcmp(a->args->options[i].name, "--map") == 0)
			map_by_hand(a, a->args->options[i].text);
	for (size_t i = 0; i < a->args->option_count; i++)
		if (strcmp(a->args->options[i].name, "--set") == 0)
			set_by_hand(a, a->args->options[i].text);

	if (r[RELMQ__AS_ONLY] != NULL)
		a->is_ours = relmq__adopt_text(a, "(%s IS TRUE)", r[RELMQ__AS_ONLY]->sql);

	fix(a, RELMQ__AS_EXCHANGE, queue != NULL ? "" : relmq__args_text(a->args, "--exchange"));
	fix(a, RELMQ__AS_ROUTING_KEY, queue != NULL ? queue : relmq__args_text(a->args, "--routing-key"));
	fix(a, RELMQ__AS_CONTENT_TYPE, relmq__args_text(a->args, "--content-type"));

	if (r[RELMQ__AS_ROUTING_KEY] == NULL && a->constants[RELMQ__AS_ROUTING_KEY] == NULL) {
		if (r[RELMQ__AS_EXCHANGE] != NULL || a->constants[RELMQ__AS_EXCHANGE] != NULL)
			r[RELMQ__AS_ROUTING_KEY] = r[RELMQ__AS_TYPE];
		if (r[RELMQ__AS_PAYLOAD] != NULL && r[RELMQ__AS_ROUTING_KEY] == NULL)
			relmq__adopt_refuse(a,
			    "%s does not say where its messages go: add --queue Q, --routing-key R or --map "
			    "routing_key=COLUMN",
			    a->name);
	}

	if (r[RELMQ__AS_PAYLOAD] == NULL)
		relmq__adopt_refuse(a, "%s has no column that looks like a payload: add --map payload=COLUMN", a->name);
}

/* SQL that replaces a value of over 255 bytes by its SHA-256, so different ids stay different, and equal keys stay
 * equal. */
static const char *shortened(relmq__adoption *a, const char *value)
{
	return relmq__adopt_text(a, "IF(OCTET_LENGTH(%s) > 255, SHA2(%s, 256), %s)", value, value, value);
}

bool relmq__adopt_has_id(const relmq__adoption *a)
{
	const relmq__old_column *c = a->roles[RELMQ__AS_ID];
	return c != NULL && (c != a->row_id || !c->number);
}

static const char *id_of(relmq__adoption *a, bool with_checksum)
{
	const relmq__old_column *c = a->roles[RELMQ__AS_ID];
	const char *prefix = relmq__adopt_literal(a, relmq__adopt_text(a, "%s/", a->name));
	if (a->generation > 0)
		prefix = relmq__adopt_text(a, "%s, '%lld/'", prefix, a->generation + 1);

	const char *of_row = relmq__adopt_text(a, "CONCAT(%s, %s)", prefix, a->row_id->text);
	if (with_checksum)
		of_row = relmq__adopt_text(
		    a, "CONCAT(%s, '/', COALESCE(CRC32(%s), 0))", of_row, a->roles[RELMQ__AS_PAYLOAD]->sql);

	if (!relmq__adopt_has_id(a))
		return a->reads && (c == NULL || !a->by_hand[RELMQ__AS_ID]) ? RELMQ__FRESH_ID : shortened(a, of_row);
	if (a->reads)
		of_row = RELMQ__FRESH_ID;
	return shortened(a, relmq__adopt_text(a, "IF(OCTET_LENGTH(%s) > 0, %s, %s)", c->text, c->text, of_row));
}

/* SQL for a role of at most 255 bytes. A longer value, which AMQP cannot carry, is cut to fit the outbox, and `faults`
 * gets a case that makes its row ABANDONED. */
static const char *short_text(relmq__adoption *a, relmq__role role, const char *otherwise, relmq__buf *faults)
{
	const relmq__old_column *c = a->roles[role];
	if (c == NULL)
		return relmq__adopt_literal(a, a->constants[role] != NULL ? a->constants[role] : otherwise);

	relmq__buf_addf(faults,
	    " WHEN OCTET_LENGTH(%s) > 255 THEN 'the %s of the adopted row is longer than 255 bytes'", c->text,
	    roles[role].name);
	if (role == RELMQ__AS_ROUTING_KEY)
		relmq__buf_addf(faults,
		    " WHEN COALESCE(OCTET_LENGTH(%s), 0) = 0 THEN 'the adopted row has no routing_key'", c->text);

	return relmq__adopt_text(a, "IF(OCTET_LENGTH(%s) > 255, LEFT(%s, 63), IF(OCTET_LENGTH(%s) > 0, %s, %s:text))",
	    c->text, c->text, c->text, c->text, otherwise);
}

static const char *headers_of(relmq__adoption *a, relmq__buf *faults)
{
	const relmq__old_column *c = a->roles[RELMQ__AS_HEADERS], *aggregate = a->roles[RELMQ__AS_AGGREGATE];
	const char *headers = "NULL";
	if (c != NULL) {
		/* PHP writes an empty map as []. */
		const char *type = c->json
		    ? relmq__adopt_text(a, "JSON_TYPE(%s)", c->sql)
		    : relmq__adopt_text(a,
		          "JSON_TYPE(IF(COALESCE(%s, '') IN ('', '[]'), 'null', IF(JSON_VALID(%s), %s, '0')))", c->text,
		          c->text, c->text);
		headers = relmq__adopt_text(a, "IF(%s = 'OBJECT', %s, NULL)", type, c->text);
		relmq__buf_addf(faults,
		    " WHEN %s NOT IN ('OBJECT', 'NULL') THEN 'the headers of the adopted row are no object'", type);
	}

	return aggregate == NULL
	    ? headers
	    : relmq__adopt_text(a, "JSON_INSERT(COALESCE(%s, '{}'), '$.aggregate_type', %s)", headers, aggregate->text);
}

/* The names of existing triggers hold a digest of a->values, so the same options must give the same text in every
 * version. */
void relmq__adopt_write_values(relmq__adoption *a)
{
	const relmq__old_column *key = a->roles[RELMQ__AS_KEY], *payload = a->roles[RELMQ__AS_PAYLOAD];
	const relmq__old_column *order = a->roles[RELMQ__AS_ORDER];
	const char *const otherwise[RELMQ__ROLES] = { [RELMQ__AS_EXCHANGE] = "",
		[RELMQ__AS_ROUTING_KEY] = RELMQ__NO_ROUTING_KEY,
		[RELMQ__AS_TYPE] = "",
		[RELMQ__AS_CONTENT_TYPE] = payload->json ? "application/json" : "application/octet-stream" };
	relmq__buf values = { 0 }, faults = { 0 };

	a->id = id_of(a, a->id_has_checksum);
	for (relmq__role r = 0; r <= RELMQ__AS_PAYLOAD; r++) /* a JSON path that finds nothing must send nothing */
		if (a->roles[r] == &a->computed[r] &&
		    (r == RELMQ__AS_ID || r == RELMQ__AS_EXCHANGE || r == RELMQ__AS_PAYLOAD))
			relmq__buf_addf(&faults, " WHEN %s IS NULL THEN 'the %s of the adopted row is NULL'",
			    a->roles[r]->sql, roles[r].name);

	a->key = relmq__adopt_text(a, "COALESCE(%s, '')", key != NULL ? shortened(a, key->text) : "NULL");
	for (relmq__role role = RELMQ__AS_EXCHANGE; role <= RELMQ__AS_CONTENT_TYPE; role++)
		relmq__buf_addf(&values, "%s,\n  ", short_text(a, role, otherwise[role], &faults));
	relmq__buf_addf(
	    &values, "%s,\n  COALESCE(%s, '')", headers_of(a, &faults), payload->binary ? payload->sql : payload->text);

	a->order = order == NULL || order == a->row_id ? a->row_id->sql
	                                               : relmq__adopt_text(a, "%s, %s", order->sql, a->row_id->sql);

	a->contents = relmq__adopt_keep(a, &values);
	a->values = relmq__adopt_text(a, "%s" RELMQ__AFTER_MSG_ID "%s,\n  %s", a->id, a->key, a->contents);
	a->old_values = relmq__adopt_text(a, "%s,\n  %s,\n  %s", id_of(a, false), a->key, a->contents);
	a->fault = faults.len > 0 ? relmq__adopt_text(a, "CASE%s END", relmq__adopt_keep(a, &faults)) : "NULL";
}

void relmq__adopt_map(relmq__adoption *a)
{
	a->expressions = a->sets = "";
	a->is_ours = "TRUE";
	if (a->row_id == NULL)
		relmq__adopt_refuse(
		    a, "%s has no column that tells its rows apart: add a primary key of one column", a->name);
	else
		choose(a);
}

bool relmq__adopt_uses(const relmq__adoption *a, const relmq__old_column *c, relmq__role first)
{
	for (relmq__role r = 0; r < RELMQ__ROLES; r++)
		if (a->roles[r] == c || (r >= first && a->roles[r] != NULL && strstr(a->roles[r]->sql, c->sql) != NULL))
			return true;
	return c == a->row_id || c->sent_value != NULL;
}

const char *relmq__adopt_if_ours(relmq__adoption *a, const char *condition)
{
	return a->roles[RELMQ__AS_ONLY] != NULL ? relmq__adopt_text(a, "%s AND %s", condition, a->is_ours) : condition;
}

const char *relmq__adopt_state(relmq__adoption *a, const char *fault)
{
	return relmq__adopt_text(
	    a, "IF(%s IS NULL, " RELMQ__SQL_PENDING ", " RELMQ__SQL_ABANDONED "),\n  %s", fault, fault);
}
