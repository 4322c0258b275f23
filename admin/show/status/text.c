/* admin/show/status/text.c - the status for people: the findings, then the state of each part. */
#include <jansson.h>
#include <string.h>
#include <time.h>

#include <relmq/version.h>

#include "admin/health/rules/findings.h"
#include "admin/messages/outbox/outbox.h"
#include "admin/show/status/print.h"
#include "base/cell.h"
#include "base/histogram.h"
#include "program/proposal.h"
#include "program/table.h"
#include "schema/schema.h"

/* --- findings ----------------------------------------------------------------------- */

static void print_since(int64_t since_us, int64_t clock_us)
{
	char when[32];
	struct tm utc;
	time_t seconds = (time_t) (since_us / 1'000'000);
	if (since_us <= 0 || gmtime_r(&seconds, &utc) == NULL || strftime(when, sizeof(when), "%F %T", &utc) == 0)
		return;
	int64_t age_s = clock_us > since_us ? (clock_us - since_us) / 1'000'000 : 0;
	(void) printf(", since %s UTC (%s)", when, relmq__age_of(age_s).text);
}

void relmq__status_print_problems(const relmq__findings *findings, const relmq__snapshot *s, bool with_failing)
{
	relmq__failing failing;
	bool any = false;

	for (size_t i = 0; i < findings->count; i++) {
		const relmq__finding *f = &findings->items[i];
		if (!relmq__finding_is_problem(f))
			continue;

		(void) printf(
		    "%s  %s%s%s", any ? "" : "problems\n", f->name, f->subject[0] != '\0' ? " " : "", f->subject);
		print_since(f->since_us, s->clock_us);
		(void) printf("\n    %s\n", f->sentence);
		if (f->command[0] != '\0')
			(void) printf("    $ %s\n", f->command);
		any = true;
	}

	if (any && relmq__proposal_note()[0] != '\0')
		(void) printf("note: %s\n", relmq__proposal_note());

	for (size_t at = 0; with_failing && relmq__failing_next(s, findings, &at, &failing);) {
		relmq__cell_put(stdout, "queue ", failing.queue, " is ");
		relmq__cell_put(stdout, "", relmq__failing_say(&failing).text, "\n");
		any = true;
	}

	if (!any)
		(void) printf("no problems found\n");
}

static bool is_not_known_for(const relmq__finding *f, const char *reason)
{
	return f->answer == RELMQ__NOT_KNOWN && f->hidden_by == NULL && strcmp(f->sentence, reason) == 0;
}

static bool is_configured(const relmq__snapshot *s, const char *queue)
{
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (strcmp(q->name, queue) == 0)
			return true;
	return false;
}

static bool is_not_known_of_all_queues(
    const relmq__findings *findings, const relmq__snapshot *s, const char *name, const char *reason)
{
	enum { FEW = 3 };
	size_t count = 0;
	for (const relmq__finding *f = findings->items; f < findings->items + findings->count; f++)
		if (f->name == name && is_not_known_for(f, reason) && is_configured(s, f->subject))
			count++;
	return count > FEW && count == s->queue_count;
}

static void print_rules_with_reason(
    const relmq__findings *findings, const relmq__snapshot *s, bool in_short, const char *reason)
{
	const char *name = NULL;
	bool said_all = false;

	for (size_t i = 0; i < findings->count; i++) {
		const relmq__finding *f = &findings->items[i];
		if (!is_not_known_for(f, reason))
			continue;

		if (f->name != name) {
			(void) printf("%s%s", name == NULL ? "  " : ", ", f->name);
			said_all = in_short && is_not_known_of_all_queues(findings, s, f->name, reason);
			if (said_all)
				(void) printf(" of all %zu queues", s->queue_count);
		}
		if (f->subject[0] != '\0' && !(said_all && is_configured(s, f->subject)))
			(void) printf(" %s", f->subject);
		name = f->name;
	}

	(void) printf("\n    %s\n", reason);
}

void relmq__status_print_not_known(const relmq__findings *findings, const relmq__snapshot *s, bool in_short)
{
	const char *heading = "not known\n";

	for (size_t i = 0; i < findings->count; i++) {
		const char *reason = findings->items[i].sentence;
		size_t first = 0;
		while (first <= i && !is_not_known_for(&findings->items[first], reason))
			first++;
		if (first != i)
			continue;

		(void) fputs(heading, stdout);
		heading = "";
		print_rules_with_reason(findings, s, in_short, reason);
	}
}

