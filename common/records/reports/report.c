/* records/reports/report.c - adds up counts, and converts a report to and from JSON. */
#include "records/reports/report.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>

#include "base/utf8.h"
#include "records/reports/fallbacks.h"

const char *const relmq__cause_names[] = { "none", "workers", "prefetch", "concurrency", "overload", "rate", "pause",
	"refusal" };

void relmq__report_counts_add(relmq__report_counts *to, const relmq__report_counts *more)
{
#define X(name) to->name += more->name;
	RELMQ__REPORT_COUNTERS(X)
	X(latency.count)
	X(latency.sum_us)
#undef X
	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++)
		to->latency.buckets[i] += more->latency.buckets[i];
}

void relmq__report_counts_subtract(relmq__report_counts *from, const relmq__report_counts *earlier)
{
#define X(name) from->name -= earlier->name;
	RELMQ__REPORT_COUNTERS(X)
	X(latency.count)
	X(latency.sum_us)
#undef X
	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++)
		from->latency.buckets[i] -= earlier->latency.buckets[i];
}

void relmq__report_add_repeat(relmq__report_incident all[RELMQ__REPORT_REPEATS], const relmq__report_incident *repeat)
{
	size_t at = 0;
	while (at + 1 < RELMQ__REPORT_REPEATS && strcmp(all[at].msg_id, repeat->msg_id) != 0)
		at++;

	if (all[at].at_ms >= repeat->at_ms)
		return;

	for (; at > 0 && all[at - 1].at_ms < repeat->at_ms; at--)
		all[at] = all[at - 1];
	all[at] = *repeat;
}

/* Merges two lists. Each is sorted, newest first, and its unused entries are zero. */
static void add_successes(relmq__report_success all[RELMQ__REPORT_SUCCESSES], const relmq__report_success *more)
{
	for (size_t at = 0; at < RELMQ__REPORT_SUCCESSES; at++) {
		if (more->at_ms <= all[at].at_ms)
			continue;

		memmove(&all[at + 1], &all[at], (RELMQ__REPORT_SUCCESSES - at - 1) * sizeof(all[0]));
		all[at] = *more++;
	}
}

void relmq__report_add_lasting(relmq__report *sum, const relmq__report *r)
{
	relmq__report_counts_add(&sum->total, &r->total);
	add_successes(sum->successes, r->successes);

	if (r->overtaken.at_ms > sum->overtaken.at_ms)
		sum->overtaken = r->overtaken;
	if (r->failure.at_ms > sum->failure.at_ms)
		sum->failure = r->failure;
	if (r->uncertain.at_ms > sum->uncertain.at_ms)
		sum->uncertain = r->uncertain;
	if (r->database_fault.at_ms > sum->database_fault.at_ms)
		sum->database_fault = r->database_fault;
	if (r->ended.at_ms > sum->ended.at_ms)
		sum->ended = r->ended;
	if (r->id_from_unused.at_ms > sum->id_from_unused.at_ms)
		sum->id_from_unused = r->id_from_unused;
	if (r->once_per_unused.at_ms > sum->once_per_unused.at_ms)
		sum->once_per_unused = r->once_per_unused;

	for (size_t i = 0; i < RELMQ__REPORT_REPEATS; i++)
		relmq__report_add_repeat(sum->repeats, &r->repeats[i]);
}

void relmq__report_copy_text(char *to, size_t size, const char *bytes)
{
	size_t n = relmq__utf8_cut(bytes, strlen(bytes), size - 1);
	memcpy(to, bytes, n);
	to[n] = '\0';
	relmq__utf8_sanitize(to, n);
}

/* --- writing -------------------------------------------------------------------------------- */

/* Appends `value` to `array`, and takes both. Returns the array; NULL: out of memory. */
static json_t *append(json_t *array, json_t *value)
{
	if (json_array_append_new(array, value) == 0)
		return array;
	json_decref(array);
	return NULL;
}

