/* support/env/testscript.c - runs a script and keeps its output. */
#include "support/env/testscript.h"

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

char *output;
const char *script_through;

static char *format(const char *text, va_list args)
{
	char *out = NULL;
	cr_assert_geq(vasprintf(&out, text, args), 0);
	return out;
}

static char *command(const char *name, const char *arguments)
{
	char *line = NULL;
	const char *dir = getenv("RELMQ_STACK_DIR");
	cr_assert_not_null(dir, "run under tests/support/with-stack.sh");
	int len = asprintf(&line,
	    "PATH='" RELMQ_BINARY_DIR
	    "':$PATH RABBITMQCTL='%s %s/tests/support/stack.sh ctl %s' timeout 100 %s/rabbit-policies/%s %s "
	    "2>&1",
	    script_through != NULL ? script_through : "", RELMQ_SOURCE_DIR, dir, RELMQ_SOURCE_DIR, name, arguments);
	cr_assert_geq(len, 0);
	return line;
}

static int run(const char *name, const char *arguments)
{
	char buffer[4096];
	size_t len, n;
	char *line = command(name, arguments);
	free(output);
	FILE *out = open_memstream(&output, &len);
	FILE *in = popen(line, "r");
	cr_assert(in != NULL && out != NULL);
	while ((n = fread(buffer, 1, sizeof(buffer), in)) > 0)
		(void) fwrite(buffer, 1, n, out);
	(void) fclose(out);
	int status = pclose(in);
	free(line);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int script(const char *name, const char *arguments, ...)
{
	va_list args;
	va_start(args, arguments);
	char *given = format(arguments, args);
	va_end(args);
	int status = run(name, given);
	free(given);
	return status;
}

void script_does(const char *name, const char *arguments, ...)
{
	va_list args;
	va_start(args, arguments);
	char *given = format(arguments, args);
	va_end(args);
	int status = run(name, given);
	cr_assert_eq(status, 0, "%s %s: exit status %d:\n%s", name, given, status, output);
	free(given);
}

void expect(const char *text, ...)
{
	va_list args;
	va_start(args, text);
	char *line = format(text, args);
	va_end(args);
	cr_assert_not_null(strstr(output, line), "no \"%s\" in:\n%s", line, output);
	free(line);
}

int lines(void)
{
	int n = 0;
	for (const char *c = output; *c != '\0'; c++)
		n += *c == '\n';
	return n;
}

void ctl(const char *text, ...)
{
	va_list args;
	va_start(args, text);
	char *line = format(text, args);
	va_end(args);
	cr_assert_eq(env_ctl(line), 0, "%s", line);
	free(line);
}
