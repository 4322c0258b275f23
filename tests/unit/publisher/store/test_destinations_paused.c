/* test_destinations_paused.c - when a destination is paused, what its rows are charged, and how the pause ends. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "publisher/store/destinations.h"

enum { AFTER = 3, HOUR_MS = 3600000 };

static relmq__publisher_settings settings;
static relmq__destinations b;
static relmq__row row, probe;

static void start(void)
{
	settings = (relmq__publisher_settings){
		.breaker_after = AFTER, .breaker_pause_ms = HOUR_MS, .breaker_pause_max_ms = HOUR_MS
	};
	cr_assert(relmq__destinations_init(&b, &settings));
	memset(&row, 0, sizeof(row));
}

static void stop(void)
{
	relmq__destinations_free(&b);
}

TestSuite(paused, .init = start, .fini = stop, .timeout = 30);

static relmq__row *to(uint64_t id, const char *exchange, const char *routing_key)
{
	row = (relmq__row){ .id = id };
	row.item.exchange = amqp_cstring_bytes(exchange);
	row.item.routing_key = amqp_cstring_bytes(routing_key);
	row.item.refusal = RELMQ__REFUSED_NACK;
	row.destination = relmq__destination_hash(row.item.exchange, row.item.routing_key);
	return &row;
}

static bool admit(relmq__row *r)
{
	return relmq__destinations_admit(&b, r, false);
}

static bool admit_probe(uint64_t id, const char *routing_key)
{
	probe = *to(id, "x", routing_key);
	return admit(&probe);
}

static bool ends(relmq__row *r, relmq__outcome outcome)
{
	r->outcome = outcome;
	return relmq__destinations_outcome(&b, r);
}

static bool refused(uint64_t id, const char *routing_key)
{
	return ends(to(id, "x", routing_key), RELMQ__REFUSED);
}

static void open_up(const char *routing_key)
{
	for (uint64_t id = 1; id <= AFTER; id++)
		cr_assert(refused(id, routing_key), "each that opens it is charged");
	cr_assert_eq(b.paused, 1);
}

static void make_pauses_short(int64_t ms)
{
	settings.breaker_pause_ms = settings.breaker_pause_max_ms = ms;
}

static void make_probes_due(void)
{
	for (relmq__destination *d = TAILQ_FIRST(&b.all); d != NULL; d = TAILQ_NEXT(d, link))
		d->window.until_ms = relmq__now_ms();
}

Test(paused, refusals_in_a_row_open_it)
{
	open_up("down");
	cr_expect_not(admit(to(9, "x", "down")));
	cr_expect(relmq__destinations_is_held(&b, 9));
	cr_expect(admit(to(10, "x", "up")));
	cr_expect(admit(to(11, "", "xdown")), "names are not run together");
	cr_expect(admit(to(12, "xd", "own")));
}

Test(paused, a_confirm_in_between_starts_the_count_anew)
{
	for (int i = 0; i < 5; i++) {
		for (uint64_t id = 1; id < AFTER; id++)
			cr_expect(refused(id, "q"));
		cr_expect(ends(to(7, "x", "q"), RELMQ__CONFIRMED));
	}
	cr_expect_eq(b.paused, 0);
	relmq__destinations_tick(&b);
	cr_expect_eq(b.count, 0, "and nothing is remembered");
}

Test(paused, what_is_the_rows_own_fault_counts_for_nothing)
{
	for (uint64_t id = 1; id < 20; id++) {
		(void) to(id, "x", "q");
		row.item.refusal = RELMQ__REFUSED_LOCAL;
		cr_expect(ends(&row, RELMQ__REFUSED));
		row.item.refusal = RELMQ__REFUSED_CHANNEL;
		row.item.code = 406;
		cr_expect(ends(&row, RELMQ__REFUSED));
		cr_expect(ends(to(id, "x", "q"), RELMQ__UNKNOWN));
	}
	cr_expect_eq(b.paused, 0);
	for (uint64_t id = 1; id <= AFTER; id++) {
		(void) to(id, "x", "q");
		row.item.refusal = RELMQ__REFUSED_CHANNEL;
		row.item.code = 404;
		cr_expect(ends(&row, RELMQ__REFUSED));
	}
	cr_expect_eq(b.paused, 1, "an exchange that is missing is");
	cr_expect_not(admit(to(90, "x", "another")), "for every routing key");
	cr_expect(admit(to(91, "y", "q")));
}

static bool forbidden(uint64_t id, const char *routing_key)
{
	(void) to(id, "x", routing_key);
	row.item.refusal = RELMQ__REFUSED_CHANNEL;
	row.item.code = 403;
	return ends(&row, RELMQ__REFUSED);
}

/* No row is charged for a missing right, even when pausing is switched off. */
Test(paused, a_right_that_is_missing_opens_it_at_once)
{
	settings.breaker_after = 0;
	for (uint64_t id = 1; id < 10; id++)
		cr_expect_not(forbidden(id, "secret"));
	cr_expect_not(admit(to(20, "x", "secret")));
	cr_expect(admit(to(21, "x", "public")), "it may be this key alone");
	cr_expect_not(forbidden(21, "public"));
	cr_expect_not(forbidden(22, "third"));
	cr_expect_not(admit(to(23, "x", "fourth")), "but not three of them");
	cr_expect(admit(to(24, "y", "secret")));
}

