/* settings/monitoring.c - completes and checks the keys by which relmq is watched: management API, audit, alerts,
 * serve, probes and services. */
#include <string.h>

#include "settings/config.h"
#include "settings/hosts.h"
#include "settings/settings.h"

void relmq__settings_complete_monitoring(relmq__settings *s, relmq__faults *f)
{
	enum { AUDITED_MS = 600000 };
	relmq__alerts_settings *a = &s->alerts;
	char *api = s->rabbitmq.management_url, *page = strstr(api, "/#");
	if (page != NULL) /* the address was copied from a browser */
		*page = '\0';

	const char *wrong = api[0] != '\0' ? relmq__uri_web_wrong(api) : NULL;
	if (strchr(api, '@') != NULL)
		wrong = "has an @: leave out user and password, because relmq logs in as rabbitmq.user";
	if (wrong != NULL)
		relmq__faults_refuse(f, "rabbitmq.management_url: %s", wrong);

	if (s->audit && s->publisher.sent_retention_ms > 0 && s->publisher.sent_retention_ms < AUDITED_MS)
		relmq__faults_refuse(f, "publisher.sent_retention: the audit needs the sent rows for at least 10m");
	if (a->command_count > 0 && a->command[0][0] == '\0')
		relmq__faults_refuse(f, "alerts.command: the first word must name a program");

	relmq__error err = {};
	relmq__faults_take(f, relmq__settings_check_host(s->serve.host, s->serve.port, "serve", f->file, &err), &err);
	relmq__faults_take(
	    f, relmq__settings_check_host(s->probes.host, s->probes.port, "probes", f->file, &err), &err);
	if (a->command_count > 0)
		relmq__faults_take(f, relmq__config_place_command(a->command, &a->directory, f->file, &err), &err);
}

void relmq__settings_complete_services(relmq__settings *s, relmq__faults *f)
{
	for (size_t i = 0; i < s->service_count; i++) {
		char *url = s->services[i].url;
		const char *wrong = strpbrk(url, "@?#") != NULL
		    ? "has an @, ? or #: write only the address of the page, and put the secret into secret_file"
		    : relmq__uri_web_wrong(url);
		if (wrong != NULL) {
			relmq__faults_refuse(f, "services[%zu].url: %s", i, wrong);
			continue;
		}

		for (size_t len = strlen(url); url[len - 1] == '/';)
			url[--len] = '\0';

		for (size_t j = 0; j < i; j++)
			if (strcmp(s->services[i].name, s->services[j].name) == 0 ||
			    strcmp(url, s->services[j].url) == 0)
				relmq__faults_refuse(
				    f, "services[%zu]: has the name or the url of services[%zu]", i, j);
	}
}
