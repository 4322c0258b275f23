/* admin/health/alerts/tickets.c - opens and closes a ticket after a series of equal answers, and keeps the alerts of a
 * problem in order. */
#include "admin/health/alerts/tickets.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/log.h"
#include "base/minmax.h"
#include "base/shorten.h"
#include "program/proposal.h"
#include "json/write.h"

const char *relmq__recipient_key(relmq__recipient to)
{
	return to == RELMQ__TO_COMMAND ? "alerts.command" : "alerts.url";
}

bool relmq__recipient_is_set(const relmq__alerts_settings *s, relmq__recipient to)
{
	return to == RELMQ__TO_COMMAND ? s->command_count > 0 : s->url[0] != '\0';
}

/* --- the list --------------------------------------------------------------------------------- */

relmq__ticket *relmq__tickets_add(relmq__tickets *all, const relmq__ticket *t)
{
	if (all->count == all->room) {
		size_t room = all->room + all->room / 2 + 8;
		relmq__ticket *items = realloc(all->items, room * sizeof(*items));
		if (items == NULL)
			return NULL;
		all->items = items;
		all->room = room;
	}

	all->items[all->count] = *t;
	return &all->items[all->count++];
}

void relmq__tickets_free(relmq__tickets *all)
{
	free(all->items);
	*all = (relmq__tickets){ 0 };
}

relmq__ticket *relmq__tickets_by_id(const relmq__tickets *all, const char *id)
{
	for (size_t i = 0; i < all->count; i++)
		if (strcmp(all->items[i].id, id) == 0)
			return &all->items[i];
	return NULL;
}

bool relmq__ticket_is_about(const relmq__ticket *t, const char *name, const char *subject)
{
	return strcmp(t->name, name) == 0 && strncmp(t->subject, subject, sizeof(t->subject) - 1) == 0;
}

relmq__ticket *relmq__tickets_current(const relmq__tickets *all, const char *name, const char *subject)
{
	for (size_t i = 0; i < all->count; i++)
		if (all->items[i].closed == 0 && relmq__ticket_is_about(&all->items[i], name, subject))
			return &all->items[i];
	return NULL;
}

/* --- opening and closing ---------------------------------------------------------------------- */

/* Has a series of "yes" or of "no" answers ended, whose last answer came at `last`? "Not known" cannot end it, because
 * another instance may know. So a series ends when no instance has repeated the answer for a while. Measuring from the
 * previous inspection allows for slow inspections. */
static bool series_broke(int64_t last, const relmq__observation *v, const relmq__alerts_settings *s)
{
	return v->previous_at - last > s->after_ms / 2 + 2 * s->interval_ms;
}

static relmq__ticket *create(relmq__tickets *all, const relmq__finding *f, const char *place)
{
	relmq__ticket t = { .told = { RELMQ__NO_RECIPIENT, RELMQ__NO_RECIPIENT } };
	relmq__ticket_text(t.name, sizeof(t.name), f->name);
	relmq__ticket_text(t.place, sizeof(t.place), place != NULL ? place : "");
	memcpy(t.subject, f->subject, strnlen(f->subject, sizeof(t.subject) - 1));
	return relmq__uuid7(t.id) == 0 ? relmq__tickets_add(all, &t) : NULL;
}

static void note_yes(
    relmq__ticket *t, const relmq__finding *f, const relmq__observation *v, const relmq__alerts_settings *s)
{
	if (t->opened == 0 && series_broke(t->last_yes, v, s)) {
		t->first_yes = v->at;
		t->since = f->since_us >= 1000 && f->since_us / 1000 < v->at ? f->since_us / 1000 : v->at;
	}

	t->last_yes = v->at;
	t->first_no = t->last_no = 0;
	t->stands_still = f->stands_still;
	relmq__shorten(t->sentence, sizeof(t->sentence), f->sentence);

	relmq__buf shorter = { 0 }; /* half a command takes more rows than the whole */
	relmq__proposal_command(&shorter, "relmq status");
	const char *command = f->command;
	if (strlen(command) >= sizeof(t->command))
		command = shorter.failed ? "" : shorter.data;
	relmq__ticket_text(t->command, sizeof(t->command), command);
	relmq__buf_free(&shorter);

	if (t->opened == 0 && v->at - (f->has_lasted ? t->since : t->first_yes) >= s->after_ms) {
		t->opened = v->at;
		t->to_log = true;
	}

	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++)
		if (t->told[to] == RELMQ__NO_RECIPIENT && relmq__recipient_is_set(s, to))
			t->told[to] = RELMQ__TOLD_NOTHING;

	t->changed = true;
}

