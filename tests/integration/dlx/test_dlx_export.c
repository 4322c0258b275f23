/* test_dlx_export.c - export and import keep every byte, and lose or double no message after a kill. A damaged file
 * imports nothing. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "support/consumer/testdlx.h"
#include "support/outbox/testoutbox.h"

enum { MANY = MEMORY_IS_ITS_OWN ? 20000 : 2000, MOST_KIB = 48 << 10, FILES = 2 };

static env e;
static arrived got;
static char files[FILES][300];

static void open_env(void)
{
	consumer_open(&e, &(setup){ 0 });
	for (int i = 0; i < FILES; i++)
		(void) snprintf(files[i], sizeof(files[i]), "%s/%s.%d.jsonl", e.dir, e.name, i);
}

static void close_env(void)
{
	for (int i = 0; i < FILES; i++)
		(void) unlink(files[i]);
	arrived_free(&got);
	free(output);
	consumer_close(&e);
}

TestSuite(dlx_export, .init = open_env, .fini = close_env, .timeout = 120);

static void write_file(const char *path, const char *text)
{
	FILE *f = fopen(path, "w");
	cr_assert_not_null(f);
	cr_assert_geq(fputs(text, f), 0);
	cr_assert_eq(fclose(f), 0);
}

static void check_file(const char *path, const char *text)
{
	proc file = { 0, "" };
	(void) snprintf(file.log, sizeof(file.log), "%s", path);
	char *found = proc_log(&file);
	cr_expect_str_eq(found, text); /* each once, in order */
	free(found);
}

static void check_parked(int64_t count)
{
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == count);
}

/* Every kind of property and header, as the broker delivers it. */
static char *rich_lines(void)
{
	char *text = NULL;
	int n = asprintf(&text,
	    "{\"id\":\"a \\\"1\\\"\",\"queue\":\"%s\",\"key\":\"anna\",\"type\":\"order\",\"exchange\":\"shop\","
	    "\"routing_key\":\"order.new\",\"reason\":\"no such customer\",\"attempts\":3,"
	    "\"properties\":{\"type\":\"order\",\"content_type\":\"text/plain\","
	    "\"correlation_id\":\"\",\"delivery_mode\":2,\"priority\":4,\"timestamp\":1765000000},"
	    "\"headers\":{\"bytes\":{\"$bytes\":\"AP8=\"},\"i32\":{\"$int32\":-5},\"list\":[1,\"a\","
	    "{\"b\":[]}],\"none\":null,\"real\":0.1,\"when\":{\"$timestamp\":1765000000},\"whole\":5.0,"
	    "\"x-relmq-attempt\":3,\"x-relmq-exchange\":\"shop\",\"x-relmq-key\":\"anna\","
	    "\"x-relmq-reason\":\"no such customer\",\"x-relmq-routing-key\":\"order.new\",\"yes\":true},"
	    "\"body\":\"{\\\"n\\\":1}\\u000a\xe2\x82\xac\"}\n"
	    "{\"id\":{\"$text\":\"/wA=\"},\"queue\":\"%s\",\"key\":\"\",\"type\":\"\",\"reason\":\"\",\"attempts\":1,"
	    "\"properties\":{\"delivery_mode\":2},\"headers\":{},\"body_base64\":\"AAECAw==\"}\n"
	    "{\"id\":null,\"queue\":\"%s\",\"key\":\"\",\"type\":\"\",\"reason\":\"\",\"attempts\":1,"
	    "\"properties\":{\"delivery_mode\":2},\"headers\":{},\"body\":\"\"}\n",
	    e.queue, e.queue, e.queue);
	cr_assert_gt(n, 0);
	return text;
}

Test(dlx_export, comes_back_as_it_was, QUICK)
{
	struct stat st;
	char *lines = rich_lines();
	write_file(files[0], lines);
	RUN(0, "import", files[0]);
	cr_assert(printed("3 message(s) would be imported; add --yes to do it"), "%s", output);
	check_parked(0);
	RUN(0, "import", "--yes", files[0]);
	cr_assert(printed("3 message(s) imported"), "%s", output);
	for (int i = 0; i < 2; i++) { /* the broker's delivery count is left out */
		check_parked(3);
		RUN(0, "export");
		cr_expect_str_eq(output, lines); /* each once, in order */
	}
	RUN(0, "export", "--save", files[1]);
	cr_expect(printed("3 of 3 parked message(s) exported to "), "%s", output);
	check_file(files[1], lines);
	cr_assert_eq(stat(files[1], &st), 0);
	cr_expect_eq(st.st_mode & 0777, 0600, "secrets of anybody are for their owner");
	RUN(1, "export", "--save", files[1]);
	cr_expect(printed("File exists"), "%s", output);
	check_file(files[1], lines);
	RUN(0, "import", "--yes", files[0]);
	cr_expect(printed("0 message(s) imported, 3 were parked already"), "%s", output);
	check_parked(3);
	free(lines);
}

