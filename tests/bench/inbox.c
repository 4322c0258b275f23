/* inbox.c - measures relmq-consumer (sql handler, one INSERT) with an inbox of four times the buffer pool, beside an
 * empty inbox. run.sh has the database bypass the page cache.
 *
 * A large inbox holds the ids of 29 days of steady traffic, inserted in the order of time, and the measured messages
 * continue that traffic. Their ids come from the outbox's default. UUID() begins with the low bits of the clock, which
 * repeat every seven minutes, and it ignores SET TIMESTAMP. So its ids are computed for the traffic's time.
 * --purge measures instead how fast an idle consumer deletes ids that have expired. With --loaded, two queues have
 * such ids, and the consumer clears a backlog in both; then the same with an inbox that is not purged. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "rig/effects.h"
#include "rig/turns.h"

enum {
	COUNT_DEFAULT = 20000,
	COUNT_MAX = 200000, /* the smallest inbox has as many rows */
	BATCH_MAX = 100,
	POOL_MIB = 32,
	POOL_MIB_MIN = 8,
	POOL_MIB_MAX = 128, /* run.sh starts the server with room for a whole inbox */
	TIMES_POOL = 4,
	ROW_BYTES = 165, /* of the table and its index, with ids in order */
	STATEMENT_ROWS = 5000,
	TURN_S = 5,
	TURN_S_MAX = 3600,
	VERSION_AT = 14, /* in a UUID's text */
	LOOK_MS = 50,
	SHRINK_MS = 20000
};

#define HISTORY_US     (INT64_C(29) * 86400 * 1000000) /* within the default retention, so nothing expires */
#define UUID_EPOCH     UINT64_C(0x01b21dd213814000)    /* 1970, in 100 ns since 1582 */
#define OTHER_DATABASE "relmq_bench_other"

typedef struct job {
	int64_t count, turn_s, rows;
	int64_t clock_us, gap_us; /* of the traffic */
	int64_t ended_us;         /* how long ago the traffic in the inbox ended */
	char versions[2];         /* of the default ids: this build's, the other's */
} job;

/* What the inbox holds, and which ids come. */
typedef enum ids { NO_IDS, DEFAULT_IDS, UUID_IDS } ids;
typedef struct variant {
	job *job;
	ids old, new;
	double pages_read[BENCH_SIDES];
} variant;

/* The time of the next message, with gaps that vary. */
static int64_t next_time_us(job *j)
{
	return j->clock_us += 1 + (int64_t) (bench_mix((uint64_t) j->clock_us) % (uint64_t) (2 * j->gap_us));
}

/* An id of version 1, as UUID() gives it on one server, or of version 7. */
static bench_id id_at(char version, int64_t us)
{
	bench_id id;
	unsigned long long ticks = UUID_EPOCH + (uint64_t) us * 10, ms = (uint64_t) us / 1000;
	unsigned long long bits = bench_mix(ticks), more = bench_mix(bits);
	if (version == '1')
		(void) snprintf(id.text, sizeof(id.text), "%08llx-%04llx-1%03llx-8a5e-0242ac110002", ticks & 0xffffffff,
		    ticks >> 32 & 0xffff, ticks >> 48 & 0xfff);
	else
		(void) snprintf(id.text, sizeof(id.text), "%08llx-%04llx-7%03llx-8%03llx-%012llx",
		    ms >> 16 & 0xffffffff, ms & 0xffff, bits & 0xfff, bits >> 12 & 0xfff, more & 0xffffffffffff);
	return id;
}

