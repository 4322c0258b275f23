/* program/manual/complete.c - lists what can stand at the cursor. The shells match and quote. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "program/manual/manual.h"
#include "settings/keys.h"

typedef struct typed_so_far { /* what the words before the cursor have settled */
	relmq__args args;
	const char *config; /* or NULL */
} typed_so_far;

/* Prints one completion with the first clause of its help. A word with a control character is left out: it would break
 * the lines, or act on the terminal. */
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

/* Offers the configuration's names, but only from a regular file: a pipe or a terminal would make the shell wait. */
static void offer_configured(const char *config, relmq__offer kind)
{
	relmq__settings s = { 0 };
	relmq__faults faults = { .file = config };
	struct stat file;
	if (config == NULL || stat(config, &file) != 0 || !S_ISREG(file.st_mode))
		return;

	if (relmq__config_read(relmq__settings_keys, NULL, &s, NULL, &faults) && faults.count == 0)
		offer_names(&s, kind);
	relmq__faults_free(&faults);
	relmq__config_free(relmq__settings_keys, &s);
}

/* Prints the two head lines of relmq__manual_complete(), then the names of `kind`. `rest` is the end of `word` that a
 * name would replace. */
static void begin_offers(const typed_so_far *at, relmq__offer kind, const char *word, const char *rest)
{
	const relmq__manual *m = at->args.program->manual;
	(void) printf("%s\n%.*s\n", kind == RELMQ__OFFER_FILE ? "files" : "words", (int) (rest - word), word);
	if (kind == RELMQ__OFFER_QUEUE || kind == RELMQ__OFFER_SAGA || kind == RELMQ__OFFER_CHECK)
		offer_configured(at->config, kind);
	for (size_t i = 0; kind == RELMQ__OFFER_PROBLEM && m->problem(i).name != NULL; i++)
		offer(m->problem(i).name, "");
}

static void offer_values(const typed_so_far *at, const relmq__option *o, const char *word, const char *value)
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
static void offer_words(const typed_so_far *at, const char *word)
{
	const relmq__args *a = &at->args;
	const relmq__command *last = a->last;
	const relmq__command *next = NULL;
	if (last != NULL)
		next = last->subcommands;
	else if (!a->early_misuse)
		next = a->program->commands;

	relmq__offer operands = last != NULL ? last->offer : RELMQ__OFFER_NOTHING;
	bool options = !a->literal && (word[0] == '-' || (next == NULL && operands == RELMQ__OFFER_NOTHING));

	begin_offers(at, options ? RELMQ__OFFER_NOTHING : operands, word, word);
	for (size_t i = 0; options && a->valid[i] != NULL; i++)
		offer(a->valid[i]->name, a->valid[i]->help);
	for (const relmq__command *c = next; !options && c != NULL && c->name != NULL; c++)
		offer(c->name, c->help);
}

/* The option that `word` names as "--name=..."; or NULL. */
static const relmq__option *joined_option(const relmq__args *a, const char *word)
{
	for (size_t i = 0; !a->literal && a->valid[i] != NULL; i++) {
		size_t len = strlen(a->valid[i]->name);
		if (strncmp(a->valid[i]->name, word, len) == 0 && word[len] == '=')
			return a->valid[i];
	}
	return NULL;
}

static void offer_for(typed_so_far *at, const char *word)
{
	const relmq__option *joined = joined_option(&at->args, word);
	if (relmq__args_has(&at->args, "--config"))
		at->config = relmq__args_text(&at->args, "--config");

	if (at->args.lacks_value != NULL)
		offer_values(at, at->args.lacks_value, word, word);
	else if (joined != NULL)
		offer_values(at, joined, word, word + strlen(joined->name) + 1);
	else
		offer_words(at, word);
}

void relmq__manual_complete(const relmq__program *p, int argc, char **argv)
{
	const char *named = getenv("RELMQ_CONFIG");
	typed_so_far at = { .config = named != NULL ? named : p->default_config };
	if (relmq__args_parse(&at.args, p, argc - 1, argv))
		offer_for(&at, argv[argc - 1]);
	relmq__args_free(&at.args);
}
