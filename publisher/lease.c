/* publisher/lease.c - the statements that register a relay, and renew, claim and release its shards. */
#include "publisher/lease.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/times.h"

enum {
	RENEWALS = 3,         /* renewals in a lease's time */
	PATIENCE = 2,         /* a relay keeps its shards without a broker for 1/2 of a lease */
	MARGIN = 10,          /* the wire thread stops a tenth of the lease before the lease expires */
	SLACK_US = 1'000'000, /* tolerance for an expiry: NOW() is a statement's start, and clocks differ */
};

void relmq__lease_init(relmq__lease *l, int64_t lease_ms)
{
	memset(l, 0, sizeof(*l));
	relmq__owner_make(l->owner);
	l->lease_ms = lease_ms;
}

/* A lock wait must time out before the session does. With a short lease both time-outs would come together, and a lock
 * would be taken for an outage. */
relmq__mysql_settings relmq__lease_bound_session(const relmq__settings *s, unsigned lock_wait_s)
{
	relmq__mysql_settings mysql = s->mysql;
	int64_t half = s->publisher.lease_ms / 2, locked = (int64_t) lock_wait_s * 1000 + 1000;
	int64_t bound = relmq__max(half, locked);
	mysql.read_timeout_ms = relmq__min(mysql.read_timeout_ms, bound);
	mysql.write_timeout_ms = relmq__min(mysql.write_timeout_ms, bound);
	return mysql;
}

uint64_t relmq__lease_epoch(const relmq__lease *l, unsigned shard, uint64_t epoch)
{
	const relmq__lease_shard *s = &l->shards[shard];
	return s->previous_epoch != 0 && s->previous_epoch == epoch ? s->epoch : epoch;
}

static void note_held(relmq__lease *l, unsigned shard, uint64_t epoch)
{
	relmq__lease_shard *s = &l->shards[shard];
	if (s->epoch != epoch) {
		/* The lease expired and no other relay took it, so rows read under it stay valid. */
		s->previous_epoch = s->epoch != 0 && epoch == s->epoch + 1 ? s->epoch : 0;
		s->epoch = epoch;
	}
	s->held = true;
}

/* Reads which shards this relay owns now. */
static relmq_code read_held(relmq__lease *l, relmq__db *db, relmq__error *err)
{
	MYSQL_RES *res;
	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT shard, epoch FROM outbox_lease WHERE owner = %s:text AND expires_at > NOW(6)", l->owner);
	if (code != RELMQ_OK)
		return code;

	unsigned before = l->held_count;
	bool held[RELMQ__SHARDS] = { false };
	l->held_count = 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;) {
		unsigned long shard = strtoul(row[0], NULL, 10);
		if (shard >= RELMQ__SHARDS)
			continue;
		held[shard] = true;
		note_held(l, (unsigned) shard, strtoull(row[1], NULL, 10));
		l->held_count++;
	}
	mysql_free_result(res);

	for (unsigned i = 0; i < RELMQ__SHARDS; i++) {
		l->shards[i].held = held[i];
		l->shards[i].draining = l->shards[i].draining && held[i];
	}

	if (before != l->held_count)
		LOG_INFO("lease", "this relay owns %u of %d shards, %u relays live", l->held_count, RELMQ__SHARDS,
		    l->relays);
	return RELMQ_OK;
}

/* A relay that makes way lets its own row expire, so that the other relays share the shards without it. */
static relmq_code renew(relmq__lease *l, relmq__db *db, relmq__error *err)
{
	long long us = (long long) l->lease_ms * 1000;
	long long own_us = l->makes_way ? 0 : us;
	int64_t asked_ms = relmq__now_ms();

	relmq_code code = relmq__db_runf(db, NULL, err,
	    "INSERT INTO outbox_relay (owner, expires_at) VALUES (%s:text, " RELMQ__FROM_NOW ")"
	    " ON DUPLICATE KEY UPDATE expires_at = " RELMQ__FROM_NOW,
	    l->owner, own_us, own_us);
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE outbox_lease SET expires_at = " RELMQ__FROM_NOW
		    " WHERE owner = %s:text AND expires_at > NOW(6)",
		    us, l->owner);

	/* Counted from before the statement was sent, so never later than the expiry in the database. */
	if (code == RELMQ_OK)
		atomic_store(&l->stop_ms, asked_ms + l->lease_ms - l->lease_ms / MARGIN);
	return code;
}

