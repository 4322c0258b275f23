/* test_inbox.c - taking claims back touches no other rows. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "consumer/inbox/inbox.h"
#include "support/env/testenv.h"

enum { MOST = 1000, LOCK_WAIT_S = 2 };

static env e;
static relmq_delivery *ds[MOST];

static void open_env(void)
{
	env_open(&e);
	for (size_t i = 0; i < MOST; i++) {
		char id[32];
		amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG };
		relmq__msg *m = relmq__msg_new();
		(void) snprintf(id, sizeof(id), "ours-%04zu", i);
		props.message_id = amqp_cstring_bytes(id);
		cr_assert(m != NULL && relmq__msg_set_props(m, &props));
		ds[i] = relmq__delivery_new(m);
		cr_assert_not_null(ds[i]);
		ds[i]->consumer = "orders";
	}
}

static void close_env(void)
{
	for (size_t i = 0; i < MOST; i++)
		relmq__delivery_free(ds[i]);
	env_close(&e);
}

TestSuite(inbox, .init = open_env, .fini = close_env, .timeout = 60);

/* Claims `n` ids and takes back all but the first, while another session has uncommitted claims. */
static void take_back(relmq__db *db, size_t n)
{
	relmq__error err;
	relmq__buf sql = { 0 };
	cr_assert_eq(relmq__db_runf(db, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	relmq__inbox_claims(db, &sql, ds, n, 0, false);
	cr_assert_eq(relmq__db_run(db, &sql, NULL, &err), RELMQ_OK, "%zu: %s", n, err.text);
	relmq__inbox_unclaims(&sql, ds + 1, n - 1);
	cr_assert_eq(relmq__db_run(db, &sql, NULL, &err), RELMQ_OK, "%zu: %s", n, err.text);
	cr_assert_eq(relmq__db_runf(db, NULL, &err, "COMMIT"), RELMQ_OK);
	relmq__buf_free(&sql);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox"), 1, "%zu", n);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE msg_id = 'ours-0000'"), 1);
	env_sql(&e, "DELETE FROM message_inbox WHERE consumer = 'orders' AND msg_id = 'ours-0000'");
}

/* In a small table the server finds a scan cheaper than many ids. */
Test(inbox, claims_are_taken_back_without_waiting_for_strangers, QUICK)
{
	static const size_t counts[] = { 2, 100, 400, 999, MOST };
	relmq__db stranger, db = { 0 };
	relmq__error err;
	env_session(&e, &stranger);
	cr_assert_eq(relmq__db_open(&db, e.db.settings, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "START TRANSACTION"), RELMQ_OK);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err,
	                 "INSERT INTO message_inbox (consumer, msg_id) VALUES"
	                 " ('orders', 'ours-0000-'), ('orders', 'z'), ('audit', 'ours-0001')"),
	    RELMQ_OK, "%s", err.text);
	for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++)
		take_back(&db, counts[i]);
	cr_assert_eq(relmq__db_runf(&stranger, NULL, &err, "COMMIT"), RELMQ_OK);
	cr_assert_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox"), 3);
	relmq__db_close(&stranger);
	relmq__db_close(&db);
}
