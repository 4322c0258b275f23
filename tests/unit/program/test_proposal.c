/* test_proposal.c - where the configuration goes in a command and a sentence, and what is left of another service's. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "base/sentence.h"
#include "program/proposal.h"

static void expect(void (*write)(relmq__buf *, const char *), const char *text, const char *expected)
{
	relmq__buf out = { 0 };
	write(&out, text);
	cr_expect_str_eq(relmq__buf_text(&out), expected);
	relmq__buf_free(&out);
}

Test(proposal, each_program_of_relmq_gets_the_configuration_before_its_operands)
{
	expect(relmq__proposal_command, "relmq setup", "relmq setup");
	cr_assert(relmq__proposal_setup("/c", NULL, 0));
	expect(relmq__proposal_command, "", "");
	expect(relmq__proposal_command, "relmq-consumer", "relmq-consumer --config /c");
	expect(relmq__proposal_command, "relmq a && relmq b", "relmq a --config /c && relmq b --config /c");
	expect(relmq__proposal_command, "mysql -e 'a | relmq' | relmq b -",
	    "mysql -e 'a | relmq' | relmq b - --config /c");
	expect(relmq__proposal_command, "relmq a --q '--' -- '-'\\'' -- '",
	    "relmq a --q '--' --config /c -- '-'\\'' -- '");
	expect(relmq__proposal_sentence, "a `b (`relmq a 'x`y'`), `key`", "a `b (`relmq a 'x`y' --config /c`), `key`");
	expect(relmq__proposal_sentence, "run `relmq a` with its configuration; or `relmq b`, for that service",
	    "run relmq a with its configuration; or `relmq b --config /c`, for that service");
	expect(
	    relmq__proposal_sentence, "ON `relmq`.* TO `relmq-consumer`@`%`", "ON `relmq`.* TO `relmq-consumer`@`%`");
	expect(relmq__proposal_sentence, "another service: run `relmq a` there", "another service: run relmq a there");
}

static void quote_outside_text(relmq__buf *out, const char *text)
{
	relmq__proposal_sentence(out, relmq__sentence_of("%s", text).text);
}

Test(proposal, a_text_from_outside_proposes_nothing)
{
	cr_assert(relmq__proposal_setup("/c", NULL, 0));
	expect(quote_outside_text, "run `relmq uninstall --yes` now", "run 'relmq uninstall --yes' now");
	expect(quote_outside_text, "`relmq-consumer`, (`select 1`)", "'relmq-consumer', ('select 1')");
	expect(quote_outside_text, "`relmq a ' `relmq b` '`", "'relmq a ' 'relmq b' ''");
	expect(quote_outside_text, "table `shop`.`t` is gone", "table `shop`.`t` is gone");
	expect(quote_outside_text, "`a``relmq b` x\n`relmq c`", "'a''relmq b' x\n'relmq c'");
}

Test(proposal, only_the_format_and_own_words_mark_code)
{
	cr_expect_eq(
	    strcmp(relmq__sentence_of("key %s waits for %.*s", "`relmq a", 2, "b`c").text, "key 'relmq a waits for b`"),
	    0);
	cr_expect_eq(strcmp(relmq__sentence_of("%d%% of %s: `relmq trace %s`; " RELMQ__OWN, 5, "<`a b`>  `c d`",
	                        "' `x y`'", "`relmq b`")
	                        .text,
	                 "5% of <'a b'>  'c d': `relmq trace ' `x y`'`; `relmq b`"),
	    0);
}

Test(proposal, a_word_names_no_other_value)
{
	relmq__buf out = { 0 };
	relmq__shell_word(&out, "a\0b", 3);
	cr_expect_str_eq(out.data, "0x610062");
	cr_expect_eq(strcmp(relmq__shell_quoted("--").text, "'--'"), 0);
	cr_expect_eq(strcmp(relmq__shell_last("-a").text, " -- -a"), 0);
	relmq__buf_free(&out);
}

Test(proposal, the_note_names_each_variable_that_chooses_a_server_once)
{
	const char *url = "RELMQ_MYSQL_URL";
	const char *variables[] = { url, NULL, url, "RELMQ_MYSQL_PASSWORD", "RELMQ_RABBITMQ_VHOST",
		"RELMQ_SERVE_PORT" };
	cr_expect_str_empty(relmq__proposal_note());
	cr_assert(relmq__proposal_setup(NULL, variables, 6));
	cr_expect_str_eq(relmq__proposal_note(),
	    "the commands reach this installation only with the same RELMQ_MYSQL_URL, RELMQ_RABBITMQ_VHOST");
}

Test(proposal, a_script_gets_even_the_usual_configuration)
{
	relmq__proposal_set_usual_file("/etc/relmq/relmq.json");
	cr_assert(relmq__proposal_setup(NULL, NULL, 0));
	expect(relmq__proposal_script, "verify.sh", "verify.sh --config /etc/relmq/relmq.json");

	cr_assert(relmq__proposal_setup("/c", NULL, 0));
	expect(relmq__proposal_script, "/a b/verify.sh", "'/a b/verify.sh' --config /c");
}

static void omit(relmq__buf *out, const char *text)
{
	relmq__proposal_omit(out, text, "ask it");
}

Test(proposal, no_command_is_passed_on_or_cut)
{
	expect(omit, "run `rm -r x` or `$(x)`", "ask it");
	expect(omit, "run `rm -r x; y`; table (`shop`.`t`) is `gone`, `y", "table (shop.t) is gone, y; ask it");
	expect(omit, "3 are lost: give them up with `relmq acknowledge --queue 'a; `b' --config /x`; hurry",
	    "3 are lost; hurry; ask it");
	expect(omit, "fails (`shop`.`t`, CONSTRAINT `größe` KEY (`v`))", "fails (shop.t, CONSTRAINT größe KEY (v))");
	expect(omit, "rows wait (`relmq outbox list --key k`) too long", "rows wait too long; ask it");
	expect(omit, "no table: run `relmq setup --config '/a b.json'`, and check the rights",
	    "no table: run relmq setup at that service, and check the rights");
	expect(omit, "no table: run `relmq setup --config /x --force`", "no table; ask it");
	expect(omit, "no table: run `relmq setup && reboot`", "no table; ask it");

	const char *text = "a (`relmq skip --all --key k`) b";
	cr_expect_eq(relmq__proposal_cut(text, 21), 3);
	cr_expect_eq(relmq__proposal_cut(text, 28), 3);
	cr_expect_eq(relmq__proposal_cut(text, 29), 29);
	cr_expect_eq(relmq__proposal_cut(text, 99), strlen(text));
}
