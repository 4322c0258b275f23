/* mq/connection.c - connects, logs in and closes, and turns rabbitmq-c's failures into error records. */
#include "mq/connection.h"

#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <relmq/version.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/redact.h"
#include "mq/fields.h"
#include "settings/config.h"
#include "settings/login.h"

enum { LOGIN_BYTES = 1024 }; /* more than the login's frame takes without the password */
enum { WHERE_SIZE = 640 };   /* for a host and a virtual host of 255 bytes each */
enum { LOOK_MS = 250 };      /* between two looks at a connection's files */

static struct timeval to_timeval(int64_t ms)
{
	struct timeval tv = { ms / 1000, (ms % 1000) * 1000 };
	return tv;
}

const char *relmq__bytes_text(amqp_bytes_t bytes, char *out, size_t size)
{
	size_t n = relmq__min(bytes.len, size - 1);
	if (n > 0)
		memcpy(out, bytes.bytes, n);
	out[n] = '\0';

	for (size_t i = 0; i < n; i++)
		if (out[i] == '\0' || out[i] == '\n' || out[i] == '\r')
			out[i] = ' ';
	return out;
}

static const char *where(const relmq__conn *c, char *out, size_t size)
{
	(void) relmq__fit_text(out, size, "rabbitmq %s vhost %s", c->hosts.text, c->settings->vhost);
	return out;
}

relmq_code relmq__conn_fail_status(const relmq__conn *c, int status, const char *doing, relmq__error *err)
{
	char at[WHERE_SIZE];
	const char *text = amqp_error_string2(status);
	if (c->watched && atomic_load(&c->watch.fired))
		text = "no progress within send_timeout; the socket was shut down";
	return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, status, "%s: %s: %s",
	    where(c, at, sizeof(at)), doing, text);
}

/* Does the text of a 404 say that the queue exists, but that its node is down, or its process has stopped, crashed or
 * not answered? The text's start decides: a queue's name can contain any words, and the broker cuts a long text. */
static bool says_down(const char *text)
{
	static const char *const beginnings[] = { "NOT_FOUND - home node '", "NOT_FOUND - queue '",
		"NOT_FOUND - failed to perform operation on " };
	for (size_t i = 0; i < sizeof(beginnings) / sizeof(beginnings[0]); i++)
		if (strncmp(text, beginnings[i], strlen(beginnings[i])) == 0)
			return strstr(text, "' not found") == NULL;
	return false;
}

/* RabbitMQ answers 530 both for a missing right and at a limit of connections or channels, and 404 both for a missing
 * queue and for one that is down. Only the reply's text differs, so this function alone reads the text. It reports a
 * limit as 506, resource error. */
static int native_of(int code, amqp_bytes_t reason)
{
	char text[256];
	(void) relmq__bytes_text(reason, text, sizeof(text));
	bool at_limit = strstr(text, "connection limit") != NULL || strstr(text, "has reached the maximum") != NULL;
	if (code == AMQP_NOT_FOUND && says_down(text))
		return RELMQ__QUEUE_DOWN;
	return code == AMQP_NOT_ALLOWED && at_limit ? AMQP_RESOURCE_ERROR : code;
}

bool relmq__conn_at_limit(const relmq__error *err)
{
	return err->code == RELMQ_EBROKER && err->origin == RELMQ_FROM_AMQP && err->native == AMQP_RESOURCE_ERROR;
}

relmq_code relmq__conn_fail_reply(const relmq__conn *c, amqp_rpc_reply_t reply, const char *doing, relmq__error *err)
{
	char at[WHERE_SIZE];
	char text[256];
	int code = 0;
	amqp_bytes_t reason = amqp_empty_bytes;

	if (reply.reply_type == AMQP_RESPONSE_LIBRARY_EXCEPTION)
		return relmq__conn_fail_status(c, reply.library_error, doing, err);

	if (reply.reply_type == AMQP_RESPONSE_SERVER_EXCEPTION && reply.reply.id == AMQP_CONNECTION_CLOSE_METHOD) {
		amqp_connection_close_t *m = reply.reply.decoded;
		code = m->reply_code;
		reason = m->reply_text;
	} else if (reply.reply_type == AMQP_RESPONSE_SERVER_EXCEPTION && reply.reply.id == AMQP_CHANNEL_CLOSE_METHOD) {
		amqp_channel_close_t *m = reply.reply.decoded;
		code = m->reply_code;
		reason = m->reply_text;
	} else {
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, 0,
		    "%s: %s: unexpected answer", where(c, at, sizeof(at)), doing);
	}

	/* A caller may append a clause, so the broker's full stop goes. The dots of a text that it has cut stay. */
	size_t len = strlen(relmq__bytes_text(reason, text, sizeof(text)));
	if (len > 1 && text[len - 1] == '.' && text[len - 2] != '.')
		text[len - 1] = '\0';

	return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, native_of(code, reason),
	    "%s: %s: %d %s", where(c, at, sizeof(at)), doing, code, relmq__redact(text));
}

