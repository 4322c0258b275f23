/* base/uuid.h - UUIDv7. These ids are ordered by time, so an index grows at one end. Random ids make the inbox ten
 * times slower once the table outgrows the buffer pool. */
#ifndef RELMQ_BASE_UUID_H
#define RELMQ_BASE_UUID_H

#define RELMQ__UUID_SIZE 37 /* canonical text and NUL */

/** Any thread. Returns 0, or -1 when the kernel gives no random bytes. */
int relmq__uuid7(char out[RELMQ__UUID_SIZE]);

#endif
