/* db/kept.c - one list for each session, with the newest entry first. A prepared statement is an entry whose key is its
 * text. */
#include "db/kept.h"

#include <string.h>

#include <relmq/consumer.h>

#include "base/error.h"
#include "db/guest.h"
#include "db/tls.h"

/* All clients of a server share max_prepared_stmt_count, which a handler that puts values into its SQL would use up. */
enum { STATEMENTS_MAX = 100 };

typedef struct relmq__kept {
	struct relmq__kept *next;
	const void *key; /* NULL: `state` is the MYSQL_STMT of `sql` */
	void *state;
	relmq_release_fn release;
	char sql[];
} kept;

static _Thread_local relmq__db *lent;

void relmq__kept_begin_call(relmq__db *db)
{
	if (db->kept.statements > STATEMENTS_MAX) /* the other state goes too, because it may point to statements */
		relmq__kept_release(db);
	db->kept.outer = lent;
	lent = db;
}

void relmq__kept_end_call(const relmq__db *db)
{
	lent = db->kept.outer;
}

static void release_entry(kept **link)
{
	kept *entry = *link;
	*link = entry->next;
	if (entry->release != NULL)
		entry->release(entry->state);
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

static relmq_code refuse_connection(relmq_error *err)
{
	return relmq__fail(
	    err, RELMQ_EINVAL, 0, "session: `tx` is not the connection of a handler or step that runs on this thread");
}

/* Returns the link to the first such entry from `link` on, or the NULL link at the list's end. */
static kept **find(kept **link, const void *key, const char *sql)
{
	while (*link != NULL && ((*link)->key != key || strcmp((*link)->sql, sql) != 0))
		link = &(*link)->next;
	return link;
}

static bool add(relmq__db *db, const void *key, const char *sql, void *state, relmq_release_fn release)
{
	size_t size = strlen(sql) + 1;
	kept *entry = malloc(sizeof(*entry) + size);
	if (entry == NULL)
		return false;
	*entry = (kept){ db->kept.newest, key, state, release };
	memcpy(entry->sql, sql, size);
	db->kept.newest = entry;
	return true;
}

void *relmq_session_get(MYSQL *tx, const void *key)
{
	relmq__db *db = session_of(tx);
	const kept *entry = db != NULL && key != NULL ? *find(&db->kept.newest, key, "") : NULL;
	return entry != NULL ? entry->state : NULL;
}

relmq_code relmq_session_set(MYSQL *tx, const void *key, void *state, relmq_release_fn release, relmq_error *err)
{
	relmq__db *db = session_of(tx);
	if (db == NULL)
		return refuse_connection(err);
	if (key == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "session: `key` is NULL");
	if (state != NULL && !add(db, key, "", state, release))
		return relmq__fail_nomem(err);
	kept **former = find(state != NULL ? &db->kept.newest->next : &db->kept.newest, key, "");
	if (*former == NULL)
		return RELMQ_OK;
	if ((*former)->state == state)
		(*former)->release = NULL;
	release_entry(former);
	return RELMQ_OK;
}

static void close_statement(void *stmt)
{
	(void) mysql_stmt_close(stmt);
}

static MYSQL_STMT *add_statement(relmq__db *db, const char *sql)
{
	MYSQL_STMT *stmt = mysql_stmt_init(db->mysql);
	if (stmt != NULL && !add(db, NULL, sql, stmt, close_statement)) {
		close_statement(stmt);
		return NULL;
	}
	db->kept.statements += stmt != NULL;
	return stmt;
}

/* A statement whose last use has failed is prepared again: after an ALTER TABLE, it could fail for ever. It is not
 * closed, because that would clear the connection's error, by which the worker tells an outage from a bad message. */
relmq_code relmq_session_prepare(MYSQL *tx, const char *sql, MYSQL_STMT **out, relmq_error *err)
{
	if (out != NULL)
		*out = NULL;
	if (out == NULL || sql == NULL || tx == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "session: `tx`, `sql` or `out` is NULL");
	relmq__db *db = session_of(tx);
	if (db == NULL)
		return refuse_connection(err);
	const kept *entry = *find(&db->kept.newest, NULL, sql);
	MYSQL_STMT *stmt = entry != NULL ? entry->state : add_statement(db, sql);
	if (stmt == NULL)
		return relmq__fail_nomem(err);
	if (entry == NULL || mysql_stmt_errno(stmt) != 0) {
		relmq__db_clear_tls_errors();
		if (mysql_stmt_prepare(stmt, sql, (unsigned long) strlen(sql)) != 0)
			return relmq__guest_fail(
			    "prepare", mysql_stmt_errno(stmt), mysql_stmt_sqlstate(stmt), mysql_stmt_error(stmt), err);
	}
	*out = stmt;
	return RELMQ_OK;
}