/* --- a relay's report; a relay of another version may leave members out ------------- */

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
	if (number(stats, "overtaken") > 0)
		(void) printf(", %lld overtaken", number(stats, "overtaken"));
	if (at_us >= 0)
		(void) printf(" (%.1f s ago)", clock_us > at_us ? (double) (clock_us - at_us) / 1e6 : 0.0);
	(void) printf("\n");
}

static void print_report(const json_t *report, int64_t clock_us)
{
	const json_t *stats = json_object_get(report, "stats");
	const json_t *breakers = json_object_get(report, "breakers");
	json_t *dropped = json_object_get(report, "dropped");

	if (number(stats, "blocked") == 1)
		(void) printf("    blocked: the broker has an alarm and accepts nothing\n");
	if (number(stats, "broker_up") == 0)
		(void) printf("    %s\n",
		    json_is_true(json_object_get(report, "without_broker")) ? "no database session for the queues"
		                                                            : "not connected to the broker");
	if (number(report, "doorbell") == 0)
		(void) printf(
		    "    polling: the binary log does not wake this relay; if that lasts, its log says why\n");

	print_numbers(report, stats, clock_us);
	for (void *at = json_object_iter(dropped); at != NULL; at = json_object_iter_next(dropped, at)) {
		(void) printf("    %lld dropped without a subscriber", number(dropped, json_object_iter_key(at)));
		relmq__cell_put(stdout, ": ", json_object_iter_key(at), "\n");
	}
	for (size_t i = 0; i < json_array_size(breakers); i++)
		print_breaker(json_array_get(breakers, i));
}

/* --- state -------------------------------------------------------------------------- */

/* Begins a line with a name and its value: `count`, or the word `otherwise` if that is negative. */
static void begin_line(const char *name, int64_t count, const char *otherwise)
{
	static const relmq__table_column layout[] = { { "", 24, .whole = true },
		{ "", 12, .right = true, .tight = true }, { "", .open = true }, { 0 } };
	relmq__table t = { stdout, layout, .indent = 2, .narrow = true };

	relmq__table_text(&t, name);
	if (count >= 0)
		relmq__table_number(&t, count);
	else
		relmq__table_text(&t, otherwise);
}

static void line(const char *name, int64_t count)
{
	begin_line(name, count, "not counted");
	(void) printf("\n");
}

/* A count with the words that say how inexact it is, such as "about". */
static void line_inexact(const char *name, int64_t count, bool is_inexact, const char *words)
{
	char text[40];
	(void) snprintf(text, sizeof(text), "%s %lld", words, (long long) count);
	begin_line(name, is_inexact ? -1 : count, is_inexact ? text : "not counted");
	(void) printf("\n");
}

static void line_age(const char *name, int64_t us)
{
	char seconds[32];
	(void) snprintf(seconds, sizeof(seconds), "%.1f", (double) us / 1e6);
	begin_line(name, -1, us >= 0 ? seconds : "none");
	(void) printf("%s\n", us >= 0 ? " s" : "");
}

void relmq__status_print_relay(const relmq__snapshot *s, const relmq__seen_relay *relay)
{
	begin_line(relay->owner.text, relay->shards, "?");
	(void) printf(" shards\n");
	print_report(relay->report, s->clock_us);

	const relmq__bottleneck_text ordering = relmq__ordering_say(s, relay);
	if (ordering.text[0] != '\0')
		relmq__cell_put(stdout, "    ", ordering.text, "\n");
}

static void print_outbox(const relmq__snapshot *s)
{
	(void) printf("outbox\n");
	for (int i = 0; i < RELMQ__OUTBOX_STATES; i++)
		line_inexact(relmq__outbox_states[i], s->counts.outbox[i],
		    i == RELMQ__SENT && s->counts.sent_is_estimated, "about");
	line("keys held by failed rows", s->counts.held_keys);
	line_age("oldest ready row", s->oldest_ready_us);

	(void) printf("relays\n");
	if (!s->relays.part.known) {
		begin_line("alive", -1, "not known");
		(void) printf(": %s\n", s->relays.part.why);
		return;
	}

	line("alive", (int64_t) s->relays.count);
	for (size_t i = 0; i < s->relays.count; i++)
		relmq__status_print_relay(s, &s->relays.items[i]);
	line("shards without a relay", s->relays.free_shards);
}