/* Sets a member of `object` to `value`, and takes both. Returns the object; NULL: out of memory. */
static json_t *set_member(json_t *object, const char *key, json_t *value)
{
	if (json_object_set_new(object, key, value) == 0)
		return object;
	json_decref(object);
	return NULL;
}

static json_t *counts_json(const relmq__report_counts *c)
{
	json_t *buckets = json_array();
	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++)
		buckets = append(buckets, json_integer((json_int_t) c->latency.buckets[i]));

	json_t *counts = json_object();
#define X(name) counts = set_member(counts, #name, json_integer((json_int_t) c->name));
	RELMQ__REPORT_COUNTERS(X)
#undef X

	counts = set_member(counts, "latency_sum_us", json_integer((json_int_t) c->latency.sum_us));
	return set_member(counts, "latency_buckets", buckets);
}

static json_t *bottleneck_json(const relmq__report_bottleneck *b)
{
	return json_pack("{ss sI sI sI ss}", "cause", relmq__cause_names[b->cause], "for_ms", (json_int_t) b->for_ms,
	    "limit", (json_int_t) b->limit, "allowed", (json_int_t) b->allowed, "reason", b->reason);
}

static json_t *incident_json(const relmq__report_incident *i)
{
	return json_pack("{sI ss}", "at_ms", (json_int_t) i->at_ms, "msg_id", i->msg_id);
}

static json_t *failure_json(const relmq__report_failure *f)
{
	return json_pack("{sI ss ss}", "at_ms", (json_int_t) f->at_ms, "msg_id", f->msg_id, "reason", f->reason);
}

static json_t *ended_json(const relmq__report *r)
{
	json_t *repeats = json_array();
	for (size_t i = 0; i < RELMQ__REPORT_REPEATS && r->repeats[i].at_ms != 0; i++)
		repeats = append(repeats, incident_json(&r->repeats[i]));
	return json_pack(
	    "{sI ss so}", "at_ms", (json_int_t) r->ended.at_ms, "msg_id", r->ended.msg_id, "repeats", repeats);
}

static json_t *successes_json(const relmq__report *r)
{
	json_t *all = json_array();
	for (size_t i = 0; i < RELMQ__REPORT_SUCCESSES && r->successes[i].at_ms != 0; i++) {
		const relmq__report_success *s = &r->successes[i];
		all = append(all,
		    json_pack("{sI ss ss ss}", "at_ms", (json_int_t) s->at_ms, "msg_id", s->msg_id, "key", s->key,
		        "type", s->type));
	}
	return all;
}

static json_t *set_json(relmq__partition_set set)
{
	json_t *numbers = json_array();
	for (int i = 0; i < RELMQ__PARTITIONS_MAX; i++)
		if (set >> i & 1)
			numbers = append(numbers, json_integer(i));
	return numbers;
}

static json_t *partitions_json(const relmq__report_partitions *p)
{
	return json_pack("{sI sb so so so so ss sI}", "wanted", (json_int_t) p->wanted, "routes", p->routes, "owned",
	    set_json(p->owned), "subscribed", set_json(p->subscribed), "active", set_json(p->active), "refusing",
	    set_json(p->refusing), "trouble", p->trouble, "trouble_ms", (json_int_t) p->trouble_ms);
}

/* Without "records_retention", 0.7.0 would take the process for one before 0.5.0, and so would retention.c. */
static json_t *wants_json(const relmq__report_wants *w)
{
	return json_pack("{ss ss sI sb sI sb ss sb sb sI sb}", "vhost", w->vhost, "inbox", w->inbox, "prefetch",
	    (json_int_t) w->prefetch, "holds_keys", w->holds_keys, "in_hand", (json_int_t) w->unacked_count, "failing",
	    w->failing, "note", w->note, "without_broker", w->without_broker, "records_retention", true,
	    "stopped_for_us", (json_int_t) w->stopped_for_us, "holds_commands", w->holds_commands);
}

