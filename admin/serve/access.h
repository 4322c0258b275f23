/* admin/serve/access.h - where the server listens, and which requests the server accepts. */
#ifndef RELMQ_ADMIN_SERVE_ACCESS_H
#define RELMQ_ADMIN_SERVE_ACCESS_H

#include <relmq/error.h>

#include "settings/hosts.h"
#include "settings/settings.h"

/** Opens the listening socket, and writes its "address:port" to `where`. RELMQ_ECONFIG: the address is beyond loopback
 *  and no password is set. */
RELMQ_CHECK relmq_code relmq__access_listen(
    const relmq__serve_settings *s, int *fd, char where[RELMQ__ADDRESS_SIZE], relmq_error *err);
/** The same refusal for --check-config. Opens no socket, and accepts a host name without resolving the name. */
RELMQ_CHECK relmq_code relmq__access_check(const relmq__settings *s, relmq_error *err);
/** Does the Host header of a request on the socket `fd` name this server? A foreign web site can point its own name at
 *  loopback, and its scripts could then read the page. The port is ignored, because tunnels change the port. */
bool relmq__access_host(const relmq__serve_settings *s, int fd, const char *header);
/** Does the Authorization header hold the password (Basic, any user name)? True when no password is set. */
bool relmq__access_password(const relmq__serve_settings *s, const char *header);

#endif
