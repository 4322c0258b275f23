/* dlx/commands/select.c - matches messages against the filters, walks queue after queue, and reports what was not
 * found. */
#include "dlx/commands/select.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "db/literal.h"
#include "dlx/operate/unlimited.h"
#include "dlx/parking/resend.h"
#include "program/program.h"
#include "records/actions/action_table.h"
#include "records/message/pattern.h"
#include "records/queues/ladder_names.h"

void relmq__selector_wrong_queue(const relmq__settings *settings, const char *queue, char why[RELMQ__SELECT_WHY_SIZE])
{
	const relmq__dlx_settings *d = &settings->dlx;
	const size_t size = RELMQ__SELECT_WHY_SIZE, tail = sizeof(",  and 256 more");
	size_t i = 0;
	size_t n = relmq__fit_text(why, size / 2, "queue %s is not configured; known: ", queue);
	for (; i < d->queue_count && n + strlen(d->queues[i].queue) + tail < size; i++)
		n += (size_t) snprintf(why + n, size - n, "%s%s", i > 0 ? ", " : "", d->queues[i].queue);

	if (i < d->queue_count)
		(void) snprintf(why + n, size - n, " and %zu more", d->queue_count - i);
}

int relmq__selector_check_queue(const relmq__settings *settings, const char *queue)
{
	if (settings->dlx.queue_count == 0)
		return relmq__program_fail(
		    "no queue is configured: name the file that does with --config or RELMQ_CONFIG");
	if (queue == NULL || relmq__settings_dlx(settings, queue) != NULL)
		return RELMQ__EXIT_OK;

	char why[RELMQ__SELECT_WHY_SIZE];
	relmq__selector_wrong_queue(settings, queue, why);
	return relmq__program_fail("%s", why);
}

void relmq__selector_all(relmq__selector *s, const relmq__settings *settings, relmq__selector_use use)
{
	bool broker = settings->broker != RELMQ__BROKER_NONE;
	*s = (relmq__selector){ .rows = { settings, .hurried = broker && use == RELMQ__FOR_PEOPLE },
		.use = use,
		.from_queue = broker,
		.from_table = true };
}

static int take_from(relmq__selector *s, const char *from)
{
	s->offers_from = from == NULL && s->from_queue;
	if (from == NULL)
		return RELMQ__EXIT_OK;
	if (!s->from_queue && strcmp(from, "queue") == 0)
		return relmq__program_misuse("--from queue needs a broker, but broker is \"none\"");

	s->from_queue = s->from_queue && strcmp(from, "table") != 0;
	s->from_table = strcmp(from, "queue") != 0;
	s->rows.hurried = !s->from_table;
	return RELMQ__EXIT_OK;
}

int relmq__selector_init(
    relmq__selector *s, const relmq__settings *settings, const relmq__args *a, relmq__selector_use use)
{
	if (a->operand_count > RELMQ__SELECT_IDS_MAX)
		return relmq__program_misuse("more than %d ids", RELMQ__SELECT_IDS_MAX);

	relmq__selector_all(s, settings, use);
	s->queue = relmq__args_text(a, "--queue");
	s->key = relmq__args_text(a, "--key");
	s->type = relmq__args_text(a, "--type");
	s->reason = relmq__args_text(a, "--reason");
	s->older_ms = relmq__args_number(a, "--older", 0);
	s->newer_ms = relmq__args_number(a, "--newer", 0);
	s->attempts = relmq__args_number(a, "--attempts", 0);
	s->limit = (uint64_t) relmq__args_number(a, "--limit", 0);
	s->ids = s->rows.ids = a->operands;
	s->id_count = (int) a->operand_count;
	s->rows.id_count = a->operand_count;

	if (s->reason != NULL && s->reason[0] == '\0')
		return relmq__program_misuse("--reason takes a text: an empty one would select every message");

	const char *group = relmq__args_text(a, "--group");
	if (group != NULL && strlen(group) == RELMQ__GROUP_DIGITS &&
	    strspn(group, "0123456789abcdef") == RELMQ__GROUP_DIGITS)
		s->group = strtoull(group, NULL, 16);
	if (group != NULL && s->group == 0)
		return relmq__program_misuse(
		    "--group takes a value of the column GROUP of `relmq parked list --by reason`");

	int status = take_from(s, relmq__args_text(a, "--from"));
	return status == RELMQ__EXIT_OK ? relmq__selector_check_queue(settings, s->queue) : status;
}

/* --- messages ------------------------------------------------------------------------------- */

bool relmq__selector_is_empty(const relmq__selector *s)
{
	return s->key == NULL && s->type == NULL && s->reason == NULL && s->group == 0 && s->older_ms == 0 &&
	    s->newer_ms == 0 && s->attempts == 0 && s->limit == 0 && s->id_count == 0;
}

