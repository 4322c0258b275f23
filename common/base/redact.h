/* base/redact.h - removes known secrets from outside text: what a server, a service, a handler or a child process says.
 *
 * Whoever reads a secret notes it here, and whoever takes in outside text calls relmq__redact() before the text is
 * cut, stored or shown. relmq's own words are not searched, so a password like "orders" garbles no name in a command.
 * Any thread. */
#ifndef RELMQ_BASE_REDACT_H
#define RELMQ_BASE_REDACT_H

enum { RELMQ__REDACTED_MAX = 2047 }; /* relmq__redact() cuts a longer text to this many bytes */

/** Notes each line of `secrets`, for the life of the process or until the same `source`, such as a file's path, has had
 *  four newer values. Only hashes are kept. A line with fewer than four letters and digits is ignored. */
void relmq__redact_note(const char *source, const char *secrets);
/** Notes the parts of an address that look like a token: those of 12 bytes, or of 6 with a digit, but not its host. */
void relmq__redact_note_url(const char *source, const char *url);
/** Replaces each noted secret in `text` by "***", and returns `text`. Also finds any 12 letters and digits in a row of
 *  a secret, so that a secret may be cut, wrapped, or escaped for JSON, HTML or a URL. */
char *relmq__redact(char *text);
/** Replaces the password of each URL or connection string in `text` by asterisks, even if nobody has noted it: a
 *  person may have typed it where relmq expects a command, a name or a file. */
void relmq__redact_url_passwords(char *text);

#endif
