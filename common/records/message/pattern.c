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
	ID_DIGITS = 4,      /* so many digits in a row make an id of a word: sha256 is a name, INV2024 is none */
	HEX_MIN = 7,        /* characters of an id in hex digits */
	RANDOM_MIN = 12,    /* characters of an id in random letters */
	LIST_WORD_MAX = 24, /* bytes of a word in the lists below */
};

/* Each list has a blank before and after each word, and the words are in lower case, without - and _. */
static const char before_code[] = " error err errno errorcode errcode code status statuscode httpstatus http sqlstate"
                                  " statement signal exit exitcode exited version parameter argument ";
static const char before_http_status[] = " returned returns answered answers responded replied said says response got"
                                         " received with failed failure ";
static const char after_http_status[] =
    " bad unauthorized payment forbidden not method request conflict gone precondition unsupported unprocessable too"
    " internal service gateway client server error response from ";
static const char before_name[] = " column field table constraint index property attribute header procedure function"
                                  " database schema ";
static const char before_value[] =
    " entry value string input id uuid email sku customer user account order invoice payment product article item"
    " tenant coupon zip postal ";
static const char in_dates[] = " mon tue wed thu fri sat sun jan feb mar apr may jun jul aug sep oct nov dec ";
static const char units[] = " ms us ns sec min kb mb gb kib mib gib kg px st nd rd th ";

typedef struct word {
	const char *at;
	size_t len;
} word;

