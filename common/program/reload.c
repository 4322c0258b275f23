/* program/reload.c - the thread that waits for SIGHUP. It answers at every log level, because a person asked. */
#include "program/reload.h"

#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/error.h"
#include "base/fallback.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/thread.h"
#include "program/service.h"
#include "settings/config.h"
#include "settings/keys.h"
#include "settings/variables.h"

enum { END_S = 2 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static relmq__alerts_settings thresholds; /* of the last good reload; the other members are zero */
static bool has_thresholds;

static sigset_t hangup_only(void)
{
	sigset_t set;
	(void) sigemptyset(&set);
	(void) sigaddset(&set, SIGHUP);
	return set;
}

static bool is_used(const relmq__reload *r, const char *section)
{
	for (const char *const *name = r->unused; *name != NULL; name++)
		if (strcmp(*name, section) == 0)
			return false;
	return true;
}

/* Copies the thresholds that SIGHUP may change. alerts.window and alerts.growing_interval are not among them, because
 * the consumers measure by those. */
static void copy_thresholds(relmq__alerts_settings *to, const relmq__alerts_settings *from)
{
	to->after_ms = from->after_ms;
	to->rows_old_ms = from->rows_old_ms;
	to->rows_locked_ms = from->rows_locked_ms;
	to->message_stuck_ms = from->message_stuck_ms;
	to->keys_held_ms = from->keys_held_ms;
	to->parked_messages = from->parked_messages;
	to->retrying_messages = from->retrying_messages;
	to->retrying_percent = from->retrying_percent;
	to->latency_ms = from->latency_ms;
	to->latency_messages = from->latency_messages;
	to->latency_percent = from->latency_percent;
	to->growing_rises = from->growing_rises;
	to->growing_messages = from->growing_messages;
	to->scaled_to_zero = from->scaled_to_zero;
}

void relmq__reload_thresholds(relmq__alerts_settings *alerts)
{
	(void) pthread_mutex_lock(&lock);
	if (has_thresholds)
		copy_thresholds(alerts, &thresholds);
	(void) pthread_mutex_unlock(&lock);
}

/* Writes `lead` and the keys that differ, or "" if none does. */
static void name_changes(
    const relmq__reload *r, const relmq__settings *a, const relmq__settings *b, const char *lead, char *text)
{
	relmq__buf keys = { 0 };

	for (const relmq__config_key *k = relmq__settings_keys; k->key != NULL; k++)
		if (is_used(r, k->key))
			relmq__config_changes(k, a, b, &keys);

	text[0] = '\0';
	if (keys.len > 0 || keys.failed)
		(void) snprintf(text, RELMQ__STATUS_SIZE, "%s %s", lead, keys.failed ? "some keys" : keys.data);
	relmq__buf_free(&keys);
}

static void apply_thresholds(const relmq__reload *r, const relmq__settings *fresh, char *text)
{
	relmq__settings before = *r->in_force, after = *r->in_force;

	relmq__reload_thresholds(&before.alerts);
	copy_thresholds(&after.alerts, &fresh->alerts);
	name_changes(r, &before, &after, "; applied", text);

	(void) pthread_mutex_lock(&lock);
	copy_thresholds(&thresholds, &fresh->alerts);
	has_thresholds = true;
	(void) pthread_mutex_unlock(&lock);
}

static void take_back(char **secret, char *in_force)
{
	if (in_force[0] != '\0')
		*secret = in_force;
}

/* A renewed secret needs no restart, because each use reads its file. `services` is room for a copy of the list. */
static void take_secrets_back(relmq__settings *s, const relmq__settings *in_force, relmq__service_settings *services)
{
	s->mysql.password = in_force->mysql.password;
	s->rabbitmq.password = in_force->rabbitmq.password;
	take_back(&s->serve.password, in_force->serve.password);
	take_back(&s->serve.secret, in_force->serve.secret);
	take_back(&s->alerts.secret, in_force->alerts.secret);
	if (in_force->alerts.url_file[0] != '\0')
		take_back(&s->alerts.url, in_force->alerts.url);

	for (size_t i = 0; i < s->service_count; i++) {
		services[i] = s->services[i];
		if (i < in_force->service_count)
			take_back(&services[i].secret, in_force->services[i].secret);
	}
	s->services = services;
}

/* Applies the new log level and thresholds, and logs that. `remark` gets the changes that need a restart. */
static void apply(const relmq__reload *r, const relmq__settings *fresh, char *remark)
{
	char applied[RELMQ__STATUS_SIZE] = "";
	relmq__settings rest = *fresh; /* a shallow copy, from which the applied changes are taken back */
	relmq__service_settings services[RELMQ__SERVICES_MAX];

	relmq_log_level level = (relmq_log_level) fresh->log.level;
	relmq__log_set_level(level);

	rest.log.level = r->in_force->log.level;
	take_secrets_back(&rest, r->in_force, services);

	if (is_used(r, "serve")) {
		apply_thresholds(r, fresh, applied);
		copy_thresholds(&rest.alerts, &r->in_force->alerts);
	} else { /* of the section alerts, a consumer reads only two keys */
		rest.alerts = r->in_force->alerts;
		rest.alerts.window_ms = fresh->alerts.window_ms;
		rest.alerts.growing_interval_ms = fresh->alerts.growing_interval_ms;
	}

	name_changes(r, r->in_force, &rest, "a restart is needed for", remark);
	bool whole = remark[0] == '\0';
	relmq__log_write(whole ? RELMQ_LOG_INFO : RELMQ_LOG_WARN, r->subject,
	    "SIGHUP: %s was read again: log.level is %s%s%s%s", r->file, relmq__log_level_name(level), applied,
	    whole ? "" : "; ", remark);
}

static relmq_code read_again(const char *file, relmq__settings *fresh, relmq__sources *from, relmq__error *err)
{
	struct stat st;

	if (file == NULL)
		return relmq__fail(err, RELMQ_ECONFIG, 0, "no configuration file was named at the start");
	if (stat(file, &st) == 0 && !S_ISREG(st.st_mode))
		return relmq__config_refuse(err, file, "only a regular file can be read again");

	return relmq__variables_load(fresh, file, from, err);
}

/* `err` is the first error, with their number. */
static void tell_refusal(
    const relmq__reload *r, const relmq__error *err, const relmq__faults *f, char remark[RELMQ__STATUS_SIZE])
{
	(void) relmq__fit_text(remark, RELMQ__STATUS_SIZE, "the old configuration stays in force: %s", err->text);
	relmq__log_write(RELMQ_LOG_ERROR, r->subject, "SIGHUP: %s", remark);
	for (size_t i = 1; i < f->count; i++)
		relmq__log_write(RELMQ_LOG_ERROR, r->subject, "SIGHUP: error %zu: %s", i + 1, f->errors[i].text);
}

/* Otherwise the log would advise a restart that the consumer refuses. */
static bool has_faulty_handlers(
    const relmq__reload *r, const relmq__settings *fresh, relmq__config_notes *notes, char remark[RELMQ__STATUS_SIZE])
{
	if (r->review == NULL || !is_used(r, "consumer"))
		return false;

	relmq__buf_reset(&notes->remarks);
	r->review(fresh, notes);
	const char *error = relmq__config_next_error(notes, NULL);
	if (error == NULL)
		return false;

	(void) relmq__fit_text(remark, RELMQ__STATUS_SIZE, "the old configuration stays in force: %s", error);
	relmq__log_write(RELMQ_LOG_ERROR, r->subject, "SIGHUP: %s", remark);
	for (size_t n = 2; (error = relmq__config_next_error(notes, error)) != NULL; n++)
		relmq__log_write(RELMQ_LOG_ERROR, r->subject, "SIGHUP: error %zu: %s", n, error);
	return true;
}

static void *answer_signals(void *arg)
{
	relmq__reload *r = arg;
	sigset_t hangup = hangup_only();
	for (int sig; sigwait(&hangup, &sig) == 0 && !r->stopping;) {
		relmq__settings fresh = { 0 };
		relmq__sources from = { 0 };
		relmq__error err = {};
		char remark[RELMQ__STATUS_SIZE] = "";

		relmq__service_reloading();
		if (read_again(r->file, &fresh, &from, &err) != RELMQ_OK)
			tell_refusal(r, &err, &from.notes.faults, remark);
		else if (!r->stopping && !has_faulty_handlers(r, &fresh, &from.notes, remark))
			apply(r, &fresh, remark);
		relmq__variables_free(&from);

		if (remark[0] != '\0' && r->file != NULL)
			(void) relmq__fallback_note(
			    RELMQ__FALLBACK_FORMER_CONFIGURATION, "", "after a SIGHUP, %s", remark);
		else
			relmq__fallback_end(RELMQ__FALLBACK_FORMER_CONFIGURATION, "");

		relmq__service_reloaded(remark);
		relmq__settings_free(&fresh);
	}
	return NULL;
}

/* Ignores SIGHUP in a thread that has unblocked it, such as a plugin's: by default the signal would end the process. */
static void drop_signal(int sig)
{
	(void) sig;
}

void relmq__reload_block_signal(void)
{
	sigset_t hangup = hangup_only();
	(void) pthread_sigmask(SIG_BLOCK, &hangup, NULL);
	(void) signal(SIGHUP, drop_signal);
}

int relmq__reload_start(relmq__reload *r)
{
	return relmq__thread_start(&r->thread, "reload", answer_signals, r);
}

void relmq__reload_end(relmq__reload *r)
{
	struct timespec until;
	(void) clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += END_S;
	r->stopping = true;
	(void) pthread_kill(r->thread, SIGHUP);
	if (pthread_timedjoin_np(r->thread, NULL, &until) != 0)
		(void) pthread_detach(r->thread);
}
