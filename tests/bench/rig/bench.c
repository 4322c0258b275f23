/* bench.c - a benchmark's database, queue and configuration file. */
#include "bench.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "mq/topology.h"
#include "schema/migrate.h"

enum { LOCK_WAIT_S = 10 };

static void must(relmq_code code, const relmq__error *err)
{
	if (code != RELMQ_OK)
		bench_die("%s", err->text);
}

static void replace(char **at, const char *value)
{
	free(*at);
	*at = strdup(value);
	if (*at == NULL)
		bench_die("out of memory");
}

static void read_settings(bench *b)
{
	relmq__error err;
	relmq__mysql_settings *m = &b->settings.mysql;
	relmq__rabbitmq_settings *r = &b->settings.rabbitmq;
	must(relmq__settings_default(&b->settings, &err), &err);

	replace(&m->host, bench_variable("RELMQ_MYSQL_HOST"));
	replace(&m->user, bench_variable("RELMQ_MYSQL_USER"));
	replace(&m->password, bench_variable("RELMQ_MYSQL_PASSWORD"));
	replace(&m->database, "");
	m->port = strtoll(bench_variable("RELMQ_MYSQL_PORT"), NULL, 10);
	replace(&r->host, bench_variable("RELMQ_AMQP_HOST"));
	replace(&r->user, bench_variable("RELMQ_AMQP_USER"));
	replace(&r->password, bench_variable("RELMQ_AMQP_PASSWORD"));
	r->port = strtoll(bench_variable("RELMQ_AMQP_PORT"), NULL, 10);
	(void) setenv("RELMQ_RABBITMQ_PASSWORD", r->password, 1);
}

void bench_sql(bench *b, const char *fmt, ...)
{
	relmq__error err;
	char *sql = NULL;
	va_list args;
	va_start(args, fmt);
	int n = vasprintf(&sql, fmt, args);
	va_end(args);
	if (n < 0)
		bench_die("out of memory");
	must(relmq__db_runf(&b->db, NULL, &err, "%s", sql), &err);
	free(sql);
}

int64_t bench_number(bench *b, const char *sql)
{
	relmq__error err;
	int64_t value = 0;
	must(relmq__db_number(&b->db, 0, &value, &err, "%s", sql), &err);
	return value;
}

int64_t bench_status(bench *b, const char *name)
{
	relmq__error err;
	MYSQL_RES *res;
	char sql[128];
	(void) snprintf(sql, sizeof(sql), "SHOW GLOBAL STATUS LIKE '%s'", name);
	must(relmq__db_askf(&b->db, &res, &err, "%s", sql), &err);
	MYSQL_ROW row = mysql_fetch_row(res);
	if (row == NULL)
		bench_die("the database has no status %s", name);
	int64_t value = strtoll(row[1], NULL, 10);
	mysql_free_result(res);
	return value;
}

static void make_database(bench *b)
{
	relmq__error err;
	int from, to;
	b->admin = b->settings.mysql;
	b->admin.user = (char *) (uintptr_t) bench_variable("RELMQ_MYSQL_ADMIN_USER");
	b->admin.password = (char *) (uintptr_t) bench_variable("RELMQ_MYSQL_ADMIN_PASSWORD");
	must(relmq__db_open(&b->db, &b->admin, LOCK_WAIT_S, &err), &err);
	bench_sql(b, "DROP DATABASE IF EXISTS relmq_bench");
	bench_sql(b, "CREATE DATABASE relmq_bench");
	bench_sql(b, "USE relmq_bench");
	replace(&b->settings.mysql.database, "relmq_bench");
	b->admin.database = b->settings.mysql.database;
	must(relmq__migrate(&b->db, &from, &to, &err), &err);
	bench_sql(b,
	    "CREATE TABLE bench_effect (id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY,"
	    " n BIGINT UNSIGNED NOT NULL, business_key VARBINARY(255) NOT NULL,"
	    " at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6)) ENGINE=InnoDB");
}

void bench_empty_tables(bench *b)
{
	static const char *const tables[] = { "message_outbox", "message_inbox", "message_deferred", "message_failure",
		"bench_effect" };
	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++)
		bench_sql(b, "TRUNCATE TABLE %s", tables[i]);
}

void bench_connect(bench *b, relmq__conn *conn, const char *name)
{
	relmq__error err;
	memset(conn, 0, sizeof(*conn));
	must(relmq__conn_open(conn, &b->settings.rabbitmq, name, &err), &err);
}

void bench_fresh_queue(bench *b, bool by_dlx)
{
	relmq__error err;
	relmq__conn mq;
	amqp_table_entry_t type = { .key = amqp_cstring_bytes("x-queue-type") };
	type.value.kind = AMQP_FIELD_KIND_UTF8;
	type.value.value.bytes = amqp_cstring_bytes("quorum");
	bench_connect(b, &mq, "bench");
	(void) amqp_queue_delete(mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(BENCH_QUEUE), 0, 0);
	if (by_dlx) {
		if (bench_number(b, "SELECT @@log_bin AND @@sync_binlog = 0")) /* as run.sh has it for the doorbell */
			(void) bench_run(b, "relmq", (char *[]){ "acknowledge", "--setting", "sync_binlog=0", NULL });
		(void) bench_run(b, "relmq", (char *[]){ "setup", NULL });
	} else {
		must(relmq__queue_declare(&mq, BENCH_QUEUE, (amqp_table_t){ 1, &type }, &err), &err);
	}
	relmq__conn_close(&mq, true);
}

