/* test_delivery_state.c - the table of a delivery's transitions, its drawing, and the function that obeys it. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "consumer/delivery/delivery.h"

#define S(state)   RELMQ__DELIVERY_##state
#define BIT(state) (1U << S(state))

/* The states from which one transition leads into `set`. */
static unsigned before(unsigned set)
{
	unsigned found = 0;
	for (relmq__delivery_state from = 0; from < S(STATE_COUNT); from++)
		for (relmq__delivery_state to = 0; to < S(STATE_COUNT); to++)
			if ((set & 1U << to) != 0 && relmq__state_allows(from, to))
				found |= 1U << from;
	return found;
}

static bool leads_to(relmq__delivery_state from, unsigned set)
{
	for (int i = 0; i < S(STATE_COUNT); i++)
		set |= before(set);
	return (set & 1U << from) != 0;
}

Test(delivery_state, every_state_is_reached_and_is_final_or_can_be_dropped)
{
	for (relmq__delivery_state s = 0; s < S(STATE_COUNT); s++) {
		bool has_exit = (before(~0U) & 1U << s) != 0;
		cr_expect(leads_to(S(QUEUED), 1U << s), "%s", relmq__state_name(s));
		cr_expect(relmq__state_is_final(s) ? !has_exit : leads_to(s, BIT(DROPPED)), "%s", relmq__state_name(s));
	}
}

Test(delivery_state, an_ack_follows_only_the_states_that_make_the_message_safe)
{
	cr_expect_eq(before(BIT(COMMITTED)), BIT(QUEUED) | BIT(IN_TRANSACTION) | BIT(DONE));
	cr_expect_eq(before(BIT(ROUTED)), BIT(CONFIRMED));
	cr_expect_eq(before(BIT(CONFIRMED)), BIT(PUBLISHED));
	cr_expect_eq(before(BIT(FORWARDED)), BIT(FOR_PARKING));
	cr_expect_eq(before(BIT(DEFERRED)), BIT(JOINING) | BIT(RETRY));
	cr_expect_not(relmq__state_is_final(S(DONE)), "DONE is not recorded yet");
}

Test(delivery_state, a_handler_runs_only_under_a_claim)
{
	cr_expect_eq(before(BIT(IN_CALL)), BIT(CLAIMED));
	cr_expect_eq(before(BIT(DONE)), BIT(IN_CALL) | BIT(IN_TRANSACTION));
}

Test(delivery_state, the_pending_states_come_first)
{
	for (relmq__delivery_state s = 0; s < S(STATE_COUNT); s++) {
		bool undecided = relmq__state_verdict(s, RELMQ_RETRY) == 0 && !relmq__state_is_final(s);
		cr_expect_eq(relmq__state_is_pending(s), undecided && s != S(JOINING), "%s", relmq__state_name(s));
	}
}

/* Reads a line of the drawing, such as "label  A <-> B --> C | D". Bit `to` of drawn[from] stands for an arrow. */
static void read_arrows(char *line, unsigned drawn[S(STATE_COUNT)])
{
	unsigned left = 0, right = 0;
	bool both_ways = false;
	for (char *rest, *word = strtok_r(line, " \n", &rest); word != NULL; word = strtok_r(NULL, " \n", &rest)) {
		if (strcmp(word, "-->") == 0 || strcmp(word, "<->") == 0) {
			both_ways = word[0] == '<';
			left = right;
			right = 0;
		}
		if (word[0] < 'A' || word[0] > 'Z')
			continue;
		relmq__delivery_state to = 0;
		while (to < S(STATE_COUNT) && strcmp(word, relmq__state_name(to)) != 0)
			to++;
		cr_assert(to < S(STATE_COUNT), "%s is no state", word);
		right |= 1U << to;
		drawn[to] |= both_ways ? left : 0;
		for (relmq__delivery_state from = 0; from < S(STATE_COUNT); from++)
			drawn[from] |= (left >> from & 1U) << to;
	}
}

