/* base/host.h - this machine's name, for the names under which relmq holds leases. */
#ifndef RELMQ_BASE_HOST_H
#define RELMQ_BASE_HOST_H

#include <stddef.h>

/** The name, cut to `size`. The kernel accepts any bytes as a name: all but letters, digits, '.' and '-' become '_', so
 *  the result may stand between quotes in SQL. */
void relmq__host_name(char *out, size_t size);

#endif
