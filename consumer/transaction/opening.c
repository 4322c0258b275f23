/* consumer/transaction/opening.c - builds the opening, and reads its results. */
#include "consumer/transaction/opening.h"

#include "consumer/admission/deferred.h"
#include "consumer/inbox/inbox.h"
#include "consumer/inbox/once_per.h"
#include "consumer/transaction/done_cursor.h"

/* The SELECT comes before the transaction, in which it would fix the snapshot. */
void relmq__opening_add(relmq_delivery *d, const relmq__db *db, relmq__multi_query *multi, relmq__buf *sql)
{
	if (d->txn.opening->checks_list) {
		relmq__deferred_build_guard(sql, d);
		(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_ROWS);
	}

	relmq__multi_query_add_begin(multi);
	relmq__inbox_claims(db, sql, &d, 1, d->txn.cursor->txn_token, false);
	(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);
	d->txn.opening->steps_from = multi->count;
	relmq__once_add_claims(multi, sql, &d, 1);
	d->txn.opening->count = multi->count;
}

void relmq__opening_read(relmq__opening *o, const relmq__multi_query *multi, const relmq__error *err)
{
	o->has_claimed = !multi->sql.failed && multi->done >= o->count;
	o->has_claimed_id = !multi->sql.failed && multi->done >= o->steps_from;

	if (o->has_claimed)
		o->saw_no_lists = o->checks_list && mysql_num_rows(multi->results[0].rows) == 0;
	else
		o->error = *err;
}
