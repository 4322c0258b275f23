/* settings/settings.c - loads and shows the settings. Runs the rules across keys in their order. */
#include "settings/settings.h"

#include <string.h>

#include <relmq/version.h>

#include "base/buf.h"
#include "base/hash.h"
#include "settings/config.h"
#include "settings/keys.h"

static const char no_file[] = "configuration"; /* in place of a file's name */

int64_t relmq__settings_amqp_port(bool tls)
{
	return tls ? 5671 : 5672;
}

static void fill_port(relmq__rabbitmq_settings *r)
{
	if (r->port == 0)
		r->port = relmq__settings_amqp_port(r->tls.enabled);
}

relmq_code relmq__settings_default(relmq__settings *s, relmq__error *err)
{
	memset(s, 0, sizeof(*s));
	relmq_code rc = relmq__config_default(relmq__settings_keys, s, err);
	fill_port(&s->rabbitmq);
	return rc;
}

void relmq__settings_free(relmq__settings *s)
{
	relmq__config_free(relmq__settings_keys, s);
	memset(s, 0, sizeof(*s));
}

/* --- loading and showing ------------------------------------------------------------ */

/* A step that lacked memory leaves the settings incomplete, so no later step may read them. */
void relmq__settings_complete_keys(relmq__settings *s, relmq__faults *f)
{
	fill_port(&s->rabbitmq);
	s->publisher.keep_sent = s->publisher.keep_sent || s->audit;

	relmq__settings_check_servers(s, f);
	relmq__settings_complete_sagas(s, f);
	if (!f->lacks_memory)
		relmq__settings_complete_queues(&s->consumer, f);
	if (!f->lacks_memory)
		relmq__settings_complete_ladders(s, f);
	if (f->lacks_memory)
		return;

	relmq__settings_share(s, f);
	relmq__settings_check_retention(s, f);
	relmq__settings_complete_monitoring(s, f);
	relmq__settings_complete_services(s, f);
	relmq__settings_complete_checks(s, f);
}

/* Ends the loading of values that are read, or that are freed if `is_read` is false. */
static relmq_code complete(relmq__settings *s, bool is_read, relmq__faults *f, relmq__error *err)
{
	if (is_read)
		relmq__settings_complete_keys(s, f);
	if (is_read && !f->lacks_memory)
		relmq__settings_read_secrets(s, f);

	relmq_code rc = relmq__faults_end(f, err);
	if (rc != RELMQ_OK)
		relmq__settings_free(s);
	return rc;
}

relmq_code relmq__settings_complete(relmq__settings *s, const char *path, relmq__error *err)
{
	relmq__faults f = { .file = path != NULL ? path : no_file };
	return complete(s, true, &f, err);
}

relmq_code relmq__settings_load(relmq__settings *s, const char *path, relmq__error *err)
{
	relmq__faults f = { .file = path };
	memset(s, 0, sizeof(*s));
	if (path != NULL)
		return complete(s, relmq__config_read(relmq__settings_keys, NULL, s, NULL, &f), &f, err);

	relmq_code rc = relmq__config_default(relmq__settings_keys, s, err);
	return rc == RELMQ_OK ? relmq__settings_complete(s, NULL, err) : rc;
}

relmq_code relmq__settings_parse(relmq__settings *s, const char *text, relmq__error *err)
{
	relmq__faults f = { .file = no_file };
	memset(s, 0, sizeof(*s));
	return complete(s, relmq__config_read(relmq__settings_keys, text, s, NULL, &f), &f, err);
}

static bool write_out(relmq__buf *text, FILE *out)
{
	bool is_written = false;
	if (!text->failed)
		is_written = fwrite(text->data, 1, text->len, out) == text->len;
	relmq__buf_free(text);

	bool is_flushed = fflush(out) == 0;
	return is_written && is_flushed;
}

bool relmq__settings_show(const relmq__settings *s, FILE *out)
{
	relmq__buf whole = { 0 }, text = { 0 };
	relmq__config_show(relmq__settings_keys, s, &whole);
	if (whole.failed)
		text.failed = true;
	else
		relmq__config_hide_urls(whole.data, &text);

	relmq__buf_wipe(&whole);
	return write_out(&text, out);
}

bool relmq__settings_reference(FILE *out)
{
	relmq__buf text = { 0 };
	relmq__config_reference(relmq__settings_keys, &text);
	return write_out(&text, out);
}

void relmq__settings_fingerprint(const relmq__consumer_queue *q, char out[RELMQ__FINGERPRINT_SIZE])
{
	unsigned char sum[RELMQ__DIGEST_SIZE];
	relmq__buf text = { 0 };
	relmq__consumer_queue same = *q;
	relmq__handler_settings *h = &same.handler;

	h->tls = (relmq__tls_settings){ 0 };
	h->directory = h->headers_file = NULL;

	char *code = h->command_count > 0 ? *h->command++ : h->path; /* the program, or the plugin */
	char *slash = code != NULL ? strrchr(code, '/') : NULL;
	h->path = slash != NULL ? slash + 1 : code;
	h->command_count -= h->command_count > 0;

	relmq__config_show(relmq__consumer_queue_keys, &same, &text);
	out[0] = '\0';
	if (!text.failed && relmq__digest(sum, &(relmq__part){ text.data, text.len }, 1))
		(void) snprintf(
		    out, RELMQ__FINGERPRINT_SIZE, RELMQ_VERSION "/%02x%02x%02x%02x", sum[0], sum[1], sum[2], sum[3]);

	relmq__buf_free(&text);
}
