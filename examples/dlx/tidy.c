/* examples/dlx/tidy.c - deals with the parked messages that need no person, for example once a night:
 *
 *     tidy QUEUE FILE
 *
 * A message that failed because a service was down is replayed. A price that is a day old is worthless, so its message
 * is written to FILE and dropped. All other messages stay for `relmq parked list`. Start reading at decide().
 *
 * The broker's address comes from the environment: RELMQ_AMQP_URI=amqp://user:password@host/vhost. Or
 * RELMQ_CONFIG names the programs' configuration file, which may also say "broker": "none".
 */
#include <relmq/dlx.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { DAY_S = 86400 };

static relmq_dlx *parking;

/* Writes one line per message. The line must be on disk before the message is dropped. */
static int save(FILE *file, const relmq_parked *m)
{
	size_t len;
	const char *body = relmq_parked_body(m, &len);
	return fprintf(file, "%s ", relmq_parked_id(m)) > 0 && fwrite(body, 1, len, file) == len &&
	    fputc('\n', file) != EOF && fflush(file) == 0 && fsync(fileno(file)) == 0;
}

static relmq_fate decide(const relmq_parked *m, void *arg)
{
	if (strstr(relmq_parked_reason(m), "503") != NULL)
		return RELMQ_REPLAY;
	if (strcmp(relmq_parked_type(m), "price") == 0 && relmq_parked_age_s(m) > DAY_S)
		return save(arg, m) ? RELMQ_DROP : RELMQ_KEEP;
	return RELMQ_KEEP;
}

static void on_signal(int number)
{
	(void) number;
	relmq_dlx_stop(parking);
}

static int tidy(const char *queue, FILE *file)
{
	relmq_error err;
	relmq_dlx_counts n = RELMQ_DLX_COUNTS_INIT;
	struct sigaction action = { .sa_handler = on_signal };
	(void) sigaction(SIGINT, &action, NULL);
	(void) sigaction(SIGTERM, &action, NULL);
	relmq_code code = relmq_dlx_each(parking, queue, decide, file, &n, &err);
	printf("%llu replayed, %llu dropped, %llu stay\n", (unsigned long long) n.replayed,
	    (unsigned long long) n.dropped, (unsigned long long) (n.there - n.replayed - n.dropped));
	if (code != RELMQ_OK)
		fprintf(stderr, "tidy: %s\n", err.text);
	return code == RELMQ_OK ? 0 : 1;
}

int main(int argc, char **argv)
{
	relmq_error err;
	relmq_dlx_opts o = RELMQ_DLX_OPTS_INIT;
	FILE *file = argc == 3 ? fopen(argv[2], "a") : NULL;
	if (file == NULL) {
		fprintf(stderr, "usage: tidy QUEUE FILE\n");
		return 2;
	}
	o.config_file = getenv("RELMQ_CONFIG");
	o.amqp_uri = getenv("RELMQ_AMQP_URI");
	int status = 1;
	if (relmq_dlx_open(&parking, &o, &err) == RELMQ_OK)
		status = tidy(argv[1], file);
	else
		fprintf(stderr, "tidy: %s\n", err.text);
	relmq_dlx_close(parking);
	(void) fclose(file);
	return status;
}
