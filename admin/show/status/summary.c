/* admin/show/status/summary.c - the state in one line for each part, however many queues, relays or checks it has.
 *
 * Only what is known to be well is summed up. Anything else gets the lines that it has with --all, from text.c. */
#include <string.h>

#include <relmq/version.h>

#include "admin/messages/outbox/outbox.h"
#include "admin/show/status/print.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "outbox/status.h"

static void begin_part(const char *name)
{
	(void) printf("%-10s ", name);
}

static const char *plural(size_t count)
{
	return count == 1 ? "" : "s";
}

/* Continues a list, unless the count is 0. */
static void print_count(int64_t count, const char *what)
{
	if (count > 0)
		(void) printf(", %lld %s", (long long) count, what);
	else if (count < 0)
		(void) printf(", %s not counted", what);
}

/* --- outbox and relays ----------------------------------------------------------------------- */

static void print_outbox(const relmq__snapshot *s)
{
	const int64_t *rows = s->counts.outbox;

	begin_part("outbox");
	if (rows[RELMQ__PENDING] >= 0)
		(void) printf("%lld pending", (long long) rows[RELMQ__PENDING]);
	else
		(void) printf("pending not counted");

	for (int i = 0; i < RELMQ__OUTBOX_STATES; i++)
		if (i != RELMQ__PENDING && i != RELMQ__SENT)
			print_count(rows[i], relmq__outbox_states[i]);
	print_count(s->counts.held_keys, s->counts.held_keys == 1 ? "key held" : "keys held");

	if (s->oldest_ready_us >= 0)
		(void) printf("; the oldest ready row has waited %.1f s", (double) s->oldest_ready_us / 1e6);
	(void) printf("\n");
}

static bool is_relay_well(const relmq__snapshot *s, const relmq__seen_relay *relay)
{
	const json_t *doorbell = json_object_get(relay->report, "doorbell");

	return relmq__seen_relay_number(relay, "stats", "broker_up") == 1 &&
	    relmq__seen_relay_number(relay, "stats", "blocked") <= 0 &&
	    relmq__seen_relay_number(relay, "stats", "overtaken") <= 0 &&
	    (doorbell == NULL || json_integer_value(doorbell) != 0) &&
	    json_object_size(json_object_get(relay->report, "dropped")) == 0 &&
	    json_array_size(json_object_get(relay->report, "breakers")) == 0 &&
	    relmq__ordering_say(s, relay).text[0] == '\0';
}

static void print_relays(const relmq__snapshot *s)
{
	begin_part("relays");
	if (!s->relays.part.known) {
		relmq__cell_put(stdout, "not known: ", s->relays.part.why, "\n");
		return;
	}

	(void) printf("%zu alive", s->relays.count);
	print_count(
	    s->relays.free_shards, s->relays.free_shards == 1 ? "shard without a relay" : "shards without a relay");
	(void) printf("\n");

	for (const relmq__seen_relay *r = s->relays.items; r < s->relays.items + s->relays.count; r++)
		if (!is_relay_well(s, r))
			relmq__status_print_relay(s, r);
}

/* --- queues and consumers -------------------------------------------------------------------- */

/* Messages that are due or running are ordinary work. A count that is not known is negative, and fails the tests. */
static bool is_queue_well(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	if (q->consumers <= 0 || relmq__seen_parked(q).count != 0 || relmq__seen_pause(q) != NULL)
		return false;
	if (relmq__seen_due(s, q) < 0 || relmq__seen_delayed(q).count != 0)
		return false;
	if (relmq__without_broker(s))
		return true;

	for (unsigned i = 0; i < q->partition_count; i++)
		if (relmq__seen_partition_matters(q, i) && q->partitions[i].queue.consumers <= 0)
			return false;
	return q->parking.ready == 0 && !relmq__layout_resizes(&q->layout);
}

/* Ends a sentence with the work of the queues that are well. */
static void print_work(const relmq__snapshot *s)
{
	const relmq__seen_queue *busiest = NULL;
	int64_t sum = 0, most = 0;
	bool is_cut = false;

	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		const int64_t due = is_queue_well(s, q) ? relmq__seen_due(s, q) : 0;
		sum += due;
		is_cut = is_cut || (due > 0 && q->deferred.of[RELMQ__DEFERRED_WAITING].cut);
		if (due > most) {
			most = due;
			busiest = q;
		}
	}

	if (busiest == NULL) {
		(void) printf(", and nothing waits or is parked");
		return;
	}

	(void) printf("; %s%lld %s", is_cut ? "at least " : "", (long long) sum,
	    sum == 1 ? "message waits or runs" : "messages wait or run");
	if (s->queue_count > 1)
		relmq__cell_put(stdout, most == sum ? " in " : ", most in ", busiest->name, "");
}

