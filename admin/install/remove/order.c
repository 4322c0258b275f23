/* admin/install/remove/order.c - finds the keys of which the heir may have got newer messages than the moved ones. */
#include "admin/install/remove/order.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "db/times.h"
#include "records/reports/report_read.h"

static relmq_code read_times(relmq__heir *heir, const char *retired, bool shares_name, relmq__error *err)
{
	static const char finished[] = "SELECT " RELMQ__EPOCH_US("finished_at") " FROM relmq_layout WHERE queue =";
	int64_t has_key_from = 0;

	relmq_code code = relmq__db_number(heir->db, 0, &heir->began_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	if (code == RELMQ_OK)
		code = relmq__db_number(heir->db, 0, &has_key_from, err,
		    "SELECT key_from <> '' FROM relmq_layout WHERE queue = %s:bytes", heir->queue.queue);
	heir->known_from_us = heir->began_us;
	heir->has_key_from = has_key_from != 0;
	if (code != RELMQ_OK || !shares_name)
		return code;

	code = relmq__db_number(heir->db, 0, &heir->finished_us, err, "%s %s:bytes", finished, heir->queue.queue);
	if (code != RELMQ_OK)
		return code;
	return relmq__db_number(heir->db, 0, &heir->retired_finished_us, err, "%s %s:bytes", finished, retired);
}

/* The broker does not count the messages that it has delivered, so the consumers' reports stand for those. */
static relmq_code find_unseen(relmq__heir *heir, const relmq__inventory *of_heir, relmq__error *err)
{
	relmq__reports reports = { 0 };
	for (size_t i = 0; i < of_heir->member_count; i++)
		if (!of_heir->members[i].parks && of_heir->members[i].ready > 0)
			heir->has_unseen = true;

	relmq_code code = relmq__reports_read(heir->db, &reports, err);
	for (size_t i = 0; i < reports.process_count; i++) {
		const relmq__process_report *p = &reports.processes[i];
		if (p->live && strcmp(p->queue, of_heir->queue) == 0 && p->report.wants.unacked_count > 0)
			heir->has_unseen = true;
	}

	relmq__reports_free(&reports);
	return code;
}

static relmq_code add_waiting_keys(relmq__heir *heir, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(heir->db, &rows, err,
	    "SELECT DISTINCT business_key FROM message_deferred WHERE consumer = %s:bytes", heir->queue.inbox);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		if (!relmq__idset_add(&heir->keys, relmq__business_key_hash(row[0], mysql_fetch_lengths(rows)[0])))
			code = relmq__fail_nomem(err);

	mysql_free_result(rows);
	return code;
}

/* Reads each span of the inbox once. The oldest message mostly comes first, so one statement is the rule. */
static relmq_code add_handled_keys(relmq__heir *heir, int64_t from_us, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	if (from_us >= heir->known_from_us)
		return RELMQ_OK;

	relmq_code code = relmq__db_askf(heir->db, &rows, err,
	    "SELECT DISTINCT business_key_hash FROM message_inbox FORCE INDEX (processed_at) WHERE consumer = %s:bytes"
	    " AND processed_at BETWEEN " RELMQ__MOMENT " AND " RELMQ__MOMENT " AND business_key_hash IS NOT NULL",
	    heir->queue.inbox, (long long) from_us, (long long) heir->known_from_us);
	heir->known_from_us = from_us;

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		if (!relmq__idset_add(&heir->keys, strtoull(row[0], NULL, 10)))
			code = relmq__fail_nomem(err);

	mysql_free_result(rows);
	return code;
}

relmq_code relmq__heir_read(
    relmq__heir *heir, relmq__remover *r, const relmq__inventory *retired, const relmq__inventory *of_heir)
{
	bool shares_name = strcmp(retired->inbox, of_heir->inbox) == 0;
	*heir = (relmq__heir){ .db = &r->db, .queue = { .queue = of_heir->queue, .inbox = of_heir->inbox } };
	if (!relmq__idset_init(&heir->keys, 0))
		return relmq__fail_nomem(&r->err);

	/* In the order in which a message passes these places, so that one which moves on meanwhile is still found. */
	relmq_code code = find_unseen(heir, of_heir, &r->err);
	if (code == RELMQ_OK && !shares_name) /* shared rows are mostly the retired queue's own, and older */
		code = add_waiting_keys(heir, &r->err);
	if (code == RELMQ_OK)
		code = read_times(heir, retired->queue, shares_name, &r->err);
	if (code != RELMQ_OK)
		return code;
	return relmq__subscriber_read_bindings(&heir->queue, &r->db, r->settings, &r->bindings, &r->err);
}

/* An event that was written while the heir was bound has its place there already. The moved copy is a duplicate. */
static bool has_own_copy(const relmq__heir *heir, const relmq__msg *m, int64_t written_us)
{
	char exchange[256];
	amqp_bytes_t origin = relmq__msg_header_bytes(m, "x-relmq-exchange");
	if (origin.len == 0)
		return false;

	(void) snprintf(exchange, sizeof(exchange), "%.*s", (int) origin.len, (const char *) origin.bytes);
	const relmq__expected *binding = relmq__subscriber_expects(
	    &heir->queue, exchange, relmq__msg_header_bytes(m, "x-relmq-routing-key"), written_us);
	return binding != NULL && binding->is_certain;
}

relmq_code relmq__heir_check_order(void *arg, const relmq__msg *m, relmq__error *err)
{
	relmq__heir *heir = arg;
	amqp_bytes_t key = relmq__msg_header_bytes(m, "x-relmq-key");
	int64_t written_us = relmq__msg_header_int(m, "x-relmq-created-us", 0);
	if ((key.len == 0 && !heir->has_key_from) || has_own_copy(heir, m, written_us))
		return RELMQ_OK;

	/* Under a shared name, the retired queue's own ids must not count as the heir's. */
	int64_t from_us = written_us;
	if (heir->finished_us <= written_us)
		from_us = relmq__max(written_us, heir->retired_finished_us);

	relmq_code code = add_handled_keys(heir, from_us, err);
	if (code != RELMQ_OK)
		return code;

	bool has_key = heir->keys.count > 0;
	if (key.len > 0)
		has_key = relmq__idset_has(&heir->keys, relmq__business_key_hash(key.bytes, key.len));
	if (!has_key && !heir->has_unseen)
		return RELMQ_OK;

	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "%s %s, so an older message could take effect after a newer one of its key:"
	    " %s--force moves the rest all the same",
	    heir->queue.queue, has_key ? "has got messages with a key of those that wait" : "has messages of its own",
	    has_key ? "" : "let its consumers finish them, and try again; ");
}

void relmq__heir_free(relmq__heir *heir)
{
	relmq__idset_free(&heir->keys);
}