static void begin_queue(const relmq__broker_queue *q, int64_t ready)
{
	begin_line(q->name, ready, q->state == RELMQ__QUEUE_MISSING ? "missing" : "not known");
	if (ready >= 0)
		(void) printf(" ready");
}

static void end_with_process(const char *lead, const relmq__process_report *p)
{
	if (p != NULL) {
		(void) printf(", %sprocess %lld", lead, (long long) p->report.pid);
		relmq__cell_put(stdout, " on ", p->report.host, "");
	}
	(void) printf("\n");
}

static void print_partitions(const relmq__seen_queue *q, bool in_short)
{
	begin_queue(&q->work, q->ready);
	if (q->consumers > 0)
		(void) printf(", %lld consumer%s", (long long) q->consumers, q->consumers == 1 ? "" : "s");
	(void) printf(", %s", relmq__seen_layout(q).text);
	end_with_process("routed by ", q->router);

	for (unsigned i = 0; i < q->partition_count; i++) {
		const relmq__seen_partition *p = &q->partitions[i];
		if (!relmq__seen_partition_matters(q, i) || (in_short && p->queue.ready == 0 && p->queue.consumers > 0))
			continue;

		begin_queue(&p->queue, p->queue.ready);
		(void) fputs(p->queue.consumers == 0 ? ", no consumer" : "", stdout);
		end_with_process("", p->queue.consumers == 0 ? NULL : p->holder);
	}
}

static void print_broker_queue(const relmq__broker_queue *q, int64_t standing_by)
{
	begin_queue(q, q->ready);
	if (q->consumers > 0)
		(void) printf(", %lld consuming", (long long) q->consumers);
	if (standing_by > 0)
		(void) printf(", %lld standing by", (long long) standing_by);
	(void) printf("\n");
}

static void print_amount(relmq__amount a, const char *what)
{
	if (a.count > 0)
		(void) printf(", %s%lld %s", relmq__at_least(a), (long long) a.count, what);
}

static void begin_deferred(const char *name, const relmq__deferred_counts *l)
{
	const relmq__amount waiting = l->of[RELMQ__DEFERRED_WAITING];
	char number[40];

	(void) snprintf(number, sizeof(number), "%s%lld", relmq__at_least(waiting), (long long) waiting.count);
	begin_line(name, -1, l->part.known ? number : "not known");
	if (!l->part.known)
		return;

	(void) printf(" waiting");
	for (int i = RELMQ__DEFERRED_WAITING + 1; i < RELMQ__DEFERRED_STATES; i++)
		print_amount(l->of[i], relmq__deferred_state_words[i]);
	(void) fputs(l->estimated ? " (states estimated)" : "", stdout);
}

static void print_without_broker(const relmq__seen_queue *q)
{
	begin_deferred(q->name, &q->deferred);
	print_amount(relmq__seen_parked(q), "parked");
	if (q->consumers > 0)
		(void) printf(", %lld consumer%s", (long long) q->consumers, q->consumers == 1 ? "" : "s");
	(void) printf("%s\n", q->consumers == 0 ? ", no consumer" : "");
}

static void print_pause(const relmq__seen_queue *q)
{
	const relmq__hand_pause *pause = relmq__seen_pause(q);
	if (pause == NULL)
		return;

	(void) printf("    %s %s ago",
	    q->is_pausing ? "pausing, so handlers may still run; asked for" : "paused by hand",
	    relmq__age_of(pause->lasted_ms / 1000).text);
	relmq__cell_put(stdout, " by ", pause->who, pause->why[0] != '\0' ? ": " : "");
	relmq__cell_put(stdout, "", pause->why, "\n");
}

void relmq__status_print_queue(const relmq__snapshot *s, const relmq__seen_queue *q, bool in_short)
{
	if (relmq__without_broker(s)) {
		print_without_broker(q);
		print_pause(q);
		return;
	}

	if (relmq__seen_partitioned(q))
		print_partitions(q, in_short);
	else
		print_broker_queue(&q->work, q->consumers - q->work.consumers);

	print_pause(q);
	if (!in_short || q->parking.ready != 0)
		print_broker_queue(&q->parking, 0);

	if (q->progress.deferred.count > 0 || (s->tables.known && !q->deferred.part.known)) {
		begin_deferred("  in message_deferred", &q->deferred);
		(void) printf("\n");
	}

	const relmq__amount parked = relmq__seen_parked(q);
	if (parked.count > 0 || (s->tables.known && parked.count < 0)) {
		begin_line("  in message_parked", parked.count, "not known");
		(void) printf("%s%s\n", parked.cut ? " or more" : "", parked.count > 0 ? " parked" : "");
	}
}

