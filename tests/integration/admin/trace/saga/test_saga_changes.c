/* test_saga_changes.c - an operator finds and mends the sagas of a real coordinator and real participants. Shipping
 * always fails, and stock can be released only while the shelf is open. With --verbose, the tests log the time from
 * each fault to its problem. RELMQ_TEST_DEFAULT_TIMES=1 waits out the minute after which a saga is overdue. */
#include "integration/admin/trace/saga/rig.h"
#include "records/saga/transitions.h"
#include "support/consumer/testconsumer.h"
#include "support/fakes/fakebroker.h"

static proc consumer, relay;

static void configure(const char *within)
{
	/* ' stands for a double quote, and @ for the test's name. */
	static const char pattern[] =
	    "'queue':'@.q','steps':[{'name':'stock','command':'@.reserve','undo':'@.release'},"
	    "{'name':'shipping','command':'@.book','undo':'@.cancel'}]}],'consumer':{'workers':1,'queues':["
	    "{'queue':'@.reserve','handler':{'kind':'sql','statements':['UPDATE shelf SET taken = taken + 1']}},"
	    "{'queue':'@.release','undoes':'@.reserve','max_attempts':1,'handler':{'kind':'sql','statements':["
	    "{'sql':'UPDATE shelf SET taken = taken - 1 WHERE is_open','changes':'required'}]}},"
	    "{'queue':'@.book','max_attempts':1,'handler':{'kind':'sql','statements':['UPDATE shelf SET taken = NULL']}},"
	    "{'queue':'@.cancel','undoes':'@.book','handler':{'kind':'sql','statements':['DELETE FROM shelf']}}]},"
	    "'dlx':{'queues':[{'queue':'@.q','tiers':['1s']},{'queue':'@.reserve','tiers':['1s']},"
	    "{'queue':'@.release','tiers':['1s']},{'queue':'@.book','tiers':['1s']},{'queue':'@.cancel','tiers':['1s']}]}";
	relmq__buf json = { 0 };
	for (const char *c = pattern; *c != '\0'; c++) {
		if (*c == '@')
			relmq__buf_adds(&json, e.name);
		else
			relmq__buf_add(&json, *c == '\'' ? "\"" : c, 1);
	}
	env_config(&e, "\"sagas\":[{\"name\":\"order\",\"within\":\"%s\",%s", within, json.data);
	relmq__buf_free(&json);
}

static void open_env(void)
{
	env_open(&e);
	env_sql(&e, "CREATE TABLE shelf (taken INT NOT NULL, is_open BOOL NOT NULL)");
	env_sql(&e, "INSERT INTO shelf VALUES (0, FALSE)");
	configure("1h");
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);
}

static void close_env(void)
{
	static const char *const queues[] = { "q", "reserve", "release", "book", "cancel" };
	static const char *const ends[] = { "", ".parked" };
	proc_kill(&consumer);
	proc_kill(&relay);
	for (size_t q = 0; q < sizeof(queues) / sizeof(queues[0]); q++)
		for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
			char name[128];
			(void) snprintf(name, sizeof(name), "%s.%s%s", e.name, queues[q], ends[i]);
			env_delete_queue(&e, name);
		}
	env_close(&e);
}

TestSuite(saga_changes, .init = open_env, .fini = close_env, .timeout = 240);

static void await_state(const char *id, relmq__saga_state state)
{
	EVENTUALLY(SOON_MS,
	    env_number(&e, "SELECT COUNT(*) FROM message_saga WHERE id = '%s' AND name = 'order' AND state = %d", id,
	        (int) state) == 1);
}

static void start_saga(const char *id)
{
	env_publish(&e, e.queue, id, "anna", "private", strlen("private"));
}

/* The participant answers each copy, and the coordinator notes that answer. */
static void replay_both_parked_undos(void)
{
	char queue[96], parking[128];
	(void) snprintf(queue, sizeof(queue), "%s.release", e.name);
	(void) snprintf(parking, sizeof(parking), "%s.parked", queue);
	EVENTUALLY(SOON_MS, env_ready(&e, parking) == 2);
	cr_assert_eq(
	    dlx(&e, NULL, "replay", "--yes", "--queue", queue, "a/order/stock/undo", "b/order/stock/undo", NULL), 0);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_saga WHERE history LIKE '%%ignored%%'") == 2);
}

