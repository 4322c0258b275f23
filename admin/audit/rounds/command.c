/* admin/audit/rounds/command.c - `relmq audit`: runs rounds until all that was sent before its start is judged. */
#include <poll.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/rounds/parts.h"
#include "admin/health/rules/findings.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "program/program.h"

enum { ROUND_MS = 5000 };

static bool is_judged(const relmq__snapshot *s, int64_t until_us)
{
	const relmq__seen_queue *q;
	for (size_t at = 0; (q = relmq__next_audited(s, &at)) != NULL;)
		if (q->audit.until_us < until_us)
			return false;
	return true;
}

/* Returns whether no message is missing or unjudged. */
static bool print_queues(const relmq__snapshot *s, int64_t until_us, const relmq__round *last)
{
	const relmq__seen_queue *q;
	size_t count = 0;
	bool whole = true;

	for (size_t at = 0; (q = relmq__next_audited(s, &at)) != NULL;) {
		const relmq__audit_text said = relmq__audit_say(s, q);
		relmq__cell_print_whole(stdout, q->name, strlen(q->name));
		(void) printf("%s%s: ", q->audit.service[0] != '\0' ? " at service " : "", q->audit.service);
		relmq__cell_print_whole(stdout, said.text, strlen(said.text));

		bool is_late = q->audit.until_us < until_us;
		if (is_late && q->audit.until_us != 0 && q->audit.missing == 0 && q->audit.part.known)
			(void) printf("; later messages are not judged yet%s run `relmq audit` again",
			    last->skipped ? ", and another process is auditing: check `relmq serve`, and" : ":");

		(void) printf("\n");
		whole = whole && !is_late && q->audit.missing == 0 && q->audit.unjudged == 0;
		count++;
	}

	if (count == 0)
		(void) printf("no queue is consumed with this database, so nothing is audited\n");
	return whole && count > 0;
}

/* A service that has failed once is not asked again, so that its time-out passes only once. */
static relmq_code run_rounds(
    const relmq__snapshot *s, relmq__service_answer *services, relmq__round *round, relmq__error *err)
{
	relmq_code code = relmq__audit_round(s, round, err);
	for (relmq__service_answer *a = services; code == RELMQ_OK && a < services + s->settings->service_count; a++) {
		relmq__round its = { ROUND_MS, .service = a };
		code = relmq__audit_round(s, &its, err);
		round->behind = round->behind || its.behind;
	}
	return code;
}

/* Returns whether all have answered, and frees the answers. */
static bool print_services(relmq__service_answer *all, size_t count)
{
	bool answered = true;
	for (relmq__service_answer *a = all; a < all + count; json_decref(a++->json)) {
		if (a->why[0] != '\0')
			(void) printf("not known: service %s %s\n", a->service->name, a->why);
		answered = answered && a->why[0] == '\0';
	}
	return answered;
}

/* A missing message is named after the lag, the grace, and two reports of each consumer. The command waits a little
 * longer than that, counted from when the rounds have caught up. Its last round begins after that time, however slow
 * the rounds are. */
int relmq__admin_audit(const relmq__settings *s, const relmq__args *a)
{
	(void) a;
	if (!s->audit)
		return relmq__program_misuse("audit: set \"audit\": true in the configuration, and run `relmq setup`");

	relmq__error err = {};
	relmq__round round = { .budget_ms = ROUND_MS };
	relmq__service_answer services[RELMQ__SERVICES_MAX];
	relmq__services_ask_all(services, s, RELMQ__ASK_STATUS, NULL);

	int64_t wait_ms = (2 * RELMQ__AUDIT_LAG_US + RELMQ__AUDIT_GRACE_US(s)) / 1000 +
	    2 * s->consumer.report_interval_ms + 2000 + (s->service_count > 0 ? 2 * s->serve.cache_ms : 0);
	int64_t end_ms = INT64_MAX;
	relmq__snapshot *now = relmq__snapshot_take(s, RELMQ__COUNT_NOTHING, NULL);
	int64_t began_us = now != NULL ? now->clock_us : 0;
	bool ends = false;

	while (now != NULL && !ends) {
		if (run_rounds(now, services, &round, &err) != RELMQ_OK)
			break;

		bool was_last = !round.behind && now->began_ms >= end_ms;
		relmq__snapshot_free(now);
		if (round.behind || end_ms == INT64_MAX)
			end_ms = relmq__now_ms() + wait_ms;

		if (!round.behind)
			(void) poll(NULL, 0, (int) (RELMQ__AUDIT_LAG_US / 5000));
		now = relmq__snapshot_take(s, RELMQ__COUNT_NOTHING, NULL);
		ends = now != NULL && now->tables.known && (is_judged(now, began_us) || was_last);
	}

	int status;
	if (ends)
		status = print_queues(now, began_us, &round) ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED;
	else
		status = relmq__program_fail("audit: %s", now != NULL ? err.text : "out of memory");

	relmq__snapshot_free(now);
	return print_services(services, s->service_count) ? status : RELMQ__EXIT_FAILED;
}
