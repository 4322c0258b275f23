/* base/redact.c - reduces secrets and texts to their letters and digits, and compares the hashes of short runs. */
#include "base/redact.h"

#include <ctype.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/hash.h"
#include "base/idset.h"
#include "base/minmax.h"

enum {
	RUN = 12,     /* so many letters of a secret are found anywhere; a shorter secret only as whole words */
	SHORTEST = 4, /* more than the bytes of "***", so a text never grows */
	VALUES = 4 /* of one source: an answer may come after the next renewal, and an old token may still be valid */
};

typedef struct noted {
	struct noted *next;     /* noted earlier */
	uint64_t source, value; /* hashes */
	relmq__idset runs;
} noted;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static noted *all;

/* --- letters ---------------------------------------------------------------------------------- */

static bool is_letter(char c)
{
	return (unsigned char) c < 0x80 && isalnum((unsigned char) c);
}

static bool begins_with_hex(const char *text, size_t digits)
{
	for (size_t i = 0; i < digits; i++)
		if (!isxdigit((unsigned char) text[i]))
			return false;
	return true;
}

/* The length of the escape at the start of `text`, such as %2B, \u002b, \n or &#x2B;. 0: there is none. */
static size_t escape_length(const char *text)
{
	enum { ENTITY_MAX = 8 };
	if (text[0] == '%')
		return begins_with_hex(text + 1, 2) ? 3 : 0;
	if (text[0] == '\\' && text[1] == 'u')
		return begins_with_hex(text + 2, 4) ? 6 : 0;
	if (text[0] == '\\')
		return text[1] != '\0' && strchr("nrt", text[1]) != NULL ? 2 : 0;

	size_t len = 1;
	while (text[0] == '&' && len < ENTITY_MAX && (is_letter(text[len]) || text[len] == '#'))
		len++;
	return text[0] == '&' && text[len] == ';' ? len + 1 : 0;
}

/* Skips punctuation, blanks and escapes. Bytes outside ASCII count as letters. */
static const char *next_letter(const char *at, const char *end)
{
	while (at < end && (unsigned char) *at < 0x80 && !is_letter(*at)) {
		size_t escape = escape_length(at);
		at += escape > 0 ? escape : 1;
	}
	return at;
}

/* --- secrets ---------------------------------------------------------------------------------- */

/* What next_letter() finds of a secret that a peer has escaped: its own %41 then shows, and no byte outside ASCII. */
static const char *next_of_escaped(const char *at, const char *end)
{
	while (at < end && !is_letter(*at))
		at++;
	return at;
}

static bool add_runs(
    relmq__idset *runs, const char *line, const char *end, const char *next(const char *, const char *))
{
	char run[RUN];
	size_t len = 0;

	for (const char *at = next(line, end); at < end; at = next(at + 1, end)) {
		if (len == RUN)
			memmove(run, run + 1, --len);
		run[len++] = *at;

		if (len == RUN && !relmq__idset_add(runs, relmq__hash(run, len)))
			return false;
	}

	return len < SHORTEST || relmq__idset_add(runs, relmq__hash(run, len));
}

static void free_noted(noted *n)
{
	if (n != NULL)
		relmq__idset_free(&n->runs);
	free(n);
}

/* NULL: out of memory. */
static noted *new_noted(const char *secrets)
{
	noted *n = calloc(1, sizeof(*n));
	bool ok = n != NULL && relmq__idset_init(&n->runs, strlen(secrets));

	for (const char *line = secrets, *end; ok && *line != '\0'; line = end + (*end == '\n')) {
		end = line + strcspn(line, "\n");
		ok = add_runs(&n->runs, line, end, next_letter) && add_runs(&n->runs, line, end, next_of_escaped);
	}

	if (ok)
		return n;
	free_noted(n);
	return NULL;
}

/* Takes the source's entry with this value out of the list, or else its oldest, if it has no room for another. */
static noted *take_out(uint64_t source, uint64_t value)
{
	size_t count = 0;
	for (noted **at = &all; *at != NULL; at = &(*at)->next) {
		noted *n = *at;
		if (n->source != source)
			continue;

		count++;
		if (n->value == value || count == VALUES) {
			*at = n->next;
			return n;
		}
	}
	return NULL;
}

void relmq__redact_note(const char *source, const char *secrets)
{
	if (secrets == NULL || strlen(secrets) < SHORTEST)
		return;

	uint64_t of = relmq__hash(source, strlen(source)), value = relmq__hash(secrets, strlen(secrets));
	(void) pthread_mutex_lock(&lock);
	noted *n = take_out(of, value);

	if (n == NULL || n->value != value) {
		free_noted(n);
		n = new_noted(secrets);
	}
	if (n != NULL) {
		*n = (noted){ all, of, value, n->runs };
		all = n;
	}

	(void) pthread_mutex_unlock(&lock);
}

void relmq__redact_note_url(const char *source, const char *url)
{
	relmq__buf words = { 0 };
	for (const char *at = url; *at != '\0'; at += strspn(at, "/?&=:@ ")) {
		size_t len = strcspn(at, "/?&=:@ ");
		bool is_host = at - url >= 2 && (strncmp(at - 2, "//", 2) == 0 || at[-1] == '@');
		if (!is_host && at[len] != '=' && len >= (strcspn(at, "0123456789") < len ? RUN / 2 : RUN))
			relmq__buf_addf(&words, "%.*s\n", (int) len, at);
		at += len;
	}

	relmq__redact_note(source, words.len > 0 ? words.data : "");
	relmq__buf_wipe(&words);
}

/* --- texts ------------------------------------------------------------------------------------ */

