/* settings/json_schema.c - writes one schema for each row of the table of keys. */
#include "settings/json_schema.h"

#include <string.h>

#include "base/clock.h"
#include "settings/config.h"
#include "settings/keys.h"
#include "json/text.h"
#include "json/write.h"

static void add_type(relmq__buf *b, const relmq__config_key *k);

static void add_default(relmq__buf *b, const char *name, const relmq__config_key *k)
{
	const char *text = k->fallback != NULL ? k->fallback : "";
	if (relmq__config_is_bare(k)) {
		relmq__json_raw(b, name, text);
	} else if (k->type == RELMQ__CONFIG_LIST) {
		relmq__json_array(b, name);
		for (size_t len; (len = strcspn(text, " ")) > 0; text += len + (text[len] == ' '))
			relmq__json_stringn(b, NULL, text, len);
		relmq__json_end_array(b);
	} else {
		relmq__json_string(b, name, text);
	}
}

static void add_key(relmq__buf *b, const relmq__config_key *k)
{
	relmq__buf help = { 0 };
	relmq__buf_addf(&help, "%s. Allowed: ", k->help);
	relmq__config_allowed(k, &help);
	b->failed = b->failed || help.failed;

	relmq__json_object(b, k->key);
	relmq__json_string(b, "description", k->type == RELMQ__CONFIG_OBJECT ? k->help : help.data);
	if (k->type != RELMQ__CONFIG_OBJECT && (k->flags & (RELMQ__CONFIG_REQUIRED | RELMQ__CONFIG_BY_HOST)) == 0)
		add_default(b, "default", k);
	add_type(b, k);
	relmq__json_end_object(b);

	relmq__buf_free(&help);
}

/* A secret's key may hold only what --show-config prints. It is given as a pattern, so that editors do not offer it. */
static void add_secrets(relmq__buf *b, const relmq__config_key *table)
{
	char pattern[RELMQ__VARIABLE_SIZE];
	relmq__json_object(b, "patternProperties");

	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		if (k->type != RELMQ__CONFIG_SECRET)
			continue;
		(void) snprintf(pattern, sizeof(pattern), "^%s$", k->key);
		relmq__json_object(b, pattern);
		relmq__json_string(b, "description", "A secret does not belong here: name its file");
		relmq__json_raw(b, "enum", "[\"\",\"(hidden)\",\"(none)\"]");
		relmq__json_end_object(b);
	}

	relmq__json_end_object(b);
}

/* The help of a handler's key begins with its kind, as in "http, required:". */
static bool is_for(const relmq__config_key *k, const char *kind, const char *then)
{
	return k->help != NULL && strncmp(k->help, kind, strlen(kind)) == 0 &&
	    strncmp(k->help + strlen(kind), then, strlen(then)) == 0;
}

/* Writes the schema's rule for one kind of handler: its required keys must be there, and the keys of other kinds must
 * keep their defaults. */
static void add_kind(relmq__buf *b, const relmq__config_key *table, const char *kind)
{
	relmq__json_object(b, NULL);
	relmq__json_object(b, "if");
	relmq__json_object(b, "properties");
	relmq__json_object(b, table->key);
	relmq__json_string(b, "const", kind);
	for (int depth = 3; depth > 0; depth--)
		relmq__json_end_object(b);

	relmq__json_object(b, "then");
	relmq__json_array(b, "required");
	for (const relmq__config_key *k = table; k->key != NULL; k++)
		if (is_for(k, kind, ", required:"))
			relmq__json_string(b, NULL, k->key);
	relmq__json_end_array(b);

	relmq__json_object(b, "properties");
	for (const relmq__config_key *k = table; k->key != NULL; k++)
		for (const char *const *other = table->choices; *other != NULL; other++) {
			if (*other == kind || (!is_for(k, *other, ":") && !is_for(k, *other, ", required:")))
				continue;
			relmq__json_object(b, k->key);
			add_default(b, "const", k);
			relmq__json_end_object(b);
		}

	for (int depth = 3; depth > 0; depth--)
		relmq__json_end_object(b);
}

