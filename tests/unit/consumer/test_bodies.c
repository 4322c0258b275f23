/* test_bodies.c - messages that wait: in memory up to a bound, beyond it in a file. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "consumer/delivery/bodies.h"

enum { COUNT = 20, SIZE = 100000, MOST = 5 * SIZE };

static bool lacks_tmpfile;

/* The linker sends the library's calls of open() here. */
int open_unless_lacking(const char *path, int flags, mode_t mode) __asm__("__wrap_open");
int open_unless_lacking(const char *path, int flags, mode_t mode)
{
	errno = EOPNOTSUPP;
	return lacks_tmpfile && (flags & O_TMPFILE) == O_TMPFILE ? -1 : openat(AT_FDCWD, path, flags, mode);
}

static relmq_delivery *make(int n, size_t size)
{
	relmq__msg *msg = relmq__msg_new();
	char *body = malloc(size + 1);
	cr_assert(msg != NULL && body != NULL);
	memset(body, 'a' + n, size);
	cr_assert(relmq__msg_set_body(msg, body, size));
	free(body);
	relmq_delivery *d = relmq__delivery_new(msg);
	cr_assert_not_null(d);
	return d;
}

static int64_t blocks(const relmq__bodies *b)
{
	struct stat st;
	cr_assert_eq(fstat(b->fd, &st), 0);
	return (int64_t) st.st_blocks * 512;
}

Test(bodies, beyond_the_bound_they_wait_in_a_file_and_come_back_whole)
{
	relmq__bodies b;
	relmq__error err;
	relmq_delivery *ds[COUNT];
	relmq__bodies_init(&b, MOST, "/var/tmp");
	for (int i = 0; i < COUNT; i++) {
		ds[i] = make(i, SIZE);
		relmq__bodies_store(&b, ds[i]);
		cr_expect_leq(b.held, MOST);
		cr_expect_eq(ds[i]->body.storage == RELMQ__BODY_IN_FILE, i >= 5);
		cr_expect_eq(ds[i]->msg->body.len, SIZE);
	}
	cr_expect_geq(blocks(&b), (COUNT - 5) * SIZE);
	for (int i = 0; i < COUNT; i++) {
		size_t len;
		cr_assert_eq(relmq__bodies_fetch(&b, ds[i], &err), RELMQ_OK, "%s", err.text);
		const char *body = relmq_delivery_body(ds[i], &len);
		cr_expect(len == SIZE && body[0] == 'a' + i && body[SIZE - 1] == 'a' + i && body[SIZE] == '\0');
		relmq__bodies_forget(&b, ds[i]);
		relmq__delivery_free(ds[i]);
	}
	cr_expect_eq(b.held, 0);
	cr_expect_eq(blocks(&b), 0, "the file keeps nothing");
	relmq__bodies_free(&b);
}

Test(bodies, a_file_system_without_unnamed_files_serves_too)
{
	relmq__bodies b;
	relmq__error err;
	char folder[] = "/tmp/relmq-bodies-XXXXXX";
	cr_assert_not_null(mkdtemp(folder));
	relmq__bodies_init(&b, 0, folder);
	relmq_delivery *d = make(1, SIZE);
	lacks_tmpfile = true;
	relmq__bodies_store(&b, d);
	lacks_tmpfile = false;
	cr_expect(d->body.storage == RELMQ__BODY_IN_FILE);
	cr_expect_eq(rmdir(folder), 0, "the file has a name");
	cr_expect_eq(relmq__bodies_fetch(&b, d, &err), RELMQ_OK);
	cr_expect_eq(((char *) d->msg->body.bytes)[SIZE - 1], 'b');
	relmq__bodies_forget(&b, d);
	relmq__delivery_free(d);
	relmq__bodies_free(&b);
}

Test(bodies, without_a_file_they_stay_where_they_are)
{
	relmq__bodies b;
	relmq__error err;
	relmq__bodies_init(&b, 0, "/nonexistent");
	relmq_delivery *d = make(0, SIZE);
	relmq__bodies_store(&b, d);
	cr_expect_not(d->body.storage == RELMQ__BODY_IN_FILE);
	cr_expect_eq(relmq__bodies_fetch(&b, d, &err), RELMQ_OK);
	cr_expect_eq(b.held, SIZE);
	relmq__bodies_forget(&b, d);
	cr_expect_eq(b.held, 0);
	relmq__delivery_free(d);
	relmq__bodies_free(&b);
}

Test(bodies, small_ones_are_not_worth_a_file)
{
	relmq__bodies b;
	relmq__bodies_init(&b, 0, "/var/tmp");
	relmq_delivery *d = make(0, 100);
	relmq__bodies_store(&b, d);
	cr_expect_not(d->body.storage == RELMQ__BODY_IN_FILE);
	relmq__bodies_forget(&b, d);
	relmq__delivery_free(d);
	relmq__bodies_free(&b);
}
