/* consumer/transaction/done_cursor.c - marks finished messages DONE in the inbox, and adds a saga's answers. */
#include "consumer/transaction/done_cursor.h"

#include "consumer/delivery/saga_answer.h"
#include "consumer/inbox/inbox.h"

void relmq__done_cursor_add(const relmq__done_cursor *m, relmq__multi_query *multi, relmq__buf *sql,
    relmq_delivery *const *ds, size_t n, relmq_delivery *next)
{
	if (m->txn_token != 0 && n > 0) {
		relmq__inbox_build_done(sql, m->txn_token, ds, n, next);
		(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);
	}
	relmq__participant_add_answers(multi, sql, ds, n);
}

relmq_code relmq__done_cursor_advance(relmq__done_cursor *m, relmq__db *db, relmq__buf *sql, relmq__error *err)
{
	bool moved = false;
	relmq_code code =
	    relmq__inbox_move_txn_token(db, sql, m->txn_token, m->unmarked[0], m->unmarked[1], &moved, err);
	m->ended = code == RELMQ_OK && !moved;
	if (code != RELMQ_OK || m->ended)
		return code;
	return relmq__participant_succeeded(db, sql, m->unmarked++, 1, err);
}