/* `count` ids from the outbox that the side's build has made. The caller frees them. */
static bench_id *default_ids(bench *b, bench_side side, int64_t count)
{
	static const char sql[] = "SELECT msg_id FROM message_outbox ORDER BY id";
	relmq__error err;
	MYSQL_RES *res;
	bench_id *given = bench_alloc((size_t) count, sizeof(*given)), *next = given;
	bench_sql(b, "USE %s", side & BENCH_OTHER ? OTHER_DATABASE : b->admin.database);
	bench_sql(b, "INSERT INTO message_outbox (routing_key, payload) SELECT 'k', '' FROM %s.inbox_1 LIMIT %lld",
	    b->admin.database, (long long) count);
	if (relmq__db_askf(&b->db, &res, &err, "%s", sql) != RELMQ_OK)
		bench_die("%s", err.text);
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL; next++) {
		if (strlen(row[0]) != sizeof(next->text) - 1 || strchr("17", row[0][VERSION_AT]) == NULL)
			bench_die("the outbox gives the id %s, which is no UUID of version 1 or 7", row[0]);
		memcpy(next->text, row[0], sizeof(next->text));
	}
	mysql_free_result(res);
	bench_sql(b, "TRUNCATE TABLE message_outbox");
	bench_sql(b, "USE %s", b->admin.database);
	return given;
}

static char default_version(bench *b, bench_side side)
{
	bench_id *id = default_ids(b, side, 1);
	char version = id->text[VERSION_AT];
	bench_say("the outbox of %s build gives ids such as %s", side & BENCH_OTHER ? "the other" : "this", id->text);
	free(id);
	return version;
}

static void migrate_other(bench *b, const char *programs)
{
	bench_sql(b, "CREATE DATABASE " OTHER_DATABASE);
	b->settings.mysql.database = OTHER_DATABASE;
	b->programs = programs;
	bench_configure(b, "", 0);
	(void) bench_run(b, "relmq", (char *[]){ "migrate", NULL });
	b->programs = NULL;
	b->settings.mysql.database = b->admin.database;
}

/* --- the large inboxes: inbox_1 and inbox_7, by the version of their ids ---------------------------------------- */

/* Keeps the next turn from paying for the pages that were changed. */
static void write_pages(bench *b, char version)
{
	bench_sql(b, "FLUSH TABLES inbox_%c FOR EXPORT", version);
	bench_sql(b, "UNLOCK TABLES");
}

static void add_row(relmq__buf *sql, char version, int64_t us)
{
	relmq__buf_addf(sql, ",('" BENCH_QUEUE "','%s',FROM_UNIXTIME(%lld.%06lld),1)", id_at(version, us).text,
	    (long long) us / 1000000, (long long) us % 1000000);
}

/* Returns the table's size in MiB. */
static double fill(bench *b, job *j, char version)
{
	char size[256];
	relmq__buf sql = { 0 };
	j->clock_us = bench_wall_us() - j->ended_us - HISTORY_US;
	bench_sql(b, "CREATE TABLE inbox_%c LIKE message_inbox", version);
	for (int64_t n = 0; n < j->rows;) {
		relmq__buf_reset(&sql);
		for (int i = 0; i < STATEMENT_ROWS && n < j->rows; i++, n++)
			add_row(&sql, version, next_time_us(j));
		if (sql.failed)
			bench_die("out of memory");
		bench_sql(b, "INSERT INTO inbox_%c (consumer, msg_id, processed_at, payload_hash) VALUES %s", version,
		    sql.data + 1);
	}
	relmq__buf_free(&sql);
	write_pages(b, version);
	(void) snprintf(size, sizeof(size), "ANALYZE TABLE inbox_%c", version);
	(void) bench_number(b, size);
	(void) snprintf(size, sizeof(size),
	    "SELECT data_length + index_length FROM information_schema.TABLES WHERE table_name = 'inbox_%c'", version);
	double mib = (double) bench_number(b, size) / (1 << 20);
	bench_say("an inbox of %lld ids of version %c takes %.0f MiB", (long long) j->rows, version, mib);
	return mib;
}

/* The server may shrink it in the background. */
static void shrink_pool(bench *b, int64_t mib)
{
	int64_t pages = (mib << 20) / bench_status(b, "Innodb_page_size");
	bench_sql(b, "SET GLOBAL innodb_buffer_pool_size = %lld", (long long) mib << 20);
	for (int waited = 0; bench_status(b, "Innodb_buffer_pool_pages_total") > pages; waited += LOOK_MS) {
		if (waited >= SHRINK_MS)
			bench_die("the database does not shrink its buffer pool to %lld MiB", (long long) mib);
		bench_pause_ms(LOOK_MS);
	}
}

/* --- turns ---------------------------------------------------------------------------------------------------- */