bool relmq__reply_closed_channel(amqp_rpc_reply_t reply)
{
	return reply.reply_type == AMQP_RESPONSE_SERVER_EXCEPTION && reply.reply.id == AMQP_CHANNEL_CLOSE_METHOD;
}

int relmq__conn_fd(const relmq__conn *c)
{
	return c->state != NULL ? amqp_get_sockfd(c->state) : -1;
}

bool relmq__conn_has_buffered(const relmq__conn *c)
{
	if (amqp_frames_enqueued(c->state) || amqp_data_in_buffer(c->state))
		return true;
	return c->settings->tls.enabled && relmq__conn_fd(c) >= 0 && relmq__tls_has_input(&c->tls);
}

int64_t relmq__conn_quiet_ms(const relmq__conn *c)
{
	struct tcp_info info;
	socklen_t size = sizeof(info);

	if (amqp_get_heartbeat(c->state) == 0)
		return 0;
	if (getsockopt(relmq__conn_fd(c), IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
		return 0;
	return info.tcpi_last_data_recv;
}

void relmq__conn_cork(const relmq__conn *c, bool on)
{
	int value = on;
	(void) setsockopt(relmq__conn_fd(c), IPPROTO_TCP, TCP_CORK, &value, sizeof(value));
}

void relmq__conn_allow_full_socket(const relmq__conn *c)
{
	unsigned never = 0;
	int whole_buffer = INT_MAX; /* under a lower TCP_NOTSENT_LOWAT, a writable socket could block */
	(void) setsockopt(relmq__conn_fd(c), IPPROTO_TCP, TCP_USER_TIMEOUT, &never, sizeof(never));
	(void) setsockopt(relmq__conn_fd(c), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &whole_buffer, sizeof(whole_buffer));
}

void relmq__conn_begin(relmq__conn *c)
{
	if (!c->watched)
		return;
	relmq__loop_wait_for_server(c->settings->send_timeout_ms);
	relmq__watch_begin(&c->watch, c->settings->send_timeout_ms);
}

void relmq__conn_end(relmq__conn *c)
{
	relmq__loop_resume();
	if (c->watched)
		relmq__watch_end(&c->watch);
}

/* rabbitmq-c announces only two capabilities by itself. The broker reports an alarm only with connection.blocked, and a
 * deleted queue only with consumer_cancel_notify. */
static amqp_rpc_reply_t login(relmq__conn *c, const char *name, const char *password)
{
	const relmq__rabbitmq_settings *s = c->settings;
	amqp_table_entry_t caps[] = {
		relmq__entry_true("publisher_confirms"),
		relmq__entry_true("basic.nack"),
		relmq__entry_true("consumer_cancel_notify"),
		relmq__entry_true("connection.blocked"),
		relmq__entry_true("authentication_failure_close"),
	};
	amqp_table_entry_t entries[] = {
		relmq__entry_text("product", amqp_cstring_bytes("relmq")),
		relmq__entry_text("version", amqp_cstring_bytes(RELMQ_VERSION)),
		relmq__entry_text("connection_name", amqp_cstring_bytes(name)),
		{ amqp_cstring_bytes("capabilities"), { AMQP_FIELD_KIND_TABLE, { .table = { 5, caps } } } },
	};
	amqp_table_t properties = { 4, entries };

	int heartbeat_s = c->may_idle ? 0 : (int) (s->heartbeat_ms / 1000);
	return amqp_login_with_properties(c->state, s->vhost, 0, (int) s->frame_max, heartbeat_s, &properties,
	    AMQP_SASL_METHOD_PLAIN, s->user, password);
}

relmq_code relmq__conn_reopen_channel(relmq__conn *c, relmq__error *err)
{
	relmq__conn_begin(c);
	bool opened = amqp_channel_open(c->state, RELMQ__CHANNEL) != NULL;
	relmq__conn_end(c);
	if (!opened)
		return relmq__conn_fail_reply(c, amqp_get_rpc_reply(c->state), "open channel", err);
	c->generation++;
	return RELMQ_OK;
}

/* The error tells a bad certificate, a server without TLS and a closed port apart. */
static relmq_code fail_connect(const relmq__conn *c, int status, relmq__error *err)
{
	char at[WHERE_SIZE];
	const char *why = c->settings->tls.enabled ? relmq__tls_reason(status, c->tls.verdict) : NULL;
	if (why == NULL && status == AMQP_STATUS_SOCKET_ERROR) /* rabbitmq-c loses the cause */
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, status,
		    "%s: cannot connect: refused or unreachable; check that a broker listens there",
		    where(c, at, sizeof(at)));

	if (why == NULL)
		return relmq__conn_fail_status(c, status, "connect", err);
	return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, status, "%s: TLS refused: %s%s",
	    where(c, at, sizeof(at)), why, relmq__tls_remedy(c->tls.verdict));
}

