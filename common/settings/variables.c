/* settings/variables.c - puts the environment on top of the file, and names the variables that look like mistakes. */
#include "settings/variables.h"

#include <assert.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/error.h"
#include "base/nearest.h"
#include "settings/config_inside.h"
#include "settings/keys.h"
#include "settings/tls.h"
#include "settings/uri.h"

enum { NEAR = 2 }; /* most typing errors in a variable's name that still get a hint */

typedef struct variable {
	char name[RELMQ__VARIABLE_SIZE], path[RELMQ__VARIABLE_SIZE];
	const relmq__config_key *key; /* NULL: the variable is a URL, and `path` is its section */
	size_t base;                  /* offset of the key's struct in relmq__settings */
} variable;

typedef struct loader {
	relmq__settings *s;
	relmq__sources *from;
	relmq__error *err; /* the latest error */
} loader;

/* --- the names ---------------------------------------------------------------------- */

enum { URLS = 2 };
static variable all[RELMQ__KEYS_MAX] = { { "RELMQ_MYSQL_URL", "mysql", NULL, 0 },
	{ "RELMQ_RABBITMQ_URL", "rabbitmq", NULL, 0 } };
static size_t count = URLS;
static pthread_once_t listed = PTHREAD_ONCE_INIT;

static void list_table(const relmq__config_key *table, const char *prefix, size_t base)
{
	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		variable v = { .key = k, .base = base };
		bool section = k->type == RELMQ__CONFIG_OBJECT;
		(void) snprintf(v.path, sizeof(v.path), "%.40s%.30s%s", prefix, k->key, section ? "." : "");

		assert(count < RELMQ__KEYS_MAX);
		if (section)
			list_table(k->sub, v.path, base + k->offset);
		else if (relmq__config_variable(v.path, v.name))
			all[count++] = v;
	}
}

static void list_keys(void)
{
	list_table(relmq__settings_keys, "", 0);
}

/* Finds the variable of an entry of the environment, NAME=VALUE; NULL: relmq has none of that name. */
static const variable *find(const char *entry)
{
	size_t len = strcspn(entry, "=");
	(void) pthread_once(&listed, list_keys);
	for (const variable *v = all; v < all + count; v++)
		if (strncmp(v->name, entry, len) == 0 && v->name[len] == '\0')
			return v;
	return NULL;
}

static bool is_secret(const variable *v)
{
	return v->key == NULL || v->key->type == RELMQ__CONFIG_SECRET || (v->key->flags & RELMQ__CONFIG_HIDDEN) != 0;
}

bool relmq__variables_is_secret(const char *entry)
{
	const variable *v = find(entry);
	return v != NULL && is_secret(v);
}

/* Kubernetes sets NAME_PORT=tcp://10.0.0.1:80 for each Service, and relmq-serve is a likely name for one. */
static bool is_service_link(const char *name, const char *value)
{
	return strstr(name, "_PORT") != NULL && (strncmp(value, "tcp://", 6) == 0 || strncmp(value, "udp://", 6) == 0);
}

/* The variable's value; NULL if it is unset or empty, or is Kubernetes' link to a Service. */
static const char *value_of(const variable *v)
{
	assert(v != NULL);
	const char *value = getenv(v->name);
	return value == NULL || value[0] == '\0' || is_service_link(v->name, value) ? NULL : value;
}

/* --- mistakes ----------------------------------------------------------------------- */

/* Is this RELMQ_ variable not meant for relmq? Kubernetes and Docker set such names for a linked Service or container,
 * and the script for test servers exports some. */
static bool belongs_to_others(const char *name)
{
	static const char *const signs[] = { "_SERVICE_", "_PORT_", "_ENV_", "_MYSQL_ADMIN_", "_MYSQL_TLS_USER" };
	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		if (strstr(name, signs[i]) != NULL)
			return true;
	return false;
}

static bool begins_with_section(const char *rest)
{
	for (const relmq__config_key *k = relmq__settings_keys; k->key != NULL; k++)
		if (strncasecmp(rest, k->key, strlen(k->key)) == 0 && rest[strlen(k->key)] == '_')
			return true;
	return false;
}

/* The variable with the least distance below `limit`, or NULL. Each start asks for each foreign variable, so most
 * names are ruled out by their lengths. */