static void print_queues(const relmq__snapshot *s)
{
	(void) printf("queues%s\n", relmq__without_broker(s) ? " (in the database, without a broker)" : "");
	if (s->queue_count == 0)
		(void) printf("  not checked: the configuration names none in consumer.queues or dlx.queues\n");

	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		relmq__status_print_queue(s, q, false);
}

void relmq__status_print_audit_of(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	relmq__cell_put(stdout, "  ", q->name, q->audit.service[0] != '\0' ? " at service " : "");
	relmq__cell_put(stdout, "", q->audit.service, ": ");
	relmq__cell_put(stdout, "", relmq__audit_say(s, q).text, "\n");
}

static void print_audit(const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	(void) printf("audit\n");
	for (size_t at = 0; (q = relmq__next_audited(s, &at)) != NULL;)
		relmq__status_print_audit_of(s, q);
}

void relmq__status_print_outcomes(const relmq__report_counts *c)
{
	static const relmq_histogram none;
	long long p99_ms = relmq__histogram_quantile_ms(&none, &c->latency, 0.99);

	(void) printf("%llu done, %llu retried, %llu parked", (unsigned long long) c->done,
	    (unsigned long long) c->retried, (unsigned long long) c->parked);
	if (c->once_per_drops > 0)
		(void) printf(", %llu dropped by once_per", (unsigned long long) c->once_per_drops);
	if (c->once_per_other_payloads > 0)
		(void) printf(" (%llu with another payload)", (unsigned long long) c->once_per_other_payloads);
	if (p99_ms >= 0)
		(void) printf(", 99%% within %lld ms", p99_ms);
	else if (c->latency.count > 0)
		(void) printf(", over 1%% later than a minute");

	(void) printf("\n");
}

static void print_hint(const char *lead, relmq__bottleneck_text hint)
{
	if (hint.text[0] != '\0')
		relmq__cell_put(stdout, lead, hint.text, "\n");
}

void relmq__status_print_consumers_of(const relmq__snapshot *s, const relmq__queue_report *q)
{
	char window[RELMQ__DURATION_SIZE];

	relmq__cell_put(stdout, "  ", q->queue, ": ");
	(void) printf("%zu reporting\n", q->live);

	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (!p->live || strcmp(p->queue, q->queue) != 0)
			continue;

		(void) printf("    process %lld", (long long) p->report.pid);
		const char *state = p->report.subscribed ? "\n" : ", not subscribed\n";
		relmq__cell_put(stdout, " on ", p->report.host,
		    p->report.wants.stopped_for_us != 0 ? ", stopped for the pause\n" : state);
		if (p->report.wants.note[0] != '\0')
			relmq__cell_put(stdout, "      ", p->report.wants.note, "\n");
	}

	print_hint("    bottleneck: ", relmq__bottleneck_say(s, q, ""));
	print_hint("    batches: ", relmq__batches_say(q));

	if (q->live > 0) {
		relmq__duration_text(s->settings->alerts.window_ms, window);
		(void) printf("    last %s: ", window);
		relmq__status_print_outcomes(&q->sum.recent);
	}
	(void) printf("    in all: ");
	relmq__status_print_outcomes(&q->sum.total);

	if (q->sum.failure.at_ms > 0) {
		int64_t age_ms = s->clock_us / 1000 - q->sum.failure.at_ms;
		(void) printf("    last failure, %s ago", relmq__age_of(age_ms / 1000).text);
		relmq__cell_put(stdout, ": ", q->sum.failure.msg_id, "");
		relmq__cell_put(stdout, " (", q->sum.failure.reason, ")\n");
	}
	print_hint("    order: ", relmq__keyless_say(s, q));
	print_hint("    ids: ", relmq__unused_id_from_say(s, q));
	print_hint("    sagas: ", relmq__unused_once_per_say(s, q));
}

static void print_consumers(const relmq__snapshot *s)
{
	(void) printf("consumers\n");
	if (!s->reports.known)
		relmq__cell_put(stdout, "  not known: ", s->reports.why, "\n");
	else if (s->consumers.queue_count == 0)
		(void) printf("  none has reported\n");
	for (size_t i = 0; s->reports.known && i < s->consumers.queue_count; i++)
		relmq__status_print_consumers_of(s, &s->consumers.queues[i]);
}