/* Ends the leases of the dead relay `owner`, and then its row in outbox_relay. In this order, a kill in between leaves
 * the dead relay listed, and the next relay repeats the work. */
static relmq_code end_leases_of(const char *owner, relmq__db *db, relmq__error *err)
{
	static const char *const tables[] = { "outbox_lease", "outbox_relay" };
	relmq__buf sql = { 0 };
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]) && code == RELMQ_OK; i++) {
		relmq__buf_reset(&sql);
		relmq__sql_addf(&sql,
		    "UPDATE %s SET expires_at = NOW(6) WHERE expires_at > NOW(6) AND owner = %s:bytes", tables[i],
		    owner);
		code = relmq__db_run(db, &sql, NULL, err);
		RELMQ_FAIL_POINT("publisher.freed");
	}
	relmq__buf_free(&sql);

	if (code == RELMQ_OK)
		LOG_INFO("lease", "relay %s of this machine has died, so its shards are free", owner);
	return code;
}

/* The length of the lease of the relay `r` in microseconds, from its report. Without a report, this relay's
 * own lease counts. */
#define REPORTED(member) "CAST(JSON_EXTRACT(IF(JSON_VALID(r.report), r.report, NULL), '$." member "') AS SIGNED)"
#define ITS_LEASE        "LEAST(600000000, COALESCE(1000 * " REPORTED("lease_ms") ", %lld))"

/* An expiry that lies more than a lease ahead was written before the database's clock went back, or by another server
 * before a failover. It is cut to one lease from now: a live owner renews in that time, and a dead one's lease ends. */
static relmq_code cut_far_expiries(const relmq__lease *l, relmq__db *db, relmq__error *err)
{
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT DISTINCT in_table, HEX(owner), us FROM (SELECT e.*, CAST(" ITS_LEASE " AS SIGNED) AS us FROM"
	    " (SELECT 'outbox_lease' AS in_table, owner, expires_at FROM outbox_lease UNION"
	    " SELECT 'outbox_relay', owner, expires_at FROM outbox_relay) e"
	    " LEFT JOIN outbox_relay r ON r.owner = e.owner WHERE e.owner <> %s:text AND e.expires_at > NOW(6)) others"
	    " WHERE expires_at > " RELMQ__NOW_PLUS("us + %d"),
	    (long long) l->lease_ms * 1000, l->owner, SLACK_US);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		long long us = strtoll(row[2], NULL, 10);
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE %s SET expires_at = " RELMQ__FROM_NOW
		    " WHERE owner = UNHEX(%s:text) AND expires_at > " RELMQ__FROM_NOW,
		    row[0], us, row[1], us);
	}

	if (code == RELMQ_OK && mysql_num_rows(res) > 0)
		LOG_WARN("lease",
		    "another relay's lease ended too far in the future, so the database's clock has gone back;"
		    " that lease now ends unless it is renewed");
	mysql_free_result(res);
	return code;
}

/* Divides 16 shards by the live relays. The remainder goes to the first relays by name, so the shares add up to 16. If
 * each relay rounded up, the last relay could get nothing. */
static relmq_code fair_share(relmq__lease *l, relmq__db *db, unsigned *share, relmq__error *err)
{
	static const char sql[] = "SELECT owner FROM outbox_relay WHERE expires_at > NOW(6)";
	MYSQL_RES *res;
	unsigned live = 0, rank = 0;

	relmq_code code = relmq__db_askf(db, &res, err, "%s", sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		if (relmq__owner_has_died(l->owner, row[0])) {
			code = end_leases_of(row[0], db, err);
			continue;
		}
		live++;
		rank += strcmp(row[0], l->owner) < 0;
	}
	mysql_free_result(res);

	l->relays = live > 0 ? live : 1;
	*share = l->makes_way ? 0 : RELMQ__SHARDS / l->relays + (rank < RELMQ__SHARDS % l->relays);
	return code;
}