static const char *find_nearest(const char *name, size_t limit)
{
	const char *nearest = NULL;
	size_t len = strlen(name);

	for (size_t i = 0; i <= count; i++) {
		const char *known = i == 0 ? "RELMQ_CONFIG" : all[i - 1].name;
		size_t known_len = strlen(known), gap = known_len > len ? known_len - len : len - known_len;
		size_t distance = gap < limit ? relmq__distance(name, known) : gap;
		if (distance < limit) {
			nearest = known;
			limit = distance;
		}
	}
	return nearest;
}

/* Warns of an unknown variable that looks like a mistyped key. No error: scripts have their own RELMQ_ variables. */
static void remark_unknown(relmq__config_notes *notes, const char *entry)
{
	static const char prefix[] = "RELMQ_";
	char name[RELMQ__VARIABLE_SIZE];
	(void) snprintf(name, sizeof(name), "%.*s", (int) strcspn(entry, "="), entry);
	const char *value = entry + strlen(name) + (entry[strlen(name)] == '=');

	if (strncasecmp(name, prefix, strlen(prefix)) != 0 || find(entry) != NULL || is_service_link(name, value) ||
	    belongs_to_others(name) || strcmp(name, "RELMQ_CONFIG") == 0 || strcmp(name, "RELMQ_CHECK") == 0)
		return;

	const char *nearest = find_nearest(name, begins_with_section(name + strlen(prefix)) ? SIZE_MAX : NEAR + 1);
	if (nearest != NULL)
		relmq__config_remark(
		    notes, RELMQ_LOG_WARN, "%s: relmq has no such variable; did you mean %s?", name, nearest);
}

/* --- where a value came from -------------------------------------------------------- */

static json_t *in_file(const relmq__sources *from, const char *path)
{
	json_t *value = from->notes.file;
	for (size_t len; *path != '\0'; path += len + (path[len] == '.')) {
		char key[RELMQ__VARIABLE_SIZE];
		len = strcspn(path, ".");
		(void) snprintf(key, sizeof(key), "%.*s", (int) len, path);
		value = json_object_get(value, key);
	}
	return value;
}

/* The variable or file that set the key. NULL: the key has its default. */
static const char *origin(const relmq__sources *from, const variable *v)
{
	const char *name = from->variable[v - all];
	if (name != NULL)
		return name;
	return in_file(from, v->path) != NULL ? from->file : NULL;
}

static const char *text_at(const relmq__settings *s, const variable *v)
{
	return *(char *const *) (const void *) ((const char *) s + v->base + v->key->offset);
}

static const char *secret_origin(const relmq__settings *s, const relmq__sources *from, const variable *v)
{
	char name[RELMQ__VARIABLE_SIZE + 8];
	(void) snprintf(name, sizeof(name), "%s_FILE", v->name);
	const variable *file = find(name);

	if (text_at(s, v)[0] == '\0')
		return NULL;
	if (file != NULL && text_at(s, file)[0] != '\0')
		return text_at(s, file);

	bool written = v->key->type != RELMQ__CONFIG_SECRET && in_file(from, v->path) != NULL;
	return from->variable[v - all] != NULL || written ? origin(from, v) : "a credential of systemd";
}

void relmq__variables_show(const relmq__settings *s, const relmq__sources *from, FILE *out)
{
	int lines = 0;
	for (const variable *v = all + URLS; v < all + count; v++) {
		const char *place = is_secret(v) ? secret_origin(s, from, v) : origin(from, v);
		if (place != NULL)
			lines += fprintf(out, "%s: from %s\n", v->path, place) > 0;
	}

	if (lines > 0)
		(void) fputs("all other keys: default\n", out);
}

bool relmq__variables_ask_for_json(const relmq__sources *from)
{
	const char *format = value_of(find("RELMQ_LOG_FORMAT"));
	if (format == NULL)
		format = json_string_value(in_file(from, "log.format"));
	return format != NULL && strncmp(format, "json", 4) == 0;
}

/* --- one variable ------------------------------------------------------------------- */

static bool is_from_file(const loader *l, const char *name)
{
	const variable *v = find(name);
	return l->from->variable[v - all] == NULL && in_file(l->from, v->path) != NULL;
}

/* The key that wins over this variable; or NULL. The file wins for MySQL's host, port, socket, user and database,
 * because scripts export those for their own programs, beside a file that says otherwise. A socket variable also yields
 * to any host. */
