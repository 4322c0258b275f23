/* spans/exporter.c - posts one batch at a time, repeats what OTLP allows to repeat, and counts what does not arrive. */
#include "spans/exporter.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <time.h>

#include <relmq/version.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/outage.h"
#include "base/thread.h"
#include "http/tls_files.h"
#include "spans/otel.h"
#include "spans/protobuf.h"
#include "spans/span.h"

#define STOP_MS RELMQ_FAIL_NUMBER("spans.stop_ms", 400) /* the time that a stop leaves for the last batches */

enum {
	JOIN_MS = 100,      /* after STOP_MS; a DNS lookup cannot be cancelled, and may take longer */
	GIVE_UP_MS = 60000, /* drop a batch after this time: it may itself cause the failures */
	TELL_MS = 60000,
	TURN_MS = 1000,
	ANSWER_MAX = 32 /* bytes that are kept of an answer */
};

/* The exporter's state. The curl handles are never freed, because freeing would wait for a DNS lookup. */
static struct {
	relmq__otel otel;
	relmq__queue *batches;
	pthread_t thread;
	_Atomic int64_t stopped_ms;       /* 0: not yet */
	_Atomic uint64_t arrived, failed; /* spans */
	/* Only the exporter's thread uses the members below. */
	CURLM *multi;
	CURL *easy;
	relmq__tls_files tls;
	unsigned tls_applied;
	relmq__span_batch *batch;
	relmq__buf request, answer;
	relmq__outage outage;
	int64_t taken_ms, flush_ms, tell_ms, retry_after_ms;
	uint64_t told;
} x = { .tls.settings = &x.otel.tls, .outage = RELMQ__OUTAGE_INIT("spans", "the collector") };

/* --- one request ------------------------------------------------------------------------------- */

static void build_request(relmq__buf *b)
{
	enum { RESOURCE_SPANS = 1, RESOURCE = 1, SCOPE_SPANS = 2, SCOPE = 1, NAME = 1, VERSION = 2 };
	relmq__buf_reset(b);

	size_t all = relmq__proto_open(b, RESOURCE_SPANS), resource = relmq__proto_open(b, RESOURCE);
	relmq__buf_add(b, x.otel.resource.data, x.otel.resource.len);
	relmq__proto_close(b, resource);

	size_t spans = relmq__proto_open(b, SCOPE_SPANS), scope = relmq__proto_open(b, SCOPE);
	relmq__proto_text(b, NAME, "relmq");
	relmq__proto_text(b, VERSION, RELMQ_VERSION);
	relmq__proto_close(b, scope);
	relmq__buf_add(b, x.batch->spans.data, x.batch->spans.len);
	relmq__proto_close(b, spans);
	relmq__proto_close(b, all);
}

static size_t on_answer(char *bytes, size_t size, size_t n, void *arg)
{
	(void) arg;
	relmq__buf_add(
	    &x.answer, bytes, (size_t) relmq__min((int64_t) (size * n), ANSWER_MAX - (int64_t) x.answer.len));
	return size * n;
}

/* How many spans the collector has rejected in a 2xx answer: OTLP's field partial_success.rejected_spans. */
static uint64_t count_rejected(void)
{
	enum { PARTIAL_SUCCESS = 0x0a, REJECTED_SPANS = 0x08 }; /* tags */
	if (x.answer.len == 0)
		return 0;

	const char *at = x.answer.data, *end = at + x.answer.len;
	uint64_t outer = relmq__proto_read(&at, end), len = relmq__proto_read(&at, end);
	uint64_t inner = relmq__proto_read(&at, end), count = relmq__proto_read(&at, end);

	if (outer != PARTIAL_SUCCESS || len == 0 || inner != REJECTED_SPANS)
		return 0;
	return relmq__min(count, x.batch->count);
}

/* How long the exporter may still wait. After a stop that is STOP_MS, counted from `began_ms` for a request that was
 * open already, and 0 if the collector is failing. */
static int64_t left_ms(int64_t began_ms)
{
	int64_t stopped_ms = atomic_load(&x.stopped_ms);
	if (stopped_ms == 0)
		return TURN_MS;
	return x.outage.down ? 0 : relmq__min(stopped_ms, began_ms) + STOP_MS - relmq__now_ms();
}