/* While the change to RabbitMQ waits for a queue, a relay that has RabbitMQ must send without a broker, because it may
 * be the only relay. Sets l->turns and fails if this relay must begin anew with or without the broker. */
static relmq_code follow_awaited(relmq__lease *l, relmq__db *db, relmq__error *err)
{
	relmq_code code = relmq__broker_row_awaited(db, l->vhost, l->awaited, err);
	l->turns = code == RELMQ_OK && l->without_broker == (l->awaited[0] == '\0');
	if (l->turns && !l->without_broker)
		LOG_WARN("lease",
		    "this relay sends without a broker, because the change to RabbitMQ waits for %s: " RELMQ__AWAITED_REMEDY,
		    l->awaited);
	return l->turns ? relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "the relay begins anew") : code;
}

/* Changes relmq_broker from "none" to RabbitMQ. That ends all relays without a broker, so only a relay that has reached
 * RabbitMQ makes the change. `*chosen`: the outbox uses RabbitMQ. */
static relmq_code choose_rabbitmq(relmq__lease *l, relmq__db *db, bool *chosen, bool *changed, relmq__error *err)
{
	relmq__broker_row row;
	relmq_code code = relmq__broker_row_offer(db, RELMQ__BROKER_RABBITMQ, &row, err);
	*changed = code == RELMQ_OK && row.broker == RELMQ__BROKER_NONE && l->no_broker_since_ms == 0;
	*chosen = *changed || row.broker == RELMQ__BROKER_RABBITMQ;

	if (*changed)
		code = follow_awaited(l, db, err);
	if (*changed && code == RELMQ_OK)
		code = relmq__vhost_reset(db, l->vhost, err);
	return *changed && code == RELMQ_OK ? relmq__broker_row_set(db, RELMQ__BROKER_RABBITMQ, err) : code;
}

/* The row of relmq_broker stays locked until the shards are taken, so `relmq setup` cannot change the broker back in
 * between. No shard is taken if the outbox has just moved to another virtual host. */
static relmq_code take_shards(relmq__lease *l, relmq__db *db, unsigned count, uint64_t *got, relmq__error *err)
{
	bool may_take = true, changed = false;
	relmq__buf own_vhost = { 0 };
	if (!l->without_broker)
		relmq__sql_addf(&own_vhost, " AND (vhost IS NULL OR vhost = %s:bytes)", l->vhost);

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK && !l->without_broker)
		code = choose_rabbitmq(l, db, &may_take, &changed, err);
	/* Taking a lease raises its epoch, so the former owner's settling finds no lease. */
	if (code == RELMQ_OK && may_take)
		code = relmq__db_runf(db, got, err,
		    "UPDATE outbox_lease SET owner = %s:text, epoch = epoch + 1, expires_at = " RELMQ__FROM_NOW
		    " WHERE (expires_at <= NOW(6) OR owner = '')%s ORDER BY shard LIMIT %u",
		    l->owner, (long long) l->lease_ms * 1000, relmq__buf_text(&own_vhost), count);
	relmq__buf_free(&own_vhost);

	code = relmq__db_finish(db, code, err);
	if (code != RELMQ_OK || !changed)
		return code;

	RELMQ_FAIL_POINT("publisher.broker_changed");
	LOG_INFO("lease", "the outbox's messages go through RabbitMQ from now on, and relays without a broker end");
	return code;
}

static relmq_code claim(relmq__lease *l, relmq__db *db, unsigned share, relmq__error *err)
{
	uint64_t got = 0;
	relmq_code code = take_shards(l, db, share - l->held_count, &got, err);
	if (code != RELMQ_OK || got == 0)
		return code;
	/* Rows of relays that are long gone would only confuse an operator. */
	code = relmq__db_runf(db, NULL, err, "DELETE FROM outbox_relay WHERE expires_at < NOW(6) - INTERVAL 1 HOUR");
	return code == RELMQ_OK ? read_held(l, db, err) : code;
}

