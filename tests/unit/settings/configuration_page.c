/* configuration_page.c - prints docs/CONFIGURATION.md again: its introduction, then the tables of keys. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "settings/keys.h"

static const char marker[] =
    "<!-- The rest is made from the table of keys by: cmake --build build/dev --target configuration-page -->\n";

enum { PATH_BYTES = 4095 /* the introduction says this once for all paths */, MAX_SECTIONS = 64 };

/* The sections that have been printed. */
static struct section {
	char path[256];
	const relmq__config_key *table;
} sections[MAX_SECTIONS];
static size_t section_count;

static const char *type_name(const relmq__config_key *k)
{
	switch (k->type) {
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_SECRET:
		return "string";
	case RELMQ__CONFIG_PATH:
		return "path";
	case RELMQ__CONFIG_BOOL:
		return "boolean";
	case RELMQ__CONFIG_INT:
		return "integer";
	case RELMQ__CONFIG_DECIMAL:
		return "number";
	case RELMQ__CONFIG_DURATION:
	case RELMQ__CONFIG_DURATION_TEXT:
		return "duration";
	case RELMQ__CONFIG_CHOICE:
		return "choice";
	case RELMQ__CONFIG_LIST:
		return "list";
	case RELMQ__CONFIG_OBJECT:
		return "object";
	}
	abort();
}

/* Prints the default as JSON, so that a reader can copy it into a file. */
static void print_default(const relmq__config_key *k)
{
	const char *text = k->fallback != NULL ? k->fallback : "";
	if ((k->flags & RELMQ__CONFIG_REQUIRED) != 0) {
		(void) printf("required");
	} else if ((k->flags & RELMQ__CONFIG_BY_HOST) != 0) {
		(void) printf("by host");
	} else if (relmq__config_is_bare(k)) {
		(void) printf("`%s`", text);
	} else if (k->type != RELMQ__CONFIG_LIST) {
		(void) printf("`\"%s\"`", text);
	} else {
		(void) printf("`[");
		while (*text != '\0') {
			size_t len = strcspn(text, " ");
			(void) printf("\"%.*s\"%s", (int) len, text, text[len] != '\0' ? ", " : "");
			text += len + strspn(text + len, " ");
		}
		(void) printf("]`");
	}
}

static void print_range(const relmq__config_key *k)
{
	char min[RELMQ__DURATION_SIZE], max[RELMQ__DURATION_SIZE], from[RELMQ__CONFIG_DECIMAL_SIZE],
	    to[RELMQ__CONFIG_DECIMAL_SIZE];
	switch (k->type) {
	case RELMQ__CONFIG_DECIMAL:
		(void) printf("%s to %s", relmq__config_decimal(k->min, from), relmq__config_decimal(k->max, to));
		break;
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH:
	case RELMQ__CONFIG_INT:
		(void) printf(
		    "%" PRId64 " to %" PRId64 "%s", k->min, k->max, k->type == RELMQ__CONFIG_INT ? "" : " bytes");
		break;
	case RELMQ__CONFIG_DURATION:
	case RELMQ__CONFIG_DURATION_TEXT:
		relmq__duration_text(k->min, min);
		relmq__duration_text(k->max, max);
		(void) printf("%s to %s%s", k->min == 0 ? "0s" : min, max,
		    (k->flags & RELMQ__CONFIG_WHOLE_SECONDS) != 0 ? ", whole seconds" : "");
		break;
	case RELMQ__CONFIG_CHOICE:
		for (size_t i = 0; k->choices[i] != NULL; i++)
			(void) printf("%s`\"%s\"`", i > 0 ? ", " : "", k->choices[i]);
		break;
	case RELMQ__CONFIG_LIST:
		(void) printf("%" PRId64 " to %" PRId64 " %s%ss%s", k->min, k->max,
		    (k->sub->flags & RELMQ__CONFIG_OR_TEXT) != 0 ? "strings or " : "", type_name(k->sub),
		    k->sub->type == RELMQ__CONFIG_OBJECT ? "" : " of ");
		print_range(k->sub);
		break;
	case RELMQ__CONFIG_SECRET:
	case RELMQ__CONFIG_BOOL:
	case RELMQ__CONFIG_OBJECT:
		break;
	}
}

/* The range shows the type, except that of a path or of a number with a fraction. */
static void print_values(const relmq__config_key *k)
{
	if (k->type == RELMQ__CONFIG_BOOL || (k->type == RELMQ__CONFIG_PATH && k->min == 0 && k->max == PATH_BYTES)) {
		(void) printf("%s", type_name(k));
		return;
	}
	if (k->type == RELMQ__CONFIG_PATH || k->type == RELMQ__CONFIG_DECIMAL)
		(void) printf("%s, ", type_name(k));
	print_range(k);
}

static const char *help_of(const relmq__config_key *k)
{
	if (k->help == NULL || strchr(k->help, '|') != NULL) {
		(void) fprintf(stderr, "the key \"%s\" needs a .help text without '|'\n", k->key);
		exit(EXIT_FAILURE);
	}
	return k->help;
}

static const char *deploy_of(const relmq__config_key *k)
{
	if (k->deploy == NULL) {
		(void) fprintf(stderr, "the key \"%s\" needs a .deploy text, as its neighbours have\n", k->key);
		exit(EXIT_FAILURE);
	}
	return k->deploy;
}

static bool has_row(const relmq__config_key *k, bool top)
{
	return k->type != RELMQ__CONFIG_SECRET && k->type != RELMQ__CONFIG_OBJECT &&
	    !(top && k->type == RELMQ__CONFIG_LIST);
}

