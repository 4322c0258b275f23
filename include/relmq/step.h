/* relmq/step.h - work in several steps, each of which takes effect once.
 *
 * Suppose a handler creates an order, takes stock and issues a coupon. In one transaction, a failure at the end would
 * repeat all the work. A step is instead committed separately, together with its row in table message_step, and the
 * next attempt skips the marked steps:
 *
 *     relmq_verdict create_order(MYSQL *tx, void *arg);
 *     relmq_verdict take_stock(MYSQL *tx, void *arg);
 *     relmq_verdict issue_coupon(MYSQL *tx, void *arg);
 *
 *     relmq_verdict on_order(relmq_delivery *d, MYSQL *tx, void *arg)
 *     {
 *             (void) tx; // each step gets a transaction of its own
 *             (void) arg;
 *             relmq_verdict v = relmq_step(d, NULL, "order created", create_order, d);
 *             if (v == RELMQ_DONE)
 *                     v = relmq_step(d, NULL, "stock taken", take_stock, d);
 *             if (v == RELMQ_DONE)
 *                     v = relmq_step(d, NULL, "coupon issued", issue_coupon, d);
 *             return v;
 *     }
 *
 * A crash before a step's COMMIT leaves nothing of that step, so the step runs again. After the COMMIT the step is
 * skipped. If the crash comes after the last step and before the message is marked, the next attempt skips every step
 * and finishes the message.
 *
 * RETRY and REJECT do not roll back the steps that are done. If such steps must be undone when a later step is
 * refused, undo them in further steps.
 *
 * THREADS    A step runs on the calling thread, before the call returns.
 * RETENTION  A step's row must outlive every copy of its message, like the rows of message_inbox.
 */
#ifndef RELMQ_STEP_H
#define RELMQ_STEP_H

#include <mysql.h>

#include <relmq/consumer.h>
#include <relmq/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/**
 * The function of one step.
 *
 * @param tx  an open transaction, owned by the library. Write through `tx`. The function MUST NOT commit, roll back,
 *     close the connection, run DDL (an implicit commit), or call relmq_step() or relmq_step_on().
 * @param arg as given to relmq_step() or relmq_step_on(); holds the step's input and output.
 * @return RELMQ_DONE: commit. RELMQ_RETRY: roll back, to run again. RELMQ_REJECT: roll back, no attempt can succeed.
 *
 * The function may run more than once, with a rollback in between. Store in a table whatever later steps need: a
 * skipped step does not fill `arg`.
 */
typedef relmq_verdict (*relmq_step_fn)(MYSQL *tx, void *arg);

/**
 * Run a step of a message, unless the step is already done. Call from a handler, on the handler's thread.
 *
 * The step has its own transaction, on a second session of the worker (opened at the first step, closed with the
 * worker). That session is NOT the handler's `tx`, which has claimed the message and stays open. Do not touch a row
 * through both: a step that needs a row locked through `tx` waits for its own handler, and fails after 5 seconds.
 *
 * The call blocks while the step runs. If another delivery is running the same step, the call waits, and skips the
 * step once that delivery has committed it. Each statement waits at most 5 s for locks; connecting takes at most
 * connect_timeout.
 *
 * @param entity what the step is done for, 1..255 bytes; NULL: this message. If two messages name the same order here,
 *     only one of them runs the step.
 * @param step the step's name, 1..255 bytes, unique within the entity and the consumer. A step that is repeated for
 *     several items must have the item in its name. Do not rename a step while messages that use it are unfinished.
 * @retval RELMQ_DONE the step's effect is committed, by this call or by an earlier one.
 * @retval RELMQ_RETRY, RELMQ_REJECT nothing of the step is committed. The handler normally returns the same verdict.
 *     The reason is set: the step's own, or the database's error.
 * @note After a deadlock or an outage the worker ignores the handler's verdict and runs the message again, without
 *     counting an attempt. A name that cannot be stored gives RELMQ_REJECT. So do the entity and step that the
 *     queue's `once_per` has for this message, because the handler's own transaction holds that row.
 */
RELMQ_API RELMQ_CHECK relmq_verdict relmq_step(
    relmq_delivery *d, const char *entity, const char *step, relmq_step_fn fn, void *arg);

/**
 * Like relmq_step(), without a message, in a program of your own. `db` must have no open transaction: the call begins
 * one, and ends it before returning.
 *
 * The call blocks while the step runs. It waits for another session that runs the same step, at most for
 * innodb_lock_wait_timeout.
 *
 * @param consumer the name under which the step is marked, 1..255 bytes. A queue's handler uses the queue's consumer
 *     name.
 * @retval RELMQ_OK the step's effect is committed, by this call or by an earlier one.
 * @retval RELMQ_EREFUSED `fn` returned RELMQ_RETRY (RELMQ_F_RETRY is set) or RELMQ_REJECT; rolled back.
 * @retval RELMQ_EDB see err->native. With RELMQ_F_RETRY, call again, on a new connection if this one is lost. The
 *     second call also settles a COMMIT whose answer was lost.
 * @retval RELMQ_ECONFIG `db` is from a MySQL client library that relmq was not built for (RELMQ_F_FATAL).
 *     Nothing was sent, and `fn` did not run.
 * @retval RELMQ_EINVAL, RELMQ_ENOMEM nothing was changed, and `fn` did not run.
 * @retval RELMQ_EINTERNAL the table does not store names byte for byte; rolled back.
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_step_on(MYSQL *db, const char *consumer, const char *entity, const char *step,
    relmq_step_fn fn, void *arg, relmq_error *err);

#ifdef __cplusplus
}
#endif
#endif
