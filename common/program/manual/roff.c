/* program/manual/roff.c - escapes text for roff, and prints the sections that all pages share. */
#include "program/manual/roff.h"

#include <ctype.h>
#include <string.h>

#include <relmq/version.h>

static const relmq__term environment[] = {
	{ "RELMQ_CONFIG", "the configuration file, unless --config names one. An empty value means no file" },
	{ "OTEL_EXPORTER_OTLP_ENDPOINT", "where a relay or a consumer sends spans, as OTLP over HTTP" },
	{ "RELMQ_MYSQL_URL, RELMQ_RABBITMQ_URL",
	    "the servers and logins, as mysql://user:password@host:3306/database and "
	    "amqp://user:password@host:5672/vhost. They override the file" },
	{ "RELMQ_MYSQL_PASSWORD, RELMQ_RABBITMQ_PASSWORD, RELMQ_SERVE_PASSWORD, RELMQ_SERVE_SECRET, RELMQ_ALERTS_SECRET",
	    "the secrets, where no file is configured for them" },
	{ "RELMQ_SECTION_KEY",
	    "the value of a key, such as RELMQ_LOG_LEVEL for log.level. relmq.json(5) names each variable" },
	{ "CREDENTIALS_DIRECTORY",
	    "set by systemd: the folder with the credentials, such as relmq.mysql-password and "
	    "relmq.rabbitmq-password" },
	{ "NOTIFY_SOCKET, WATCHDOG_USEC, WATCHDOG_PID",
	    "set by systemd: where and how often a daemon reports that it is ready and alive" },
	{ "SSL_CERT_FILE, SSL_CERT_DIR",
	    "the certificate authorities trusted for database and broker, where no ca_file is configured" },
	{ 0 },
};

/* Formatters turn most of these characters into typographic ones, which a reader could not paste into a shell. */
static void print_escaped(const char *text, size_t len)
{
	static const char special[] = "\\-'`\"^~";
	static const char *const escapes[] = { "\\e", "\\-", "\\(aq", "\\(ga", "\\(dq", "\\(ha", "\\(ti" };
	for (size_t i = 0; i < len; i++) {
		const char *found = strchr(special, text[i]);
		if (text[i] == '.' && (i == 0 || text[i - 1] == '\n'))
			(void) fputs("\\&", stdout);
		if (found != NULL)
			(void) fputs(escapes[found - special], stdout);
		else
			(void) putchar(text[i]);
	}
}

void relmq__roff(const char *before, const char *text, const char *after)
{
	(void) fputs(before, stdout);
	print_escaped(text, strlen(text));
	(void) fputs(after, stdout);
}

void relmq__roff_sentence(const char *help)
{
	if (islower((unsigned char) help[0]))
		(void) putchar(toupper((unsigned char) *help++));
	relmq__roff("", help, ".\n");
}

void relmq__roff_paragraphs(const char *text)
{
	for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
		print_escaped(text, (size_t) (end - text));
		(void) puts("\n.PP");
	}
	relmq__roff("", text, "\n");
}

void relmq__roff_example(const char *text)
{
	relmq__roff(".IP \"\" 4\n.EX\n", text, "\n.EE\n");
}

void relmq__roff_terms(const relmq__term *terms)
{
	for (const relmq__term *t = terms; t != NULL && t->name != NULL; t++) {
		relmq__roff(".TP\n\\fB", t->name, "\\fR\n");
		relmq__roff_sentence(t->help);
	}
}

void relmq__roff_begin(const char *name, int section, const char *summary)
{
	(void) fputs(".TH ", stdout);
	for (const char *c = name; *c != '\0'; c++)
		(void) putchar(toupper((unsigned char) *c));
	(void) printf(" %d \"\" \"relmq %s\" \"relmq manual\"\n", section, RELMQ_VERSION);

	/* No hyphens inside names, and no stretched lines. groff 1.23 resets both from HY and AD at each paragraph. */
	(void) puts(".nr HY 0\n.ds AD l\n.nh\n.ad l");

	relmq__roff(".SH NAME\n", name, " \\- ");
	relmq__roff("", summary, "\n");
}

void relmq__roff_inputs(const relmq__term *more, const char *default_config)
{
	(void) puts(".SH ENVIRONMENT");
	relmq__roff_terms(environment);
	relmq__roff_terms(more);

	relmq__roff(".SH FILES\n.TP\n\\fI", default_config != NULL ? default_config : "relmq.json", "\\fR\n");
	relmq__roff_sentence(default_config != NULL
	        ? "the configuration when neither --config nor RELMQ_CONFIG is given. While the file is missing or "
	          "empty, every key has its default. If only the services may read it, put \"sudo -u relmq\" before "
	          "a command"
	        : "the configuration, named by --config or RELMQ_CONFIG. Without a file, every key has its default");
}

void relmq__roff_end(const char *name)
{
	static const char *const pages[] = { "relmq", "relmq-consumer", "relmq-publisher", "relmq.json" };
	const char *before = ".SH \"SEE ALSO\"\n.BR ";

	for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
		if (strcmp(pages[i], name) == 0)
			continue;
		relmq__roff(before, pages[i], strchr(pages[i], '.') != NULL ? " (5)" : " (1)");
		before = ",\n.BR ";
	}

	(void) puts("\n.PP\nThe full manual starts at \\fIREADME.md\\fR, which the Debian package keeps in\n"
	            "\\fI/usr/share/doc/relmq\\fR.");
}
