/* settings/login.c - reads a password's file again, and falls back to the password from the start. */
#include "settings/login.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "settings/config.h"

enum { PATH_SHOWN = 60 }; /* the last bytes */

void relmq__login_end(relmq__login *l)
{
	if (l->read != NULL)
		explicit_bzero(l->read, strlen(l->read));
	free(l->read);
	l->read = NULL;
	l->password = l->loaded;
}

/* A pipe gives its contents once, and a second reader would wait for ever. False: `path` is no regular file. */
static bool read_again(relmq__login *l, const char *path)
{
	struct stat facts;
	if (stat(path, &facts) != 0 || !S_ISREG(facts.st_mode))
		return false;
	if (relmq__config_secret(&l->read, path, NULL, "", "", NULL) == RELMQ_OK && l->read[0] != '\0' &&
	    strcmp(l->read, l->loaded) != 0)
		l->password = l->read;
	else
		relmq__login_end(l);
	return true;
}

static void begin(relmq__login *l, const char *loaded, const char *file, const char *credential)
{
	char joined[PATH_MAX];
	const char *folder = relmq__config_credentials();
	const char *path = file != NULL ? file : "";
	*l = (relmq__login){ .loaded = loaded != NULL ? loaded : "" };
	l->password = l->loaded;
	if (credential != NULL && folder != NULL) {
		(void) snprintf(joined, sizeof(joined), "%s/%s", folder, credential);
		path = joined;
	}
	bool is_file = read_again(l, path);
	if (l->password[0] != '\0')
		return;
	size_t cut = strlen(path) > PATH_SHOWN ? strlen(path) - PATH_SHOWN : 0;
	if (!is_file)
		(void) snprintf(l->remark, sizeof(l->remark), " without a password");
	else if (path == joined)
		(void) snprintf(
		    l->remark, sizeof(l->remark), " without a password (credential %s is empty)", credential);
	else
		(void) snprintf(l->remark, sizeof(l->remark), " without a password (%s%.*s is empty)",
		    cut > 0 ? "..." : "", PATH_SHOWN, path + cut);
}

void relmq__login_mysql(relmq__login *l, const relmq__mysql_settings *s)
{
	begin(l, s->password, s->password_file, s->credential);
}

void relmq__login_rabbitmq(relmq__login *l, const relmq__rabbitmq_settings *s)
{
	begin(l, s->password, s->password_file, s->credential);
}

bool relmq__login_next(relmq__login *l)
{
	bool other = l->read != NULL && l->loaded[0] != '\0';
	relmq__login_end(l);
	return other;
}
