/* http/tls_files.h - the TLS files of libcurl handles that last, by the rule of settings/renewed.h. One thread.
 *
 * libcurl reuses a connection or a TLS session while a handle's options are the same, and the server would then still
 * see the old certificate. So the options change with the files' contents. Open calls end on their old connections. */
#ifndef RELMQ_HTTP_TLS_FILES_H
#define RELMQ_HTTP_TLS_FILES_H

#include <curl/curl.h>

#include "settings/expiry.h"
#include "settings/renewed.h"

typedef struct relmq__key_pair { /* a client certificate and its key; all zero: none */
	relmq__buf chain, key;
	relmq__validity validity;
	bool is_invalid; /* the certificate has expired, or is not valid yet */
} relmq__key_pair;

typedef struct relmq__tls_files {
	const relmq__tls_settings *settings; /* set by the owner; the rest starts as zero */
	relmq__file_version cert_file, key_file, ca_file;
	relmq__key_pair pair; /* none: libcurl reads the files itself */
	int64_t read_again_s; /* when the certificate that waits in the file is due; 0: none waits */
	bool is_damaged;      /* the files have no certificate with its key */
	unsigned version;     /* how often the options have changed */
	unsigned ca_version;
} relmq__tls_files;

/** Looks at the files, which mostly costs a stat() each. */
void relmq__tls_files_update(relmq__tls_files *t);
/** Whether the files no longer have the certificate and key of `pair`, and have no others. */
bool relmq__tls_files_lack_pair(const relmq__tls_files *t);
/** False: out of memory; free `to` all the same. */
bool relmq__tls_files_copy(relmq__tls_files *to, const relmq__tls_files *from);
/** Gives the authorities and the certificate to a handle that does not run. `*applied` belongs to the handle, is 0 at
 *  first, and spares the work if nothing has changed. */
void relmq__tls_files_apply(const relmq__tls_files *t, CURL *easy, unsigned *applied);
void relmq__tls_files_free(relmq__tls_files *t);

#endif
