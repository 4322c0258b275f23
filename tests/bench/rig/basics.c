/* basics.c - see basics.h. */
#include "basics.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

void bench_die(const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) fputs("bench: ", stderr);
	(void) vfprintf(stderr, fmt, args);
	(void) fputc('\n', stderr);
	va_end(args);
	exit(1);
}

void bench_say(const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) fputs("bench: ", stderr);
	(void) vfprintf(stderr, fmt, args);
	(void) fputc('\n', stderr);
	va_end(args);
}

int64_t bench_operand(int argc, char **argv, int which, int64_t otherwise, int64_t max)
{
	char *end;
	for (int i = 1; i < argc; i++)
		if (strncmp(argv[i], "--", 2) == 0)
			bench_die("%s: this benchmark has no such option; see ./dev bench --help", argv[i]);
	if (argc <= which)
		return otherwise;
	errno = 0;
	long long value = strtoll(argv[which], &end, 10);
	if (errno != 0 || *end != '\0' || value < 1 || value > max)
		bench_die("%s: must be a whole number from 1 to %lld", argv[which], (long long) max);
	return value;
}

bool bench_flag(int *argc, char **argv, const char *name)
{
	for (int i = 1; i < *argc; i++) {
		if (strcmp(argv[i], name) != 0)
			continue;
		memmove(argv + i, argv + i + 1, (size_t) (*argc - i) * sizeof(*argv));
		(*argc)--;
		return true;
	}
	return false;
}

const char *bench_text_option(int *argc, char **argv, const char *name)
{
	for (int i = 1; i < *argc; i++) {
		if (strcmp(argv[i], name) != 0)
			continue;
		if (i + 1 == *argc)
			bench_die("%s needs a value", name);
		const char *value = argv[i + 1];
		memmove(argv + i, argv + i + 2, (size_t) (*argc - i - 1) * sizeof(*argv));
		*argc -= 2;
		return value;
	}
	return NULL;
}

int64_t bench_option(int *argc, char **argv, const char *name, int64_t otherwise, int64_t max)
{
	char *value = (char *) (uintptr_t) bench_text_option(argc, argv, name);
	if (value != NULL && strcmp(value, "0") == 0)
		return 0;
	return bench_operand(value != NULL, &value, 0, otherwise, max);
}

const char *bench_variable(const char *name)
{
	const char *value = getenv(name);
	if (value == NULL)
		bench_die("%s is not set: start this by tests/bench/run.sh", name);
	return value;
}

void *bench_alloc(size_t count, size_t size)
{
	void *memory = calloc(count, size);
	if (memory == NULL)
		bench_die("out of memory");
	return memory;
}

int64_t bench_wall_us(void)
{
	struct timespec now;
	(void) clock_gettime(CLOCK_REALTIME, &now);
	return (int64_t) now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

void bench_pause_ms(int ms)
{
	(void) poll(NULL, 0, ms);
}
