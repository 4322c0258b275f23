/* admin/health/rules/rule.c - applies the rules, and keeps their answers as findings. */
#include "admin/health/rules/rule.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "admin/shell.h"
#include "base/db_error_text.h"
#include "base/utf8.h"

/* --- texts -------------------------------------------------------------------------- */

static char *printable_copy(const char *text)
{
	char *copy = strdup(text);
	for (size_t at = 0, len = strlen(text); copy != NULL && at < len;) {
		size_t width = relmq__utf8_width(text + at, len - at);
		bool plain = relmq__utf8_plain(text + at, width);
		if (!plain)
			copy[at] = text[at] == '\n' || text[at] == '\t' ? ' ' : '?';
		at += plain ? width : 1;
	}
	return copy;
}

/* A printable copy of a sentence or a command, in which `complete` has named the configuration. An invisible character
 * beyond ASCII, such as one that changes the direction of text, becomes an escape. */
static char *proposal_copy(void (*complete)(relmq__buf *, const char *), const char *text)
{
	relmq__buf whole = { 0 }, escaped = { 0 };
	complete(&whole, text);

	for (size_t at = 0; at < whole.len;) {
		const size_t width = relmq__utf8_width(whole.data + at, whole.len - at);
		if (width <= 1 || relmq__utf8_plain(whole.data + at, width)) {
			relmq__buf_add(&escaped, whole.data + at++, 1);
			continue;
		}
		for (const size_t end = at + width; at < end; at++)
			relmq__buf_addf(&escaped, "\\x%02x", (unsigned char) whole.data[at]);
	}

	char *copy = whole.failed || escaped.failed ? NULL : printable_copy(relmq__buf_text(&escaped));
	relmq__buf_free(&whole);
	relmq__buf_free(&escaped);
	return copy;
}

void relmq__evaluation_command(relmq__evaluation *e, const char *text, const char *word, size_t len)
{
	relmq__buf_adds(&e->command, text);
	relmq__shell_word(&e->command, word, len);
}

void relmq__evaluation_example(relmq__evaluation *e, const char *id, size_t len)
{
	e->example.len = len < sizeof(e->example.text) ? len : 0;
	memcpy(e->example.text, id, e->example.len);
}

void relmq__evaluation_trace(relmq__evaluation *e, const char *id, size_t len)
{
	relmq__evaluation_example(e, id, len);
	if (len > 0)
		relmq__shell_operand(&e->command, id, len);
	else
		relmq__evaluation_advise(e, RELMQ__NO_COMMAND);
}

void relmq__evaluation_advise_sql(relmq__evaluation *e, const char *sql)
{
	relmq__buf_reset(&e->command);
	relmq__shell_mysql(&e->command, &e->snapshot->settings->mysql, &e->snapshot->database_at, "", sql);
}

void relmq__evaluation_advise(relmq__evaluation *e, const char *command)
{
	bool follows_option = false;
	if (strncmp(command, RELMQ__MYSQL, strlen(RELMQ__MYSQL)) == 0) {
		relmq__evaluation_advise_sql(e, command + strlen(RELMQ__MYSQL));
		return;
	}

	relmq__buf_reset(&e->command);
	for (size_t len; *command != '\0'; command += len) {
		const char *name = command[1] == '^' ? e->snapshot->settings->rabbitmq.vhost : e->subject;
		len = 1 + strcspn(command + 1, " ");
		if (command[1] != '^' && command[1] != '@')
			relmq__buf_add(&e->command, command, len);
		else if (follows_option)
			relmq__evaluation_command(e, " ", name, strlen(name));
		else
			relmq__shell_operand(&e->command, name, strlen(name));
		follows_option = command[1] == '-';
	}
}

relmq__age relmq__evaluation_ago(const relmq__evaluation *e, int64_t at_ms)
{
	int64_t age_ms = e->snapshot->clock_us / 1000 - at_ms;
	return relmq__age_of(age_ms > 0 ? age_ms / 1000 : 0);
}

const char *relmq__evaluation_reason(relmq__evaluation *e, const char *reason)
{
	if (!e->is_for_alerts || reason[0] == '\0')
		return reason;

	e->kind = relmq__reason_kind_of(reason);
	if (strcmp(e->kind.text, reason) != 0)
		e->withholds = true;
	return e->kind.text[0] != '\0' ? e->kind.text : "its reason is left out here";
}

static void begin_answer(relmq__evaluation *e)
{
	e->stands_still = e->rule->stands_still;
	e->is_unread = e->has_lasted = e->withholds = false;
	e->example.len = 0;
	relmq__evaluation_advise(e, e->rule->command);
}

/* --- answers ------------------------------------------------------------------------ */