static relmq_code connect_socket(relmq__conn *c, relmq__error *err)
{
	const relmq__rabbitmq_settings *s = c->settings;
	struct timeval bound = to_timeval(s->connect_timeout_ms);

	if (s->tls.enabled) {
		bool renamed = s->server_name != NULL && s->server_name[0] != '\0';
		if (relmq__tls_socket(c->state, &s->tls, renamed ? s->server_name : c->hosts.name, &c->tls, err) ==
		    NULL)
			return RELMQ_EBROKER;
	} else if (amqp_tcp_socket_new(c->state) == NULL) {
		return relmq__fail_nomem(err);
	}

	/* The time-out covers the TLS handshake too. */
	int rc = amqp_socket_open_noblock(amqp_get_socket(c->state), c->hosts.name, (int) c->hosts.port, &bound);
	if (rc != AMQP_STATUS_OK)
		return fail_connect(c, rc, err);

	int fd = amqp_get_sockfd(c->state);
	unsigned limit = (unsigned) s->send_timeout_ms;
	/* The kernel ends the connection when the peer acknowledges no bytes for this long. */
	(void) setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit, sizeof(limit));

	c->watched = relmq__watch_add(&c->watch, fd);
	return c->watched ? RELMQ_OK : relmq__fail_nomem(err);
}

/* Is the agreed frame size at least AMQP's minimum? Old rabbitmq-c agrees to less, which holds no message. */
static bool has_frames(const relmq__conn *c)
{
	return amqp_get_frame_max(c->state) >= AMQP_FRAME_MIN_SIZE;
}

/* The password travels in one frame, before a frame size is agreed, and rabbitmq-c begins with 64 KiB. It changes that
 * size only after it has read something, so it is handed a protocol header first. */
static bool make_room_for(amqp_connection_state_t state, size_t password_len)
{
	char header[] = { 'A', 'M', 'Q', 'P', 0, 0, 9, 1 };
	amqp_frame_t frame;
	if (password_len + LOGIN_BYTES <= (size_t) amqp_get_frame_max(state))
		return true;
	return amqp_handle_input(state, (amqp_bytes_t){ sizeof(header), header }, &frame) > 0 &&
	    frame.frame_type != 0 &&
	    amqp_tune_connection(state, 0, (int) password_len + LOGIN_BYTES, 0) == AMQP_STATUS_OK;
}

/* The server's properties come with its first frame. A port for TLS or HTTP only hangs up, and so does a balancer
 * without a broker, so the cause cannot be told more exactly. */
static relmq_code fail_without_greeting(const relmq__conn *c, int status, relmq__error *err)
{
	(void) relmq__conn_fail_status(c, status, "the server does not greet in AMQP", err);
	const char *remedy = c->settings->tls.enabled
	    ? "check that the broker runs, that this is its port for AMQP with TLS (usually 5671) and not that of the "
	      "management page (15671), and whether it wants a client certificate"
	    : "check that the broker runs, and that this is its port for AMQP (usually 5672), not that of the "
	      "management page (15672) or of TLS (5671), which needs amqps:// or rabbitmq.tls.enabled";

	(void) relmq__fit_text(err->text, sizeof(err->text), "%s; %s", err->text, remedy);
	return RELMQ_EBROKER;
}

