/* basics.h - a benchmark's command line, environment and clock, and its lines on stderr. Knows no server. */
#ifndef RELMQ_BENCH_BASICS_H
#define RELMQ_BENCH_BASICS_H

#include <stddef.h>
#include <stdint.h>

_Noreturn void bench_die(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void bench_say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/** An operand that is a number from 1 to `max`; `otherwise` when there are fewer operands. Call it
 *  after all options are taken out: it refuses any other. */
int64_t bench_operand(int argc, char **argv, int which, int64_t otherwise, int64_t max);
/** Options stand anywhere and are taken out of argv. */
bool bench_flag(int *argc, char **argv, const char *name);
/** `name NUMBER`, from 0 to `max`. */
int64_t bench_option(int *argc, char **argv, const char *name, int64_t otherwise, int64_t max);
/** `name TEXT`; NULL when the option is absent. */
const char *bench_text_option(int *argc, char **argv, const char *name);
const char *bench_variable(const char *name);
/** Like calloc(), but never NULL. */
void *bench_alloc(size_t count, size_t size);
void bench_pause_ms(int ms);
int64_t bench_wall_us(void);

#endif
