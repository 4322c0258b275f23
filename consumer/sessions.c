/* consumer/sessions.c - counts the threads that ask for a session, and times their tries. */
#include "consumer/sessions.h"

enum {
	EAGER_MS = 100,      /* between two tries of a thread that has work */
	PATIENT_MS = 2000,   /* the same without work */
	RESERVED_MS = 5000,  /* after a request, threads without work leave free sessions alone */
	HANDOVER_MS = 300,   /* for the server to end a session, and for the next thread to begin one */
	IDLE_FIRST_MS = 300, /* for idle threads to see a request, before a busy one answers */
	TURN_MS = 1000       /* a busy thread keeps its session at least this long */
};

static bool is_within(int64_t then_ms, int64_t span_ms, int64_t now_ms)
{
	return then_ms != 0 && now_ms - then_ms < span_ms;
}

void relmq__sessions_ask(relmq__sessions *all, int64_t now_ms)
{
	int64_t none = 0;
	atomic_store(&all->asked_ms, now_ms);
	if (!is_within(atomic_load(&all->given_ms), HANDOVER_MS, now_ms))
		(void) atomic_compare_exchange_strong(&all->wanted_ms, &none, now_ms);
}

bool relmq__sessions_in_turns(const relmq__sessions *all, int64_t now_ms)
{
	return is_within(atomic_load(&all->given_ms), RESERVED_MS, now_ms);
}

int64_t relmq__seat_wait_ms(const relmq__seat *seat, const relmq__sessions *all, bool has_work, int64_t now_ms)
{
	if (seat->refused_ms == 0)
		return 0;
	if (!has_work && is_within(atomic_load(&all->asked_ms), RESERVED_MS, now_ms))
		return PATIENT_MS;
	int64_t wait_ms = seat->refused_ms + (has_work ? EAGER_MS : PATIENT_MS) - now_ms;
	return wait_ms > 0 ? wait_ms : 0;
}

/* A thread that still waits asks again. */
void relmq__seat_opened(relmq__seat *seat, relmq__sessions *all, int64_t now_ms)
{
	*seat = (relmq__seat){ .opened_ms = now_ms };
	atomic_store(&all->wanted_ms, 0);
	atomic_store(&all->asked_ms, 0);
}

void relmq__seat_refused(relmq__seat *seat, relmq__sessions *all, bool has_work, int64_t now_ms)
{
	seat->refused_ms = now_ms;
	if (has_work)
		relmq__sessions_ask(all, now_ms);
}

bool relmq__seat_gives_way(relmq__seat *seat, relmq__sessions *all, bool has_work, int64_t now_ms)
{
	int64_t wanted_ms = atomic_load(&all->wanted_ms);
	if (wanted_ms == 0)
		return false;
	if (has_work && (now_ms - wanted_ms < IDLE_FIRST_MS || now_ms - seat->opened_ms < TURN_MS))
		return false;
	if (!atomic_compare_exchange_strong(&all->wanted_ms, &wanted_ms, 0))
		return false;
	atomic_store(&all->given_ms, now_ms);
	seat->refused_ms = now_ms + HANDOVER_MS;
	return true;
}
