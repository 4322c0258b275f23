/* base/opts.h - copies the plain structs of the public headers. A caller may have been compiled with an older or a
 * newer header, so each struct begins with struct_size and only ever grows. */
#ifndef RELMQ_BASE_OPTS_H
#define RELMQ_BASE_OPTS_H

#include <stddef.h>

#include "base/error.h"

/** Copies the caller's options into the library's struct of `size` bytes. Members that an older caller lacks become
 *  zero. `init` names the initializer macro, for the error text.
 *
 *  @retval RELMQ_EINVAL the caller did not use the macro, or set a member that this library does not know */
[[nodiscard]] relmq_code relmq__opts_read(void *to, size_t size, const void *from, const char *init, relmq__error *err);
/** Copies the library's struct of `size` bytes to the caller. Members that only a newer caller has stay unchanged. */
void relmq__opts_answer(void *to, const void *from, size_t size);

#endif