Test(saga_changes, a_failed_undo_is_a_problem_until_retry_or_skip, QUICK)
{
	relay = env_start(&e, "relmq-publisher", FAKE_NEVER_LATE, NULL);
	consumer = consumer_start(&e, NULL);
	consumer_consumes(&consumer);
	problem_ends(&e, "saga-stuck", NULL);
	start_saga("a");
	problem_begins(&e, "saga-stuck", "order");
	problem_says("command=relmq saga show --saga order a --config /");
	RELMQ(0, "saga", "show", "a");
	SHOWS("saga order, id a, key anna\nsteps: stock, shipping\n", "running  the saga started; command sent to ",
	    "running  stock is done", "undoing  shipping failed (", "cannot be null", "undo of shipping is confirmed",
	    "stuck    the undo of stock failed (", "now: the saga has been STUCK",
	    "relmq saga retry --saga order a --config /");
	LACKS("private");
	REFUSED(1, "a is STUCK, and undo needs a saga that is RUNNING", "saga", "undo", "a");
	RELMQ(0, "trace", "a");
	SHOWS("a (saga order)  the saga started", "the saga that it started has a state of its own");
	RELMQ(0, "trace", "a/order/shipping");
	SHOWS("now: a (saga order) has been STUCK", "will not run: a saga's undo has claimed its id");

	start_saga("b");
	await_state("b", RELMQ__SAGA_STUCK);
	problem_await(&e, "saga-stuck", "order", YES);
	problem_says("2, such as a at step stock");
	env_sql(&e, "UPDATE shelf SET is_open = TRUE");
	RELMQ(0, "saga", "skip", "b");
	SHOWS("is now UNDOING: the undo of step stock is sent as a skip");
	await_state("b", RELMQ__SAGA_UNDONE);
	cr_expect_eq(env_number(&e, "SELECT taken FROM shelf"), 2);
	RELMQ(0, "saga", "retry", "--json", "a");
	SHOWS("{\"id\":\"a\",\"saga\":\"order\",\"before\":\"stuck\",\"state\":\"undoing\",\"step\":\"stock\"}\n");
	await_state("a", RELMQ__SAGA_UNDONE);
	replay_both_parked_undos();
	cr_expect_eq(env_number(&e, "SELECT taken FROM shelf"), 1);
	problem_ends(&e, "saga-stuck", NULL);
	REFUSED(1, "a is UNDONE", "saga", "retry", "a");
	RELMQ(0, "saga", "show", "a", "--json");
	SHOWS("\"state\":\"undone\"", "\"event\":\"undo-failed\"", "\"event\":\"retry\"", "\"command\":null");
}

Test(saga_changes, without_a_relay_a_saga_is_overdue_and_undo_changes_only_the_chosen_kind)
{
	bool waits = getenv("RELMQ_TEST_DEFAULT_TIMES") != NULL;
	configure(waits ? "5s" : "1h");
	env_sql(&e, "UPDATE shelf SET is_open = TRUE");
	consumer = consumer_start(&e, NULL);
	start_saga("a");
	await_state("a", RELMQ__SAGA_RUNNING);
	problem_ends(&e, "saga-stuck", NULL);
	REFUSED(1, "a is RUNNING, and skip needs", "saga", "skip", "a");
	if (waits)
		EVENTUALLY(90000, env_number(&e, "SELECT due_at < NOW(6) - INTERVAL 1 MINUTE FROM message_saga") == 1);
	else
		env_sql(&e, "UPDATE message_saga SET due_at = NOW(6) - INTERVAL 1 MINUTE");
	problem_begins(&e, "saga-stuck", "order");
	problem_says("no answer and no time-out");

	env_sql(&e,
	    "INSERT INTO message_saga (id, name, state, step, plan, progress, history, payload)"
	    " SELECT id, 'gift', state, step, plan, progress, history, payload FROM message_saga");
	REFUSED(1, "--saga gift or --saga order", "saga", "undo", "a");
	RELMQ(0, "saga", "undo", "--saga=order", "a");
	relay = env_start(&e, "relmq-publisher", NULL, NULL);
	await_state("a", RELMQ__SAGA_UNDONE);
	problem_ends(&e, "saga-stuck", NULL);
	cr_expect_eq(env_number(&e, "SELECT taken FROM shelf"), 0);
	RELMQ(0, "saga", "show", "a");
	SHOWS("saga gift, id a", "RUNNING", "saga order, id a", "an operator ran saga undo", "has been UNDONE");
}

Test(saga_changes, a_saga_whose_participant_is_away_is_stuck_until_the_undo_is_answered)
{
	env_config(&e,
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"1s\"]}]},"
	    "\"sagas\":[{\"name\":\"order\",\"queue\":\"%s\",\"within\":\"100ms\","
	    "\"steps\":[{\"name\":\"stock\",\"command\":\"%s.reserve\",\"undo\":\"%s.release\"}]}]",
	    e.queue, e.queue, e.name, e.name);
	relay = env_start(&e, "relmq-publisher", NULL, NULL);
	consumer = consumer_start(&e, NULL);
	start_saga("a");
	problem_begins(&e, "saga-stuck", "order");
	RELMQ(0, "saga", "show", "a");
	SHOWS("undoing  stock timed out", "stuck    the undo of stock timed out", "goes on when the undo of stock");
	consumer_stop(&consumer);
	env_sql(&e, "UPDATE shelf SET is_open = TRUE");
	configure("1h");
	consumer = consumer_start(&e, NULL);
	problem_ends(&e, "saga-stuck", NULL);
	await_state("a", RELMQ__SAGA_UNDONE);
}
