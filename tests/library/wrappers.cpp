/* wrappers.cpp RELMQ_JSON CLIENT_CNF [outlast] - uses each part of relmq/relmq.hpp, and prints nothing if all is well.
 * test_cxx.py checks the table `effects` afterwards. */
#undef NDEBUG
#include <atomic>
#include <cassert>
#include <cstdlib>
#include <future>
#include <iostream>
#include <map>

#include <relmq/relmq.hpp>

using namespace std::literals;

static_assert(!std::is_copy_constructible_v<relmq::Consumer> && std::is_nothrow_move_constructible_v<relmq::Consumer>);
static_assert(!std::is_copy_constructible_v<relmq::Outbox> && std::is_nothrow_move_assignable_v<relmq::Outbox>);

template <class Exception = relmq::Error, class Run> static Exception thrown_by(const Run &run)
{
	try {
		run();
	} catch (const Exception &e) {
		return e;
	}
	throw std::logic_error("nothing was thrown");
}

[[noreturn]] static void fail(const std::exception &e)
{
	std::cerr << e.what() << '\n';
	std::abort();
}

template <class Condition> static void until(const Condition &holds)
{
	for (const auto end = std::chrono::steady_clock::now() + 50s; !holds(); std::this_thread::sleep_for(5ms))
		assert(std::chrono::steady_clock::now() < end);
}

static void query(MYSQL *db, const std::string &sql)
{
	if (mysql_query(db, sql.c_str()) != 0)
		throw std::runtime_error(mysql_error(db));
}

static relmq_verdict effect(MYSQL *tx, std::string_view what)
{
	query(tx, "INSERT INTO effects VALUES ('" + std::string(what) + "')");
	return RELMQ_DONE;
}

static void send(MYSQL *db, const relmq::Message &message)
{
	query(db, "START TRANSACTION");
	relmq::Outbox(db).add(message);
	query(db, "COMMIT");
}

static void a_delivery_has_each_member()
{
	const relmq::Message m{ "queue", "a\0b"s, "key", "exchange", "text/x", "id", "type", "correlation", "reply",
		"app", { { "name", "value" } } };
	auto check = [](const relmq::Delivery &d, MYSQL *) {
		assert(d.queue() == "queue" && d.routing_key() == "queue" && d.body() == "a\0b"sv && d.key() == "key");
		assert(
		    d.exchange() == "exchange" && d.content_type() == "text/x" && d.id() == "id" && d.type() == "type");
		assert(d.correlation_id() == "correlation" && d.reply_to() == "reply" && d.content_encoding().empty());
		assert(d.header("name and more"sv.substr(0, 4)) == "value" && !d.header("other") && d.attempt() == 3);
		return d.saga_reply("reply");
	};
	assert(relmq::test_deliver(check, m, nullptr, 3).verdict == RELMQ_DONE);
	assert(thrown_by([&] { relmq::test_deliver(check, {}); }).code() == RELMQ_EINVAL);
}

template <class Handler> static void expect(relmq_verdict verdict, std::string_view reason, const Handler &handler)
{
	const relmq::Outcome got =
	    relmq::test_deliver([&](relmq::Delivery d, MYSQL *) { return handler(d); }, { "queue" });
	assert(got.verdict == verdict && got.reason == reason);
}

static void a_verdict_has_its_reason()
{
	expect(RELMQ_REJECT, "no %s", [](auto d) { return d.reject("no %s, cut here"sv.substr(0, 5)); });
	expect(RELMQ_RETRY, "later", [](auto d) { return d.retry("later", 1min); });
	expect(RELMQ_RETRY, "down", [](auto d) { return d.pause_queue("down", 1s); });
	expect(RELMQ_RETRY, "100 %n", [](auto) -> relmq_verdict { throw std::runtime_error("100 %n"); });
	expect(RELMQ_RETRY, "the handler threw something that is no std::exception",
	    [](auto) -> relmq_verdict { throw 7; });
}

