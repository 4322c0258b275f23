/* claiming.c - measures relmq-consumer with an `http` handler whose service (peers/go/service) claims each message, and
 * runs an UPDATE and an INSERT. With --spring, the yardstick is a Spring AMQP listener that has an inbox and runs the
 * same statements. Service and listener have four database sessions each. In a far turn their servers are far too, but
 * the service stays near to the consumer.
 *
 * A turn handles all its messages, and is measured from a fifth of them to nine tenths. */
#include <stdio.h>
#include <unistd.h>

#include "admin/install/init/init.h"
#include "rig/effects.h"
#include "rig/loopback.h"
#include "rig/service.h"
#include "rig/yardstick.h"

enum { COUNT_DEFAULT = 6000, COUNT_MIN = 2000, COUNT_MAX = 10000000, ROUNDS_DEFAULT = 4, SESSIONS = 4, TEXT_MAX = 700 };

typedef struct job {
	int64_t count;
	int64_t service_port;
} job;

static void install_service(bench *b)
{
	bench_say("installing the service");
	char *argv[] = { RELMQ_SOURCE_DIR "/tests/bench/peers/install.sh", "go", b->dir, NULL };
	(void) bench_await(b, bench_spawn("install.sh", argv), "install.sh");
}

static int64_t free_port(void)
{
	int listener = bench_listen();
	int64_t port = bench_port(listener);
	(void) close(listener);
	return port;
}

static pid_t start_service(const bench *b, const job *j)
{
	char path[TEXT_MAX], port[TEXT_MAX], sessions[TEXT_MAX];
	(void) snprintf(path, sizeof(path), "%s/service", b->dir);
	(void) snprintf(port, sizeof(port), "%lld", (long long) j->service_port);
	(void) snprintf(sessions, sizeof(sessions), "%d", SESSIONS);

	bench_export_ports(b, b->far);
	pid_t pid = bench_spawn("service", (char *[]){ path, port, sessions, NULL });
	bench_export_ports(b, false);
	return pid;
}

/* Each message must be DONE, after one call and with one effect. A repeated call would have raised `attempts`. */
static void check_claims(bench *b, int64_t count)
{
	if (bench_count_done(b) != 2 * count)
		bench_fail("relmq-consumer", "has not left its own and the service's claim of each message as DONE");
	if (bench_number(b, "SELECT SUM(attempts) FROM message_inbox WHERE consumer <> '" BENCH_QUEUE "'") != 0)
		bench_fail("relmq-consumer", "has repeated a call without any failure");

	bench_check_effects(b, count);
	bench_check_totals(b);
}

static void run_relmq(bench *b, bench_series *s, bench_side side)
{
	const job *j = s->arg;
	int64_t count = bench_turn_size(b, j->count);
	pid_t service = start_service(b, j);

	bench_fresh_totals(b);
	bench_refill(b, count, BENCH_BODY, NULL);

	pid_t pid = bench_start(b, "relmq-consumer");
	bench_measure_effects(b, pid, "relmq-consumer", s->name, count, &s->sides[side]);
	bench_await_done(b, pid, 2 * count);
	bench_stop(pid, "relmq-consumer");

	bench_check_alive(service, "service");
	bench_say("  the service's processor us a message: %.1f", (double) bench_cpu_us(service) / (double) count);
	bench_kill(service);
	check_claims(b, count);
}

int main(int argc, char **argv)
{
	bench b;
	bench_yardstick spring = { 0 };
	char handler[TEXT_MAX];

	bench_plan plan = bench_read_plan(&argc, argv, ROUNDS_DEFAULT);
	bool with_spring = bench_flag(&argc, argv, "--spring");
	int64_t calls = bench_option(&argc, argv, "--concurrency", RELMQ__INIT_CONCURRENCY, BENCH_CALLS_MAX);
	job j = { bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX), free_port() };
	if (j.count < COUNT_MIN)
		bench_die("MESSAGES must be at least %d", COUNT_MIN);

	bench_open(&b);
	(void) snprintf(handler, sizeof(handler), "{\"kind\":\"http\",\"url\":\"http://127.0.0.1:%lld/\"}",
	    (long long) j.service_port);
	b.handler = handler;
	b.concurrency = calls;

	install_service(&b);
	if (with_spring)
		bench_yardstick_start(&b, &spring, &plan, SESSIONS);

	bench_series relmq = { .name = "consumer", .turn = run_relmq, .arg = &j };
	for (int round = 0; round < plan.rounds; round++) {
		bench_round(&b, &plan, &relmq);
		bench_yardstick_round(&b, &spring, j.count);
	}

	bench_print_series(&relmq, "");
	bench_yardstick_end(&spring, &relmq);
	bench_print_end();
	bench_close(&b);
	return 0;
}
