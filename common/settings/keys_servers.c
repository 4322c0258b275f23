/* settings/keys_servers.c - the keys of the connections to the database and the broker. */
#include "settings/keys_rows.h"

const relmq__config_key relmq__host_item = { .type = RELMQ__CONFIG_STRING, .min = 1, .max = 263 };

static const char *const tls_versions[] = { "1.2", "1.3", NULL };

const relmq__config_key relmq__tls_keys[] = {
	/* `enabled` must stay first: an http handler skips this row, because its URL decides about TLS. */
	{ "enabled", BOOL(tls_settings, enabled), UNSET(tls_settings, enabled), .fallback = "false",
	    .flags = RELMQ__CONFIG_BY_HOST,
	    .help = "true: require TLS, with no fallback. false: allow an unencrypted connection. Without this key, "
	            "only loopback is unencrypted: another database must offer TLS, and another broker is refused" },
	{ "verify", BOOL(tls_settings, verify), UNSET(tls_settings, verify), .fallback = "true",
	    .help = "Verify the server's certificate and host name" },
	{ "ca_file", FILE_AT(tls_settings, ca_file), .fallback = "",
	    .help = "PEM file of trusted certificate authorities; empty: the system's" },
	{ "cert_file", FILE_AT(tls_settings, cert_file), .fallback = "",
	    .help = "PEM file with the client certificate and its chain" },
	{ "key_file", FILE_AT(tls_settings, key_file), .fallback = "",
	    .help = "PEM file with the client's private key, without a passphrase" },
	{ "any_name", BOOL(tls_settings, any_name), .fallback = "false",
	    .help = "Accept any host name in a certificate signed by ca_file, like MySQL's VERIFY_CA" },
	{ "min_version", CHOICE(tls_settings, min_version), .fallback = "1.2", .choices = tls_versions,
	    .help = "Minimum TLS version" },
	{ .key = NULL },
};

/* The keys that the section mysql shares with the servers of checks, which relmq only reads. */
/* clang-format off */
#define MYSQL_KEYS(password_help) \
	{ "host", TEXT(mysql_settings, host), .fallback = "127.0.0.1", .min = 1, .max = 255, .instead = "hosts", \
	    .help = "Name or address of the server; write IPv6 without brackets" }, \
	{ "port", INT(mysql_settings, port), .fallback = "3306", .min = 1, .max = 65535, \
	    .help = "TCP port, also for entries in hosts that have no port" }, \
	{ "hosts", LIST(mysql_settings, hosts, char **, host_count), .max = 32, .sub = &relmq__host_item, \
	    .help = "Instead of host: servers in order of preference, as NAME, NAME:PORT or [IPV6]:PORT. When a " \
	            "server is down or read-only, relmq tries the next" }, \
	{ "socket", TEXT(mysql_settings, socket), .fallback = "", .max = 107, .instead = "hosts", \
	    .help = "Unix socket to use instead of host and port; not allowed with hosts or TLS" }, \
	{ "user", TEXT(mysql_settings, user), UNSET(mysql_settings, user), .fallback = "relmq", .min = 1, \
	    .max = 255, .help = "Name of the account" }, \
	{ "password_file", FILE_AT(mysql_settings, password_file), .fallback = "", \
	    .help = (password_help) }, \
	{ "password", SECRET(mysql_settings, password) }, \
	{ "database", TEXT(mysql_settings, database), .fallback = "relmq", .min = 1, .max = 255, \
	    .help = "Database that holds the relmq tables" }, \
	{ "connect_timeout", DURATION(mysql_settings, connect_timeout_ms), .fallback = "5s", .min = SECOND, \
	    .max = 10 * MINUTE, .help = "Time-out for connecting; rounded up to whole seconds" }, \
	{ "read_timeout", DURATION(mysql_settings, read_timeout_ms), .fallback = "30s", .min = SECOND, \
	    .max = 60 * MINUTE, .help = "Time-out for an answer from the server; rounded up to whole seconds" }, \
	{ "write_timeout", DURATION(mysql_settings, write_timeout_ms), .fallback = "30s", .min = SECOND, \
	    .max = 60 * MINUTE, .help = "Time-out for sending a statement; rounded up to whole seconds" }, \
	{ "tls", SECTION(mysql_settings, tls, relmq__tls_settings), .sub = relmq__tls_keys, \
	    .help = "TLS for the database. Without enabled, any other key turns TLS on; only verify or ca_file " \
	            "makes it verify" }
