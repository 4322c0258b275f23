/* dlx/commands/export.c - `relmq parked export`: writes parked messages as lines of JSON to standard output or a file.
 * The messages stay parked. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/safe_file.h"
#include "dlx/commands/select.h"
#include "dlx/commands/spool.h"
#include "dlx/table/parked_json.h"

enum { LINE_KEPT = 1 << 20 };

typedef struct exporting {
	relmq__selector selected;
	relmq__walk walk;
	const char *path; /* NULL: standard output */
	relmq__safe_file file;
	relmq__printout spool;
	FILE *out; /* the stream of `file`, or of `spool` */
	relmq__buf line;
	bool nomem;
	int error; /* errno of a write that failed; 0: none */
	relmq__progress_line progress;
} exporting;

/* The walk ends when no more can be written. */
static bool is_over(const exporting *e)
{
	return e->nomem || e->error != 0 || (e->path == NULL && relmq__printout_is_over(&e->spool)) ||
	    relmq__selector_is_over(&e->selected);
}

static relmq__decision write_one(void *arg, relmq__msg *msg, const relmq__parked *m)
{
	exporting *e = arg;
	if (is_over(e))
		return RELMQ__ENOUGH;
	if (!relmq__selector_takes(&e->selected, m))
		return RELMQ__KEEP;

	relmq__buf_trim(&e->line, LINE_KEPT);
	relmq__parked_to_json(&e->line, msg, e->walk.queue);
	e->nomem = e->line.failed;
	if (e->nomem)
		return RELMQ__KEEP;

	if (fwrite(e->line.data, 1, e->line.len, e->out) != e->line.len)
		e->error = errno;
	return RELMQ__KEEP;
}

static void report(void *arg)
{
	exporting *e = arg;
	relmq__selector_report(&e->walk, &e->progress);
}

/* RELMQ_ECLOSED: a signal has stopped the export. */
static relmq_code run(exporting *e, relmq__error *err)
{
	e->walk =
	    (relmq__walk){ .decide = write_one, .meanwhile = report, .arg = e, .stop = relmq__program_catch_stop() };

	relmq_code code = relmq__selector_walk(&e->selected, &e->walk, err);
	relmq__progress_line_clear(&e->progress);

	if (code == RELMQ_OK && *e->walk.stop)
		code = relmq__fail(err, RELMQ_ECLOSED, 0, "stopped before all was written");
	if (code == RELMQ_OK && e->nomem)
		code = relmq__fail_nomem(err);
	if (code == RELMQ_OK && e->error != 0)
		code = relmq__fail_from(
		    err, RELMQ_EINVAL, 0, RELMQ_FROM_OS, e->error, "cannot write: %s", strerror(e->error));

	relmq__buf_free(&e->line);
	return code;
}

static int fail(const relmq__error *err, const char *more)
{
	(void) relmq__program_fail("%s%s", err->text, more);
	return err->code == RELMQ_ECLOSED ? RELMQ__EXIT_STOPPED : RELMQ__EXIT_FAILED;
}

/* A reader that leaves early gets no error message. But a script may drop the messages after an export that ends with
 * 0, so the exit status says that some were not written. */
static int to_output(exporting *e)
{
	relmq__error err;
	if (!relmq__printout_open(&e->spool))
		return relmq__program_fail("out of memory");

	e->out = e->spool.out;
	relmq_code code = run(e, &err);
	int status = relmq__printout_close(&e->spool);

	if (code != RELMQ_OK && code != RELMQ_ECLOSED)
		return fail(&err, "");
	if (status == RELMQ__EXIT_OK && e->spool.gone)
		return RELMQ__EXIT_STOPPED;
	return status != RELMQ__EXIT_OK ? status : relmq__selector_tell_missing(&e->selected, &e->walk);
}

static int to_file(exporting *e)
{
	relmq__error err;
	relmq_code code = relmq__safe_file_open(&e->file, e->path, &err);
	if (code != RELMQ_OK)
		return relmq__program_fail("%s", err.text);

	e->out = e->file.out;
	code = run(e, &err);

	int missing = code == RELMQ_OK ? relmq__selector_tell_missing(&e->selected, &e->walk) : RELMQ__EXIT_OK;
	bool is_wanted = missing == RELMQ__EXIT_OK || e->selected.taken > 0;
	if (code == RELMQ_OK && is_wanted)
		code = relmq__safe_file_keep(&e->file, &err);
	else
		relmq__safe_file_drop(&e->file);

	if (code != RELMQ_OK)
		return fail(&err, "; the file was not made");
	if (is_wanted)
		(void) printf("%llu of %llu parked message(s) exported to %s\n", (unsigned long long) e->selected.taken,
		    (unsigned long long) e->walk.there, e->path);
	return missing;
}

int relmq__dlx_export(const relmq__settings *s, const relmq__args *a)
{
	static exporting e;
	int status = relmq__selector_init(&e.selected, s, a, RELMQ__FOR_PROGRAMS);
	if (status != RELMQ__EXIT_OK)
		return status;
	e.path = relmq__args_text(a, "--save");
	return e.path != NULL ? to_file(&e) : to_output(&e);
}