static void errors_are_exceptions(MYSQL *db)
{
	assert(thrown_by([] { relmq::Consumer(relmq::Config{}); }).code() == RELMQ_EINVAL);
	const relmq::Error bad = thrown_by([] { relmq::Publisher(relmq::Config{ "", R"({"nonsense":1})" }); });
	assert(bad.code() == RELMQ_ECONFIG && bad.is_fatal() &&
	    std::string(bad.what()).find("nonsense") != std::string::npos);
	relmq::Outbox outbox(db);
	assert(thrown_by([&] { outbox.add({ "orders" }); }).code() == RELMQ_ENOTX);
	query(db, "START TRANSACTION");
	assert(thrown_by([&] { outbox.add({ "orders", "", "key\0cut"s }); }).code() == RELMQ_EINVAL);
	outbox = relmq::Outbox(db, "missing");
	const relmq::Error lost = thrown_by([&] { outbox.add({ "orders" }); });
	assert(lost.transaction_lost() && !lost.may_retry() && lost.record().native == 1146);
	query(db, "ROLLBACK");
}

static void an_own_transaction_writes_and_claims(MYSQL *db)
{
	std::string id;
	relmq::Message m{ "orders" };
	m.app_id = "app", m.delay = 1h, m.expiration = 7s, m.priority = 5, m.mandatory = false;
	query(db, "START TRANSACTION");
	relmq::Outbox(db).add(m, &id);
	query(db,
	    "DELETE FROM message_outbox WHERE msg_id = '" + id +
	        "' AND next_retry_at > NOW() + INTERVAL 50 MINUTE"
	        " AND JSON_LENGTH(properties) = 4 AND properties LIKE '%7000%'");
	assert(mysql_affected_rows(db) == 1);
	relmq::Inbox inbox(db, "requests");
	assert(inbox.claim("a\0b"sv) && inbox.claim("a\0c"sv) && !inbox.claim("a\0b"sv));
	query(db, "ROLLBACK");

	auto throws = [](MYSQL *tx) -> relmq_verdict { throw effect(tx, "rolled back"); };
	thrown_by<relmq_verdict>([&] { relmq::step_on(db, "own", "entity", "step", throws); });
	for (int i = 0; i < 2; i++)
		relmq::step_on(db, "own", "entity", "step", [](MYSQL *tx) { return effect(tx, "own step"); });
}

static relmq_verdict on_order(relmq::Delivery d, MYSQL *tx)
{
	effect(tx, d.body());
	if (d.body() == "good")
		relmq::session_state<relmq::Outbox>(tx).add({ "orders", "written" });
	assert(&relmq::session_state<relmq::Outbox>(tx) == &relmq::session_state<relmq::Outbox>(tx));
	if (d.body() == "throws")
		throw std::out_of_range("no such order");
	if (d.body() != "steps")
		return RELMQ_DONE;
	assert(d.step("order", "first", [](MYSQL *own) { return effect(own, "first step"); }) == RELMQ_DONE);
	return d.step(std::nullopt, "second", [](MYSQL *own) -> relmq_verdict {
		effect(own, "rolled back");
		throw std::runtime_error("no stock");
	});
}

static void an_exception_of_a_handler_rolls_back(const relmq::Config &config, MYSQL *db, const relmq::Publisher &relay)
{
	for (const char *body : { "good", "throws", "steps" })
		send(db, { "orders", body });
	for (int i = 0; i < 50; i++)
		send(db, { "batches" });
	until([&] { return relay.stats().confirmed == 53; });
	std::atomic<int> batches = 0;
	relmq::Consumer first(config);
	first.handle("orders", on_order);
	first.handle(
	    "batches", [what = std::make_unique<std::string>("batched")](auto, MYSQL *tx) { return effect(tx, *what); },
	    [&](const std::vector<relmq::Delivery> &ds, MYSQL *tx) {
		    for (size_t i = 0; i < ds.size(); i++)
			    effect(tx, "batched");
		    return batches++ > 0 ? RELMQ_DONE : throw std::runtime_error("the first batch fails");
	    });
	assert(thrown_by([&] { first.handle("orders", on_order); }).code() == RELMQ_EINVAL);
	relmq::Consumer moved = std::move(first);
	moved.declare();
	const relmq::Running consuming(moved, fail);
	until([&] { return moved.stats().effects == 52 && moved.stats().parked == 2; });
	assert(batches > 0);
}