static relmq__finding *look_up(const relmq__findings *findings, const char *name, const char *subject)
{
	for (size_t i = 0; i < findings->count; i++)
		if (strcmp(findings->items[i].name, name) == 0 && strcmp(findings->items[i].subject, subject) == 0)
			return &findings->items[i];
	return NULL;
}

static relmq__scope scope_of(const char *name)
{
	const relmq__rule *rule = relmq__rules;
	while (rule->name != NULL && strcmp(rule->name, name) != 0)
		rule++;
	return rule->scope == RELMQ__OF_ANY_QUEUE ? RELMQ__OF_QUEUE : rule->scope;
}

static bool is_about(const relmq__finding *cause, const char *name, const char *subject)
{
	return scope_of(cause->name) != scope_of(name) || strcmp(cause->subject, subject) == 0;
}

/* A table that differs explains other problems only if messages cannot do without it. */
static bool explains(const relmq__evaluation *e, const relmq__finding *cause, const char *subject)
{
	relmq__scope scope = scope_of(cause->name);
	if (!cause->stands_still && (e->only_standstills || scope == RELMQ__OF_TABLE))
		return false;
	return is_about(cause, e->rule->name, subject);
}

static const char *listed_cause(const relmq__evaluation *e, const char *subject)
{
	for (const char *const *name = e->rule->causes; *name != NULL && !e->no_cause; name++) {
		for (size_t i = 0; i < e->out->count; i++) {
			const relmq__finding *f = &e->out->items[i];
			if (f->answer == RELMQ__YES && strcmp(f->name, *name) == 0 && explains(e, f, subject))
				return f->hidden_by != NULL ? f->hidden_by : f->name;
		}
	}
	return NULL;
}

/* The name of the database's or the broker's problem that explains why a part of the snapshot is not known; or NULL. A
 * part inherits the text `why` from its server, so the texts are compared. */
static const char *server_cause(const relmq__snapshot *s, const char *why)
{
	const char *of_database = s->database_login.is_refused ? "database-login-refused" : "database-down";
	const char *of_broker = s->broker_login.is_refused ? "broker-login-refused" : "broker-down";

	if (!s->tables.known && strcmp(why, s->tables.why) == 0)
		return s->tables_differ ? "schema-differs" : of_database;
	if (s->read_only && strcmp(why, s->relays.part.why) == 0)
		return "database-read-only";
	return !s->broker.known && strcmp(why, s->broker.why) == 0 ? of_broker : NULL;
}

static void free_texts(relmq__finding *f)
{
	free(f->subject);
	free(f->sentence);
	free(f->command);
	free(f->msg_id);
}

/* A rule's findings follow each other, so only the end of the list is searched. */
static relmq__finding *earlier_answer(const relmq__findings *all, const relmq__finding *f)
{
	for (size_t i = all->count; i > 0 && all->items[i - 1].name == f->name; i--)
		if (strcmp(all->items[i - 1].subject, f->subject) == 0)
			return &all->items[i - 1];
	return NULL;
}

/* The slot for the finding `f`, or NULL if an earlier answer about the same subject stays. */
static relmq__finding *make_place(relmq__evaluation *e, const relmq__finding *f)
{
	relmq__finding *earlier = earlier_answer(e->out, f);
	if (earlier != NULL) {
		if (earlier->answer == RELMQ__YES || f->answer != RELMQ__YES)
			return NULL;
		free_texts(earlier);
		return earlier;
	}

	relmq__finding *items = realloc(e->out->items, (e->out->count + 1) * sizeof(*items));
	if (items == NULL) {
		e->failed = true;
		return NULL;
	}

	e->out->items = items;
	return &items[e->out->count++];
}

static void record(relmq__evaluation *e, relmq__rule_answer answer, int64_t since_us, const char *sentence)
{
	relmq__finding f = {
		.name = e->rule->name,
		.subject = printable_copy(e->subject),
		.answer = answer,
		.stands_still = answer == RELMQ__YES && e->stands_still,
		.is_unread = e->is_unread,
		.has_lasted = e->has_lasted,
		.since_us = since_us,
		.sentence = proposal_copy(relmq__proposal_sentence, sentence),
		.command = e->command.failed
		    ? NULL
		    : proposal_copy(relmq__proposal_command, answer == RELMQ__YES ? e->command.data : ""),
	};

	bool has_example = answer == RELMQ__YES && e->example.len > 0;
	if (has_example)
		f.msg_id = malloc(e->example.len);
	if (f.msg_id != NULL) {
		memcpy(f.msg_id, e->example.text, e->example.len);
		f.msg_id_len = e->example.len;
	}

	begin_answer(e);
	if (f.subject == NULL || f.sentence == NULL || f.command == NULL || (has_example && f.msg_id == NULL)) {
		e->failed = true;
		free_texts(&f);
		return;
	}

	if (answer == RELMQ__NOT_KNOWN)
		f.hidden_by = server_cause(e->snapshot, sentence);
	if (answer != RELMQ__NO && f.hidden_by == NULL)
		f.hidden_by = listed_cause(e, f.subject);

	relmq__finding *place = make_place(e, &f);
	if (place != NULL)
		*place = f;
	else
		free_texts(&f);
}

