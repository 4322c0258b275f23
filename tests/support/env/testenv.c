/* support/env/testenv.c - a test's database, configuration and queues. */
#include "support/env/testenv.h"

#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "mq/sender.h"
#include "mq/topology.h"
#include "schema/migrate.h"

enum { LOCK_WAIT_S = 10, LEADER_WAIT_MS = 250 };

int64_t now_ms(void)
{
	return relmq__now_ms();
}

int64_t deadline_ms(int64_t ms)
{
	return now_ms() + ms * RELMQ_TEST_SLOWER;
}

void pause_ms(int ms)
{
	(void) poll(NULL, 0, ms);
}

void pause_in_wait(int64_t since_ms)
{
	pause_ms((int) relmq__min(10 + (now_ms() - since_ms) / 20, 100));
}

static const char *variable(const char *name)
{
	const char *value = getenv(name);
	cr_assert_not_null(value, "%s is not set: run under tests/support/with-stack.sh", name);
	return value;
}

static void replace(char **at, const char *value)
{
	free(*at);
	*at = strdup(value);
	cr_assert_not_null(*at);
}

static void read_settings(env *e)
{
	relmq__error err;
	cr_assert_eq(relmq__settings_default(&e->settings, &err), RELMQ_OK, "%s", err.text);

	relmq__mysql_settings *m = &e->settings.mysql;
	relmq__rabbitmq_settings *r = &e->settings.rabbitmq;
	replace(&m->host, variable("RELMQ_MYSQL_HOST"));
	replace(&m->user, variable("RELMQ_MYSQL_USER"));
	replace(&m->password, variable("RELMQ_MYSQL_PASSWORD"));
	m->port = strtoll(variable("RELMQ_MYSQL_PORT"), NULL, 10);
	replace(&r->host, variable("RELMQ_AMQP_HOST"));
	replace(&r->user, variable("RELMQ_AMQP_USER"));
	replace(&r->password, variable("RELMQ_AMQP_PASSWORD"));
	r->port = strtoll(variable("RELMQ_AMQP_PORT"), NULL, 10);
	if (getenv("RELMQ_TEST_TLS") != NULL)
		env_use_tls(&e->settings);
}

void env_use_tls(relmq__settings *s)
{
	char ca[512];
	(void) snprintf(ca, sizeof(ca), "%s/ca.pem", variable("RELMQ_TLS_DIR"));
	replace(&s->mysql.host, "localhost");
	replace(&s->mysql.user, variable("RELMQ_MYSQL_TLS_USER"));
	replace(&s->mysql.tls.ca_file, ca);
	s->mysql.tls.enabled = true;
	replace(&s->rabbitmq.host, "localhost");
	replace(&s->rabbitmq.tls.ca_file, ca);
	s->rabbitmq.port = strtoll(variable("RELMQ_AMQP_TLS_PORT"), NULL, 10);
	s->rabbitmq.tls.enabled = true;
	s->mysql.tls.enabled_unset = s->rabbitmq.tls.enabled_unset = false;
}

void env_hosts(char ***hosts, size_t *count, const char *first, const char *second)
{
	for (size_t i = 0; i < *count; i++)
		free((*hosts)[i]);
	free(*hosts);
	*count = second != NULL ? 2 : 1;
	*hosts = calloc(2, sizeof(char *));
	cr_assert_not_null(*hosts);
	(*hosts)[0] = strdup(first);
	if (second != NULL)
		(*hosts)[1] = strdup(second);
}

