/* test_saga_settings.c - the keys `sagas`, `undoes` and `changes`. */
#include <criterion/criterion.h>

#include "support/env/testsettings.h"

#define STEP(name)              "{'name':'" name "','command':'c','undo':'u'}"
#define SAGA(name, queue, more) "{'name':'" name "','queue':'" queue "','steps':[" STEP("a") "]" more "}"
#define SAGAS(list)             "{'sagas':[" list "]}"
#define STEPS(list)             SAGAS("{'name':'s','queue':'q','steps':[" list "]}")
#define BESIDE(section, list)   "{'sagas':[" SAGA("s", "q", "") "],'" section "':{'queues':[" list "]}}"
#define UNDO(queue)             "{'queue':'u','undoes':'" queue "'," SQL "}"
#define EXEC                    "'handler':{'kind':'exec','command':['x']}"
#define COORDINATOR             "'handler':{'kind':'saga'}"
#define STATEMENTS(list)        "{'queue':'c','handler':{'kind':'sql','statements':[" list "]}}"

TestSuite(saga_settings, .init = no_environment, .fini = scratch_remove);

/* The texts of this file have ' in the place of ". */
static relmq_code parse(const char *text, relmq__settings *s, relmq__error *err)
{
	char json[1024];
	(void) snprintf(json, sizeof(json), "%s", text);
	for (char *quote = json; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	return load(json, s, err);
}

static const struct {
	const char *json, *words;
} mistakes[] = {
	{ STEPS(""), "sagas[0].steps: must be a list of 1 to 32" },
	{ STEPS("{'name':'a','undo':'u'}"), "steps[0].command: is missing" },
	{ STEPS("{'name':'a','command':'c'}"), "steps[0].undo: \"a\" is a required step" },
	{ STEPS(STEP("a") "," STEP("a")), "steps[1].name: \"a\" is there twice" },
	{ STEPS(STEP("a/b")), "may have only" },
	{ STEPS(STEP("undo")), "is reserved" },
	{ STEPS(STEP("done")), "is reserved" },
	{ SAGAS(SAGA("a\\nb", "q", "")), "may have only" },
	{ SAGAS(SAGA("s", "c", "")), "command: \"c\" is the queue of a saga" },
	{ SAGAS(SAGA("s", "u", "")), "undo: \"u\" is the queue of a saga" },
	{ SAGAS(SAGA("s", "q", ",'done':'q'")), "done: \"q\" is the queue of a saga" },
	{ SAGAS(SAGA("s", "q", ",'undo':'q'")), "undo: \"q\" is the queue of a saga" },
	{ SAGAS(SAGA("s", "q", "") "," SAGA("s", "r", "")), "sagas[1].name: \"s\" is there twice" },
	{ SAGAS(SAGA("s", "q", "") "," SAGA("t", "q", "")), "belongs to another saga" },
	{ BESIDE("consumer", "{'queue':'q'," SQL "}"), "has another handler" },
	{ BESIDE("consumer", "{'queue':'u'," SQL "}"), "needs the key undoes" },
	{ BESIDE("consumer", "{'queue':'d'," SQL "}," UNDO("d")), "needs the key undoes" },
	{ BESIDE("consumer", UNDO("q")), "is the queue of a saga" },
	{ BESIDE("consumer", "{'queue':'q','undoes':'c'," COORDINATOR "}"), "remove the key" },
	{ QUEUES(UNDO("c")), "consumer.queues[0].undoes: \"c\" is not in consumer.queues" },
	{ QUEUES(UNDO("u")), "gets undos itself" },
	{ QUEUES("{'queue':'c'," EXEC "}," UNDO("c")), "both must be sql, or neither" },
	{ QUEUES("{'queue':'q'," COORDINATOR "}"), "no entry of sagas" },
	{ QUEUES(STATEMENTS("{'changes':'required'}")), "statements[0].sql: is missing" },
	{ QUEUES(STATEMENTS("{'sql':'x','changes':true}")), "must be \"any\" or \"required\"" },
};

Test(saga_settings, mistakes_are_refused_in_one_line)
{
	for (size_t i = 0; i < sizeof(mistakes) / sizeof(mistakes[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		cr_assert_eq(parse(mistakes[i].json, &s, &err), RELMQ_ECONFIG, "%s", mistakes[i].json);
		cr_expect_not_null(strstr(err.text, mistakes[i].words), "%s", err.text);
		cr_expect_null(strchr(err.text, '\n'), "%s", err.text);
	}
}

Test(saga_settings, the_queue_is_added_once_and_what_is_shown_loads_again)
{
	static const char file[] = BESIDE("consumer", STATEMENTS("'x',{'sql':'y','changes':'required'}") "," UNDO("c"));
	relmq__settings s;
	char *shown = NULL;
	size_t len = 0;
	cr_assert_eq(parse(file, &s, NULL), RELMQ_OK);
	FILE *out = open_memstream(&shown, &len);
	cr_expect(relmq__settings_show(&s, out));
	cr_assert_eq(fclose(out), 0);
	relmq__settings_free(&s);
	cr_expect_not_null(strstr(shown, "\"statements\": [\"x\"]"));
	cr_assert_eq(load(shown, &s, NULL), RELMQ_OK);
	cr_assert_eq(s.consumer.queue_count, 3);
	cr_expect_eq(s.consumer.queues[0].handler.statements[0].changes, RELMQ__CHANGES_ANY);
	cr_expect_eq(s.consumer.queues[0].handler.statements[1].changes, RELMQ__CHANGES_REQUIRED);
	cr_expect_eq(s.consumer.queues[2].handler.kind, RELMQ__HANDLER_SAGA);
	cr_expect_str_eq(s.consumer.queues[2].name, "q");
	cr_expect_not_null(relmq__settings_dlx(&s, "q"));
	free(shown);
	relmq__settings_free(&s);
}
