/* admin/show/serve/metrics.c - writes each family of metrics. A test compares the names with monitoring/README.md. */
#include <stdio.h>
#include <string.h>

#include <relmq/version.h>

#include "admin/messages/outbox/outbox.h"
#include "admin/show/serve/routes.h"
#include "base/utf8.h"

/* --- the format --------------------------------------------------------------------- */

typedef struct writer {
	relmq__buf *out;
	const char *name; /* of the metric whose samples follow, without "relmq_" */
} writer;

/* A list of labels: name, value, name, value, and so on. */
#define LABELS(...) ((const char *const[]){ __VA_ARGS__, NULL })

static void family(writer *w, const char *name, const char *type, const char *help)
{
	w->name = name;
	relmq__buf_addf(w->out, "# HELP relmq_%s %s\n# TYPE relmq_%s %s\n", name, help, name, type);
}

/* Escapes a label's value. One byte that is not UTF-8 would make Prometheus refuse the whole answer. */
static void add_label_value(relmq__buf *out, const char *text)
{
	for (const char *end = text + strlen(text); text < end;) {
		size_t width = relmq__utf8_width(text, (size_t) (end - text));
		if (width == 0)
			relmq__buf_addf(out, "\\\\x%02x", (unsigned char) *text);
		else if (strchr("\\\"\n", *text) != NULL)
			relmq__buf_addf(out, "\\%c", *text == '\n' ? 'n' : *text);
		else
			relmq__buf_add(out, text, width);
		text += width > 0 ? width : 1;
	}
}

static void add_series(const writer *w, const char *const *labels)
{
	relmq__buf_addf(w->out, "relmq_%s", w->name);
	for (size_t i = 0; labels != NULL && labels[i] != NULL; i += 2) {
		relmq__buf_addf(w->out, "%c%s=\"", i == 0 ? '{' : ',', labels[i]);
		add_label_value(w->out, labels[i + 1]);
		relmq__buf_adds(w->out, labels[i + 2] != NULL ? "\"" : "\"}");
	}
}

/* Writes one sample. A negative value means "not known", and is left out. */
static void sample(const writer *w, const char *const *labels, int64_t value)
{
	if (value < 0)
		return;
	add_series(w, labels);
	relmq__buf_addf(w->out, " %lld\n", (long long) value);
}

static void sample_seconds(const writer *w, const char *const *labels, int64_t us)
{
	if (us < 0)
		return;
	add_series(w, labels);
	relmq__buf_addf(w->out, " %lld.%06lld\n", (long long) us / 1'000'000, (long long) us % 1'000'000);
}

static void sample_answer(const writer *w, const char *const *labels, relmq__rule_answer answer)
{
	if (answer != RELMQ__NOT_KNOWN)
		sample(w, labels, answer == RELMQ__YES);
}

/* --- the metrics -------------------------------------------------------------------- */

static void add_inspection(writer *w, const relmq__view *view)
{
	family(w, "build_info", "gauge", "Always 1; the label is the version of relmq serve.");
	sample(w, LABELS("version", relmq_version()), 1);

	family(w, "inspection_timestamp_seconds", "gauge", "When these values were read.");
	sample_seconds(w, NULL, view->snapshot->clock_us);
	family(w, "inspection_duration_seconds", "gauge", "How long reading these values took.");
	sample_seconds(w, NULL, view->took_us);

	family(w, "database_up", "gauge", "1 if the database accepted a connection.");
	sample(w, NULL, view->snapshot->database.known);
	family(w, "broker_up", "gauge", "1 if the broker accepted a connection.");
	sample(w, NULL, relmq__without_broker(view->snapshot) ? -1 : view->snapshot->broker.known);

	family(w, "standstill", "gauge", "1 if a problem keeps messages from moving.");
	sample_answer(w, NULL, relmq__figures_standstill(view));
}

