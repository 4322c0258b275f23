/* program/proposal.h - the commands that a program proposes to a person: quotes their values, and names the
 * configuration in them, so that a pasted command cannot reach another installation.
 *
 * Code writes a command without the configuration, and in a sentence puts it between backticks. */
#ifndef RELMQ_PROGRAM_PROPOSAL_H
#define RELMQ_PROGRAM_PROPOSAL_H

#include <relmq/error.h>

#include "base/buf.h"

/** Appends any bytes as one printable word of a shell: bare, as '...', or as $'...' if a byte is not printable. No word
 *  can hold a NUL, so such a value becomes 0x and hex digits, as in relmq's JSON. */
void relmq__shell_word(relmq__buf *out, const char *word, size_t len);
/** Appends a blank and the word as a command's last operand, after "--" if it begins with a dash. */
void relmq__shell_operand(relmq__buf *out, const char *word, size_t len);

typedef struct relmq__quoted {
	char text[4 * 255 + 8];
} relmq__quoted;

/* The same two for a format string. The name has at most 255 bytes. */
relmq__quoted relmq__shell_quoted(const char *name);
relmq__quoted relmq__shell_last(const char *name);

/** Once, before the first thread. `file` is the configuration that commands must name, or NULL. `variables` are the
 *  `count` variables that have set a key, with NULL for gaps. False: out of memory. */
[[nodiscard]] bool relmq__proposal_setup(const char *file, const char *const *variables, size_t count);
/** Once, before the first thread. `file` is borrowed: the configuration that relmq's programs find by themselves. */
void relmq__proposal_set_usual_file(const char *file);
/** Appends the call of a policy script. A script finds no configuration by itself, so the usual file is named too. */
void relmq__proposal_script(relmq__buf *out, const char *path);
/** A sentence that names the variables which have chosen this process's servers; or "". A command cannot carry them,
 *  because they may hold a password. */
const char *relmq__proposal_note(void);

/** Appends the command, with --config for each program of relmq in it. */
void relmq__proposal_command(relmq__buf *out, const char *command);
/** Appends a sentence, and does the same to its commands. If the rest of a command's clause speaks of a configuration
 *  or a service, as in "run `relmq setup` with its configuration", or begins with "there", it is not for pasting, and
 *  loses its backticks. */
void relmq__proposal_sentence(relmq__buf *out, const char *text);
/** The same into `size` bytes, which may be `text` itself. What does not fit is cut off, but never in a command. */
void relmq__proposal_copy(char *to, size_t size, const char *text);

#define RELMQ__ASK_THAT_SERVICE "for what to do, run relmq status at that service"

/** Appends a sentence of another service, without backticks, and without anything to paste: that service chooses the
 *  text, and its commands name its own configuration. A few commands without arguments are only named, as in "run relmq
 *  setup at that service". A clause with any other command is left out, and the sentence then ends with `instead`,
 *  unless that is NULL. */
void relmq__proposal_omit(relmq__buf *out, const char *text, const char *instead);

/** The length of the text's longest beginning that has at most `max` bytes, and cuts no character and no command. */
size_t relmq__proposal_cut(const char *text, size_t max);

#endif
