/* settings/meant.c - which keys an unknown key may stand for: one in another spelling, one of another section, one that
 * other tools call so, or one with a typing error. None is accepted in place of the right key. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/nearest.h"
#include "settings/config_inside.h"

/* What Celery, Spring AMQP, Symfony Messenger, Laravel, MassTransit, Sidekiq and the servers' clients call our keys.
 * Spelling does not count. Ours are ends of paths; of several, those nearest to the unknown key are named. */
static const struct other_name {
	const char *theirs, *ours;
	const char *note; /* or NULL */
} other_names[] = {
	{ "retries max_retries task_max_retries retry_count retry_limit tries max_tries attempts max_deliveries "
	  "delivery_limit",
	    "max_attempts", "It counts the first attempt too" },
	{ "backoff retry_backoff retry_backoff_max retry_strategy retry_policy retry_delay default_retry_delay "
	  "retry_interval retry_intervals retry_in delay delays max_delay initial_interval max_interval intervals "
	  "multiplier retry_delays tiers",
	    "tiers retry_delays", "It lists the delays, such as [\"5s\", \"1m\"]" },
	{ "timeout time_limit task_time_limit soft_time_limit",
	    "handler_timeout connect_timeout read_timeout confirm_timeout within", NULL },
	{ "connection_timeout", "connect_timeout", NULL },
	{ "requested_heartbeat broker_heartbeat heartbeat_interval", "heartbeat", NULL },
	{ "prefetch_count prefetch_multiplier worker_prefetch_multiplier qos", "prefetch", NULL },
	{ "concurrency threads processes max_processes worker_concurrency max_concurrency concurrent_consumers "
	  "concurrent_message_limit workers",
	    "workers concurrency", NULL },
	{ "batch_size", "batch_max", NULL },
	{ "rate_limit throttle", "rate", "It counts calls per second" },
	{ "queue_name", "queue", NULL },
	{ "exchange exchange_name", "publisher.exchanges", "It lists the exchanges that the outbox's rows use" },
	{ "binding_key binding_keys routing_keys", "bindings.routing_key", NULL },
	{ "username login uid", "user", NULL },
	{ "password passwd pass pwd", "password_file", "It names a file with the password" },
	{ "hostname server address", "host", NULL },
	{ "addresses servers", "hosts", NULL },
	{ "db dbname database_name schema", "database", NULL },
	{ "name", "mysql.database", NULL },
	{ "database db mariadb datasource", "mysql", NULL },
	{ "amqp rabbit", "rabbitmq", NULL },
	{ "url uri dsn connection_string database_url broker_url", "mysql.host rabbitmq.host",
	    "For a whole URL, set the variable RELMQ_MYSQL_URL or RELMQ_RABBITMQ_URL" },
	{ "uri endpoint webhook", "url", NULL },
	{ "unix_socket socket_path", "socket", NULL },
	{ "virtual_host", "vhost", NULL },
	{ "ssl use_ssl ssl_mode ssl_options broker_use_ssl secure", "tls",
	    "It is an object, such as {\"enabled\": true}" },
	{ "ca ssl_ca cacert cacertfile ca_certs", "ca_file", NULL },
	{ "cert ssl_cert local_cert", "cert_file", NULL },
	{ "ssl_key local_pk", "key_file", NULL },
	{ "verify_peer reject_unauthorized", "verify", NULL },
	{ "relay producer outbox", "publisher", NULL },
	{ "listener worker", "consumer", NULL },
	{ "logging logger", "log", NULL },
	{ "type", "handler.kind", NULL },
	{ "sql query statement", "handler.statements", NULL },
};

typedef struct search {
	const char *key;
	const char *place;                  /* the path of the key's object, with [] for each index */
	char path[RELMQ__CONFIG_PATH_SIZE]; /* of the key that is being tried */
	int rank;                           /* of the keys that were found; see rank_of() */
	relmq__config_meant *meant;
} search;

enum { BELOW = 100, BESIDE }; /* ranks */

static bool is_separator(char c)
{
	return c != '\0' && strchr("_-.[]", c) != NULL;
}

/* Compares with a word of `len` bytes, without regard to case and separators: maxAttempts is max_attempts. */
static bool is_spelling_of(const char *text, const char *word, size_t len)
{
	for (const char *end = word + len;; text++, word++) {
		while (is_separator(*text) || *text == ' ')
			text++;
		while (word < end && is_separator(*word))
			word++;

		if (word == end || *text == '\0')
			return word == end && *text == '\0';
		if (tolower((unsigned char) *text) != tolower((unsigned char) *word))
			return false;
	}
}