static void add_processes(writer *w, const relmq__snapshot *s)
{
	const relmq__seen_process *p = s->processes.items;
	family(w, "processes", "gauge", "Live relays, consumers and instances of relmq serve, by their version.");
	for (size_t i = 0, count; (count = relmq__seen_alike(s, i)) > 0; i += count)
		sample(w, LABELS("role", p[i].role, "version", relmq__seen_version(&p[i])), (int64_t) count);

	family(w, "log_dropped_lines", "gauge",
	    "Log lines that the live processes of a role have dropped since their start.");
	int64_t dropped = 0;
	for (size_t i = 0; i < s->processes.count; i++) {
		dropped += p[i].log_dropped;
		if (i + 1 < s->processes.count && strcmp(p[i].role, p[i + 1].role) == 0)
			continue;
		sample(w, LABELS("role", p[i].role), dropped);
		dropped = 0;
	}
}

static void add_problems(writer *w, const relmq__findings *findings)
{
	family(w, "problem", "gauge", "1 if the problem exists, 0 if not.");
	for (size_t i = 0; i < findings->count; i++) {
		const relmq__finding *f = &findings->items[i];
		if (f->hidden_by == NULL)
			sample_answer(w, LABELS("problem", f->name, "subject", f->subject), f->answer);
	}

	family(w, "problem_unknown", "gauge", "1 if the problem could not be checked, or its cause hides it.");
	for (size_t i = 0; i < findings->count; i++) {
		const relmq__finding *f = &findings->items[i];
		if (f->hidden_by != NULL || f->answer == RELMQ__NOT_KNOWN)
			sample(w, LABELS("problem", f->name, "subject", f->subject), 1);
	}
}

static int64_t of_held_keys(const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	int64_t sum = s->tables.known ? 0 : -1;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		sum = relmq__figures_add(sum, relmq__seen_delayed(q).count);
	return sum;
}

static void add_tables(writer *w, const relmq__snapshot *s)
{
	family(w, "outbox_rows", "gauge", "Rows of the outbox. Over about 20000 sent rows may be estimated.");
	for (size_t i = 0; i < RELMQ__OUTBOX_STATES; i++)
		sample(w, LABELS("state", relmq__outbox_states[i]), s->counts.outbox[i]);

	family(w, "outbox_rows_estimated", "gauge", "1 if relmq_outbox_rows is an estimate for this state.");
	if (s->counts.outbox[RELMQ__SENT] >= 0)
		sample(w, LABELS("state", relmq__outbox_states[RELMQ__SENT]), s->counts.sent_is_estimated);

	family(
	    w, "outbox_oldest_ready_age_seconds", "gauge", "How long the oldest ready row has waited; 0 without one.");
	sample_seconds(w, NULL, relmq__figures_of_outbox(s).latency_ms * 1000);

	family(w, "deferred_messages", "gauge", "Messages that wait in the database for a retry, or behind their key.");
	sample(w, NULL, s->uses_lists ? of_held_keys(s) : s->counts.deferred);
}

/* A relay has a new name after each start, so the counters of one name never fall. */
static void add_relays(writer *w, const relmq__seen_relays *relays)
{
	static const struct {
		const char *name, *type, *help;
		const char *parts[5]; /* members of the report, which are added up */
	} metrics[] = {
		{ "relay_confirmed_total", "counter", "Rows that the broker confirmed.", { "confirmed" } },
		{ "relay_refused_total", "counter", "Attempts to send a row that were refused.",
		    { "refused_nack", "refused_returned", "refused_channel", "refused_local" } },
		{ "relay_overtaken_total", "counter", "Rows that a later row of their key passed.", { "overtaken" } },
		{ "relay_in_flight_messages", "gauge", "Rows that are sent and not yet confirmed.", { "in_flight" } },
		{ "relay_paused_destinations", "gauge", "Destinations that a circuit breaker holds.",
		    { "breakers_open" } },
	};

	family(w, "relays", "gauge", "Live relays.");
	sample(w, NULL, relays->part.known ? (int64_t) relays->count : -1);

	for (size_t m = 0; m < sizeof(metrics) / sizeof(metrics[0]); m++) {
		family(w, metrics[m].name, metrics[m].type, metrics[m].help);
		for (size_t i = 0; relays->part.known && i < relays->count; i++) {
			int64_t sum = 0;
			for (const char *const *part = metrics[m].parts; *part != NULL; part++)
				sum = relmq__figures_add(
				    sum, relmq__seen_relay_number(&relays->items[i], "stats", *part));
			sample(w, LABELS("relay", relays->items[i].owner.text), sum);
		}
	}
}

