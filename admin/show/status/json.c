/* admin/show/status/json.c - the status for scripts: one JSON object, in which null means "not known". */
#include <stdlib.h>

#include <relmq/version.h>

#include "admin/messages/outbox/outbox.h"
#include "admin/show/status/print.h"
#include "schema/schema.h"
#include "json/write.h"

enum { US_DECIMALS = 6 }; /* ages are printed in seconds */

/* Takes `json`, which is NULL when memory ran out. */
static void add_report(relmq__buf *b, char *json)
{
	if (json == NULL)
		b->failed = true;
	relmq__json_raw(b, "report", json);
	free(json);
}

static void begin_item(relmq__buf *b, const char *name, const char *text)
{
	relmq__json_object(b, NULL);
	relmq__json_string(b, name, text);
}

static void add_relays(relmq__buf *b, const relmq__seen_relays *relays)
{
	relmq__json_bool(b, "relays_known", relays->part.known);

	relmq__json_array(b, "relays");
	for (size_t i = 0; i < relays->count; i++) {
		const relmq__seen_relay *relay = &relays->items[i];
		begin_item(b, "owner", relay->owner.text);
		relmq__json_count(b, "shards", relay->shards);
		if (relay->report != NULL)
			add_report(b, json_dumps(relay->report, JSON_COMPACT));
		else
			relmq__json_null(b, "report");
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);

	relmq__json_count(b, "free_shards", relays->free_shards);
}

