/* service.cpp - the service of service.c, in C++. It places an order every 50 ms, and issues one coupon for each. */
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>

#include <relmq/relmq.hpp>

/* relmq's threads wait for the logger. If yours can hang, put a bounded queue before it. */
static void log_line(relmq_log_level level, std::string_view subject, std::string_view text)
{
	std::string line = level <= RELMQ_LOG_WARN ? "! " : "- ";
	std::cerr << line.append(subject).append(": ").append(text).append("\n");
}

/* The service may end at any moment: nothing is lost, and a restart goes on. */
[[noreturn]] static void fail(const std::exception &e)
{
	log_line(RELMQ_LOG_ERROR, "service", e.what());
	std::_Exit(EXIT_FAILURE);
}

static void query(MYSQL *db, const char *sql)
{
	if (mysql_query(db, sql) != 0)
		throw std::runtime_error(mysql_error(db));
}

/* The application's own work, on its own connection, until one of the signals arrives. */
static void place_orders(const char *client_file, const sigset_t &stop)
{
	const std::unique_ptr<MYSQL, void (*)(MYSQL *)> db(mysql_init(nullptr), mysql_close);
	if (!db || mysql_options(db.get(), MYSQL_READ_DEFAULT_FILE, client_file) != 0 ||
	    mysql_real_connect(db.get(), nullptr, nullptr, nullptr, nullptr, 0, nullptr, 0) == nullptr)
		throw std::runtime_error(db ? mysql_error(db.get()) : "out of memory");
	relmq::Outbox outbox(db.get());
	const timespec pause = { 0, 50'000'000 };
	while (sigtimedwait(&stop, nullptr, &pause) < 0) {
		/* The order and its message are committed together, or neither is. */
		query(db.get(), "START TRANSACTION");
		query(db.get(), "INSERT INTO orders () VALUES ()");
		outbox.add({ "orders", std::to_string(mysql_insert_id(db.get())) });
		query(db.get(), "COMMIT");
	}
}

static void serve(const relmq::Config &config, const char *client_file)
{
	relmq::set_log(RELMQ_LOG_INFO, log_line);
	relmq::migrate(config);
	relmq::declare(config);
	relmq::Publisher relay(config);
	relmq::Consumer consumer(config);

	/* What the handler writes through `tx` takes effect once. An exception rolls it back for another attempt. */
	consumer.handle("orders", [](relmq::Delivery d, MYSQL *tx) {
		std::string id(d.body());
		MYSQL_BIND order{};
		order.buffer_type = MYSQL_TYPE_STRING;
		order.buffer = id.data();
		order.buffer_length = id.size();
		MYSQL_STMT *insert = relmq::prepare(tx, "INSERT INTO coupons (order_id) VALUES (?)");
		if (mysql_stmt_bind_param(insert, &order) != 0 || mysql_stmt_execute(insert) != 0)
			throw std::runtime_error(mysql_stmt_error(insert));
		return RELMQ_DONE;
	});

	sigset_t stop; /* blocked in all threads, and so in any child process that you add */
	(void) sigemptyset(&stop), (void) sigaddset(&stop, SIGINT), (void) sigaddset(&stop, SIGTERM);
	(void) pthread_sigmask(SIG_BLOCK, &stop, nullptr);
	const relmq::Running consuming(consumer, fail);
	const relmq::Running relaying(relay, fail);
	place_orders(client_file, stop);
}

int main(int argc, char **argv)
{
	try {
		if (argc != 3)
			throw std::invalid_argument("usage: service relmq.json client.cnf");
		/* libmysqlclient ignores a bare name, and both libraries a missing file. */
		const auto client_file = std::filesystem::canonical(argv[2]);
		serve(relmq::Config{ argv[1] }, client_file.c_str());
	} catch (const std::exception &e) {
		fail(e);
	}
}