static void add_queues(writer *w, const relmq__snapshot *s)
{
	const relmq__seen_queue *q = s->queues;
	family(w, "queue_consumers", "gauge", "Consumers of the work queue, with those that stand by.");
	for (size_t i = 0; i < s->queue_count; i++)
		sample(w, LABELS("queue", q[i].name), q[i].consumers);

	family(w, "queue_ready_messages", "gauge", "Messages that wait in the work queue and its partitions.");
	for (size_t i = 0; i < s->queue_count; i++)
		sample(w, LABELS("queue", q[i].name), q[i].ready);

	family(w, "queue_paused_by_hand", "gauge", "1 if an operator has paused the queue.");
	for (size_t i = 0; i < s->queue_count && s->all_queues.known; i++)
		sample(w, LABELS("queue", q[i].name), relmq__seen_pause(&q[i]) != NULL);

	family(w, "queue_retrying_messages", "gauge", "Messages that wait for the delay before their retry.");
	for (size_t i = 0; i < s->queue_count; i++)
		sample(w, LABELS("queue", q[i].name),
		    q[i].deferred.part.known ? q[i].deferred.of[RELMQ__DEFERRED_RETRYING].count : RELMQ__UNCOUNTED);

	family(w, "queue_delayed_messages", "gauge",
	    "Messages that wait for a retry, for their service, or behind a held key.");
	for (size_t i = 0; i < s->queue_count; i++)
		sample(w, LABELS("queue", q[i].name), relmq__seen_delayed(&q[i]).count);

	family(w, "queue_parked_messages", "gauge", "Messages in the parking queue, and up to 1000 in message_parked.");
	for (size_t i = 0; i < s->queue_count; i++)
		sample(w, LABELS("queue", q[i].name), relmq__figures_of_queue(s, &q[i]).parked);
}

/* The sum is for an autoscaler of relmq-consumer, so it leaves out the queues that another program consumes. */
static void add_due(writer *w, const relmq__snapshot *s)
{
	int64_t sum = 0;
	family(w, "queue_due_messages", "gauge", "Messages that need a consumer now, in the broker and the database.");
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		int64_t due = relmq__seen_due(s, q);
		sample(w, LABELS("queue", q->name), due);
		if (q->consumer != NULL && q->consumer->handler.kind != RELMQ__HANDLER_EMBEDDED)
			sum = relmq__figures_add(sum, due);
	}

	family(w, "due_messages", "gauge", "The due messages of all queues that relmq-consumer takes.");
	sample(w, NULL, sum);
}

static void add_states(const writer *w, const relmq__snapshot *s)
{
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		for (int i = 0; q->deferred.part.known && i < RELMQ__DEFERRED_STATES; i++)
			sample(w, LABELS("queue", q->name, "state", relmq__deferred_state_names[i]),
			    q->deferred.of[i].count);
}

static void add_deferred(writer *w, const relmq__snapshot *s)
{
	family(w, "queue_deferred_messages", "gauge", "Messages in message_deferred.");
	add_states(w, s);
	family(w, "queue_list_messages", "gauge",
	    "Messages in message_deferred without a broker, or left from that time.");
	if (s->uses_lists)
		add_states(w, s);
}

static void add_partitions(writer *w, const relmq__snapshot *s)
{
	const relmq__seen_queue *end = s->queues + s->queue_count;
	family(w, "queue_partitions", "gauge", "Partitions in use; 1: the work queue is consumed directly.");
	for (const relmq__seen_queue *q = s->queues; q < end && s->layouts.known; q++)
		sample(w, LABELS("queue", q->name), q->layout.count);

	family(w, "partition_ready_messages", "gauge", "Messages that wait in one partition.");
	for (const relmq__seen_queue *q = s->queues; q < end; q++) {
		for (unsigned i = 0; i < q->partition_count; i++) {
			char number[12];
			(void) snprintf(number, sizeof(number), "%u", i);
			sample(w, LABELS("queue", q->name, "partition", number), q->partitions[i].queue.ready);
		}
	}
}