static bool is_named(relmq__selector *s, const char *id)
{
	bool named = s->id_count == 0;
	for (int i = 0; i < s->id_count; i++)
		if (strcmp(id, s->ids[i]) == 0)
			named = s->found[i] = true;
	return named;
}

static bool fits_age(const relmq__selector *s, int64_t age_s)
{
	return (s->older_ms == 0 || age_s * 1000 > s->older_ms) && (s->newer_ms == 0 || age_s * 1000 < s->newer_ms);
}

static bool fits_name(const char *wanted, const char *name, size_t len)
{
	return wanted == NULL || (strlen(wanted) == len && memcmp(wanted, name, len) == 0);
}

/* The consumer writes the key that key_from finds into a header. A message that the broker has parked lacks it. */
static bool may_have_unwritten_key(const relmq__selector *s, const relmq__parked *m)
{
	if (m->key_len > 0 || m->dead_lettered_s < 0)
		return false;

	const relmq__consumer_queue *entry = relmq__settings_consumed(s->rows.settings, m->queue);
	return entry != NULL && entry->key_from != NULL && entry->key_from[0] != '\0' &&
	    strcmp(entry->key_from, "queue") != 0;
}

bool relmq__selector_is_over(const relmq__selector *s)
{
	return s->limit > 0 && s->taken == s->limit;
}

bool relmq__selector_takes(relmq__selector *s, const relmq__parked *m)
{
	if (relmq__selector_is_over(s) || !is_named(s, m->id))
		return false;
	if (m->attempts < s->attempts || !fits_name(s->type, m->type, m->type_len))
		return false;
	if (s->group != 0 && relmq__pattern_of(m->reason).group != s->group)
		return false;

	const bool lacks[RELMQ__LACKS] = {
		[RELMQ__LACKS_TIME] = (s->older_ms > 0 || s->newer_ms > 0) && m->age_s < 0,
		[RELMQ__LACKS_KEY] = s->key != NULL && may_have_unwritten_key(s, m),
		[RELMQ__LACKS_REASON] = s->reason != NULL && m->reason[0] == '\0',
	};
	if (!lacks[RELMQ__LACKS_TIME] && !fits_age(s, m->age_s))
		return false;
	if (!lacks[RELMQ__LACKS_KEY] && !fits_name(s->key, m->key, m->key_len))
		return false;
	if (!lacks[RELMQ__LACKS_REASON] && s->reason != NULL && strstr(m->reason, s->reason) == NULL)
		return false;

	for (relmq__lack lack = RELMQ__LACKS_TIME; lack < RELMQ__LACKS; lack++) {
		if (lacks[lack]) {
			s->unjudged[lack]++;
			return false;
		}
	}

	if (s->group != 0 && s->action != NULL) {
		char *what = s->action->what;
		(void) relmq__fit_text(
		    what, sizeof(s->action->what), "%s # %s", what, relmq__pattern_of(m->reason).text);
		s->action = NULL;
	}

	s->taken++;
	return true;
}

/* --- the walk ------------------------------------------------------------------------------- */

static relmq_code count_parked(relmq__walk *w, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	uint64_t ready;
	if (*w->stop)
		return RELMQ_OK;

	relmq__ladder_parked_name(name, w->queue);
	relmq_code code = relmq__parking_count(w->settings, name, &ready, err);
	if (code != RELMQ_OK)
		return err->native == AMQP_NOT_FOUND ? RELMQ_OK : code;

	w->there += ready;
	return RELMQ_OK;
}

/* Returns the database's error, or RELMQ_OK if the command can go on without the database. */
static relmq_code database_failed(relmq__selector *s, relmq__error *err)
{
	if (!s->rows.hurried && s->offers_from && s->taken == 0)
		(void) relmq__fit_text(
		    err->text, sizeof(err->text), "%s; --from queue leaves out message_parked", err->text);
	if (!s->rows.hurried)
		return err->code;

	if (s->from_table)
		s->left_out = *err;
	s->no_database = true;
	return RELMQ_OK;
}

/* Checks that the configuration and the outbox use the same broker; `differs` gets the mismatch. With RabbitMQ in the
 * configuration, a mismatch stops only a command that sends: other commands can still save a parking queue's
 * messages. */