/* CURLE_ABORTED_BY_CALLBACK: a stop has left no time for the answer. */
static CURLcode post(void)
{
	struct curl_waitfd wake = { .fd = relmq__queue_fd(x.batches), .events = CURL_WAIT_POLLIN };
	int running = 1, more;
	relmq__buf_reset(&x.answer);
	x.retry_after_ms = 0;

	relmq__tls_files_update(&x.tls);
	relmq__tls_files_apply(&x.tls, x.easy, &x.tls_applied);

	if (x.request.failed || !RELMQ__HTTP_SET(x.easy, POSTFIELDSIZE_LARGE, (curl_off_t) x.request.len) ||
	    !RELMQ__HTTP_SET(x.easy, POSTFIELDS, x.request.data) || curl_multi_add_handle(x.multi, x.easy) != CURLM_OK)
		return CURLE_OUT_OF_MEMORY;

	int64_t began_ms = relmq__now_ms();
	for (;;) {
		CURLMcode performed = curl_multi_perform(x.multi, &running);
		if (performed != CURLM_OK || running <= 0)
			break;

		relmq__queue_clear_wake(x.batches);
		int64_t wait_ms = left_ms(began_ms);
		if (wait_ms <= 0)
			return CURLE_ABORTED_BY_CALLBACK;
		(void) curl_multi_poll(x.multi, &wake, 1, (int) wait_ms, NULL);
	}

	const CURLMsg *done = curl_multi_info_read(x.multi, &more);
	CURLcode result = done != NULL ? done->data.result : CURLE_OUT_OF_MEMORY;
	(void) curl_multi_remove_handle(x.multi, x.easy);
	return result;
}

/* The body of a refusal is not logged: it may quote a header. */
static void note_failure(CURLcode result, long status)
{
	char failure[RELMQ__HTTP_FAILURE_SIZE];
	relmq__error err;
	if (result != CURLE_OK)
		(void) relmq__fail_from(&err, RELMQ_ECLOSED, RELMQ_F_RETRY, RELMQ_FROM_LIB, -(int) result,
		    "collector %s: %s", x.otel.server, relmq__http_failure(x.easy, result, failure));
	else
		(void) relmq__fail_from(&err, RELMQ_ECLOSED, RELMQ_F_RETRY, RELMQ_FROM_LIB, (int) status,
		    "collector %s answers HTTP %ld%s", x.otel.server, status,
		    status < 429 ? ": check the endpoint's path and OTEL_EXPORTER_OTLP_HEADERS" : "");

	relmq__outage_failed(&x.outage, &err);
	if (result == CURLE_OK && x.retry_after_ms > 0)
		x.outage.retry_at_ms = relmq__now_ms() + relmq__min(x.retry_after_ms, GIVE_UP_MS);
}

/* Posts the batch once, and frees it unless it is to be sent again. False: a stop left no time for the answer. */
static bool send_batch(void)
{
	long status = 0;
	CURLcode result = post();
	if (result == CURLE_ABORTED_BY_CALLBACK)
		return false;

	(void) curl_easy_getinfo(x.easy, CURLINFO_RESPONSE_CODE, &status);
	if (status >= 200 && result != CURLE_OUT_OF_MEMORY) /* the status decides, even if the body broke off */
		result = CURLE_OK;
	bool taken = result == CURLE_OK && status / 100 == 2;
	bool may_repeat = result != CURLE_OK || status == 429 || (status >= 502 && status <= 504);

	if (taken)
		relmq__outage_over(&x.outage);
	else
		note_failure(result, status);

	if (may_repeat && relmq__now_ms() - x.taken_ms < GIVE_UP_MS)
		return true;

	uint64_t failed = taken ? count_rejected() : x.batch->count;
	x.failed += failed;
	x.arrived += x.batch->count - failed;

	relmq__span_batch_free(x.batch);
	x.batch = NULL;
	return true;
}

/* --- the thread ---------------------------------------------------------------------------------- */

static void tell_dropped(uint64_t failed, uint64_t without_room, uint64_t all)
{
	LOG_WARN("spans",
	    "%llu of %llu spans were dropped since the start: collector %s did not take %llu, and %llu found the buffer"
	    " full; no message is affected",
	    (unsigned long long) (failed + without_room), (unsigned long long) all, x.otel.server,
	    (unsigned long long) failed, (unsigned long long) without_room);
}

