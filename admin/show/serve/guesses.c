/* admin/show/serve/guesses.c - each wrong password counts for some seconds, and a source may have only so many at a
 * time. */
#include "admin/show/serve/guesses.h"

#include <stdio.h>
#include <string.h>

enum { COST_MS = 5000, FREE_TRIES = 10, KEPT_MS = 24 * 3600 * 1000 };

/* A client can have many addresses, or forge them behind a proxy that passes its X-Forwarded-For on. So the addresses
 * that have never logged in also have a limit together. */
enum { STRANGERS_COST_MS = 1000, STRANGERS_FREE_TRIES = 50 };

void relmq__guesses_init(relmq__guesses *all, const char *noun)
{
	all->noun = noun;
	(void) pthread_mutex_init(&all->lock, NULL);
	relmq__repeats_init(&all->log, RELMQ_LOG_WARN, "serve");
}

/* Finds the source's slot, or gives it a free one. When none is free, all further sources share one slot: a client with
 * many addresses gains no more tries, and evicts nobody. */
static relmq__guesser *slot_of(relmq__guesses *all, const char *source, int64_t now_ms)
{
	relmq__guesser *unused = NULL;
	for (relmq__guesser *g = all->slots; g < all->slots + RELMQ__GUESSERS_MAX; g++) {
		if (strcmp(g->source, source) == 0)
			return g;
		if (g->forgotten_at_ms <= now_ms && g->kept_ms <= now_ms)
			unused = g;
	}

	if (unused == NULL)
		return &all->others;
	(void) snprintf(unused->source, sizeof(unused->source), "%s", source);
	return unused;
}

/* To repeat a wrong password is no new guess. So a client that polls with an outdated one uses up no tries, and does
 * not lock out the other clients at its address. */
static bool is_new_guess(relmq__guesser *g, uint64_t digest)
{
	for (size_t i = 0; digest != 0 && i < RELMQ__KNOWN_GUESSES; i++)
		if (g->wrong[i] == digest)
			return false;

	memmove(g->wrong + 1, g->wrong, sizeof(g->wrong) - sizeof(g->wrong[0]));
	g->wrong[0] = digest;
	return true;
}

bool relmq__guesses_admit(relmq__guesses *all, const relmq__guess *guess, int64_t now_ms)
{
	(void) pthread_mutex_lock(&all->lock);
	relmq__guesser *g = slot_of(all, guess->source, now_ms);
	if (g->forgotten_at_ms < now_ms)
		g->forgotten_at_ms = now_ms;

	if (all->strangers_forgotten_at_ms < now_ms)
		all->strangers_forgotten_at_ms = now_ms;

	bool is_stranger = !guess->has_cookie && (g->kept_ms <= now_ms || g == &all->others);
	bool admitted = g->forgotten_at_ms - now_ms <= (FREE_TRIES - 1) * COST_MS;
	if (is_stranger && all->strangers_forgotten_at_ms - now_ms > (STRANGERS_FREE_TRIES - 1) * STRANGERS_COST_MS)
		admitted = false;

	if (admitted && guess->right) {
		g->kept_ms = now_ms + KEPT_MS;
	} else if (admitted && is_new_guess(g, guess->digest)) {
		g->forgotten_at_ms += COST_MS;
		all->strangers_forgotten_at_ms += is_stranger ? STRANGERS_COST_MS : 0;
	}
	(void) pthread_mutex_unlock(&all->lock);

	if (!admitted)
		relmq__repeats_log(&all->log, "%s must wait %d s, since too many wrong %ss have come", guess->source,
		    COST_MS / 1000, all->noun);
	else if (!guess->right)
		relmq__repeats_log(&all->log, "%s has sent a wrong %s", guess->source, all->noun);
	return admitted;
}
