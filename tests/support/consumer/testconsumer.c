/* support/consumer/testconsumer.c - declares the queues, publishes the messages and counts their effects. */
#include "support/consumer/testconsumer.h"

#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mq/sender.h"

enum { DLX_ARGS = 16 };

static const char *given(const char *text, const char *otherwise)
{
	return text != NULL ? text : otherwise;
}

void consumer_config(env *e, const setup *s)
{
	env_config(e,
	    "\"consumer\":{%s%s\"queues\":[{\"queue\":\"%s\",%s%s\"handler\":%s}]},"
	    "\"dlx\":{\"queues\":[{%s%s\"queue\":\"%s\",\"tiers\":[%s]}]}%s",
	    given(s->consumer, ""), s->consumer != NULL ? "," : "", e->queue, given(s->queue, ""),
	    s->queue != NULL ? "," : "", given(s->handler, PLUGIN), given(s->ladder, ""), s->ladder != NULL ? "," : "",
	    e->queue, given(s->tiers, "\"200ms\""), s->logs_each ? LOGS_EACH : "");
}

/* The policy of rabbit-policies/work.json, as far as it is about order. */
static void keep_order(const env *e)
{
	char arguments[400];
	(void) snprintf(arguments, sizeof(arguments),
	    "set_policy --apply-to queues test.%s '^%s$' '{\"delivery-limit\":50}'", e->name, e->queue);
	cr_assert_eq(env_ctl(arguments), 0);
}

void consumer_open(env *e, const setup *s)
{
	env_open(e);
	env_sql(e,
	    "CREATE TABLE effects (seq BIGINT AUTO_INCREMENT PRIMARY KEY, id VARBINARY(255),"
	    " `key` VARBINARY(255), body LONGBLOB, attempt INT,"
	    " at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6), KEY (id))");
	consumer_config(e, s);
	if (!s->undeclared) {
		char *output;
		int64_t end_ms = deadline_ms(30000);
		int status;
		/* After a memory alarm, the broker writes out its log, and may answer a declaration too late. */
		while ((status = env_run(e, &output, DECLARE, NULL)) != 0 && strstr(output, "timed out") != NULL &&
		    now_ms() < end_ms)
			free(output);
		cr_assert_eq(status, 0, "%s", output);
		free(output);
	}
	if (s->keeps_order)
		keep_order(e);
}

void consumer_close(env *e)
{
	char name[128];
	env_delete_queue(e, e->queue);
	env_delete_queue(e, parked(e));
	for (int place = 0; place < 2; place++) { /* an example's queue has the same name in each run */
		(void) snprintf(name, sizeof(name), "%.100s.relmq-home%s", e->queue, place ? ".place" : "");
		(void) amqp_exchange_delete(e->mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(name), 0);
	}
	env_close(e);
}

proc consumer_start(env *e, const char *fail)
{
	return env_start(e, "relmq-consumer", fail, NULL);
}

void consumer_consumes(proc *p)
{
	static const char line[] = "receiver: consuming ";
	int64_t since_ms = now_ms();
	while (!proc_said(p, line) && now_ms() < since_ms + (int64_t) SOON_MS * RELMQ_TEST_SLOWER)
		pause_in_wait(since_ms);
	cr_assert(proc_said(p, line), "the consumer did not begin within %d ms, and %s; its log:\n%s", SOON_MS,
	    proc_running(p) ? "is running" : "has ended", proc_log(p));
}

int64_t consumer_total(const proc *p, const char *what)
{
	char *log = proc_log(p);
	char *at = strstr(log, "consumer: stopped: ");
	long long n = -1;
	while (at != NULL && *at != '\0' && *at != '\n') {
		char word[32];
		if (sscanf(at, "%lld %31[a-z]", &n, word) == 2 && strcmp(word, what) == 0)
			break;
		n = -1;
		at = strchr(at, ' ');
		at = at != NULL ? at + 1 : NULL;
	}
	free(log);
	return n;
}

