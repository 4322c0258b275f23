/* mq/connection.h - one AMQP connection with one channel (number 1); every call has a time bound.
 *
 * There is only one channel because all versions of rabbitmq-c drop frames of other channels while they assemble a
 * body. One thread owns a connection. Knows no database, outbox or inbox. */
#ifndef RELMQ_MQ_CONNECTION_H
#define RELMQ_MQ_CONNECTION_H

#include "base/error.h"
#include "mq/amqp.h"
#include "mq/secret_update.h"
#include "mq/tls.h"
#include "mq/watchdog.h"
#include "settings/expiry.h"
#include "settings/hosts.h"
#include "settings/renewed.h"
#include "settings/settings.h"

enum { RELMQ__CHANNEL = 1 };
enum { RELMQ__LOGIN_FILES = 4 }; /* the password, the certificate, its key, the authorities */

typedef struct relmq__conn {
	amqp_connection_state_t state; /* NULL while closed */
	const relmq__rabbitmq_settings *settings;
	relmq__hosts hosts; /* zero at first; kept from one opening to the next */
	relmq__watch watch;
	relmq__tls_session tls;
	relmq__secret_update update;
	bool watched;
	bool may_idle;       /* agrees on no heartbeats */
	uint64_t generation; /* raised at every opening of the channel */
	struct {             /* see renewal.c */
		relmq__file_version files[RELMQ__LOGIN_FILES];
		uint64_t version;     /* of the files that the connection uses; 0: an older password */
		uint64_t tls_version; /* of the TLS files among them */
		uint64_t better;      /* another version, which the broker accepts; 0: none */
		int64_t look_at_ms;
		relmq__validity token;
		uint64_t token_user; /* relmq__token_user() */
		size_t frame_max;    /* as agreed with the broker */
	} login;
} relmq__conn;

/** Connect, log in with relmq's capabilities (blocked, consumer_cancel_notify, confirms) and open the channel. Blocks
 *  at most 2 * connect_timeout + a few round trips. The broker's management shows `name` for this connection.
 *
 *  One call tries one broker. The first broker of a list is chosen at random, so that many programs spread. After a
 *  failed opening or a lost connection, the next call tries the next broker. */
[[nodiscard]] relmq_code relmq__conn_open(
    relmq__conn *c, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err);
/** Try every broker of the list in turn; for a tool that runs once. */
[[nodiscard]] relmq_code relmq__conn_open_any(
    relmq__conn *c, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err);
/** Like relmq__conn_open_any(), but without heartbeats; for a tool that waits for something else between its requests.
 *  rabbitmq-c sends heartbeats only inside its calls, so the broker would close the connection meanwhile. */
[[nodiscard]] relmq_code relmq__conn_open_idle(
    relmq__conn *c, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err);
/** Open channel 1 again after the broker closed it. */
[[nodiscard]] relmq_code relmq__conn_reopen_channel(relmq__conn *c, relmq__error *err);
/** Accepts header frames over the agreed frame size: the broker adds its own headers to a full frame, and sends the
 *  result as one frame. Call this right after opening, and never on a connection that publishes. */
[[nodiscard]] relmq_code relmq__conn_take_long_headers(relmq__conn *c, relmq__error *err);
/** The version of the connected broker: 40301 for RabbitMQ 4.3.1; 0 for another product. */
unsigned relmq__conn_version(const relmq__conn *c);
/** `graceful` tells the broker and waits for its answer, bounded by send_timeout; otherwise the
 *  connection counts as lost. Idempotent. */
void relmq__conn_close(relmq__conn *c, bool graceful);

typedef relmq_code relmq__frame_fn(void *arg, const amqp_frame_t *frame, relmq__error *err);

/** The owner of a lasting connection calls this often, or one of the next two functions. Gives the connection a new
 *  token of its user, and waits for the broker's answer; `on_frame` is as in relmq__method_call. Other new credentials
 *  make the connection outdated. After a change of a file, this first tests the files with a login of its own, and then
 *  blocks like relmq__conn_open(): files that do not work must end no working connection.
 *  RELMQ_EBROKER: the connection is lost, close it. */
[[nodiscard]] relmq_code relmq__conn_renew(relmq__conn *c, relmq__frame_fn *on_frame, void *arg, relmq__error *err);
/** For a connection that only asks: closes it if it is outdated or lost. The owner then opens it again. */
void relmq__conn_renew_or_close(relmq__conn *c);
/** For a connection that publishes, which a broker with an alarm does not answer: only begins the update
 *  (mq/secret_update.h). Without `may_update`, a new token too makes the connection outdated. */
