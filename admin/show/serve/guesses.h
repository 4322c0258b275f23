/* admin/show/serve/guesses.h - limits how fast each address may try passwords, and logs the wrong ones.
 *
 * A delayed refusal would slow nobody who does not wait for it, and would hold a thread. So an address that has used up
 * its tries is refused at once, and its password is not looked at. Any thread may call relmq__guesses_admit(). */
#ifndef RELMQ_ADMIN_SHOW_SERVE_GUESSES_H
#define RELMQ_ADMIN_SHOW_SERVE_GUESSES_H

#include <pthread.h>
#include <stdint.h>

#include "base/repeats.h"

enum { RELMQ__GUESSERS_MAX = 256, RELMQ__SOURCE_SIZE = 64, RELMQ__KNOWN_GUESSES = 4 };

typedef struct relmq__guess {
	char source[RELMQ__SOURCE_SIZE];
	bool right;
	bool has_cookie; /* of an earlier login */
	uint64_t digest; /* of what was sent; the client must be unable to compute it */
} relmq__guess;

typedef struct relmq__guesser {
	char source[RELMQ__SOURCE_SIZE];
	int64_t forgotten_at_ms;              /* when the source's wrong passwords no longer count */
	int64_t kept_ms;                      /* the source keeps its slot until then, because it knew the password */
	uint64_t wrong[RELMQ__KNOWN_GUESSES]; /* the digests of its last wrong passwords, the newest first */
} relmq__guesser;

typedef struct relmq__guesses {
	const char *noun; /* "password" or "secret" */
	pthread_mutex_t lock;
	relmq__guesser slots[RELMQ__GUESSERS_MAX], others; /* `others`: all sources that found no slot */
	int64_t strangers_forgotten_at_ms;                 /* as forgotten_at_ms, for all that never logged in */
	relmq__repeats log;                                /* one line a minute, however many sources guess */
} relmq__guesses;

/** `all` starts as zero. `noun` is borrowed. */
void relmq__guesses_init(relmq__guesses *all, const char *noun);
/** Counts one try. False: the source must wait, and must not learn whether its password was right. */
bool relmq__guesses_admit(relmq__guesses *all, const relmq__guess *guess, int64_t now_ms);

#endif