/* clang-format on */

const relmq__config_key relmq__mysql_keys[] = {
	MYSQL_KEYS("File whose first line is the password; empty: the environment variable RELMQ_MYSQL_PASSWORD, "
	           "else the credential relmq.mysql-password"),
	{ "minimal_row_images", BOOL(mysql_settings, minimal_row_images), .fallback = "false",
	    .help = "Keep the payload out of the binary log when relmq updates or deletes a message's row. Debezium "
	            "stops for good at such a row, so leave this off if a program reads this database's changes. The "
	            "account needs SESSION_VARIABLES_ADMIN, on MariaDB BINLOG ADMIN" },
	{ .key = NULL },
};

const relmq__config_key relmq__server_mysql_keys[] = {
	MYSQL_KEYS("File whose first line is the password; empty: no password"),
	{ .key = NULL },
};

const relmq__config_key relmq__rabbitmq_keys[] = {
	{ "host", TEXT(rabbitmq_settings, host), .fallback = "127.0.0.1", .min = 1, .max = 255, .instead = "hosts",
	    .help = "Name or address of the broker; write IPv6 without brackets" },
	{ "port", INT(rabbitmq_settings, port), .fallback = "0", .min = 0, .max = 65535,
	    .help = "TCP port, also for entries in hosts that have no port; 0: 5672, or 5671 with TLS" },
	{ "hosts", LIST(rabbitmq_settings, hosts, char **, host_count), .max = 32, .sub = &relmq__host_item,
	    .help = "Instead of host: nodes of one cluster, as NAME, NAME:PORT or [IPV6]:PORT. relmq starts at a "
	            "random node, and tries the next when a connection fails" },
	{ "vhost", TEXT(rabbitmq_settings, vhost), .fallback = "/", .min = 1, .max = 255,
	    .help = "Name of the virtual host, without percent-encoding" },
	{ "user", TEXT(rabbitmq_settings, user), UNSET(rabbitmq_settings, user), .fallback = "relmq", .min = 1,
	    .max = 255, .help = "Name of the account" },
	{ "password_file", FILE_AT(rabbitmq_settings, password_file), .fallback = "",
	    .help = "File whose first line is the password; empty: the environment variable RELMQ_RABBITMQ_PASSWORD, "
	            "else the credential relmq.rabbitmq-password" },
	{ "password", SECRET(rabbitmq_settings, password) },
	{ "connect_timeout", DURATION(rabbitmq_settings, connect_timeout_ms), .fallback = "5s", .min = 100,
	    .max = 10 * MINUTE,
	    .help = "Time-out for connecting and logging in. relmq parked also waits this long for a queue to answer" },
	{ "send_timeout", DURATION(rabbitmq_settings, send_timeout_ms), .fallback = "15s", .min = SECOND,
	    .max = 10 * MINUTE,
	    .help = "Time-out for sending: relmq closes the connection when the broker accepts no data for this "
	            "long. While relmq publishes, the time during a broker alarm does not count" },
	{ "heartbeat", DURATION(rabbitmq_settings, heartbeat_ms), .fallback = "10s", .min = SECOND, .max = 10 * MINUTE,
	    .flags = RELMQ__CONFIG_WHOLE_SECONDS,
	    .help = "Heartbeat interval; relmq notices a dead broker within two intervals" },
	{ "frame_max", INT(rabbitmq_settings, frame_max), .fallback = "131072", .min = 8 * KIB, .max = MIB,
	    .help = "Maximum size of an AMQP frame, in bytes" },
	{ "management_url", TEXT(rabbitmq_settings, management_url), .fallback = "", .max = 4 * KIB,
	    .help = "URL of the management API, such as http://127.0.0.1:15672. The account needs the tag "
	            "monitoring to check policies, and policymaker to set them with relmq setup; empty: "
	            "policies are neither set nor checked" },
	{ "tls", SECTION(rabbitmq_settings, tls, relmq__tls_settings), .sub = relmq__tls_keys,
	    .help = "TLS for the broker" },
	{ "server_name", TEXT(rabbitmq_settings, server_name), .fallback = "", .max = 255,
	    .help = "With TLS: the name to send (SNI) and to expect in the certificate; empty: the host name" },
	{ .key = NULL },
};
