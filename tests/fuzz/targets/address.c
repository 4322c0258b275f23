/* address.c - amqp:// and mysql:// addresses, also as variables; server names and durations. A refused text
 * changes nothing, and an accepted text gives complete settings. */
#include "base/clock.h"
#include "fuzz/fuzz.h"
#include "settings/hosts.h"
#include "settings/uri.h"
#include "settings/variables.h"

static char *const *texts_of(const relmq__rabbitmq_settings *r)
{
	static char *texts[4];
	texts[0] = r->user;
	texts[1] = r->password;
	texts[2] = r->host;
	texts[3] = r->vhost;
	return texts;
}

/* Compares bytes, so a pointer to another copy of the same text counts as a change. */
static bool is_untouched(const void *before, const void *now, size_t size)
{
	return memcmp(before, now, size) == 0;
}

/* Finds a part that is not terminated, or is longer than AMQP allows. */
static void check_broker(const char *uri, relmq__rabbitmq_settings *r)
{
	relmq__error err = {};
	const relmq__rabbitmq_settings before = *r;
	if (relmq__uri_rabbitmq(uri, r, &err) != RELMQ_OK)
		FUZZ_CHECK(is_untouched(&before, r, sizeof(before)), "refused: %s", err.text);
	for (int i = 0; i < 4; i++)
		FUZZ_CHECK(strlen(texts_of(r)[i]) <= 255, "part %d", i);
	FUZZ_CHECK(r->port >= 1 && r->port <= 65535, "port");
}

static void check_database(const char *uri, relmq__mysql_settings *m)
{
	relmq__error err = {};
	const relmq__mysql_settings before = *m;
	if (relmq__uri_mysql(uri, m, &err) != RELMQ_OK)
		FUZZ_CHECK(is_untouched(&before, m, sizeof(before)), "refused: %s", err.text);
	FUZZ_CHECK(m->port >= 1 && m->port <= 65535, "port");
}

/* As a program takes the text from a variable. An address that asks for TLS is refused or obeyed. */
static void check_variable(const char *name, const char *text)
{
	relmq__settings s;
	relmq__sources from;
	relmq__error err = {};
	FUZZ_CHECK(setenv(name, text, 1) == 0, "setenv");
	if (relmq__variables_load(&s, NULL, &from, &err) == RELMQ_OK) {
		bool is_url = strcmp(name, "RELMQ_MYSQL_URL") == 0;
		FUZZ_CHECK(!is_url || s.mysql.tls.enabled || strstr(text, "?ssl=true&") == NULL ||
		        strchr(text, '?') != strstr(text, "?ssl=true&"),
		    "no TLS");
		for (size_t i = 0; i < s.mysql.host_count; i++)
			FUZZ_CHECK(strlen(s.mysql.hosts[i]) < RELMQ__ADDRESS_SIZE, "host %zu", i);
	} else {
		FUZZ_CHECK(err.code == RELMQ_ECONFIG && strchr(err.text, '\n') == NULL, "%s", err.text);
	}
	relmq__settings_free(&s);
	relmq__variables_free(&from);
	(void) unsetenv(name);
}

/* A server's name, as messages print it, is valid in a list of hosts. */
static void check_server(char *text)
{
	char name[RELMQ__HOST_SIZE];
	int64_t port = 5672;
	if (relmq__host_parse(text, name, &port) != NULL)
		return;
	relmq__hosts picked = { 0 };
	const relmq__servers servers = { .list = &text, .count = 1, .port = 5672 };
	relmq__hosts_pick(&picked, &servers, false);
	FUZZ_CHECK(strcmp(picked.name, name) == 0 && picked.port == port, "%s", picked.text);
	FUZZ_CHECK(relmq__host_parse(picked.text, name, &port) == NULL, "%s", picked.text);
	FUZZ_CHECK(strcmp(picked.name, name) == 0 && picked.port == port, "%s", picked.text);
}

static void check_duration(const char *text)
{
	char shown[RELMQ__DURATION_SIZE];
	int64_t ms = relmq__duration_ms(text);
	if (ms < 0)
		return;
	relmq__duration_text(ms, shown);
	FUZZ_CHECK(relmq__duration_ms(shown) == ms, "%s is %s", text, shown);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__settings s;
	relmq__error err = {};
	fuzz_input in = fuzz_begin(data, size);
	relmq__buf text = fuzz_next(&in);
	FUZZ_CHECK(relmq__settings_default(&s, &err) == RELMQ_OK, "%s", err.text);
	check_broker(text.data, &s.rabbitmq);
	check_database(text.data, &s.mysql);
	relmq__settings_free(&s);
	const char *url = text.data[0] == 'a' ? "RELMQ_RABBITMQ_URL" : "RELMQ_MYSQL_URL";
	check_variable(strstr(text.data, "://") != NULL ? url : "RELMQ_RABBITMQ_HOSTS", text.data);
	check_server(text.data);
	check_duration(text.data);
	(void) relmq__uri_http_wrong(text.data, size % 2 == 0);
	relmq__buf_free(&text);
	return 0;
}
