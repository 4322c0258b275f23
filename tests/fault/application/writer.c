/* writer.c - the same as writer.py, by relmq/outbox.h: writer NAME PER_SECOND */
#include <mysql.h>
#include <relmq/outbox.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { STREAMS = 1000, MOST = 20, ROLLED_BACK_ONE_IN = 20, TIMEOUT_S = 8, PAUSE_MS = 200 };

typedef struct writer {
	MYSQL *db;
	relmq_outbox *outbox;
	const char *name;
} writer;

static void pause_ms(double ms)
{
	struct timespec t = { (time_t) (ms / 1000), 0 };
	t.tv_nsec = (long) ((ms - (double) t.tv_sec * 1000) * 1e6);
	if (ms > 0)
		(void) nanosleep(&t, NULL);
}

static double now_ms(void)
{
	struct timespec t;
	(void) clock_gettime(CLOCK_MONOTONIC, &t);
	return (double) t.tv_sec * 1000 + (double) t.tv_nsec / 1e6;
}

static int chance(int below)
{
	return (int) (random() % below);
}

/* Some of the first messages are parked, because a run goes on until a parked message has held its key. */
static const char *choose_word(void)
{
	static int chosen;
	if (chosen < 80 && ++chosen % 10 == 0)
		return "parks";

	int n = chance(1000);
	return n < 5 ? "late" : n < 6 ? "parks" : "";
}

static bool open_writer(writer *w)
{
	unsigned timeout = TIMEOUT_S;
	relmq_error err;
	w->db = mysql_init(NULL);
	if (w->db == NULL)
		return false;
	(void) mysql_options(w->db, MYSQL_OPT_CONNECT_TIMEOUT, &timeout);
	(void) mysql_options(w->db, MYSQL_OPT_READ_TIMEOUT, &timeout);
	(void) mysql_options(w->db, MYSQL_OPT_WRITE_TIMEOUT, &timeout);
	(void) mysql_options(w->db, MYSQL_INIT_COMMAND, "SET innodb_lock_wait_timeout = 5");
	return mysql_real_connect(w->db, "127.0.0.1", getenv("RELMQ_MYSQL_USER"), getenv("RELMQ_MYSQL_PASSWORD"),
	           getenv("RELMQ_MYSQL_DATABASE"), (unsigned) strtoul(getenv("RELMQ_MYSQL_PORT"), NULL, 10), NULL,
	           0) != NULL &&
	    relmq_outbox_open(&w->outbox, w->db, NULL, &err) == RELMQ_OK;
}

static void close_writer(writer *w)
{
	relmq_outbox_close(w->outbox);
	mysql_close(w->db);
	w->outbox = NULL;
	w->db = NULL;
}

/* Takes the next numbers of a stream. The stream's row stays locked until COMMIT. */
static bool take_numbers(writer *w, int stream, int count, long long *first)
{
	char sql[128];
	(void) snprintf(sql, sizeof(sql), "SELECT next_seq FROM streams WHERE stream = %d FOR UPDATE", stream);
	MYSQL_RES *result = mysql_query(w->db, sql) == 0 ? mysql_store_result(w->db) : NULL;
	MYSQL_ROW row = result != NULL ? mysql_fetch_row(result) : NULL;
	bool there = row != NULL;
	if (there)
		*first = strtoll(row[0], NULL, 10);
	mysql_free_result(result);
	(void) snprintf(
	    sql, sizeof(sql), "UPDATE streams SET next_seq = next_seq + %d WHERE stream = %d", count, stream);
	return there && mysql_query(w->db, sql) == 0;
}

static bool write_one(writer *w, int stream, long long seq)
{
	char sql[256], key[32], body[128];
	const char *word = choose_word();
	relmq_error err;
	relmq_msg m = RELMQ_MSG_INIT;
	(void) snprintf(sql, sizeof(sql),
	    "INSERT INTO written (stream, seq, says, writer) VALUES (%d, %lld, '%s', '%s')", stream, seq, word,
	    w->name);
	if (mysql_query(w->db, sql) != 0)
		return false;
	(void) snprintf(key, sizeof(key), "stream-%d", stream);
	int n = snprintf(
	    body, sizeof(body), "{\"stream\":%d,\"seq\":%lld,\"request\":\"%d:%lld\"}", stream, seq, stream, seq);
	m.routing_key = stream < STREAMS / 2 ? "orders" : "documents";
	m.business_key = key;
	m.type = word;
	m.body = body;
	m.body_len = (size_t) n;
	return relmq_outbox_add(w->outbox, &m, NULL, &err) == RELMQ_OK;
}

/* Writes some messages of one stream in one transaction. Returns their count, or -1. */
static int write_some(writer *w)
{
	int stream = chance(STREAMS), count = 1 + chance(MOST);
	long long first = 0;
	bool ok = mysql_query(w->db, "START TRANSACTION") == 0 && take_numbers(w, stream, count, &first);
	for (int i = 0; ok && i < count; i++)
		ok = write_one(w, stream, first + i);
	if (ok && chance(ROLLED_BACK_ONE_IN) == 0)
		return mysql_rollback(w->db) == 0 ? 0 : -1;
	return ok && mysql_commit(w->db) == 0 ? count : -1;
}

int main(int argc, char **argv)
{
	writer w = { .name = argc == 3 ? argv[1] : NULL };
	const char *seed = getenv("FAULT_SEED");
	if (w.name == NULL || seed == NULL)
		return 2;
	double per_ms = strtod(argv[2], NULL) / 1000;
	srandom((unsigned) strtoul(seed, NULL, 10));
	for (;;) {
		double begun = now_ms();
		int count = w.db != NULL || open_writer(&w) ? write_some(&w) : -1;
		if (count >= 0) {
			pause_ms(count / per_ms - (now_ms() - begun));
			continue;
		}
		/* The transaction may have committed or not: the checker learns that from the tables. */
		(void) fprintf(stderr, "%s\n", w.db != NULL ? mysql_error(w.db) : "no memory");
		close_writer(&w);
		pause_ms(PAUSE_MS);
	}
}