static void refill(bench *b, const variant *v, bench_side side)
{
	job *j = v->job;
	bench_id *new = default_ids(b, side, j->count);
	for (int64_t i = 0; i < j->count; i++)
		if (v->new == UUID_IDS || new[i].text[VERSION_AT] == '1')
			new[i] = id_at('1', next_time_us(j));
	bench_refill(b, j->count, BENCH_BODY, new);
	free(new);
}

static void run(bench *b, bench_series *s, bench_side side)
{
	variant *v = s->arg;
	char version = v->old == UUID_IDS ? '1' : v->job->versions[side & BENCH_OTHER];
	refill(b, v, side);
	if (v->old != NO_IDS)
		bench_sql(b, "RENAME TABLE message_inbox TO inbox_empty, inbox_%c TO message_inbox", version);
	int64_t before = bench_status(b, "Innodb_pages_read");
	bench_handle(b, s->name, v->job->count, v->job->turn_s, &s->sides[side]);
	int64_t pages = bench_status(b, "Innodb_pages_read") - before;
	bench_say("  %lld pages read", (long long) pages);
	v->pages_read[side] += (double) pages;
	if (v->old == NO_IDS)
		return;
	bench_sql(b, "RENAME TABLE message_inbox TO inbox_%c, inbox_empty TO message_inbox", version);
	write_pages(b, version);
}

static void print_variant(const bench_series *s, const bench_series *empty)
{
	char prefix[64];
	const variant *v = s->arg;
	(void) snprintf(prefix, sizeof(prefix), "%s_", s->name);
	bench_print_series(s, prefix);
	for (bench_side side = 0; side <= BENCH_OTHER && s->sides[side].turns > 0; side++) {
		(void) snprintf(prefix, sizeof(prefix), "%s_%s", s->name, BENCH_PREFIXES[side]);
		if (s != empty)
			bench_print(prefix, "ratio", 3, bench_median_ratio(&s->sides[side], &empty->sides[side]));
		bench_print(prefix, "pages_read", 3, v->pages_read[side] / s->sides[side].count);
	}
}

/* The other build takes part only where its own default gives all ids. */
static void compare(bench *b, job *j, const bench_plan *plan)
{
	enum { VARIANTS = 4 };
	static const char *const names[VARIANTS] = { "empty", "default", "uuid", "upgrade" };
	variant variants[VARIANTS] = { { j, NO_IDS, .new = DEFAULT_IDS }, { j, DEFAULT_IDS, .new = DEFAULT_IDS },
		{ j, UUID_IDS, .new = UUID_IDS }, { j, UUID_IDS, .new = DEFAULT_IDS } };
	bench_series series[VARIANTS];
	bench_plan alone = { .rounds = plan->rounds };
	for (int i = 0; i < VARIANTS; i++)
		series[i] = (bench_series){ .name = names[i], .turn = run, .arg = &variants[i] };
	for (int round = 0; round < plan->rounds; round++) {
		for (int n = 0; n < VARIANTS; n++) {
			int i = round % 2 == 0 ? n : VARIANTS - 1 - n;
			bench_round(b, variants[i].old == UUID_IDS ? &alone : plan, &series[i]);
		}
	}
	for (int i = 0; i < VARIANTS; i++)
		print_variant(&series[i], &series[0]);
}

static int purge(bench *b, job *j, int64_t pool_mib)
{
	static const char newest[] =
	    "SELECT MAX(msg_id) IS NOT NULL FROM message_inbox WHERE consumer = '" BENCH_QUEUE "'";
	bench_span span;
	double mib = fill(b, j, '7');
	shrink_pool(b, pool_mib);
	bench_sql(b, "RENAME TABLE message_inbox TO inbox_empty, inbox_7 TO message_inbox");
	bench_fresh_queue(b, true);
	bench_begin(b, &span, 0);
	pid_t pid = bench_start(b, "relmq-consumer");
	for (int waited = 0; waited < TURN_S * 1000 && bench_number(b, newest) != 0; waited += LOOK_MS)
		bench_pause_ms(LOOK_MS);
	bench_measure(b, &span, pid);
	bench_stop(pid, "relmq-consumer");

	int64_t stopped_us = bench_cpu_us(b->database);
	bench_wait_quiet(b); /* InnoDB removes the deleted rows later */
	span.cpu_us[1] += bench_cpu_us(b->database) - stopped_us;

	double gone = (double) (j->rows - bench_count_done(b));
	if (gone == 0)
		bench_fail("relmq-consumer", "has purged nothing");
	bench_close(b);
	bench_print("", "purged_per_s", 0, gone / span.seconds);
	bench_print("", "database_us", 1, (double) span.cpu_us[1] / gone);
	bench_print("", "id_bytes", 0, mib * (1 << 20) / (double) j->rows);
	bench_print_end();
	return 0;
}