void relmq__conn_follow_files(relmq__conn *c, bool may_update);
/** Whether those functions have found credentials that need a new connection: a password, a TLS file, or the token of
 *  another user. The owner should close the connection soon, and open it again. */
bool relmq__conn_is_outdated(const relmq__conn *c);
/** Whether the broker may by now refuse whatever needs a right, because the login's token has expired. */
bool relmq__conn_token_has_expired(const relmq__conn *c);
/** For renewal.c: the version of the files as they are now; and that login. */
uint64_t relmq__conn_read_files(relmq__conn *c, uint64_t *tls_version);
[[nodiscard]] relmq_code relmq__conn_try_new_files(const relmq__conn *c, relmq__error *err);

int relmq__conn_fd(const relmq__conn *c); /* -1 while closed */
/** True when a wait for the fd would sleep on frames that are already in memory. */
bool relmq__conn_has_buffered(const relmq__conn *c);

/** For how long no byte has arrived, also no heartbeat, which rabbitmq-c does not pass on. 0 if that is not known, or
 *  the connection has no heartbeats. */
int64_t relmq__conn_quiet_ms(const relmq__conn *c);

/** A corked connection sends only full packets; the rest leaves when the cork is taken off, or after 200 ms. Without a
 *  cork rabbitmq-c makes a packet of each message, which costs both sides more than the bytes do. */
void relmq__conn_cork(const relmq__conn *c, bool on);

/** Makes the kernel keep a connection whose peer does not read, for an owner that watches the progress of its own
 *  writes (mq/output.h): a broker with an alarm reads nothing for as long as the alarm lasts. */
void relmq__conn_allow_full_socket(const relmq__conn *c);

/** Put these around each call of rabbitmq-c that may block: the watchdog shuts the socket down after send_timeout. */
void relmq__conn_begin(relmq__conn *c);
void relmq__conn_end(relmq__conn *c);

/* `native` of an error, in place of the broker's 404: the queue exists, but its node or its process does not run. */
enum { RELMQ__QUEUE_DOWN = 1404 };

/** Turn a status of rabbitmq-c, or the reply of an RPC, into an error. */
relmq_code relmq__conn_fail_status(const relmq__conn *c, int status, const char *doing, relmq__error *err);
relmq_code relmq__conn_fail_reply(const relmq__conn *c, amqp_rpc_reply_t reply, const char *doing, relmq__error *err);
/** Was the failure a limit of the broker, such as max-connections, max-channels or max-queues? */
bool relmq__conn_at_limit(const relmq__error *err);
/** Is the queue missing or down? That says nothing about other queues, and the connection can still be used. */
static inline bool relmq__queue_is_away(const relmq__error *err)
{
	return err->native == AMQP_NOT_FOUND || err->native == RELMQ__QUEUE_DOWN;
}
/** Was this reply a channel.close of the broker? Then the channel can be opened again. */
bool relmq__reply_closed_channel(amqp_rpc_reply_t reply);

/** `bytes` as printable text for a message: cut to `size`, NUL-terminated; returns `out`. */
const char *relmq__bytes_text(amqp_bytes_t bytes, char *out, size_t size);

typedef struct relmq__method_call {
	const char *doing; /* for an error's text */
	amqp_method_number_t method, answer;
	void *arguments;           /* rabbitmq-c's struct for `method` */
	relmq__frame_fn *on_frame; /* gets each other frame that comes before the answer; NULL: those are dropped */
	void *arg;
} relmq__method_call;

/** Sends a method, and waits for its answer. A connection that has a consumer must use this function: rabbitmq-c's own
 *  calls keep all deliveries in memory that come before the answer, which can be the whole prefetch. */
[[nodiscard]] relmq_code relmq__conn_call(relmq__conn *c, const relmq__method_call *call, relmq__error *err);
/** The second half of relmq__conn_call(): waits for `answer`. */
[[nodiscard]] relmq_code relmq__conn_await(relmq__conn *c, const relmq__method_call *call, relmq__error *err);
/** Reads the next frame, and sends heartbeats that are due. Returns a status of rabbitmq-c. */
int relmq__conn_read_frame(relmq__conn *c, amqp_frame_t *frame, int64_t wait_ms);

#endif