static void note_no(relmq__ticket *t, const relmq__observation *v, const relmq__alerts_settings *s)
{
	if (series_broke(t->last_no, v, s))
		t->first_no = v->at;
	t->last_no = v->at;

	if (t->opened == 0) {
		t->deleted = true;
	} else if (v->at - t->first_no >= s->after_ms) {
		t->closed = relmq__max(v->at, t->opened);
		t->to_log = true;
	}
	t->changed = true;
}

/* Bounds the closed tickets in memory, which pile up while their alerts wait or the table cannot be written. */
static void delete_oldest_closed(relmq__tickets *all)
{
	size_t closed = 0;
	for (size_t i = all->count; i > 0; i--) {
		relmq__ticket *t = &all->items[i - 1];
		if (t->closed == 0)
			continue;

		closed++;
		if (closed > RELMQ__CLOSED_TICKETS_MAX)
			t->deleted = t->changed = true;
	}
}

static void cut_back(relmq__ticket *t, int64_t *time, int64_t limit)
{
	if (*time <= limit + RELMQ__CLOCK_SLACK_MS)
		return;
	*time = limit;
	t->changed = true;
}

void relmq__tickets_rewind(relmq__tickets *all, int64_t at, int64_t latest)
{
	if (all->pause.from > at + RELMQ__CLOCK_SLACK_MS)
		all->pause = (relmq__pause){ at, at + all->pause.until - all->pause.from };

	for (size_t i = 0; i < all->count; i++) {
		relmq__ticket *t = &all->items[i];
		int64_t *times[] = { &t->since, &t->first_yes, &t->last_yes, &t->first_no, &t->last_no, &t->opened,
			&t->closed };
		if (t->closed != 0 && !relmq__ticket_alert_pending(t, RELMQ__TO_COMMAND) &&
		    !relmq__ticket_alert_pending(t, RELMQ__TO_URL))
			continue;

		for (size_t n = 0; n < sizeof(times) / sizeof(times[0]); n++)
			cut_back(t, times[n], at - 1);
		for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++)
			cut_back(t, &t->after[to], latest);
	}
}

void relmq__tickets_update(relmq__tickets *all, const relmq__observation *v, const relmq__alerts_settings *s)
{
	for (size_t i = 0; i < v->findings->count; i++) {
		const relmq__finding *f = &v->findings->items[i];
		if (!relmq__finding_is_problem(f))
			continue;
		relmq__ticket *t = relmq__tickets_current(all, f->name, f->subject);
		if (t == NULL)
			t = create(all, f, v->place);
		if (t != NULL)
			note_yes(t, f, v, s);
	}

	for (size_t i = 0; i < all->count; i++) {
		relmq__ticket *t = &all->items[i];
		if (t->closed == 0 && t->last_yes < v->at &&
		    relmq__findings_answer(v->findings, t->name, t->subject) == RELMQ__NO)
			note_no(t, v, s);
	}

	delete_oldest_closed(all);
}

static void log_change(const relmq__ticket *t)
{
	const char *blank = t->subject[0] != '\0' ? " " : "";
	if (t->deleted && t->closed != 0)
		LOG_ERROR("alerts",
		    "dropped a ticket of %s%s%s: over %d closed tickets wait for a recipient or the database", t->name,
		    blank, t->subject, RELMQ__CLOSED_TICKETS_MAX);
	else if (t->to_log && t->closed != 0)
		LOG_INFO("alerts", "closed %s%s%s", t->name, blank, t->subject);
	else if (t->to_log)
		LOG_WARN("alerts", "opened %s%s%s: %s", t->name, blank, t->subject, t->sentence);
}

void relmq__tickets_settle(relmq__tickets *all, bool stored)
{
	size_t kept = 0;
	for (size_t i = 0; i < all->count; i++) {
		relmq__ticket t = all->items[i];

		log_change(&t);
		t.to_log = false;
		t.changed = t.changed && !stored;
		if (!t.deleted)
			all->items[kept++] = t;
	}
	all->count = kept;
}

/* --- alerts ----------------------------------------------------------------------------------- */

bool relmq__ticket_alert_pending(const relmq__ticket *t, relmq__recipient to)
{
	return !t->deleted &&
	    ((t->told[to] == RELMQ__TOLD_NOTHING && t->opened != 0) ||
	        (t->told[to] == RELMQ__TOLD_OPENED && t->closed != 0));
}

relmq__told relmq__ticket_next_told(const relmq__ticket *t, relmq__recipient to)
{
	return t->told[to] >= RELMQ__TOLD_OPENED && t->closed != 0 ? RELMQ__TOLD_CLOSED : RELMQ__TOLD_OPENED;
}

bool relmq__ticket_may_linger(const relmq__tickets *all, const relmq__ticket *t, int64_t now)
{
	const relmq__ticket *next = relmq__tickets_current(all, t->name, t->subject);
	return now - t->closed < RELMQ__OPENING_LASTS_MS && (next == NULL || next->opened == 0);
}

