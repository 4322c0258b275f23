/* admin/show/serve/guesses.c - each wrong password counts for some seconds, and a source may have only so many at a
 * time. */
#include "admin/show/serve/guesses.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"

enum { COST_MS = 5000, FREE_TRIES = 10, KEPT_MS = 24 * 3600 * 1000 };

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

bool relmq__guesses_admit(relmq__guesses *all, const char *source, bool right, int64_t now_ms)
{
	(void) pthread_mutex_lock(&all->lock);
	relmq__guesser *g = slot_of(all, source, now_ms);
	if (g->forgotten_at_ms <= now_ms) {
		g->forgotten_at_ms = now_ms;
		g->logged = false;
	}

	bool admitted = g->forgotten_at_ms - now_ms <= (FREE_TRIES - 1) * COST_MS;
	bool news = !admitted && !g->logged;
	g->logged = g->logged || news;
	if (admitted && right)
		g->kept_ms = now_ms + KEPT_MS;
	else if (admitted)
		g->forgotten_at_ms += COST_MS;

	(void) pthread_mutex_unlock(&all->lock);

	if (news)
		LOG_WARN("serve", "%s sends wrong %s, and now gets one try in %d s", source,
		    all->of_secrets ? "secrets" : "passwords", COST_MS / 1000);
	return admitted;
}
