/* admin/health/rules/servers.c - the rules about connections to the servers, their settings, and the schema. */
#include <string.h>

#include "admin/health/rules/rule.h"

static bool stops_messages(const relmq__difference *d)
{
	static const char *const tables[] = { "message_outbox", "outbox_lease", "outbox_relay", "message_inbox" };
	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++)
		if (strcmp(d->table, tables[i]) == 0)
			return d->unusable;
	return false;
}

void relmq__find_schema_differs(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (!relmq__evaluation_knows(e, &s->schema))
		return;

	for (const relmq__difference *d = s->differences.items; d < s->differences.items + s->differences.count; d++) {
		const char *fixable = d->fixable.len > 0 ? d->fixable.data : "";

		e->subject = d->table;
		e->stands_still = s->tables_differ || stops_messages(d);
		bool lost = d->gone && strncmp(d->table, "message_", 8) == 0; /* an empty inbox lets duplicates pass */
		if (d->by_hand.len == 0 && !lost) {
			relmq__evaluation_yes(e, 0, "it %s", fixable);
			continue;
		}

		char show[sizeof(d->table) +
		    32]; /* the name is that of one of relmq's own tables, so it needs no quotes */
		(void) snprintf(show, sizeof(show), "SHOW CREATE TABLE %s", d->table);
		relmq__evaluation_advise_sql(e, lost ? "SHOW TABLES" : show);

		if (lost)
			relmq__evaluation_yes(
			    e, 0, "it %s; restore it, or else `relmq migrate` creates it empty", fixable);
		else if (d->foreign)
			relmq__evaluation_yes(e, 0,
			    "it %s; if it is another program's, rename it or give relmq a database of its own",
			    d->by_hand.data);
		else
			relmq__evaluation_yes(e, 0, "it %s, which you must alter yourself%s%s", d->by_hand.data,
			    d->fixable.len > 0 ? "; it also " : "", fixable);
	}
}

void relmq__find_database_down(relmq__evaluation *e)
{
	if (e->snapshot->tables.known || e->snapshot->database_login.is_refused)
		return;

	e->no_cause = !e->snapshot->tables_differ;
	if (e->snapshot->no_session) {
		relmq__evaluation_advise(e, RELMQ__SHOW_SESSIONS);
		relmq__evaluation_yes(e, 0,
		    RELMQ__OWN "; the server runs, but no session is left for this inspection: " RELMQ__MORE_SESSIONS,
		    e->snapshot->tables.why);
		return;
	}

	if (e->snapshot->wrong_schema)
		relmq__evaluation_advise(e, "relmq setup");
	relmq__evaluation_yes(e, 0, RELMQ__OWN, e->snapshot->tables.why);
}

/* A new process knows only the file's present password, so it cannot tell a rotation from a mistake. */
static void say_refused(relmq__evaluation *e, const relmq__seen_login *login, const relmq__known *server)
{
	const char *why = server->why;

	if (login->blames_file)
		relmq__evaluation_yes(e, 0,
		    "the password's file, written %s ago, is newer than the server's password, or out of date; if you have "
		    "renewed the file, give the account that password, and otherwise correct the file; a program that was "
		    "running keeps the former password (" RELMQ__OWN ")",
		    relmq__age_of(login->file_age_s).text, why);
	else if (login->is_refused)
		relmq__evaluation_yes(e, 0, RELMQ__OWN, why);
	else
		(void) relmq__evaluation_knows(e, server);
}

void relmq__find_database_login_refused(relmq__evaluation *e)
{
	say_refused(e, &e->snapshot->database_login, &e->snapshot->database);
}

void relmq__find_database_read_only(relmq__evaluation *e)
{
	if (relmq__evaluation_knows(e, &e->snapshot->database) && e->snapshot->read_only)
		relmq__evaluation_yes(e, 0, "relays and consumers wait until a configured server can be written");
}

void relmq__find_setting_unsafe(relmq__evaluation *e)
{
	const relmq__unsafe_settings *all = &e->snapshot->durability.unsafe;
	if (!relmq__evaluation_knows(e, &e->snapshot->durability.part))
		return;

	for (const relmq__unsafe_setting *s = all->items; s < all->items + all->count; s++) {
		e->subject = s->subject;
		if (!s->is_acknowledged)
			relmq__evaluation_yes(e, 0, RELMQ__UNSAFE_SETTING, s->risk, s->remedy, s->subject);
	}
}

/* The first process with a kind of fallback stands for the others, which `relmq status` lists. */
void relmq__find_fallback(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;

	for (const relmq__seen_process *p = s->processes.items; p < s->processes.items + s->processes.count; p++) {
		for (const relmq__fallback *f = p->fallbacks.items; f < p->fallbacks.items + p->fallbacks.count; f++) {
			e->subject = f->name;
			if (f->is_problem)
				relmq__evaluation_yes(e, 0, RELMQ__OWN " (%s, process %lld on %s)", f->text, p->role,
				    (long long) p->pid, p->host);
		}
	}

	e->subject = "";
	(void) relmq__evaluation_knows(e, &s->processes.part);
}

void relmq__find_broker_down(relmq__evaluation *e)
{
	if (!e->snapshot->broker.known && !e->snapshot->broker_login.is_refused)
		relmq__evaluation_yes(e, 0, RELMQ__OWN, e->snapshot->broker.why);
}

void relmq__find_broker_login_refused(relmq__evaluation *e)
{
	say_refused(e, &e->snapshot->broker_login, &e->snapshot->broker);
}
