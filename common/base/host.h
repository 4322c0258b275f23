/* base/host.h - this machine: its name, for the names under which relmq holds leases, and its loopback. */
#ifndef RELMQ_BASE_HOST_H
#define RELMQ_BASE_HOST_H

#include <stddef.h>

/** The name, cut to `size`. The kernel accepts any bytes as a name: all but letters, digits, '.' and '-' become '_', so
 *  the result may stand between quotes in SQL. */
void relmq__host_name(char *out, size_t size);

/** Whether `host` is "localhost", or a loopback address in the form of inet_pton(), without brackets. No name is
 *  resolved, because the answer could be another one when the connection is made. */
bool relmq__host_is_loopback(const char *host);

#endif