static bool is_among(const char *text, const char *words)
{
	for (size_t len; (len = strcspn(words, " ")) > 0; words += len + (words[len] == ' '))
		if (is_spelling_of(text, words, len))
			return true;
	return false;
}

/* Does the key stand for the end of the path that is being tried? So log_level stands for log.level. */
static bool stands_for_path(const search *s, const char **note)
{
	for (const char *end = s->path; end != NULL; end = strchr(end + 1, '.')) {
		if (is_spelling_of(s->key, end, strlen(end)))
			return true;

		for (size_t i = 0; i < sizeof(other_names) / sizeof(other_names[0]); i++)
			if (is_among(end, other_names[i].ours) && is_among(s->key, other_names[i].theirs)) {
				*note = other_names[i].note;
				return true;
			}
	}
	return false;
}

/* How near a key is: in the same object, below that object, or else by the number of sections that it shares. */
static int rank_of(const char *path, const char *place)
{
	size_t len = strlen(place);
	if (len == 0)
		return strchr(path, '.') == NULL ? BESIDE : 0;
	if (strncmp(path, place, len) == 0 && path[len] == '.')
		return strchr(path + len + 1, '.') == NULL ? BESIDE : BELOW;

	int shared = 0;
	for (size_t i = 0; path[i] != '\0' && path[i] == place[i]; i++)
		if (path[i] == '.')
			shared++;
	return shared;
}

static void try_path(search *s)
{
	const char *note = NULL;
	relmq__config_meant *m = s->meant;
	int rank = rank_of(s->path, s->place);
	if (rank == 0 && s->place[0] == '\0' && is_spelling_of(s->key, s->path, strlen(s->path)))
		rank = 1; /* "mysql.host" names a whole path, and not the end of a longer one */
	if (rank < s->rank || !stands_for_path(s, &note))
		return;

	if (rank > s->rank)
		m->count = 0;
	if (m->count == RELMQ__CONFIG_MEANT_MAX)
		return;

	s->rank = rank;
	if (m->count == 0 || m->note != note) /* a note must hold for all keys that are named */
		m->note = m->count == 0 ? note : NULL;
	(void) snprintf(m->paths[m->count++], sizeof(m->paths[0]), "%s", s->path);
}

static void try_table(search *s, const relmq__config_key *table)
{
	size_t len = strlen(s->path);
	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		(void) snprintf(s->path + len, sizeof(s->path) - len, "%s%s", len > 0 ? "." : "", k->key);
		if (k->type != RELMQ__CONFIG_SECRET)
			try_path(s);

		if (k->type == RELMQ__CONFIG_OBJECT) {
			try_table(s, k->sub);
		} else if (k->type == RELMQ__CONFIG_LIST && k->sub->type == RELMQ__CONFIG_OBJECT) {
			(void) snprintf(s->path + len, sizeof(s->path) - len, "%s%s[]", len > 0 ? "." : "", k->key);
			try_table(s, k->sub->sub);
		}
	}
	s->path[len] = '\0';
}

static void drop_indexes(const char *path, char out[RELMQ__CONFIG_PATH_SIZE])
{
	while (*path != '\0') {
		*out++ = *path;
		path += *path == '[' ? 1 + strspn(path + 1, "0123456789") : 1;
	}
	*out = '\0';
}

void relmq__config_find_meant(const relmq__config_key *root, const relmq__config_key *table, const char *path,
    const char *key, relmq__config_meant *m)
{
	char place[RELMQ__CONFIG_PATH_SIZE];
	search s = { .key = key, .place = place, .meant = m };
	*m = (relmq__config_meant){};
	drop_indexes(path, place);
	try_table(&s, root);

	relmq__nearest near = { .word = key };
	for (const relmq__config_key *k = table; k->key != NULL; k++)
		relmq__nearest_offer(&near, k->key);

	if (s.rank < BELOW && m->note == NULL && near.best != NULL) {
		*m = (relmq__config_meant){ .count = 1, .is_inside = true, .is_typing_error = true };
		(void) snprintf(m->paths[0], sizeof(m->paths[0]), "%s", near.best);
		return;
	}

	m->is_inside = s.rank >= BELOW;
	size_t prefix = m->is_inside && place[0] != '\0' ? strlen(place) + 1 : 0;
	for (size_t i = 0; i < m->count; i++)
		memmove(m->paths[i], m->paths[i] + prefix, strlen(m->paths[i] + prefix) + 1);
}
