/* admin/health/inspect/login.c - notes what an inspection knows about a login that a server has refused. */
#include <sys/stat.h>
#include <time.h>

#include "admin/health/inspect/parts.h"
#include "base/minmax.h"
#include "settings/renewed.h"

relmq__seen_login relmq__inspect_refusal(bool of_password, const char *password_file, const char *credential)
{
	char joined[PATH_MAX];
	struct stat facts;
	relmq__seen_login seen = { .is_refused = true };

	const char *path = relmq__secret_path(password_file, credential, joined);
	if (!of_password || stat(path, &facts) != 0 || !S_ISREG(facts.st_mode))
		return seen;

	seen.blames_file = true;
	seen.file_age_s = relmq__max((int64_t) (time(NULL) - facts.st_mtime), (int64_t) 0);
	return seen;
}