static const variable *yields_to(const loader *l, const variable *v)
{
	static const char *const address[] = { "RELMQ_MYSQL_HOST", "RELMQ_MYSQL_PORT", "RELMQ_MYSQL_SOCKET",
		"RELMQ_MYSQL_HOSTS" };
	bool is_socket = strcmp(v->name, "RELMQ_MYSQL_SOCKET") == 0;
	bool is_address = is_socket || strcmp(v->name, address[0]) == 0 || strcmp(v->name, address[1]) == 0;
	bool is_login = strcmp(v->name, "RELMQ_MYSQL_USER") == 0 || strcmp(v->name, "RELMQ_MYSQL_DATABASE") == 0;

	if ((is_address || is_login) && is_from_file(l, v->name))
		return v;
	for (size_t i = 0; is_address && i < sizeof(address) / sizeof(address[0]); i++)
		if (is_from_file(l, address[i]))
			return find(address[i]);

	const variable *host = find("RELMQ_MYSQL_HOST");
	return is_socket && origin(l->from, host) != NULL ? host : NULL;
}

static void set(loader *l, const variable *v, const char *text, const variable *by)
{
	l->from->variable[v - all] = by->name;
	relmq__config_set(relmq__settings_keys, v->key, v->path, text, (char *) l->s + v->base, &l->from->notes);
}

static bool is_instead(const variable *a, const variable *b)
{
	return a->base == b->base && a->key->instead != NULL && strcmp(a->key->instead, b->key->key) == 0;
}

/* A variable for `host` takes the place of the file's `hosts`, and the reverse. */
static relmq_code displace(loader *l, const variable *v)
{
	for (const variable *other = all + URLS; other < all + count; other++) {
		if ((!is_instead(v, other) && !is_instead(other, v)) || origin(l->from, other) == NULL)
			continue;
		if (origin(l->from, other) == other->name)
			return relmq__config_refuse(
			    l->err, v->name, "cannot stand together with %s; set one of the two", other->name);
		set(l, other, NULL, v);
	}
	return RELMQ_OK;
}

/* Copies a variable's value without the newline in which a Secret of Kubernetes often ends. The password of a server
 * keeps the newline, because the account may have been made from the same Secret. Returns NULL when out of memory. */
static char *without_newline(const variable *v, const char *text)
{
	size_t len = strlen(text);
	bool whole = strcmp(v->path, "mysql.password") == 0 || strcmp(v->path, "rabbitmq.password") == 0;
	while (!whole && len > 0 && strchr("\r\n", text[len - 1]) != NULL)
		len--;
	return strndup(text, len);
}

static void remark_reference(loader *l, const variable *v, const char *text)
{
	const char *form = relmq__config_unreplaced(text);
	if (form != NULL)
		relmq__config_remark(&l->from->notes, RELMQ_LOG_ERROR,
		    "%s: relmq does not replace %s; define that variable before this one, or write the value itself",
		    v->name, form);
}

static relmq_code apply_key(loader *l, const variable *v, const char *text)
{
	if (yields_to(l, v) != NULL)
		return RELMQ_OK;

	bool may_be_url = is_secret(v) || strcmp(strrchr(v->name, '_'), "_URL") == 0 || text[0] == '[';
	if (!may_be_url && strstr(text, "://") != NULL)
		return relmq__config_refuse(l->err, v->name, "is a URL, which %s does not take", v->path);
	if (v->key->type == RELMQ__CONFIG_SECRET && text[0] == '$' && strchr(")}", text[strlen(text) - 1]) != NULL)
		remark_reference(l, v, text);

	relmq_code rc = displace(l, v);
	if (rc == RELMQ_OK)
		set(l, v, text, v);
	return rc;
}

static relmq_code apply_url(loader *l, const variable *url, const char *text)
{
	relmq__uri_report report = { 0 };
	relmq__error inner = {};
	relmq_code rc = relmq__uri_apply(text, url->path, l->s, &report, &inner);
	size_t section = strlen(url->path);

	for (const variable *v = all + URLS; rc == RELMQ_OK && report.keys.len > 0 && v < all + count; v++) {
		char key[RELMQ__VARIABLE_SIZE + 2];
		if (strncmp(v->path, url->path, section) != 0)
			continue;
		(void) snprintf(key, sizeof(key), " %s ", v->path + section + 1);
		if (strstr(report.keys.data, key) == NULL)
			continue;

		if (strcmp(key, " tls.enabled ") == 0 && origin(l->from, v) == v->name &&
		    strchr("fF0", value_of(v)[0]) != NULL)
			rc = relmq__fail(
			    &inner, RELMQ_ECONFIG, 0, "asks for TLS, which %s turns off; remove one", v->name);
		l->from->variable[v - all] = url->name;
	}

	if (rc == RELMQ_OK)
		remark_reference(l, url, text);
	if (rc == RELMQ_OK && report.unused.len > 0)
		relmq__config_remark(
		    &l->from->notes, RELMQ_LOG_INFO, "%s: relmq has no use for: %s", url->name, report.unused.data);

	relmq__buf_free(&report.keys);
	relmq__buf_free(&report.unused);

	if (rc == RELMQ_ECONFIG)
		return relmq__config_refuse(l->err, url->name, "%s", inner.text);
	return rc == RELMQ_OK ? rc : relmq__fail_nomem(l->err);
}