/* --- the purge under load -------------------------------------------------------------------------------------- */

enum { QUEUES = 2, EXPIRED_EACH = 3 /* ids of each queue, for each message of both */ };
static const char *const queues[QUEUES] = { BENCH_QUEUE, BENCH_QUEUE ".second" };

typedef struct load {
	int64_t count, workers, batch_max;
	const char *retention;
	double done[BENCH_SIDES][QUEUES], purged[BENCH_SIDES][QUEUES];
} load;

static void configure_load(bench *b, const load *l)
{
	const relmq__mysql_settings *m = &b->settings.mysql;
	const relmq__rabbitmq_settings *r = &b->settings.rabbitmq;
	FILE *f = fopen(b->config, "w");
	if (f == NULL)
		bench_die("cannot write %s", b->config);
	(void) fprintf(f,
	    "{\"mysql\":{\"host\":\"%s\",\"port\":%lld,\"user\":\"%s\",\"database\":\"%s\"},"
	    "\"rabbitmq\":{\"host\":\"%s\",\"port\":%lld,\"user\":\"%s\"},"
	    "\"consumer\":{\"workers\":%lld,\"batch_max\":%lld,\"inbox_retention\":\"%s\",\"queues\":[",
	    m->host, (long long) m->port, m->user, m->database, r->host, (long long) r->port, r->user,
	    (long long) l->workers, (long long) l->batch_max, l->retention);
	for (int q = 0; q < QUEUES; q++)
		(void) fprintf(f, "{\"queue\":\"%s\",\"handler\":{\"kind\":\"sql\",\"statements\":[\"%s\"]}}%s",
		    queues[q], BENCH_STATEMENT, q + 1 < QUEUES ? "," : "]}}\n");
	if (fclose(f) != 0)
		bench_die("cannot write %s", b->config);
}

/* The first queue gets three quarters of the keys. */
static void fill_queues(bench *b, const load *l)
{
	bench_fresh_queue(b, true);
	bench_sql(b,
	    "INSERT INTO message_outbox (routing_key, business_key, payload)"
	    " SELECT IF(n %% 4, '%s', '%s'), n %% %d, RPAD(JSON_OBJECT('n', n), %d, ' ')"
	    " FROM (SELECT ROW_NUMBER() OVER () n FROM inbox_7) numbers WHERE n <= %lld ORDER BY n",
	    queues[0], queues[1], BENCH_KEYS, BENCH_BODY, (long long) l->count);
	pid_t relay = bench_start(b, "relmq-publisher");
	for (; bench_number(b, "SELECT EXISTS (SELECT 1 FROM message_outbox)") != 0; bench_pause_ms(LOOK_MS))
		bench_check_alive(relay, "relmq-publisher");
	bench_stop(relay, "relmq-publisher");
}

static double count_ids(bench *b, int q, bool expired)
{
	char sql[160];
	(void) snprintf(sql, sizeof(sql),
	    "SELECT COUNT(*) FROM message_inbox WHERE consumer = '%s' AND processed_at %c NOW() - INTERVAL 1 DAY",
	    queues[q], expired ? '<' : '>');
	return (double) bench_number(b, sql);
}

