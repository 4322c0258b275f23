/* child/command.c - searches PATH, and copies the environment without relmq's own variables. */
#include "child/command.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/error.h"
#include "settings/variables.h"

/* Returns 0 if `path` is an executable file, or else an errno. */
static int cannot_execute(const char *path)
{
	struct stat st;
	if (stat(path, &st) != 0)
		return errno;
	if (!S_ISREG(st.st_mode))
		return EACCES;
	return access(path, X_OK) == 0 ? 0 : errno;
}

static char *join(const char *folder, size_t len, const char *name)
{
	relmq__buf path = { 0 };
	char here[4096];
	if (len == 0 || folder[0] != '/') /* make the path absolute: the child runs in another directory */
		relmq__buf_addf(&path, "%s/", getcwd(here, sizeof(here)) != NULL ? here : ".");

	relmq__buf_add(&path, folder, len);
	relmq__buf_addf(&path, "/%s", name);

	if (!path.failed)
		return path.data;
	relmq__buf_free(&path);
	return NULL;
}

static char *find_in_path(const char *name)
{
	const char *at = getenv("PATH");
	for (at = at != NULL ? at : "/usr/local/bin:/usr/bin:/bin"; at != NULL;) {
		size_t len = strcspn(at, ":");
		char *path = join(at, len, name);
		if (path != NULL && cannot_execute(path) == 0)
			return path;

		free(path);
		at = at[len] == ':' ? at + len + 1 : NULL;
	}
	return NULL;
}

/* The headers for a collector of telemetry hold its token. So may the user part or the query of a URL, be it the
 * collector's, or a handler's in a variable that sets the queues. */
static bool has_token(const char *variable)
{
	bool is_telemetry = strncmp(variable, "OTEL_", strlen("OTEL_")) == 0;
	if (is_telemetry && strstr(variable, "_HEADERS=") != NULL)
		return true;

	const char *url = strstr(variable, "://");
	bool is_read = is_telemetry || strncmp(variable, "RELMQ_", strlen("RELMQ_")) == 0;
	return is_read && url != NULL && strpbrk(url, "@?") != NULL;
}

/* Does a child get this environment variable? Not relmq's secrets, and not the variables with which the child could
 * notify systemd in relmq's name. */
static bool is_inherited(const char *variable)
{
	static const char *const withheld[] = { "RELMQ_TOKEN=", "NOTIFY_SOCKET=", "WATCHDOG_USEC=", "WATCHDOG_PID=" };
	for (size_t i = 0; i < sizeof(withheld) / sizeof(withheld[0]); i++)
		if (strncmp(variable, withheld[i], strlen(withheld[i])) == 0)
			return false;
	return !relmq__variables_is_secret(variable) && !has_token(variable);
}

static char **copy_environment(void)
{
	size_t n = 0;
	while (environ[n] != NULL)
		n++;

	char **copy = calloc(n + 1, sizeof(char *));
	for (size_t i = 0, to = 0; copy != NULL && i < n; i++)
		if (is_inherited(environ[i]))
			copy[to++] = environ[i];
	return copy;
}

static relmq_code refuse(const char *program, const char *why, relmq__error *err)
{
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "exec %s: %s", program, why);
}

static relmq_code check(const relmq__child_command *c, relmq__error *err)
{
	struct stat st;
	int why = cannot_execute(c->program);
	if (why == EACCES)
		return refuse(c->argv[0], "is not executable", err);
	if (why != 0)
		return refuse(c->argv[0], strerror(why), err);

	if (stat(c->directory, &st) != 0 || !S_ISDIR(st.st_mode))
		return refuse(c->argv[0], "there is no such directory to run it in", err);
	return RELMQ_OK;
}

relmq_code relmq__child_command_init(
    relmq__child_command *c, char *const *words, size_t count, const char *directory, relmq__error *err)
{
	bool is_path = strchr(words[0], '/') != NULL;
	*c = (relmq__child_command){ .directory = directory };

	c->argv = calloc(count + 1, sizeof(char *));
	c->environment = copy_environment();
	if (c->argv == NULL || c->environment == NULL)
		return relmq__fail_nomem(err);
	memcpy(c->argv, words, count * sizeof(char *));

	c->program = is_path ? strdup(words[0]) : find_in_path(words[0]);
	if (c->program != NULL)
		return check(c, err);
	return is_path ? relmq__fail_nomem(err) : refuse(words[0], "no such program in PATH", err);
}

void relmq__child_command_free(relmq__child_command *c)
{
	free(c->program);
	free(c->argv);
	free(c->environment);
}
