/* settings/hosts.h - parses and checks server addresses, and picks the server of a list to try next.
 *
 * The caller leaves a server that is unreachable or unsuitable. The caller's backoff counts the failures of all servers
 * together, so a list of three servers does not triple the rate of attempts. Opens no connection. */
#ifndef RELMQ_SETTINGS_HOSTS_H
#define RELMQ_SETTINGS_HOSTS_H

#include <stddef.h>
#include <stdint.h>

enum { RELMQ__HOST_SIZE = 256, RELMQ__ADDRESS_SIZE = RELMQ__HOST_SIZE + 8 };

/* The servers of the configuration. All pointers are borrowed. */
typedef struct relmq__servers {
	char *const *list; /* "name", "name:port", "[::1]:port" */
	size_t count;      /* 0: `host` and `port` alone        */
	const char *host;
	int64_t port; /* also for list entries without a port */
} relmq__servers;

typedef struct relmq__hosts { /* zero before the first pick */
	int state;
	size_t at;
	char name[RELMQ__HOST_SIZE];
	int64_t port;
	char text[RELMQ__ADDRESS_SIZE]; /* "name:port", IPv6 in brackets: for messages */
} relmq__hosts;

/** Picks a server and fills name, port and text. The first pick is the first of the list or, with `anywhere`, a random
 *  server, so that many processes spread. Later picks return the same server until relmq__hosts_leave(). */
void relmq__hosts_pick(relmq__hosts *h, const relmq__servers *from, bool anywhere);
/** Makes the next pick move on to the next server. */
void relmq__hosts_leave(relmq__hosts *h);
/** Makes the next pick the server that had this `at`. */
void relmq__hosts_return(relmq__hosts *h, size_t at);

/** Parses a list entry. Returns NULL, or what is wrong. `*port` is unchanged when the entry has no port. */
const char *relmq__host_parse(const char *text, char name[RELMQ__HOST_SIZE], int64_t *port);
/** Checks the value of the key `host`, which must not include a port. Returns NULL, or what is wrong. */
const char *relmq__host_alone(const char *text, int64_t port);
/** Checks the URL of an http handler, and returns NULL or what is wrong; the handler checks the URL's parts later. The
 *  URL is shown to people, so it may hold no user or password. `tls`: TLS keys are set, which need https. The static
 *  result quotes nothing. */
const char *relmq__uri_http_wrong(const char *uri, bool tls);
/** Checks any http:// or https:// URL, which may hold a user and a password. Returns NULL, or what is wrong. */
const char *relmq__uri_web_wrong(const char *uri);
/** Like relmq__uri_web_wrong(). With `several`, `uris` may be a list of URLs with blanks between them. */
const char *relmq__uris_web_wrong(const char *uris, bool several);
/** The rest of a blank-separated list of URLs, after the first URL. */
const char *relmq__uri_next(const char *uri);

#endif