static void add_members(relmq__buf *b, const relmq__config_key *table)
{
	relmq__json_object(b, "properties");

	if (table == relmq__settings_keys) {
		relmq__json_object(b, "$schema");
		relmq__json_string(b, "description", "Where an editor finds this schema; relmq ignores the value");
		relmq__json_string(b, "type", "string");
		relmq__json_end_object(b);
	}

	for (const relmq__config_key *k = table; k->key != NULL; k++)
		if (k->type != RELMQ__CONFIG_SECRET)
			add_key(b, k);
	relmq__json_end_object(b);

	add_secrets(b, table);
	relmq__json_bool(b, "additionalProperties", false);

	relmq__json_array(b, "required");
	for (const relmq__config_key *k = table; k->key != NULL; k++)
		if ((k->flags & RELMQ__CONFIG_REQUIRED) != 0)
			relmq__json_string(b, NULL, k->key);
	relmq__json_end_array(b);

	if (table->key == NULL || table->type != RELMQ__CONFIG_CHOICE || strcmp(table->key, "kind") != 0)
		return;
	relmq__json_array(b, "allOf");
	for (const char *const *kind = table->choices; *kind != NULL; kind++)
		add_kind(b, table, *kind);
	relmq__json_end_array(b);
}

static void add_range(relmq__buf *b, const char *least, const char *most, const relmq__config_key *k)
{
	relmq__json_int(b, least, k->min);
	relmq__json_int(b, most, k->max);
}

static void add_text(relmq__buf *b, const relmq__config_key *k)
{
	bool lines = (k->flags & (RELMQ__CONFIG_LINES | RELMQ__CONFIG_PARTS)) != 0;

	relmq__json_raw(b, "type", lines ? "[\"string\",\"array\"]" : "\"string\"");
	add_range(b, "minLength", "maxLength", k);
	if (!lines)
		return;

	relmq__json_int(b, "minItems", 1);
	relmq__json_object(b, "items");
	relmq__json_string(b, "type", "string");
	relmq__json_end_object(b);
}

/* The pattern has no lookahead, which the validators that are written in Go lack. So `not` asks for a digit. */
static void add_duration(relmq__buf *b, const relmq__config_key *k)
{
	char pattern[RELMQ__DURATION_PATTERN_SIZE];
	relmq__duration_pattern(pattern);

	relmq__json_string(b, "type", "string");
	relmq__json_string(b, "pattern", pattern);
	relmq__json_object(b, "not");
	relmq__json_string(b, "pattern", k->min == 0 ? "^[^0-9]*$" : "^[^1-9]*$");
	relmq__json_end_object(b);
}

static void add_object(relmq__buf *b, const relmq__config_key *k)
{
	bool or_text = (k->flags & RELMQ__CONFIG_OR_TEXT) != 0;
	relmq__json_raw(b, "type", or_text ? "[\"string\",\"object\"]" : "\"object\"");
	if (or_text)
		add_range(b, "minLength", "maxLength", k->sub);
	add_members(b, k->sub);
}

static void add_type(relmq__buf *b, const relmq__config_key *k)
{
	switch (k->type) {
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH:
	case RELMQ__CONFIG_SECRET:
		add_text(b, k);
		break;
	case RELMQ__CONFIG_BOOL:
		relmq__json_string(b, "type", "boolean");
		break;
	case RELMQ__CONFIG_INT:
		relmq__json_string(b, "type", "integer");
		add_range(b, "minimum", "maximum", k);
		break;
	case RELMQ__CONFIG_DECIMAL:
		relmq__json_string(b, "type", "number");
		relmq__json_fixed(b, "minimum", k->min, 3);
		relmq__json_fixed(b, "maximum", k->max, 3);
		break;
	case RELMQ__CONFIG_DURATION:
	case RELMQ__CONFIG_DURATION_TEXT:
		add_duration(b, k);
		break;
	case RELMQ__CONFIG_CHOICE:
		relmq__json_array(b, "enum");
		for (const char *const *choice = k->choices; *choice != NULL; choice++)
			relmq__json_string(b, NULL, *choice);
		relmq__json_end_array(b);
		break;
	case RELMQ__CONFIG_LIST:
		relmq__json_string(b, "type", "array");
		add_range(b, "minItems", "maxItems", k);
		relmq__json_object(b, "items");
		add_type(b, k->sub);
		relmq__json_end_object(b);
		break;
	case RELMQ__CONFIG_OBJECT:
		add_object(b, k);
		break;
	}
}

bool relmq__json_schema_print(FILE *out)
{
	relmq__buf b = { 0 };

	relmq__json_object(&b, NULL);
	relmq__json_string(&b, "$schema", "http://json-schema.org/draft-07/schema#");
	relmq__json_string(&b, "title", "The configuration of relmq");
	relmq__json_bool(&b, "allowComments", true); /* for Visual Studio Code */
	relmq__json_bool(&b, "allowTrailingCommas", true);
	relmq__json_string(&b, "type", "object");
	add_members(&b, relmq__settings_keys);
	relmq__json_end_object(&b);

	bool ok = !b.failed;
	if (ok)
		relmq__json_print(out, b.data, b.len);

	relmq__buf_free(&b);
	return ok;
}
