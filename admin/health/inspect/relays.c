/* admin/health/inspect/relays.c - finds the relays that are alive, and the shards that they hold.
 *
 * An expiry alone does not tell: after the database's clock went back, the rows of a dead relay expire only when the
 * clock has caught up. A live relay soon writes its rows again. */
#include <stdlib.h>
#include <string.h>

#include "admin/health/inspect/parts.h"
#include "base/error.h"
#include "db/times.h"

enum { SLACK_US = 2'000'000 }; /* between two statements of one renewal, and between the clocks of a cluster */
enum { IS_LEASE, OWNER, EXPIRES, CLOCK, REPORT };

#define TIMES RELMQ__EPOCH_US("expires_at") ", " RELMQ__EPOCH_US("NOW(6)")

/* One statement sees both tables at one moment. The relays come first. */
static const char select_all[] = "SELECT 0, owner, " TIMES ", report FROM outbox_relay UNION ALL"
                                 " SELECT 1, owner, " TIMES ", NULL FROM outbox_lease ORDER BY 1, 2";

/* Whether a relay's row expires later than its last renewal allows, as after the database's clock went back. A relay
 * reports after each renewal; a report that a release before 0.7.0 has left may lack the lease's length. */
static bool expires_too_late(const relmq__snapshot *s, const json_t *report, int64_t expires_us, int64_t clock_us)
{
	const json_t *at_us = json_object_get(report, "at_us"), *lease_ms = json_object_get(report, "lease_ms");
	int64_t left_ms = (expires_us - clock_us - SLACK_US) / 1000;
	if (json_integer_value(at_us) > clock_us + SLACK_US)
		return true;
	if (json_is_integer(lease_ms))
		return left_ms > json_integer_value(lease_ms);
	return report == NULL && left_ms > s->settings->publisher.lease_ms;
}

static void note_relay(
    relmq__snapshot *s, const relmq__name *owner, const char *text, int64_t expires_us, int64_t clock_us)
{
	relmq__seen_relays *out = &s->relays;
	json_t *report = text != NULL ? json_loads(text, 0, NULL) : NULL;

	if (json_is_true(json_object_get(report, "makes_way"))) /* such a relay writes its row as expired */
		expires_us = json_integer_value(json_object_get(report, "at_us")) +
		    json_integer_value(json_object_get(report, "lease_ms")) * 1000;

	bool is_live = expires_us > clock_us && !expires_too_late(s, report, expires_us, clock_us);
	if (is_live) {
		out->items[out->count++] = (relmq__seen_relay){ .owner = *owner, .report = report };
		return;
	}

	if (expires_us > out->expired_us)
		out->expired_us = expires_us;
	json_decref(report);
}

static void note_lease(relmq__seen_relays *out, const relmq__name *owner, int64_t left_us)
{
	for (relmq__seen_relay *r = out->items; left_us > 0 && r < out->items + out->count; r++) {
		if (r->owner.len == owner->len && memcmp(r->owner.text, owner->text, owner->len) == 0) {
			r->shards++;
			out->free_shards--;
			return;
		}
	}

	out->unrenewed_shards += left_us > SLACK_US;
	if (left_us > SLACK_US && left_us > out->unrenewed_us)
		out->unrenewed_us = left_us;
}

relmq_code relmq__inspect_relays(relmq__db *db, relmq__snapshot *s, relmq__error *err)
{
	relmq__seen_relays *out = &s->relays;
	MYSQL_RES *res = NULL;
	int64_t released_us = 0; /* a relay that stops cleanly leaves its shards without an owner */

	relmq_code code = relmq__db_askf(db, &res, err, "%s", select_all);
	if (code != RELMQ_OK)
		return code;

	out->free_shards = RELMQ__SHARDS;
	out->items = calloc((size_t) mysql_num_rows(res) + 1, sizeof(*out->items));
	for (MYSQL_ROW row; out->items != NULL && (row = mysql_fetch_row(res)) != NULL;) {
		relmq__name owner;
		int64_t expires_us = relmq__field_number(row[EXPIRES]), clock_us = relmq__field_number(row[CLOCK]);
		relmq__field_name(&owner, res, row, OWNER);

		if (row[IS_LEASE][0] == '0') {
			note_relay(s, &owner, row[REPORT], expires_us, clock_us);
			continue;
		}

		note_lease(out, &owner, expires_us - clock_us);
		if (owner.len == 0 && expires_us > released_us)
			released_us = expires_us;
	}

	mysql_free_result(res);

	if (released_us > out->expired_us)
		out->expired_us = 0;
	if (out->items == NULL)
		return relmq__fail_nomem(err);

	code = relmq__vhost_read(db, &out->vhost, err);
	return code == RELMQ_EDB && err->native == ER_BAD_FIELD_ERROR ? RELMQ_OK
	                                                              : code; /* status works on any schema */
}
