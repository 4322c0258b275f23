/* db/kept.c - the functions relmq_session_* of relmq/consumer.h: the prepared statements and other state that an
 * application's code keeps for a session. That code knows only the MYSQL, so each thread notes the sessions that it has
 * lent. */
#include <string.h>

#include <relmq/consumer.h>

#include "base/error.h"
#include "db/guest.h"
#include "db/session.h"
#include "db/tls.h"

/* All clients of a server share max_prepared_stmt_count, which a handler that puts values into its SQL would use up. */
enum { STATEMENTS_MAX = 100 };

typedef struct relmq__kept {
	struct relmq__kept *next; /* an older entry */
	const void *key;          /* NULL: `state` is the MYSQL_STMT of `sql` */
	void *state;
	relmq_release_fn release;
	bool is_prepared;
	bool sees_use;        /* see relmq__guest_sees_use() */
	char *sql, *database; /* a statement keeps the database that was current when it was prepared */
} kept;

static _Thread_local relmq__db *lent;

void relmq__kept_begin_call(relmq__db *db)
{
	if (db->kept.statements > STATEMENTS_MAX) /* the other state goes too, because it may point to statements */
		relmq__kept_release(db);
	db->kept.outer = lent;
	lent = db;
}

/* After a failure the statements are prepared again: an ALTER TABLE can make one fail for ever. They are not closed,
 * because that would clear the connection's error, by which the worker tells an outage from a bad message. */
void relmq__kept_end_call(relmq__db *db, bool succeeded)
{
	for (kept *entry = db->kept.newest; entry != NULL && !succeeded; entry = entry->next)
		entry->is_prepared = false;
	lent = db->kept.outer;
}

static void release_entry(kept **link)
{
	kept *entry = *link;
	*link = entry->next;
	if (entry->release != NULL)
		entry->release(entry->state);
	free(entry->sql);
	free(entry->database);
	free(entry);
}

void relmq__kept_release(relmq__db *db)
{
	while (db->kept.newest != NULL)
		release_entry(&db->kept.newest);
	db->kept.statements = 0;
}

static relmq__db *session_of(const MYSQL *tx)
{
	relmq__db *db = lent;
	while (db != NULL && db->mysql != tx)
		db = db->kept.outer;
	return db;
}

static relmq_code refuse_connection(relmq__error *err)
{
	return relmq__fail(
	    err, RELMQ_EINVAL, 0, "session: `tx` is not the connection of a handler or step that runs on this thread");
}

/* Returns the link to the key's first entry from `link` on, or the NULL link at the list's end. */
static kept **find(kept **link, const void *key)
{
	while (*link != NULL && (*link)->key != key)
		link = &(*link)->next;
	return link;
}

static kept *add(relmq__db *db, const void *key, void *state, relmq_release_fn release)
{
	kept *entry = malloc(sizeof(*entry));
	if (entry == NULL)
		return NULL;
	*entry = (kept){ .next = db->kept.newest, .key = key, .state = state, .release = release };
	db->kept.newest = entry;
	return entry;
}

void *relmq_session_get(MYSQL *tx, const void *key)
{
	relmq__db *db = session_of(tx);
	const kept *entry = db != NULL && key != NULL ? *find(&db->kept.newest, key) : NULL;
	return entry != NULL ? entry->state : NULL;
}

static relmq_code set_state(MYSQL *tx, const void *key, void *state, relmq_release_fn release, relmq__error *err)
{
	relmq__db *db = session_of(tx);
	if (db == NULL)
		return refuse_connection(err);
	if (key == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "session: `key` is NULL");

	if (state != NULL && add(db, key, state, release) == NULL)
		return relmq__fail_nomem(err);

	kept **former = find(state != NULL ? &db->kept.newest->next : &db->kept.newest, key);
	if (*former == NULL)
		return RELMQ_OK;

	if ((*former)->state == state)
		(*former)->release = NULL;
	release_entry(former);
	return RELMQ_OK;
}

relmq_code relmq_session_set(MYSQL *tx, const void *key, void *state, relmq_release_fn release, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(set_state(tx, key, state, release, &failure), &failure, err);
}

static void close_statement(void *stmt)
{
	if (stmt != NULL)
		(void) mysql_stmt_close(stmt);
}

/* Finds or adds the entry. NULL: out of memory. */
static kept *statement_of(relmq__db *db, const char *sql)
{
	const char *database = db->mysql->db != NULL ? db->mysql->db : "";
	kept *entry;
	for (entry = db->kept.newest; entry != NULL; entry = entry->next)
		if (entry->key == NULL && strcmp(entry->sql, sql) == 0 && strcmp(entry->database, database) == 0)
			return entry;

	entry = add(db, NULL, NULL, close_statement);
	if (entry == NULL)
		return NULL;

	entry->state = mysql_stmt_init(db->mysql);
	entry->sql = strdup(sql);
	entry->database = strdup(database);
	if (entry->state == NULL || entry->sql == NULL || entry->database == NULL) {
		release_entry(&db->kept.newest);
		return NULL;
	}

	db->kept.statements++;
	return entry;
}

/* The server would put what mysql_stmt_send_long_data() has sent, and nobody has executed, before the next value. */
static bool has_long_data(const MYSQL_STMT *stmt)
{
	for (unsigned i = 0; stmt->params != NULL && i < stmt->param_count; i++)
		if (stmt->params[i].long_data_used)
			return true;
	return false;
}

static relmq_code prepare_statement(MYSQL *tx, const char *sql, MYSQL_STMT **out, relmq__error *err)
{
	if (out != NULL)
		*out = NULL;
	if (out == NULL || sql == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "session: `sql` or `out` is NULL");
	if (tx == NULL)
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "session: `tx` is NULL: give relmq_test_deliver() a connection");

	relmq__db *db = session_of(tx);
	if (db == NULL)
		return refuse_connection(err);

	kept *entry = statement_of(db, sql);
	if (entry == NULL)
		return relmq__fail_nomem(err);

	MYSQL_STMT *stmt = entry->state;
	bool is_sound = entry->is_prepared && mysql_stmt_errno(stmt) == 0 && !has_long_data(stmt);

	/* Where a USE may go unseen, the statement is prepared for each use. */
	if (!entry->is_prepared) {
		entry->sees_use = db->state.tracked;
		relmq_code code = entry->sees_use ? RELMQ_OK : relmq__guest_sees_use(tx, &entry->sees_use, err);
		if (code != RELMQ_OK)
			return code;
	}

	if (!is_sound || !entry->sees_use) {
		relmq__db_clear_tls_errors();
		entry->is_prepared = mysql_stmt_prepare(stmt, sql, (unsigned long) strlen(sql)) == 0;
	}
	if (!entry->is_prepared)
		return relmq__guest_fail(
		    "prepare", mysql_stmt_errno(stmt), mysql_stmt_sqlstate(stmt), mysql_stmt_error(stmt), err);

	*out = stmt;
	return RELMQ_OK;
}

relmq_code relmq_session_prepare(MYSQL *tx, const char *sql, MYSQL_STMT **out, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(prepare_statement(tx, sql, out, &failure), &failure, err);
}