void consumer_stop(proc *p)
{
	int status = proc_stop(p, SOON_MS);
	char *log = proc_log(p);
	cr_assert_eq(status, 0, "exit status %d; its log:\n%s", status, log);
	free(log);
}

int dlx(env *e, char **output, ...)
{
	char *args[DLX_ARGS] = { NULL };
	va_list list;
	va_start(list, output);
	for (size_t i = 0; i < DLX_ARGS - 1 && (args[i] = va_arg(list, char *)) != NULL;)
		i++;
	va_end(list);
	return env_run(e, output, "relmq parked", args);
}

/* --- messages --------------------------------------------------------------------------- */

typedef struct letter {
	relmq__item item; /* first: the outcome comes with it */
	amqp_basic_properties_t props;
	amqp_table_entry_t headers[3];
	char id[16], key[16];
} letter;

typedef struct post {
	relmq__sender sender;
	size_t confirmed;
} post;

static void on_outcome(void *arg, relmq__item *item, relmq__outcome outcome)
{
	post *p = arg;
	cr_assert_eq(outcome, RELMQ__CONFIRMED, "publish to %.*s: %s", (int) item->routing_key.len,
	    (char *) item->routing_key.bytes, item->reason);
	p->confirmed++;
}

static void add_header(letter *l, const char *name, const char *value)
{
	amqp_table_t *t = &l->props.headers;
	if (value == NULL)
		return;
	l->headers[t->num_entries].key = amqp_cstring_bytes(name);
	l->headers[t->num_entries].value.kind = AMQP_FIELD_KIND_UTF8;
	l->headers[t->num_entries++].value.value.bytes = amqp_cstring_bytes(value);
}

static void write_letter(letter *l, const char *queue, const note *n)
{
	amqp_basic_properties_t *p = &l->props;
	p->_flags = AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_HEADERS_FLAG;
	p->delivery_mode = AMQP_DELIVERY_PERSISTENT;
	p->headers.entries = l->headers;
	if (n->id != NULL) {
		p->_flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
		p->message_id = amqp_cstring_bytes(n->id);
	}
	if (n->type.len > 0) {
		p->_flags |= AMQP_BASIC_TYPE_FLAG;
		p->type = n->type;
	}
	add_header(l, "x-relmq-key", n->key);
	add_header(l, "x-test-verdict", n->order);
	if (n->header != NULL)
		l->headers[p->headers.num_entries++] = *n->header;
	l->item.routing_key = amqp_cstring_bytes(queue);
	l->item.body = n->body.len > 0 || n->hollow ? n->body : p->message_id;
	l->item.props = p;
}

static void send_all(env *e, letter *letters, size_t count)
{
	relmq__error err;
	post p = { 0 };
	p.sender.max_count = 500;
	p.sender.max_bytes = 8 << 20;
	p.sender.confirm_timeout_ms = SOON_MS;
	p.sender.outcome = on_outcome;
	p.sender.arg = &p;
	p.sender.subject = "test";
	cr_assert(relmq__sender_init(&p.sender));
	cr_assert_eq(relmq__sender_open(&p.sender, &e->settings.rabbitmq, "test put", &err), RELMQ_OK, "%s", err.text);
	for (size_t sent = 0; p.confirmed < count;) {
		if (sent < count && relmq__sender_ready(&p.sender))
			cr_assert_eq(
			    relmq__sender_publish(&p.sender, &letters[sent++].item, &err), RELMQ_OK, "%s", err.text);
		else
			pause_ms(1);
		cr_assert_eq(relmq__sender_pump(&p.sender, &err), RELMQ_OK, "%s", err.text);
	}
	relmq__sender_close(&p.sender);
	relmq__sender_free(&p.sender);
}

void put(env *e, const char *queue, const note *notes, size_t count)
{
	letter *letters = calloc(count, sizeof(*letters));
	cr_assert_not_null(letters);
	for (size_t i = 0; i < count; i++)
		write_letter(&letters[i], queue, &notes[i]);
	send_all(e, letters, count);
	free(letters);
}

