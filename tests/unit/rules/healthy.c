/* rules/healthy.c - builds the facts by hand, in the form that an inspection gives them. */
#include "support/env/testsettings.h"

#include <stdarg.h>

#include "records/queues/ladder_names.h"
#include "unit/rules/healthy.h"

facts the;
relmq__snapshot *const s = &the.snapshot;
relmq__alerts_settings *const limits = &the.settings.alerts;
relmq__seen_queue *const q = &the.orders;
relmq__process_report *const p = &the.processes[0];
relmq__report *const r = &the.processes[0].report;
relmq__process_report *const second = &the.processes[1];

static const relmq__known known = { .known = true };
static const char healthy_relay[] = "{\"stats\":{\"broker_up\":1,\"blocked\":0,\"breakers_open\":0},"
                                    "\"breakers\":[],\"locked\":{\"rows\":0}}";

/* --- the healthy installation ------------------------------------------------------- */

static void configure(void)
{
	static relmq__settings loaded;
	if (loaded.consumer.queue_count == 0) {
		relmq__error err = {};
		relmq_code code =
		    load("{\"mysql\":{\"database\":\"shop\"},\"rabbitmq\":{\"management_url\":\"http://127.0.0.1:1\"},"
		         "\"consumer\":{\"queues\":[{\"queue\":\"orders\"," SQL "}]}}",
		        &loaded, &err);
		scratch_remove();
		cr_assert_eq(code, RELMQ_OK, "%s", err.text);
	}
	the.settings = loaded;
	the.settings.mysql.password = NULL; /* whatever the environment has */
	the.consumer = loaded.consumer.queues[0];
	the.ladder = loaded.dlx.queues[0];
	the.check_settings = (relmq__check_settings){ .name = "totals", .every_ms = DAY };
	the.settings.consumer.queues = &the.consumer;
	the.settings.dlx.queues = &the.ladder;
	the.settings.checks = &the.check_settings;
	the.settings.check_count = 1;
}

/* The product's own constructor says what a fact is before anybody has read it. */
static void begin_snapshot(void)
{
	relmq__snapshot *made = relmq__snapshot_new(&the.settings);
	cr_assert(made != NULL && relmq__snapshot_add_other(made, "legacy"));
	*s = *made;
	*q = made->queues[0];
	the.legacy = *made->others[0];
	the.check = made->checks[0];
	relmq__snapshot_free(made);

	s->clock_us = AGO_US(0);
	s->queues = q;
	q->partitions = the.partitions;
	the.legacy.name = the.legacy.inbox = "legacy";
	the.others[0] = &the.legacy;
	s->others = the.others;
	s->other_count = 0;
	s->checks = &the.check;
	s->relays.items = the.relays;
	s->consumers.processes = the.processes;
	s->differences.items = &the.difference;
	s->failed.items = s->abandoned.items = &the.destination;
	s->losses.items = &the.loss;
	s->sagas.items = &the.kind;
	the.kind.examples.items = &the.saga;
}

static void count(relmq__broker_queue *queue, int64_t consumers)
{
	queue->state = RELMQ__QUEUE_COUNTED;
	queue->exists = true;
	queue->ready = 0;
	queue->consumers = consumers;
}

static void inspect_queue(relmq__seen_queue *queue, int64_t consumers)
{
	count(&queue->work, consumers);
	count(&queue->parking, 0);
	queue->layout = (relmq__layout){ .count = 1, .wanted = 1 };
	queue->parked.part = queue->held.part = known;
	queue->bindings.part = queue->home.part = queue->audit.part = known;
	queue->policies.state = RELMQ__POLICY_APPLIED;
	queue->policies.is_verified = true;
}

static void add_consumer(const char *host, int64_t pid)
{
	relmq__process_report *added = &the.processes[s->consumers.process_count++];
	*added = (relmq__process_report){ .queue = "orders", .live = true, .reported_at_ms = AGO_MS(0) };
	added->report = (relmq__report){ .pid = pid,
		.started_at_ms = AGO_MS(DAY),
		.subscribed = true,
		.partitions.wanted = the.consumer.partitions,
		.wants = { .vhost = "/", .prefetch = 100, .without_broker = relmq__without_broker(s) } };
	TEXT(added->report.host, host);
}

void healthy(void)
{
	memset(&the, 0, sizeof(the));
	configure();
	begin_snapshot();
	s->database = s->schema = s->tables = s->layouts = s->reports = s->broker = known;
	s->all_queues = s->progress = s->all_losses = s->all_bindings = s->choice.part = s->remote.part = known;
	s->relays.part = s->failed.part = s->abandoned.part = s->sagas.part = s->cut_short.part = known;
	s->undelivered.part = s->processes.part = s->durability.part = known;
	s->broker_version = 40306;
	s->differences.additions = relmq__additions.count;
	s->unfinished.part = s->broken.part = s->stalled.part = the.check.part = known;
	s->choice.row = (relmq__broker_row){ .chosen = true, .broker = the.settings.broker };
	s->choice.changed_us = AGO_US(DAY);
	the.check.compared = true;

	s->relays.count = 2;
	the.relays[0] = (relmq__seen_relay){ .owner = { "relay-1", 7 }, .shards = 4 };
	the.relays[1] = (relmq__seen_relay){ .owner = { "relay-2", 7 }, .shards = 12 };
	TEXT(the.relay_report, healthy_relay);

	inspect_queue(q, 1);
	the.row = (relmq__queue_row){ .queue = "orders", .vhost = "/" };
	q->row = &the.row;
	add_consumer("app1", 41);
}

