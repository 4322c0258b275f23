/* dlx/operate/copy.c - writes each message as a relmq__found and its parts, and reads them back. */
#include "dlx/operate/copy.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "base/temp_file.h"
#include "dlx/operate/operate.h"
#include "dlx/parking/decided.h"
#include "dlx/table/parked_json.h"
#include "records/actions/selection.h"
#include "records/message/pattern.h"

/* Once half of FILE_BYTES or MEMORY_BYTES is used, each further body is cut to SHORT_BODY bytes. */
enum { FILE_BYTES = 1 << 30, MEMORY_BYTES = 64 << 20, SHORT_BODY = 256, ITEM_KEPT = 64 << 10 };

static relmq_code fail_file(relmq__error *err)
{
	return relmq__fail_from(err, RELMQ_EINTERNAL, 0, RELMQ_FROM_OS, errno,
	    "no copy can be kept in $TMPDIR or /var/tmp: %s", strerror(errno));
}

/* Opens a temporary file, or a file in memory: a container may have no folder to write to. */
static bool open_file(relmq__queue_copy *c)
{
	int fd = relmq__temp_open(relmq__temp_folder());
	c->bytes_max = fd >= 0 ? (uint64_t) RELMQ_FAIL_NUMBER("dlx.copy_bytes", FILE_BYTES) : MEMORY_BYTES;
	c->file = relmq__temp_stream(fd >= 0 ? fd : memfd_create("relmq-parked", MFD_CLOEXEC));
	return c->file != NULL;
}

static void add_part(relmq__queue_copy *c, relmq__part *part, const void *bytes, size_t len)
{
	part->len = len;
	relmq__buf_add(&c->item, len > 0 ? bytes : "", len);
	relmq__buf_add(&c->item, "", 1);
}

static void add_json(relmq__queue_copy *c, relmq__part *part)
{
	add_part(c, part, c->json.data, c->json.len);
	c->item.failed = c->item.failed || c->json.failed;
	relmq__buf_trim(&c->json, ITEM_KEPT);
}

static relmq__decision copy_one(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	relmq__queue_copy *c = arg;
	const char *texts[] = { what->id, what->key, what->type, what->reason };
	size_t body_max = c->bytes < c->bytes_max / 2 ? RELMQ__FOUND_BODY_MAX : SHORT_BODY;
	relmq__found m = { relmq__decided_hash(msg, what) | RELMQ__NO_ROW, relmq__pattern_of(what->reason).group,
		msg->body.len, what->attempts, .written_s = what->age_s >= 0 ? (int64_t) time(NULL) - what->age_s : -1,
		.offset = c->bytes, .is_conflict = what->is_conflict, .dead_lettered_s = what->dead_lettered_s };

	c->full = c->count == RELMQ__FOUND_MAX || c->bytes >= c->bytes_max;
	if (c->full)
		return RELMQ__ENOUGH;
	if (c->file == NULL) {
		if (!open_file(c))
			return RELMQ__ENOUGH;
	}

	relmq__buf_trim(&c->item, ITEM_KEPT);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		add_part(c, &m.parts[i], texts[i], strlen(texts[i]));
	add_part(c, &m.parts[RELMQ__FOUND_BODY], msg->body.bytes, relmq__min(msg->body.len, body_max));
	relmq__parked_props_write(&c->json, &msg->props);
	add_json(c, &m.parts[RELMQ__FOUND_PROPERTIES]);
	relmq__parked_headers_write(&c->json, msg);
	add_json(c, &m.parts[RELMQ__FOUND_HEADERS]);

	if (c->item.failed)
		return RELMQ__ENOUGH;
	if (fwrite(&m, sizeof(m), 1, c->file) != 1)
		return RELMQ__ENOUGH;
	if (fwrite(c->item.data, c->item.len, 1, c->file) != 1)
		return RELMQ__ENOUGH;

	c->count++;
	c->bytes += sizeof(m) + c->item.len;
	return RELMQ__KEEP;
}

static void on_meanwhile(void *arg)
{
	const relmq__queue_copy *c = arg;
	c->meanwhile(c->arg);
}

relmq_code relmq__copy_make(relmq__queue_copy *c, relmq__walk *w, relmq__error *err)
{
	relmq__copy_free(c);

	c->bytes_max = MEMORY_BYTES;
	c->meanwhile = w->meanwhile;
	c->arg = w->arg;
	w->decide = copy_one;
	w->meanwhile = on_meanwhile;
	w->arg = c;

	relmq_code code = relmq__walk_unless_limited(w, err);
	bool written = w->seen == 0;
	if (c->file != NULL) {
		bool is_flushed = fflush(c->file) == 0;
		written = is_flushed && !ferror(c->file);
	}
	if (written && !c->item.failed)
		return code;

	code = written ? relmq__fail_nomem(err) : fail_file(err);
	relmq__copy_free(c);
	return code;
}

relmq_code relmq__copy_each(
    relmq__queue_copy *c, void (*fn)(void *arg, const relmq__found *m), void *arg, relmq__error *err)
{
	if (c->file != NULL) {
		if (fseek(c->file, 0, SEEK_SET) != 0)
			return fail_file(err);
	}

	for (uint64_t n = 0; n < c->count; n++) {
		relmq__found m;
		size_t len = 0;
		if (fread(&m, sizeof(m), 1, c->file) != 1)
			return fail_file(err);

		for (int i = 0; i < RELMQ__FOUND_PARTS; i++)
			len += m.parts[i].len + 1;

		relmq__buf_trim(&c->item, ITEM_KEPT);
		char *at = relmq__buf_reserve(&c->item, len);
		if (at == NULL)
			return relmq__fail_nomem(err);
		if (fread(at, len, 1, c->file) != 1)
			return fail_file(err);

		for (int i = 0; i < RELMQ__FOUND_PARTS; at += m.parts[i++].len + 1)
			m.parts[i].bytes = at;
		if (m.handle != 0)
			fn(arg, &m);
	}
	return RELMQ_OK;
}

typedef struct removal {
	int fd;
	const relmq__idset *handles;
	uint64_t left;
} removal;

/* Marks a message of the copy as removed, by overwriting its handle with 0. */
static void remove_one(void *arg, const relmq__found *m)
{
	removal *r = arg;
	const uint64_t none = 0;
	if (r->left == 0 || !relmq__idset_has(r->handles, m->handle))
		return;

	if (pwrite(r->fd, &none, sizeof(none), (off_t) (m->offset + offsetof(relmq__found, handle))) > 0)
		r->left--;
}

bool relmq__copy_remove(relmq__queue_copy *c, const relmq__idset *handles, uint64_t count)
{
	relmq__error unread;
	if (count == 0 || c->file == NULL)
		return count == 0;

	removal r = { fileno(c->file), handles, count };
	if (relmq__copy_each(c, remove_one, &r, &unread) != RELMQ_OK)
		return false;

	/* fflush() drops what the stream has read ahead, so the next reading sees the removals. */
	if (fflush(c->file) != 0)
		return false;
	return r.left == 0;
}

void relmq__copy_free(relmq__queue_copy *c)
{
	if (c->file != NULL)
		(void) fclose(c->file);
	relmq__buf_free(&c->item);
	relmq__buf_free(&c->json);
	*c = (relmq__queue_copy){ 0 };
}
