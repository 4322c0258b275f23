/* mq/renewal.c - makes a lasting connection follow its password and TLS files.
 *
 * When a connection's token has expired, RabbitMQ from 4.2.6 on closes it, and older brokers refuse what it asks for.
 * So a new token of the same user goes to the open connection. All other credentials need a new connection: the broker
 * ignores a password in connection.update-secret, and closes the connection over a token that it refuses. */
#include <pthread.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/fallback.h"
#include "base/log.h"
#include "mq/connection.h"
#include "settings/config.h"
#include "settings/login.h"

enum {
	ACCEPTED_MS = 2000, /* how long a good login counts for other connections */
	RETRY_FIRST_MS = 1000,
	RETRY_MAX_MS = 30000,
	SLOW_FACTOR = 10,      /* a failed login is followed by a pause of this multiple of its time */
	SKEW_S = 2,            /* the broker's clock may be so far ahead */
	UPDATES_SINCE = 30800, /* the first RabbitMQ with connection.update-secret */
	TRIALS = 16
};

/* The last login that has tested some credentials. The connections of a process share it, so that a wrong password
 * costs one refused login and not one for each partition. */
typedef struct trial {
	uint64_t version;
	bool accepted, logged;
	int64_t until_ms; /* the result counts until then; INT64_MAX while a thread logs in */
	relmq__backoff backoff;
} trial;

static const char fallback_key[] = "rabbitmq";

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static trial trials[TRIALS];

/* The broker checks its limit of connections after the credentials, and the old connection will make room. */
static void log_in(const relmq__conn *c, trial *t)
{
	relmq__error err = {};
	int64_t began_ms = relmq__now_ms();
	bool was_accepted = t->accepted;

	relmq_code code = relmq__conn_try_new_files(c, &err);
	t->accepted = code == RELMQ_OK || relmq__conn_at_limit(&err);
	int64_t now_ms = relmq__now_ms();
	t->until_ms = now_ms +
	    (t->accepted ? ACCEPTED_MS : relmq__backoff_next_ms(&t->backoff) + SLOW_FACTOR * (now_ms - began_ms));

	if (t->accepted && !was_accepted)
		LOG_INFO("rabbitmq", "the password or a TLS file is new, so the connections are renewed");
	else if (!t->accepted && !t->logged)
		LOG_WARN("rabbitmq", "the new password or TLS file does not work yet, so the connections stay: %s",
		    err.text);
	t->logged = true;

	if (t->accepted)
		relmq__fallback_end(RELMQ__FALLBACK_FORMER_PASSWORD, fallback_key);
	else
		(void) relmq__fallback_note(RELMQ__FALLBACK_FORMER_PASSWORD, fallback_key,
		    "rabbitmq: the new password or TLS file does not work, so the connections stay; correct that before the"
		    " next start: %s",
		    err.text);
}

static bool is_accepted(const relmq__conn *c, uint64_t version)
{
	trial *shared = &trials[version % TRIALS];

	(void) pthread_mutex_lock(&lock);
	if (shared->version != version)
		*shared = (trial){ version, .backoff = { .first_ms = RETRY_FIRST_MS, .cap_ms = RETRY_MAX_MS } };
	trial t = *shared;
	bool is_due = relmq__now_ms() >= t.until_ms;
	if (is_due)
		*shared = (trial){ version, .until_ms = INT64_MAX };
	(void) pthread_mutex_unlock(&lock);

	if (!is_due)
		return t.accepted;

	log_in(c, &t);
	(void) pthread_mutex_lock(&lock);
	*shared = t;
	(void) pthread_mutex_unlock(&lock);
	return t.accepted;
}

/* Begins to give the connection the token of the files' accepted version, if that needs no new connection. */
static void update_token(relmq__conn *c)
{
	relmq__login as;
	uint64_t tls_version;
	if (c->login.token.until_s == 0 || relmq__conn_version(c) < UPDATES_SINCE)
		return;

	relmq__login_rabbitmq(&as, c->settings);
	char *token = strdup(as.password);
	relmq__login_end(&as);

	/* A token that was written after the trial is not tested yet. */
	if (token == NULL || relmq__conn_read_files(c, &tls_version) != c->login.better) {
		c->login.better = 0;
		relmq__secret_free(token);
		return;
	}

	(void) relmq__config_trim(token);
	bool fits = relmq__token_validity(token).until_s != 0 && relmq__token_user(token) == c->login.token_user;
	const relmq__tls_session *tls = c->settings->tls.enabled ? &c->tls : NULL;
	bool has_begun = fits && relmq__update_begin(&c->update, c->state, tls, token, c->login.frame_max);
	relmq__secret_free(token);

	/* With new TLS files the connection stays outdated, and takes new tokens until its owner can replace it. */
	if (has_begun && tls_version == c->login.tls_version) {
		c->login.version = c->login.better;
		c->login.better = 0;
	}
}

void relmq__conn_follow_files(relmq__conn *c, bool may_update)
{
	uint64_t tls_version;
	if (c->state == NULL || relmq__update_is_in_flight(&c->update) || relmq__now_ms() < c->login.look_at_ms)
		return;

	uint64_t version = relmq__conn_read_files(c, &tls_version);
	if (version == c->login.version) { /* also if the former files were put back */
		c->login.better = 0;
		relmq__fallback_end(RELMQ__FALLBACK_FORMER_PASSWORD, fallback_key);
		return;
	}
	if (version == c->login.better)
		return;

	c->login.better = is_accepted(c, version) ? version : 0;
	if (c->login.better != 0 && may_update)
		update_token(c);
}

relmq_code relmq__conn_renew(relmq__conn *c, relmq__frame_fn *on_frame, void *arg, relmq__error *err)
{
	relmq__conn_follow_files(c, true);
	if (!relmq__update_is_in_flight(&c->update))
		return RELMQ_OK;

	const relmq__method_call call = {
		.doing = "renew the token", .answer = RELMQ__UPDATE_SECRET_OK, .on_frame = on_frame, .arg = arg
	};
	return relmq__conn_await(c, &call, err);
}

void relmq__conn_renew_or_close(relmq__conn *c)
{
	relmq__error err;

	if (relmq__conn_renew(c, NULL, NULL, &err) != RELMQ_OK) {
		LOG_WARN("rabbitmq", "%s; connecting again", err.text);
		relmq__conn_close(c, false);
	} else if (relmq__conn_is_outdated(c)) {
		relmq__conn_close(c, true);
	}
}

bool relmq__conn_is_outdated(const relmq__conn *c)
{
	return c->state != NULL && c->login.better != 0;
}

bool relmq__conn_token_has_expired(const relmq__conn *c)
{
	return relmq__is_invalid(c->login.token, SKEW_S);
}