static relmq_code check_broker(relmq__selector *s, relmq__error *differs, relmq__error *err)
{
	const relmq__settings *settings = s->rows.settings;
	if (s->no_database || (!s->from_table && s->use != RELMQ__TO_SEND))
		return RELMQ_OK;
	if (relmq__parked_rows_open(&s->rows, err) != RELMQ_OK)
		return database_failed(s, err);

	relmq_code code = relmq__resend_check(settings, &s->rows.db, err);
	if (code != RELMQ_ECONFIG)
		return code == RELMQ_OK ? code : database_failed(s, err);

	*differs = *err;
	return settings->broker == RELMQ__BROKER_NONE || s->use == RELMQ__TO_SEND ? code : RELMQ_OK;
}

/* No walk reads the rows of a queue that the configuration does not name. */
static relmq_code count_unconfigured(relmq__selector *s, relmq__error *err)
{
	const relmq__dlx_settings *dlx = &s->rows.settings->dlx;
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf sql = {};
	if (s->queue != NULL || !s->from_table || s->no_database)
		return RELMQ_OK;

	relmq__buf_adds(&sql, "SELECT COUNT(*) FROM message_parked FORCE INDEX (replay) WHERE replayed_at IS NULL");
	for (size_t i = 0; i < dlx->queue_count; i++)
		relmq__sql_addf(&sql, " AND queue <> %s:bytes", dlx->queues[i].queue);
	if (s->key != NULL)
		relmq__sql_addf(&sql, " AND business_key = %s:bytes", s->key);
	if (s->type != NULL)
		relmq__sql_addf(&sql, " AND type = %s:bytes", s->type);
	for (int i = 0; i < s->id_count; i++)
		relmq__sql_addf(&sql, "%s%s:bytes%s", i == 0 ? " AND COALESCE(msg_id, '') IN (" : ",", s->ids[i],
		    i + 1 == s->id_count ? ")" : "");
	if (sql.failed)
		return relmq__fail_nomem(err);

	/* If the table is missing, the walk says what to do. */
	relmq_code code = relmq__db_number(&s->rows.db, 0, &s->unconfigured, err, "%s", sql.data);
	return code == RELMQ_OK || err->native == ER_NO_SUCH_TABLE ? RELMQ_OK : database_failed(s, err);
}

static relmq_code walk_rows(relmq__selector *s, relmq__walk *w, relmq__error *err)
{
	uint64_t unseen = w->there - w->seen;
	if (!s->from_table || s->no_database || *w->stop)
		return RELMQ_OK;

	relmq_code code = relmq__parked_rows_walk(&s->rows, w, err);
	if (code == RELMQ_OK || !s->rows.hurried)
		return code;

	w->there = w->seen + unseen;
	return database_failed(s, err);
}

static relmq_code read_queue(relmq__walk *w, relmq__error *err)
{
	uint64_t there = w->there;
	relmq_code code = relmq__walk_run(w, err);
	bool is_refused_at_once = code != RELMQ_OK && err->native == RELMQ__PARKING_LIMITED && w->there == there;
	if (!is_refused_at_once || !relmq__parking_is_listed_unlimited(w->settings, w->queue))
		return code;

	w->limit = RELMQ__LIMIT_IGNORE;
	code = relmq__walk_run(w, err);
	w->limit = RELMQ__LIMIT_RENEW;
	return code;
}

/* A replay with a rate may take hours, and leaves the rest of the queue to other readers, so it only waits for its
 * turn. Without the database there are no turns, and no traces either. */
static relmq_code walk_queue(relmq__selector *s, relmq__walk *w, relmq__error *err)
{
	if (!s->from_queue)
		return RELMQ_OK;
	if (w->enough)
		return count_parked(w, err);

	relmq_code code = relmq__reading_await(&s->turns.db, w->queue, err);
	if (code != RELMQ_OK)
		return code;

	if (w->rate > 0)
		relmq__reading_end(&s->turns.db, w->queue);
	code = read_queue(w, err);
	if (w->rate == 0)
		relmq__reading_end(&s->turns.db, w->queue);
	return code;
}

static bool is_selected(const relmq__selector *s, const char *queue)
{
	return s->queue == NULL || strcmp(s->queue, queue) == 0;
}

/* Walks each queue's rows in message_parked, which are older, and then its parking queue. The other queues are still
 * walked when one is missing, cannot be counted, or refuses replays. */
static relmq_code walk_all(relmq__selector *s, relmq__walk *w, relmq__error *err)
{
	const relmq__dlx_settings *dlx = &s->rows.settings->dlx;
	relmq_code first = RELMQ_OK;
	bool only_refusals = false;
	relmq__error now;

	for (size_t i = 0; i < 2 * dlx->queue_count; i++) {
		w->queue = dlx->queues[i / 2].queue;
		if (!is_selected(s, w->queue))
			continue;

		w->refusals = false;
		relmq_code code = i % 2 == 0 ? walk_rows(s, w, &now) : walk_queue(s, w, &now);
		if (code == RELMQ_OK)
			continue;

		bool goes_on = w->refusals || relmq__queue_is_away(&now) || now.native == RELMQ__PARKING_BUSY ||
		    now.native == RELMQ__PARKING_UNANSWERED;
		if (first == RELMQ_OK || !goes_on) {
			first = code;
			*err = now;
			only_refusals = w->refusals;
		}
		if (!goes_on)
			break;
	}

	w->refusals = only_refusals;
	return first;
}