static void make_database(env *e)
{
	relmq__error err;
	relmq__db admin = { 0 };
	replace(&e->settings.mysql.database, "");
	cr_assert_eq(relmq__db_open(&admin, &e->settings.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__db_runf(&admin, NULL, &err, "CREATE DATABASE %s", e->name), RELMQ_OK, "%s", err.text);
	relmq__db_close(&admin);
	replace(&e->settings.mysql.database, e->name);
}

/* A run that is meant for a new broker must not pass on an old one. */
static void check_broker_version(env *e)
{
	const char *since = getenv("RELMQ_TEST_BROKER_SINCE");
	long version = relmq__conn_version(&e->mq);
	cr_assert(since == NULL || version >= strtol(since, NULL, 10),
	    "the broker's version %ld is below RELMQ_TEST_BROKER_SINCE", version);
}

void env_open(env *e)
{
	static int count;
	relmq__error err;
	int from, to;
	memset(e, 0, sizeof(*e));
	/* The name needs more than the process id: queues stay until the stack is wiped, and ids are reused within
	 * minutes. */
	(void) snprintf(
	    e->name, sizeof(e->name), "relmq_t_%ld_%lld_%d", (long) getpid(), (long long) now_ms(), count++);
	(void) snprintf(e->queue, sizeof(e->queue), "%s.q", e->name);
	(void) snprintf(e->dir, sizeof(e->dir), "%s/tests/scratch", RELMQ_BINARY_DIR);
	(void) mkdir(e->dir, 0755);
	/* Messages show only the end of a long path. This path is long wherever the tree lies, so
	 * that no test passes in one folder and fails in another. */
	(void) snprintf(e->config, sizeof(e->config), "%s/%s.a-long-path-everywhere.json", e->dir, e->name);
	read_settings(e);
	make_database(e);
	env_session(e, &e->db);
	cr_assert_eq(relmq__migrate(&e->db, &from, &to, &err), RELMQ_OK, "%s", err.text);
	env_reopen_mq(e);
	check_broker_version(e);
}

void env_close(env *e)
{
	relmq__error err;
	env_alarm(false);
	relmq_code code = relmq__db_runf(&e->db, NULL, &err, "DROP DATABASE %s", e->name);
	cr_expect_eq(code, RELMQ_OK, "%s", err.text);
	relmq__db_close(&e->db);
	relmq__conn_close(&e->mq, true);
	relmq__settings_free(&e->settings);
}

static void write_server(
    FILE *f, char *const *hosts, size_t count, const char *host, int64_t port, const relmq__tls_settings *t)
{
	(void) fprintf(f, "\"port\":%lld,", (long long) port);
	if (count == 0)
		(void) fprintf(f, "\"host\":\"%s\",", host);
	for (size_t i = 0; i < count; i++)
		(void) fprintf(f, "%s\"%s\"%s", i == 0 ? "\"hosts\":[" : ",", hosts[i], i + 1 == count ? "]," : "");
	if (t->enabled)
		(void) fprintf(f, "\"tls\":{\"enabled\":true,\"verify\":%s,\"ca_file\":\"%s\"},",
		    t->verify ? "true" : "false", t->ca_file);
}

void env_config(env *e, const char *sections, ...)
{
	va_list args;
	const relmq__mysql_settings *m = &e->settings.mysql;
	const relmq__rabbitmq_settings *r = &e->settings.rabbitmq;
	char draft[sizeof(e->config) + 8]; /* a program that is starting must not read half a file */
	(void) snprintf(draft, sizeof(draft), "%s.new", e->config);
	FILE *f = fopen(draft, "w");
	cr_assert_not_null(f);
	(void) fputs("{\"mysql\":{", f);
	write_server(f, m->hosts, m->host_count, m->host, m->port, &m->tls);
	(void) fprintf(f,
	    "\"connect_timeout\":\"%lldms\",\"read_timeout\":\"%lldms\",\"user\":\"%s\","
	    "\"database\":\"%s\"},\"rabbitmq\":{",
	    (long long) m->connect_timeout_ms, (long long) m->read_timeout_ms, m->user, e->name);
	write_server(f, r->hosts, r->host_count, r->host, r->port, &r->tls);
	(void) fprintf(f,
	    "\"user\":\"%s\",\"vhost\":\"%s\",\"frame_max\":%lld,\"heartbeat\":\"%lldms\","
	    "\"connect_timeout\":\"%lldms\",\"send_timeout\":\"%lldms\"}",
	    r->user, r->vhost, (long long) r->frame_max, (long long) r->heartbeat_ms, (long long) r->connect_timeout_ms,
	    (long long) r->send_timeout_ms);
	if (sections[0] != '\0') {
		(void) fputc(',', f);
		va_start(args, sections);
		(void) vfprintf(f, sections, args);
		va_end(args);
	}
	(void) fputs("}\n", f);
	cr_assert_eq(fclose(f), 0);
	cr_assert_eq(rename(draft, e->config), 0);
	(void) setenv("RELMQ_MYSQL_PASSWORD", e->settings.mysql.password, 1);
	(void) setenv("RELMQ_RABBITMQ_PASSWORD", e->settings.rabbitmq.password, 1);
}

/* --- database ------------------------------------------------------------------------- */

void env_session(env *e, relmq__db *db)
{
	relmq__error err;
	memset(db, 0, sizeof(*db));
	cr_assert_eq(relmq__db_open(db, &e->settings.mysql, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__db_runf(db, NULL, &err, "SET SESSION wait_timeout = 3600"), RELMQ_OK, "%s",
	    err.text); /* a test may leave the session idle for any time */
}

void env_reopen_db(env *e)
{
	relmq__db_close(&e->db);
	env_session(e, &e->db);
}

static char *format(const char *fmt, va_list args)
{
	char *sql = NULL;
	cr_assert_geq(vasprintf(&sql, fmt, args), 0);
	return sql;
}

void env_sql(env *e, const char *fmt, ...)
{
	relmq__error err;
	va_list args;
	va_start(args, fmt);
	char *sql = format(fmt, args);
	va_end(args);
	cr_assert_eq(relmq__db_runf(&e->db, NULL, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
	free(sql);
}

int64_t env_number(env *e, const char *fmt, ...)
{
	relmq__error err;
	int64_t value = 0;
	va_list args;
	va_start(args, fmt);
	char *sql = format(fmt, args);
	va_end(args);
	cr_assert_eq(relmq__db_number(&e->db, 0, &value, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
	free(sql);
	return value;
}

char *env_text(env *e, const char *fmt, ...)
{
	relmq__error err;
	MYSQL_RES *res;
	va_list args;
	va_start(args, fmt);
	char *sql = format(fmt, args);
	va_end(args);
	cr_assert_eq(relmq__db_askf(&e->db, &res, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
	MYSQL_ROW row = mysql_fetch_row(res);
	char *text = strdup(row != NULL && row[0] != NULL ? row[0] : "");
	mysql_free_result(res);
	free(sql);
	cr_assert_not_null(text);
	return text;
}

/* --- broker ----------------------------------------------------------------------------- */

/* The connection has no heartbeats, because a test may leave the connection idle for any time. It also waits longer for
 * an answer: after a memory alarm, RabbitMQ 3.10 declares no quorum queue until it has written out its log. */
void env_reopen_mq(env *e)
{
	relmq__error err;
	relmq__rabbitmq_settings *r = &e->settings.rabbitmq;
	int64_t heartbeat_ms = r->heartbeat_ms, connect_timeout_ms = r->connect_timeout_ms;
	relmq__conn_close(&e->mq, false);
	r->heartbeat_ms = 0;
	r->connect_timeout_ms = SOON_MS;
	cr_assert_eq(relmq__conn_open(&e->mq, r, "test", &err), RELMQ_OK, "%s", err.text);
	r->heartbeat_ms = heartbeat_ms;
	r->connect_timeout_ms = connect_timeout_ms;
}

static int add_arg(amqp_table_entry_t *entries, int n, const char *key, amqp_field_value_t value)
{
	entries[n].key = amqp_cstring_bytes(key);
	entries[n].value = value;
	return n + 1;
}

static amqp_field_value_t text_value(const char *text)
{
	amqp_field_value_t v = { .kind = AMQP_FIELD_KIND_UTF8 };
	v.value.bytes = amqp_cstring_bytes(text);
	return v;
}

void env_declare(env *e, const char *queue, const queue_args *args)
{
	relmq__error err;
	amqp_table_entry_t entries[4];
	amqp_field_value_t yes = { .kind = AMQP_FIELD_KIND_BOOLEAN };
	amqp_field_value_t length = { .kind = AMQP_FIELD_KIND_I64 };
	yes.value.boolean = 1;
	int n = add_arg(entries, 0, "x-queue-type", text_value("quorum"));
	if (args != NULL && args->single_active)
		n = add_arg(entries, n, "x-single-active-consumer", yes);
	if (args != NULL && args->max_length > 0) {
		length.value.i64 = args->max_length;
		n = add_arg(entries, n, "x-max-length", length);
		n = add_arg(entries, n, "x-overflow", text_value("reject-publish"));
	}
	amqp_table_t table = { n, entries };
	cr_assert_eq(relmq__queue_declare(&e->mq, queue, table, &err), RELMQ_OK, "%s", err.text);
}

/* False: the queue's leader may have been too slow, for which the broker reports 0 messages and 0 consumers. */
static bool leader_counts(relmq__conn *mq, const char *queue, int64_t *ready)
{
	relmq__error err;
	relmq__queue_info info;
	int64_t asked_ms = now_ms();
	relmq_code code = relmq__queue_inspect(mq, queue, &info, &err);
	cr_assert(code == RELMQ_OK || err.native == AMQP_NOT_FOUND, "%s", err.text);
	*ready = code == RELMQ_OK ? (int64_t) info.ready : -1;
	return *ready != 0 || info.consumers > 0 || now_ms() - asked_ms < LEADER_WAIT_MS;
}

int64_t queue_ready(relmq__conn *mq, const char *queue)
{
	int64_t ready;
	EVENTUALLY(SOON_MS, leader_counts(mq, queue, &ready));
	return ready;
}

int64_t env_ready(env *e, const char *queue)
{
	return queue_ready(&e->mq, queue);
}

void env_delete_queue(env *e, const char *queue)
{
	(void) amqp_queue_delete(e->mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), 0, 0);
}

typedef struct single {
	relmq__item item;
	bool settled;
	relmq__outcome outcome;
} single;

static void on_outcome(void *arg, relmq__item *item, relmq__outcome outcome)
{
	single *s = arg;
	(void) item;
	s->settled = true;
	s->outcome = outcome;
}

void env_publish(env *e, const char *queue, const char *id, const char *key, const void *body, size_t len)
{
	relmq__error err;
	single one = { 0 };
	amqp_basic_properties_t props = { 0 };
	amqp_table_entry_t header = { amqp_cstring_bytes("x-relmq-key"), text_value(key != NULL ? key : "") };
	relmq__sender sender = { .max_count = 1,
		.max_bytes = 1,
		.confirm_timeout_ms = SOON_MS,
		.outcome = on_outcome,
		.arg = &one,
		.subject = "test" };
	props._flags =
	    AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_HEADERS_FLAG | (id != NULL ? AMQP_BASIC_MESSAGE_ID_FLAG : 0U);
	props.delivery_mode = AMQP_DELIVERY_PERSISTENT;
	props.message_id = amqp_cstring_bytes(id != NULL ? id : "");
	props.headers.num_entries = key != NULL;
	props.headers.entries = &header;
	one.item.routing_key = amqp_cstring_bytes(queue);
	one.item.body.bytes = (void *) (uintptr_t) body;
	one.item.body.len = len;
	one.item.props = &props;
	cr_assert(relmq__sender_init(&sender));
	cr_assert_eq(relmq__sender_open(&sender, &e->settings.rabbitmq, "test", &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__sender_publish(&sender, &one.item, &err), RELMQ_OK, "%s", err.text);
	EVENTUALLY(SOON_MS, one.settled || relmq__sender_pump(&sender, &err) != RELMQ_OK || one.settled);
	cr_assert_eq(one.outcome, RELMQ__CONFIRMED, "publish to %s: %s", queue, one.item.reason);
	relmq__sender_close(&sender);
	relmq__sender_free(&sender);
}

/* Skips other frames, such as the news of an alarm. */
static amqp_frame_t await_frame(env *e, uint8_t type)
{
	amqp_frame_t frame;
	do {
		struct timeval wait = { .tv_sec = SOON_MS / 1000 };
		cr_assert_eq(amqp_simple_wait_frame_noblock(e->mq.state, &frame, &wait), AMQP_STATUS_OK);
	} while (frame.frame_type != type);
	return frame;
}

relmq__msg *env_get_unacked(env *e, const char *queue, uint64_t *tag)
{
	relmq__error err;
	relmq__conn_begin(&e->mq);
	amqp_rpc_reply_t reply = amqp_basic_get(e->mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), 0);
	relmq__conn_end(&e->mq);
	if (reply.reply_type != AMQP_RESPONSE_NORMAL)
		cr_assert_eq(relmq__conn_fail_reply(&e->mq, reply, queue, &err), RELMQ_OK, "%s", err.text);
	if (reply.reply.id == AMQP_BASIC_GET_EMPTY_METHOD)
		return NULL;
	const amqp_basic_get_ok_t *got = reply.reply.decoded;
	relmq__msg *msg = relmq__msg_new();
	cr_assert_not_null(msg);
	*tag = got->delivery_tag;
	msg->exchange = relmq__msg_bytes(msg, got->exchange.bytes, got->exchange.len);
	msg->routing_key = relmq__msg_bytes(msg, got->routing_key.bytes, got->routing_key.len);
	amqp_frame_t header = await_frame(e, AMQP_FRAME_HEADER);
	uint64_t left = header.payload.properties.body_size;
	cr_assert(relmq__msg_set_props(msg, header.payload.properties.decoded) && relmq__msg_body_reserve(msg, left));
	while (left > 0) {
		amqp_bytes_t part = await_frame(e, AMQP_FRAME_BODY).payload.body_fragment;
		relmq__msg_body_append(msg, part);
		left -= part.len;
		amqp_maybe_release_buffers(e->mq.state);
	}
	return msg;
}

relmq__msg *env_get(env *e, const char *queue)
{
	uint64_t tag = 0;
	relmq__msg *msg = env_get_unacked(e, queue, &tag);
	if (msg != NULL)
		cr_assert_eq(amqp_basic_ack(e->mq.state, RELMQ__CHANNEL, tag, 0), AMQP_STATUS_OK);
	return msg;
}
