/* program/manual/complete.c - lists what can stand at the cursor. The shells match and quote. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "program/help.h"
#include "program/manual/manual.h"
#include "settings/keys.h"

enum { COMMON, INHERITED, OWN, FILTERS, TABLES };

typedef struct place { /* what the words before the cursor have settled */
	const relmq__program *program;
	const char *config;                   /* or NULL */
	const relmq__command *commands;       /* one of these comes next; or NULL */
	const relmq__option *options[TABLES]; /* each may be NULL */
	const relmq__option *for_subcommands; /* options that must follow the subcommand; or NULL */
	const relmq__option *awaits_value;    /* or NULL */
	relmq__offer operands;
	bool literal; /* after "--" */
} place;

/* --- the words before the cursor ---------------------------------------------------- */

static const relmq__option *find_option(const place *at, const char *word)
{
	size_t len = strcspn(word, "=");
	for (size_t i = 0; i < TABLES; i++)
		for (const relmq__option *o = at->options[i]; o != NULL && o->name != NULL; o++)
			if (strlen(o->name) == len && strncmp(o->name, word, len) == 0)
				return o;
	return NULL;
}

/* An unknown name leads to the row of zeros, which offers nothing. */
static void pass_command(place *at, const char *name)
{
	const relmq__command *c = at->commands;
	while (c->name != NULL && strcmp(c->name, name) != 0)
		c++;
	at->commands = c->subcommands;
	at->options[INHERITED] = at->for_subcommands;
	at->for_subcommands = c->options;
	at->options[OWN] = c->subcommands == NULL ? c->options : NULL;
	at->options[FILTERS] = c->filters ? at->program->filters : NULL;
	at->operands = c->offer;
}

static void pass_word(place *at, const char *word)
{
	const relmq__option *o = find_option(at, word);
	const char *equals = strchr(word, '=');
	if (at->awaits_value != NULL) {
		if (strcmp(at->awaits_value->name, "--config") == 0)
			at->config = word;
		at->awaits_value = NULL;
	} else if (strcmp(word, "--") == 0) {
		at->literal = true;
	} else if (o != NULL && o->value != NULL) {
		at->awaits_value = o;
		if (equals != NULL)
			pass_word(at, equals + 1);
	} else if (word[0] != '-' && at->commands != NULL) {
		pass_command(at, word);
	}
}

/* --- offers ------------------------------------------------------------------------- */

/* A control character would break the lines, or act on the terminal. A menu has room for the help's first clause. */
static void offer(const char *word, const char *help)
{
	for (const char *c = word; *c != '\0'; c++)
		if (iscntrl((unsigned char) *c))
			return;
	(void) printf("%s\t%.*s\n", word, (int) strcspn(help, ";"), help);
}

static void offer_names(const relmq__settings *s, relmq__offer kind)
{
	for (size_t i = 0; kind == RELMQ__OFFER_CHECK && i < s->check_count; i++)
		offer(s->checks[i].name, "");
	for (size_t i = 0; kind == RELMQ__OFFER_SAGA && i < s->saga_count; i++)
		offer(s->sagas[i].name, "");
	if (kind != RELMQ__OFFER_QUEUE)
		return;
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		offer(s->consumer.queues[i].queue, "");
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		offer(s->dlx.queues[i].queue, "");
	for (size_t i = 0; i < s->saga_count; i++)
		offer(s->sagas[i].queue, "");
}

/* Only from a regular file: a pipe or a terminal would make the shell wait. */
static void offer_configured(const char *config, relmq__offer kind)
{
	relmq__settings s = { 0 };
	relmq_error err;
	struct stat file;
	if (config == NULL || stat(config, &file) != 0 || !S_ISREG(file.st_mode))
		return;
	if (relmq__config_read(relmq__settings_keys, config, &s, &err) == RELMQ_OK)
		offer_names(&s, kind);
	relmq__config_free(relmq__settings_keys, &s);
}

/* Prints the first two lines, and the names of that kind. `rest` is the part of `word` that they replace. */
static void begin_offers(const place *at, relmq__offer kind, const char *word, const char *rest)
{
	const relmq__manual *m = at->program->manual;
	(void) printf("%s\n%.*s\n", kind == RELMQ__OFFER_FILE ? "files" : "words", (int) (rest - word), word);
	if (kind == RELMQ__OFFER_QUEUE || kind == RELMQ__OFFER_SAGA || kind == RELMQ__OFFER_CHECK)
		offer_configured(at->config, kind);
	for (size_t i = 0; kind == RELMQ__OFFER_PROBLEM && m->problem(i).name != NULL; i++)
		offer(m->problem(i).name, "");
}

static void offer_values(const place *at, const relmq__option *o, const char *word, const char *value)
{
	static const char queue[] = "queue:";
	const char *choices = o->choices != NULL ? o->choices : "";
	if (strstr(choices, queue) != NULL && strncmp(value, queue, strlen(queue)) == 0) {
		begin_offers(at, RELMQ__OFFER_QUEUE, word, value + strlen(queue));
		return;
	}
	const char *comma = o->offer == RELMQ__OFFER_CHOICE_LIST ? strrchr(value, ',') : NULL;
	begin_offers(at, o->offer, word, comma != NULL ? comma + 1 : value);
	while (*choices != '\0') {
		size_t len = strcspn(choices, " ");
		(void) printf("%.*s\t\n", (int) len, choices);
		choices += len + strspn(choices + len, " ");
	}
}

/* Options appear after a dash, and where there is nothing else to offer. */
static void offer_words(const place *at, const char *word)
{
	bool options =
	    !at->literal && (word[0] == '-' || (at->commands == NULL && at->operands == RELMQ__OFFER_NOTHING));
	begin_offers(at, options ? RELMQ__OFFER_NOTHING : at->operands, word, word);
	for (size_t i = 0; options && i < TABLES; i++)
		for (const relmq__option *o = at->options[i]; o != NULL && o->name != NULL; o++)
			offer(o->name, o->help);
	for (const relmq__command *c = at->commands; !options && c != NULL && c->name != NULL; c++)
		offer(c->name, c->help);
}

void relmq__manual_complete(const relmq__program *p, int count, char **words)
{
	const char *named = getenv("RELMQ_CONFIG");
	place at = { .program = p,
		.config = named != NULL ? named : p->default_config,
		.commands = p->commands,
		.options[COMMON] = relmq__common_options };
	for (int i = 0; i < count - 1 && !at.literal; i++)
		pass_word(&at, words[i]);
	const char *word = words[count - 1];
	const char *equals = strchr(word, '=');
	const relmq__option *joined = equals != NULL && !at.literal ? find_option(&at, word) : NULL;
	if (at.awaits_value != NULL)
		offer_values(&at, at.awaits_value, word, word);
	else if (joined != NULL)
		offer_values(&at, joined, word, equals + 1);
	else
		offer_words(&at, word);
}