/* RabbitMQ tells only its own log why it refuses a login. */
static void add_login_remedy(const relmq__conn *c, relmq__error *err)
{
	const char *remedy = NULL;
	if (err->native == AMQP_NOT_ALLOWED)
		remedy = "rabbitmq.vhost must exist (rabbitmqctl add_vhost), and the account needs permissions in it";
	else if (err->native == AMQP_ACCESS_REFUSED && strcmp(c->settings->user, "guest") == 0)
		remedy = "RabbitMQ lets guest in only on its own machine, so use an account of your own";
	else if (err->native == AMQP_ACCESS_REFUSED)
		remedy = "check rabbitmq.user and its password";

	if (remedy != NULL)
		(void) relmq__fit_text(err->text, sizeof(err->text), "%s; %s", err->text, remedy);
}

static relmq_code log_in(relmq__conn *c, const char *name, const relmq__login *as, relmq__error *err)
{
	struct timeval bound = to_timeval(c->settings->connect_timeout_ms);
	size_t password_len = strlen(as->password);
	if (!make_room_for(c->state, password_len))
		return relmq__fail_nomem(err);

	(void) amqp_set_handshake_timeout(c->state, &bound);
	(void) amqp_set_rpc_timeout(c->state, &bound);

	relmq__conn_begin(c);
	amqp_rpc_reply_t reply = login(c, name, as->password);
	relmq__conn_end(c);

	if (reply.reply_type == AMQP_RESPONSE_NORMAL && has_frames(c))
		return relmq__conn_reopen_channel(c, err);
	if (reply.reply_type == AMQP_RESPONSE_NORMAL)
		return relmq__fail(err, RELMQ_EBROKER, RELMQ_F_RETRY,
		    "rabbitmq %s wants frames of %d bytes: AMQP's least is %d", c->hosts.text,
		    amqp_get_frame_max(c->state), AMQP_FRAME_MIN_SIZE);

	bool has_greeted = amqp_get_server_properties(c->state)->num_entries > 0;
	if (reply.reply_type == AMQP_RESPONSE_LIBRARY_EXCEPTION && !has_greeted)
		return fail_without_greeting(c, reply.library_error, err);

	char doing[RELMQ__ERROR_TEXT_SIZE];
	(void) relmq__fit_text(doing, sizeof(doing), "log in as %s%s", c->settings->user, as->remark);
	/* RabbitMQ hangs up without a word over a frame that is too large for it. */
	if (reply.reply_type == AMQP_RESPONSE_LIBRARY_EXCEPTION && password_len + LOGIN_BYTES > AMQP_FRAME_MIN_SIZE)
		(void) snprintf(doing, sizeof(doing),
		    "log in with a token of %zu bytes (is the broker's initial_frame_max at least %zu?)", password_len,
		    password_len + LOGIN_BYTES);

	relmq_code code = relmq__conn_fail_reply(c, reply, doing, err);
	add_login_remedy(c, err);
	return code;
}

static relmq_code open_as(relmq__conn *c, const char *name, const relmq__login *as, relmq__error *err)
{
	c->watched = false;
	c->state = amqp_new_connection();
	if (c->state == NULL)
		return relmq__fail_nomem(err);

	relmq__loop_wait_for_server(c->settings->connect_timeout_ms);
	relmq_code code = connect_socket(c, err);
	relmq__loop_resume();
	if (code == RELMQ_OK)
		code = log_in(c, name, as, err);

	if (code != RELMQ_OK)
		relmq__conn_close(c, false);
	return code;
}

uint64_t relmq__conn_read_files(relmq__conn *c, uint64_t *tls_version)
{
	char joined[PATH_MAX];
	const relmq__rabbitmq_settings *s = c->settings;
	const char *const paths[RELMQ__LOGIN_FILES] = { relmq__secret_path(s->password_file, s->credential, joined),
		s->tls.cert_file, s->tls.key_file, s->tls.ca_file };
	uint64_t parts[RELMQ__LOGIN_FILES + 1] = { [RELMQ__LOGIN_FILES] = relmq__hash(s->user, strlen(s->user)) };

	for (size_t i = 0; i < (s->tls.enabled ? RELMQ__LOGIN_FILES : 1); i++) {
		(void) relmq__file_changed(&c->login.files[i], paths[i]);
		parts[i] = c->login.files[i].content;
	}

	c->login.look_at_ms = relmq__now_ms() + LOOK_MS;
	*tls_version = relmq__hash(parts + 1, sizeof(parts) - sizeof(parts[0]));
	return relmq__hash(parts, sizeof(parts));
}

/* Opens the connection to the broker of c->hosts. The files' version is read before the files themselves, so that no
 * change in between is missed. */