static void print_queues(const relmq__snapshot *s)
{
	size_t well = 0;
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		well += is_queue_well(s, q);

	begin_part("queues");
	if (s->queue_count == 0)
		(void) printf("not checked: the configuration names none in consumer.queues or dlx.queues");
	else if (well == 1 && s->queue_count == 1)
		relmq__cell_put(stdout, "", s->queues[0].name, " has a consumer");
	else if (well == s->queue_count)
		(void) printf("all %zu have a consumer", well);
	else if (well > 0)
		(void) printf("%zu of %zu have a consumer", well, s->queue_count);
	else
		(void) printf("%zu", s->queue_count);

	if (well > 0)
		print_work(s);
	(void) printf("%s\n", well > 0 && well < s->queue_count ? "; but:" : "");

	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (!is_queue_well(s, q))
			relmq__status_print_queue(s, q, true);
}

static bool has_failed_messages(const relmq__snapshot *s, const char *queue)
{
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (strcmp(q->name, queue) == 0)
			return relmq__seen_delayed(q).count > 0 || q->parked.count > 0 || q->parking.ready > 0;
	return false;
}

/* A retry that has since succeeded is no trouble, and neither is a duplicate. */
static bool are_consumers_well(const relmq__snapshot *s, const relmq__queue_report *q)
{
	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (p->live && strcmp(p->queue, q->queue) == 0 && p->report.wants.note[0] != '\0')
			return false;
	}

	return !(q->sum.failure.at_ms > 0 && has_failed_messages(s, q->queue)) &&
	    relmq__unused_id_from_say(s, q).text[0] == '\0' && relmq__unused_once_per_say(s, q).text[0] == '\0';
}

static bool has_keyless_messages(const relmq__snapshot *s, const relmq__queue_report *q)
{
	return relmq__keyless_say(s, q).text[0] != '\0';
}

static bool could_be_faster(const relmq__snapshot *s, const relmq__queue_report *q)
{
	return relmq__bottleneck_say(s, q, "").text[0] != '\0' || relmq__batches_say(q).text[0] != '\0';
}

typedef struct hinted { /* the queues to which a hint applies */
	size_t count;
	const relmq__queue_report *first;
} hinted;

static hinted find_hinted(
    const relmq__snapshot *s, bool (*applies)(const relmq__snapshot *, const relmq__queue_report *))
{
	hinted found = {};
	for (size_t i = 0; i < s->consumers.queue_count; i++) {
		if (!applies(s, &s->consumers.queues[i]))
			continue;
		if (found.count++ == 0)
			found.first = &s->consumers.queues[i];
	}
	return found;
}

/* One line for a hint that is usual in a healthy system, where a sentence for each queue would fill the screen. */
static void print_hint(const char *part, const char *lead, hinted queues)
{
	if (queues.count == 0)
		return;

	begin_part(part);
	relmq__cell_put(stdout, lead, queues.first->queue, "");
	if (queues.count > 1)
		(void) printf(" and %zu more queue%s", queues.count - 1, plural(queues.count - 1));
	(void) printf("; --all says why\n");
}

static void print_consumers(const relmq__snapshot *s)
{
	const relmq__reports *all = &s->consumers;
	relmq__report_counts recent = { 0 };
	char window[RELMQ__DURATION_SIZE];
	size_t live = 0;

	begin_part("consumers");
	if (!s->reports.known) {
		relmq__cell_put(stdout, "not known: ", s->reports.why, "\n");
		return;
	}

	for (const relmq__queue_report *q = all->queues; q < all->queues + all->queue_count; q++) {
		relmq__report_counts_add(&recent, &q->sum.recent);
		live += q->live;
	}

	if (live > 0) {
		relmq__duration_text(s->settings->alerts.window_ms, window);
		(void) printf("last %s: ", window);
		relmq__status_print_outcomes(&recent);
	} else {
		(void) printf("none reports\n");
	}

	const hinted slow = find_hinted(s, could_be_faster);
	for (const relmq__queue_report *q = all->queues; q < all->queues + all->queue_count; q++)
		if (!are_consumers_well(s, q) || (slow.count == 1 && q == slow.first))
			relmq__status_print_consumers_of(s, q);

	if (slow.count > 1)
		print_hint("speed", "a bottleneck slows ", slow);
	print_hint("order", "messages can change places in ", find_hinted(s, has_keyless_messages));
}

/* These counts include the queues that the configuration does not name. */
static void print_tables(const relmq__counts *counts)
{
	if (counts->deferred == 0 && counts->parked[0] == 0 && counts->parked[1] == 0)
		return;

	begin_part("database");
	(void) printf("of all queues");
	print_count(counts->deferred, "in message_deferred");
	print_count(counts->parked[0], "in message_parked");
	print_count(counts->parked[1], "being replayed");
	(void) printf("\n");
}

/* --- audit, services, sagas, checks and versions --------------------------------------------- */

static bool is_accounted_for(const relmq__seen_audit *a)
{
	return a->part.known && a->until_us != 0 && a->missing <= 0 && a->unjudged <= 0;
}

