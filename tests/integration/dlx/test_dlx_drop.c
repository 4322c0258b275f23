/* test_dlx_drop.c - a dropped message is in a file first, also after a kill or with a full disk. One test kills
 * replay and drop at random until the parking queue is empty. */
#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <fcntl.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "support/consumer/testdlx.h"
#include "support/env/testchance.h"
#include "support/outbox/testoutbox.h"

static env e;
static arrived got;
static char file[300]; /* holds the dropped messages */

static void close_env(void)
{
	arrived_free(&got);
	free(output);
	consumer_close(&e);
}

TestSuite(drop, .fini = close_env, .timeout = 120);

static void park_numbered(int first, int count)
{
	put_numbered(&e, parked(&e), first, count, 5, NULL);
}

static void name_file(int n)
{
	(void) snprintf(file, sizeof(file), "%s/%s.%d.jsonl", e.dir, e.name, n);
	(void) unlink(file);
}

static void open_queues(void)
{
	consumer_open(&e, &(setup){ 0 });
	name_file(0);
}

/* How often each of the messages stands in the file. */
static void count_saved(int *times, int count)
{
	char *line = NULL;
	size_t room = 0;
	FILE *f = fopen(file, "r");
	for (ssize_t n; f != NULL && (n = getline(&line, &room, f)) > 0;) {
		json_error_t why;
		int number = 0;
		json_t *m = json_loadb(line, (size_t) n, 0, &why);
		const char *id = json_string_value(json_object_get(m, "id"));
		const char *body = json_string_value(json_object_get(m, "body"));
		cr_assert(id != NULL && body != NULL, "%s: %s", why.text, line);
		cr_assert_str_eq(id, body, "whole");
		cr_assert(sscanf(id, "m-%d", &number) == 1 && number >= 1 && number <= count);
		times[number - 1]++;
		json_decref(m);
	}
	free(line);
	if (f != NULL)
		(void) fclose(f);
}

static int saved(int count)
{
	int *times = calloc((size_t) count, sizeof(*times));
	int n = 0;
	count_saved(times, count);
	for (int i = 0; i < count; i++) {
		cr_assert_leq(times[i], 1);
		n += times[i];
	}
	free(times);
	return n;
}

/* --- what is asked -------------------------------------------------------------------------------- */

Test(drop, only_with_their_number, QUICK)
{
	struct stat about;
	open_queues();
	park_numbered(1, 20);
	RUN(2, "drop");
	RUN(2, "drop", "--queue", e.queue, "--yes", "20");
	RUN(2, "drop", "--all", "--yes");
	RUN(0, "drop", "--key", "k-0", "--save", file);
	cr_expect(printed("4 of 20 parked message(s) would be dropped; add --yes 4"), "%s", output);
	RUN(1, "drop", "--key", "k-0", "--save", file, "--yes", "5");
	cr_expect(printed("nothing was dropped: there are 4, not 5"), "%s", output);
	RUN(1, "drop", "--key", "nobody", "--save", file, "--yes", "5");
	cr_expect_neq(access(file, F_OK), 0);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 20);
	RUN(0, "drop", "--key", "k-0", "--save", file, "--yes", "4");
	cr_expect(printed("4 parked message(s) dropped") && printed(file), "%s", output);
	cr_expect_eq(saved(20), 4);
	cr_expect(stat(file, &about) == 0 && (about.st_mode & 077) == 0, "only the owner may read the file");
	RUN(1, "drop", "--all", "--save", file, "--yes", "16");
	cr_expect(printed("File exists"), "%s", output);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 16);
	RUN(1, "drop", "--yes", "1", "--save", file, "m-000005");
	cr_expect(printed("no parked message has id m-000005"), "it is gone: %s", output);
	RUN(0, "import", "--yes", file);
	queue_take(&e, parked(&e), &got);
	arrived_check(&got, 1, 20, 1, 1);
}

/* A terminal where a person would type. */
static proc start_at_terminal(int *terminal)
{
	char *args[] = { "drop", "--all", "--save", file, NULL };
	int keys = dup(STDIN_FILENO);
	*terminal = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC);
	cr_assert(*terminal >= 0 && grantpt(*terminal) == 0 && unlockpt(*terminal) == 0);
	int screen = open(ptsname(*terminal), O_RDWR | O_NOCTTY | O_CLOEXEC);
	cr_assert_eq(dup2(screen, STDIN_FILENO), STDIN_FILENO);
	proc p = env_start(&e, "relmq parked", NULL, args);
	if (keys >= 0)
		(void) dup2(keys, STDIN_FILENO);
	(void) close(keys);
	(void) close(screen);
	EVENTUALLY(SOON_MS, proc_said(&p, "Type their number"));
	return p;
}

/* Only the counted messages are dropped, even if more arrive during the question. */
Test(drop, asks_at_the_terminal, GATE)
{
	int terminal;
	open_queues();
	park_numbered(1, 10);
	proc p = start_at_terminal(&terminal);
	cr_assert_eq(write(terminal, "y\n", 2), 2);
	cr_expect_eq(proc_wait(&p, SOON_MS), 1);
	(void) close(terminal);
	p = start_at_terminal(&terminal);
	proc_signal(&p, SIGINT);
	cr_expect_eq(proc_wait(&p, SOON_MS), 3);
	cr_expect(proc_said(&p, "do it: \nrelmq: nothing was dropped\n"));
	(void) close(terminal);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 10);
	p = start_at_terminal(&terminal);
	park_numbered(11, 10);
	cr_assert_eq(write(terminal, "10\n", 3), 3);
	cr_expect_eq(proc_wait(&p, SOON_MS), 0);
	(void) close(terminal);
	cr_expect_eq(saved(10), 10);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 10);
	queue_take(&e, parked(&e), &got);
	arrived_check(&got, 11, 10, 1, 1);
}