/* The relay owns more than its share: its highest shards take no new rows, and are released once empty. */
static relmq_code drain(relmq__lease *l, relmq__db *db, unsigned share, relmq__error *err)
{
	unsigned over = l->held_count - share;
	relmq_code code = RELMQ_OK;

	for (unsigned left = RELMQ__SHARDS; left > 0 && code == RELMQ_OK; left--) {
		unsigned i = left - 1;
		relmq__lease_shard *s = &l->shards[i];
		if (!s->held)
			continue;

		s->draining = over > 0;
		if (over > 0)
			over--;

		/* The next owner would send the rows in flight again, and could overtake them with later ones. */
		if (!s->draining || s->in_flight > 0)
			continue;
		code = relmq__db_runf(db, NULL, err,
		    "UPDATE outbox_lease SET owner = '', expires_at = NOW(6)"
		    " WHERE shard = %u AND owner = %s:text AND epoch = %llu",
		    i, l->owner, (unsigned long long) s->epoch);
	}

	return code == RELMQ_OK ? read_held(l, db, err) : code;
}

/* Logs once why this relay has no shard: the successor of a relay that was killed on another machine sends nothing
 * until the old lease expires. */
static void tell_of_wait(relmq__lease *l)
{
	char lease[RELMQ__DURATION_SIZE];
	bool told = l->waiting;
	l->waiting = l->held_count == 0;
	if (!l->waiting || told || l->makes_way)
		return;

	relmq__duration_text(l->lease_ms, lease);
	LOG_INFO("lease", "no shard is free yet, %u relays live; one that died counts until its lease is over (%s)",
	    l->relays, lease);
}

void relmq__lease_note_scan(relmq__lease *l, const uint64_t epochs[RELMQ__SHARDS])
{
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		if (epochs[i] != 0)
			return;
	l->next_tick_ms = l->emptied.refill_at_ms;
}

void relmq__lease_note_broker(relmq__lease *l, bool up)
{
	if (!up && l->no_broker_since_ms == 0 && l->without_broker) /* an append may have found relmq_broker empty */
		l->next_tick_ms = l->emptied.refill_at_ms;
	if (up || l->no_broker_since_ms == 0)
		l->no_broker_since_ms = up ? 0 : relmq__now_ms();
	if (up && l->must_record_vhost)
		l->next_tick_ms = 0;
}

static bool lacks_broker(const relmq__lease *l)
{
	return l->no_broker_since_ms != 0 && relmq__now_ms() - l->no_broker_since_ms >= l->lease_ms / PATIENCE;
}

/* A relay that lacks its broker gives up its shards only if another relay has a broker, so an outage of the broker
 * itself moves no shard. It stays away until it connects, or no other relay is live. */
static relmq_code decide_on_making_way(relmq__lease *l, relmq__db *db, relmq__error *err)
{
	int64_t others = 0;
	relmq_code code = lacks_broker(l)
	    ? relmq__db_number(db, 0, &others, err,
	          "SELECT COUNT(*) FROM outbox_relay r WHERE expires_at > NOW(6) AND owner <> %s:text%s", l->owner,
	          l->makes_way ? "" : " AND " REPORTED("stats.broker_up") " = 1")
	    : RELMQ_OK;
	if (code != RELMQ_OK || l->makes_way == (others > 0))
		return code;

	l->makes_way = others > 0;
	if (l->makes_way)
		LOG_WARN(
		    "lease", "this relay has no broker and another has, so it gives up its shards until it connects");
	return RELMQ_OK;
}

/* RELMQ_ECONFIG: the outbox has another virtual host, and the relay must end. Only a relay that has reached its virtual
 * host records it, so that a misspelt name leaves no trace. */
