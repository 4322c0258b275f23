/* publisher/store/unroutable.c - keeps a copy of the bindings, and changes the outcome of events without a route. */
#include "publisher/store/unroutable.h"

#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/utf8.h"
#include "mq/connection.h"
#include "records/routes/routes.h"

enum { BINDINGS_MS = 250 /* a scan uses no older copy of relmq_binding */, NAMED_MAX = 100 };

relmq_code relmq__unrouted_refresh(relmq__unrouted *u, relmq__db *db, relmq__error *err)
{
	const relmq__unroutable_settings *key = &u->settings->publisher.unroutable;
	relmq__bindings fresh;

	if ((key->otherwise == RELMQ__UNROUTABLE_WAIT && key->event_count == 0) ||
	    relmq__now_ms() - u->read_ms < BINDINGS_MS)
		return RELMQ_OK;

	relmq_code code = relmq__bindings_read(db, u->settings, &fresh, err);

	relmq__bindings_free(&u->bindings);
	u->bindings = fresh;
	u->read_ms = code == RELMQ_OK ? relmq__now_ms() : 0;
	return code;
}

/* Should a queue have got the event by one of the further routing keys in this header? */
static bool is_bound_by(const relmq__unrouted *u, const relmq__row *row, const char *header)
{
	const amqp_field_value_t *keys = relmq__msg_header(row->msg, header);
	for (int i = 0; keys != NULL && keys->kind == AMQP_FIELD_KIND_ARRAY && i < keys->value.array.num_entries; i++) {
		const amqp_field_value_t *key = &keys->value.array.entries[i];
		if (key->kind == AMQP_FIELD_KIND_UTF8 &&
		    relmq__subscription_of(u->settings, &u->bindings, false, row->item.exchange, key->value.bytes)
		        .binding)
			return true;
	}
	return false;
}

static void count_dropped(relmq__unrouted *u, const relmq__row *row)
{
	char exchange[256], key[256], name[512];

	(void) snprintf(name, sizeof(name), "%s/%s", relmq__bytes_text(row->item.exchange, exchange, sizeof(exchange)),
	    relmq__bytes_text(row->item.routing_key, key, sizeof(key)));
	relmq__repeats_log(
	    &u->log, "row %llu for %s has no subscriber, and is dropped", (unsigned long long) row->id, name);

	if (u->dropped == NULL)
		u->dropped = json_object();
	bool fits = json_object_get(u->dropped, name) != NULL || json_object_size(u->dropped) < NAMED_MAX;
	const char *as = fits && relmq__utf8_ok(name, strlen(name)) ? name : "others";
	(void) json_object_set_new(
	    u->dropped, as, json_integer(json_integer_value(json_object_get(u->dropped, as)) + 1));
}

void relmq__unrouted_judge(relmq__unrouted *u, relmq__row *row)
{
	relmq__item *item = &row->item;

	bool is_returned = row->outcome == RELMQ__REFUSED && item->refusal == RELMQ__REFUSED_RETURNED;
	bool is_event = item->exchange.len > 0;
	if (!is_returned || item->code != AMQP_NO_ROUTE || !is_event)
		return;

	/* An event is dropped or set aside only if the recorded bindings are known, and none of them wants it. */
	if (u->read_ms == 0)
		return;
	if (is_bound_by(u, row, "CC") || is_bound_by(u, row, "BCC"))
		return;

	row->unroutable =
	    relmq__subscription_of(u->settings, &u->bindings, false, item->exchange, item->routing_key).then;
	if (row->unroutable == RELMQ__UNROUTABLE_SET_ASIDE) {
		item->permanent = true;
		(void) snprintf(item->reason, sizeof(item->reason), "set aside: 312 NO_ROUTE");
	} else if (row->unroutable == RELMQ__UNROUTABLE_DROP) {
		row->outcome = RELMQ__CONFIRMED;
		count_dropped(u, row);
	}
}
