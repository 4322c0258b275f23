/* admin/health/alerts/merge.c - joins the tickets that an instance kept without the database with those of the table.
 * Tickets of one problem that overlap in time become one. In doubt, an alert is sent again. */
#include <string.h>

#include "admin/health/alerts/tickets.h"
#include "base/minmax.h"

static int64_t first(int64_t a, int64_t b)
{
	return a == 0 || (b != 0 && b < a) ? b : a;
}

/* Do the table's ticket `row` and this instance's ticket `own` describe the same occurrence of a problem? Not if `row`
 * was closed before the instance last saw the problem. */
static bool can_join(const relmq__ticket *row, const relmq__ticket *own)
{
	if (!relmq__ticket_is_about(row, own->name, own->subject) || (own->closed != 0 && own->closed < row->first_yes))
		return false;
	return row->closed == 0 || own->last_yes <= row->closed;
}

/* Prefers a ticket whose alerts have the same key. */
static relmq__ticket *find_partner(const relmq__tickets *table, const relmq__ticket *own)
{
	relmq__ticket *partner = NULL;
	for (size_t i = 0; i < table->count; i++) {
		relmq__ticket *row = &table->items[i];
		if (!can_join(row, own))
			continue;
		if (strcmp(row->place, own->place) == 0)
			return row;
		if (partner == NULL)
			partner = row;
	}
	return partner;
}

static void join_times(relmq__ticket *row, const relmq__ticket *own)
{
	if (row->opened == 0 && row->last_yes < own->first_yes) /* the problem may have ended between the two */
		row->since = row->first_yes = 0;

	row->since = first(row->since, own->since);
	row->first_yes = first(row->first_yes, own->first_yes);
	row->opened = first(row->opened, own->opened);

	if (row->closed == 0 && (row->last_yes <= own->last_yes || row->last_yes < own->first_no)) {
		memcpy(row->sentence, own->sentence, sizeof(row->sentence));
		memcpy(row->command, own->command, sizeof(row->command));
		row->stands_still = own->stands_still;
		row->last_yes = own->last_yes;
		row->first_no = own->first_no;
		row->last_no = own->last_no;
		row->closed = own->closed;
	}
}

static void join(relmq__ticket *row, const relmq__ticket *own)
{
	join_times(row, own);
	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++) {
		if (own->told[to] == RELMQ__TOLD_OPENED && row->told[to] == RELMQ__TOLD_CLOSED)
			/* this instance's opening may have come after the closing */
			row->told[to] = RELMQ__TOLD_OPENED;
		if (own->after[to] > row->after[to])
			row->after[to] = own->after[to];
	}
}

/* Has another instance sent a closing of the problem, perhaps after the opening of `own`? */
static bool was_overtaken(const relmq__tickets *table, const relmq__ticket *own, relmq__recipient to)
{
	for (size_t i = 0; i < table->count; i++) {
		const relmq__ticket *row = &table->items[i];
		if (row->told[to] == RELMQ__TOLD_CLOSED && row->closed >= own->first_yes &&
		    relmq__ticket_is_about(row, own->name, own->subject))
			return true;
	}
	return false;
}

static bool merge_one(relmq__tickets *table, relmq__ticket *own)
{
	relmq__ticket *row = find_partner(table, own);

	/* The recipient has two alerts, and each must be closed under its own key. The table's ticket goes on. */
	if (row != NULL && own->opened != 0 && strcmp(row->place, own->place) != 0) {
		if (own->closed == 0 && row->closed == 0)
			own->closed = relmq__max(own->last_yes, own->opened);
		row = NULL;
	}

	if (row != NULL)
		join(row, own);
	else if (relmq__tickets_by_id(table, own->id) == NULL || relmq__uuid7(own->id) == 0)
		row = relmq__tickets_add(table, own);

	for (relmq__recipient to = 0; row != NULL && to < RELMQ__RECIPIENTS; to++) {
		relmq__tickets_told(table, row, to, own->told[to]);
		if (row->closed == 0 && own->told[to] == RELMQ__TOLD_OPENED && was_overtaken(table, own, to))
			row->told[to] = RELMQ__TOLD_NOTHING;
	}
	return row != NULL;
}

bool relmq__tickets_merge(relmq__tickets *table, const relmq__tickets *own)
{
	for (size_t i = 0; i < own->count; i++) {
		relmq__ticket copy = own->items[i];
		if (copy.changed && !merge_one(table, &copy))
			return false;
	}
	return true;
}
