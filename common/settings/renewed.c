/* settings/renewed.c - notices a file's new content, and keeps the last good secret of each file. */
#include "settings/renewed.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/failpoint.h"
#include "base/fallback.h"
#include "base/hash.h"
#include "base/log.h"
#include "settings/config.h"

enum {
	FILE_MAX = 1 << 20,
	SETTLED_S = 2, /* two writes within this time may leave the same time stamps */
	FORMER_MS = 60000
};

static bool is_regular(const char *path, struct stat *facts)
{
	return path != NULL && path[0] != '\0' && stat(path, facts) == 0 && S_ISREG(facts->st_mode);
}

bool relmq__file_is_regular(const char *path)
{
	struct stat facts;
	return is_regular(path, &facts);
}

/* A pipe or a device is read only once, by design. */
static bool is_read_again(const char *path)
{
	struct stat facts;
	if (path == NULL || path[0] == '\0')
		return false;
	return stat(path, &facts) != 0 || S_ISREG(facts.st_mode) || S_ISDIR(facts.st_mode);
}

bool relmq__file_changed(relmq__file_version *v, const char *path)
{
	struct stat st;
	if (!is_regular(path, &st)) {
		v->is_gone = is_read_again(path);
		v->facts = 0;
		return false;
	}

	const int64_t parts[] = { (int64_t) st.st_ino, st.st_size, st.st_ctim.tv_sec, st.st_ctim.tv_nsec };
	uint64_t facts = relmq__hash(parts, sizeof(parts)), before = v->content;
	if (facts == v->facts)
		return false;

	relmq__buf text = { 0 };
	bool is_settled = llabs(time(NULL) - st.st_ctim.tv_sec) >= SETTLED_S;
	bool is_read = relmq__config_file_text(path, FILE_MAX, &text, NULL) == RELMQ_OK;
	v->facts = is_read && is_settled ? facts : 0;
	v->is_gone = !is_read || text.len == 0;
	if (!v->is_gone)
		v->content = relmq__hash(text.data, text.len) | 1;

	relmq__buf_wipe(&text);
	return v->content != before;
}

#define UNUSABLE "%s is missing, empty or wrong, so the process has only its former content; correct the file"

void relmq__file_note_use(const char *path, bool is_unusable)
{
	if (!is_unusable)
		relmq__fallback_end(RELMQ__FALLBACK_UNUSABLE_FILE, path);
	else if (relmq__fallback_note(RELMQ__FALLBACK_UNUSABLE_FILE, path, UNUSABLE, path))
		LOG_WARN("secrets", UNUSABLE, path);
}

bool relmq__file_is_overdue(const char *path)
{
	int64_t lasted_ms = relmq__fallback_lasted_ms(RELMQ__FALLBACK_UNUSABLE_FILE, path);
	return lasted_ms > 0 && lasted_ms >= RELMQ_FAIL_NUMBER("file.former_ms", FORMER_MS);
}

/* --- secrets ---------------------------------------------------------------------------------- */

/* The last good secret of a file. Without it, a revoked password would count again while its file is rewritten. */
typedef struct renewed {
	struct renewed *next;
	uint64_t of; /* relmq__secret_id() */
	char *secret;
	char *accepted; /* the last that a server has accepted; or NULL */
} renewed;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static renewed *all;

void relmq__secret_free(char *secret)
{
	if (secret != NULL)
		explicit_bzero(secret, strlen(secret));
	free(secret);
}

const char *relmq__secret_path(const char *file, const char *credential, char joined[PATH_MAX])
{
	const char *folder = credential != NULL ? relmq__config_credentials() : NULL;
	if (folder == NULL)
		return file != NULL ? file : "";
	(void) snprintf(joined, PATH_MAX, "%s/%s", folder, credential);
	return joined;
}

/* NULL: the file has no good secret now. */
static char *read_again(const char *path, relmq__secret_check *check)
{
	if (!relmq__file_is_regular(path))
		return NULL;

	char *secret = NULL;
	relmq_code rc = relmq__config_secret(&secret, path, NULL, "", "", NULL);
	if (rc == RELMQ_OK && (check == NULL || check(secret)) && secret[0] != '\0')
		return secret;
	relmq__secret_free(secret);
	return NULL;
}

static renewed *find(uint64_t of, bool adds)
{
	renewed *r = all;
	while (r != NULL && r->of != of)
		r = r->next;

	if (r != NULL || !adds)
		return r;

	r = malloc(sizeof(*r));
	if (r != NULL) {
		*r = (renewed){ .next = all, .of = of };
		all = r;
	}
	return r;
}

uint64_t relmq__secret_id(const char *loaded, const char *path)
{
	return relmq__hash(path, strlen(path)) ^ relmq__hash(loaded, strlen(loaded));
}

char *relmq__secret_now(const char *loaded, const char *file, const char *credential, relmq__secret_check *check)
{
	char joined[PATH_MAX];
	const char *path = relmq__secret_path(file, credential, joined);
	char *secret = read_again(path, check);
	uint64_t of = relmq__secret_id(loaded, path);
	bool is_unusable = secret == NULL && is_read_again(path);

	(void) pthread_mutex_lock(&lock);
	renewed *r = find(of, secret != NULL && strcmp(secret, loaded) != 0);
	if (r != NULL && secret != NULL) {
		relmq__secret_free(r->secret);
		r->secret = secret;
	}
	if (r != NULL || secret == NULL)
		secret = strdup(r != NULL ? r->secret : loaded);
	(void) pthread_mutex_unlock(&lock);

	bool has_former = secret != NULL && secret[0] != '\0';
	relmq__file_note_use(path, is_unusable && has_former);
	return secret;
}

void relmq__secret_note_accepted(uint64_t id, const char *secret)
{
	(void) pthread_mutex_lock(&lock);
	renewed *r = find(id, false);
	if (r != NULL) {
		relmq__secret_free(r->accepted);
		r->accepted = strdup(secret);
	}
	(void) pthread_mutex_unlock(&lock);
}

char *relmq__secret_last_accepted(uint64_t id)
{
	(void) pthread_mutex_lock(&lock);
	const renewed *r = find(id, false);
	char *secret = r != NULL && r->accepted != NULL ? strdup(r->accepted) : NULL;
	(void) pthread_mutex_unlock(&lock);
	return secret;
}
