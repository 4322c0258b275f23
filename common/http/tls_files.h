/* http/tls_files.h - the TLS files of libcurl handles that last, by the rule of settings/renewed.h. One thread.
 *
 * libcurl reuses a connection or a TLS session while a handle's options are the same, and the server would then still
 * see the old certificate. So the options change with the files' contents. Open calls end on their old connections. */
#ifndef RELMQ_HTTP_TLS_FILES_H
#define RELMQ_HTTP_TLS_FILES_H

#include <curl/curl.h>

#include "settings/expiry.h"
#include "settings/renewed.h"

typedef struct relmq__tls_files {
	const relmq__tls_settings *settings; /* set by the owner; the rest starts as zero */
	relmq__file_version cert_file, key_file, ca_file;
	relmq__buf chain, key;    /* the last pair that belongs together; empty: libcurl reads the files itself */
	relmq__validity validity; /* of `chain` */
	bool is_invalid;          /* `chain` has expired, or is not valid yet */
	int64_t read_again_s;     /* when the certificate that waits in the file is due; 0: none waits */
	unsigned version;         /* how often the options have changed */
	unsigned ca_version;
} relmq__tls_files;

/** Looks at the files, which mostly costs a stat() each. */
void relmq__tls_files_update(relmq__tls_files *t);
/** Gives the files to a handle that does not run, unless its `*version` shows that it has them. */
void relmq__tls_files_apply(const relmq__tls_files *t, CURL *easy, unsigned *version);
void relmq__tls_files_free(relmq__tls_files *t);

#endif
