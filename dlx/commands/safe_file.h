/* dlx/commands/safe_file.h - a file that gets its name only when it is complete and on disk. Until then the name has a
 * suffix of six characters; a crash leaves that temporary file. Only the owner may read the file, because messages
 * may hold secrets. */
#ifndef RELMQ_DLX_COMMANDS_SAFE_FILE_H
#define RELMQ_DLX_COMMANDS_SAFE_FILE_H

#include <stdio.h>

#include "base/error.h"

typedef struct relmq__safe_file {
	FILE *out; /* the caller writes to this stream */
	const char *path;
	char *temp_path;
} relmq__safe_file;

/** Borrows `path`. Fails if a file of that name exists. */
[[nodiscard]] relmq_code relmq__safe_file_open(relmq__safe_file *f, const char *path, relmq__error *err);
/** Syncs and renames the file; also fails if an earlier write failed. Always closes and frees `f`. */
[[nodiscard]] relmq_code relmq__safe_file_keep(relmq__safe_file *f, relmq__error *err);
/** Closes and removes the temporary file. */
void relmq__safe_file_drop(relmq__safe_file *f);

/** Syncs the folder of `path`, so that the file's name survives a crash of the machine. False: see errno. */
bool relmq__sync_folder(const char *path);

#endif