void put_numbered(env *e, const char *queue, int first, int count, int keys, const char *order)
{
	letter *letters = calloc((size_t) count, sizeof(*letters));
	cr_assert_not_null(letters);
	for (int i = 0; i < count; i++) {
		letter *l = &letters[i];
		(void) snprintf(l->id, sizeof(l->id), "m-%06d", first + i);
		if (keys != NO_KEY)
			(void) snprintf(l->key, sizeof(l->key), "k-%d", (first + i) % keys);
		write_letter(l, queue, &(note){ .id = l->id, .key = keys != NO_KEY ? l->key : NULL, .order = order });
	}
	send_all(e, letters, (size_t) count);
	free(letters);
}

void put_expiring(env *e, const char *id)
{
	const amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_EXPIRATION_FLAG |
		    AMQP_BASIC_DELIVERY_MODE_FLAG,
		.message_id = amqp_cstring_bytes(id),
		.expiration = amqp_cstring_bytes("1"),
		.delivery_mode = AMQP_DELIVERY_PERSISTENT };
	int64_t before = env_ready(e, parked(e));
	cr_assert_eq(amqp_basic_publish(e->mq.state, RELMQ__CHANNEL, amqp_empty_bytes, amqp_cstring_bytes(e->queue), 0,
	                 0, &props, amqp_cstring_bytes(id)),
	    AMQP_STATUS_OK);
	EVENTUALLY(SOON_MS, env_ready(e, parked(e)) > before);
}

static char *name_space(void)
{
	static char names[8][160];
	static unsigned next;
	return names[next++ % 8];
}

const char *parked(const env *e)
{
	char *name = name_space();
	(void) snprintf(name, 160, "%s.parked", e->queue);
	return name;
}

const char *text_of(amqp_bytes_t bytes)
{
	return bytes.bytes != NULL ? bytes.bytes : "";
}

const char *header_of(const relmq__msg *msg, const char *name)
{
	return text_of(relmq__msg_header_bytes(msg, name));
}

/* --- retries ------------------------------------------------------------------------------ */

int64_t retries_waiting(env *e)
{
	return env_number(e, "SELECT COUNT(*) FROM message_deferred WHERE attempts > 0");
}

int64_t attempts_in_row(env *e, const char *id)
{
	return env_number(e, "SELECT COALESCE(MAX(attempts), 0) FROM message_deferred WHERE msg_id = '%s'", id);
}

void retry_now(env *e, const char *id)
{
	env_sql(e,
	    "UPDATE message_deferred FORCE INDEX (msg_id) SET next_attempt_at = NOW(6)"
	    " WHERE consumer = '%s' AND msg_id = '%s'",
	    e->queue, id);
}

/* --- effects ------------------------------------------------------------------------------ */

int64_t effects(env *e)
{
	return env_number(e, "SELECT COUNT(*) FROM effects");
}

int64_t effects_of(env *e, const char *id)
{
	return env_number(e, "SELECT COUNT(*) FROM effects WHERE id = '%s'", id);
}

int64_t effects_begun(env *e)
{
	env_sql(e, "SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
	int64_t n = effects(e);
	env_sql(e, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
	return n;
}

void effects_are(env *e, int first, int count)
{
	cr_assert_eq(effects(e), count, "%lld effects, not %d", (long long) effects(e), count);
	cr_assert_eq(env_number(e, "SELECT COUNT(DISTINCT id) FROM effects WHERE id BETWEEN 'm-%06d' AND 'm-%06d'",
	                 first, first + count - 1),
	    count);
}

void effects_in_order(env *e)
{
	char *wrong = env_text(e,
	    "SELECT GROUP_CONCAT(before_it, ' before ', id) FROM (SELECT id, LAG(id) OVER"
	    " (PARTITION BY `key` ORDER BY seq) AS before_it FROM effects) o WHERE before_it > id");
	cr_assert_str_empty(wrong, "%s", wrong);
	free(wrong);
}
