/* settings/uri.h - amqp://, amqps:// and mysql:// addresses into settings.
 *
 *     amqp://user:password@host:port/vhost      mysql://user:password@host:port/database
 *     amqps://user:password@host:port/vhost?cacertfile=/etc/ca.pem
 *     mysql://user:password@host:port/database?tls=on&cacertfile=/etc/ca.pem
 *
 *     jdbc:mysql://host1:port,host2:port/database?user=app&password=secret&sslMode=VERIFY_IDENTITY
 *
 * amqps is TLS, on port 5671 if none is named; for mysql the query turns TLS on. uri_query.c lists the parameters.
 * amqp:// and ssl-mode=DISABLED count as "enabled": false if the settings lack that key.
 *
 * Every part may be left out and then keeps what the settings have (TLS too: amqp:// does not
 * turn TLS off; a host takes the place of a whole list), except the vhost: no
 * path and "/" alone both mean the vhost "/"; "/%2F" is the same in full, "/a%2Fb" is "a/b".
 * Every part is percent-decoded, to any byte but NUL. A character with a meaning in an address (/ ? #
 * @ [ ] % and space) must be encoded in a part. An IPv6 address stands in brackets.
 *
 * Whatever says where or how to connect is obeyed or refused, never ignored. */
#ifndef RELMQ_SETTINGS_URI_H
#define RELMQ_SETTINGS_URI_H

#include "settings/settings.h"
#include "settings/uri_parts.h"

/** The format of a refusal, for a result of relmq__config_unreplaced(). */
#define RELMQ__URI_UNREPLACED "relmq does not replace %s; write the value itself, and a $ that is part of it as %%24"

/** Replaces what the address names; `s` must come from relmq__settings_default() or _load().
 *  RELMQ_ECONFIG names the part, never its text; after a failure `s` is as before. */
[[nodiscard]] relmq_code relmq__uri_rabbitmq(const char *uri, relmq__rabbitmq_settings *s, relmq__error *err);
[[nodiscard]] relmq_code relmq__uri_mysql(const char *uri, relmq__mysql_settings *s, relmq__error *err);

/** Applies an address that a platform made for any client to the section "mysql" or "rabbitmq". A parameter that relmq
 *  does not know is reported and not refused, unless it is about TLS, the way to the server or the login. */
[[nodiscard]] relmq_code relmq__uri_apply(
    const char *uri, const char *section, relmq__settings *s, relmq__uri_report *to, relmq__error *err);

/** Loads the settings for a C API: from a file or a JSON text (not both), with the two addresses on top. Each of the
 *  four may be NULL. Free `s` also after a failure. */
[[nodiscard]] relmq_code relmq__uri_configure(relmq__settings *s, const char *file, const char *text,
    const char *amqp_uri, const char *mysql_dsn, relmq__error *err);

#endif
