/* admin/status/relays.c - see relays.h. publisher/store/report.c writes the reports. A report of another version may
 * lack a member; that member is not printed. */
#include "admin/status/relays.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/cell.h"

static long long number(const json_t *object, const char *name)
{
	const json_t *value = json_object_get(object, name);
	return json_is_integer(value) ? (long long) json_integer_value(value) : -1;
}

static void print_text_member(const json_t *object, const char *name)
{
	const json_t *text = json_object_get(object, name);
	if (json_is_string(text))
		relmq__cell_print_whole(stdout, json_string_value(text), json_string_length(text));
}

static void print_breaker(const json_t *breaker)
{
	(void) printf("    paused: exchange \"");
	print_text_member(breaker, "exchange");
	(void) printf("\"");
	if (json_is_string(json_object_get(breaker, "routing_key"))) { /* null: the whole exchange */
		(void) printf(" routing key \"");
		print_text_member(breaker, "routing_key");
		(void) printf("\"");
	}
	(void) printf(", %lld rows held, next try in %.1f s: ", number(breaker, "held"),
	    (double) number(breaker, "next_probe_ms") / 1000);
	print_text_member(breaker, "reason");
	(void) printf("\n");
}

/* A relay writes its numbers only when it renews its leases, so their age is printed too. */
static void print_numbers(const json_t *report, const json_t *stats, int64_t clock_us)
{
	long long at_us = number(report, "at_us");
	if (number(stats, "confirmed") < 0)
		return;
	(void) printf("    %lld confirmed, %lld in flight, %lld in doubt, %lld abandoned", number(stats, "confirmed"),
	    number(stats, "in_flight"), number(stats, "in_doubt"), number(stats, "abandoned"));
	if (at_us >= 0)
		(void) printf(" (%.1f s ago)", clock_us > at_us ? (double) (clock_us - at_us) / 1e6 : 0.0);
	(void) printf("\n");
}

static void print_report(const json_t *report, int64_t clock_us)
{
	const json_t *stats = json_object_get(report, "stats");
	const json_t *breakers = json_object_get(report, "breakers");
	if (number(stats, "blocked") == 1)
		(void) printf("    blocked: the broker has an alarm and accepts nothing\n");
	if (number(stats, "broker_up") == 0)
		(void) printf("    not connected to the broker\n");
	print_numbers(report, stats, clock_us);
	for (size_t i = 0; i < json_array_size(breakers); i++)
		print_breaker(json_array_get(breakers, i));
}

void relmq__status_relays_print(const relmq__seen_relays *relays, int64_t clock_us)
{
	for (size_t i = 0; i < relays->count; i++) {
		(void) printf(
		    "  %-24s %12lld shards\n", relays->items[i].owner.text, (long long) relays->items[i].shards);
		print_report(relays->items[i].report, clock_us);
	}
}
