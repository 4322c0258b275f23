/* consumer/handlers/http/headers_file.h - the lines of headers_file, by the rule of settings/renewed.h. */
#ifndef RELMQ_CONSUMER_HANDLERS_HTTP_HEADERS_FILE_H
#define RELMQ_CONSUMER_HANDLERS_HTTP_HEADERS_FILE_H

#include <curl/curl.h>

#include "base/error.h"
#include "settings/renewed.h"

/** Appends the lines "Name: value" of a file, skipping empty lines and lines that start with #. RELMQ_ECONFIG names the
 *  file and the line number but not the content, which may be secret. */
[[nodiscard]] relmq_code relmq__http_headers_read(struct curl_slist **list, const char *file, relmq__error *err);
/** Overwrites and frees header lines, which may be secret. */
void relmq__http_headers_wipe(struct curl_slist *list);

typedef struct relmq__headers_file { /* as one worker knows it */
	const char *path;
	relmq__file_version file;
	struct curl_slist *lines;
	bool is_damaged;  /* the file's content is not `lines`, because it is wrong or has no header */
	unsigned version; /* how often `lines` has changed */
} relmq__headers_file;

/** Begins with a copy of the lines that were read at the start. False: out of memory; free `f` all the same. */
bool relmq__headers_file_init(relmq__headers_file *f, const char *path, const struct curl_slist *lines);
/** Looks at the file, which mostly costs a stat(). */
void relmq__headers_file_update(relmq__headers_file *f);
/** Whether the file has had headers, and is now missing, empty or wrong. */
bool relmq__headers_file_is_unusable(const relmq__headers_file *f);
void relmq__headers_file_free(relmq__headers_file *f);

#endif