static void add_audit(writer *w, const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	family(w, "audit_missing_messages", "gauge", "Sent messages that have not arrived at the queue's consumers.");
	for (size_t at = 0; (q = relmq__next_audited(s, &at)) != NULL;)
		sample(w, LABELS("queue", q->name), q->audit.missing);

	family(
	    w, "audit_timestamp_seconds", "gauge", "What was sent before this time has arrived, or counts as missing.");
	for (size_t at = 0; (q = relmq__next_audited(s, &at)) != NULL;)
		if (q->audit.until_us > 0)
			sample_seconds(w, LABELS("queue", q->name), q->audit.until_us);
}

static void add_outcomes(const writer *w, const char *queue, const relmq__report_counts *total)
{
	sample(w, LABELS("queue", queue, "outcome", "done"), (int64_t) total->done);
	sample(w, LABELS("queue", queue, "outcome", "retried"), (int64_t) total->retried);
	sample(w, LABELS("queue", queue, "outcome", "parked"), (int64_t) total->parked);
	sample(w, LABELS("queue", queue, "outcome", "duplicate"), (int64_t) total->duplicates);
}

/* A queue gets these series with its first such message, so a queue without once_per has none. */
static void add_once_per_drops(const writer *w, const char *queue, const relmq__report_counts *total)
{
	int64_t others = (int64_t) total->once_per_other_payloads;
	if (total->once_per_drops == 0)
		return;

	sample(w, LABELS("queue", queue, "payload", "same"), (int64_t) total->once_per_drops - others);
	sample(w, LABELS("queue", queue, "payload", "other"), others);
}

static void add_latency(writer *w, const char *queue, const relmq_histogram *h)
{
#define X(ms) ms,
	static const int bounds_ms[] = { RELMQ_LATENCY_BOUNDS_MS(X) };
#undef X
	uint64_t count = 0;

	w->name = "latency_seconds_bucket";
	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++) {
		char bound[16] = "+Inf";
		if (i < RELMQ_LATENCY_BUCKETS - 1)
			(void) snprintf(bound, sizeof(bound), "%g", bounds_ms[i] / 1000.0);
		count += h->buckets[i];
		sample(w, LABELS("queue", queue, "le", bound), (int64_t) count);
	}

	w->name = "latency_seconds_sum";
	sample_seconds(w, LABELS("queue", queue), (int64_t) h->sum_us);
	w->name = "latency_seconds_count";
	sample(w, LABELS("queue", queue), (int64_t) count);
}

static void add_bottleneck(const writer *w, const relmq__queue_report *q)
{
	const relmq__report_bottleneck *b = &q->sum.bottleneck;
	for (relmq__cause cause = RELMQ__CAUSE_WORKERS; cause <= RELMQ__CAUSE_REFUSAL; cause++)
		sample(w, LABELS("queue", q->queue, "cause", relmq__cause_names[cause]), b->cause == cause);
}

static void add_consumers(writer *w, const relmq__snapshot *s)
{
	const relmq__seen_queue *q = s->queues;
	family(w, "consumed_messages_total", "counter", "Deliveries by their outcome, also of ended consumers.");
	for (size_t i = 0; i < s->queue_count; i++)
		if (q[i].report != NULL)
			add_outcomes(w, q[i].name, &q[i].report->sum.total);

	family(w, "once_per_dropped_messages_total", "counter", "Duplicates whose step another message had done.");
	for (size_t i = 0; i < s->queue_count; i++)
		if (q[i].report != NULL)
			add_once_per_drops(w, q[i].name, &q[i].report->sum.total);

	family(w, "queue_bottleneck", "gauge", "1 if this cause holds the queue back, 0 if not.");
	for (size_t i = 0; s->reports.known && i < s->queue_count; i++)
		if (q[i].report != NULL && q[i].report->live > 0)
			add_bottleneck(w, q[i].report);

	family(w, "latency_seconds", "histogram", "Time from commit to effect, of first attempts.");
	for (size_t i = 0; i < s->queue_count; i++)
		if (q[i].report != NULL)
			add_latency(w, q[i].name, &q[i].report->sum.total.latency);
}