static void tell_new_drops(void)
{
	uint64_t without_room, all = relmq__spans_count(&without_room);
	if (x.failed + without_room == x.told || relmq__now_ms() < x.tell_ms)
		return;
	x.told = x.failed + without_room;
	x.tell_ms = relmq__now_ms() + TELL_MS;
	tell_dropped(x.failed, without_room, all);
}

static void take_batch(bool stopping)
{
	x.taken_ms = relmq__now_ms();
	if (relmq__queue_count(x.batches) == 0 && (stopping || x.taken_ms >= x.flush_ms)) {
		relmq__spans_flush();
		x.flush_ms = x.taken_ms + x.otel.delay_ms;
	}

	x.batch = relmq__queue_pop(x.batches);
	if (x.batch != NULL)
		build_request(&x.request);
}

static void *run(void *arg)
{
	while (left_ms(INT64_MAX) > 0) {
		bool stopping = atomic_load(&x.stopped_ms) != 0;
		tell_new_drops();

		if (x.batch == NULL)
			take_batch(stopping);
		if (x.batch == NULL && stopping)
			break;

		int64_t wait_ms = x.batch != NULL ? relmq__outage_wait_ms(&x.outage) : x.flush_ms - relmq__now_ms();
		if (wait_ms > 0) {
			relmq__queue_wait(x.batches, (int) wait_ms);
		} else if (x.batch != NULL) {
			if (!send_batch())
				break;
		}
	}
	return arg;
}

static bool open_handles(void)
{
	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		return false;

	x.multi = curl_multi_init();
	if (x.multi == NULL)
		return false;

	x.easy = relmq__http_new(&x.otel.tls);
	if (x.easy == NULL)
		return false;

	bool has_options = relmq__http_set_url(x.easy, x.otel.url.data) &&
	    RELMQ__HTTP_SET(x.easy, HTTPHEADER, x.otel.headers) && RELMQ__HTTP_SET(x.easy, WRITEFUNCTION, on_answer) &&
	    RELMQ__HTTP_SET(x.easy, TIMEOUT_MS, (long) x.otel.timeout_ms) && RELMQ__HTTP_SET(x.easy, KEYPASSWD, "") &&
	    relmq__http_watch_retry_after(x.easy, &x.retry_after_ms);
	if (!has_options)
		return false;

	x.batches = relmq__queue_new(RELMQ__BATCHES_MAX);
	return x.batches != NULL;
}

/* The exporter's thread blocks all signals, so that a signal interrupts the main thread. */
void relmq__exporter_start(const relmq__settings *s)
{
	sigset_t old;
	if (!relmq__otel_read(&x.otel))
		return;

	relmq__thread_block_signals(&old);
	bool started = open_handles() && relmq__thread_start(&x.thread, "spans", run, NULL) == 0;
	(void) pthread_sigmask(SIG_SETMASK, &old, NULL);

	if (!started) {
		LOG_WARN("spans", "out of memory, descriptors or threads: no spans are sent");
		return;
	}

	if (s->broker == RELMQ__BROKER_NONE)
		relmq__spans_set_system("relmq");
	relmq__spans_turn_on(x.batches);
	LOG_INFO("spans", "sending spans to %s", x.otel.server);
}

void relmq__exporter_stop(void)
{
	struct timespec by;
	uint64_t without_room;
	if (!relmq__spans_on())
		return;

	atomic_store(&x.stopped_ms, relmq__now_ms());
	relmq__queue_wake(x.batches);

	(void) clock_gettime(CLOCK_REALTIME, &by);
	by.tv_nsec += (long) (STOP_MS + JOIN_MS) * 1'000'000;
	by = (struct timespec){ by.tv_sec + by.tv_nsec / 1'000'000'000, by.tv_nsec % 1'000'000'000 };
	if (pthread_timedjoin_np(x.thread, NULL, &by) != 0)
		(void) pthread_detach(x.thread);

	uint64_t arrived = x.arrived, all = relmq__spans_count(&without_room);
	if (arrived < all)
		tell_dropped(all - arrived - without_room, without_room, all);
}
