/* base/fallback.c - keeps the process's fallbacks, in a list for each kind. The configuration bounds their number,
 * because a key names one of its files, queues or accounts, or a place in the code. */
#include "base/fallback.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/hash.h"

enum { SHOWN_MS = 120000 }; /* twice the longest time after which any fallback is tried again */

typedef struct entry {
	struct entry *next;
	uint64_t key; /* its hash */
	int64_t began_ms, noted_ms;
	char text[RELMQ__FALLBACK_TEXT_SIZE];
} entry;

#define AS_KIND(constant, name, is_problem, is_noted_at_use) { name, is_problem, is_noted_at_use },
static const struct {
	const char *name;
	bool is_problem, is_noted_at_use;
} kinds[] = { RELMQ__FALLBACK_LIST(AS_KIND) };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards `lists`, and each change of `counts` */
static entry *lists[RELMQ__FALLBACK_KINDS];              /* the oldest first */
static _Atomic size_t counts[RELMQ__FALLBACK_KINDS];

static uint64_t hash_of(const char *key)
{
	return relmq__hash(key, strlen(key));
}

/* Returns the link that points to the entry, or the list's last link. */
static entry **find(relmq__fallback_kind kind, const char *key)
{
	uint64_t hash = hash_of(key);
	entry **link = &lists[kind];
	while (*link != NULL && (*link)->key != hash)
		link = &(*link)->next;
	return link;
}

bool relmq__fallback_note(relmq__fallback_kind kind, const char *key, const char *format, ...)
{
	entry noted = { .key = hash_of(key), .began_ms = relmq__now_ms(), .noted_ms = relmq__now_ms() };
	va_list arguments;
	va_start(arguments, format);
	(void) relmq__fit_vtext(noted.text, sizeof(noted.text), format, arguments);
	va_end(arguments);

	(void) pthread_mutex_lock(&lock);
	entry **link = find(kind, key);
	bool begins = *link == NULL;
	if (begins) {
		*link = malloc(sizeof(**link)); /* without memory, only the caller's log tells */
		counts[kind] += *link != NULL;
	} else {
		noted.next = (*link)->next;
		noted.began_ms = (*link)->began_ms;
	}
	if (*link != NULL)
		**link = noted;
	(void) pthread_mutex_unlock(&lock);

	return begins;
}

void relmq__fallback_end(relmq__fallback_kind kind, const char *key)
{
	if (counts[kind] == 0)
		return;

	(void) pthread_mutex_lock(&lock);
	entry **link = find(kind, key), *ended = *link;
	if (ended != NULL) {
		*link = ended->next;
		counts[kind]--;
	}
	(void) pthread_mutex_unlock(&lock);

	free(ended);
}

int64_t relmq__fallback_lasted_ms(relmq__fallback_kind kind, const char *key)
{
	if (counts[kind] == 0)
		return 0;

	(void) pthread_mutex_lock(&lock);
	const entry *found = *find(kind, key);
	int64_t lasted_ms = found != NULL ? relmq__now_ms() - found->began_ms : 0;
	(void) pthread_mutex_unlock(&lock);
	return lasted_ms;
}

static void read_kind(relmq__fallback_kind kind, relmq__fallback *out)
{
	int64_t shown_ms = RELMQ_FAIL_NUMBER("fallback.shown_ms", SHOWN_MS);

	for (const entry *e = lists[kind]; e != NULL; e = e->next) {
		if (kinds[kind].is_noted_at_use && relmq__now_ms() - e->noted_ms >= shown_ms)
			continue;

		out->count++;
		if (out->count > 1)
			continue;
		(void) snprintf(out->name, sizeof(out->name), "%s", kinds[kind].name);
		memcpy(out->text, e->text, sizeof(out->text));
		out->is_problem = kinds[kind].is_problem;
	}
}

void relmq__fallbacks_read(relmq__fallbacks *out)
{
	memset(out, 0, sizeof(*out));

	(void) pthread_mutex_lock(&lock);
	for (int kind = 0; kind < RELMQ__FALLBACK_KINDS; kind++) {
		read_kind((relmq__fallback_kind) kind, &out->items[out->count]);
		if (out->items[out->count].count > 0)
			out->count++;
	}
	(void) pthread_mutex_unlock(&lock);
}
