/* admin/health/inspect/bindings.c - looks for the bindings that the configuration names, and for those that other
 * services have set up. Without a broker a binding is its row. RabbitMQ shows bindings only in its management API;
 * AMQP can only tell that an exchange is missing. Also verifies that each exchange's type suits its bindings. */
#include "admin/broker/verify/verify.h"
#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "http/management.h"
#include "mq/topology.h"

typedef struct search {
	const relmq__snapshot *s;
	relmq__rabbitmq_settings broker;
	relmq__management api; /* api.broker is NULL without management_url */
	relmq__conn conn;      /* is opened when the API first gives no answer */
	int64_t deadline_ms;
	json_t *types; /* how each exchange that was asked about routes, by its name */
} search;

/* A binding that was removed from the configuration is no longer wanted, although its row stays until `relmq setup
 * --prune`. */
static bool is_wanted(const relmq__queue_binding *b, const relmq__seen_queue *q)
{
	return !b->dropped && strcmp(b->queue, q->name) == 0;
}

static bool has_bindings(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	for (size_t i = 0; i < s->bindings.count; i++)
		if (is_wanted(&s->bindings.all[i], q))
			return true;
	return false;
}

static relmq_code list_bindings(search *f, const char *queue, json_t **listed, relmq__error *err)
{
	if (f->api.broker == NULL)
		return relmq__fail(
		    err, RELMQ_ECONFIG, 0, "not checked: set rabbitmq.management_url, or run `relmq setup`");

	relmq_code code = relmq__management_bindings(&f->api, queue, listed, err);
	if (code != RELMQ_OK && err->native == RELMQ__HTTP_UNAUTHORIZED && !f->api.about_oauth)
		return relmq__fail(err, code, 0,
		    "the management API refuses user %s: check the password, and give the user the tag monitoring",
		    f->broker.user);
	return code;
}

/* True only if the broker says that the exchange is missing. */
static bool lacks_exchange(search *f, const char *exchange)
{
	relmq__error err = {};
	if (relmq__now_ms() > f->deadline_ms)
		return false;

	relmq_code code =
	    f->conn.state != NULL ? RELMQ_OK : relmq__conn_open_idle(&f->conn, &f->broker, "relmq inspection", &err);
	if (code == RELMQ_OK)
		code = relmq__exchange_inspect(&f->conn, exchange, &err);

	if (code != RELMQ_OK && err.native != AMQP_NOT_FOUND && err.native != AMQP_ACCESS_REFUSED)
		f->deadline_ms = 0;
	return code != RELMQ_OK && err.native == AMQP_NOT_FOUND;
}

static relmq_code check_rows(const relmq__snapshot *s, relmq__error *err)
{
	if (!s->all_bindings.known)
		return relmq__fail(err, RELMQ_EDB, 0, "%s", s->all_bindings.why);
	if (s->bindings.unreadable)
		return relmq__fail(err, RELMQ_ESCHEMA, 0,
		    "relmq_binding cannot be read: run `relmq setup`, and check the account's rights");
	return RELMQ_OK;
}

static bool is_missing(search *f, const relmq__queue_binding *b, bool known, const json_t *listed)
{
	if (relmq__without_broker(f->s))
		return known && !b->recorded;
	if (known)
		return !relmq__management_binds(listed, b->exchange, b->routing_key);
	if (b->postponed)
		return true;
	return lacks_exchange(f, b->exchange);
}

/* "" if that is not known. Over AMQP it asks only for a pattern, because an exchange that suits one refuses nothing. */
static const char *type_of(search *f, const relmq__queue_binding *b)
{
	static relmq__declaring declaring;
	relmq__exchange_kind kind = { .delays = false };
	relmq__error err = {};

	const char *type = json_string_value(json_object_get(f->types, b->exchange));
	if (type != NULL)
		return type;

	if (f->api.broker != NULL) {
		type = relmq__exchange_kind_ask(&f->api, b->exchange, &kind, &err) == RELMQ_OK ? kind.routes_as : "";
	} else if (relmq__key_is_pattern(b->routing_key) && relmq__may_declare(&declaring, f->s) &&
	    f->conn.state != NULL && relmq__now_ms() <= f->deadline_ms) {
		type = relmq__exchange_type_try(&f->conn, b->exchange);
		if (type[0] == '\0')
			relmq__declaring_pause(&declaring);
	} else {
		return relmq__exchange_type_try(NULL, b->exchange);
	}

	(void) json_object_set_new(f->types, b->exchange, json_string(type));
	return relmq__member_text(f->types, b->exchange);
}

