/* test_partitions_losses.c - no message is acked whose body was lost from its file, or whose copy the router could not
 * send. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "rig.h"
#include "support/consumer/testhold.h"

enum { BODY_BYTES = 10000, FDS_MAX = 128 };

TestSuite(losses, .init = rig_open, .fini = rig_close, .timeout = 120);

/* The file of waiting bodies has no name. False: it does not hold two bodies yet. */
static bool empty_file_of_bodies(const proc *p)
{
	char path[64];
	struct stat s;
	for (int fd = 0; fd < FDS_MAX; fd++) {
		(void) snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int) p->pid, fd);
		if (stat(path, &s) == 0 && s.st_nlink == 0 && s.st_size == 2L * BODY_BYTES)
			return truncate(path, 0) == 0;
	}
	return false;
}

/* Like hold_at(), for a consumer whose descriptors the test may see. */
static hold hold_in_view(const char *point)
{
	hold h = hold_at(&e, point, 1);
	size_t len = strlen(h.fail);
	(void) snprintf(h.fail + len, sizeof(h.fail) - len, ",program.dumpable=1");
	return h;
}

static void lose_two_bodies(proc *p, const hold *h)
{
	static char body[BODY_BYTES];
	put_numbered(&e, e.queue, 0, 1, 1, NULL);
	EVENTUALLY(SOON_MS, hold_reached(h));
	put(&e, e.queue,
	    (note[]){ { .id = "m-000001", .key = "a", .body = { BODY_BYTES, body } },
	        { .id = "m-000002", .key = "b", .body = { BODY_BYTES, body } } },
	    2);
	EVENTUALLY(SOON_MS, empty_file_of_bodies(p));
	hold_end(h);
	all_done(3);
	consumer_stop(p);
	cr_expect(proc_said(p, "could not be read from its file"));
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM effects WHERE OCTET_LENGTH(body) = %d", BODY_BYTES), 2);
}

Test(losses, a_body_that_a_worker_cannot_read_is_delivered_again, QUICK)
{
	base.consumer = "\"memory\":0,\"workers\":1,";
	hold h = hold_in_view("consumer.committed");
	proc p = start(0, h.fail);
	lose_two_bodies(&p, &h);
}

Test(losses, a_body_that_the_router_cannot_read_is_delivered_again)
{
	base.consumer = "\"memory\":0,";
	hold h = hold_in_view("router.fenced");
	proc p = start_with_all(2, h.fail);
	lose_two_bodies(&p, &h);
}

/* The messages have one key, so all but the first still wait in the router when its connection ends. */
Test(losses, the_router_sends_again_after_it_has_lost_its_connection)
{
	hold h = hold_at(&e, "router.fenced", 1);
	proc p = start_with_all(2, h.fail);
	put_numbered(&e, e.queue, 0, 10, 1, NULL);
	EVENTUALLY(SOON_MS, hold_reached(&h));
	cr_assert_eq(env_ctl("eval '[_ | _] = [exit(C, kill) || C <- rabbit_networking:connections(),"
	                     " P <- [catch rabbit_networking:connection_info(C, [client_properties])],"
	                     " binary:match(term_to_binary(P), <<\"consumer router\">>) =/= nomatch].'"),
	    0);
	hold_end(&h);
	all_done(10);
	consumer_stop(&p);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}
