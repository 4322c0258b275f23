/* dlx/commands/drop.c - `relmq parked drop`: writes parked messages to a file, then removes them.
 *
 * The first walk counts, so no message is held while a person checks the number. The second walk drops only the
 * counted messages, even if others were parked meanwhile. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/error.h"
#include "base/idset.h"
#include "base/minmax.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/safe_file.h"
#include "dlx/commands/select.h"
#include "dlx/operate/mover.h"
#include "dlx/parking/decided.h"
#include "dlx/table/parked_json.h"
#include "program/action.h"
#include "program/table.h"

enum { SAY_ROWS = 100, LINE_KEPT = 1 << 20, POLL_MS = 250 };

typedef struct dropping {
	relmq__selector selected;
	relmq__command_action command;
	relmq__mover mover; /* the first walk, which only counts, uses mover.walk too */
	bool verbose;
	const char *yes; /* the count that was given with --yes */
	const char *path;
	char name[48];
	int file;       /* that receives the dropped messages; -1: not open */
	int error;      /* errno of the file's first failure */
	uint64_t bytes; /* of whole lines in the file */
	relmq__buf line;
	relmq__idset counted; /* hashes of the counted messages */
	uint64_t count;
	relmq__progress_line progress;
} dropping;

/* --- counting ---------------------------------------------------------------------------------- */

static void report(void *arg)
{
	dropping *d = arg;
	if (!d->verbose)
		relmq__selector_report(&d->mover.walk, &d->progress);
}

static void print_row(dropping *d, const relmq__parked *m)
{
	static const relmq__table_column columns[] = { { "", .whole = true }, { "", .width = 36 }, { "", .width = 60 },
		{ 0 } };
	relmq__table t = { stdout, .columns = columns };

	if (d->count == SAY_ROWS + 1 && !d->verbose)
		(void) printf("...\n");
	if (d->count > SAY_ROWS && !d->verbose)
		return;

	relmq__progress_line_clear(&d->progress);
	relmq__table_text(&t, "would drop");
	relmq__table_text(&t, m->id);
	relmq__table_text(&t, m->reason);
}

static relmq__decision count_one(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	dropping *d = arg;
	if (relmq__selector_is_over(&d->selected))
		return RELMQ__ENOUGH;
	if (!relmq__selector_takes(&d->selected, m) || !relmq__idset_add(&d->counted, relmq__decided_hash(msg, m)))
		return RELMQ__KEEP;

	d->count++;
	print_row(d, m);
	return RELMQ__KEEP;
}

static relmq_code walk(dropping *d, relmq__error *err)
{
	relmq_code code = relmq__selector_walk(&d->selected, &d->mover.walk, err);
	relmq__progress_line_clear(&d->progress);
	return code;
}

/* --- asking ------------------------------------------------------------------------------------ */

/* Reads a line from the terminal; "" if a signal came first. */
static void read_answer(const dropping *d, char *text, size_t size)
{
	struct pollfd fd = { .fd = STDIN_FILENO, .events = POLLIN };
	text[0] = '\0';
	while (!*d->mover.walk.stop)
		if (poll(&fd, 1, POLL_MS) > 0)
			break;

	ssize_t n = *d->mover.walk.stop ? 0 : read(STDIN_FILENO, text, size - 1);
	if (n <= 0)
		(void) printf("\n");
	text[n > 0 ? n : 0] = '\0';
	text[strcspn(text, "\r\n")] = '\0';
}

/* The count that was given with --yes or typed at the terminal. NULL: a dry run. */
static const char *ask(const dropping *d, char answer[64])
{
	unsigned long long count = d->count;
	bool asks = d->yes == NULL && count > 0 && isatty(STDIN_FILENO) == 1;

	(void) printf(
	    "%llu of %llu parked message(s) would be dropped", count, (unsigned long long) d->mover.walk.there);
	if (asks)
		(void) printf(", and kept in %s. Type their number to do it: ", d->path);
	else if (d->yes == NULL && count > 0)
		(void) printf("; add --yes %llu to do it\n", count);
	else
		(void) printf("\n");

	(void) fflush(stdout);
	if (asks)
		read_answer(d, answer, 64);
	return asks ? answer : d->yes;
}

/* --- dropping ----------------------------------------------------------------------------------- */

static relmq_code check_file(dropping *d, bool ok, relmq__error *err)
{
	if (!ok && d->error == 0)
		d->error = errno;
	if (d->error == 0)
		return RELMQ_OK;
	return relmq__fail_from(
	    err, RELMQ_EINVAL, 0, RELMQ_FROM_OS, d->error, "cannot write %s: %s", d->path, strerror(d->error));
}