/* An error that ends with ": run `COMMAND`" loses that end if the problem proposes the same command. */
static void drop_repeated_command(char *details, const char *command)
{
	static const char lead[] = ": run `";
	size_t len = strlen(details), ending_len = strlen(lead) + strlen(command) + strlen("`");
	if (len <= ending_len || details[len - 1] != '`')
		return;

	char *ending = details + len - ending_len;
	if (strncmp(ending, lead, strlen(lead)) == 0 && strncmp(ending + strlen(lead), command, strlen(command)) == 0)
		*ending = '\0';
}

void relmq__evaluation_yes(relmq__evaluation *e, int64_t since_us, const char *details, ...)
{
	const char *lead = e->rule->sentence, *placeholder = lead + strcspn(lead, "@");
	relmq__buf rest = { 0 }, sentence = { 0 };
	va_list args;

	va_start(args, details);
	relmq__sentence_vadd(&rest, details, args);
	va_end(args);

	if (rest.len > 0 && e->command.len > 0)
		drop_repeated_command(rest.data, e->command.data);
	if (rest.len > 0 && e->is_for_alerts && relmq__db_error_cut_values(rest.data))
		e->withholds = true;

	relmq__buf_add(&sentence, lead, (size_t) (placeholder - lead));
	if (*placeholder == '@')
		relmq__sentence_add(&sentence, "%s%s", e->subject, placeholder + 1);
	relmq__buf_addf(&sentence, ": %s", relmq__buf_text(&rest));
	if (e->withholds)
		relmq__buf_adds(&sentence, "; `relmq status` has the details");

	e->failed = e->failed || rest.failed || sentence.failed;
	record(e, RELMQ__YES, since_us, sentence.failed ? "" : sentence.data);

	relmq__buf_free(&sentence);
	relmq__buf_free(&rest);
}

void relmq__evaluation_not_known(relmq__evaluation *e, const char *why)
{
	record(e, RELMQ__NOT_KNOWN, 0, why);
}

void relmq__evaluation_unread(relmq__evaluation *e, const char *why)
{
	e->is_unread = true;
	relmq__evaluation_not_known(e, why);
}

bool relmq__evaluation_knows(relmq__evaluation *e, const relmq__known *part)
{
	if (!part->known)
		relmq__evaluation_unread(e, part->why);
	return part->known;
}

bool relmq__evaluation_knows_queue_rows(relmq__evaluation *e)
{
	if (!relmq__evaluation_knows(e, &e->snapshot->all_queues))
		return false;
	if (e->snapshot->rows.unreadable)
		relmq__evaluation_unread(
		    e, "relmq_layout cannot be read: run `relmq setup`, or grant this account SELECT on that table");
	return !e->snapshot->rows.unreadable;
}

bool relmq__evaluation_knows_queue(relmq__evaluation *e, const relmq__broker_queue *q)
{
	if (q->state == RELMQ__QUEUE_UNKNOWN)
		relmq__evaluation_unread(e, q->why);
	return q->state != RELMQ__QUEUE_UNKNOWN;
}

/* --- the list ----------------------------------------------------------------------- */

static void apply_rule(relmq__evaluation *e, const char *subject)
{
	e->only_standstills = e->no_cause = false;
	e->subject = subject;
	begin_answer(e);
	if (e->rule->find != NULL && !relmq__pause_explains(e))
		e->rule->find(e);
	e->subject = subject;
	record(e, RELMQ__NO, 0, "");
}

static void apply_to_scope(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	e->queue = NULL;
	e->check = NULL;

	if (e->rule->scope == RELMQ__OF_QUEUE) {
		for (size_t i = 0; i < s->queue_count; i++) {
			e->queue = &s->queues[i];
			apply_rule(e, e->queue->name);
		}
	} else if (e->rule->scope == RELMQ__OF_ANY_QUEUE) {
		for (size_t i = 0; (e->queue = relmq__snapshot_queue(s, i)) != NULL; i++)
			apply_rule(e, e->queue->name);
		apply_rule(e, "");
	} else if (e->rule->scope == RELMQ__OF_CHECK) {
		for (size_t i = 0; i < s->check_count; i++) {
			e->check = &s->checks[i];
			apply_rule(e, e->check->settings->name);
		}
	} else if (e->rule->scope == RELMQ__OF_SERVICE) {
		for (size_t i = 0; i < s->settings->service_count; i++) {
			e->service = &s->services[i];
			apply_rule(e, s->settings->services[i].name);
		}
	} else {
		apply_rule(e, "");
	}
}

