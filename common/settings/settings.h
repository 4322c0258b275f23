/* settings/settings.h - loads, checks and shows the configuration. One file serves all four
 * programs, so every program knows every section. Knows no MySQL and no AMQP. */
#ifndef RELMQ_SETTINGS_SETTINGS_H
#define RELMQ_SETTINGS_SETTINGS_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <relmq/log.h>

#include "base/clock.h"
#include "base/error.h"
#include "settings/faults.h"
#include "settings/values.h"

typedef enum relmq__secrets_need { /* about the files of secrets and of TLS, and systemd's credentials */
	RELMQ__SECRETS_NEEDED,     /* loading fails if one cannot be used */
	RELMQ__SECRETS_WANTED,     /* they are read, and loading goes on if one cannot be used */
	RELMQ__SECRETS_UNUSED      /* none is read */
} relmq__secrets_need;

/** Fills `s` with the defaults, and reads no file and no secret. Fails only with RELMQ_ENOMEM. */
[[nodiscard]] relmq_code relmq__settings_default(relmq__settings *s, relmq__error *err);

/** Loads the defaults, the file `path` (NULL: none) and the passwords, and checks the keys against each other.
 *  RELMQ_ECONFIG names the file, the key's path and the allowed values, of the first error, and the number of errors.
 *  After a failure `s` is zero and needs no freeing.
 *
 *  A password is the first line of `password_file`, else comes from the environment, else a credential, else is "". A
 *  relative path starts at the file's folder and is made absolute. So is the program of an exec handler, unless its
 *  name has no slash and is searched in PATH. A consumer queue's `name` defaults to the queue's name. A consumer queue
 *  that `dlx.queues` lacks gets an entry there, with the ladder's keys of its own entry. */
[[nodiscard]] relmq_code relmq__settings_load(relmq__settings *s, const char *path, relmq__error *err);

/** Like relmq__settings_load(), for a JSON text. Relative paths start at the working directory. */
[[nodiscard]] relmq_code relmq__settings_parse(relmq__settings *s, const char *text, relmq__error *err);

/** The second half of loading, for values that are read: the checks across keys, and the secrets. */
[[nodiscard]] relmq_code relmq__settings_complete(relmq__settings *s, const char *path, relmq__error *err);
/** Only the checks across keys: reads no secret and no file of TLS. Here and below, a function with `f` adds its
 *  errors there, and goes on. */
void relmq__settings_complete_keys(relmq__settings *s, relmq__faults *f);

/** Writes the settings as JSON that can be loaded again: a password shows as "(hidden)" or "(none)", and the reader
 *  ignores both. alerts.url is hidden too, and loads again only from alerts.url_file. False: the write failed. */
bool relmq__settings_show(const relmq__settings *s, FILE *out);
/** Writes every key with default, meaning and range, for --help-config. False: the write failed. */
bool relmq__settings_reference(FILE *out);
enum { RELMQ__FINGERPRINT_SIZE = 32 };
/** Writes "VERSION/HASH" for a loaded entry of consumer.queues, or "" without memory. Two entries can be compared only
 *  if the versions are equal. Folders, TLS and headers_file do not count, because they differ between machines. */
void relmq__settings_fingerprint(const relmq__consumer_queue *q, char out[RELMQ__FINGERPRINT_SIZE]);
/** Frees the settings, and wipes their passwords. A zeroed struct is allowed. */
void relmq__settings_free(relmq__settings *s);

/** The default AMQP port. */
int64_t relmq__settings_amqp_port(bool tls);

/* --- servers.c -------------------------------------------------------------------------------- */

/** Checks hosts and TLS of `mysql` and `rabbitmq`, and the addresses of reconcile.servers. */
void relmq__settings_check_servers(const relmq__settings *s, relmq__faults *f);
/** Checks the key `host` of a section. */
[[nodiscard]] relmq_code relmq__settings_check_host(
    const char *host, int64_t port, const char *section, const char *file, relmq__error *err);

/* --- queues.c --------------------------------------------------------------------------------- */

/** Gives each consumer queue its name, and checks it and its handler. */
void relmq__settings_complete_queues(relmq__consumer_settings *c, relmq__faults *f);

enum { RELMQ__PREFETCH_MAX = 2000 }; /* `concurrency` can raise the prefetch above this */
/** The prefetch of a queue with this `concurrency`, which may be 0. */
int64_t relmq__settings_prefetch(const relmq__consumer_settings *c, int64_t concurrency);

