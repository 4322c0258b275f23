/* records/message/pattern.c - reads a reason word by word. A word's shape and the words before it decide whether it is
 * a value. Does not depend on the locale. */
#include "records/message/pattern.h"

#include <string.h>

#include "base/shorten.h"
#include "base/utf8.h"

#define DIGITS "0123456789"
#define LOWER  "abcdefghijklmnopqrstuvwxyz"
#define UPPER  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum {
	CODE_MAX = 6,       /* digits of an error number */
	HEX_MIN = 7,        /* characters of an id in hex digits */
	RANDOM_MIN = 12,    /* characters of an id in random letters */
	LIST_WORD_MAX = 24, /* bytes of a word in the lists below */
	/* These two bound each look ahead, so that the time stays linear. */
	MAILBOX_MAX = 64, /* bytes before the @ of an address: RFC 5321 */
	QUOTED_MAX = 600, /* bytes between quotes: an error text of MySQL has at most 512 */
};

/* Each list has a blank before and after each word, and the words are in lower case, without - and _. */
static const char before_code[] =
    " error err errno errcode code status statement signal exit exited returned version parameter argument ";
static const char before_name[] = " column field table constraint index key ";
static const char numbered_things[] = " order invoice customer user account product item sku row ";
static const char in_dates[] = " mon tue wed thu fri sat sun jan feb mar apr may jun jul aug sep oct nov dec ";
static const char units[] = " ms us ns sec min kb mb gb kib mib gib kg px st nd rd th ";

typedef struct word {
	const char *at;
	size_t len;
} word;

typedef struct reader {
	const char *begin;
	word before[3];        /* the last words, latest first; empty unless the text since only leads up to a value */
	bool is_labelled;      /* a colon, an equals sign or an opening parenthesis has come since the last word */
	const char *value_end; /* of the last value in the reason; or NULL */
	relmq__pattern pattern;
	size_t len;
	bool is_cut;
} reader;

/* --- words ------------------------------------------------------------------------------------ */

static bool is_one_of(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != NULL;
}

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static bool is_upper(char c)
{
	return c >= 'A' && c <= 'Z';
}

static bool is_lower(char c)
{
	return c >= 'a' && c <= 'z';
}

static bool is_letter_or_digit(char c)
{
	return is_digit(c) || is_upper(c) || is_lower(c);
}

/* Letters of two bytes, as in Greek or Russian, belong to a word. Longer ones do not, because Chinese and Japanese have
 * no blank before a number. */
static word word_at(const char *at)
{
	size_t len = 0;
	for (;;) {
		const unsigned char c = (unsigned char) at[len];
		if (c >= 0xc3 && c <= 0xdf && ((unsigned char) at[len + 1] & 0xc0) == 0x80)
			len += 2;
		else if (is_letter_or_digit(at[len]) || c == '-' || c == '_')
			len++;
		else
			return (word){ at, len };
	}
}

static size_t count_of(word w, bool (*is_counted)(char c))
{
	size_t count = 0;
	for (size_t i = 0; i < w.len; i++)
		count += is_counted(w.at[i]);
	return count;
}

static bool is_listed(word w, const char *list)
{
	char sought[LIST_WORD_MAX + sizeof("  ")] = " ";
	size_t n = 1;
	if (w.len == 0 || w.len > LIST_WORD_MAX)
		return false;

	for (size_t i = 0; i < w.len; i++)
		if (w.at[i] != '-' && w.at[i] != '_')
			sought[n++] = is_upper(w.at[i]) ? LOWER[w.at[i] - 'A'] : w.at[i];
	sought[n] = ' ';
	return strstr(list, sought) != NULL;
}

/* --- what the words before announce ----------------------------------------------------------- */

static bool expects_name(const reader *r)
{
	return is_listed(r->before[0], before_name);
}

/* As in "order 450" and "order_id":450. In "order":409, the number may be what is wrong with the order. */
static bool expects_id(const reader *r)
{
	const word w = r->before[0];
	if (w.len > 2 && is_listed((word){ w.at + w.len - 2, 2 }, " id "))
		return is_listed((word){ w.at, w.len - 2 }, numbered_things);
	return is_listed(w, numbered_things) && !r->is_labelled;
}

/* As in "error 1062", "SMTP 450", "violation: 1062" and "(1062, ...)", and at the start of the reason. */
static bool may_be_code(const reader *r, word w)
{
	const word last = r->before[0];
	const char *after = w.at + w.len;
	const size_t len_max = strncmp(w.at, "0x", 2) == 0 ? strlen("0x80070005") : CODE_MAX;
	if (w.len > len_max || expects_id(r) || (is_one_of(after[0], ".:") && is_digit(after[1])))
		return false;

	const bool follows_acronym = count_of(last, is_upper) > 1 && count_of(last, is_lower) == 0;
	return w.at == r->begin || r->is_labelled || follows_acronym || is_listed(last, before_code);
}