static relmq_code follow_vhost(relmq__lease *l, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	relmq__vhost v;
	relmq_code code = relmq__vhost_compare(db, s, &v, err);

	bool is_recorded = v.record.name[0] != '\0' && v.record.is_pinned;
	bool records = code == RELMQ_OK && v.fits && v.record.has_row && !v.without_broker && !is_recorded;
	bool has_broker = l->no_broker_since_ms == 0;
	if (records && has_broker) {
		code = relmq__vhost_write(db, &v, s->rabbitmq.vhost, err);
		if (code == RELMQ_OK) /* of two relays that write at once, one finds the other's record now */
			code = relmq__vhost_compare(db, s, &v, err);
	}

	if (code == RELMQ_OK)
		code = relmq__vhost_check_relay(&v, err);
	if (code != RELMQ_OK)
		return code;

	l->has_compared_vhost = true;
	l->must_record_vhost = records && !has_broker;
	if (v.record.has_row)
		l->emptied.vhost = v.record;
	return RELMQ_OK;
}

/* Only the first check may write relmq_broker. A later one would record RabbitMQ if the table had just been emptied. */
static relmq_code follow_none(relmq__lease *l, relmq__db *db, relmq__error *err)
{
	int64_t is_none = 0;
	relmq_code code =
	    l->emptied.had_broker ? relmq__db_number(db, 1, &is_none, err, RELMQ__BROKER_ROW_SHARED) : RELMQ_OK;
	if (code == RELMQ_OK && is_none == 0)
		code = relmq__broker_row_require_none(db, err);
	l->emptied.had_broker = l->emptied.had_broker || code == RELMQ_OK;
	return code;
}

relmq_code relmq__lease_tick(relmq__lease *l, relmq__db *db, relmq__error *err)
{
	unsigned share = 0;
	relmq_code code = relmq__emptied_refill(&l->emptied, db, err);
	if (code != RELMQ_OK || l->emptied.refill_at_ms != 0) {
		l->next_tick_ms = l->emptied.refill_at_ms;
		return code;
	}

	if (l->without_broker)
		code = l->vhost != NULL ? follow_awaited(l, db, err) : follow_none(l, db, err);
	else
		code = follow_vhost(l, db, l->settings, err);
	if (code == RELMQ_OK)
		code = decide_on_making_way(l, db, err);

	if (code == RELMQ_OK)
		code = renew(l, db, err);
	if (code == RELMQ_OK)
		code = fair_share(l, db, &share, err);
	if (code == RELMQ_OK)
		code = read_held(l, db, err);
	if (code == RELMQ_OK && l->held_count < share)
		code = claim(l, db, share, err);
	if (code == RELMQ_OK && (l->held_count < RELMQ__SHARDS || l->relays > 1))
		code = cut_far_expiries(l, db, err);
	if (code != RELMQ_OK)
		return code;

	if (l->held_count > share)
		code = drain(l, db, share, err);
	else
		for (unsigned i = 0; i < RELMQ__SHARDS; i++)
			l->shards[i].draining = false;

	tell_of_wait(l);
	/* With too few or too many shards the relay checks more often, so that a takeover is not late. */
	int64_t pause = l->lease_ms / (l->held_count == share ? RENEWALS : 4 * RENEWALS);
	l->next_tick_ms = relmq__now_ms() + pause;
	return code;
}

relmq_code relmq__lease_write_report(const relmq__lease *l, relmq__db *db, const relmq__buf *json, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, "UPDATE outbox_relay SET report = %s:text WHERE owner = %s:text",
	    relmq__buf_text(json), l->owner);
}

relmq_code relmq__lease_release_all(relmq__lease *l, relmq__db *db, relmq__error *err)
{
	relmq_code code = relmq__db_runf(
	    db, NULL, err, "UPDATE outbox_lease SET owner = '', expires_at = NOW(6) WHERE owner = %s:text", l->owner);
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err, "DELETE FROM outbox_relay WHERE owner = %s:text", l->owner);
	return code;
}
