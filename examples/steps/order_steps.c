/* order_steps.c - an order in three steps, each of them done once: the order is recorded, a piece is
 * taken from the stock, a coupon is issued. If the process dies between two of them, or one says
 * "later", the next attempt goes on where this one ended.
 *
 * The message: its business key is the customer, its body the article. The tables, in the database
 * that relmq-consumer is configured with: schema.sql, next to this file.
 *
 * Do not link the plugin with librelmq, because relmq-consumer provides those functions:
 *
 *     gcc -shared -fPIC -o order_steps.so order_steps.c $(pkg-config --cflags relmq libmariadb)
 *
 * Name the plugin in the handler of a queue:
 *
 *     "handler": { "kind": "plugin", "path": "/usr/local/lib/relmq/order_steps.so" }
 */
#include <relmq/plugin.h>
#include <relmq/step.h>

#include <mysql.h>
#include <stdio.h>
#include <string.h>

enum { TEXT_MAX = 255, SQL_MAX = 2048 };

/* The steps take their shared data from the message, because an earlier step may have run in another process and be
 * skipped here. As hex digits, no text can escape from its SQL literal. */
typedef struct order {
	relmq_delivery *message;
	char id[2 * TEXT_MAX + 1], customer[2 * TEXT_MAX + 1], article[2 * TEXT_MAX + 1];
} order;

/* No reason is needed: relmq uses the database's error text. */
static relmq_verdict run(MYSQL *tx, const char *sql)
{
	return mysql_query(tx, sql) == 0 ? RELMQ_DONE : RELMQ_RETRY;
}

static relmq_verdict write_down(MYSQL *tx, void *arg)
{
	const order *o = arg;
	char sql[SQL_MAX];
	(void) snprintf(sql, sizeof(sql), "INSERT INTO orders (id, customer, article) VALUES (X'%s', X'%s', X'%s')",
	    o->id, o->customer, o->article);
	return run(tx, sql);
}

static relmq_verdict take_from_stock(MYSQL *tx, void *arg)
{
	const order *o = arg;
	char sql[SQL_MAX];
	(void) snprintf(
	    sql, sizeof(sql), "UPDATE stock SET pieces = pieces - 1 WHERE article = X'%s' AND pieces > 0", o->article);
	relmq_verdict verdict = run(tx, sql);
	if (verdict != RELMQ_DONE || mysql_affected_rows(tx) == 1)
		return verdict;
	relmq_delivery_reason(o->message, "sold out");
	return RELMQ_RETRY; /* the order stays written down; this step is tried again later */
}

static relmq_verdict issue_coupon(MYSQL *tx, void *arg)
{
	const order *o = arg;
	char sql[SQL_MAX];
	(void) snprintf(sql, sizeof(sql), "INSERT INTO coupons (customer) VALUES (X'%s')", o->customer);
	return run(tx, sql);
}

/* `tx` only holds the message's inbox row here: each step has a transaction of its own. */
static relmq_verdict on_order(relmq_delivery *d, MYSQL *tx, void *state)
{
	order o = { .message = d };
	size_t article_len, id_len = strlen(relmq_delivery_id(d)), customer_len = strlen(relmq_delivery_key(d));
	const void *article = relmq_delivery_body(d, &article_len);
	(void) tx;
	(void) state;
	if (customer_len == 0 || customer_len > TEXT_MAX || article_len > TEXT_MAX) {
		relmq_delivery_reason(d, "an order needs a customer, and an article of at most %d bytes", TEXT_MAX);
		return RELMQ_REJECT;
	}
	(void) mysql_hex_string(o.id, relmq_delivery_id(d), (unsigned long) id_len);
	(void) mysql_hex_string(o.customer, relmq_delivery_key(d), (unsigned long) customer_len);
	(void) mysql_hex_string(o.article, article, (unsigned long) article_len);

	relmq_verdict verdict = relmq_step(d, NULL, "written down", write_down, &o);
	if (verdict == RELMQ_DONE)
		verdict = relmq_step(d, NULL, "taken from stock", take_from_stock, &o);
	if (verdict == RELMQ_DONE)
		verdict = relmq_step(d, NULL, "coupon issued", issue_coupon, &o);
	return verdict;
}

RELMQ_API const relmq_plugin *relmq_plugin_entry(void)
{
	static const relmq_plugin plugin = { .abi = RELMQ_PLUGIN_ABI, .handle = on_order };
	return &plugin;
}