static json_t *unacked_json(const relmq__report_unacked *h)
{
	return json_pack("{sI sI sI sb so sI sb}", "at_ms", (json_int_t) h->at_ms, "steady_ms",
	    (json_int_t) h->steady_ms, "oldest_us", (json_int_t) h->oldest_us, "in_order", h->in_order,
	    "partitions_in_order", set_json(h->partitions_in_order), "changes", (json_int_t) h->changes, "idle",
	    h->is_idle);
}

static json_t *bindings_json(const relmq__report *r)
{
	json_t *checksums = json_array();
	for (size_t i = 0; i < r->binding_count; i++)
		checksums = append(checksums, json_integer(r->bindings[i]));
	return checksums;
}

char *relmq__report_to_json(const relmq__report *r)
{
	json_t *ready = json_array();
	for (size_t i = 0; i < r->ready_count; i++)
		ready = append(ready, r->ready[i] >= 0 ? json_integer(r->ready[i]) : json_null());

	json_t *all = json_pack("{ss sI sI sb so so so so sI ss so s{sI ss} so so}", "host", r->host, "pid",
	    (json_int_t) r->pid, "started_at_ms", (json_int_t) r->started_at_ms, "subscribed", r->subscribed, "total",
	    counts_json(&r->total), "recent", counts_json(&r->recent), "failure", failure_json(&r->failure), "ready",
	    ready, "longest_ms", (json_int_t) r->longest_ms, "longest_id", r->longest_id, "ended", ended_json(r),
	    "sessions", "lacking", (json_int_t) r->sessions.lacking, "refusal", r->sessions.refusal, "bottleneck",
	    bottleneck_json(&r->bottleneck), "partitions", partitions_json(&r->partitions));

	bool whole = json_object_set_new(all, "wants", wants_json(&r->wants)) == 0 &&
	    json_object_set_new(all, "version", json_string(r->version)) == 0 &&
	    json_object_set_new(all, "additions", json_integer(r->additions)) == 0 &&
	    json_object_set_new(all, "log_dropped", json_integer(r->log_dropped)) == 0 &&
	    json_object_set_new(all, "fallbacks", relmq__fallbacks_to_json(&r->fallbacks)) == 0 &&
	    json_object_set_new(all, "hand", unacked_json(&r->unacked)) == 0 &&
	    json_object_set_new(all, "timeout_ms", json_integer(r->timeout_ms)) == 0 &&
	    json_object_set_new(all, "rate_thousandths", json_integer(r->rate)) == 0 &&
	    json_object_set_new(all, "batch_gain_percent", json_integer(r->batch_gain_percent)) == 0 &&
	    json_object_set_new(all, "config", json_string(r->config)) == 0 &&
	    json_object_set_new(all, "broker_limit", json_string(r->sessions.broker_limit)) == 0 &&
	    json_object_set_new(all, "broker_denial", json_string(r->sessions.broker_denial)) == 0 &&
	    json_object_set_new(all, "uncertain", failure_json(&r->uncertain)) == 0 &&
	    json_object_set_new(all, "database_fault", failure_json(&r->database_fault)) == 0 &&
	    json_object_set_new(all, "bindings", bindings_json(r)) == 0 &&
	    (!r->heeds_pauses || json_object_set_new(all, "heeds_pauses", json_true()) == 0) &&
	    json_object_set_new(all, "id_from_unused", incident_json(&r->id_from_unused)) == 0 &&
	    json_object_set_new(all, "once_per_unused", incident_json(&r->once_per_unused)) == 0 &&
	    json_object_set_new(all, "successes", successes_json(r)) == 0 &&
	    json_object_set_new(all, "overtaken", incident_json(&r->overtaken)) == 0;

	char *text = whole ? json_dumps(all, JSON_COMPACT) : NULL;
	json_decref(all);
	return text;
}

/* --- reading -------------------------------------------------------------------------------- */