/* MySQL's "Duplicate entry 'anna'" and "Incorrect integer value: 'abc'". Other quoted words may tell the cause. */
static bool expects_quoted_value(const reader *r)
{
	const word *w = r->before;
	return (is_listed(w[1], " duplicate ") && is_listed(w[0], " entry ") && !r->is_labelled) ||
	    (is_listed(w[2], " incorrect ") && is_listed(w[0], " value ") && r->is_labelled);
}

/* --- values ----------------------------------------------------------------------------------- */

/* As in cus_NffrFeUfNV2Hib. A name in camel case has fewer capitals, or neither a digit nor such a prefix. */
static bool is_random(word w)
{
	const size_t prefix = strspn(w.at, LOWER);
	const bool has_prefix = prefix > 0 && w.at[prefix] == '_';
	const word rest = has_prefix ? (word){ w.at + prefix + 1, w.len - prefix - 1 } : w;
	const size_t digits = count_of(rest, is_digit), capitals = count_of(rest, is_upper);

	if (rest.len < RANDOM_MIN || capitals == 0 || count_of(rest, is_lower) == 0)
		return false;
	return (digits > 0 || has_prefix) && 3 * (capitals + digits) >= rest.len;
}

static bool is_hex(word w)
{
	return w.len >= HEX_MIN && strspn(w.at, DIGITS "abcdefABCDEF-") >= w.len;
}

/* The length of what tells the kind of an id, such as "order-" or "cus_"; or 0. */
static size_t kind_length(word id)
{
	const size_t len = strspn(id.at, is_upper(id.at[0]) ? UPPER : LOWER);
	return len > 0 && is_one_of(id.at[len], "-_") && !(len == 8 && is_hex(id)) ? len + 1 : 0;
}

/* Whether a word that has a digit, but does not begin with one, is an id such as order-17, INV2024001 or A1B2C3.
 * ORD-4711 has the shape of ORA-00942, and line-2 is a name. */
static bool has_shape_of_id(word w)
{
	size_t runs = 0;
	for (size_t i = 0; i < w.len; i++) {
		const size_t run = strspn(w.at + i, DIGITS);
		runs += run > 0;
		if (run > CODE_MAX || runs == 3)
			return true;
		i += run;
	}

	const size_t kind = kind_length(w);
	const bool is_numbered = kind > 0 && w.at[kind - 1] == '-' && kind + count_of(w, is_digit) == w.len;
	return is_numbered ? is_listed((word){ w.at, kind }, numbered_things) : is_hex(w) || is_random(w);
}

static bool is_value(const reader *r, word w)
{
	const size_t digits = count_of(w, is_digit);
	const char *after = w.at + w.len;

	if (digits == 0 && w.len == 3 && is_upper(w.at[0]) && is_listed(w, in_dates)) {
		after += strspn(after, ", ");
		return is_digit(after[0]) || is_listed(word_at(after), in_dates);
	}
	if (digits == 0)
		return is_random(w) && !expects_name(r);

	if (is_digit(w.at[0]) || (w.at[0] == '-' && is_digit(w.at[1]))) {
		/* 5s and 5ms are values, and 2fa and 3ds are names. */
		const size_t number = strspn(w.at, DIGITS);
		const word unit = { w.at + number, w.len - number };
		if (is_listed(unit, units))
			return true;
		if (number == 1 && unit.len > 1 && count_of(unit, is_lower) == unit.len)
			return false;

		const bool may_be_status = w.len == 3 && digits == 3 && is_one_of(w.at[0], "45") && !expects_id(r);
		return !may_be_code(r, w) && (!may_be_status || (after[0] == '.' && is_digit(after[1])));
	}

	if (expects_name(r))
		return false;

	/* As in "order A12", and in relmq's own "conflict with message m1". */
	const bool is_announced = (expects_id(r) && count_of(w, is_lower) <= 1) ||
	    (is_listed(r->before[1], " with for ") && is_listed(r->before[0], " message ") && !r->is_labelled);
	return is_announced || has_shape_of_id(w);
}

/* The length of the mail address that begins here; or 0. */
static size_t address_length(const char *at)
{
	size_t len = 0;
	while (len < MAILBOX_MAX && (is_letter_or_digit(at[len]) || is_one_of(at[len], ".+-_")))
		len++;
	if (len == 0 || at[len] != '@')
		return 0;

	const size_t host = len + 1;
	len = host + word_at(at + host).len;
	size_t dots = 0;
	for (; at[len] == '.' && is_letter_or_digit(at[len + 1]); dots++)
		len += 1 + word_at(at + len + 1).len;
	return dots > 0 ? len : 0;
}

