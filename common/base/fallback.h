/* base/fallback.h - what this process does in another way than it should, because something has failed or is missing.
 * The reports of relays, consumers and `relmq serve` carry the list, so `relmq status` shows a fallback while it lasts.
 * docs/TROUBLESHOOTING.md says when each kind is tried again, and how it ends. For any thread. */
#ifndef RELMQ_BASE_FALLBACK_H
#define RELMQ_BASE_FALLBACK_H

#include <stddef.h>
#include <stdint.h>

/* A kind that can harm a message, or the next start, is a problem; status only lists the others. A kind that is noted
 * at each use is shown until two minutes after the last one, because its cause may have gone without anybody looking.
 *
 *    constant              name                    a problem  noted at each use */
#define RELMQ__FALLBACK_LIST(X)                                      \
	X(FORMER_PASSWORD, "former-password", true, true)            \
	X(UNUSABLE_FILE, "unusable-file", true, true)                \
	X(FORMER_CONFIGURATION, "former-configuration", true, false) \
	X(MISSING_RIGHT, "missing-right", true, true)                \
	X(UNGUARDED_QUEUE, "unguarded-queue", true, false)           \
	X(LADDER_ARGUMENTS, "ladder-arguments", true, false)         \
	X(UNORDERED_QUEUE, "unordered-queue", false, false)          \
	X(BODIES_IN_MEMORY, "bodies-in-memory", true, true)          \
	X(RETRIES_IN_MEMORY, "retries-in-memory", true, true)        \
	X(UNRECORDED_FAILURES, "unrecorded-failures", false, true)   \
	X(REFUSED_SERVER, "refused-server", true, false)             \
	X(REFUSED_FEATURE, "refused-feature", false, false)

#define RELMQ__AS_FALLBACK(constant, name, is_problem, is_noted_at_use) RELMQ__FALLBACK_##constant,
typedef enum relmq__fallback_kind {
	RELMQ__FALLBACK_LIST(RELMQ__AS_FALLBACK) RELMQ__FALLBACK_KINDS
} relmq__fallback_kind;

enum { RELMQ__FALLBACK_NAME_SIZE = 24, RELMQ__FALLBACK_TEXT_SIZE = 320 };

typedef struct relmq__fallback { /* the fallbacks of one kind */
	char name[RELMQ__FALLBACK_NAME_SIZE];
	char text[RELMQ__FALLBACK_TEXT_SIZE]; /* of the oldest */
	int64_t count;
	bool is_problem;
} relmq__fallback;

typedef struct relmq__fallbacks {
	relmq__fallback items[RELMQ__FALLBACK_KINDS];
	size_t count;
} relmq__fallbacks;

/** Notes that a fallback begins or goes on. `key` tells it from others of its kind, such as a file's path. The text
 *  says what the process does, why, and what a person should do; it must quote no secret and no message. True: it
 *  begins. */
bool relmq__fallback_note(relmq__fallback_kind kind, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/** Call whenever the preferred way has worked. Takes no lock while the process has no fallback of this kind. */
void relmq__fallback_end(relmq__fallback_kind kind, const char *key);
/** The time since the fallback began, including times without a use; 0: there is none. */
int64_t relmq__fallback_lasted_ms(relmq__fallback_kind kind, const char *key);
/** Sets every byte of `out`, so that equal lists have equal checksums. */
void relmq__fallbacks_read(relmq__fallbacks *out);

#endif
