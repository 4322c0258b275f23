/* program/notify.h - the protocol of sd_notify(3): datagrams to the socket that NOTIFY_SOCKET names. */
#ifndef RELMQ_PROGRAM_NOTIFY_H
#define RELMQ_PROGRAM_NOTIFY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

typedef struct relmq__notify {
	int fd; /* stays open, so that a process without free descriptors can still send */
	struct sockaddr_un address;
	socklen_t address_len;
	int64_t watchdog_ms; /* 0: the service manager has no watchdog for this process */
} relmq__notify;

/** Takes NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID out of the environment, so that no child inherits them. Call
 *  before other threads exist. False: no socket is named. A bad name shows when sending. */
bool relmq__notify_open(relmq__notify *n);
/** Blocks for a second at most. Returns 0 or an errno. */
int relmq__notify_send(const relmq__notify *n, const char *text);

#endif