static int64_t number(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

static void read_text(char *to, size_t size, const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	relmq__report_copy_text(to, size, text != NULL ? text : "");
}

static void read_counts(relmq__report_counts *c, const json_t *object)
{
	const json_t *buckets = json_object_get(object, "latency_buckets");
#define X(name) c->name = (uint64_t) number(object, #name);
	RELMQ__REPORT_COUNTERS(X)
#undef X
	c->latency.sum_us = (uint64_t) number(object, "latency_sum_us");

	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++) {
		c->latency.buckets[i] = (uint64_t) json_integer_value(json_array_get(buckets, i));
		c->latency.count += c->latency.buckets[i];
	}
}

/* A cause that only a later version knows reads as none. */
static void read_bottleneck(relmq__report_bottleneck *b, const json_t *object)
{
	const char *name = json_string_value(json_object_get(object, "cause"));
	for (relmq__cause cause = RELMQ__CAUSE_NONE; name != NULL && cause <= RELMQ__CAUSE_REFUSAL; cause++)
		if (strcmp(name, relmq__cause_names[cause]) == 0)
			b->cause = cause;

	b->for_ms = number(object, "for_ms");
	b->limit = number(object, "limit");
	b->allowed = number(object, "allowed");
	read_text(b->reason, sizeof(b->reason), object, "reason");
}

static void read_incident(relmq__report_incident *i, const json_t *object)
{
	i->at_ms = number(object, "at_ms");
	read_text(i->msg_id, sizeof(i->msg_id), object, "msg_id");
}

static void read_failure(relmq__report_failure *f, const json_t *object)
{
	f->at_ms = number(object, "at_ms");
	read_text(f->msg_id, sizeof(f->msg_id), object, "msg_id");
	read_text(f->reason, sizeof(f->reason), object, "reason");
}

static void read_successes(relmq__report *r, const json_t *array)
{
	for (size_t i = 0; i < RELMQ__REPORT_SUCCESSES && i < json_array_size(array); i++) {
		relmq__report_success *s = &r->successes[i];
		const json_t *object = json_array_get(array, i);

		s->at_ms = number(object, "at_ms");
		read_text(s->msg_id, sizeof(s->msg_id), object, "msg_id");
		read_text(s->key, sizeof(s->key), object, "key");
		read_text(s->type, sizeof(s->type), object, "type");
	}
}

static relmq__partition_set read_set(const json_t *object, const char *key)
{
	relmq__partition_set set = 0;
	const json_t *numbers = json_object_get(object, key);
	for (size_t i = 0; i < json_array_size(numbers); i++) {
		uint64_t n = (uint64_t) json_integer_value(json_array_get(numbers, i));
		set |= n < RELMQ__PARTITIONS_MAX ? UINT64_C(1) << n : 0;
	}
	return set;
}

static void read_partitions(relmq__report_partitions *p, const json_t *object)
{
	p->wanted = number(object, "wanted");
	p->routes = json_is_true(json_object_get(object, "routes"));
	p->owned = read_set(object, "owned");
	p->subscribed = read_set(object, "subscribed");
	p->active = read_set(object, "active");
	p->refusing = read_set(object, "refusing");
	read_text(p->trouble, sizeof(p->trouble), object, "trouble");
	p->trouble_ms = number(object, "trouble_ms");
}

static void read_wants(relmq__report_wants *w, const json_t *object)
{
	read_text(w->vhost, sizeof(w->vhost), object, "vhost");
	read_text(w->inbox, sizeof(w->inbox), object, "inbox");
	w->prefetch = number(object, "prefetch");
	w->holds_keys = json_is_true(json_object_get(object, "holds_keys"));
	w->without_broker = json_is_true(json_object_get(object, "without_broker"));
	w->holds_commands = json_is_true(json_object_get(object, "holds_commands"));
	w->stopped_for_us = number(object, "stopped_for_us");
	w->unacked_count = number(object, "in_hand");
	w->failing = json_is_true(json_object_get(object, "failing"));
	read_text(w->note, sizeof(w->note), object, "note");
}

