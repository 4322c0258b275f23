/* support/fakes/fakeweb.c - reads requests, and writes the test's answers. */
#include "support/fakes/fakeweb.h"

#include <arpa/inet.h>
#include <errno.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"

struct web_caller {
	web *web;
	int number, fd;
	SSL *ssl;
	pthread_t thread;
	relmq__buf in; /* read but not parsed yet */
};

static void must(bool ok, const char *what)
{
	if (ok)
		return;
	(void) fprintf(stderr, "fakeweb: %s: %s\n", what, strerror(errno));
	abort();
}

/* --- bytes ---------------------------------------------------------------------------------- */

static ssize_t take(web_caller *c, char *to, size_t n)
{
	return c->ssl != NULL ? SSL_read(c->ssl, to, (int) n) : recv(c->fd, to, n, 0);
}

bool web_say(web_caller *c, const void *bytes, size_t n)
{
	const char *at = bytes;
	while (n > 0) {
		ssize_t sent = c->ssl != NULL ? SSL_write(c->ssl, at, (int) n) : send(c->fd, at, n, MSG_NOSIGNAL);
		if (sent <= 0)
			return false;
		at += sent;
		n -= (size_t) sent;
	}
	return true;
}

bool web_answer(web_caller *c, int status, const char *headers, const char *body)
{
	relmq__buf b = { 0 };
	relmq__buf_addf(&b, "HTTP/1.1 %d Said\r\nContent-Length: %zu\r\n%s\r\n%s", status, strlen(body), headers, body);
	bool ok = !b.failed && web_say(c, b.data, b.len);
	relmq__buf_free(&b);
	return ok;
}

void web_stall(web_caller *c)
{
	char byte;
	while (take(c, &byte, 1) > 0)
		;
}

void web_reset(web_caller *c)
{
	struct linger now = { .l_onoff = 1 };
	must(setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now)) == 0, "linger");
}

/* --- requests --------------------------------------------------------------------------------- */

static bool read_more(web_caller *c)
{
	enum { STEP = 65536 };
	char *to = relmq__buf_reserve(&c->in, STEP);
	ssize_t n = to != NULL ? take(c, to, STEP) : 0;
	if (n <= 0)
		return false;
	c->in.len += (size_t) n;
	c->in.data[c->in.len] = '\0';
	return true;
}

static size_t head_length(const relmq__buf *in)
{
	const char *end = in->len > 0 ? memmem(in->data, in->len, "\r\n\r\n", 4) : NULL;
	return end != NULL ? (size_t) (end - in->data) + 4 : 0;
}

static void drop(relmq__buf *b, size_t n)
{
	memmove(b->data, b->data + n, b->len - n);
	b->len -= n;
}

static web_request *read_request(web_caller *c)
{
	enum { TLS_HANDSHAKE = 0x16 };
	size_t head;
	while ((head = head_length(&c->in)) == 0) {
		if (!read_more(c))
			return NULL;
		if (c->in.data[0] == TLS_HANDSHAKE) { /* answer as a server without TLS does */
			(void) web_answer(c, 400, "", "");
			return NULL;
		}
	}
	web_request *r = calloc(1, sizeof(*r));
	must(r != NULL, "memory");
	relmq__buf_add(&r->head, c->in.data, head);
	size_t body = strtoul(web_header(r, "Content-Length"), NULL, 10);
	while (c->in.len < head + body && read_more(c))
		;
	if (c->in.len < head + body) {
		relmq__buf_free(&r->head);
		free(r);
		return NULL;
	}
	if (!c->web->silent)
		relmq__buf_add(&r->body, c->in.data + head, body);
	drop(&c->in, head + body);
	return r;
}

/* Records a request. Returns the argument for the script. */
static const void *remember(web_caller *c, web_request *r)
{
	web *w = c->web;
	(void) pthread_mutex_lock(&w->lock);
	must(w->request_count < WEB_REQUESTS, "too many requests");
	r->at_ms = relmq__now_ms();
	r->caller = c->number;
	r->number = w->request_count + 1;
	w->requests[w->request_count++] = r;
	const void *arg = w->arg;
	(void) pthread_mutex_unlock(&w->lock);
	return arg;
}

void web_tell(web *w, const void *arg)
{
	(void) pthread_mutex_lock(&w->lock);
	w->arg = arg;
	(void) pthread_mutex_unlock(&w->lock);
}

int web_requests(web *w)
{
	(void) pthread_mutex_lock(&w->lock);
	int n = w->request_count;
	(void) pthread_mutex_unlock(&w->lock);
	return n;
}

int web_callers(web *w)
{
	(void) pthread_mutex_lock(&w->lock);
	int n = w->caller_count;
	(void) pthread_mutex_unlock(&w->lock);
	return n;
}

const web_request *web_request_at(web *w, int n)
{
	return n <= web_requests(w) ? w->requests[n - 1] : NULL;
}

const char *web_header(const web_request *r, const char *name)
{
	static _Thread_local char values[8][2048];
	static _Thread_local unsigned next;
	char *value = values[next++ % 8];
	size_t len = strlen(name);
	*value = '\0';
	for (const char *line = r->head.data; line != NULL; line = strstr(line, "\r\n")) {
		line += line == r->head.data ? 0 : 2;
		if (strncasecmp(line, name, len) != 0 || line[len] != ':')
			continue;
		line += len + 1;
		line += strspn(line, " ");
		(void) snprintf(value, sizeof(values[0]), "%.*s", (int) strcspn(line, "\r"), line);
		break;
	}
	return value;
}

