/* admin/status/json.c - see print.h: the status for scripts. */
#include <stdlib.h>
#include <string.h>

#include "admin/outbox/outbox.h"
#include "admin/status/print.h"

static void add_count(relmq__buf *b, const char *before, const char *name, int64_t count)
{
	relmq__buf_addf(b, "%s\"%s\":", before, name);
	if (count == RELMQ__UNCOUNTED)
		relmq__buf_adds(b, "null");
	else
		relmq__buf_addf(b, "%lld", (long long) count);
}

/* Formats integers, because a locale may have another decimal point. */
static void add_age(relmq__buf *b, int64_t us)
{
	if (us >= 0)
		relmq__buf_addf(b, "%lld.%06lld", (long long) us / 1000000, (long long) us % 1000000);
	else
		relmq__buf_adds(b, "null");
}

/* Takes `json`, which is NULL when memory ran out. */
static void add_report(relmq__buf *b, const char *name, char *json)
{
	if (json != NULL)
		relmq__buf_addf(b, ",\"%s\":%s", name, json);
	else
		b->failed = true;
	free(json);
}

static void begin_item(relmq__buf *b, bool first, const char *name, const char *text)
{
	relmq__buf_addf(b, "%s{\"%s\":", first ? "" : ",", name);
	relmq__buf_add_json(b, text, strlen(text));
}

static void add_relays(relmq__buf *b, const relmq__seen_relays *relays)
{
	relmq__buf_addf(b, ",\"relays_known\":%s,\"relays\":[", relays->part.known ? "true" : "false");
	for (size_t i = 0; i < relays->count; i++) {
		const relmq__seen_relay *relay = &relays->items[i];
		begin_item(b, i == 0, "owner", relay->owner.text);
		add_count(b, ",", "shards", relay->shards);
		add_report(
		    b, "report", relay->report != NULL ? json_dumps(relay->report, JSON_COMPACT) : strdup("null"));
		relmq__buf_adds(b, "}");
	}
	add_count(b, "],", "free_shards", relays->free_shards);
}

static void add_sagas(relmq__buf *b, const relmq__seen_kinds *kinds)
{
	if (!kinds->part.known) {
		relmq__buf_adds(b, "\"sagas\":null,");
		return;
	}
	relmq__buf_adds(b, "\"sagas\":[");
	for (size_t i = 0; i < kinds->count; i++) {
		begin_item(b, i == 0, "saga", kinds->items[i].name);
		for (relmq__saga_state state = RELMQ__SAGA_RUNNING; state <= RELMQ__SAGA_UNDONE; state++)
			add_count(b, ",", relmq__sagas_state_word(state), kinds->items[i].counts[state]);
		relmq__buf_adds(b, "}");
	}
	relmq__buf_adds(b, "],");
}

static void add_checks(relmq__buf *b, const relmq__snapshot *s)
{
	relmq__buf_adds(b, "\"checks\":[");
	for (const relmq__seen_check *c = s->checks; c < s->checks + s->check_count; c++) {
		begin_item(b, c == s->checks, "check", c->settings->name);
		relmq__buf_addf(b, ",\"known\":%s,\"age_s\":", c->part.known ? "true" : "false");
		add_age(b, c->age_us);
		add_count(b, ",", "expected_rows", c->expected_rows);
		add_count(b, ",", "found_rows", c->found_rows);
		for (int kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
			add_count(b, ",", relmq__seen_check_kinds[kind], c->keys[kind]);
		add_count(b, ",", "repaired", c->repaired);
		relmq__buf_adds(b, ",\"error\":");
		relmq__buf_add_json_bytes(b, c->failed ? c->error : NULL, strlen(c->error));
		relmq__buf_adds(b, "}");
	}
	relmq__buf_adds(b, "],");
}

static void add_tables(relmq__buf *b, const relmq__snapshot *s)
{
	const relmq__counts *c = &s->counts;
	for (int i = 0; i < RELMQ__OUTBOX_STATES; i++)
		add_count(b, i == 0 ? "\"outbox\":{" : ",", relmq__outbox_states[i], c->outbox[i]);
	add_count(b, "},", "held_keys", c->held_keys);
	relmq__buf_adds(b, ",\"oldest_ready_age_s\":");
	add_age(b, s->oldest_ready_us);
	add_relays(b, &s->relays);
	add_count(b, ",\"inbox\":{", "done", c->inbox[0]);
	add_count(b, ",", "processing", c->inbox[1]);
	add_count(b, "},\"deferred\":{", "messages", c->deferred);
	add_count(b, ",", "keys", c->deferred_keys);
	relmq__buf_adds(b, ",\"oldest_age_s\":");
	add_age(b, s->oldest_deferred_us);
	add_count(b, "},\"parked\":{", "waiting", c->parked[0]);
	add_count(b, ",", "replaying", c->parked[1]);
	relmq__buf_adds(b, "},");
	add_sagas(b, &s->sagas);
	add_checks(b, s);
}

static void add_queues(relmq__buf *b, const relmq__snapshot *s)
{
	relmq__buf_adds(b, "\"queues\":[");
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		begin_item(b, q == s->queues, "queue", q->name);
		add_count(b, ",", "ready", q->work.ready);
		add_count(b, ",", "consumers", q->consumers);
		add_count(b, ",", "parked", q->parking.ready);
		relmq__buf_adds(b, ",\"tiers\":[");
		for (size_t i = 0; i < q->tier_count; i++) {
			begin_item(b, i == 0, "queue", q->tiers[i].name);
			add_count(b, ",", "ready", q->tiers[i].ready);
			relmq__buf_adds(b, "}");
		}
		relmq__buf_adds(b, "]}");
	}
	relmq__buf_adds(b, "],");
}

static void add_consumers(relmq__buf *b, const relmq__snapshot *s)
{
	if (!s->reports.known) {
		relmq__buf_adds(b, "\"consumers\":null,");
		return;
	}
	relmq__buf_adds(b, "\"consumers\":[");
	bool first = true;
	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (!p->live)
			continue;
		begin_item(b, first, "queue", p->queue);
		add_count(b, ",", "reported_at_ms", p->reported_at_ms);
		add_report(b, "report", relmq__report_to_json(&p->report));
		relmq__buf_adds(b, "}");
		first = false;
	}
	relmq__buf_adds(b, "],");
}

bool relmq__status_print_json(const relmq__findings *findings, const relmq__snapshot *s)
{
	relmq__buf b = { 0 };
	relmq__buf_adds(&b, "{");
	if (s != NULL) {
		if (s->tables.known)
			add_tables(&b, s);
		add_queues(&b, s);
		add_consumers(&b, s);
	}
	relmq__findings_json(findings, &b);
	relmq__buf_adds(&b, "}\n");
	bool ok = !b.failed;
	if (ok)
		(void) fwrite(b.data, 1, b.len, stdout);
	relmq__buf_free(&b);
	return ok;
}
