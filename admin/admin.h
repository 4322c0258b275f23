/* admin/admin.h - the commands of the program `relmq`. Each command opens its own database session, prints its result
 * on stdout and returns the exit status. An error is one line on stderr. */
#ifndef RELMQ_ADMIN_ADMIN_H
#define RELMQ_ADMIN_ADMIN_H

#include "program/args.h"
#include "program/usage.h"
#include "settings/settings.h"

/** Makes the tables, policies and queues that the configuration needs, and verifies them. Exit status 1: a step failed,
 *  or something differs. */
int relmq__admin_setup(const relmq__settings *s, const relmq__args *a);

/** Brings the database to the schema of this program. */
int relmq__admin_migrate(const relmq__settings *s, const relmq__args *a);

/** Deletes old rows that no daemon purges. Without `--yes` it only counts them. Safe while programs run. */
int relmq__admin_purge(const relmq__settings *s, const relmq__args *a);

/** Erases the payloads, headers and error texts of a key, and cancels its unfinished messages. Without `--yes` it only
 *  counts. Safe while programs run, and safe to repeat after a kill. Exit status 1: a saga of the key is open, or
 *  something is left. */
int relmq__admin_erase(const relmq__settings *s, const relmq__args *a);

/** Connects an outbox table of the application to message_outbox, or (`--undo`) takes that back. Without `--yes` it
 *  changes nothing. Safe while writers and relays run, and safe to repeat after a kill. */
int relmq__admin_adopt(const relmq__settings *s, const relmq__args *args);

/** Prints the state of outbox, relays and inbox, as a table or (`--json`) as one JSON object. With `--max-age 60s` the
 *  exit status is 1 when a row has been ready for longer. */
int relmq__admin_status(const relmq__settings *s, const relmq__args *a);

/** Gives a message to a queue's handler, and commits nothing. Exit status 4: the handler has failed it. */
int relmq__admin_try(const relmq__settings *s, const relmq__args *a);
/** Writes one message to the outbox. With `--wait`, exit status 3: it has no outcome yet; 4: it has failed. */
int relmq__admin_send(const relmq__settings *s, const relmq__args *a);
/** Prints the messages that finish, until SIGTERM or SIGINT. */
int relmq__admin_tail(const relmq__settings *s, const relmq__args *a);

/** Prints the timeline of a message. Exit status 1: nothing was found, or the database cannot be read. */
int relmq__admin_trace(const relmq__settings *s, const relmq__args *a);

/** `outbox list|show|retry|skip`: shows and changes rows of the outbox. Safe while relays run: every change is one
 *  statement that checks the row's old state. Exit status 1: a part of the request was not done. */
int relmq__admin_outbox(const relmq__settings *s, const relmq__args *a);

/** `waiting list|show|retry|park`. Safe while consumers run. Exit status 1: a part of the request was not done. */
int relmq__admin_waiting(const relmq__settings *s, const relmq__args *a);

/** `saga list|show|retry|skip|undo`. Safe while coordinators run: a change is a transition under the row's lock. Exit
 *  status 1: the id names no saga, or the change was not made. */
int relmq__admin_saga(const relmq__settings *s, const relmq__args *a);

/** `queue retire` and `uninstall`. Without `--yes` they change nothing. Safe to repeat after a kill. Exit status 1:
 *  messages wait, programs run, or a step failed. */
int relmq__admin_retire(const relmq__settings *s, const relmq__args *a);
int relmq__admin_uninstall(const relmq__settings *s, const relmq__args *a);

/** `queue pause` and `queue resume`. Safe to repeat. Exit status 1: nothing was changed, or a consumer has not stopped;
 *  the pause holds then. */
int relmq__admin_pause(const relmq__settings *s, const relmq__args *a);

/** The commands for a disaster: `restored` records the loss, `resend` sends again what is missing, and `acknowledge`
 *  ends the problem. Safe while programs run. */
int relmq__admin_restored(const relmq__settings *s, const relmq__args *a);
int relmq__admin_resend(const relmq__settings *settings, const relmq__args *a);
int relmq__admin_acknowledge(const relmq__settings *s, const relmq__args *a);

/** Audits what was sent until now. Exit status 1: messages are missing, or that is not known for all of them. */
int relmq__admin_audit(const relmq__settings *s, const relmq__args *a);

/** Watches for problems and answers HTTP requests until SIGTERM or SIGINT, also while the servers are down. */
int relmq__admin_serve(const relmq__settings *s, const relmq__args *a);

/** Sends an alert to each recipient, and needs no server. Exit status 1: a recipient did not accept it. */
int relmq__admin_test_alert(const relmq__settings *s, const relmq__args *a);

/** Relay, consumer and serve in one process, until SIGTERM or SIGINT, or until one of them fails. */
int relmq__admin_run(const relmq__settings *s, const relmq__args *a);
/** Stops `serve` or `run`. For any thread; async-signal-safe. */
void relmq__admin_stop(void);

/* --- checks/command.c ------------------------------------------------------------------------ */

/** `relmq reconcile` runs checks one after the other. Exit status 1: a check has a finding, or has failed; the other
 *  checks still run. */
int relmq__admin_reconcile(const relmq__settings *s, const relmq__args *a);
/** For --check-config: whether this machine knows the time zones. */
[[nodiscard]] relmq_code relmq__reconcile_check(const relmq__settings *s, relmq__error *err);

/* --- show/serve/serve.c ---------------------------------------------------------------------- */

/** Serves alerts, metrics and the page, for `relmq serve` and `relmq run`; call once in a process. Runs on the main
 *  thread until the stop, and returns the exit status. `start_others` may be NULL. It is called when the port is open,
 *  with the stop signals blocked, and returns 0 or the errno of pthread_create(). */
int relmq__serve_run(const relmq__settings *s, int (*start_others)(void));
/** Asks relmq__serve_run() to return; may be called at any time. Async-signal-safe. */
void relmq__serve_stop(void);

#endif
