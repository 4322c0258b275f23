/* records/saga/saga.h - the messages between a coordinator and its participants. All headers are text.
 *
 *   message       id                  business key   headers besides saga-id and saga-name
 *   command       ID/SAGA/STEP        of the start   step, command-us, reply-STEP
 *   undo          ID/SAGA/STEP/undo   none           the same, undo-us, undoes, done, reason, perhaps skip
 *   saga's undo   ID/SAGA/undo        none           step = "undo", undo-us, reply-STEP, reason, perhaps skip
 *   saga's done   ID/SAGA/done        of the start   reply-STEP; no step, no reply_to, and it gets no answer
 *   answer        new each time       ID/SAGA        step, answer, perhaps reply and reason
 *   time-out      new each time       ID/SAGA        step, answer
 *
 * Commands and undos have reply_to. The command of an optional step has no business key. */
#ifndef RELMQ_RECORDS_SAGA_SAGA_H
#define RELMQ_RECORDS_SAGA_SAGA_H

enum { RELMQ__SAGA_ID_MAX = 150, RELMQ__SAGA_NAME_MAX = 32, RELMQ__SAGA_REPLY_MAX = 1024 }; /* bytes */

#define RELMQ__SAGA_H_PREFIX           "saga-"
#define RELMQ__SAGA_H_ID               "saga-id"
#define RELMQ__SAGA_H_NAME             "saga-name"
#define RELMQ__SAGA_H_STEP             "saga-step"
#define RELMQ__SAGA_H_COMMAND_US       "saga-command-us"    /* when the command was written: microseconds since 1970 */
#define RELMQ__SAGA_H_UNDO_US          "saga-undo-us"       /* when the undo was first written */
#define RELMQ__SAGA_H_REPLY_OF         "saga-reply-"        /* followed by the name of a step */
#define RELMQ__SAGA_H_UNDOES           "saga-undoes"        /* the id of the command */
#define RELMQ__SAGA_H_COMMAND_QUEUE    "saga-command-queue" /* with saga-undoes: where the command went */
#define RELMQ__SAGA_H_DONE             "saga-done"          /* "true": the command has answered done; else "false" */
#define RELMQ__SAGA_H_SKIP             "saga-skip"          /* "true": an operator has undone the step; else absent */
#define RELMQ__SAGA_H_ENCODING         "saga-content-encoding" /* of the start message; the outbox lacks the property */
#define RELMQ__SAGA_H_ANSWER           "saga-answer"
#define RELMQ__SAGA_H_REPLY            "saga-reply"
#define RELMQ__SAGA_H_REASON           "saga-reason"

#define RELMQ__SAGA_ANSWER_DONE        "done"
#define RELMQ__SAGA_ANSWER_FAILED      "failed"
#define RELMQ__SAGA_ANSWER_UNDONE      "undone"
#define RELMQ__SAGA_ANSWER_UNDO_FAILED "undo-failed"

#define RELMQ__SAGA_TIMEOUT_TYPE       "relmq.saga.timeout" /* the `type` of a time-out */
#define RELMQ__SAGA_OWN_UNDO           "undo"               /* the value of saga-step for the saga's own undo */

#endif