static void add_sagas(relmq__buf *b, const relmq__seen_kinds *kinds)
{
	if (!kinds->part.known) {
		relmq__json_null(b, "sagas");
		return;
	}

	relmq__json_array(b, "sagas");
	for (size_t i = 0; i < kinds->count; i++) {
		begin_item(b, "saga", kinds->items[i].name);
		for (relmq__saga_state state = RELMQ__SAGA_RUNNING; state <= RELMQ__SAGA_UNDONE; state++)
			relmq__json_count(b, relmq__sagas_state_word(state), kinds->items[i].counts[state]);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

static void add_checks(relmq__buf *b, const relmq__snapshot *s)
{
	relmq__json_array(b, "checks");
	for (const relmq__seen_check *c = s->checks; c < s->checks + s->check_count; c++) {
		begin_item(b, "check", c->settings->name);
		relmq__json_bool(b, "known", c->part.known);
		relmq__json_fixed(b, "age_s", c->age_us, US_DECIMALS);
		relmq__json_count(b, "expected_rows", c->expected_rows);
		relmq__json_count(b, "found_rows", c->found_rows);

		for (int kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
			relmq__json_count(b, relmq__seen_check_kinds[kind], c->keys[kind]);
		relmq__json_count(b, "repaired", c->repaired);
		relmq__json_id(b, "error", c->failed ? c->error : NULL);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

static void add_fallbacks(relmq__buf *b, const relmq__fallbacks *all)
{
	relmq__json_array(b, "fallbacks");
	for (const relmq__fallback *f = all->items; f < all->items + all->count; f++) {
		begin_item(b, "name", f->name);
		relmq__json_string(b, "text", f->text);
		relmq__json_int(b, "count", f->count);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

static void add_versions(relmq__buf *b, const relmq__snapshot *s)
{
	relmq__json_string(b, "version", RELMQ_VERSION);

	relmq__json_object(b, "additions");
	relmq__json_count(b, "applied", s->schema.known ? s->differences.additions : RELMQ__UNCOUNTED);
	relmq__json_count(b, "known", relmq__additions.count);
	relmq__json_end_object(b);

	if (!s->processes.part.known) {
		relmq__json_null(b, "processes");
		return;
	}

	relmq__json_array(b, "processes");
	for (size_t i = 0; i < s->processes.count; i++) {
		const relmq__seen_process *p = &s->processes.items[i];
		begin_item(b, "role", p->role);
		relmq__json_string(b, "version", p->version[0] != '\0' ? p->version : NULL);
		relmq__json_string(b, "host", p->host[0] != '\0' ? p->host : NULL);
		relmq__json_count(b, "pid", p->pid > 0 ? p->pid : RELMQ__UNCOUNTED);
		relmq__json_int(b, "log_lines_dropped", p->log_dropped);
		add_fallbacks(b, &p->fallbacks);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

static void add_acknowledged(relmq__buf *b, const relmq__unsafe_settings *all)
{
	relmq__json_array(b, "acknowledged");
	for (const relmq__unsafe_setting *s = all->items; s < all->items + all->count; s++) {
		if (!s->is_acknowledged)
			continue;

		begin_item(b, "setting", s->subject);
		relmq__json_string(b, "risk", s->risk);
		relmq__json_string(b, "who", s->acknowledgement.who);
		relmq__json_string(b, "why", s->acknowledgement.why);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

/* Names the counts that are not exact. */
static void add_inexact(relmq__buf *b, const relmq__counts *c)
{
	relmq__json_array(b, "estimated");
	if (c->sent_is_estimated)
		relmq__json_string(b, NULL, "outbox.sent");
	if (c->inbox_is_estimated)
		relmq__json_string(b, NULL, "inbox.done");
	relmq__json_end_array(b);

	relmq__json_array(b, "at_least");
	if (c->inbox_is_estimated)
		relmq__json_string(b, NULL, "inbox.processing");
	relmq__json_end_array(b);
}

static void add_tables(relmq__buf *b, const relmq__snapshot *s)
{
	const relmq__counts *c = &s->counts;

	relmq__json_object(b, "outbox");
	for (int i = 0; i < RELMQ__OUTBOX_STATES; i++)
		relmq__json_count(b, relmq__outbox_states[i], c->outbox[i]);
	relmq__json_end_object(b);

	relmq__json_count(b, "held_keys", c->held_keys);
	relmq__json_fixed(b, "oldest_ready_age_s", s->oldest_ready_us, US_DECIMALS);
	add_relays(b, &s->relays);

	relmq__json_object(b, "inbox");
	relmq__json_count(b, "done", c->inbox[0]);
	relmq__json_count(b, "processing", c->inbox[1]);
	relmq__json_end_object(b);

	relmq__json_object(b, "deferred");
	relmq__json_count(b, "messages", c->deferred);
	relmq__json_count(b, "keys", c->deferred_keys);
	relmq__json_fixed(b, "oldest_age_s", s->oldest_deferred_us, US_DECIMALS);
	relmq__json_end_object(b);

	relmq__json_object(b, "parked");
	relmq__json_count(b, "waiting", c->parked[0]);
	relmq__json_count(b, "replaying", c->parked[1]);
	relmq__json_end_object(b);

	add_sagas(b, &s->sagas);
	add_checks(b, s);
	add_versions(b, s);
	add_inexact(b, c);
	add_acknowledged(b, &s->durability.unsafe);
}

static void add_process(relmq__buf *b, const char *name, const relmq__process_report *p)
{
	if (p == NULL) {
		relmq__json_null(b, name);
		return;
	}

	relmq__json_object(b, name);
	relmq__json_string(b, "host", p->report.host);
	relmq__json_count(b, "pid", p->report.pid);
	relmq__json_end_object(b);
}

/* Adds the member "partitions", except for a queue that never had partitions. */
static void add_partitions(relmq__buf *b, const relmq__snapshot *s, const relmq__seen_queue *q)
{
	if (q->partition_count == 0)
		return;

	relmq__json_object(b, "partitions");
	relmq__json_count(b, "count", s->layouts.known ? (int64_t) q->layout.count : -1);
	relmq__json_count(b, "wanted", s->layouts.known ? (int64_t) q->layout.wanted : -1);
	relmq__json_count(b, "unrouted", q->work.ready);
	add_process(b, "router", q->router);

	relmq__json_array(b, "queues");
	for (const relmq__seen_partition *p = q->partitions; p < q->partitions + q->partition_count; p++) {
		begin_item(b, "queue", p->queue.name);
		relmq__json_count(b, "ready", p->queue.ready);
		add_process(b, "consumer", p->holder);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
	relmq__json_end_object(b);
}

/* Adds the member "lists", if the queues use message_deferred: without a broker, or for messages left from that
 * time. Otherwise the member is "deferred". */
static void add_deferred(relmq__buf *b, const relmq__snapshot *s, const relmq__deferred_counts *l)
{
	bool cut = false;

	relmq__json_object(b, s->uses_lists ? "lists" : "deferred");
	for (int i = 0; i < RELMQ__DEFERRED_STATES; i++) {
		relmq__json_count(b, relmq__deferred_state_names[i], l->part.known ? l->of[i].count : RELMQ__UNCOUNTED);
		cut = cut || l->of[i].cut;
	}

	relmq__json_bool(b, "at_least", cut);
	relmq__json_bool(b, "estimated", l->estimated);
	relmq__json_end_object(b);
}

/* Adds the member "paused_by_hand" if the queue is paused. */
static void add_pause(relmq__buf *b, const relmq__seen_queue *q)
{
	const relmq__hand_pause *pause = relmq__seen_pause(q);
	if (pause == NULL)
		return;
	relmq__json_object(b, "paused_by_hand");
	relmq__json_time(b, "since", pause->since_us, 0);
	relmq__json_string(b, "who", pause->who);
	relmq__json_string(b, "why", pause->why);
	relmq__json_bool(b, "stopped", !q->is_pausing);
	relmq__json_end_object(b);
}

static void add_audit(relmq__buf *b, const relmq__seen_audit *a)
{
	relmq__json_object(b, "audit");
	relmq__json_time(b, "since", a->began_us, 0);
	relmq__json_time(b, "until", a->until_us, 0);
	relmq__json_count(b, "missing", a->missing);
	relmq__json_count(b, "unjudged", a->unjudged);
	relmq__json_string(b, "not_known", a->part.known ? NULL : a->part.why);
	relmq__json_end_object(b);
}

static void add_queues(relmq__buf *b, const relmq__snapshot *s)
{
	relmq__json_array(b, "queues");
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		begin_item(b, "queue", q->name);
		relmq__json_count(b, "ready", q->ready);
		relmq__json_count(b, "consumers", q->consumers);
		relmq__json_count(
		    b, "parked", relmq__without_broker(s) ? relmq__seen_parked(q).count : q->parking.ready);

		add_partitions(b, s, q);
		add_pause(b, q);
		add_deferred(b, s, &q->deferred);
		if (relmq__is_audited(s, q))
			add_audit(b, &q->audit);

		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

/* Adds the member "queues_of_services", if the audit covers any. */
static void add_remote_queues(relmq__buf *b, const relmq__snapshot *s)
{
	if (s->remote.count == 0)
		return;

	relmq__json_array(b, "queues_of_services");
	for (const relmq__seen_queue *q = s->remote.items; q < s->remote.items + s->remote.count; q++) {
		begin_item(b, "queue", q->name);
		relmq__json_string(b, "service", q->audit.service);
		add_audit(b, &q->audit);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

static void add_consumers(relmq__buf *b, const relmq__snapshot *s)
{
	if (!s->reports.known) {
		relmq__json_null(b, "consumers");
		return;
	}

	relmq__json_array(b, "consumers");
	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (!p->live)
			continue;

		begin_item(b, "queue", p->queue);
		relmq__json_count(b, "reported_at_ms", p->reported_at_ms);
		add_report(b, relmq__report_to_json(&p->report));
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

bool relmq__status_print_json(
    const relmq__findings *findings, const relmq__snapshot *s, bool with_failing, bool with_state)
{
	relmq__buf b = { 0 };

	relmq__json_object(&b, NULL);
	if (with_state) {
		if (s->tables.known)
			add_tables(&b, s);
		add_queues(&b, s);
		add_remote_queues(&b, s);
		add_consumers(&b, s);
	}

	relmq__findings_json(findings, relmq__json_name(&b, NULL));
	if (with_failing)
		relmq__failing_json(s, findings, &b);

	relmq__json_end_object(&b);
	return relmq__json_put(&b, stdout);
}