/* --- callers ------------------------------------------------------------------------------------ */

static bool greet(web_caller *c)
{
	if (c->web->tls == NULL)
		return true;
	c->ssl = SSL_new(c->web->tls);
	must(c->ssl != NULL && SSL_set_fd(c->ssl, c->fd) == 1, "TLS");
	return SSL_accept(c->ssl) == 1;
}

static void *caller_main(void *arg)
{
	web_caller *c = arg;
	web_request *r;
	bool goes_on = greet(c);
	while (goes_on && (r = read_request(c)) != NULL) {
		const void *told = remember(c, r);
		goes_on = c->web->script(c, r, told);
	}
	(void) pthread_mutex_lock(&c->web->lock);
	if (c->ssl != NULL && goes_on)
		(void) SSL_shutdown(c->ssl);
	(void) close(c->fd);
	c->fd = -1;
	(void) pthread_mutex_unlock(&c->web->lock);
	return NULL;
}

static void free_caller(web_caller *c)
{
	(void) pthread_join(c->thread, NULL);
	SSL_free(c->ssl);
	relmq__buf_free(&c->in);
	free(c);
}

/* Reuses the slot of the oldest closed connection. */
static web_caller **free_place(web *w)
{
	for (;;) {
		for (int i = 0; i < WEB_CALLERS; i++) {
			(void) pthread_mutex_lock(&w->lock);
			bool over = w->callers[i] != NULL && w->callers[i]->fd < 0;
			(void) pthread_mutex_unlock(&w->lock);
			if (over) {
				free_caller(w->callers[i]);
				w->callers[i] = NULL;
			}
			if (w->callers[i] == NULL)
				return &w->callers[i];
		}
		(void) poll(NULL, 0, 1);
	}
}

static void admit(web *w, int fd)
{
	web_caller **place = free_place(w);
	web_caller *c = calloc(1, sizeof(*c));
	must(c != NULL, "memory");
	c->web = w;
	c->fd = fd;
	(void) pthread_mutex_lock(&w->lock);
	c->number = ++w->caller_count;
	*place = c;
	must(pthread_create(&c->thread, NULL, caller_main, c) == 0, "thread");
	(void) pthread_mutex_unlock(&w->lock);
}

static void *web_main(void *arg)
{
	web *w = arg;
	struct pollfd door = { .fd = w->listener, .events = POLLIN };
	for (;;) {
		(void) poll(&door, 1, 20);
		(void) pthread_mutex_lock(&w->lock);
		bool quit = w->quit;
		(void) pthread_mutex_unlock(&w->lock);
		if (quit)
			return NULL;
		int fd = (door.revents & POLLIN) != 0 ? accept(w->listener, NULL, NULL) : -1;
		if (fd >= 0)
			admit(w, fd);
	}
}

/* --- the whole ------------------------------------------------------------------------------------ */

static void *make_tls(const web *w)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
	must(ctx != NULL && SSL_CTX_use_certificate_chain_file(ctx, w->cert_file) == 1 &&
	        SSL_CTX_use_PrivateKey_file(ctx, w->key_file, SSL_FILETYPE_PEM) == 1,
	    "certificate");
	if (w->ca_file != NULL) {
		must(SSL_CTX_load_verify_locations(ctx, w->ca_file, NULL) == 1, "authorities");
		SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	}
	return ctx;
}

void web_start(web *w)
{
	int yes = 1;
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_port = htons((uint16_t) w->port) };
	socklen_t size = sizeof(at);
	at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (w->port == 0)
		(void) pthread_mutex_init(&w->lock, NULL);
	w->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	(void) setsockopt(w->listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
	must(bind(w->listener, (struct sockaddr *) &at, sizeof(at)) == 0, "bind");
	must(listen(w->listener, WEB_CALLERS) == 0, "listen");
	must(getsockname(w->listener, (struct sockaddr *) &at, &size) == 0, "getsockname");
	w->port = ntohs(at.sin_port);
	w->tls = w->cert_file != NULL ? make_tls(w) : NULL;
	w->quit = false;
	must(pthread_create(&w->thread, NULL, web_main, w) == 0, "thread");
}

void web_stop(web *w)
{
	(void) pthread_mutex_lock(&w->lock);
	w->quit = true;
	(void) pthread_mutex_unlock(&w->lock);
	(void) pthread_join(w->thread, NULL);
	(void) close(w->listener);
	for (int i = 0; i < WEB_CALLERS; i++) {
		web_caller *c = w->callers[i];
		if (c == NULL)
			continue;
		(void) pthread_mutex_lock(&w->lock);
		if (c->fd >= 0)
			(void) shutdown(c->fd, SHUT_RDWR);
		(void) pthread_mutex_unlock(&w->lock);
		free_caller(c);
		w->callers[i] = NULL;
	}
	SSL_CTX_free(w->tls);
	w->tls = NULL;
}

void web_free(web *w)
{
	for (int i = 0; i < w->request_count; i++) {
		relmq__buf_free(&w->requests[i]->head);
		relmq__buf_free(&w->requests[i]->body);
		free(w->requests[i]);
	}
	w->request_count = 0;
}