/* Passes `stands_still` from a hidden finding to its cause, so that a standstill is among the problems that are
 * shown. */
static void show_hidden_standstills(relmq__findings *all)
{
	for (size_t i = 0; i < all->count; i++) {
		const char *cause = all->items[i].stands_still ? all->items[i].hidden_by : NULL;
		for (size_t c = 0; cause != NULL && c < i; c++)
			if (relmq__finding_is_problem(&all->items[c]) && strcmp(all->items[c].name, cause) == 0 &&
			    is_about(&all->items[c], all->items[i].name, all->items[i].subject))
				all->items[c].stands_still = true;
	}
}

static relmq__rule variant_of(const relmq__rule *rule, const relmq__snapshot *s)
{
	relmq__rule variant = *rule;
	for (const relmq__rule_variant *v = relmq__rules_without_broker; v->name != NULL; v++) {
		if (!relmq__without_broker(s) || strcmp(v->name, rule->name) != 0)
			continue;

		variant.sentence = v->sentence != NULL ? v->sentence : rule->sentence;
		variant.command = v->command != NULL ? v->command : rule->command;
		variant.find = v->sentence == NULL && v->command == NULL ? NULL : rule->find;
	}
	return variant;
}

static bool evaluate(const relmq__snapshot *snapshot, bool is_for_alerts, relmq__findings *out)
{
	relmq__evaluation e = {
		.snapshot = snapshot, .limits = &snapshot->settings->alerts, .is_for_alerts = is_for_alerts, .out = out
	};
	*out = (relmq__findings){ 0 };
	relmq__rule variant;
	e.rule = &variant;

	for (const relmq__rule *rule = relmq__rules; rule->name != NULL; rule++) {
		variant = variant_of(rule, snapshot);
		apply_to_scope(&e);
	}

	show_hidden_standstills(out);
	relmq__buf_free(&e.command);
	if (e.failed)
		relmq__findings_free(out);
	return !e.failed;
}

bool relmq__findings_make(const relmq__snapshot *snapshot, relmq__findings *out)
{
	return evaluate(snapshot, false, out);
}

bool relmq__findings_make_for_alerts(const relmq__snapshot *snapshot, relmq__findings *out)
{
	return evaluate(snapshot, true, out);
}

void relmq__findings_free(relmq__findings *findings)
{
	for (size_t i = 0; i < findings->count; i++)
		free_texts(&findings->items[i]);
	free(findings->items);
	*findings = (relmq__findings){ 0 };
}

/* Causes come first in the list, so one pass from its end also finds the causes of causes. */
void relmq__findings_keep(relmq__findings *findings, char *const *names, size_t count)
{
	relmq__finding *items = findings->items;
	size_t first_kept = findings->count;

	for (size_t i = findings->count; i-- > 0;) {
		bool keep = false;
		for (size_t n = 0; !keep && n < count; n++)
			keep = strcmp(items[i].name, names[n]) == 0;
		for (size_t k = first_kept; !keep && items[i].answer == RELMQ__YES && k < findings->count; k++)
			keep = items[k].hidden_by != NULL && strcmp(items[k].hidden_by, items[i].name) == 0;

		if (keep)
			items[--first_kept] = items[i];
		else
			free_texts(&items[i]);
	}

	findings->count -= first_kept;
	if (findings->count > 0)
		memmove(items, items + first_kept, findings->count * sizeof(*items));
}

bool relmq__finding_is_problem(const relmq__finding *finding)
{
	return finding->answer == RELMQ__YES && finding->hidden_by == NULL;
}

bool relmq__findings_set_exit_status(const relmq__findings *findings)
{
	for (size_t i = 0; i < findings->count; i++)
		if (findings->items[i].answer == RELMQ__YES)
			return true;
	return false;
}

bool relmq__findings_have_problem(const relmq__findings *findings)
{
	for (size_t i = 0; i < findings->count; i++)
		if (relmq__finding_is_problem(&findings->items[i]))
			return true;
	return false;
}

bool relmq__finding_is_of_queue(const relmq__finding *finding, const char *queue)
{
	relmq__scope scope = scope_of(finding->name);
	return (scope == RELMQ__OF_QUEUE || scope == RELMQ__OF_DESTINATION) &&
	    (queue != NULL ? strcmp(finding->subject, queue) == 0 : finding->subject[0] != '\0');
}

relmq__rule_answer relmq__findings_answer(const relmq__findings *findings, const char *name, const char *subject)
{
	const relmq__finding *f = look_up(findings, name, subject);
	if (f == NULL)
		f = look_up(findings, name, "");
	return f == NULL || f->hidden_by != NULL ? RELMQ__NOT_KNOWN : f->answer;
}