static void apply(loader *l, const variable *first, const variable *end)
{
	relmq__faults *f = &l->from->notes.faults;
	for (const variable *v = first; !relmq__faults_are_final(f) && v < end; v++) {
		const char *value = value_of(v);
		if (value == NULL || origin(l->from, v) == v->name)
			continue;

		if (v->key == NULL &&
		    relmq__faults_touch(f, "%s.tls", v->path)) { /* a URL's TLS depends on these keys */
			relmq__faults_doubt(f, v->path);
			continue;
		}

		char *text = without_newline(v, value);
		if (text == NULL) {
			f->lacks_memory = true;
			return;
		}

		relmq_code rc = v->key != NULL ? apply_key(l, v, text) : apply_url(l, v, text);
		if (rc != RELMQ_OK)
			relmq__faults_add(f, v->path, l->err);

		explicit_bzero(text, strlen(text));
		free(text);
	}
}

/* --- variables that are not used ---------------------------------------------------- */

/* Is the variable's value in force all the same? */
static bool is_in_force(const relmq__settings *s, const variable *v, const char *text)
{
	const relmq__mysql_settings *m = &s->mysql;
	if (strcmp(v->path, "mysql.port") == 0)
		return m->socket[0] == '\0' && strtoll(text, NULL, 10) == m->port;
	if (strcmp(v->path, "mysql.host") == 0 && (m->socket[0] != '\0' || m->host_count > 0))
		return false;
	return strcmp(text_at(s, v), text) == 0;
}

/* The key that names a secret's file, if that is set; or NULL. */
static const variable *file_of_secret(const relmq__settings *s, const variable *v)
{
	char name[RELMQ__VARIABLE_SIZE + 8];
	(void) snprintf(name, sizeof(name), "%s_FILE", v->name);
	const variable *file = v->key->type == RELMQ__CONFIG_SECRET ? find(name) : NULL;
	return file != NULL && text_at(s, file)[0] != '\0' ? file : NULL;
}

/* Remarks on each variable that has yielded, and shows no value. That is a warning if the variable would have made a
 * difference. But variables for both a host and a socket cannot be meant for relmq: a script, such as that of the test
 * servers, then describes a server to all its programs. */
static void remark_yielded(loader *l)
{
	bool are_for_others =
	    value_of(find("RELMQ_MYSQL_HOST")) != NULL && value_of(find("RELMQ_MYSQL_SOCKET")) != NULL;

	for (const variable *v = all + URLS; v < all + count; v++) {
		const char *value = value_of(v);
		if (value == NULL)
			continue;
		const variable *winner = origin(l->from, v) == v->name ? file_of_secret(l->s, v) : yields_to(l, v);
		char *text = winner != NULL ? without_newline(v, value) : NULL;
		if (text == NULL)
			continue;

		bool matters = !are_for_others && !is_in_force(l->s, v, text);
		relmq__config_remark(&l->from->notes, matters ? RELMQ_LOG_WARN : RELMQ_LOG_DEBUG,
		    "%s: not used, because %s sets %s, which comes first; remove the variable, or write its value there",
		    v->name, origin(l->from, winner), winner->path);
		explicit_bzero(text, strlen(text));
		free(text);
	}
}

/* --- loading ------------------------------------------------------------------------ */

/* The checks across keys write "FILE: KEY: what". If a variable gave that key, the variable's name replaces FILE. */
static void blame_variable(const relmq__sources *from, relmq__error *err)
{
	const relmq__error told = *err;
	const char *rest = strstr(told.text, ": ");
	for (const variable *v = all + URLS; rest != NULL && v < all + count; v++) {
		size_t len = strlen(v->path);
		if (from->variable[v - all] != NULL && strncmp(rest + 2, v->path, len) == 0 &&
		    strchr(":[", rest[2 + len]) != NULL)
			(void) relmq__config_refuse(err, from->variable[v - all], "%s", rest + 2);
	}
}