static relmq_code open_picked(relmq__conn *c, const char *name, bool may_fall_back, relmq__error *err)
{
	relmq__error why = {};
	relmq__login as;
	relmq__hosts picked = c->hosts;

	uint64_t version = relmq__conn_read_files(c, &c->login.tls_version);
	relmq__login_rabbitmq(&as, c->settings);
	relmq_code code = open_as(c, name, &as, &why);

	while (code != RELMQ_OK && why.native == AMQP_ACCESS_REFUSED) {
		if (!relmq__login_next(&as))
			break;
		if (as.is_older && !may_fall_back)
			break;
		c->hosts = picked;
		code = open_as(c, name, &as, &why);
	}

	c->login.version = as.is_older ? 0 : version;
	c->login.better = 0;
	c->login.token = relmq__token_validity(as.password);
	c->login.token_user = relmq__token_user(as.password);
	if (code == RELMQ_OK) {
		c->login.frame_max = (size_t) amqp_get_frame_max(c->state);
		relmq__login_note_success(&as);
	}
	relmq__login_end(&as);

	if (code != RELMQ_OK && err != NULL) {
		*err = why;
		relmq__login_blame_certificate(&c->settings->tls, "rabbitmq", err);
	}
	return code;
}

relmq_code relmq__conn_open(
    relmq__conn *c, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err)
{
	const relmq__servers servers = { settings->hosts, settings->host_count, settings->host, settings->port };
	relmq__hosts_pick(&c->hosts, &servers, true);
	c->settings = settings;
	return open_picked(c, name, true, err);
}

relmq_code relmq__conn_try_new_files(const relmq__conn *c, relmq__error *err)
{
	relmq__conn second = { .settings = c->settings, .hosts = c->hosts };
	relmq_code code = open_picked(&second, "relmq check of new credentials", false, err);
	relmq__conn_close(&second, true);
	return code;
}

relmq_code relmq__conn_open_any(
    relmq__conn *c, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err)
{
	relmq__error last, refusal = {};
	relmq_code code = relmq__conn_open(c, settings, name, &last);

	for (size_t left = settings->host_count; code != RELMQ_OK && left > 1; left--) {
		LOG_WARN("rabbitmq", "%s; trying the next broker", last.text);
		if (last.native == AMQP_ACCESS_REFUSED || last.native == AMQP_NOT_ALLOWED)
			refusal = last;
		code = relmq__conn_open(c, settings, name, &last);
	}

	if (code != RELMQ_OK && refusal.code != RELMQ_OK) /* it says more than a node that is down */
		last = refusal;
	if (code != RELMQ_OK && err != NULL)
		*err = last;
	return code == RELMQ_OK ? RELMQ_OK : last.code;
}

relmq_code relmq__conn_open_idle(
    relmq__conn *c, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err)
{
	c->may_idle = true;
	return relmq__conn_open_any(c, settings, name, err);
}

/* Raises the frame size only inside rabbitmq-c, which would otherwise end the connection at each oversized header. */
relmq_code relmq__conn_take_long_headers(relmq__conn *c, relmq__error *err)
{
	enum { LONG_FRAME = 1 << 20 };
	int rc =
	    amqp_tune_connection(c->state, amqp_get_channel_max(c->state), LONG_FRAME, amqp_get_heartbeat(c->state));
	return rc == AMQP_STATUS_OK ? RELMQ_OK : relmq__conn_fail_status(c, rc, "tune", err);
}

static const char *server_says(const relmq__conn *c, const char *name, char *out, size_t size)
{
	const amqp_table_t *t = amqp_get_server_properties(c->state);
	const amqp_field_value_t *v = t != NULL ? relmq__entry_find(t, name) : NULL;
	return v != NULL && v->kind == AMQP_FIELD_KIND_UTF8 ? relmq__bytes_text(v->value.bytes, out, size) : "";
}

unsigned relmq__conn_version(const relmq__conn *c)
{
	char text[32];
	unsigned long version = 0;
	if (strcmp(server_says(c, "product", text, sizeof(text)), "RabbitMQ") != 0)
		return 0;

	const char *at = server_says(c, "version", text, sizeof(text));
	for (int part = 0; part < 3; part++) {
		char *end;
		version = version * 100 + strtoul(at, &end, 10) % 100;
		at = *end == '.' ? end + 1 : end;
	}
	return (unsigned) version;
}

