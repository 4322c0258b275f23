/* consumer/handlers/sql/unseen.c - counts the messages that lack a path, until one has it. */
#include "consumer/handlers/sql/unseen.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/nearest.h"
#include "consumer/delivery/delivery.h"

enum { LACKS_MAX = 100 }; /* messages without the path until the warning; from this count on, it is not watched */

static bool reads_path(const relmq__sql_template *t, const relmq__sql_part *beside, const char *path)
{
	size_t len = strlen(path), skip = strlen(relmq__sql_path_root(beside));
	for (const relmq__sql_part *p = t->parts; p < t->parts + t->count; p++)
		if (p->kind == RELMQ__SQL_PAYLOAD_PATH && p->in_item == beside->in_item && p->len >= skip + len &&
		    memcmp(p->text + skip, path, len) == 0 &&
		    (p->len == skip + len || strchr(":?", p->text[skip + len]) != NULL))
			return true;
	return false;
}

/* Finds a path of the body that `p` may be a typo for. A path that the statement also reads, as line1 beside line2, is
 * none. */
static bool find_like(const relmq__sql_template *t, const relmq__sql_part *p, const relmq__sql_source *s,
    char like[RELMQ__JSON_PATH_SIZE])
{
	char written[RELMQ__JSON_PATH_SIZE];
	size_t skip = strlen(relmq__sql_path_root(p));

	(void) snprintf(written, sizeof(written), "%.*s", (int) (p->len - skip), p->text + skip);
	char *cast = strstr(written, "::");
	if (cast != NULL)
		*cast = '\0';

	relmq__nearest near = { .word = written };
	if (relmq__sql_source_nearest(s, p, like) && !reads_path(t, p, like))
		relmq__nearest_offer(&near, like);
	return near.best != NULL;
}

static void watch(
    const relmq__sql_template *t, const relmq__sql_part *p, atomic_uint *lacks, const relmq__sql_source *s)
{
	enum { SEARCHED_MAX = 256 * 1024 }; /* bytes of a body: the search for a similar path parses it into memory */
	char like[RELMQ__JSON_PATH_SIZE] = "";

	if (relmq__sql_source_find(s, p).kind != RELMQ__JSON_MISSING) {
		atomic_store(lacks, LACKS_MAX);
		return;
	}
	if (t->repeats && s->index > 0) /* the count is of messages */
		return;

	unsigned count = atomic_fetch_add(lacks, 1) + 1;
	if (count == 1 && s->body.len <= SEARCHED_MAX && find_like(t, p, s, like) &&
	    atomic_exchange(lacks, LACKS_MAX) < LACKS_MAX)
		LOG_WARN("worker", "queue %s: no message has had %.*s, so it is NULL; did you mean %s%s?",
		    relmq_delivery_queue(s->d), (int) p->len, p->text, relmq__sql_path_root(p), like);
	else if (count == LACKS_MAX)
		LOG_WARN("worker",
		    "queue %s: no message has had %.*s, so it was NULL %d times; if it is a mistake, correct it, and set"
		    " \"missing\": \"reject\"",
		    relmq_delivery_queue(s->d), (int) p->len, p->text, LACKS_MAX);
}

void relmq__sql_watch_paths(relmq__sql_statement *s, size_t from, size_t to, const relmq__sql_source *source)
{
	for (size_t i = from; i < to; i++)
		if (s->text.parts[i].kind == RELMQ__SQL_PAYLOAD_PATH && !s->text.parts[i].is_optional &&
		    atomic_load(&s->lacks[i]) < LACKS_MAX)
			watch(&s->text, &s->text.parts[i], &s->lacks[i], source);
}