/* A probe has something to say of its exchange and of its routing key, each by itself. */
Test(paused, an_exchange_that_is_back_frees_all_its_keys)
{
	for (uint64_t id = 1; id <= 3; id++)
		cr_expect_not(forbidden(id, id == 1 ? "a" : id == 2 ? "b" : "c"));
	cr_assert_eq(b.paused, 4);
	cr_expect_not(admit(to(10, "x", "d")));
	make_probes_due();
	cr_assert(admit_probe(1, "a"));
	cr_expect_not(admit(to(2, "x", "b")), "one at a time");
	cr_expect_not(ends(&probe, RELMQ__REFUSED)); /* the exchange took the row, and the queue did not */
	cr_expect_eq(b.paused, 3);
	cr_expect(admit(to(10, "x", "d")));
	cr_expect(admit(to(2, "x", "b")));
}

/* A missing confirm charges no row, but counts against the destination. */
Test(paused, no_answer_is_an_answer)
{
	(void) to(1, "x", "q");
	for (row.id = 1; row.id <= AFTER; row.id++) {
		row.item.overdue = true;
		cr_expect(ends(&row, RELMQ__UNKNOWN));
	}
	cr_expect_eq(b.paused, 1);
	cr_expect_not(admit(to(9, "x", "q")));
}

/* A destination that is silent for certain is paused at once. Its probe is marked, because wire must give the probe a
 * connection of its own. */
Test(paused, silence_for_certain)
{
	settings.breaker_after = 0;
	make_pauses_short(0);
	for (uint64_t id = 1; id <= 2; id++) {
		(void) to(id, "x", id == 1 ? "a" : "b");
		row.item.overdue = row.item.silent = true;
		(void) ends(&row, RELMQ__UNKNOWN);
	}
	cr_assert_eq(b.paused, 2);
	cr_assert(admit(to(1, "x", "a")));
	cr_expect(row.silent_probe && row.own_connection);
	cr_expect(admit(to(2, "x", "b")));
	cr_expect(admit(to(3, "x", "c")));
	cr_expect_not(row.silent_probe || row.own_connection);
}

Test(paused, what_was_in_flight_when_it_opened_is_charged_nothing)
{
	open_up("q");
	for (uint64_t id = 100; id < 200; id++)
		cr_expect_not(refused(id, "q"));
	cr_expect_eq(b.held_paused.count, 100);
	cr_expect_not(refused(100, "q"), "twice is once");
	cr_expect_eq(b.held_paused.count, 100);
}

Test(paused, one_is_the_probe_and_its_confirm_frees_all)
{
	open_up("q");
	for (uint64_t id = 10; id < 15; id++)
		cr_expect_not(admit(to(id, "x", "q")));
	relmq__destinations_tick(&b);
	make_probes_due();
	relmq__destinations_tick(&b);
	cr_assert_eq(b.held_paused.count, 4, "one may be found again");
	uint64_t id = 10;
	while (relmq__destinations_is_held(&b, id))
		id++;
	cr_assert(admit_probe(id, "q"));
	cr_expect_not(admit(to(99, "x", "q")), "one at a time");
	cr_expect(ends(&probe, RELMQ__CONFIRMED));
	relmq__destinations_tick(&b);
	cr_expect_eq(b.paused, 0);
	cr_expect_eq(relmq__destinations_held(&b), 0);
	cr_expect(admit(to(99, "x", "q")));
}

Test(paused, a_probe_that_is_refused_is_charged_nothing)
{
	make_pauses_short(0);
	open_up("q");
	for (int i = 0; i < 5; i++) {
		cr_assert(admit_probe(50, "q"));
		cr_assert_not(ends(&probe, RELMQ__REFUSED));
		cr_assert(relmq__destinations_is_held(&b, 50));
		while (relmq__destinations_is_held(&b, 50))
			relmq__destinations_tick(&b);
	}
	cr_expect_eq(b.paused, 1);
}

Test(paused, a_probe_without_an_outcome_is_followed_by_another)
{
	make_pauses_short(0);
	open_up("q");
	cr_assert(admit_probe(50, "q"));
	cr_expect(ends(&probe, RELMQ__UNKNOWN));
	cr_expect(admit(to(51, "x", "q")), "at once");
	cr_expect_not(admit(to(50, "x", "q")));
}

Test(paused, the_pause_doubles_up_to_its_bound)
{
	open_up("q");
	relmq__buf text = { 0 };
	relmq__destinations_json(&b, &text, 10);
	cr_expect_not_null(strstr(text.data, "\"routing_key\":\"q\""), "%s", text.data);
	cr_expect_not(admit(to(5, "x", "q")), "it has not passed");
	relmq__window *w = &relmq__destination_find(&b, &row, RELMQ__EXACT)->window;
	settings.breaker_pause_max_ms = 3 * (int64_t) HOUR_MS;
	for (int64_t hours = 2; hours <= 3; hours++) {
		w->until_ms = 0;
		cr_assert(admit_probe(6, "q"));
		cr_expect_not(refused(7, "q") || ends(&probe, RELMQ__REFUSED));
		cr_expect_eq(w->pause_ms, hours * HOUR_MS);
	}
	relmq__buf_free(&text);
}

Test(paused, zero_is_never)
{
	settings.breaker_after = 0;
	for (uint64_t id = 1; id < 1000; id++)
		cr_expect(refused(id, "q"));
	cr_expect_eq(b.paused, 0);
}

/* With more destinations than places, the paused ones stay and the others take turns. */
Test(paused, many_destinations)
{
	char key[32];
	open_up("down");
	cr_expect_not(admit(to(6, "x", "down")), "a pause for which no row waits would end with time");
	for (int i = 0; i < 5000; i++) {
		(void) snprintf(key, sizeof(key), "k-%d", i);
		cr_expect(refused((uint64_t) i + 100, key));
	}
	cr_expect_eq(b.paused, 1);
	relmq__destinations_tick(&b);
	cr_expect_leq(b.count, 1 + RELMQ__PAUSED_MAX);
	cr_expect_not(admit(to(7, "x", "down")));
}
