/* admin/health/alerts/spool.h - keeps the tickets that the database cannot take in a file, so that a later instance
 * on this machine sends their closings. The file exists only meanwhile, and its living owner has it locked. */
#ifndef RELMQ_ADMIN_HEALTH_ALERTS_SPOOL_H
#define RELMQ_ADMIN_HEALTH_ALERTS_SPOOL_H

#include "admin/health/alerts/tickets.h"

enum { RELMQ__SPOOL_FOLDERS = 3, RELMQ__SPOOL_PATH_SIZE = 1024, RELMQ__SPOOL_HASH_SIZE = 20 };

typedef struct relmq__spool {
	char folders[RELMQ__SPOOL_FOLDERS][RELMQ__SPOOL_PATH_SIZE]; /* in order of preference; "": none */
	/* Hashes of the database's address and of the recipients. A file's name has both, and one must match: an outage
	 * can lead to new servers, or to new recipients. */
	char servers[RELMQ__SPOOL_HASH_SIZE], recipients[RELMQ__SPOOL_HASH_SIZE];
	char id[RELMQ__UUID_SIZE];
	char path[RELMQ__SPOOL_PATH_SIZE + 128]; /* of this instance's file */
	int fd;                                  /* holds the lock of this instance's file; -1: there is no file */
	bool warned;
} relmq__spool;

/** Touches no file. False: out of memory. */
bool relmq__spool_init(relmq__spool *spool, const relmq__settings *s);
/** Replaces the file by one with the opened tickets that differ from the table, or removes it if there is none. Waits
 *  for the disk. A failure is logged once. */
void relmq__spool_save(relmq__spool *spool, const relmq__tickets *all);
/** Moves the tickets from the files of ended instances to `all`, and to this instance's file. */
void relmq__spool_adopt(relmq__spool *spool, relmq__tickets *all);
/** Unlocks the file of tickets, which leaves it to the next instance. */
void relmq__spool_close(relmq__spool *spool);

#endif