static void a_delay_is_no_latency(const relmq::Config &config, MYSQL *db)
{
	relmq::Consumer consumer(config);
	consumer.handle("batches", [](auto, MYSQL *) { return RELMQ_DONE; });
	const relmq::Running consuming(consumer, fail);
	until([&] { return consumer.stats().broker_up == 1; });
	query(db,
	    "INSERT INTO message_outbox (routing_key, payload, status, created_at, next_retry_at)"
	    " VALUES ('batches', '', 4, NOW() - INTERVAL 1 HOUR, NOW())");
	until([&] { return consumer.stats().latency.count == 1 && consumer.stats().due_latency.count == 1; });
	const relmq_consumer_stats now = consumer.stats();
	assert(relmq_histogram_quantile_ms(nullptr, &now.latency, 0.99) == INT64_MAX);
	assert(relmq_histogram_quantile_ms(nullptr, &now.due_latency, 0.99) <= 60000);
	assert(relmq_histogram_quantile_ms(&now.latency, &now.latency, 0.99) == -1);
}

static void parked_messages_have_the_texts(const relmq::Config &config)
{
	relmq::Dlx dlx(config);
	assert(thrown_by<int>([&] { dlx.each("orders", [](auto) -> relmq_fate { throw 7; }); }) == 7);
	std::map<std::string, std::string> reasons;
	auto drop = [&](relmq::Parked m) {
		assert(
		    !m.id().empty() && m.key().empty() && m.type().empty() && m.attempts() == 1 && !m.header("other"));
		reasons.emplace(m.body(), m.reason());
		return RELMQ_DROP;
	};
	assert(dlx.each("orders", drop).dropped == 2);
	assert(reasons["throws"].find("no such order") != std::string::npos);
	assert(reasons["steps"].find("no stock") != std::string::npos);
}

static void a_handler_that_outlasts_the_stop_is_kept(const relmq::Config &config, MYSQL *db)
{
	relmq_consumer_opts opts = RELMQ_CONSUMER_OPTS_INIT;
	opts.config_file = config.file.c_str();
	opts.shutdown_timeout_ms = 1;
	const auto captured = std::make_shared<std::atomic<bool>>(false);
	relmq_code ended = RELMQ_OK;
	send(db, { "orders" });
	{
		relmq::Consumer consumer(opts);
		consumer.handle("orders", [captured](auto, MYSQL *) {
			*captured = true;
			return std::promise<relmq_verdict>().get_future().get(); // never returns
		});
		const relmq::Running consuming(consumer, [&](const relmq::Error &e) { ended = e.code(); });
		until([&] { return captured->load(); });
	}
	assert(ended == RELMQ_ETIMEDOUT && captured.use_count() == 2);
}

int main(int argc, char **argv)
try {
	assert(argc >= 3);
	static std::atomic<int> lines;
	relmq::set_log(RELMQ_LOG_INFO, [](auto, std::string_view, std::string_view) { throw ++lines; });
	const relmq::Config config{ argv[1] };
	relmq::migrate(config);
	relmq::declare(config);
	const std::unique_ptr<MYSQL, void (*)(MYSQL *)> db(mysql_init(nullptr), mysql_close);
	assert(mysql_options(db.get(), MYSQL_READ_DEFAULT_FILE, argv[2]) == 0);
	assert(mysql_real_connect(db.get(), nullptr, nullptr, nullptr, nullptr, 0, nullptr, 0) != nullptr);
	relmq::Publisher relay(config);
	const relmq::Running relaying(relay, fail);
	if (argc > 3) { // in a process of its own, which leaks on purpose
		a_handler_that_outlasts_the_stop_is_kept(config, db.get());
		std::_Exit(EXIT_SUCCESS);
	}
	a_delivery_has_each_member();
	a_verdict_has_its_reason();
	errors_are_exceptions(db.get());
	an_own_transaction_writes_and_claims(db.get());
	an_exception_of_a_handler_rolls_back(config, db.get(), relay);
	parked_messages_have_the_texts(config);
	a_delay_is_no_latency(config, db.get());
	assert(lines > 0);
} catch (const std::exception &e) {
	fail(e);
}
