/* base/host.c - cleans the result of gethostname(), and recognizes loopback by its spelling. */
#include "base/host.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

void relmq__host_name(char *out, size_t size)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-";
	char whole[256] = "";
	(void) gethostname(whole, sizeof(whole) - 1);
	(void) snprintf(out, size, "%s", whole);
	for (char *at = out; *at != '\0'; at++)
		if (strchr(plain, *at) == NULL)
			*at = '_';
}

bool relmq__host_is_loopback(const char *host)
{
	enum { V4_IN_V6 = 12 }; /* where ::ffff:127.0.0.1 has its address of IPv4 */
	struct in_addr v4;
	struct in6_addr v6;

	if (inet_pton(AF_INET, host, &v4) == 1)
		return ntohl(v4.s_addr) >> 24 == IN_LOOPBACKNET;
	if (inet_pton(AF_INET6, host, &v6) != 1)
		return strcasecmp(host, "localhost") == 0;
	return IN6_IS_ADDR_LOOPBACK(&v6) || (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr[V4_IN_V6] == IN_LOOPBACKNET);
}
