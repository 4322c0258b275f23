/* admin/show/serve/access.h - where the server listens, and which requests the server accepts. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_ACCESS_H
#define RELMQ_ADMIN_SHOW_SERVE_ACCESS_H

#include "admin/show/serve/guesses.h"
#include "base/error.h"
#include "settings/hosts.h"
#include "settings/settings.h"

enum { RELMQ__USER_SIZE = 128 };

/** Opens the listening socket, and writes its "address:port" to `where`. RELMQ_ECONFIG: no password is set, and the
 *  address is beyond loopback or actions are on. */
[[nodiscard]] relmq_code relmq__access_listen(
    const relmq__serve_settings *s, int *fd, char where[RELMQ__ADDRESS_SIZE], relmq__error *err);
/** For --check-config: the RELMQ_ECONFIG of relmq__access_listen(), without opening a socket. A host name is accepted
 *  without resolving it. */
[[nodiscard]] relmq_code relmq__access_check(const relmq__settings *s, relmq__error *err);
/** Does the Host header of a request on the socket `fd` name this server? A foreign web site can point its own name at
 *  loopback, and its scripts could then read the page. The port is ignored, because tunnels change the port. */
bool relmq__access_host(const relmq__serve_settings *s, int fd, const char *header);
/** Does the server listen on the socket `fd` only for programs of this machine? */
bool relmq__access_is_loopback(int fd);
/** Is the Host header one that no proxy has passed on: localhost, or the address of the socket `fd`? */
bool relmq__access_host_is_local(int fd, const char *header);
bool relmq__access_has_password(const relmq__serve_settings *s);
/** What follows `scheme`, such as "Basic ", in the Authorization header; NULL: there is no header with that scheme. */
const char *relmq__access_login(const char *header, const char *scheme);
/** Does the Authorization header hold the password (Basic, any user name)? False when no password is set. */
bool relmq__access_password(const relmq__serve_settings *s, const char *header, char user[RELMQ__USER_SIZE]);
/** Does the Authorization header hold the secret of services (Bearer)? False when no secret is set. */
bool relmq__access_secret(const relmq__serve_settings *s, const char *header);
/** Was a form posted by one of this server's own pages? Takes the headers Sec-Fetch-Site, Origin and Host, or NULL. */
bool relmq__access_origin(const relmq__serve_settings *s, const char *site, const char *origin, const char *host);
/** Writes the source by which wrong passwords are counted: the client's IPv4 address, or its IPv6 network of 64 bits.
 *  Only a proxy on loopback is believed when it names the client's address in `forwarded_for`. */
void relmq__access_source(int fd, const char *forwarded_for, char source[RELMQ__SOURCE_SIZE]);

/** A signature of 32 hex digits that only a server with the configured passwords can make, also after a restart; "":
 *  out of memory. */
typedef struct relmq__token {
	char text[33];
} relmq__token;

relmq__token relmq__access_sign(const relmq__settings *s, const char *user, const char *text);
/** Is `token` the signature of `text` for this user? `token` may be NULL. */
bool relmq__access_signed(const relmq__settings *s, const char *user, const char *text, const char *token);

#endif
