/* publisher/scan/schedule.c - computes the pause and the size of the next scan from the scans before. */
#include "publisher/scan/schedule.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/minmax.h"

enum {
	SCAN_ROWS = 500, /* rows that a cheap scan hands out at most */
	POLL_MIN_MS = 1, /* the least pause after a scan that found nothing */
	GATHER_MS = 2,   /* the least pause after under half of the wanted rows: each scan has a fixed cost */
	IDLE_PART = 8,   /* the pause grows by 1/8 of the time since a scan last found rows */
	CHEAP_US = 1000, /* this much of a scan's time does not lengthen the pause */
	/* the pause is at least this multiple of the scan's time, reduced by the share of wanted rows found */
	COST_FACTOR = 2,
	IDLE_FACTOR = 4,     /* the pause is at least this multiple of the time of a scan that found nothing */
	BUSY_FACTOR = 30,    /* while the wire thread has enough rows, scans wait this multiple of a query's time */
	BUSY_MAX_MS = 200,   /* the limit of the wait by BUSY_FACTOR */
	PAUSE_MAX_MS = 2000, /* the longest pause that a costly scan can cause */
	SLEEP_PART = 4,      /* with the doorbell, the relay sleeps for 1/4 of the time since the last ring */
	SLEEP_MAX_MS = 1000, /* the longest sleep with the doorbell */
	COSTLY_US = 5000     /* a scan that takes longer fills all free room */
};

/* A scan reads past all rows in flight, so few large scans are cheaper than many small scans. Half a window keeps the
 * broker as busy as a full window, and the wire thread should still have that much when the scan ends. While rows wait
 * for their keys, the threshold is half of what was in flight or read ahead after the last scan. */
static bool runs_low(const relmq__schedule *t, const relmq__scan *scan, size_t with_wire)
{
	size_t full = scan->window;
	size_t have = with_wire;
	if (scan->waiting != 0) {
		full = t->after_scan;
		have += scan->followers.expected;
	}
	return have <= full - full / 2 + t->came_back + scan->slow;
}

/* A wire thread that has enough still gets new rows now and then, because some of its rows may get no answer. */
bool relmq__schedule_wants_scan(const relmq__schedule *t, const relmq__scan *scan, size_t with_wire, int64_t now_ms)
{
	bool busy = with_wire > relmq__scan_enough(scan);
	if (runs_low(t, scan, with_wire) && !(busy && scan->followers.expected > scan->window / 2))
		return true;
	int64_t longer_ms = busy ? relmq__min(scan->query_us * BUSY_FACTOR / 1000, BUSY_MAX_MS) : 0;
	return now_ms - t->scanned_ms >= t->poll_max_ms + longer_ms;
}

size_t relmq__schedule_rows(const relmq__scan *scan, size_t room)
{
	return room < SCAN_ROWS || scan->query_us > COSTLY_US ? room : SCAN_ROWS;
}

void relmq__schedule_scanned(
    relmq__schedule *t, const relmq__scan *scan, size_t with_wire, size_t came_back, int64_t now_ms)
{
	t->scanned_ms = now_ms;
	t->after_scan = with_wire + scan->followers.expected;
	t->came_back = came_back;
}

/* Even with the doorbell the sleep is bounded: a row can become visible seconds after its ring, and a writer can keep
 * its rows out of the binary log. */
int64_t relmq__schedule_sleep_ms(const relmq__schedule *t, unsigned ring, int64_t now_ms)
{
	int64_t idle_ms = ring != 0 ? 0 : now_ms - t->active_ms;
	if (idle_ms < RELMQ_FAIL_NUMBER("publisher.idle_ms", SLEEP_MAX_MS * SLEEP_PART))
		return idle_ms / SLEEP_PART;
	return RELMQ_FAIL_NUMBER("publisher.sleep_ms", SLEEP_MAX_MS);
}

/* After a scan that found many rows, the next scan starts at once. Otherwise a growing pause follows, in which
 * outcomes free enough keys to make a scan worth its cost. One slow scan tells of a stalled server or process, not of
 * the table, so the cheaper of the last two counts. */
void relmq__schedule_pause(
    relmq__schedule *t, int64_t took_us, size_t moved, size_t want, unsigned ring, int64_t sleep_ms)
{
	int64_t cost_us = relmq__min(took_us, t->took_us);
	t->took_us = took_us;
	cost_us = cost_us > CHEAP_US ? cost_us - CHEAP_US : 0;
	int64_t cost_ms = cost_us * IDLE_FACTOR / 1000;
	if (moved > 0 && moved <= want)
		cost_ms = cost_us * COST_FACTOR * (int64_t) (want - moved) / (int64_t) want / 1000;
	cost_ms = relmq__min(cost_ms, PAUSE_MAX_MS);

	if (moved > 0 || ring >= RELMQ__RING_INSERT)
		t->found_ms = t->scanned_ms;
	int64_t pause_ms = relmq__min(POLL_MIN_MS + (t->scanned_ms - t->found_ms) / IDLE_PART, t->poll_max_ms);

	if (sleep_ms == 0)
		t->active_ms = t->scanned_ms;
	if (moved > 0 && ring == moved * RELMQ__RING_INSERT) /* a row for each ring: more scans would find nothing */
		sleep_ms = t->poll_max_ms;

	if (moved >= want / 2) { /* a backlog is scanned without a pause */
		t->insert_ms = t->maybe_ms = t->silent_ms = t->scanned_ms;
		return;
	}

	t->insert_ms = t->scanned_ms + relmq__max(moved > 0 ? GATHER_MS : POLL_MIN_MS, cost_ms);
	t->maybe_ms = relmq__max(t->insert_ms, t->scanned_ms + pause_ms);
	t->silent_ms = relmq__max(t->maybe_ms, t->scanned_ms + sleep_ms);
}

int64_t relmq__schedule_due_ms(const relmq__schedule *t, unsigned ring)
{
	if (ring >= RELMQ__RING_INSERT)
		return t->insert_ms;
	return ring != 0 ? t->maybe_ms : t->silent_ms;
}