static void print_audit(const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	size_t count = 0, well = 0, never = 0;
	int64_t until_us = s->clock_us;

	for (size_t at = 0; (q = relmq__next_audited(s, &at)) != NULL; count++) {
		never += q->audit.until_us == 0 && strcmp(q->audit.part.why, RELMQ__NO_AUDIT_RUNS) == 0;
		if (!is_accounted_for(&q->audit))
			continue;
		well++;
		until_us = relmq__min(until_us, q->audit.until_us);
	}

	begin_part("audit");
	if (count > 0 && never == count) {
		(void) printf("not known: no audit runs\n");
		return;
	}

	(void) printf("all accounted for in %zu of %zu queue%s", well, count, plural(count));
	if (well > 0)
		(void) printf(", up to %s ago", relmq__age_of((s->clock_us - until_us) / 1'000'000).text);
	(void) printf("\n");

	for (size_t at = 0; (q = relmq__next_audited(s, &at)) != NULL;)
		if (!is_accounted_for(&q->audit))
			relmq__status_print_audit_of(s, q);
}

/* A service that does not answer is a problem, which names it. */
static void print_services(const relmq__snapshot *s)
{
	size_t asked = 0, answering = 0;
	for (size_t i = 0; i < s->settings->service_count; i++) {
		asked += s->services[i].answers != RELMQ__SERVICE_UNASKED;
		answering += s->services[i].answers == RELMQ__SERVICE_ANSWERS;
	}
	if (asked == 0)
		return;

	begin_part("services");
	(void) printf("%zu of %zu answer%s\n", answering, asked, answering == 1 ? "s" : "");
}

static bool is_saga_well(const relmq__seen_kind *kind)
{
	for (relmq__saga_state state = RELMQ__SAGA_RUNNING; state <= RELMQ__SAGA_UNDONE; state++)
		if (kind->counts[state] < 0)
			return false;
	return kind->counts[RELMQ__SAGA_STUCK] == 0 && kind->overdue == 0;
}

static void print_sagas(const relmq__seen_kinds *kinds)
{
	int64_t sums[RELMQ__SAGA_UNDONE + 1] = { 0 };
	size_t well = 0;
	if (!kinds->part.known)
		return; /* the findings say so */

	for (const relmq__seen_kind *kind = kinds->items; kind < kinds->items + kinds->count; kind++) {
		if (!is_saga_well(kind))
			continue;
		well++;
		for (relmq__saga_state state = RELMQ__SAGA_RUNNING; state <= RELMQ__SAGA_UNDONE; state++)
			sums[state] += kind->counts[state];
	}

	if (well > 0) {
		begin_part("sagas");
		(void) printf("%zu kind%s with none stuck: %lld running", well, plural(well),
		    (long long) sums[RELMQ__SAGA_RUNNING]);
		print_count(sums[RELMQ__SAGA_UNDOING], "undoing");
		(void) printf("; last hour: %lld done", (long long) sums[RELMQ__SAGA_DONE]);
		print_count(sums[RELMQ__SAGA_UNDONE], "undone");
		(void) printf("\n");
	}

	for (const relmq__seen_kind *kind = kinds->items; kind < kinds->items + kinds->count; kind++)
		if (!is_saga_well(kind))
			relmq__status_print_saga(kind);
}

static bool is_check_well(const relmq__seen_check *c)
{
	return c->part.known && c->compared && !c->failed && !c->differs && !c->late && !c->shrunk;
}

static void print_checks(const relmq__snapshot *s)
{
	size_t well = 0;
	int64_t age_us = 0;
	for (const relmq__seen_check *c = s->checks; c < s->checks + s->check_count; c++) {
		if (!is_check_well(c))
			continue;
		well++;
		age_us = relmq__max(age_us, c->age_us);
	}

	if (well > 0) {
		begin_part("checks");
		(void) printf("no findings in %zu of %zu; the oldest result is %s old\n", well, s->check_count,
		    relmq__age_of(age_us / 1'000'000).text);
	}

	for (const relmq__seen_check *c = s->checks; c < s->checks + s->check_count; c++)
		if (!is_check_well(c))
			relmq__status_print_check(c);
}

static bool is_process_well(const relmq__seen_process *p)
{
	return strcmp(p->version, RELMQ_VERSION) == 0 && p->log_dropped <= 0 && p->fallbacks.count == 0;
}

static void print_versions(const relmq__snapshot *s)
{
	const relmq__seen_process *first = s->processes.items;
	size_t well = 0;
	for (size_t i = 0; i < s->processes.count; i++)
		well += is_process_well(&first[i]);

	begin_part("versions");
	(void) printf("this program is " RELMQ_VERSION);
	if (well == s->processes.count && well > 0)
		(void) printf(", and so is each that runs");
	(void) printf("\n");
	if (!s->processes.part.known)
		relmq__cell_put(stdout, "  there may be more: ", s->processes.part.why, "\n");

	for (size_t i = 0; i < s->processes.count; i++)
		if (!is_process_well(&first[i]))
			relmq__status_print_process(&first[i]);
	relmq__status_print_schema(s);
}

void relmq__status_print_summary(const relmq__snapshot *s)
{
	if (!s->tables.known) {
		print_queues(s);
		return;
	}

	print_outbox(s);
	print_relays(s);
	print_queues(s);
	print_consumers(s);
	print_tables(&s->counts);
	if (s->settings->audit)
		print_audit(s);
	print_services(s);
	print_sagas(&s->sagas);
	print_checks(s);
	print_versions(s);
	(void) printf("--all shows every figure\n");
}