typedef struct letters { /* of a text */
	size_t count;
	char byte[RELMQ__REDACTED_MAX];
	uint16_t offset[RELMQ__REDACTED_MAX]; /* in the text */
} letters;

/* Whether a word ends before the letter with this index. Scripts outside ASCII may have no blanks between words. */
static bool is_boundary(const letters *l, size_t i)
{
	return i == 0 || i == l->count || l->offset[i - 1] + 1 != l->offset[i] || !is_letter(l->byte[i - 1]) ||
	    !is_letter(l->byte[i]);
}

/* How many letters from this index on belong to a secret. */
static size_t secret_length(const letters *l, size_t i)
{
	size_t least = is_boundary(l, i) ? SHORTEST : RUN;
	for (size_t len = relmq__min(l->count - i, RUN); len >= least; len--) {
		if (len < RUN && !is_boundary(l, i + len))
			continue;

		uint64_t run = relmq__hash(l->byte + i, len);
		for (const noted *n = all; n != NULL; n = n->next)
			if (relmq__idset_has(&n->runs, run))
				return len;
	}
	return 0;
}

/* Overwrites each secret with NULs first, because runs overlap. */
char *relmq__redact(char *text)
{
	letters l = { 0 };
	const char *end = text + strnlen(text, RELMQ__REDACTED_MAX);

	for (const char *at = next_letter(text, end); at < end; at = next_letter(at + 1, end)) {
		l.byte[l.count] = *at;
		l.offset[l.count++] = (uint16_t) (at - text);
	}

	(void) pthread_mutex_lock(&lock);
	for (size_t i = 0; i < l.count; i++) {
		size_t len = secret_length(&l, i);
		if (len > 0)
			memset(text + l.offset[i], '\0', (size_t) l.offset[i + len - 1] + 1 - l.offset[i]);
	}
	(void) pthread_mutex_unlock(&lock);

	char *out = text;
	size_t hidden = 0;
	for (const char *at = text; at < end; at++) {
		hidden = *at == '\0' ? hidden + 1 : 0;
		if (hidden == 0)
			*out++ = *at;
		else if (hidden <= strlen("***"))
			*out++ = '*';
	}
	*out = '\0';
	return text;
}

/* --- addresses that nobody has noted ---------------------------------------------------------- */

/* Whether the text after a URL's first colon may be a port, and not a password that begins with digits. Only an HTTP
 * URL commonly has an @ in its path, so for any other scheme that @ ends a password. */
static bool begins_with_port(const char *text, bool is_http)
{
	size_t digits = strspn(text, "0123456789");
	bool has_at = text[strcspn(text, "@ ")] == '@';
	if (digits == 0 || is_letter(text[digits]))
		return false;
	return !has_at || (is_http && text[digits] == '/');
}

/* The @ after a password, or NULL if the text after a URL's first colon is no password. People do not escape their
 * passwords, so one may have blanks, and only the last @ of a word is sure to stand after it. */
static char *password_end(char *password, bool is_http)
{
	if (password[0] == ' ' || begins_with_port(password, is_http))
		return NULL;

	char *first_at = strchr(password, '@');
	const char *next_url = strstr(password, "://");
	bool is_in_first_word = password + strcspn(password, "@ ") == first_at;
	if (first_at == NULL || (!is_in_first_word && next_url != NULL && next_url < first_at))
		return NULL;

	return memrchr(first_at, '@', strcspn(first_at, " "));
}

static bool has_scheme(const char *text, const char *scheme_end, const char *scheme)
{
	size_t len = strlen(scheme);
	return (size_t) (scheme_end - text) >= len && strncasecmp(scheme_end - len, scheme, len) == 0;
}

/* The text never grows, so a short password gets fewer asterisks. */
static void hide(char *password, const char *end)
{
	size_t len = (size_t) (end - password);
	size_t stars = len < strlen("***") ? len : strlen("***");
	memset(password, '*', stars);
	memmove(password + stars, end, strlen(end) + 1);
}

/* As in amqp://user:password@host. */
static void hide_after_users(char *text)
{
	for (char *user = text; (user = strstr(user, "://")) != NULL;) {
		bool is_http = has_scheme(text, user, "http") || has_scheme(text, user, "https");
		user += strlen("://");

		char *colon = user + strcspn(user, ": ");
		bool is_ipv6 = user[0] == '[';
		char *at = *colon == ':' && !is_ipv6 ? password_end(colon + 1, is_http) : NULL;
		if (at != NULL)
			hide(colon + 1, at);
	}
}

/* As in user:password@tcp(host)/database, the form of Go's driver. */
static void hide_before_tcp(char *text)
{
	char *at = strstr(text, "@tcp(");
	if (at == NULL)
		return;

	char *blank = memrchr(text, ' ', (size_t) (at - text));
	char *user = blank != NULL ? blank + 1 : text;
	char *colon = memchr(user, ':', (size_t) (at - user));
	if (colon != NULL)
		hide(colon + 1, at);
}

/* As in JDBC's ?user=u&password=p and in .NET's Uid=u;Pwd=p. */
static void hide_parameters(char *text, const char *name)
{
	for (char *at = text; (at = strcasestr(at, name)) != NULL;) {
		bool is_parameter = at > text && strchr("?&;", at[-1]) != NULL;
		at += strlen(name);
		if (is_parameter)
			hide(at, at + strcspn(at, "&;\" "));
	}
}

void relmq__redact_url_passwords(char *text)
{
	hide_after_users(text);
	hide_before_tcp(text);
	hide_parameters(text, "password=");
	hide_parameters(text, "pwd=");
}
