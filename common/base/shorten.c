/* base/shorten.c - takes a sentence word by word. A piece of code between backticks belongs to one word. */
#include "base/shorten.h"

#include <string.h>

#include "base/code_span.h"
#include "base/minmax.h"
#include "base/utf8.h"

enum {
	GAP_BYTES = sizeof(RELMQ__GAP) - 1,
	LEAST_ROOM = 16, /* less room holds only the start of the text */
	NAME_BYTES = 64  /* a name keeps at least so many, unless the room is very small */
};

/* A word is shown as its first `head` bytes. If these are not all, a gap and its last `tail` bytes follow. */
typedef struct word {
	const char *at;
	size_t len; /* with the blank after it; 0 at the end of the text */
	size_t head, tail;
} word;

/* A name keeps more of its end than of its start, because a path ends with the file, and a tier with its delay. */
static word word_at(const char *at, size_t name_bytes)
{
	const char *close = NULL;
	const char *code = at + (at[0] == '(');
	bool is_code = code[0] == '`' && relmq__code_span(code, &close) == code;
	is_code = is_code && memchr(code, ' ', (size_t) (close - code)) != NULL; /* or else it is a name */

	const char *end = is_code ? close : at;
	end += strcspn(end, " ");
	size_t len = (size_t) (end - at) + (*end == ' ');
	if (is_code || len <= name_bytes)
		return (word){ at, len, .head = len };

	size_t head = relmq__utf8_cut(at, len, name_bytes / 3);
	size_t tail = name_bytes - head - GAP_BYTES;
	while (tail > 0 && ((unsigned char) at[len - tail] & 0xc0) == 0x80)
		tail--;
	return (word){ at, len, head, tail };
}

static size_t shown_bytes(word w)
{
	return w.head == w.len ? w.len : w.head + GAP_BYTES + w.tail;
}

static char *put(char *to, word w)
{
	to = mempcpy(to, w.at, w.head);
	if (w.head == w.len)
		return to;

	to = mempcpy(to, RELMQ__GAP, GAP_BYTES);
	return mempcpy(to, w.at + w.len - w.tail, w.tail);
}

static size_t shown_bytes_of_text(const char *text, size_t name_bytes)
{
	size_t bytes = 0;
	for (word w = word_at(text, name_bytes); w.len > 0; w = word_at(w.at + w.len, name_bytes))
		bytes += shown_bytes(w);
	return bytes;
}

/* Puts as many of the text's first words as fit into `room` bytes. */
static char *put_words(char *to, size_t room, const char *text, size_t name_bytes)
{
	for (word w = word_at(text, name_bytes); w.len > 0; w = word_at(w.at + w.len, name_bytes)) {
		if (shown_bytes(w) > room)
			break;
		room -= shown_bytes(w);
		to = put(to, w);
	}
	return to;
}

/* In a text that was shortened before, the advice follows the gap. */
static bool ends_clause(word w)
{
	bool is_gap = strncmp(w.at, RELMQ__GAP " ", GAP_BYTES + 1) == 0;
	return is_gap || (w.len >= 2 && strchr(":;?", w.at[w.len - 2]) != NULL);
}

/* The start of as many of the text's last clauses as fit into `room` bytes. It is "" if not even the last one fits. */
static const char *last_clauses(const char *text, size_t room, size_t name_bytes)
{
	size_t rest = shown_bytes_of_text(text, name_bytes);
	for (word w = word_at(text, name_bytes); w.len > 0; w = word_at(w.at + w.len, name_bytes)) {
		rest -= shown_bytes(w);
		if (ends_clause(w) && rest <= room)
			return w.at + w.len;
	}
	return "";
}

/* The most bytes that each name may keep so that the text fits into `room`; the least, if it never fits. */
static size_t room_for_names(const char *text, size_t room)
{
	size_t least = relmq__min(room / 2, NAME_BYTES);
	size_t most = room;

	while (least < most) {
		size_t middle = most - (most - least) / 2;
		if (shown_bytes_of_text(text, middle) <= room)
			least = middle;
		else
			most = middle - 1;
	}
	return least;
}

void relmq__shorten(char *to, size_t size, const char *text)
{
	if (size == 0)
		return;

	size_t room = size - 1;
	if (room < LEAST_ROOM) {
		*(char *) mempcpy(to, text, relmq__utf8_cut(text, strlen(text), room)) = '\0';
		return;
	}

	size_t name_bytes = room_for_names(text, room);
	if (shown_bytes_of_text(text, name_bytes) <= room) {
		*put_words(to, room, text, name_bytes) = '\0';
		return;
	}

	const char *advice = last_clauses(text, room / 2, name_bytes);
	const char *gap = advice[0] != '\0' ? RELMQ__GAP " " : RELMQ__GAP;
	size_t advice_bytes = shown_bytes_of_text(advice, name_bytes);

	to = put_words(to, room - strlen(gap) - advice_bytes, text, name_bytes);
	to = stpcpy(to, gap);
	*put_words(to, advice_bytes, advice, name_bytes) = '\0';
}
