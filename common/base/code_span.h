/* base/code_span.h - finds the code between backticks in a sentence for people. */
#ifndef RELMQ_BASE_CODE_SPAN_H
#define RELMQ_BASE_CODE_SPAN_H

/** The backtick that opens the first piece of code in a text, and in `*close` its end; or NULL. */
const char *relmq__code_span(const char *text, const char **close);
/** Does the code begin with a call of one of relmq's programs? */
bool relmq__code_is_command(const char *code);
/** Could a backtick of the text, once that is part of a sentence, open anything but a single name? */
bool relmq__code_may_mark_command(const char *text);
/** For a text from outside: if one of its backticks could mark a command, replaces all by single quotes, so that it is
 *  never shown as relmq's own advice. Single names keep their backticks. base/sentence.h does this to its arguments. */
void relmq__code_unmark_commands(char *text);
/** The first of the bytes `stops` that stands outside a shell's quotes, or the end of the text. */
const char *relmq__code_find_unquoted(const char *code, const char *stops);

#endif