bool relmq__report_from_json(relmq__report *r, const char *text)
{
	memset(r, 0, sizeof(*r));
	errno = 0; /* jansson reports most failed allocations as faults of syntax */
	json_t *all = json_loads(text, 0, NULL);
	if (all == NULL)
		return errno != ENOMEM;

	const json_t *ready = json_object_get(all, "ready"), *bindings = json_object_get(all, "bindings");
	read_text(r->host, sizeof(r->host), all, "host");
	read_text(r->version, sizeof(r->version), all, "version");
	r->additions = number(all, "additions");
	r->log_dropped = number(all, "log_dropped");
	relmq__fallbacks_from_report(&r->fallbacks, all);
	r->pid = number(all, "pid");
	r->started_at_ms = number(all, "started_at_ms");
	r->subscribed = json_is_true(json_object_get(all, "subscribed"));

	read_counts(&r->total, json_object_get(all, "total"));
	read_counts(&r->recent, json_object_get(all, "recent"));
	read_successes(r, json_object_get(all, "successes"));
	read_failure(&r->failure, json_object_get(all, "failure"));
	read_failure(&r->uncertain, json_object_get(all, "uncertain"));
	read_failure(&r->database_fault, json_object_get(all, "database_fault"));

	while (r->ready_count < RELMQ__READY_SAMPLES && r->ready_count < json_array_size(ready)) {
		const json_t *sample = json_array_get(ready, r->ready_count);
		r->ready[r->ready_count++] = json_is_integer(sample) ? json_integer_value(sample) : -1;
	}

	for (size_t i = 0; i < RELMQ__BINDINGS_MAX && i < json_array_size(bindings); i++)
		r->bindings[r->binding_count++] = (uint32_t) json_integer_value(json_array_get(bindings, i));

	r->timeout_ms = number(all, "timeout_ms");
	r->batch_gain_percent = number(all, "batch_gain_percent");
	r->rate = number(all, "rate_thousandths");
	read_text(r->config, sizeof(r->config), all, "config");
	r->longest_ms = number(all, "longest_ms");
	read_text(r->longest_id, sizeof(r->longest_id), all, "longest_id");

	read_incident(&r->ended, json_object_get(all, "ended"));
	for (size_t i = 0; i < RELMQ__REPORT_REPEATS; i++)
		read_incident(
		    &r->repeats[i], json_array_get(json_object_get(json_object_get(all, "ended"), "repeats"), i));

	const json_t *sessions = json_object_get(all, "sessions");
	r->sessions.lacking = number(sessions, "lacking");
	read_text(r->sessions.refusal, sizeof(r->sessions.refusal), sessions, "refusal");
	read_text(r->sessions.broker_limit, sizeof(r->sessions.broker_limit), all, "broker_limit");
	read_text(r->sessions.broker_denial, sizeof(r->sessions.broker_denial), all, "broker_denial");

	read_wants(&r->wants, json_object_get(all, "wants"));
	const json_t *unacked = json_object_get(all, "hand");
	r->unacked = (relmq__report_unacked){ number(unacked, "at_ms"), number(unacked, "steady_ms"),
		number(unacked, "oldest_us"), json_is_true(json_object_get(unacked, "in_order")),
		read_set(unacked, "partitions_in_order"), number(unacked, "changes"),
		json_is_true(json_object_get(unacked, "idle")) };

	read_incident(&r->id_from_unused, json_object_get(all, "id_from_unused"));
	read_incident(&r->once_per_unused, json_object_get(all, "once_per_unused"));
	read_incident(&r->overtaken, json_object_get(all, "overtaken"));
	read_bottleneck(&r->bottleneck, json_object_get(all, "bottleneck"));
	read_partitions(&r->partitions, json_object_get(all, "partitions"));

	json_decref(all);
	return true;
}