/* The length of the quoted text that begins here, with both quotes; or 0. MySQL does not escape the quote in
 * 'O'Brien'. */
static size_t quoted_length(const reader *r, const char *at)
{
	if (at > r->begin && is_letter_or_digit(at[-1]))
		return 0;

	const bool is_escaped = at > r->begin && at[-1] == '\\'; /* in a string of JSON */
	for (size_t i = 1; i <= QUOTED_MAX && at[i] != '\0'; i++)
		if (at[i] == at[0] && (is_escaped || at[i - 1] != '\\') && !is_letter_or_digit(at[i + 1]))
			return i + 1;
	return 0;
}

/* --- the pattern ------------------------------------------------------------------------------ */

static void keep(reader *r, const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		r->pattern.group = (r->pattern.group ^ (unsigned char) text[i]) * UINT64_C(0x100000001b3); /* FNV-1a */
		if (r->len < sizeof(r->pattern.text) - 1)
			r->pattern.text[r->len++] = text[i];
		else
			r->is_cut = true;
	}
}

static void put_value(reader *r, const char *end)
{
	keep(r, "*", 1);
	r->value_end = end;
}

static void note_word(reader *r, word w)
{
	r->before[2] = r->before[1];
	r->before[1] = r->before[0];
	r->before[0] = w;
	r->is_labelled = false;
}

/* Returns the number of bytes that it has read, as the next two functions do. Reads nothing of most quoted texts: they
 * may be whole sentences, as in JSON. */
static size_t read_quoted(reader *r, const char *at)
{
	if (!is_one_of(at[0], "'\"`"))
		return 0;

	const bool holds_value = at[0] == '\'' && expects_quoted_value(r);
	const size_t len = holds_value || expects_name(r) ? quoted_length(r, at) : 0;
	if (len == 0)
		return 0;

	if (holds_value)
		keep(r, "'*'", strlen("'*'"));
	else
		keep(r, at, len);
	note_word(r, (word){});
	return len;
}

static size_t read_word(reader *r, word w)
{
	const size_t address = address_length(w.at);
	if (address > 0) {
		put_value(r, w.at + address);
		note_word(r, (word){});
		return address;
	}

	if (is_value(r, w)) {
		keep(r, w.at, kind_length(w));
		put_value(r, w.at + w.len);
		note_word(r, (word){});
		return w.len;
	}

	/* The status in "HTTP/1.1 503" follows the word HTTP. */
	const size_t len = strncmp(w.at, "HTTP/", 5) == 0 ? w.len + strspn(w.at + w.len, "/." DIGITS) : w.len;
	keep(r, w.at, len);
	note_word(r, w);
	return len;
}

/* One * stands for all of 10.50, "1, 2, 3" or "2027-01-10 13:11:20", so that 10 and 10.50 give the same pattern. */
static size_t read_rest_of_value(reader *r, const char *at)
{
	if (at != r->value_end)
		return 0;

	const size_t gap = strspn(at, ".,:+ ");
	const word next = word_at(at + gap);
	if (gap == 0 || gap > 2 || next.len == 0)
		return 0;
	if (!is_value(r, next) || address_length(next.at) > 0)
		return 0;

	r->value_end = next.at + next.len;
	return gap + next.len;
}

relmq__pattern relmq__pattern_of(const char *reason)
{
	reader r = { reason, .pattern.group = UINT64_C(0xcbf29ce484222325) };

	for (const char *at = reason; *at != '\0';) {
		const size_t rest = read_rest_of_value(&r, at);
		const size_t quoted = read_quoted(&r, at);
		const word w = word_at(at);

		if (rest > 0) {
			at += rest;
		} else if (quoted > 0) {
			at += quoted;
		} else if (w.len > 0) {
			at += read_word(&r, w);
		} else {
			if (!is_one_of(*at, " :=#[(\"'\\"))
				note_word(&r, (word){});
			r.is_labelled = r.is_labelled || is_one_of(*at, ":=(");
			keep(&r, at++, 1);
		}
	}

	if (r.is_cut) {
		size_t len = relmq__utf8_cut(r.pattern.text, r.len, sizeof(r.pattern.text) - sizeof(RELMQ__GAP));
		memcpy(r.pattern.text + len, RELMQ__GAP, sizeof(RELMQ__GAP));
	}
	r.pattern.group = r.pattern.group >> 1 | 1;
	return r.pattern;
}

void relmq__pattern_name_group(
    char name[RELMQ__PATTERN_SIZE], bool is_first, const char *reason, const relmq__pattern *pattern)
{
	const size_t len = strlen(reason);
	if (is_first && len < RELMQ__PATTERN_SIZE)
		memcpy(name, reason, len + 1);
	else if (is_first || strcmp(name, reason) != 0)
		memcpy(name, pattern->text, sizeof(pattern->text));
}