/* The message's reason and origin are in headers that only the broker writes. */
Test(dlx_export, what_the_broker_has_parked)
{
	put_expiring(&e, "late");
	RUN(0, "export", "--save", files[0]);
	RUN(0, "export");
	char *before = output;
	output = NULL;
	cr_expect_not_null(strstr(before, "\"reason\":\"expired"), "%s", before);
	check_file(files[0], before);
	queue_take(&e, parked(&e), &got);
	RUN(0, "import", "--yes", files[0]);
	check_parked(1);
	RUN(0, "export");
	cr_expect_str_eq(output, before); /* nothing is lost */
	free(before);
}

Test(dlx_export, the_chosen_ones)
{
	put_numbered(&e, parked(&e), 1, 5, 5, NULL);
	RUN(0, "export", "m-000002", "m-000004");
	cr_expect(
	    printed("\"id\":\"m-000002\"") && printed("\"id\":\"m-000004\"") && !printed("m-000003"), "%s", output);
	RUN(0, "export", "--key", "k-3", "--save", files[0]);
	cr_expect(printed("1 of 5 parked message(s)"), "%s", output);
	RUN(1, "export", "m-000006", "--save", files[1]);
	cr_expect_neq(access(files[1], F_OK), 0, "an empty file would block the next export");
	RUN(1, "export", "m-000006");
	cr_expect(printed("no parked message has id m-000006"), "%s", output);
	check_parked(5);
}

/* One bad line stops the whole import, so the repaired file can be imported whole. */
Test(dlx_export, spoilt_files, QUICK)
{
	static const char good[] = "{\"id\":\"a\",\"body\":\"b\"}\n";
	char text[400];
	(void) snprintf(text, sizeof(text),
	    "%s\n{\"id\":\"b\",\"bdoy\":\"c\"}\n{\"queue\":\"elsewhere\",\"body\":\"\"}\n{\"id\":", good);
	write_file(files[0], text);
	RUN(1, "import", "--yes", files[0]);
	cr_expect(printed("line 1: it names no queue: add --queue") && printed("line 3: bdoy means nothing here") &&
	        printed("line 4: queue elsewhere is not configured") && printed("line 5: no JSON object") &&
	        printed("ends in the middle of it") && printed("4 line(s) of ") && printed("nothing was imported"),
	    "%s", output);
	check_parked(0);
	write_file(files[0], good);
	RUN(0, "import", "--yes", "--queue", e.queue, files[0]);
	check_parked(1);
	RUN(1, "import", "--yes", "missing.jsonl");
	cr_expect(printed("cannot read missing.jsonl: No such file"), "%s", output);
	RUN(2, "import");
	RUN(2, "import", "--key", "k", files[0]);
}

/* --- as other programs hand it over ------------------------------------------------------------ */

/* The first file goes through `filter` into the standard input of an import. */
static int import_piped(const char *filter, const char *operand)
{
	char line[1500];
	(void) snprintf(line, sizeof(line), "(%s) <'%s' | '%s/relmq' --config '%s' parked import --yes %s >'%s' 2>&1",
	    filter, files[0], RELMQ_BINARY_DIR, e.config, operand, files[1]);
	int status = system(line);
	return WEXITSTATUS(status);
}

Test(dlx_export, pipes_line_ends_blank_lines_and_byte_order_marks)
{
	static const char *const filters[] = { "cat", "jq -s . | jq -c '.[]'", "sed 's/^/ /; s/$/\\r/'", "sed G",
		"head -c -1", "sed 's/^/\ufeff/'" };
	put(&e, parked(&e), (note[]){ { .id = "a\"}],\\" }, { .id = "[{\u20ac" } }, 2);
	RUN(0, "export", "--save", files[0]);
	for (size_t i = 0; i < sizeof(filters) / sizeof(filters[0]); i++) {
		check_parked(2);
		queue_take(&e, parked(&e), &got);
		cr_expect_eq(import_piped(filters[i], i % 2 == 0 ? "-" : "/dev/stdin"), 0, "%s", filters[i]);
		check_file(files[1], "2 message(s) imported\n");
		RUN(0, "export");
		check_file(files[0], output);
	}
}