void relmq__status_print_saga(const relmq__seen_kind *kind)
{
	relmq__cell_put(stdout, "saga ", kind->name, "\n");
	for (relmq__saga_state state = RELMQ__SAGA_RUNNING; state <= RELMQ__SAGA_STUCK; state++)
		line(relmq__sagas_state_word(state), kind->counts[state]);
	line("done in the last hour", kind->counts[RELMQ__SAGA_DONE]);
	line("undone in the last hour", kind->counts[RELMQ__SAGA_UNDONE]);
}

void relmq__status_print_check(const relmq__seen_check *c)
{
	relmq__cell_put(stdout, "check ", c->settings->name, "\n");
	if (!c->part.known) {
		relmq__cell_put(stdout, "  not known: ", c->part.why, "\n");
		return;
	}
	if (c->failed)
		relmq__cell_put(stdout, "  the last run failed: ", c->error, "\n");
	if (!c->compared) {
		(void) printf("  no result yet\n");
		return;
	}

	(void) printf(
	    "  %s %s ago\n", c->differs ? "differed" : "no findings", relmq__age_of(c->age_us / 1'000'000).text);
	line("rows expected", c->expected_rows);
	line("rows found", c->found_rows);

	for (int kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
		if (c->keys[kind] > 0)
			line(relmq__seen_check_kinds[kind], c->keys[kind]);
	if (c->repaired > 0)
		line("repairs written", c->repaired);
}

static void print_fallbacks(const relmq__fallbacks *all)
{
	for (const relmq__fallback *f = all->items; f < all->items + all->count; f++) {
		relmq__cell_put(stdout, "    fallback ", f->name, ": ");
		relmq__cell_put(stdout, "", f->text, "");
		print_amount((relmq__amount){ .count = f->count - 1 }, "more of this kind");
		(void) printf("\n");
	}
}

void relmq__status_print_process(const relmq__seen_process *p)
{
	begin_line(p->role, -1, relmq__seen_version(p));
	if (p->pid > 0) {
		(void) printf(", process %lld", (long long) p->pid);
		relmq__cell_put(stdout, " on ", p->host, "");
	}
	print_amount((relmq__amount){ .count = p->log_dropped }, "log lines dropped");
	(void) printf("\n");
	print_fallbacks(&p->fallbacks);
}

void relmq__status_print_schema(const relmq__snapshot *s)
{
	if (s->schema.known && s->differences.additions >= 0 && s->differences.additions < relmq__additions.count) {
		(void) printf("schema (relmq migrate applies the additions)\n");
		line("additions missing", relmq__additions.count - s->differences.additions);
	}
}

static void print_versions(const relmq__snapshot *s)
{
	(void) printf("versions\n");
	begin_line("this program", -1, RELMQ_VERSION);
	(void) printf("\n");
	if (!s->processes.part.known)
		relmq__cell_put(stdout, "  there may be more: ", s->processes.part.why, "\n");

	for (size_t i = 0; i < s->processes.count; i++)
		relmq__status_print_process(&s->processes.items[i]);
	relmq__status_print_schema(s);
}

void relmq__status_print_state(const relmq__snapshot *s)
{
	if (!s->tables.known) {
		print_queues(s);
		return;
	}

	print_outbox(s);
	print_queues(s);
	print_consumers(s);
	if (s->settings->audit)
		print_audit(s);

	(void) printf("inbox\n");
	line_inexact("done", s->counts.inbox[0], s->counts.inbox_is_estimated, "about");
	line_inexact("processing", s->counts.inbox[1], s->counts.inbox_is_estimated, "at least");

	(void) printf("%s\n", s->uses_lists ? "message_deferred" : "deferred");
	line("messages", s->counts.deferred);
	line(s->uses_lists ? "lists" : "keys and retries", s->counts.deferred_keys);
	line_age("oldest", s->oldest_deferred_us);

	(void) printf(
	    "parked%s\n", relmq__without_broker(s) ? "" : ", in the table (relmq parked list has those at the broker)");
	line("waiting", s->counts.parked[0]);
	line("replaying", s->counts.parked[1]);

	for (size_t i = 0; s->sagas.part.known && i < s->sagas.count; i++)
		relmq__status_print_saga(&s->sagas.items[i]);
	for (size_t i = 0; i < s->check_count; i++)
		relmq__status_print_check(&s->checks[i]);
	print_versions(s);
}