/* --- what can go wrong ----------------------------------------------------------------------------- */

/* A message that could not be written stays parked. */
Test(drop, a_disk_without_room, GATE)
{
	enum { COUNT = 3000 };
	struct rlimit old, little = { 100000, 100000 };
	open_queues();
	park_numbered(1, COUNT);
	cr_assert_eq(getrlimit(RLIMIT_FSIZE, &old), 0);
	little.rlim_max = old.rlim_max;
	(void) signal(SIGXFSZ, SIG_IGN);
	cr_assert_eq(setrlimit(RLIMIT_FSIZE, &little), 0);
	free(output);
	int status = dlx(&e, &output, "drop", "--all", "--save", file, "--yes", "3000", NULL);
	cr_assert_eq(setrlimit(RLIMIT_FSIZE, &old), 0);
	cr_expect_eq(status, 1);
	cr_expect(printed("File too large; nothing was dropped"), "%s", output);
	cr_expect_gt(saved(COUNT), 0, "whole lines");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
}

/* Each message that was in no queue must be in a file. */
static void nothing_is_lost(const int *times, int count)
{
	for (int i = 0; i < count; i++) {
		char id[16];
		(void) snprintf(id, sizeof(id), "m-%06d", i + 1);
		cr_expect(times[i] > 0 || arrived_times(&got, id) > 0, "%s is lost", id);
	}
}

Test(drop, killed_at_any_line, GATE)
{
	enum { COUNT = 1500 }; /* 1000 are saved at a time */
	static const struct {
		const char *fail;
		int left;
	} points[] = { { "dlx.decided=kill@2200", 1500 }, { "dlx.saved=kill@1", 1500 }, { "dlx.saved=kill@2", 500 },
		{ "dlx.given_back=kill@2", 0 } };
	char *args[] = { "drop", "--all", "--save", file, "--yes", "1500", NULL };
	open_queues();
	for (size_t i = 0; i < sizeof(points) / sizeof(points[0]); i++) {
		int times[COUNT] = { 0 };
		name_file((int) i);
		park_numbered(1, COUNT);
		proc d = env_start(&e, "relmq parked", points[i].fail, args);
		cr_assert_eq(proc_wait(&d, SOON_MS), 128 + SIGKILL, "%s", points[i].fail);
		EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == points[i].left);
		queue_take(&e, parked(&e), &got);
		count_saved(times, COUNT);
		nothing_is_lost(times, COUNT);
		arrived_free(&got);
	}
}

/* --- at random ------------------------------------------------------------------------------------- */

enum { MESSAGES = 300, SEEDS = 3, MORTALS = 8 };

/* Replays or drops some messages, and may be killed. False: the command ended normally. */
static bool takes_some(unsigned seed, unsigned round)
{
	static const char *const points[][4] = { { "decided", "sent", "replayed", "given_back" },
		{ "decided", "decided", "saved", "given_back" } };
	char fail[64], limit[16];
	int64_t ready = env_ready(&e, parked(&e));
	bool drops = chance(seed, 0, round, 0, 2) == 0;
	unsigned some = 1 + chance(seed, 0, round, 1, MESSAGES / 5);
	unsigned point = chance(seed, 0, round, 2, 4);
	unsigned hits = point == 3 || (drops && point == 2) ? 1 : drops ? 2 * some : some;
	(void) snprintf(limit, sizeof(limit), "%u", some < ready ? some : (unsigned) ready);
	(void) snprintf(
	    fail, sizeof(fail), "dlx.%s=kill@%u", points[drops][point], 1 + chance(seed, 0, round, 3, hits));
	char *replay[] = { "replay", "--yes", "--limit", limit, NULL };
	char *drop[] = { "drop", "--limit", limit, "--yes", limit, "--save", file, NULL };
	if (ready == 0)
		return false;
	proc p = env_start(&e, "relmq parked", fail, drops ? drop : replay);
	return proc_wait(&p, SOON_MS) == 128 + SIGKILL;
}

Test(drop, killed_again_and_again_until_none_is_left)
{
	unsigned first = chance_setting("RELMQ_SEED", 1);
	unsigned count = chance_setting("RELMQ_SEEDS", getenv("RELMQ_SEED") != NULL ? 1 : SEEDS);
	open_queues();
	for (unsigned seed = first; seed < first + count; seed++) {
		int times[MESSAGES] = { 0 }, deaths = 0;
		park_numbered(1, MESSAGES);
		for (unsigned round = 0; deaths < MORTALS && round < 4 * MORTALS; round++) {
			name_file((int) round);
			deaths += takes_some(seed, round);
			count_saved(times, MESSAGES);
		}
		do /* the broker may still be requeuing the last command's messages */
			RUN(0, "replay", "--yes");
		while (!printed("0 of 0 parked") || env_ready(&e, parked(&e)) > 0);
		queue_take(&e, e.queue, &got);
		cr_log_info("RELMQ_SEED=%u: %d died, %zu are back at work", seed, deaths, got.count);
		nothing_is_lost(times, MESSAGES);
		arrived_free(&got);
	}
}
