/* program/manual/config_page.c - the man page of the configuration, from the table of keys. */
#include <string.h>

#include "program/manual/manual.h"
#include "program/manual/roff.h"
#include "settings/keys.h"

static const char description[] =
    "All programs read the same file. It is JSON in UTF-8, at most 1 MiB, with no key twice. It may have comments "
    "(//, # and /* */) and trailing commas. A key that is left out has its default. An unknown key or a bad value "
    "ends the program with status 2, after a line for each error, up to 50. Every program checks the file with "
    "--check-config, and prints the values in force with --show-config.\n"
    "A duration is a text such as \"90s\", \"1.5s\" or \"1h30m\", with the units ms, s, m, h, d and w. "
    "A relative path starts at the folder of the file. Under systemd, a path may start with "
    "$CREDENTIALS_DIRECTORY/. Passwords are not allowed in the file: see password_file.\n"
    "Each key outside a list has a variable, which overrides the file and the two URLs (see ENVIRONMENT). An empty "
    "variable counts as not set. A list is written as JSON, or with commas if its items are hosts, names or "
    "durations. RELMQ_MYSQL_USER and RELMQ_MYSQL_DATABASE yield to the same key in the file; RELMQ_MYSQL_HOST, "
    "RELMQ_MYSQL_PORT and RELMQ_MYSQL_SOCKET yield to a file with host, hosts, port or socket. A secret's "
    "variable yields to the key that names its file. A program warns if that makes a difference. relmq does not "
    "replace ${NAME} in a value.\n"
    "On SIGHUP, a daemon reloads log.level, and relmq serve also the thresholds under alerts. Other changes need "
    "a restart.\n"
    "Below, each key stands with its default. mysql.host is the member \"host\" of the object \"mysql\", and [] "
    "means each object of a list.";

static const char example[] = "{\n"
                              "  \"mysql\": { \"database\": \"shop\", \"password_file\": \"db.password\" },\n"
                              "  \"rabbitmq\": { \"password_file\": \"broker.password\" },\n"
                              "  \"consumer\": { \"queues\": [ {\n"
                              "    \"queue\": \"orders\",\n"
                              "    \"handler\": { \"kind\": \"http\", \"url\": \"http://127.0.0.1:8080/\" }\n"
                              "  } ] }\n"
                              "}";

/* Appends the key's default as JSON, so that a reader can copy it into a file. */
static void add_default(const relmq__config_key *k, relmq__buf *out)
{
	const char *text = k->fallback != NULL ? k->fallback : "";
	if ((k->flags & RELMQ__CONFIG_REQUIRED) != 0) {
		relmq__buf_adds(out, "(required)");
	} else if ((k->flags & RELMQ__CONFIG_BY_HOST) != 0) {
		relmq__buf_adds(out, "(by host)");
	} else if (relmq__config_is_bare(k)) {
		relmq__buf_addf(out, "= %s", text);
	} else if (k->type != RELMQ__CONFIG_LIST) {
		relmq__buf_addf(out, "= \"%s\"", text);
	} else {
		relmq__buf_adds(out, "= [");
		while (*text != '\0') {
			size_t len = strcspn(text, " ");
			relmq__buf_addf(out, "\"%.*s\"%s", (int) len, text, text[len] != '\0' ? ", " : "");
			text += len + strspn(text + len, " ");
		}
		relmq__buf_adds(out, "]");
	}
}

static bool print_key(const relmq__config_key *k, const char *path)
{
	char variable[RELMQ__VARIABLE_SIZE];
	relmq__buf text = { 0 };
	add_default(k, &text);
	relmq__buf_addf(&text, "\n%s. Allowed: ", k->help);
	relmq__config_allowed(k, &text);
	if (relmq__config_variable(path, variable))
		relmq__buf_addf(&text, ". Variable: %s", variable);

	bool ok = !text.failed;
	relmq__roff(".TP\n\\fB", path, "\\fR ");
	relmq__roff("", ok ? text.data : "", ".\n");
	relmq__buf_free(&text);
	return ok;
}

/* `parent` is the path of the table, and `separator` stands between that path and a key. */
static bool print_keys(const relmq__config_key *table, const char *parent, const char *separator)
{
	bool ok = true, top = parent[0] == '\0';
	for (const relmq__config_key *k = table; ok && k->key != NULL; k++) {
		char path[256];
		(void) snprintf(path, sizeof(path), "%.200s%.3s%.50s", parent, separator, k->key);

		if (top)
			relmq__roff(".SS ", path, "\n");

		if (k->type == RELMQ__CONFIG_OBJECT) {
			if (!top)
				relmq__roff(".TP\n\\fB", path, "\\fR\n");
			relmq__roff("", k->help, ".\n");
			ok = print_keys(k->sub, path, ".");
		} else if (k->type != RELMQ__CONFIG_SECRET) {
			ok = print_key(k, path);
		}

		if (ok && k->type == RELMQ__CONFIG_LIST && k->sub->type == RELMQ__CONFIG_OBJECT)
			ok = print_keys(k->sub->sub, path, "[].");
	}
	return ok;
}

bool relmq__manual_config_page(const relmq__program *p)
{
	relmq__roff_begin("relmq.json", 5, "the configuration of the relmq programs");

	(void) puts(".SH DESCRIPTION");
	relmq__roff_paragraphs(description);

	(void) puts(".SH KEYS");
	bool ok = print_keys(relmq__settings_keys, "", "");

	relmq__roff_inputs(NULL, p->default_config);
	(void) puts(
	    ".SH EXAMPLES\nUse the servers on this machine, and post each message of a queue to a web service.");
	relmq__roff_example(example);
	relmq__roff_end("relmq.json");
	return ok;
}