/* If no variable gave the refused key, adds the key's line number to the file's name in the error. */
static void blame_line(const relmq__sources *from, relmq__error *err)
{
	char path[RELMQ__CONFIG_PATH_SIZE], place[PATH_MAX + 16];
	const relmq__error told = *err;
	const char *rest = strstr(told.text, ": ");
	if (rest == NULL || from->file == NULL || strncmp(told.text, "RELMQ_", strlen("RELMQ_")) == 0)
		return;

	(void) snprintf(path, sizeof(path), "%.*s", (int) strcspn(rest + 2, ": "), rest + 2);
	int line = relmq__config_line(&from->notes, path);
	(void) snprintf(place, sizeof(place), "%s:%d", from->file, line);
	if (line > 0)
		(void) relmq__config_refuse(err, place, "%s", rest + 2);
}

/* Reads the file and the variables. False: the settings are not fit for the checks across keys. */
static bool read_values(relmq__settings *s, relmq__sources *from)
{
	relmq__error err = {};
	loader l = { .s = s, .from = from, .err = &err };
	relmq__faults *f = &from->notes.faults;

	if (from->file != NULL && !relmq__config_read(relmq__settings_keys, NULL, s, &from->notes, f))
		return false;
	if (from->file == NULL && relmq__config_default(relmq__settings_keys, s, &err) != RELMQ_OK)
		f->lacks_memory = true;

	/* The keys' variables come before the URLs, whose TLS depends on them, and again after, so that they win. */
	apply(&l, all + URLS, all + count);
	apply(&l, all, all + count);
	return !relmq__faults_are_final(f);
}

static void check_across_keys(relmq__secrets_need need, relmq__settings *s, relmq__sources *from)
{
	relmq__error err = {};
	relmq__faults *f = &from->notes.faults;
	size_t first = f->count;

	relmq__settings_complete_keys(s, f);
	if (need == RELMQ__SECRETS_NEEDED && !f->lacks_memory)
		relmq__settings_read_secrets(s, f);
	if (need == RELMQ__SECRETS_WANTED && !f->lacks_memory) {
		relmq__faults unread = { .file = f->file };
		relmq__settings_read_secrets(s, &unread);
		f->lacks_memory = relmq__faults_end(&unread, &from->unread) == RELMQ_ENOMEM;
	}

	if (!relmq__faults_touch(f, "broker rabbitmq.host rabbitmq.hosts rabbitmq.management_url rabbitmq.tls"))
		relmq__faults_take(f, relmq__tls_check_broker(s, f->file, &err), &err);

	for (size_t i = first; i < f->count; i++) {
		blame_variable(from, &f->errors[i]);
		blame_line(from, &f->errors[i]);
	}
}

relmq_code relmq__variables_load_for(
    relmq__secrets_need need, relmq__settings *s, const char *path, relmq__sources *from, relmq__error *err)
{
	relmq__faults *f = &from->notes.faults;
	memset(s, 0, sizeof(*s));
	*from = (relmq__sources){ .file = path, .notes.faults.file = path != NULL ? path : "configuration" };
	(void) pthread_once(&listed, list_keys);

	for (char **entry = environ; entry != NULL && *entry != NULL; entry++)
		remark_unknown(&from->notes, *entry);

	bool is_read = read_values(s, from);
	if (is_read)
		check_across_keys(need, s, from);
	if (f->count == 0 && !f->lacks_memory)
		remark_yielded(&(loader){ .s = s, .from = from });

	if (from->notes.remarks.failed)
		f->lacks_memory = true;
	if (!is_read || f->lacks_memory)
		relmq__settings_free(s);
	return relmq__faults_sum_up(f, err);
}

relmq_code relmq__variables_load(relmq__settings *s, const char *path, relmq__sources *from, relmq__error *err)
{
	relmq_code rc = relmq__variables_load_for(RELMQ__SECRETS_NEEDED, s, path, from, err);
	if (rc != RELMQ_OK)
		relmq__settings_free(s);
	return rc;
}

void relmq__variables_free(relmq__sources *from)
{
	relmq__config_notes_free(&from->notes);
}
