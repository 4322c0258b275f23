/* listener.c - see listener.h. */
#include "listener.h"

#include <stdio.h>

enum { TEXT_MAX = 700 };

void bench_listener_install(bench *b)
{
	char out[TEXT_MAX];
	bench_sql(b,
	    "CREATE TABLE bench_inbox (id VARBINARY(255) PRIMARY KEY,"
	    " at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6), KEY (at))");
	(void) snprintf(out, sizeof(out), "%s/spring", b->dir);
	bench_say("installing the listener");
	char *argv[] = { RELMQ_SOURCE_DIR "/tests/bench/peers/install.sh", "spring", out, NULL };
	(void) bench_await(b, bench_spawn("install.sh", argv), "install.sh");
}

pid_t bench_listener_start(const bench *b, char *class_name, int64_t listeners, char *option, char *other_option)
{
	char path[TEXT_MAX], calls[TEXT_MAX];
	(void) snprintf(path, sizeof(path), "%s/spring:%s/spring/libraries/*", b->dir, b->dir);
	(void) snprintf(calls, sizeof(calls), "--calls=%lld", (long long) listeners);
	char *java[] = { "java", "-Xmx256m", "-XX:+UseParallelGC", "-XX:-UsePerfData", "-cp", path, class_name, calls,
		option, other_option, NULL };
	return bench_spawn("java", java);
}
