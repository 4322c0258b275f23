/* base/contact.c - keeps the newest state of each server, and puts both into words. */
#include "base/contact.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/fit.h"

enum { UNTRIED, MADE, LOST };

static atomic_int states[RELMQ__CONTACTS];
static atomic_bool reached[RELMQ__CONTACTS];
static atomic_bool needs_no_broker;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards `reasons` */
static char reasons[RELMQ__CONTACTS][320];

void relmq__contact_made(relmq__contact with)
{
	states[with] = MADE;
	reached[with] = true;
}

void relmq__contact_needs_no_broker(void)
{
	needs_no_broker = true;
}

bool relmq__contact_reached_both(void)
{
	return reached[RELMQ__WITH_DATABASE] && (reached[RELMQ__WITH_BROKER] || needs_no_broker);
}

void relmq__contact_lost(relmq__contact with, const char *why)
{
	(void) pthread_mutex_lock(&lock);
	(void) relmq__fit_text(reasons[with], sizeof(reasons[with]), "%s", why);
	(void) pthread_mutex_unlock(&lock);
	states[with] = LOST;
}

/* Reports on the database first: without the database, some daemons never try the broker. */
bool relmq__contact_describe(char *text, size_t size)
{
	static const char *const names[] = { "the database", "the broker" };
	for (int with = 0; with < (needs_no_broker ? RELMQ__WITH_BROKER : RELMQ__CONTACTS); with++) {
		int state = states[with];
		if (state == UNTRIED) {
			(void) snprintf(text, size, "connecting to %s", names[with]);
			return false;
		}
		if (state == LOST) {
			(void) pthread_mutex_lock(&lock);
			(void) relmq__fit_text(text, size, "waiting for %s: %s", names[with], reasons[with]);
			(void) pthread_mutex_unlock(&lock);
			return true;
		}
	}

	(void) relmq__fit_text(text, size, "connected to the database%s", needs_no_broker ? "" : " and the broker");
	return true;
}
