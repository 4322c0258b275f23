/* delay.h - a proxy on loopback that makes both servers seem far away: it holds all bytes for half a round trip in each
 * direction. Bandwidth is not limited, and opening a connection costs no round trip. */
#ifndef RELMQ_BENCH_DELAY_H
#define RELMQ_BENCH_DELAY_H

#include <stdint.h>

typedef struct bench_delay bench_delay;
typedef enum bench_route { BENCH_TO_DATABASE, BENCH_TO_BROKER, BENCH_ROUTES } bench_route;

typedef struct bench_delayed {
	int64_t round_trips;     /* how often a client of the database sent something after it had got an answer */
	int64_t pieces, held_us; /* how many reads were passed on, and the sum of their time in the proxy */
	int64_t cpu_us;          /* of the proxy */
} bench_delayed;

/** Starts the proxy's thread. `ports` are the servers'. */
bench_delay *bench_delay_open(const int64_t ports[BENCH_ROUTES], int64_t round_trip_ms);
/** Holds bytes for another time from now on. */
void bench_delay_change(bench_delay *d, int64_t round_trip_ms);
int64_t bench_delay_port(const bench_delay *d, bench_route route);
/** What has passed since the previous call. */
bench_delayed bench_delay_take(bench_delay *d);
/** The mean round trip that the proxy really added. */
double bench_delay_ms(const bench_delayed *passed);
/** Accepts NULL. */
void bench_delay_close(bench_delay *d);

#endif
