/* test_copies.c - each parked copy matches one imported message, also when messages have no id. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "dlx/commands/copies.h"

enum { MANY = 3000 };

static relmq__msg *message(const char *id, const char *body)
{
	relmq__msg *m = relmq__msg_new();
	cr_assert_not_null(m);
	if (id != NULL) {
		m->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
		m->props.message_id = relmq__msg_text(m, id);
	}
	cr_assert(relmq__msg_set_body(m, body, strlen(body)));
	return m;
}

static void add(relmq__copies *c, const char *id, const char *body)
{
	relmq__msg *m = message(id, body);
	cr_assert(relmq__copies_add(c, m));
	relmq__msg_free(m);
}

static bool take(relmq__copies *c, const char *id, const char *body)
{
	bool taken;
	relmq__msg *m = message(id, body);
	cr_assert(relmq__copies_take(c, m, &taken));
	relmq__msg_free(m);
	return taken;
}

Test(copies, each_stands_for_one)
{
	relmq__copies c = { 0 };
	cr_expect_not(take(&c, "a", "1"));
	add(&c, "a", "1");
	add(&c, NULL, "tick");
	add(&c, "b", "1");
	add(&c, NULL, "tick");
	cr_expect_not(take(&c, "a", "2"), "one id may be two messages'");
	cr_expect_not(take(&c, "", "a1"));
	cr_expect(take(&c, "a", "1"));
	cr_expect_not(take(&c, "a", "1"));
	cr_expect(take(&c, NULL, "tick"));
	cr_expect(take(&c, NULL, "tick"));
	cr_expect_not(take(&c, NULL, "tick"));
	cr_expect(take(&c, "b", "1"));
	relmq__copies_free(&c);
}

Test(copies, many)
{
	char id[16];
	relmq__copies c = { 0 };
	for (int i = 0; i < MANY; i++) {
		(void) snprintf(id, sizeof(id), "%d", i % (MANY / 2));
		add(&c, id, "");
	}
	for (int i = 0; i < 2 * MANY; i++) {
		(void) snprintf(id, sizeof(id), "%d", i % (MANY / 2));
		cr_assert_eq(take(&c, id, ""), i < MANY, "%d", i);
	}
	relmq__copies_free(&c);
}