/* --- derived facts ------------------------------------------------------------------ */

static const relmq__queue_report *sum_up(relmq__queue_report *sum, const char *queue)
{
	*sum = (relmq__queue_report){ .live = 0 };
	TEXT(sum->queue, queue);
	for (const relmq__process_report *at = p; at < p + s->consumers.process_count; at++) {
		if (strcmp(at->queue, queue) != 0)
			continue;
		if (at == p && at->live)
			sum->sum = at->report;
		else
			relmq__report_add_lasting(&sum->sum, &at->report);
		sum->live += at->live;
		sum->subscribed += at->live && at->report.subscribed;
		if (at->reported_at_ms > sum->reported_at_ms)
			sum->reported_at_ms = at->reported_at_ms;
	}
	return sum->reported_at_ms != 0 ? sum : NULL;
}

static int64_t backlog(const relmq__seen_queue *queue)
{
	int64_t sum = queue->work.ready;
	for (unsigned i = 0; i < queue->partition_count && sum >= 0; i++)
		sum = queue->partitions[i].queue.ready >= 0 ? sum + queue->partitions[i].queue.ready : RELMQ__UNCOUNTED;
	return sum;
}

relmq__findings apply_rules(void)
{
	return apply_rules_after(NULL);
}

relmq__findings apply_rules_after(void (*change)(void))
{
	relmq__seen_queue *queue;
	relmq__findings all;
	for (size_t i = 0; (queue = relmq__snapshot_queue(s, i)) != NULL; i++) {
		queue->report = sum_up(&the.sums[i], queue->name);
		queue->router = s->reports.known && queue->partition_count > 0 && p->live ? p : NULL;
		queue->ready = backlog(queue);
	}
	the.relays[0].report = json_loads(healthy_relay, 0, NULL);
	the.relays[1].report = json_loads(the.relay_report, 0, NULL);
	if (s->choice.row.broker == RELMQ__BROKER_NONE)
		cr_assert_eq(json_object_set_new(the.relays[0].report, "without_broker", json_true()), 0);
	if (change != NULL)
		change();
	cr_assert(the.for_alerts ? relmq__findings_make_for_alerts(s, &all) : relmq__findings_make(s, &all));
	json_decref(the.relays[0].report);
	json_decref(the.relays[1].report);
	return all;
}

/* --- common changes ----------------------------------------------------------------- */

void relay_reports(const char *json, ...)
{
	char text[sizeof(the.relay_report)];
	va_list args;
	va_start(args, json);
	(void) vsnprintf(text, sizeof(text), json, args);
	va_end(args);
	for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	json_t *report = json_loads(the.relay_report, 0, NULL), *news = json_loads(text, 0, NULL);
	cr_assert_eq(json_object_update_recursive(report, news), 0, "%s", text);
	size_t len = json_dumpb(report, the.relay_report, sizeof(the.relay_report), 0);
	cr_assert_lt(len, sizeof(the.relay_report));
	the.relay_report[len] = '\0';
	json_decref(report);
	json_decref(news);
}

void second_consumer(void)
{
	add_consumer("app2", 42);
}

void consumer_ended(int64_t ms_ago)
{
	p->live = false;
	p->reported_at_ms = AGO_MS(ms_ago);
	q->work.consumers = 0;
}

void legacy_queue(void)
{
	s->other_count = 1;
	inspect_queue(&the.legacy, 0);
	the.subject = "legacy";
}

void partitioned(void)
{
	the.consumer.partitions = r->partitions.wanted = 4;
	q->partition_count = 4;
	q->layout = (relmq__layout){ .count = 4, .wanted = 4, .highest = 4, .age_ms = DAY };
	for (unsigned i = 0; i < q->partition_count; i++) {
		relmq__partition_name(the.partitions[i].queue.name, "orders", i);
		count(&the.partitions[i].queue, 1);
	}
}

void paused_by_hand(int64_t ms_ago)
{
	the.row.pause = (relmq__hand_pause){ .since_us = AGO_US(ms_ago), .lasted_ms = ms_ago };
}

void resumed(int64_t ms_ago)
{
	the.row.pause = (relmq__hand_pause){ .resumed_us = AGO_US(ms_ago), .ended_ms = ms_ago };
}

void without_broker(void)
{
	the.settings.broker = s->choice.row.broker = RELMQ__BROKER_NONE;
	s->uses_lists = r->wants.without_broker = true;
	q->deferred.part = known;
	relay_reports("{'without_broker':true}");
}

void uncounted(relmq__broker_queue *queue, relmq__queue_state state)
{
	queue->state = state;
	queue->exists = state == RELMQ__QUEUE_NO_LEADER;
	queue->ready = queue->consumers = RELMQ__UNCOUNTED;
	TEXT(queue->why, BROKER_IS_DOWN);
}

void broker_down(void)
{
	relmq__seen_queue *queue;
	s->broker = (relmq__known){ .why = BROKER_IS_DOWN };
	for (size_t n = 0; (queue = relmq__snapshot_queue(s, n)) != NULL; n++) {
		UNCOUNTED(queue->work);
		UNCOUNTED(queue->parking);
		for (unsigned i = 0; i < queue->partition_count; i++)
			UNCOUNTED(queue->partitions[i].queue);
		queue->bindings.part = s->broker;
		queue->policies = (relmq__policy_check){ .text = BROKER_IS_DOWN };
	}
}

void read_only(void)
{
	s->read_only = true;
	s->durability.part = s->relays.part = s->reports = (relmq__known){ .why = IS_READ_ONLY };
}