static void add_saga_states(
    const writer *w, const relmq__seen_kinds *kinds, relmq__saga_state first, relmq__saga_state last)
{
	for (size_t i = 0; i < kinds->count; i++)
		for (relmq__saga_state state = first; state <= last; state++)
			sample(w, LABELS("saga", kinds->items[i].name, "state", relmq__sagas_state_word(state)),
			    kinds->items[i].counts[state]);
}

static void add_sagas(writer *w, const relmq__seen_kinds *kinds)
{
	family(w, "sagas_open", "gauge", "Sagas that have not ended.");
	add_saga_states(w, kinds, RELMQ__SAGA_RUNNING, RELMQ__SAGA_STUCK);

	family(w, "sagas_recently_ended", "gauge", "Sagas that ended in the last hour.");
	add_saga_states(w, kinds, RELMQ__SAGA_DONE, RELMQ__SAGA_UNDONE);

	family(w, "sagas_overdue", "gauge", "Open sagas whose time-out is over a minute late, up to 1000.");
	for (size_t i = 0; kinds->part.known && i < kinds->count; i++)
		if (kinds->items[i].overdue > 0 || !kinds->capped)
			sample(w, LABELS("saga", kinds->items[i].name), kinds->items[i].overdue);
}

static void add_check_counts(writer *w, const relmq__seen_check *c, size_t count)
{
	family(w, "check_findings", "gauge", "Keys at which the sides differ, in the newest result.");
	for (size_t i = 0; i < count; i++)
		for (int kind = 0; kind < RELMQ__CHECK_MOVING; kind++)
			sample(w, LABELS("check", c[i].settings->name, "kind", relmq__seen_check_kinds[kind]),
			    c[i].keys[kind]);

	family(w, "check_moving_keys", "gauge", "Keys that differed only for a while during the newest run.");
	for (size_t i = 0; i < count; i++)
		sample(w, LABELS("check", c[i].settings->name), c[i].keys[RELMQ__CHECK_MOVING]);

	family(w, "check_rows", "gauge", "Rows of each side, in the newest result.");
	for (size_t i = 0; i < count; i++) {
		sample(w, LABELS("check", c[i].settings->name, "side", "expected"), c[i].expected_rows);
		sample(w, LABELS("check", c[i].settings->name, "side", "found"), c[i].found_rows);
	}

	family(w, "check_repairs", "gauge", "Repairs that the run of the newest result wrote.");
	for (size_t i = 0; i < count; i++)
		sample(w, LABELS("check", c[i].settings->name), c[i].repaired);
}

static void add_check_runs(writer *w, const relmq__seen_check *c, size_t count)
{
	family(w, "check_duration_seconds", "gauge", "How long the run of the newest result took.");
	for (size_t i = 0; i < count; i++)
		sample_seconds(w, LABELS("check", c[i].settings->name), c[i].took_us);

	family(w, "check_result_timestamp_seconds", "gauge", "When the run of the newest result ended.");
	for (size_t i = 0; i < count; i++)
		sample_seconds(w, LABELS("check", c[i].settings->name), c[i].ended_us);

	family(w, "check_failed", "gauge", "1 if the last run ended with an error.");
	for (size_t i = 0; i < count; i++)
		if (c[i].compared || c[i].failed)
			sample(w, LABELS("check", c[i].settings->name), c[i].failed);
}

void relmq__metrics_render(const relmq__view *view, relmq__buf *out)
{
	writer w = { .out = out };
	add_inspection(&w, view);
	add_processes(&w, view->snapshot);
	add_problems(&w, view->findings);
	add_tables(&w, view->snapshot);
	add_relays(&w, &view->snapshot->relays);
	add_queues(&w, view->snapshot);
	add_due(&w, view->snapshot);
	add_deferred(&w, view->snapshot);
	add_partitions(&w, view->snapshot);
	add_consumers(&w, view->snapshot);
	add_audit(&w, view->snapshot);
	add_sagas(&w, &view->snapshot->sagas);
	add_check_counts(&w, view->snapshot->checks, view->snapshot->check_count);
	add_check_runs(&w, view->snapshot->checks, view->snapshot->check_count);
}