static void run_loaded(bench *b, bench_series *s, bench_side side)
{
	load *l = s->arg;
	configure_load(b, l);
	bench_empty_tables(b);
	fill_queues(b, l);
	for (int q = 0; q < QUEUES; q++)
		bench_sql(b,
		    "INSERT INTO message_inbox (consumer, msg_id, processed_at) SELECT '%s', msg_id, processed_at FROM inbox_7",
		    queues[q]);
	bench_wait_quiet(b);
	bench_handle(b, s->name, l->count, 0, &s->sides[side]);
	for (int q = 0; q < QUEUES; q++) {
		l->done[side][q] += count_ids(b, q, false);
		l->purged[side][q] += (double) (l->count * EXPIRED_EACH) - count_ids(b, q, true);
	}
}

/* first_purged and second_purged are the ids that a queue lost for each id that it gained. */
static int purge_loaded(bench *b, job *j, const bench_plan *plan, load purging)
{
	load keeping = purging;
	keeping.retention = "0s";
	bench_series with = { .name = "purging", .turn = run_loaded, .arg = &purging };
	bench_series without = { .name = "keeping", .turn = run_loaded, .arg = &keeping };
	j->rows = purging.count * EXPIRED_EACH;
	j->gap_us = HISTORY_US / j->rows;
	(void) fill(b, j, '7');
	for (int round = 0; round < plan->rounds; round++) {
		bench_round(b, plan, &with);
		bench_round(b, &(bench_plan){ .rounds = plan->rounds }, &without);
	}
	bench_close(b);
	bench_print_series(&with, "");
	bench_print_yardstick("keeping_per_s", &without.sides[BENCH_OWN], "ratio", &with.sides[BENCH_OWN]);
	for (bench_side side = 0; side <= BENCH_OTHER && with.sides[side].turns > 0; side++)
		for (int q = 0; q < QUEUES; q++)
			bench_print(BENCH_PREFIXES[side], q == 0 ? "first_purged" : "second_purged", 2,
			    purging.purged[side][q] / purging.done[side][q]);
	bench_print_end();
	return 0;
}

int main(int argc, char **argv)
{
	bench b;
	bool loaded = bench_flag(&argc, argv, "--loaded");
	bool purges = bench_flag(&argc, argv, "--purge") || loaded;
	load l = { .retention = "30d", .workers = bench_option(&argc, argv, "--workers", 2, BENCH_WORKERS_MAX) };
	l.batch_max = bench_option(&argc, argv, "--batch", BATCH_MAX, BATCH_MAX);
	bench_plan plan = { .rounds = bench_rounds(&argc, argv, BENCH_ROUNDS) };
	plan.against = bench_text_option(&argc, argv, "--against");
	int64_t pool_mib = bench_option(&argc, argv, "--pool", POOL_MIB, POOL_MIB_MAX);
	job j = { .turn_s = bench_option(&argc, argv, "--seconds", TURN_S, TURN_S_MAX) };
	l.count = j.count = bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX);
	if (pool_mib < POOL_MIB_MIN)
		bench_die("--pool must be %d or more", POOL_MIB_MIN);
	j.rows = TIMES_POOL * (pool_mib << 20) / ROW_BYTES;
	j.gap_us = HISTORY_US / j.rows;
	j.ended_us = purges ? 2 * HISTORY_US : HISTORY_US / 100; /* gaps vary, and must end before now */
	bench_open(&b);
	if (loaded)
		return purge_loaded(&b, &j, &plan, l);
	if (purges)
		return purge(&b, &j, pool_mib);
	double uuid_mib = fill(&b, &j, '1');
	j.versions[BENCH_OWN] = default_version(&b, BENCH_OWN);
	if (plan.against != NULL) {
		migrate_other(&b, plan.against);
		j.versions[BENCH_OTHER] = default_version(&b, BENCH_OTHER);
	}
	double ordered_mib = memchr(j.versions, '7', sizeof(j.versions)) != NULL ? fill(&b, &j, '7') : 0;
	shrink_pool(&b, pool_mib);
	compare(&b, &j, &plan);
	bench_close(&b);
	bench_print("", "version", 0, j.versions[BENCH_OWN] - '0');
	bench_print("", "ids", 0, (double) j.rows);
	bench_print("", "pool_mib", 0, (double) pool_mib);
	bench_print("", "default_mib", 0, j.versions[BENCH_OWN] == '7' ? ordered_mib : uuid_mib);
	bench_print("", "uuid_mib", 0, uuid_mib);
	bench_print_end();
	return 0;
}