/* Only the owner may read the file, because messages may hold secrets. */
static relmq_code open_file(dropping *d, relmq__error *err)
{
	d->file = open(d->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (d->file < 0)
		return check_file(d, false, err);
	return check_file(d, relmq__sync_folder(d->path), err);
}

/* Writes line by line, so that a kill or a full disk leaves whole lines, which can be imported. */
static bool write_line(dropping *d)
{
	const char *at = d->line.data;
	const char *end = at + d->line.len;

	while (at < end) {
		ssize_t n = write(d->file, at, (size_t) (end - at));
		if (n < 0 && errno != EINTR)
			break;
		at += relmq__max(n, 0);
	}

	if (at == end) {
		d->bytes += d->line.len;
		return true;
	}

	d->error = errno;
	int cut = ftruncate(d->file, (off_t) d->bytes); /* removes a partial line; else import will report it */
	(void) cut;
	return false;
}

static relmq__decision drop_one(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	dropping *d = arg;
	if (d->count == 0 || d->line.failed)
		return RELMQ__ENOUGH;
	if (!relmq__selector_takes(&d->selected, m) || !relmq__idset_has(&d->counted, relmq__decided_hash(msg, m)))
		return RELMQ__KEEP;

	relmq__buf_trim(&d->line, LINE_KEPT);
	relmq__parked_to_json(&d->line, msg, d->mover.walk.queue);
	if (d->line.failed)
		return RELMQ__ENOUGH;

	bool is_written = write_line(d);
	if (check_file(d, is_written, NULL) != RELMQ_OK)
		return RELMQ__ENOUGH;

	d->count--;
	return RELMQ__DROP;
}

static relmq_code save(void *arg, relmq__error *err)
{
	dropping *d = arg;
	return check_file(d, fsync(d->file) == 0, err);
}

/* Walks the messages a second time, with fresh counters, and drops those that the first walk counted. */
static relmq_code drop(dropping *d, const relmq__settings *s, relmq__error *err)
{
	const volatile sig_atomic_t *stop = d->mover.walk.stop;

	d->selected.taken = 0;
	d->selected.rows.changes = true;
	d->command.record.total = d->count;
	d->mover = (relmq__mover){ .choose = drop_one, .save = save, .meanwhile = report, .arg = d };
	relmq__mover_init(&d->mover, s, &d->command.record, stop);

	relmq_code code = open_file(d, err);
	if (code == RELMQ_OK)
		code = relmq__mover_end(&d->mover, walk(d, err), err);
	relmq__failure_updates_warn(&d->mover.failures);

	if (code == RELMQ_OK)
		code = d->line.failed ? relmq__fail_nomem(err) : check_file(d, true, err);

	if (d->file >= 0 && d->bytes == 0)
		(void) unlink(d->path); /* this command made the empty file */
	if (d->file >= 0)
		(void) close(d->file); /* the dropped messages are already synced */
	return code;
}

static int finish(const dropping *d, relmq_code code, const relmq__error *err)
{
	if (d->mover.walk.dropped > 0)
		(void) printf("%llu parked message(s) dropped; %s has them\n",
		    (unsigned long long) d->mover.walk.dropped, d->path);
	if (code != RELMQ_OK)
		return relmq__program_fail(
		    "%s; %s", err->text, d->mover.walk.dropped > 0 ? "the rest stays parked" : "nothing was dropped");

	/* A row that was chosen is not dropped if `watch` takes it before the claim. */
	uint64_t left = d->command.record.total - d->mover.walk.dropped;
	if (left == 0)
		return RELMQ__EXIT_OK;

	(void) relmq__program_fail("%llu message(s) %s", (unsigned long long) left,
	    *d->mover.walk.stop ? "stay parked: stopped" : "were not there any more");
	return *d->mover.walk.stop ? RELMQ__EXIT_STOPPED : RELMQ__EXIT_FAILED;
}

static void name_file(dropping *d)
{
	time_t now = time(NULL);
	struct tm utc;
	(void) strftime(d->name, sizeof(d->name), "relmq-dropped-%Y%m%dT%H%M%SZ.jsonl", gmtime_r(&now, &utc));
	if (d->path == NULL)
		d->path = d->name;
}

static int ask_and_drop(dropping *d, const relmq__settings *s)
{
	relmq__error err = {};
	char count[24], answer[64];
	int missing = relmq__selector_tell_missing(&d->selected, &d->mover.walk);
	if (missing != RELMQ__EXIT_OK && d->count == 0)
		return missing;

	const char *typed = ask(d, answer);
	(void) snprintf(count, sizeof(count), "%llu", (unsigned long long) d->count);
	if (typed == NULL)
		return missing;

	if (typed[0] == '\0') {
		(void) relmq__program_fail("nothing was dropped");
		return *d->mover.walk.stop ? RELMQ__EXIT_STOPPED : RELMQ__EXIT_FAILED;
	}
	if (strcmp(typed, count) != 0)
		return relmq__program_fail("nothing was dropped: there are %s, not %s", count, typed);
	if (d->count == 0)
		return RELMQ__EXIT_OK;

	relmq_code code = drop(d, s, &err);
	int status = relmq__command_action_end(&d->command, finish(d, code, &err), &err);
	return status != RELMQ__EXIT_OK ? status : missing;
}

int relmq__dlx_drop(const relmq__settings *s, const relmq__args *a)
{
	static dropping d;
	relmq__error err;
	int status = relmq__selector_init(&d.selected, s, a, RELMQ__TO_DROP);
	if (status != RELMQ__EXIT_OK)
		return status;
	if (relmq__selector_is_empty(&d.selected) && !relmq__args_has(a, "--all"))
		return relmq__program_misuse(
		    "drop which? Give ids or a filter; for all messages, also of one --queue, give --all");

	d.verbose = relmq__args_has(a, "--verbose");
	d.yes = relmq__args_text(a, "--yes");
	d.path = relmq__args_text(a, "--save");
	name_file(&d);
	relmq__command_action_init(&d.command, RELMQ__ACT_DROP, relmq__args_text(a, "--why"), a);
	d.selected.action = &d.command;

	d.mover.walk =
	    (relmq__walk){ .decide = count_one, .meanwhile = report, .arg = &d, .stop = relmq__program_catch_stop() };
	if (!relmq__idset_init(&d.counted, 0))
		return relmq__program_fail("out of memory");

	if (walk(&d, &err) != RELMQ_OK)
		status = relmq__program_fail("%s", err.text);
	else if (*d.mover.walk.stop)
		status = RELMQ__EXIT_STOPPED;
	else
		status = ask_and_drop(&d, s);

	relmq__idset_free(&d.counted);
	relmq__buf_free(&d.line);
	relmq__mover_free(&d.mover);
	return status;
}
