/* schema/fit.c - compares types, traits and keys across the two servers' spellings. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "schema/compare.h"

typedef relmq__ddl_text text;

/* --- types ------------------------------------------------------------------------------------ */

typedef enum family { OTHER, INTEGER, BYTES, FIXED_BYTES, TEXT, JSON, TIMESTAMP, DATETIME } family;

typedef struct type {
	family family;
	int64_t size; /* bits of the largest value, bytes, characters, or digits of a second */
	bool is_unsigned;
} type;

static type type_of(const relmq__ddl_element *column)
{
	static const struct {
		const char *name;
		family family;
		int64_t size; /* 0: the size stands in parentheses after the name */
	} types[] = { { "BOOLEAN", INTEGER, 7 }, { "TINYINT", INTEGER, 7 }, { "SMALLINT", INTEGER, 15 },
		{ "MEDIUMINT", INTEGER, 23 }, { "INT", INTEGER, 31 }, { "BIGINT", INTEGER, 63 },
		{ "BINARY", FIXED_BYTES, 0 }, { "VARBINARY", BYTES, 0 }, { "TINYBLOB", BYTES, 0xff },
		{ "BLOB", BYTES, 0xffff }, { "MEDIUMBLOB", BYTES, 0xffffff }, { "LONGBLOB", BYTES, 0xffffffff },
		{ "VARCHAR", TEXT, 0 }, { "TINYTEXT", TEXT, 0xff }, { "TEXT", TEXT, 0xffff },
		{ "MEDIUMTEXT", TEXT, 0xffffff }, { "LONGTEXT", TEXT, 0xffffffff }, { "JSON", JSON, 0xffffffff },
		{ "TIMESTAMP", TIMESTAMP, 0 }, { "DATETIME", DATETIME, 0 } };

	text rest = column->type, name = relmq__ddl_next(&rest);
	type t = { .is_unsigned = relmq__ddl_has(rest, "UNSIGNED") };

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		if (!relmq__ddl_is(name, types[i].name))
			continue;
		t.family = types[i].family;
		t.size = types[i].size + t.is_unsigned;
		if (t.size == 0 && rest.len > 0)
			t.size = strtoll(rest.at + 1, NULL, 10);
	}
	return t;
}

/* What the type `f` lacks, if making it `n` again changes no value that relmq has written; else NULL. Rails' schema.rb
 * has such types. */
static const char *lost_in_type(type n, type f)
{
	if (n.family == FIXED_BYTES && f.family == BYTES && f.size == n.size)
		return "its fixed length";
	bool is_time = n.family == TIMESTAMP || n.family == DATETIME;
	return is_time && f.family == n.family && f.size < n.size ? "its fractions of a second" : NULL;
}

text relmq__fit_type_to_keep(const relmq__ddl_element *needed, const relmq__ddl_element *found)
{
	type n = type_of(needed); /* MariaDB shows JSON as longtext */
	return n.family == JSON || lost_in_type(n, type_of(found)) != NULL ? needed->type : found->type;
}

bool relmq__fit_type(const relmq__ddl_element *needed, const relmq__ddl_element *found)
{
	type n = type_of(needed), f = type_of(found);
	if (n.family == JSON && f.family == TEXT) /* as MariaDB stores JSON */
		f.family = JSON;

	if (lost_in_type(n, f) != NULL)
		return true;
	if (n.family != f.family || (f.is_unsigned && !n.is_unsigned))
		return false;
	return n.family == FIXED_BYTES ? f.size == n.size : f.size >= n.size;
}

text relmq__fit_other_charset(const relmq__ddl_element *found, text options)
{
	text charset = relmq__ddl_after(found->rest, "SET");
	if (charset.len == 0)
		charset = relmq__ddl_after(options, "CHARSET");
	return type_of(found).family == TEXT && !relmq__ddl_is(charset, "utf8mb4") ? charset : (text){ "", 0 };
}

/* --- the rest of a column --------------------------------------------------------------------- */

typedef enum fallback { NONE, CONSTANT, COMPUTED } fallback;

static fallback default_of(const relmq__ddl_element *column)
{
	text value = relmq__ddl_after(column->rest, "DEFAULT");
	if (value.len == 0 || relmq__ddl_is(value, "NULL"))
		return NONE;

	char first = value.at[0];
	bool hex = relmq__ddl_is(value, "x");

	/* Rails' schema.rb takes MySQL's hex for the value, which then begins with 0x. MariaDB 11.8 shows that in hex. */
	const char *wrong = hex ? "x'3078" : "'0x";
	size_t room = (size_t) (column->rest.at + column->rest.len - value.at);
	if (room > strlen(wrong) && strncmp(value.at, wrong, strlen(wrong)) == 0)
		return NONE;
	return hex || first == '\'' || first == '-' || (first >= '0' && first <= '9') ? CONSTANT : COMPUTED;
}

static bool lacks(const relmq__ddl_element *needed, const relmq__ddl_element *found, const char *word)
{
	return relmq__ddl_has(needed->rest, word) && !relmq__ddl_has(found->rest, word);
}

/* MariaDB makes JSON a LONGTEXT with a check, which some tools move from the column to the table. */
static bool checks_json(const relmq__ddl_element *found, text body)
{
	relmq__ddl_element check, like = { .kind = RELMQ__DDL_CHECK, .name = found->name };
	return type_of(found).family == JSON || relmq__ddl_has(found->rest, "CHECK") ||
	    relmq__ddl_find(body, &like, &check);
}

const char *relmq__fit_lost_trait(const relmq__ddl_element *needed, const relmq__ddl_element *found, text body)
{
	if (relmq__ddl_has(needed->rest, "GENERATED"))
		return lacks(needed, found, "GENERATED") ? "its formula" : NULL;
	if (lacks(needed, found, "AUTO_INCREMENT"))
		return "AUTO_INCREMENT";
	if (type_of(needed).family == JSON && !checks_json(found, body))
		return "its check for JSON";

	const char *lost = lost_in_type(type_of(needed), type_of(found));
	if (lost != NULL)
		return lost;

	if (default_of(found) < default_of(needed))
		return "its default";
	if (lacks(needed, found, "NOT"))
		return "NOT NULL";
	if (relmq__ddl_has(found->rest, "NOT") && !relmq__ddl_has(needed->rest, "NOT"))
		return "the right to be NULL";
	if (relmq__ddl_has(needed->rest, "UPDATE") != relmq__ddl_has(found->rest, "UPDATE"))
		return "its behaviour ON UPDATE";
	return NULL;
}

/* --- keys ------------------------------------------------------------------------------------- */

/* A prefix length such as (10) is accepted only in a key that is not unique: a unique key on a prefix would take two
 * different values for one. */
bool relmq__fit_key(const relmq__ddl_element *needed, const relmq__ddl_element *found, bool longer)
{
	text wanted = needed->type, there = found->type, token = relmq__ddl_next(&there);
	for (text next; (next = relmq__ddl_next(&wanted)).len > 0;) {
		if (!relmq__ddl_same(next, token))
			return false;
		token = relmq__ddl_next(&there);
		if (!needed->unique && token.len > 0 && token.at[0] == '(')
			token = relmq__ddl_next(&there);
	}

	if (relmq__ddl_has(found->rest, "INVISIBLE") || relmq__ddl_has(found->rest, "IGNORED"))
		return false;
	return !needed->unique || (found->unique && (token.len == 0 || (longer && relmq__ddl_is(token, ","))));
}
