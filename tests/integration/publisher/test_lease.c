/* test_lease.c - a relay changes only what its own lease covers: no other relay's row, shard or outcome. */
#include <criterion/criterion.h>

#include "publisher/store/settle.h"
#include "support/outbox/testoutbox.h"

static env e;
static relmq__lease lease;
static relmq__error err;

static void start(void)
{
	env_open(&e);
	relmq__lease_init(&lease, 60000);
	lease.settings = &e.settings;
	lease.vhost = e.settings.rabbitmq.vhost;
}

static void stop(void)
{
	env_close(&e);
}

TestSuite(lease, .init = start, .fini = stop, .timeout = 60);

static void tick(void)
{
	cr_assert_eq(relmq__lease_tick(&lease, &e.db, &err), RELMQ_OK, "%s", err.text);
}

static int64_t registered(const char *owner)
{
	return env_number(&e, "SELECT COUNT(*) FROM outbox_relay WHERE owner = '%s'", owner);
}

Test(lease, a_claim_forgets_only_the_relays_that_are_long_gone, QUICK)
{
	env_sql(&e,
	    "INSERT INTO outbox_relay (owner, expires_at) VALUES ('live', NOW(6) + INTERVAL 1 MINUTE),"
	    " ('just gone', NOW(6) - INTERVAL 1 MINUTE), ('long gone', NOW(6) - INTERVAL 2 HOUR)");
	tick();
	cr_expect_eq(lease.held_count, RELMQ__SHARDS / 2);
	cr_expect_eq(registered(lease.owner), 1);
	cr_expect_eq(registered("live"), 1);
	cr_expect_eq(registered("just gone"), 1);
	cr_expect_eq(registered("long gone"), 0);
}

Test(lease, a_release_leaves_the_other_relays_alone, GATE)
{
	env_sql(&e, "INSERT INTO outbox_relay (owner, expires_at) VALUES ('live', NOW(6) + INTERVAL 1 MINUTE)");
	env_sql(&e, "UPDATE outbox_lease SET owner = 'live', expires_at = NOW(6) + INTERVAL 1 MINUTE WHERE shard < 8");
	tick();
	cr_assert_eq(relmq__lease_release_all(&lease, &e.db, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(registered(lease.owner), 0);
	cr_expect_eq(registered("live"), 1);
	cr_expect_eq(outbox_owned(&e), 8);
}

/* All shards have the same owner and epoch, so only its number tells a shard from the others. */
Test(lease, a_relay_releases_only_the_empty_shards_above_its_share, QUICK)
{
	enum { SHARE = RELMQ__SHARDS / 2, LAST = RELMQ__SHARDS - 1 };
	tick();
	cr_assert_eq(lease.held_count, RELMQ__SHARDS);

	env_sql(&e, "INSERT INTO outbox_relay (owner, expires_at) VALUES ('live', NOW(6) + INTERVAL 1 MINUTE)");
	lease.shards[LAST].in_flight = 1;
	tick();
	for (unsigned i = 0; i < SHARE; i++)
		cr_expect(lease.shards[i].held && !lease.shards[i].draining, "shard %u", i);
	cr_expect(lease.shards[LAST].held && lease.shards[LAST].draining);
	cr_expect_eq(outbox_owned(&e), SHARE + 1);

	lease.shards[LAST].in_flight = 0;
	tick();
	cr_expect_eq(outbox_owned(&e), SHARE);
}

/* Refuses the only row, as it was read under the lease. Returns whether the row has changed. */
static bool refusal_counts(void)
{
	relmq__row row = { .id = (uint64_t) env_number(&e, "SELECT id FROM message_outbox"),
		.shard = (uint8_t) env_number(&e, "SELECT shard FROM message_outbox"),
		.msg_hash = (uint32_t) env_number(&e, "SELECT CRC32(msg_id) FROM message_outbox"),
		.status = RELMQ__PENDING,
		.item.routing_key = amqp_cstring_bytes(e.queue) };
	relmq__row *batch = &row;
	relmq__buf sql = { 0 };
	uint64_t settled = 0;
	row.epoch = lease.shards[row.shard].epoch;
	relmq_code code = relmq__settle_refused(&e.db, &lease, &sql, &batch, 1, &e.settings.publisher, &settled, &err);
	relmq__buf_free(&sql);
	cr_assert_eq(code, RELMQ_OK, "%s", err.text);
	cr_expect_eq(env_number(&e, "SELECT retry_count FROM message_outbox"), (int64_t) settled);
	return settled == 1;
}

Test(lease, a_refusal_is_fenced_by_owner_and_by_epoch, GATE)
{
	outbox_fill(&e, e.queue, 0, 1, 0);
	tick();
	env_sql(&e, "UPDATE outbox_lease SET owner = 'other'");
	cr_assert_not(refusal_counts());
	env_sql(&e, "UPDATE outbox_lease SET owner = '%s', epoch = epoch + 2", lease.owner);
	cr_assert_not(refusal_counts());
	env_sql(&e, "UPDATE outbox_lease SET epoch = epoch - 2");
	cr_assert(refusal_counts());
}