Test(delivery_state, the_architecture_page_draws_the_table)
{
	char line[512];
	unsigned drawn[S(STATE_COUNT)] = { 0 };
	FILE *page = fopen(ARCHITECTURE_PAGE, "r");
	cr_assert_not_null(page);
	for (bool inside = false; fgets(line, sizeof(line), page) != NULL;) {
		if (line[0] == '#')
			inside = strcmp(line, "### The states of a delivery\n") == 0;
		else if (inside && strncmp(line, "    ", 4) == 0)
			read_arrows(line, drawn);
	}
	(void) fclose(page);
	for (relmq__delivery_state from = 0; from < S(STATE_COUNT); from++) {
		if (!relmq__state_is_final(from) && from != S(IN_TRANSACTION) && from != S(JOINING))
			drawn[from] |= BIT(DROPPED); /* the page says this in words */
		for (relmq__delivery_state to = 0; to < S(STATE_COUNT); to++)
			cr_expect_eq((drawn[from] & 1U << to) != 0, relmq__state_allows(from, to), "%s --> %s",
			    relmq__state_name(from), relmq__state_name(to));
	}
}

/* Reads a row of the page's table, such as "| A, B | an ack |". Returns the set of its states. */
static unsigned read_replies(char *row, relmq__broker_reply told[S(STATE_COUNT)])
{
	relmq__broker_reply reply = RELMQ__SEND_NOTHING;
	if (strstr(row, "| an ack |") != NULL)
		reply = RELMQ__SEND_ACK;
	if (strstr(row, "| a nack |") != NULL)
		reply = RELMQ__SEND_NACK;

	unsigned named = 0;
	for (char *rest, *word = strtok_r(row, "|, ", &rest); word != NULL; word = strtok_r(NULL, "|, ", &rest)) {
		for (relmq__delivery_state s = 0; s < S(STATE_COUNT); s++) {
			if (strcmp(word, relmq__state_name(s)) == 0) {
				told[s] = reply;
				named |= 1U << s;
			}
		}
	}
	return named;
}

Test(delivery_state, only_the_final_states_that_the_architecture_page_names_get_an_ack_or_nack)
{
	char line[512];
	unsigned named = 0;
	relmq__broker_reply told[S(STATE_COUNT)] = { RELMQ__SEND_NOTHING };

	FILE *page = fopen(ARCHITECTURE_PAGE, "r");
	cr_assert_not_null(page);
	for (bool inside = false; fgets(line, sizeof(line), page) != NULL;) {
		if (line[0] == '#')
			inside = strcmp(line, "### The states of a delivery\n") == 0;
		else if (inside && line[0] == '|')
			named |= read_replies(line, told);
	}
	(void) fclose(page);

	for (relmq__delivery_state s = 0; s < S(STATE_COUNT); s++) {
		cr_expect_eq((named & 1U << s) != 0, relmq__state_is_final(s), "%s", relmq__state_name(s));
		cr_expect_eq(relmq__state_reply(s), told[s], "%s", relmq__state_name(s));
	}
}

Test(delivery_state, no_handler_runs_after_the_failure_publisher)
{
	cr_expect_not(leads_to(S(FOR_PARKING), BIT(QUEUED) | BIT(COMMITTED)));
}

Test(delivery_state, the_verdict_follows_the_state)
{
	static const struct {
		relmq__delivery_state to;
		relmq_verdict verdict;
	} path[] = { { S(CLAIMED), 0 }, { S(IN_CALL), 0 }, { S(DONE), RELMQ_DONE }, { S(CLAIMED), 0 },
		{ S(RETRY), RELMQ_RETRY }, { S(FOR_PARKING), RELMQ_REJECT }, { S(UNSENDABLE), RELMQ_REJECT },
		{ S(FOR_PARKING), RELMQ_REJECT }, { S(FORWARDED), RELMQ_REJECT } };
	relmq_delivery *d = relmq__delivery_new(relmq__msg_new());
	for (size_t i = 0; i < sizeof(path) / sizeof(path[0]); i++) {
		relmq__delivery_move(d, path[i].to);
		cr_expect(d->state == path[i].to && d->verdict == path[i].verdict, "step %zu", i);
	}
	relmq__delivery_drop(d);
	cr_expect_eq(d->state, S(FORWARDED), "a final state stays");
	relmq__delivery_free(d);
}

Test(delivery_state, an_impossible_transition_aborts)
{
	int status = 0;
	relmq_delivery *d = relmq__delivery_new(relmq__msg_new());
	relmq__delivery_answer(d, RELMQ_REJECT);
	pid_t child = fork();
	if (child == 0) {
		(void) setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 });
		(void) signal(SIGABRT, SIG_DFL);
		(void) close(STDERR_FILENO);
		relmq__delivery_move(d, S(COMMITTED));
		_exit(0);
	}
	cr_assert(child > 0 && waitpid(child, &status, 0) == child);
	cr_expect(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT, "status %d", status);
	relmq__delivery_free(d);
}
