// embedded.cpp - a consumer in C++ whose handler runs each body as a statement. Its argument is the file.
#include <relmq/relmq.hpp>

int main(int argc, char **argv)
{
	relmq::Consumer consumer(relmq::Config{ argv[argc - 1] });
	consumer.handle("orders", [](relmq::Delivery order, MYSQL *tx) {
		const auto sql = order.body();
		return mysql_real_query(tx, sql.data(), sql.size()) == 0 ? RELMQ_DONE : order.retry(mysql_error(tx));
	});
	consumer.run();
}
