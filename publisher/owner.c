/* publisher/owner.c - makes a relay's name, and asks the kernel whether the process of a name lives. */
#include "publisher/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/hash.h"
#include "base/host.h"

enum { PLACE_DIGITS = 8, BOOT_ID_BYTES = 36 };

static uint32_t random_digits(void)
{
	return (uint32_t) relmq__random_below(UINT64_C(1) << 32);
}

static uint32_t place(void)
{
	char text[BOOT_ID_BYTES + 64] = "";

	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return random_digits();

	bool known = read(fd, text, BOOT_ID_BYTES) == BOOT_ID_BYTES;
	if (known)
		known = readlink("/proc/self/ns/pid", text + BOOT_ID_BYTES, sizeof(text) - BOOT_ID_BYTES) > 0;
	(void) close(fd);
	return known ? (uint32_t) relmq__hash(text, sizeof(text)) : random_digits();
}

void relmq__owner_make(char name[RELMQ__OWNER_SIZE])
{
	char host[33];
	relmq__host_name(host, sizeof(host));
	(void) snprintf(name, RELMQ__OWNER_SIZE, "%s:%d:%08x%08x", host, (int) getpid(), (unsigned) place(),
	    (unsigned) random_digits());
}

/* If another process has got the dead relay's process id, the relay looks alive, and its lease has to expire. */
bool relmq__owner_has_died(const char *own, const char *other)
{
	const char *own_place = strrchr(own, ':');
	size_t host_len = (size_t) ((const char *) memrchr(own, ':', (size_t) (own_place - own)) - own) + 1;
	if (strncmp(own, other, host_len) != 0)
		return false;

	char *other_place = NULL;
	long pid = strtol(other + host_len, &other_place, 10);
	if (pid <= 0 || pid > INT_MAX)
		return false;
	if (strlen(other_place) != strlen(own_place) || strncmp(other_place, own_place, 1 + PLACE_DIGITS) != 0)
		return false;

	bool answers = kill((pid_t) pid, 0) == 0;
	return !answers && errno == ESRCH;
}