static bool same_text(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* Does the section `earlier`, which may be NULL, have a row that says the same as that of `k`? */
static bool is_repeated(const relmq__config_key *k, const struct section *earlier)
{
	if (earlier == NULL || !has_row(k, false))
		return false;
	for (const relmq__config_key *e = earlier->table; e->key != NULL; e++)
		if (same_text(e->key, k->key))
			return e->type == k->type && e->min == k->min && e->max == k->max && e->flags == k->flags &&
			    e->choices == k->choices && e->sub == k->sub && same_text(e->fallback, k->fallback) &&
			    same_text(e->help, k->help) && same_text(e->deploy, k->deploy);
	return false;
}

/* The first printed section that has most of the rows of `table`, or NULL. */
static const struct section *find_original(const relmq__config_key *table)
{
	for (const struct section *s = sections; s < sections + section_count; s++) {
		size_t rows = 0, repeated = 0;
		for (const relmq__config_key *k = table; k->key != NULL; k++) {
			rows += has_row(k, false) ? 1 : 0;
			repeated += is_repeated(k, s) ? 1 : 0;
		}
		if (2 * repeated > rows)
			return s;
	}
	return NULL;
}

static void print_name(const relmq__config_key *k, const char *parent)
{
	char path[320], variable[RELMQ__VARIABLE_SIZE];
	(void) snprintf(path, sizeof(path), "%.255s%s%.50s", parent, parent[0] == '\0' ? "" : ".", k->key);
	(void) printf("| `%s`", k->key);
	if (relmq__config_variable(path, variable))
		(void) printf("<br>`%s`", variable);
	(void) printf(" |");
}

/* Prints the rows that `original` does not have, if there are any. */
static void print_rows(const relmq__config_key *table, const char *parent, const struct section *original)
{
	bool deploys = false, begun = false, top = parent[0] == '\0';
	for (const relmq__config_key *k = table; !top && k->key != NULL; k++)
		deploys = deploys || k->deploy != NULL;
	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		if (!has_row(k, top) || is_repeated(k, original))
			continue;
		if (!begun)
			(void) printf("\n| Key | Default | Values | Meaning |%s\n|---|---|---|---|%s\n",
			    deploys ? " A change in a rolling deploy |" : "", deploys ? "---|" : "");
		begun = true;
		print_name(k, parent);
		(void) printf(" ");
		print_default(k);
		(void) printf(" | ");
		print_values(k);
		(void) printf(" | %s. |", help_of(k));
		if (deploys)
			(void) printf(" %s |", deploy_of(k));
		(void) printf("\n");
	}
}

/* Each name keeps a row, because packaging/release.sh reads the keys of a release from these tables. */
static void print_repeated(const relmq__config_key *table, const char *parent, const struct section *original)
{
	(void) printf("\nThese keys are as in [`%s`](#", original->path);
	for (const char *c = original->path; *c != '\0'; c++)
		if (isalnum((unsigned char) *c) || *c == '_')
			(void) putchar(*c);
	(void) printf("):\n\n| Key |\n|---|\n");
	for (const relmq__config_key *k = table; k->key != NULL; k++)
		if (is_repeated(k, original)) {
			print_name(k, parent);
			(void) printf("\n");
		}
}

static void print_keys(const relmq__config_key *table, const char *path)
{
	const struct section *original = find_original(table);
	print_rows(table, path, original);
	if (original != NULL) {
		print_repeated(table, path, original);
	} else if (section_count < MAX_SECTIONS) {
		struct section *s = &sections[section_count++];
		(void) snprintf(s->path, sizeof(s->path), "%s", path);
		s->table = table;
	}
}

/* Prints a section for each object and each list of objects in `table`, whose own path is `parent`. */
static void print_sections(const relmq__config_key *table, const char *parent)
{
	bool top = parent[0] == '\0';
	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		const relmq__config_key *object = k->type == RELMQ__CONFIG_LIST ? k->sub : k;
		if (object->type != RELMQ__CONFIG_OBJECT)
			continue;
		char path[256];
		(void) snprintf(
		    path, sizeof(path), "%.200s%s%.50s%s", parent, top ? "" : ".", k->key, object != k ? "[]" : "");
		(void) printf("\n%s `%s`\n", top ? "##" : "###", path);
		if (object == k || top) /* any other list has its help in its row */
			(void) printf("\n%s.\n", help_of(k));
		if (object == k && k->deploy != NULL)
			(void) printf("\nA change of any key below it in a rolling deploy: %s.\n", k->deploy);
		print_keys(object->sub, path);
		print_sections(object->sub, path);
	}
}

static bool copy_introduction(const char *path)
{
	char line[1024] = "";
	FILE *page = fopen(path, "r");
	if (page == NULL)
		return false;
	while (strcmp(line, marker) != 0 && fgets(line, sizeof(line), page) != NULL)
		(void) fputs(line, stdout);
	return fclose(page) == 0 && strcmp(line, marker) == 0;
}

int main(int argc, char **argv)
{
	if (argc != 2 || !copy_introduction(argv[1])) {
		(void) fprintf(stderr, "usage: print_configuration_page PAGE, which has the line %s", marker);
		return EXIT_FAILURE;
	}
	(void) printf("\n## Outside the sections\n");
	print_rows(relmq__settings_keys, "", NULL);
	print_sections(relmq__settings_keys, "");
	return fflush(stdout) == 0 && !ferror(stdout) ? EXIT_SUCCESS : EXIT_FAILURE;
}
