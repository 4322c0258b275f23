/* listener.h - installs and starts the Spring AMQP listeners of peers/spring. Needs Java 25 and Maven. */
#ifndef RELMQ_BENCH_LISTENER_H
#define RELMQ_BENCH_LISTENER_H

#include "bench.h"

/** Compiles the listeners, and creates their table bench_inbox. */
void bench_listener_install(bench *b);
/** Starts the class with up to two options, which may be NULL. The process is named "java". */
pid_t bench_listener_start(const bench *b, char *class_name, int64_t listeners, char *option, char *other_option);

#endif