/* --- ladders.c -------------------------------------------------------------------------------- */

/** Checks dlx.queues, and adds a ladder for each consumer queue that has none. */
void relmq__settings_complete_ladders(relmq__settings *s, relmq__faults *f);
/** The entry of a work queue in `dlx.queues`, or NULL. */
const relmq__dlx_queue *relmq__settings_dlx(const relmq__settings *s, const char *queue);
/** Appends the ladder that the queue's own entry describes. NULL: out of memory. */
relmq__dlx_queue *relmq__settings_add_dlx(relmq__dlx_settings *x, const relmq__consumer_queue *q);

/** Checks that the inbox remembers an id for as long as a copy of the message can wait for retries and in parking.
 *  Loading includes this check. */
void relmq__settings_check_retention(const relmq__settings *s, relmq__faults *f);

/* --- monitoring.c ----------------------------------------------------------------------------- */

/** Completes and checks rabbitmq.management_url, `audit`, `alerts`, `serve` and `probes`. */
void relmq__settings_complete_monitoring(relmq__settings *s, relmq__faults *f);
/** The same for `services`. */
void relmq__settings_complete_services(relmq__settings *s, relmq__faults *f);

/* --- defaults.c ------------------------------------------------------------------------------ */

/** Sets the keys whose defaults depend on other keys. relmq__settings_share() includes this step, and may repeat it. */
void relmq__settings_apply_defaults(relmq__settings *s);

/* --- sagas.c --------------------------------------------------------------------------------- */

/* Completes and checks the keys `sagas` and `undoes`, and finds the saga of a queue. */

/** Checks the sagas, and adds each saga's queue to consumer.queues if missing. */
void relmq__settings_complete_sagas(relmq__settings *s, relmq__faults *f);
/** The saga whose queue this is, or NULL. */
const relmq__saga_settings *relmq__settings_saga(const relmq__settings *s, const char *queue);
/** Is this the saga's own queue, or one to which it sends? */
bool relmq__settings_saga_names(const relmq__saga_settings *saga, const char *queue);
/** The entry of consumer.queues for this queue, or NULL. */
const relmq__consumer_queue *relmq__settings_consumed(const relmq__settings *s, const char *queue);

/* --- sharing.c ------------------------------------------------------------------------------- */

/* How several consumers share a queue: the keys `consumers` and `partitions`. */

/** Checks `consumers` and `partitions` of each consumer queue, and copies them into its ladder. Loading includes this
 *  step. */
void relmq__settings_share(relmq__settings *s, relmq__faults *f);

/** N for a name of the form QUEUE.pN, and else -1. A larger N counts as RELMQ__PARTITIONS_MAX or a little more. */
int64_t relmq__partition_number(const char *name, const char *queue);

/* --- check_rules.c --------------------------------------------------------------------------- */

/* The rules between the keys of `checks` and `reconcile`, and look-ups by name. */

/** Checks the keys of `checks` and `reconcile.servers` against each other, and completes the paths of the checks'
 *  commands. */
void relmq__settings_complete_checks(relmq__settings *s, relmq__faults *f);
/** The entry of that name, or NULL. */
const relmq__check_settings *relmq__settings_check_named(const relmq__settings *s, const char *name);
const relmq__check_server *relmq__settings_server(const relmq__settings *s, const char *name);
/** Checks the TLS files of another server and reads its password, which the caller frees. Loading does neither, so
 *  that the daemons need no right to these files. */
[[nodiscard]] relmq_code relmq__settings_server_password(
    const relmq__check_server *server, char **password, relmq__error *err);

/* --- secrets.c ------------------------------------------------------------------------------- */

/* Where each secret comes from: the configuration's own key, else the environment, else a credential of systemd. */

/** Checks the servers' files of TLS, and fills the passwords and alerts.url. */
void relmq__settings_read_secrets(relmq__settings *s, relmq__faults *f);
/** Logs each secret whose file or credential is there and empty. That is no error: an account may need none. */
void relmq__settings_tell_empty_secrets(const relmq__settings *s);

/* --- copy.c ---------------------------------------------------------------------------------- */

/* Copies the settings of the servers, for a thread that may outlive their owner. */

/** Copies the sections `mysql` and `rabbitmq` into zeroed settings. False: out of memory. In both cases
 *  relmq__settings_free() frees the copy. */
bool relmq__settings_copy_servers(relmq__settings *to, const relmq__settings *from);

#endif
