/* rules/cases.c - runs the cases of a rule, and compares each answer with the expected one. */
#include "unit/rules/cases.h"

#include <stdlib.h>
#include <string.h>

enum { RULES_MAX = 256, NAME_SIZE = 64 };

static char listed[RULES_MAX][NAME_SIZE];
static void (*listed_cases[RULES_MAX])(void);
static size_t listed_count;
static void (*visitor)(void);

static char rule[NAME_SIZE];      /* whose cases run */
static bool seen[RELMQ__YES + 1]; /* by answer */
static const char *default_subject;
static facts given;

static void spell(char name[NAME_SIZE], const char *identifier)
{
	(void) snprintf(name, NAME_SIZE, "%s", identifier);
	for (char *c = name; (c = strchr(c, '_')) != NULL;)
		*c = '-';
}

void list_rule(const char *name, void (*cases)(void))
{
	if (listed_count == RULES_MAX)
		return;
	listed_cases[listed_count] = cases;
	spell(listed[listed_count++], name);
}

void visit_all_cases(void (*visit)(void))
{
	visitor = visit;
	for (size_t i = 0; i < listed_count; i++) {
		GIVEN(0);
		listed_cases[i]();
	}
}

bool rule_has_cases(const char *name)
{
	for (size_t i = 0; i < listed_count; i++)
		if (strcmp(listed[i], name) == 0)
			return true;
	return false;
}

void rule_is_always_known(void)
{
	seen[RELMQ__NOT_KNOWN] = true;
}

void run_cases(const char *name, const char *subject, void (*cases)(void))
{
	spell(rule, name);
	default_subject = subject;
	GIVEN(0);
	cases();
	cr_expect(seen[RELMQ__YES], "%s has no case for yes that names its command", rule);
	cr_expect(seen[RELMQ__NO], "%s has no case for no", rule);
	cr_expect(seen[RELMQ__NOT_KNOWN], "%s has no case for not known", rule);
}

void keep_given(void)
{
	given = the;
}

void restore_given(void)
{
	the = given;
}

static const relmq__finding *find(const relmq__findings *all, const char *subject)
{
	for (const relmq__finding *f = all->items; f < all->items + all->count; f++)
		if (strcmp(f->name, rule) == 0 && strcmp(f->subject, subject) == 0)
			return f;
	return NULL;
}

static bool says(const char *text, const char *pattern)
{
	static const char gap[] = " ... ";
	for (;;) {
		const char *end = strstr(pattern, gap);
		size_t len = end != NULL ? (size_t) (end - pattern) : strlen(pattern);
		text = memmem(text, strlen(text), pattern, len);
		if (text == NULL || end == NULL)
			return text != NULL;
		text += len;
		pattern = end + strlen(gap);
	}
}

static const char *or_nothing(const char *text)
{
	return text != NULL ? text : "nothing";
}

/* NULL: the finding is as expected. */
static const char *wrong_member(const relmq__finding *f, const expected *e)
{
	if (f->answer != e->answer)
		return "answer";
	if (e->says != NULL && !says(f->sentence, e->says))
		return "text";
	if (e->answer == RELMQ__YES && strcmp(or_nothing(f->hidden_by), or_nothing(e->hidden_by)) != 0)
		return "cause";
	if (e->command != NULL && strcmp(f->command, e->command) != 0)
		return "command";
	if (e->since_ms != 0 && f->since_us != AGO_US(e->since_ms))
		return "beginning";
	return e->flow != 0 && f->stands_still != (e->flow == STANDS_STILL) ? "flow" : NULL;
}

void expect_answer(const char *file, int line, expected e)
{
	static const char *const answers[] = { "not known", "no", "yes" };
	const char *subject = the.subject != NULL ? the.subject : default_subject;
	if (visitor != NULL) {
		visitor();
		return;
	}
	relmq__findings all = apply_rules();
	const relmq__finding *f = find(&all, subject);
	if (f == NULL && e.answer != RELMQ__YES)
		f = find(&all, ""); /* stands for all subjects without a finding */
	cr_assert_not_null(f, "%s:%d: %s says nothing about '%s'", file, line, rule, subject);
	const char *wrong = wrong_member(f, &e);
	cr_expect_null(wrong, "%s:%d: wrong %s: %s, \"%s\", `%s`, since %lld ms, %s, hidden by %s", file, line, wrong,
	    answers[f->answer], f->sentence, f->command, (long long) (s->clock_us - f->since_us) / 1000,
	    f->stands_still ? "stands still" : "moves", or_nothing(f->hidden_by));
	cr_expect_eq(relmq__findings_answer(&all, rule, subject), e.hidden_by != NULL ? RELMQ__NOT_KNOWN : e.answer,
	    "%s:%d: the ticket gets another answer", file, line);
	seen[e.answer] = seen[e.answer] || e.answer != RELMQ__YES || e.command != NULL;
	relmq__findings_free(&all);
}
