/* cost.c - measures the time, processor time and memory of a turn, and sums turns up. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "bench.h"

int64_t bench_peak_kib(pid_t pid)
{
	char path[64];
	char line[256];
	long long kib = 0;
	(void) snprintf(path, sizeof(path), "/proc/%ld/status", (long) pid);
	FILE *f = fopen(path, "r");
	while (f != NULL && fgets(line, sizeof(line), f) != NULL)
		if (sscanf(line, "VmHWM: %lld", &kib) == 1)
			break;
	if (f != NULL)
		(void) fclose(f);
	return kib;
}

/* User and system time of a process, fields 14 and 15 of its stat; 0 when there is none. */
int64_t bench_cpu_us(pid_t pid)
{
	char path[64];
	char line[1024] = "";
	unsigned long user = 0, kernel = 0;
	if (pid == 0)
		return 0;
	(void) snprintf(path, sizeof(path), "/proc/%ld/stat", (long) pid);
	FILE *f = fopen(path, "r");
	if (f == NULL)
		return 0;
	size_t n = fread(line, 1, sizeof(line) - 1, f);
	(void) fclose(f);
	line[n] = '\0';
	const char *behind_name = strrchr(line, ')');
	if (behind_name == NULL ||
	    sscanf(behind_name + 1, " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu", &user, &kernel) != 2)
		return 0;
	return (int64_t) (user + kernel) * (1000000 / sysconf(_SC_CLK_TCK));
}

static void read_cpu(const bench *b, pid_t pid, int64_t us[3])
{
	us[0] = bench_cpu_us(pid);
	us[1] = bench_cpu_us(b->database);
	us[2] = bench_cpu_us(b->broker);
}

void bench_begin(const bench *b, bench_span *s, pid_t pid)
{
	read_cpu(b, pid, s->cpu_us);
	if (b->far)
		(void) bench_delay_take(b->delay);
	s->began_us = relmq__now_us();
}

void bench_measure(const bench *b, bench_span *s, pid_t pid)
{
	int64_t now[3];
	s->seconds = (double) (relmq__now_us() - s->began_us) / 1e6;
	read_cpu(b, pid, now);
	for (int i = 0; i < 3; i++)
		s->cpu_us[i] = now[i] - s->cpu_us[i];
	s->delayed = b->far ? bench_delay_take(b->delay) : (bench_delayed){ 0 };
	s->peak_kib = bench_peak_kib(pid);
}

void bench_end(const bench *b, bench_span *s, pid_t pid, const char *what, int64_t count)
{
	bench_measure(b, s, pid);
	s->count = count;
	double n = (double) count;
	bench_say("%s%s%s: %lld in %.2f s, %.0f/s; processor us a message: itself %.1f, database %.1f, broker %.1f",
	    what, b->programs != NULL ? ", the other build" : "", b->far ? ", far" : "", (long long) count, s->seconds,
	    n / s->seconds, (double) s->cpu_us[0] / n, (double) s->cpu_us[1] / n, (double) s->cpu_us[2] / n);
	if (b->far)
		bench_say(
		    "  %.3f database round trips a message, %.2f ms each; the proxy's processor us a message: %.1f",
		    (double) s->delayed.round_trips / n, bench_delay_ms(&s->delayed), (double) s->delayed.cpu_us / n);
}

void bench_add(bench_tally *t, const bench_span *s)
{
	t->rates[t->turns++] = (double) s->count / s->seconds;
	t->count += (double) s->count;
	t->seconds += s->seconds;
	for (int i = 0; i < 3; i++)
		t->cpu_us[i] += (double) s->cpu_us[i];
	t->delayed.round_trips += s->delayed.round_trips;
	t->delayed.pieces += s->delayed.pieces;
	t->delayed.held_us += s->delayed.held_us;
	t->peak_kib = s->peak_kib > t->peak_kib ? s->peak_kib : t->peak_kib;
}

double bench_rate(const bench_tally *t)
{
	return t->count / t->seconds;
}

static int by_value(const void *a, const void *b)
{
	double x = *(const double *) a, y = *(const double *) b;
	return x < y ? -1 : x > y;
}

double bench_median(double *values, int64_t count)
{
	qsort(values, (size_t) count, sizeof(*values), by_value);
	return (values[(count - 1) / 2] + values[count / 2]) / 2;
}

void bench_wait_quiet(const bench *b)
{
	enum { LOOK_MS = 500, LOOKS = 40, QUIET_US = 50000 };
	for (int i = 0; i < LOOKS; i++) {
		int64_t before = bench_cpu_us(b->database) + bench_cpu_us(b->broker);
		bench_pause_ms(LOOK_MS);
		if (bench_cpu_us(b->database) + bench_cpu_us(b->broker) - before <= QUIET_US)
			return;
	}
	bench_say("the servers do not come to rest: going on");
}