typedef struct reader {
	const char *begin;
	word last, last_but_one; /* `last` is empty unless the text since then only leads up to a value */
	const char *value_end;   /* of the last value in the reason; or NULL */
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

static bool ends_with(word w, const char *end)
{
	return w.len > strlen(end) && memcmp(w.at + w.len - strlen(end), end, strlen(end)) == 0;
}

/* --- what the words before announce ----------------------------------------------------------- */

/* As in "error 1062" and "status_code":422, but not in "zip code 50667". */
static bool expects_code(const reader *r)
{
	const bool is_other_code = is_listed(r->last, " code ") && is_listed(r->last_but_one, before_value);
	return is_listed(r->last, before_code) && !is_other_code;
}

static bool expects_name(const reader *r)
{
	return is_listed(r->last, before_name) ||
	    (is_listed(r->last, " key ") && is_listed(r->last_but_one, " for missing unknown "));
}

static bool expects_id(const reader *r)
{
	return is_listed(r->last, " id uuid ") || ends_with(r->last, "_id") || ends_with(r->last, "-id") ||
	    ends_with(r->last, "Id") || ends_with(r->last, "_ID");
}

/* As in "Duplicate entry 'anna'", but not in "missing value 'phone'". */
static bool expects_value(const reader *r)
{
	return (is_listed(r->last, before_value) || expects_id(r)) && !is_listed(r->last_but_one, " missing ");
}

/* --- values ----------------------------------------------------------------------------------- */

static bool is_code(const reader *r, word number)
{
	const char *after = number.at + number.len;
	const bool is_in_brackets = number.at > r->begin && number.at[-1] == '(';
	if (number.len > CODE_MAX || (is_one_of(after[0], ".:") && is_digit(after[1])))
		return false;
	if (expects_code(r))
		return true;

	/* Python's drivers for MySQL write (1062, "Duplicate entry"). */
	if (is_in_brackets && strncmp(after, ", ", 2) == 0 && is_one_of(after[2], "'\""))
		return true;

	if (number.len != 3 || !is_one_of(number.at[0], "45") || expects_value(r))
		return false;
	return number.at == r->begin || is_in_brackets || is_listed(r->last, before_http_status) ||
	    (after[0] == ' ' && is_listed(word_at(after + 1), after_http_status));
}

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

/* Whether a word that has a digit, but does not begin with one, is an id such as order-17, INV2024001 or A1B2C3. */
static bool has_shape_of_id(word w)
{
	size_t runs = 0;
	for (size_t i = 0; i < w.len; i++) {
		const size_t run = strspn(w.at + i, DIGITS);
		if (run == 0)
			continue;

		const bool stands_alone = w.at[i - 1] == '-' && i + run == w.len;
		runs++;
		if (run >= ID_DIGITS || stands_alone || runs == 3)
			return true;
		i += run;
	}
	return is_hex(w);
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
	if (digits == w.len)
		return !is_code(r, w);

	const bool is_long_hex = is_hex(w) && w.len > 2 * HEX_MIN;
	const bool is_error_name = w.at[0] == 'E' && digits + 1 == w.len && digits <= CODE_MAX && !expects_value(r);
	if (is_long_hex || expects_id(r))
		return true;
	if (expects_name(r) || is_error_name || is_listed(w, " utf8 utf16 sha1 sha256 sha512 "))
		return false;
	if (expects_code(r) && (!is_listed(r->last, " error err ") || after[0] != ' '))
		return false; /* "error ORA-00942:" has a code, and "error: order-17 is unknown" has none */

	/* 2fa and 3ds are names, and 5s and 5ms are none. */
	if (is_digit(w.at[0]) && digits == 1 && w.len > 2 && count_of(w, is_lower) == w.len - 1)
		return is_listed((word){ w.at + 1, w.len - 1 }, units);
	if (is_digit(w.at[0]) || (w.at[0] == '-' && is_digit(w.at[1])))
		return true;

	const bool follows_noun = expects_value(r) && count_of(w, is_lower) == 0;
	const bool names_message = is_listed(r->last, " message ") && is_listed(r->last_but_one, " with for ");
	return follows_noun || names_message || has_shape_of_id(w) || is_random(w);
}

/* The length of what tells the kind of an id, such as "order-" or "cus_"; or 0. */
static size_t kind_length(word id)
{
	const size_t len = strspn(id.at, is_upper(id.at[0]) ? UPPER : LOWER);
	return len > 0 && is_one_of(id.at[len], "-_") && !(len == 8 && is_hex(id)) ? len + 1 : 0;
}

/* The length of the mail address that begins here; or 0. */
static size_t address_length(const char *at)
{
	size_t len = 0;
	while (is_letter_or_digit(at[len]) || is_one_of(at[len], ".+-_"))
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
	if (!is_one_of(at[0], "'\"`") || (at > r->begin && is_letter_or_digit(at[-1])))
		return 0;

	const bool is_escaped = at > r->begin && at[-1] == '\\'; /* in a string of JSON */
	for (size_t i = 1; at[i] != '\0'; i++)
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
	r->last_but_one = r->last;
	r->last = w;
}

/* Returns the number of bytes that it has read, as the next two functions do. */
static size_t read_quoted(reader *r, const char *at, size_t len)
{
	const word inside = { at + 1, len - 2 };
	const bool is_sql_name = at[0] == '`' && word_at(inside.at).len == inside.len && !is_digit(inside.at[0]) &&
	    memchr(inside.at, '-', inside.len) == NULL;

	/* In "customer": "is blocked", the quotes hold no customer. */
	const bool follows_colon = r->last.len > 0 && memchr(r->last.at, ':', (size_t) (at - r->last.at)) != NULL;
	const bool is_sentence =
	    follows_colon && memchr(inside.at, ' ', inside.len) != NULL && !is_listed(r->last, " value string ");

	if (expects_value(r) && !is_sentence) {
		keep(r, at, 1);
		keep(r, "*", 1);
		keep(r, at, 1);
	} else if (expects_name(r) || is_sql_name) {
		keep(r, at, len);
	} else { /* may be a whole sentence, as in JSON */
		keep(r, at, 1);
		return 1;
	}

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
	const size_t gap = strspn(at, ".,:+ ");
	const word next = word_at(at + gap);
	if (at != r->value_end || gap == 0 || gap > 2 || next.len == 0)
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
		const size_t rest = read_rest_of_value(&r, at), quoted = quoted_length(&r, at);
		const word w = word_at(at);

		if (rest > 0) {
			at += rest;
		} else if (quoted > 0) {
			at += read_quoted(&r, at, quoted);
		} else if (w.len > 0) {
			at += read_word(&r, w);
		} else {
			if (!is_one_of(*at, " :=#[(\"'\\"))
				note_word(&r, (word){});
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
