/* support/fakes/fakebroker.h - a scripted broker, for behaviour that a real broker shows rarely or never. Only the
 * handshake is automatic. The test commands confirms, returns, closes, alarms, silence and invalid frames.
 *
 * One thread serves one client on a loopback port; a new client replaces the old one. Any thread may give a command,
 * which returns false if no client is connected. This file uses neither Criterion nor a database. */
#ifndef RELMQ_TEST_FAKE_BROKER_H
#define RELMQ_TEST_FAKE_BROKER_H

#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "mq/amqp.h"

/* The fail point of a relay on this broker. After a late confirm the relay would open a second connection, and the
 * broker would then close the first. */
#define FAKE_NEVER_LATE "publisher.late_ms=3600000"

/* The broker's automatic answers, in the order of the handshake. */
typedef enum fake_answer {
	FAKE_START,
	FAKE_TUNE,
	FAKE_OPEN_OK,
	FAKE_CHANNEL_OPEN_OK,
	FAKE_SELECT_OK,
	FAKE_CLOSE_OK,
	FAKE_ALL
} fake_answer;

/* A publish that came whole. Owned by the broker, until fake_stop(). */
typedef struct fake_publish {
	int session;  /* openings of a channel, from 1: tags count anew in each */
	uint64_t tag; /* as the broker counts */
	char id[256], exchange[256], routing_key[256];
	relmq__buf header; /* payload of its header frame, as it came */
	relmq__buf body;
} fake_publish;

typedef struct fake {
	/* set before fake_start(), or left zero */
	void (*on_publish)(void *arg, const fake_publish *p); /* on the broker's thread, locked */
	void *arg;
	uint32_t frame_max; /* proposed at login, and used to split bodies; 0: 131072 */
	/* for the test to read */
	int64_t port;
	/* private */
	pthread_t thread;
	pthread_mutex_t lock; /* recursive: commands may come from on_publish */
	pthread_cond_t changed;
	int listener, wake[2], fd;
	bool quit, deaf, mute, batch, reset;
	bool open, selected, channel_closing, connection_closing; /* of the current client */
	fake_answer silent_from;
	size_t piece;
	int callers, session, closes_ok, heartbeats;
	uint64_t tag;
	int64_t heartbeat_due_ms;
	relmq__buf in, out, client; /* client: the last start-ok, raw */
	fake_publish *part;         /* a publish whose body is incomplete */
	uint64_t part_left;
	fake_publish **publishes;
	size_t count, room, taken;
} fake;

void fake_start(fake *f);
void fake_stop(fake *f);

/* --- what the server received --- */
/** The next publish, in the order of arrival; NULL: none within `ms`. */
const fake_publish *fake_next(fake *f, int64_t ms);
size_t fake_published(fake *f);
int fake_callers(fake *f);    /* connections that were made                       */
int fake_session(fake *f);    /* openings of a channel                            */
int fake_closes_ok(fake *f);  /* answered closes of a channel or connection */
int fake_heartbeats(fake *f); /* of the client */
/** Did the client announce this capability at login? */
bool fake_announced(fake *f, const char *capability);

/* --- what the broker sends --- */
bool fake_ack(fake *f, uint64_t tag, bool multiple);
bool fake_nack(fake *f, uint64_t tag, bool multiple);
/** The same for a publish, and only while its session lasts. */
bool fake_confirm(fake *f, const fake_publish *p, bool multiple, bool ack);
/** basic.return of what was published; the confirm that follows is another command. */
bool fake_return(fake *f, const fake_publish *p, int code, const char *text);
/** The method frame of a return, without the content that must follow. */
bool fake_return_bare(fake *f, const fake_publish *p, int code, const char *text);
/** Like a real broker, ignores the client's frames until the client has answered the close. */
bool fake_close_channel(fake *f, int code, const char *text);
bool fake_close_connection(fake *f, int code, const char *text);
bool fake_blocked(fake *f, bool blocked);
/** A method frame; `format`, a letter an argument: b octet, w short, l long, L long long,
 *  s short string, S long string or table. */
bool fake_method(fake *f, int channel, amqp_method_number_t id, const char *format, ...);
bool fake_frame(fake *f, int type, int channel, const void *payload, size_t len);
bool fake_raw(fake *f, const void *bytes, size_t len);

/* --- how the broker behaves --- */
/** The broker omits this answer and the later ones. With FAKE_ALL the broker gives all answers. */
void fake_silent_from(fake *f, fake_answer answer);
/** Stops the heartbeats, which otherwise come twice a second. */
void fake_mute(fake *f, bool mute);
/** The broker stops reading from the current client, and does not notice a disconnect. */
void fake_stop_reading(fake *f);
/** Everything is sent in pieces of so many bytes, a send each; 0: whole. */
void fake_split(fake *f, size_t piece);
/** Collects the broker's output until the batch ends, then sends the output at once. */
void fake_batch(fake *f, bool begin);
/** Ends a batch, and puts its bytes into `out` instead of sending them. */
void fake_take_batch(fake *f, relmq__buf *out);
/** Both end the connection. A reset destroys the bytes that the client has not read; a hang-up does not. */
void fake_reset(fake *f);
void fake_hang_up(fake *f);

/** Keeps on_publish from running between several commands. */
void fake_lock(fake *f);
void fake_unlock(fake *f);

#endif
