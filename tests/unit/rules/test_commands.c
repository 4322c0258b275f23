/* test_commands.c - the commands of every case of every rule, with awkward names, in a shell and relmq's parser.
 *
 * The commands name a configuration that does not exist, and RELMQ_CONFIG names another such file. relmq complains of
 * the file only after its parser has accepted the whole line, and contacts no server. The other programs are functions
 * of the shell that do nothing. */
#include <stdlib.h>
#include <string.h>

#include "base/code_span.h"
#include "program/proposal.h"
#include "support/tiers.h"
#include "unit/rules/cases.h"

#define MARK   "zq" /* in each awkward name, and in nothing else */
#define CONFIG "/no such folder/it's.json"

/* Fails for a placeholder, for a name that has not arrived whole, and if relmq does not get as far as the file. */
static const char script[] =
    "check() { for word; do case $word in"
    "  \"$NAME\" | --database=\"$NAME\") echo named;;"
    "  *" MARK "* | QUEUE | ID | FILE | NAME | KEY) echo \"wrong: $word\";; esac; done; };"
    "program() { check \"${@:2}\"; said=$(\"" RELMQ_BINARY_DIR "/$1\" \"${@:2}\" 2>&1);"
    "  [[ $said == *\"" CONFIG "\"* && $said != *--help* ]] || echo \"wrong: $said\"; };"
    "relmq() { program relmq \"$@\"; }; relmq-consumer() { program relmq-consumer \"$@\"; };"
    "relmq-publisher() { program relmq-publisher \"$@\"; }; mysql() { check \"$@\"; };"
    "rabbitmqctl() { check \"$@\"; }; rabbitmq-queues() { check \"$@\"; }; rabbitmq-diagnostics() { check \"$@\"; };"
    "export RELMQ_CONFIG=/no/other.json; PATH=/nowhere; eval \"$COMMAND\" || echo wrong";

static char name[256];
static relmq__buf tried; /* the commands that have run, each in a line */
static size_t named;

static void rename_if(char *text, size_t size, const char *old)
{
	if (strcmp(text, old) == 0)
		(void) snprintf(text, size, "%s", name);
}

#define RENAME(array, old) rename_if(array, sizeof(array), old)
#define ID(array)          RENAME(array, (array)[0] != '\0' ? (array) : "-")

static void rename_all(void)
{
	relmq__seen_queue *queue;
	the.settings.rabbitmq.vhost = the.settings.mysql.database = the.check_settings.name = name;
	the.ladder.queue = the.consumer.queue = name;
	for (size_t i = 0; (queue = relmq__snapshot_queue(s, i)) != NULL; i++) {
		relmq__report *sum = &the.sums[i].sum;
		for (size_t n = 0; n < s->consumers.process_count; n++)
			RENAME(the.processes[n].queue, queue->name);
		queue->name = name;
		ID(queue->work.name);
		ID(sum->longest_id);
		ID(sum->ended.msg_id);
		ID(sum->uncertain.msg_id);
		ID(sum->overtaken.msg_id);
	}
	RENAME(the.destination.routing_key.text, "orders");
	ID(the.destination.exchange.text);
	ID(the.loss.queue);
	ID(s->cut_short.oldest.subject);
	if (strlen(name) < sizeof(the.kind.name)) {
		ID(the.kind.name);
		ID(the.saga.name);
		ID(the.saga.id);
	}
}

static void run_in_shell(const char *rule, const char *command, size_t len)
{
	char said[8192];
	relmq__buf line = { 0 };
	relmq__buf_addf(&line, "\n%.*s\n", (int) len, command);
	if (strstr(relmq__buf_text(&tried), line.data) == NULL) {
		relmq__buf_adds(&tried, line.data);
		cr_assert_eq(setenv("COMMAND", line.data, 1), 0);
		FILE *shell = popen("exec bash -c \"$SCRIPT\" 2>&1", "r"); /* NOLINT(cert-env33-c) */
		cr_assert_not_null(shell);
		said[fread(said, 1, sizeof(said) - 1, shell)] = '\0';
		cr_expect(
		    pclose(shell) == 0 && strstr(said, "wrong") == NULL, "%s: %.400s%.400s", rule, said, line.data);
		named += strstr(said, "named") != NULL;
	}
	relmq__buf_free(&line);
}

static void run_commands(void)
{
	const facts before = the;
	relmq__findings all = apply_rules_after(rename_all);
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++) {
		if (f->answer == RELMQ__YES)
			run_in_shell(f->name, f->command, strlen(f->command));
		for (const char *open, *close, *at = f->sentence; (open = relmq__code_span(at, &close)) != NULL;
		     at = close + 1)
			if (strncmp(open, "`relmq", strlen("`relmq")) == 0)
				run_in_shell(f->name, open + 1, (size_t) (close - open - 1));
	}
	relmq__findings_free(&all);
	the = before;
}

static void try_name(void)
{
	cr_assert(relmq__proposal_setup(CONFIG, NULL, 0));
	cr_assert(setenv("NAME", name, 1) == 0 && setenv("SCRIPT", script, 1) == 0);
	visit_all_cases(run_commands);
	cr_expect_geq(named, 20, "only %zu commands have the name", named);
	relmq__buf_free(&tried);
}

Test(commands, a_name_may_have_a_dash_blanks_quotes_and_expansions, SLOW)
{
	TEXT(name, "--" MARK " it's \"$(x)\" a`y` | *;");
	try_name();
}

Test(commands, a_name_may_have_255_bytes_that_are_no_text, SLOW)
{
	TEXT(name, "-" MARK "'\\\n");
	memset(name + strlen(name), 0xff, 255 - strlen(name));
	try_name();
}