Test(dlx_export, mistakes_are_named_with_their_line)
{
	static const char *const cases[][2] = {
		{ "[{\"body\":\"\"}]", "each line: convert it with `jq -c '.[]'`" },
		{ "\n{\r\n\"body\":\"\"\r\n}", "each line: convert it with `jq -c .`" },
		{ "{\"body\":\"\"}{}", "line 1: more follows the object" },
		{ "\n{\"body\":\"\",}", "line 2: a trailing comma" },
		{ "{\"body\":\"\"}\n// x\n", "line 2: a comment" },
		{ "{\"body\":\"\"\n{\"Body\":\"\"}\n", "line 2: Body means nothing here; keys are in lower case" },
		{ "{\"properties\":{\"priority\":\"4\"}}", "line 1: priority is text: write a number without quotes" },
		{ "1", "line 1: no JSON object" },
		{ "\xff\xfe{", "is UTF-16 text" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		write_file(files[0], cases[i][0]);
		RUN(1, "import", "--yes", "--queue", e.queue, files[0]);
		cr_expect(printed(cases[i][1]), "%s", output);
	}
	check_parked(0);
}

Test(dlx_export, a_wrong_queue_brings_the_known_ones, QUICK)
{
	write_file(files[0], "{\"queue\":\"elsewhere\",\"body\":\"\"}");
	RUN(1, "import", files[0]);
	cr_expect_not_null(strstr(output, "; known: "), "%s", output);
	cr_expect(printed(e.queue), "%s", output);
	RUN(1, "list", "--queue", "elsewhere");
	cr_expect(printed("; known: ") && printed(e.queue), "%s", output);
}

Test(dlx_export, sighup_ends_the_wait_for_a_pipe)
{
	int fd;
	(void) signal(SIGHUP, SIG_DFL);
	cr_assert_eq(mkfifo(files[0], 0600), 0);
	proc p = env_start(&e, "relmq parked", NULL, (char *[]){ "import", "--yes", files[0], NULL });
	EVENTUALLY(10000, (fd = open(files[0], O_WRONLY | O_NONBLOCK)) >= 0);
	cr_assert_gt(dprintf(fd, "{\"queue\":\"%s\",\"body\":\"\"}\n", e.queue), 0);
	proc_signal(&p, SIGHUP);
	cr_expect_eq(proc_wait(&p, 10000), 3);
	(void) close(fd);
	check_parked(0);
}

/* --- death ------------------------------------------------------------------------------------- */

static void killed(const char *at, char *const *args)
{
	proc p = env_start(&e, "relmq parked", at, args);
	int status = proc_wait(&p, SOON_MS);
	char *log = proc_log(&p);
	cr_assert_eq(status, 128 + SIGKILL, "%s: %d: %s", at, status, log);
	free(log);
}

/* A second import adds the missing messages. Messages that were in flight when the first import died may arrive
 * after the second has read the queue. */
Test(dlx_export, import_is_killed)
{
	enum { COUNT = 2000 };
	static const char *const points[] = { "dlx.sent=kill@700", "dlx.replayed=kill@300" };
	char *args[] = { "import", "--yes", files[0], NULL };
	put_numbered(&e, parked(&e), 1, COUNT, 7, NULL);
	RUN(0, "export", "--save", files[0]);
	for (size_t i = 0; i < sizeof(points) / sizeof(points[0]); i++) {
		check_parked(COUNT);
		queue_take(&e, parked(&e), &got);
		arrived_free(&got);
		killed(points[i], args);
		EVENTUALLY(10000, env_ready(&e, parked(&e)) > 0);
		RUN(0, "import", "--yes", files[0]);
		cr_expect(printed(" were parked already"), "%s", output);
		EVENTUALLY(10000, env_ready(&e, parked(&e)) >= COUNT);
		queue_take(&e, parked(&e), &got);
		arrived_check(&got, 1, COUNT, 1, 2);
		arrived_free(&got);
		RUN(0, "import", "--yes", files[0]);
	}
}

Test(dlx_export, export_is_killed)
{
	char *args[] = { "export", "--save", files[0], NULL };
	put_numbered(&e, parked(&e), 1, 50, 5, NULL);
	killed("dlx.decided=kill@40", args);
	cr_expect_neq(access(files[0], F_OK), 0, "half a file has the name");
	check_parked(50);
	RUN(0, "export", "--save", files[0]);
	cr_expect(printed("50 of 50"), "%s", output); /* none is lost */
}

/* --- size -------------------------------------------------------------------------------------- */

Test(dlx_export, memory_is_bounded)
{
	char words[60];
	struct rusage children;
	FILE *f = fopen(files[0], "w");
	cr_assert_not_null(f);
	for (int i = 0; i < MANY; i++)
		(void) fprintf(f, "{\"id\":\"%d\",\"queue\":\"%s\",\"body\":\"%03000d\"}\n", i, e.queue, i);
	cr_assert_eq(fclose(f), 0);
	RUN(0, "import", "--yes", files[0]);
	(void) snprintf(words, sizeof(words), "%d message(s) imported", MANY);
	cr_expect(printed(words), "%s", output); /* none is lost */
	check_parked(MANY);
	RUN(0, "export", "--save", files[1]);
	(void) snprintf(words, sizeof(words), "%d of %d", MANY, MANY);
	cr_expect(printed(words), "%s", output);
	cr_assert_eq(getrusage(RUSAGE_CHILDREN, &children), 0);
	cr_expect(children.ru_maxrss < MOST_KIB || !MEMORY_IS_ITS_OWN);
}