static bool is_method(const amqp_frame_t *f, amqp_channel_t channel, amqp_method_number_t method)
{
	return f->frame_type == AMQP_FRAME_METHOD && f->channel == channel && f->payload.method.id == method;
}

static int read_during_update(relmq__conn *c, amqp_frame_t *frame, int64_t wait_ms)
{
	int status = relmq__update_read_frame(&c->update, frame, wait_ms);
	if (status == AMQP_STATUS_OK && is_method(frame, 0, RELMQ__UPDATE_SECRET_OK)) {
		LOG_DEBUG("rabbitmq", "a connection to %s has its new token", c->hosts.text);
		c->login.token = c->update.token;
		relmq__update_end(&c->update);
	}
	return status;
}

/* rabbitmq-c closes the socket after some time-outs, and then frees its TLS session too. */
int relmq__conn_read_frame(relmq__conn *c, amqp_frame_t *frame, int64_t wait_ms)
{
	struct timeval wait = to_timeval(wait_ms);
	int status;

	relmq__conn_begin(c); /* the read may send, and sends have no bound */
	if (relmq__update_is_in_flight(&c->update) && relmq__conn_fd(c) >= 0)
		status = read_during_update(c, frame, wait_ms);
	else
		status = amqp_simple_wait_frame_noblock(c->state, frame, &wait);
	relmq__conn_end(c);
	return status;
}

static amqp_channel_t channel_of(amqp_method_number_t method)
{
	return method >> 16 == AMQP_CONNECTION_CLOSE_METHOD >> 16 ? 0 : RELMQ__CHANNEL;
}

/* Each frame renews the time-out. Their number has a bound, because no delivery is acked meanwhile. */
relmq_code relmq__conn_await(relmq__conn *c, const relmq__method_call *call, relmq__error *err)
{
	const amqp_channel_t channel = channel_of(call->answer);

	for (;;) {
		amqp_frame_t f;
		amqp_maybe_release_buffers(c->state);
		int rc = relmq__conn_read_frame(c, &f, c->settings->connect_timeout_ms);
		if (rc != AMQP_STATUS_OK)
			return relmq__conn_fail_status(c, rc, call->doing, err);

		if (is_method(&f, channel, call->answer))
			return RELMQ_OK;
		if (is_method(&f, channel, AMQP_CHANNEL_CLOSE_METHOD) ||
		    is_method(&f, 0, AMQP_CONNECTION_CLOSE_METHOD)) {
			const amqp_rpc_reply_t reply = { .reply_type = AMQP_RESPONSE_SERVER_EXCEPTION,
				.reply = f.payload.method };
			return relmq__conn_fail_reply(c, reply, call->doing, err);
		}

		relmq_code code = call->on_frame != NULL ? call->on_frame(call->arg, &f, err) : RELMQ_OK;
		if (code != RELMQ_OK)
			return code;
	}
}

relmq_code relmq__conn_call(relmq__conn *c, const relmq__method_call *call, relmq__error *err)
{
	relmq__conn_begin(c);
	int rc = amqp_send_method(c->state, channel_of(call->method), call->method, call->arguments);
	relmq__conn_end(c);

	if (rc != AMQP_STATUS_OK)
		return relmq__conn_fail_status(c, rc, call->doing, err);
	return relmq__conn_await(c, call, err);
}

static void send_close(relmq__conn *c)
{
	relmq__error ignored; /* the connection is destroyed anyway */
	amqp_connection_close_t arguments = { .reply_code = AMQP_REPLY_SUCCESS,
		.reply_text = amqp_cstring_bytes("200") };
	const relmq__method_call call = { .doing = "connection.close",
		.method = AMQP_CONNECTION_CLOSE_METHOD,
		.arguments = &arguments,
		.answer = AMQP_CONNECTION_CLOSE_OK_METHOD };
	(void) relmq__conn_call(c, &call, &ignored);
}

void relmq__conn_close(relmq__conn *c, bool graceful)
{
	if (c->state == NULL)
		return;

	if (c->update.request.len > 0) /* the request must not follow connection.close */
		relmq__update_end(&c->update);
	if (graceful)
		send_close(c);
	else
		relmq__hosts_leave(&c->hosts);
	relmq__update_end(&c->update);

	if (c->watched)
		relmq__watch_remove(&c->watch);
	c->watched = false;
	(void) amqp_destroy_connection(c->state);
	c->state = NULL;

	if (c->settings->tls.enabled)
		relmq__tls_clear_errors();
}