relmq_code relmq__selector_walk(relmq__selector *s, relmq__walk *w, relmq__error *err)
{
	relmq__error differs = {}, now;
	w->settings = &s->rows.settings->rabbitmq;
	s->rows.damaged = 0;

	relmq_code code = check_broker(s, &differs, &now);
	if (!s->from_table)
		relmq__parked_rows_close(&s->rows);

	relmq__error unread;
	s->turns = (relmq__parked_rows){ s->rows.settings, .hurried = true };
	if (code == RELMQ_OK && s->from_queue && !s->no_database &&
	    relmq__parked_rows_open(&s->turns, &unread) != RELMQ_OK)
		relmq__parked_rows_close(&s->turns);

	if (code == RELMQ_OK)
		code = count_unconfigured(s, &now);
	if (code == RELMQ_OK)
		code = walk_all(s, w, &now);
	relmq__parked_rows_close(&s->turns);
	relmq__parked_rows_close(&s->rows);

	if (code == RELMQ_OK && s->left_out.code != RELMQ_OK) /* a failing command prints only its error */
		(void) relmq__program_fail("warning: rows of message_parked are left out: %s", s->left_out.text);
	s->left_out.code = RELMQ_OK;

	if (code == RELMQ_EBROKER && differs.code != RELMQ_OK)
		now = differs;
	else if (code == RELMQ_OK && differs.code != RELMQ_OK && !s->rows.changes)
		(void) relmq__program_fail("warning: %s", differs.text);

	if (code == RELMQ_OK)
		return RELMQ_OK;
	*err = now;
	return err->code;
}

/* --- reports -------------------------------------------------------------------------------- */

void relmq__selector_report(const relmq__walk *w, relmq__progress_line *p)
{
	char done[64] = "";
	uint64_t gone = w->replayed + w->dropped;
	if (!relmq__progress_line_is_due(p))
		return;

	if (gone > 0)
		(void) snprintf(done, sizeof(done), ", %llu %s", (unsigned long long) gone,
		    w->replayed > 0 ? "replayed" : "dropped");
	relmq__progress_line_say(p, "%llu of %llu parked message(s) seen%s", (unsigned long long) w->seen,
	    (unsigned long long) w->there, done);
}

/* Goes to stderr, also with --json, because scripts take each line of the output for a message. */
static void tell_unjudged(const relmq__selector *s)
{
	static const char *const why[RELMQ__LACKS] = {
		[RELMQ__LACKS_TIME] = "they have no timestamp for --older or --newer",
		[RELMQ__LACKS_KEY] = "the broker has parked them without the key that key_from finds",
		[RELMQ__LACKS_REASON] = "they have no reason for --reason",
	};

	(void) fflush(stdout);
	for (relmq__lack lack = RELMQ__LACKS_TIME; lack < RELMQ__LACKS; lack++)
		if (s->unjudged[lack] > 0)
			(void) relmq__program_fail(
			    "warning: %llu message(s) are left out, because %s; list them without that filter",
			    (unsigned long long) s->unjudged[lack], why[lack]);

	if (s->unconfigured > 0)
		(void) relmq__program_fail(
		    "warning: %lld row(s) of message_parked are left out, because their queue is not configured",
		    (long long) s->unconfigured);
}

/* An id counts as missing only if the walk has seen all messages. */
int relmq__selector_tell_missing(relmq__selector *s, const relmq__walk *w)
{
	int status = RELMQ__EXIT_OK;
	tell_unjudged(s);
	if (w->seen < w->there && !w->enough)
		return relmq__program_fail(
		    "%llu message(s) were not seen: another reader has taken them or holds them; run it again",
		    (unsigned long long) (w->there - w->seen));

	if (w->shared)
		(void) relmq__program_fail(
		    "warning: a parking queue has another reader; messages that it holds were not seen");
	for (int i = 0; i < s->id_count && !w->enough; i++)
		if (!s->found[i])
			status = relmq__program_fail("no parked message has id %s", s->ids[i]);

	if (s->rows.damaged > 0 && !s->rows.hurried)
		status =
		    relmq__program_fail("%llu row(s) of message_parked cannot be read: correct or delete them by SQL",
		        (unsigned long long) s->rows.damaged);

	return status;
}
