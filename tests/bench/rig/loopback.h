/* loopback.h - TCP sockets on 127.0.0.1, where the private stack listens. Connected sockets block, and send at once. */
#ifndef RELMQ_BENCH_LOOPBACK_H
#define RELMQ_BENCH_LOOPBACK_H

#include <stdint.h>

/** Listens on a free port. */
int bench_listen(void);
int64_t bench_port(int listener);
int bench_accept(int listener);
int bench_dial(int64_t port);

#endif