typedef struct verified_binding {
	const relmq__settings *settings;
	const relmq__queue_binding *binding;
	relmq__seen_bindings *out;
} verified_binding;

static void keep_flaw(void *arg, relmq__flaw kind, const char *text)
{
	const verified_binding *s = arg;
	bool loses = kind == RELMQ__FLAW_OTHER;

	if (s->out->flaw_loses || (!loses && s->out->flaw[0] != '\0'))
		return;

	s->out->flaw_loses = loses;
	(void) relmq__fit_text(s->out->flaw, sizeof(s->out->flaw), "exchange %s with \"%s\"; %s", s->binding->exchange,
	    s->binding->routing_key, text);
}

static void verify_exchange(search *f, const relmq__queue_binding *b, relmq__seen_queue *q)
{
	verified_binding about = { f->s->settings, b, &q->bindings };
	const relmq__verifier verifier = { f->s->settings, .found = keep_flaw, .arg = &about };
	if (!b->configured || b->routing_key[0] == '\0' || relmq__without_broker(f->s))
		return;

	const char *type = type_of(f, b);
	relmq__verify_binding(&verifier, b->routing_key, type);

	bool needs_type = f->api.broker != NULL || relmq__key_is_pattern(b->routing_key);
	if (needs_type && type[0] == '\0')
		q->is_half_checked = true;
}

static void check_queue(search *f, relmq__seen_queue *q)
{
	relmq__error err = {};
	json_t *listed = NULL;

	relmq_code code =
	    relmq__without_broker(f->s) ? check_rows(f->s, &err) : list_bindings(f, q->name, &listed, &err);
	bool known = relmq__known_set(&q->bindings.part, code, &err);

	for (size_t i = 0; i < f->s->bindings.count; i++) {
		const relmq__queue_binding *b = &f->s->bindings.all[i];
		if (!is_wanted(b, q))
			continue;
		if (!is_missing(f, b, known, listed)) {
			verify_exchange(f, b, q);
			continue;
		}

		if (q->bindings.missing == 0)
			q->bindings.first = b;
		q->bindings.missing++;
	}

	if (relmq__now_ms() > f->deadline_ms)
		q->is_half_checked = true;
	json_decref(listed);
}

bool relmq__inspect_bindings(relmq__snapshot *s)
{
	relmq__error err = {};
	relmq__seen_queue *q;
	search f = { .s = s, .broker = s->settings->rabbitmq };

	if (!s->all_bindings.known) {
		if (relmq__bindings_read(NULL, s->settings, &s->bindings, &err) != RELMQ_OK)
			return false;
	}

	f.types = json_object();
	f.broker.send_timeout_ms = 2 * f.broker.connect_timeout_ms;
	f.deadline_ms = relmq__now_ms() + f.broker.connect_timeout_ms;
	if (s->bindings.count > 0 && !relmq__without_broker(s) && f.broker.management_url[0] != '\0')
		relmq__management_open(&f.api, &s->settings->rabbitmq, f.deadline_ms);

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		bool expected = has_bindings(s, q);
		if (q->rests && expected == q->bindings.expected)
			continue;

		q->bindings.expected = expected;
		q->bindings.part = s->broker;
		if (q->bindings.expected && s->broker.known)
			check_queue(&f, q);
	}

	if (f.api.broker != NULL)
		relmq__management_close(&f.api);
	relmq__conn_close(&f.conn, true);
	json_decref(f.types);
	return true;
}