uint32_t bench_queue_depth(bench *b)
{
	relmq__error err;
	relmq__conn mq;
	relmq__queue_info info = { 0 };
	bench_connect(b, &mq, "bench");
	must(relmq__queue_inspect(&mq, BENCH_QUEUE, &info, &err), &err);
	relmq__conn_close(&mq, true);
	return info.ready;
}

int64_t bench_broker_port(const bench *b)
{
	return b->far ? bench_delay_port(b->delay, BENCH_TO_BROKER) : b->settings.rabbitmq.port;
}

static void write_consumer(const bench *b, FILE *f)
{
	const relmq__consumer_settings *c = &b->settings.consumer;
	(void) fprintf(f,
	    "\"consumer\":{\"prefetch\":%lld,\"workers\":%lld,\"queues\":[{\"queue\":\"" BENCH_QUEUE "\",",
	    (long long) (b->concurrency > 0 ? c->prefetch : relmq__settings_prefetch(c, 0)), (long long) c->workers);
	if (b->batches)
		(void) fprintf(f, "\"batch_max\":%lld,", (long long) c->batch_max);
	if (b->tier != NULL) /* or all failures are an outage */
		(void) fputs("\"on_error\":\"attempt\",", f);
	if (b->concurrency > 0)
		(void) fprintf(f, "\"concurrency\":%lld,", (long long) b->concurrency);
	if (b->partitions > 0)
		(void) fprintf(f, "\"partitions\":%lld,", (long long) b->partitions);
	if (b->once_per != NULL)
		(void) fprintf(f, "\"once_per\":\"%s\",", b->once_per);
	(void) fprintf(f, "%s\"handler\":%s}]}", b->tier != NULL ? "\"on_retry\":\"hold_key\"," : "",
	    b->handler != NULL ? b->handler : "{\"kind\":\"sql\",\"statements\":[\"" BENCH_STATEMENT "\"]}");
	if (b->tier != NULL)
		(void) fprintf(
		    f, ",\n\"dlx\":{\"queues\":[{\"queue\":\"" BENCH_QUEUE "\",\"tiers\":[\"%s\"]}]}", b->tier);
}

void bench_configure(bench *b, const char *publisher, int64_t amqp_port)
{
	const relmq__mysql_settings *m = &b->settings.mysql;
	const relmq__rabbitmq_settings *r = &b->settings.rabbitmq;
	FILE *f = fopen(b->config, "w");
	if (f == NULL)
		bench_die("%s: %s", b->config, strerror(errno));
	(void) fprintf(f,
	    "{\"mysql\":{\"host\":\"%s\",\"port\":%lld,\"user\":\"%s\",\"database\":\"%s\"},\n"
	    "\"rabbitmq\":{\"host\":\"%s\",\"port\":%lld,\"user\":\"%s\"},\n"
	    "\"publisher\":{%s},\n",
	    m->host, (long long) (b->far ? bench_delay_port(b->delay, BENCH_TO_DATABASE) : m->port), m->user,
	    m->database, r->host, (long long) (amqp_port != 0 ? amqp_port : bench_broker_port(b)), r->user, publisher);
	write_consumer(b, f);
	(void) fputs("}\n", f);
	if (fclose(f) != 0)
		bench_die("%s: %s", b->config, strerror(errno));
}

static pid_t server(const char *stack, const char *name)
{
	char path[512];
	long pid = 0;
	(void) snprintf(path, sizeof(path), "%s/run/%s.pid", stack, name);
	FILE *f = fopen(path, "r");
	if (f == NULL || fscanf(f, "%ld", &pid) != 1)
		bench_die("%s holds no pid", path);
	(void) fclose(f);
	return (pid_t) pid;
}

void bench_open(bench *b)
{
	const char *stack = bench_variable("RELMQ_STACK_DIR");
	memset(b, 0, sizeof(*b));
	b->keys = BENCH_KEYS;
	b->database = server(stack, "mysqld");
	b->broker = server(stack, "broker");
	(void) snprintf(b->dir, sizeof(b->dir), "%s/bench", stack);
	(void) snprintf(b->config, sizeof(b->config), "%s/config.json", b->dir);
	(void) mkdir(b->dir, 0755);
	read_settings(b);
	make_database(b);
	bench_configure(b, "", 0);
}

void bench_close(bench *b)
{
	bench_delay_close(b->delay);
	relmq__db_close(&b->db);
	relmq__settings_free(&b->settings);
}

void bench_consume(bench *b, relmq__conn *conn, uint16_t prefetch)
{
	bench_connect(b, conn, "bench bare consumer");
	if (amqp_basic_qos(conn->state, RELMQ__CHANNEL, 0, prefetch, 0) == NULL ||
	    amqp_basic_consume(conn->state, RELMQ__CHANNEL, amqp_cstring_bytes(BENCH_QUEUE), amqp_empty_bytes, 0, 0, 0,
	        amqp_empty_table) == NULL)
		bench_die("basic.consume failed");
}
