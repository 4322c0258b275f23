/* exec.c - a child gets three messages, "1", "2" and "3", and writes arbitrary bytes. Each message gets one valid
 * verdict or none, and an unusable child is reported. */
#include <fcntl.h>
#include <unistd.h>

#include "consumer/handlers/exec/protocol.h"
#include "fuzz/verdict.h"

enum { MESSAGES = 3, TIMEOUT_MS = 2000, PIPE_BYTES = 1 << 16 };

static bool has_room(void *own)
{
	(void) own;
	return true;
}

static void begin(void *own, relmq_delivery *d)
{
	relmq__protocol_begin(own, d);
}

static void advance(void *own)
{
	(void) own;
}

/* The child's whole output is ready before the request, and is followed by the end of file. */
static bool run(relmq__protocol *t, relmq_delivery **ds, const uint8_t *data, size_t size)
{
	static const relmq__external_ops ops = {
		.base.external = true, .has_room = has_room, .begin = begin, .advance = advance
	};
	static const relmq__consumer_queue queue = { .handler_timeout_ms = TIMEOUT_MS };
	static relmq__handler handler = { .ops = &ops.base };
	static relmq__breaker breaker;
	static relmq__calls calls;
	int to[2], from[2];
	FUZZ_CHECK(pipe2(to, O_NONBLOCK) == 0 && pipe2(from, O_NONBLOCK) == 0, "no pipes");
	FUZZ_CHECK(write(from[1], data, size) == (ssize_t) size, "the pipe is too small");
	(void) close(from[1]);
	relmq__breaker_init(&breaker, 0, 0);
	calls = (relmq__calls){ .handler = &handler, .queue = &queue, .breaker = &breaker, .own = t };
	relmq__calls_init(&calls);
	relmq__protocol_init(t, &calls);
	relmq__protocol_open(t, to[1], from[0]);
	for (size_t i = 0; i < MESSAGES; i++)
		relmq__calls_add(&calls, ds[i], true);
	relmq__calls_step(&calls);
	bool ok = true;
	while (ok && t->open > 0)
		ok = relmq__protocol_advance(t);
	relmq__breaker_free(&breaker);
	(void) close(to[0]);
	(void) close(to[1]);
	(void) close(from[0]);
	return ok;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__protocol t;
	relmq_delivery *ds[] = { fuzz_delivery("1"), fuzz_delivery("2"), fuzz_delivery("3") };
	bool ok = size < PIPE_BYTES && run(&t, ds, data, size);
	for (size_t i = 0; i < MESSAGES && size < PIPE_BYTES; i++) {
		FUZZ_CHECK(!ok || ds[i]->verdict != 0, "message %zu has no verdict", i + 1);
		if (ds[i]->verdict != 0)
			fuzz_check_verdict(ds[i]);
	}
	if (size < PIPE_BYTES) {
		FUZZ_CHECK(ok || t.silent || t.fault[0] != '\0', "no fault is named");
		relmq__protocol_free(&t);
	}
	for (size_t i = 0; i < MESSAGES; i++)
		relmq__delivery_free(ds[i]);
	return 0;
}
