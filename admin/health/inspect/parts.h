/* admin/health/inspect/parts.h - the parts of an inspection. Each fills its own members of the snapshot, and calls only
 * parts that stand above it here. The database's part and the broker's part can run side by side. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_PARTS_H
#define RELMQ_ADMIN_HEALTH_INSPECT_PARTS_H

#include <pthread.h>

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "admin/health/inspect/snapshot.h"
#include "base/clock.h"
#include "base/fit.h"
#include "records/queues/sift.h"

/** Limits each further statement on the server, which would otherwise continue after the client has given up. */
[[nodiscard]] relmq_code relmq__inspect_limit(relmq__db *db, int64_t ms, relmq__error *err);
/** For each queue of the snapshot, its name in the inbox or its own, or NULL if it has no such row. To be freed. The
 *  result is NULL for few queues and after a failure: each queue is then asked by itself. */
const char **relmq__inspect_sift(relmq__db *db, const relmq__snapshot *s, const relmq__sought_rows *rows);
/** Adds the queues that only the database names. Call after the reports are read, and before any part that is about all
 *  queues. */
[[nodiscard]] relmq_code relmq__inspect_others(relmq__db *db, relmq__snapshot *s, relmq__error *err);
[[nodiscard]] relmq_code relmq__inspect_progress(relmq__db *db, relmq__snapshot *s, relmq__error *err);
/** Runs a statement that selects (count, since, msg_id, key, reason). */
[[nodiscard]] relmq_code relmq__inspect_messages(
    relmq__db *db, const relmq__buf *sql, relmq__seen_messages *out, relmq__error *err);
/** Reads relmq_broker. Call after relmq__inspect_relays(), because a relay changes that row before it takes a shard. */
void relmq__inspect_choice(relmq__db *db, relmq__snapshot *s);
/** Call after relmq__inspect_progress(). */
void relmq__inspect_deferred(relmq__db *db, relmq__snapshot *s);
void relmq__inspect_homes(relmq__db *db, relmq__snapshot *s);
void relmq__inspect_layouts(relmq__db *db, relmq__snapshot *s);
/** Call after each queue has its report. Without `db`, each queue's audit is as unknown as the tables. */
void relmq__inspect_audit(relmq__db *db, relmq__snapshot *s);
void relmq__inspect_counts(relmq__db *db, relmq__snapshot *s, relmq__counting counting);
void relmq__inspect_actions(relmq__db *db, relmq__snapshot *s);
void relmq__inspect_alerts(relmq__db *db, relmq__snapshot *s);
void relmq__inspect_adoptions(relmq__db *db, relmq__snapshot *s);
void relmq__inspect_checks(relmq__db *db, relmq__snapshot *s);
[[nodiscard]] relmq_code relmq__inspect_sagas(relmq__db *db, relmq__snapshot *s, relmq__error *err);
[[nodiscard]] relmq_code relmq__inspect_relays(relmq__db *db, relmq__snapshot *s, relmq__error *err);
/** Call after the relays and the consumers' reports are read. */
void relmq__inspect_processes(relmq__db *db, relmq__snapshot *s);
/** Fills `holders`, which stay empty after a failure: they only add to the descriptions of problems. */
void relmq__inspect_holders(relmq__db *db, relmq__snapshot *s);
/** The age in microseconds of the oldest ready row that no failed row, locked row or paused destination holds. Reads
 *  the first rows of each shard. -1: no such row was found, or the statement failed. */
int64_t relmq__inspect_oldest_unheld(relmq__db *db, const relmq__snapshot *s);

void relmq__inspect_database(relmq__snapshot *s, relmq__counting counting);

/* The management API's part of an inspection. At first only `snapshot` is set. End `facts` after the inspection. */
typedef struct relmq__policy_job {
	relmq__snapshot *snapshot;
	relmq__known broker; /* a copy, because counting the queues may change the snapshot's `broker` */
	relmq__policy_facts facts;
	bool was_silent; /* reading the policies has used up its time, so the checks get no more */
	void (*step)(struct relmq__policy_job *job);
	pthread_t thread;
	bool has_thread;
} relmq__policy_job;

/** Each of these two starts a step, which relmq__inspect_policies_await() must end. The first reads the policies, and
 *  the second checks the queues that do not rest. */
void relmq__inspect_policies_read(relmq__policy_job *job);
void relmq__inspect_policies_check(relmq__policy_job *job);
void relmq__inspect_policies_await(relmq__policy_job *job);

/** Counts the configured queues and their ladders, and reads the policies. */
void relmq__inspect_broker(relmq__snapshot *s, relmq__policy_job *policies);
/** Without a broker, call after relmq__inspect_database(), in place of the parts that ask the broker. */
void relmq__inspect_without_broker(relmq__snapshot *s);
/** After the database's part and the counts of the work queues. No request starts after `deadline_ms`. */
void relmq__inspect_queue_homes(relmq__snapshot *s, relmq__conn *c, int64_t deadline_ms);
/** After relmq__inspect_queue_homes(). Asks the management API for the consumers. */
void relmq__inspect_strangers(relmq__snapshot *s);
/** Call after relmq__inspect_database(), because only relmq_layout says which partitions there are. False: out of
 *  memory. */
bool relmq__inspect_partitions(relmq__snapshot *s);
/** Call when all queues are counted. Decides which of them rest, and gives those the results that `before` has. With
 *  NULL, none rests. */
void relmq__turns_choose(relmq__snapshot *s, const relmq__snapshot *before);
/** Call after relmq__inspect_partitions(). Counts the queues that only the database names. Then makes the costly
 *  checks: of strangers, leaders, arguments and policies. */
void relmq__inspect_further(relmq__snapshot *s, const relmq__snapshot *before, relmq__policy_job *policies);
/** Call last, with and without a broker. False: out of memory. */
bool relmq__inspect_bindings(relmq__snapshot *s);
/** Call after the database's and the broker's part. False: out of memory. */
bool relmq__inspect_routes(relmq__snapshot *s);

/** Whether inspections repeat declarations of one kind, to compare what exists. Outlives an inspection. */
typedef struct relmq__declaring {
	_Atomic int64_t paused_until_ms;
} relmq__declaring;

/** The management API shows the same without a declaration. */
static inline bool relmq__may_declare(const relmq__declaring *d, const relmq__snapshot *s)
{
	return s->settings->rabbitmq.management_url[0] == '\0' && relmq__now_ms() >= d->paused_until_ms;
}

/** For a refusal that will come again, because the broker logs each. */
static inline void relmq__declaring_pause(relmq__declaring *d)
{
	enum { PAUSE_MS = 600000 };
	d->paused_until_ms = relmq__now_ms() + PAUSE_MS;
}

/** Marks the part as known, or as not known for the reason in `err`. Returns part->known. */
static inline bool relmq__known_set(relmq__known *part, relmq_code code, const relmq__error *err)
{
	part->known = code == RELMQ_OK;
	(void) relmq__fit_text(part->why, sizeof(part->why), "%s", part->known ? "" : err->text);
	return part->known;
}

static inline void relmq__field_name(relmq__name *to, MYSQL_RES *res, MYSQL_ROW row, int column)
{
	size_t len = mysql_fetch_lengths(res)[column];
	*to = (relmq__name){ .len = len < sizeof(to->text) ? len : sizeof(to->text) - 1 };
	if (row[column] != NULL)
		memcpy(to->text, row[column], to->len);
}

/** login.c: for a login that a server has refused. `of_password`: the password may be the cause. */
relmq__seen_login relmq__inspect_refusal(bool of_password, const char *password_file, const char *credential);

#endif