static bool is_covered(const relmq__ticket *t, const relmq__findings *findings)
{
	for (size_t i = 0; i < findings->count; i++) {
		const relmq__finding *f = &findings->items[i];
		if (relmq__ticket_is_about(t, f->name, f->subject[0] != '\0' ? f->subject : t->subject))
			return true;
	}
	return false;
}

/* The alerts of one problem keep their order, also across its tickets. */
static bool waits_for_earlier(const relmq__tickets *all, const relmq__ticket *t, relmq__recipient to)
{
	for (size_t i = 0; i < all->count; i++) {
		const relmq__ticket *other = &all->items[i];
		if (other->opened < t->opened && relmq__ticket_alert_pending(other, to) &&
		    relmq__ticket_is_about(other, t->name, t->subject))
			return true;
	}
	return false;
}

static bool is_urgent(const relmq__ticket *t, relmq__recipient to)
{
	return t->stands_still && t->told[to] == RELMQ__TOLD_NOTHING;
}

static bool goes_before(const relmq__ticket *a, const relmq__ticket *b, relmq__recipient to)
{
	return is_urgent(a, to) != is_urgent(b, to) ? is_urgent(a, to) : a->after[to] < b->after[to];
}

relmq__ticket *relmq__tickets_next_alert(
    const relmq__tickets *all, const relmq__findings *findings, relmq__recipient to, bool repeats, int64_t now)
{
	relmq__ticket *next = NULL;
	for (size_t i = 0; i < all->count; i++) {
		relmq__ticket *t = &all->items[i];

		bool again = repeats && !t->deleted &&
		    (t->told[to] == RELMQ__TOLD_OPENED ||
		        (t->told[to] == RELMQ__TOLD_CLOSED && t->after[to] != 0 &&
		            relmq__ticket_may_linger(all, t, now)));

		if ((again || relmq__ticket_alert_pending(t, to)) && t->after[to] <= now &&
		    (next == NULL || goes_before(t, next, to)) && is_covered(t, findings) &&
		    !waits_for_earlier(all, t, to))
			next = t;
	}
	return next;
}

void relmq__tickets_told(const relmq__tickets *all, relmq__ticket *t, relmq__recipient to, relmq__told told)
{
	if (told > t->told[to])
		t->told[to] = told;
	t->changed = true;

	/* An instance without the database can send a closing while the problem is open for the other instances. The
	 * recipient then needs the opening again. */
	relmq__ticket *open = told == RELMQ__TOLD_CLOSED ? relmq__tickets_current(all, t->name, t->subject) : NULL;
	if (open != NULL && open->told[to] >= RELMQ__TOLD_OPENED) {
		open->told[to] = RELMQ__TOLD_NOTHING;
		open->changed = true;
	}
}

/* --- text ------------------------------------------------------------------------------------- */

void relmq__ticket_text(char *to, size_t size, const char *text)
{
	size_t len = relmq__proposal_cut(text, size - 1);
	memcpy(to, text, len);
	to[len] = '\0';
}

int64_t relmq__calendar_ms(void)
{
	struct timespec now;
	(void) clock_gettime(CLOCK_REALTIME, &now);
	return (int64_t) now.tv_sec * 1000 + now.tv_nsec / 1'000'000;
}

char *relmq__ticket_time(int64_t ms, char out[RELMQ__TICKET_TIME_SIZE])
{
	time_t seconds = (time_t) (ms / 1000);
	struct tm utc = { 0 };
	(void) gmtime_r(&seconds, &utc);
	(void) strftime(out, RELMQ__TICKET_TIME_SIZE, "%Y-%m-%d %H:%M:%S", &utc);
	return out;
}

void relmq__ticket_json(const relmq__ticket *t, relmq__buf *out)
{
	char key[sizeof(t->name) + sizeof(t->subject)];

	(void) snprintf(key, sizeof(key), "%s%s%s", t->name, t->subject[0] != '\0' ? ":" : "", t->subject);
	relmq__json_string(out, "key", key);
	relmq__json_string(out, "name", t->name);
	relmq__json_string(out, "subject", t->subject);
	relmq__json_string(out, "sentence", t->sentence);
	relmq__json_string(out, "command", t->command);
	relmq__json_bool(out, "stands_still", t->stands_still);

	relmq__json_time(out, "since", t->since * 1000, 0);
	relmq__json_time(out, "until", relmq__ticket_until(t) * 1000, 0);
	relmq__json_time(out, "opened_at", t->opened * 1000, 0);
	relmq__json_time(out, "closed_at", t->closed * 1000, 0);
}

int64_t relmq__ticket_until(const relmq__ticket *t)
{
	return t->closed != 0 && t->first_no != 0 ? t->first_no : t->closed;
}
