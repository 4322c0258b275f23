/* admin/show/serve/guesses.h - limits how fast each address may try passwords.
 *
 * A delayed refusal would slow nobody who does not wait for it, and would hold a thread. So an address that has used up
 * its tries is refused at once, and its password is not looked at. Any thread may call these functions. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_GUESSES_H
#define RELMQ_ADMIN_SHOW_SERVE_GUESSES_H

#include <pthread.h>
#include <stdint.h>

enum { RELMQ__GUESSERS_MAX = 256, RELMQ__SOURCE_SIZE = 64 };

typedef struct relmq__guesser {
	char source[RELMQ__SOURCE_SIZE];
	int64_t forgotten_at_ms; /* when the source's wrong passwords no longer count */
	int64_t kept_ms;         /* the source keeps its slot until then, because it knew the password */
	bool logged;
} relmq__guesser;

typedef struct relmq__guesses {
	pthread_mutex_t lock;
	relmq__guesser slots[RELMQ__GUESSERS_MAX], others; /* `others`: all sources that found no slot */
	bool of_secrets;                                   /* counts the secrets of services, and not passwords */
} relmq__guesses;

/** Counts one try. False: the source must wait, and must not learn whether its password was `right`. */
bool relmq__guesses_admit(relmq__guesses *all, const char *source, bool right, int64_t now_ms);

#endif
