/* admin/show/page/acting.h - the pages that lead to actions. As in page.h, they do no input or output. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_ACTING_H
#define RELMQ_ADMIN_SHOW_PAGE_ACTING_H

#include "admin/lookup/sagas.h"
#include "admin/messages/waiting/waiting.h"
#include "admin/show/page/parts.h"
#include "admin/trace/actions/actions.h"
#include "dlx/operate/same_id.h"

enum { RELMQ__PAGE_RATE_MAX = 100000 };

/* parked.c */
void relmq__page_browse(relmq__buf *out, const relmq__browse *b);
/** Lets the person choose among the copies. */
void relmq__page_choose_copy(relmq__buf *out, const relmq__same_id *copies);
/** The page of one parked message. If `trace` is NULL, its timeline is not known, for the reason `why`. */
void relmq__page_message(relmq__buf *out, const relmq__opened *m, const struct relmq__trace *trace, const char *why);

/* outbox.c: begin, then each row of a walk over relmq__page_outbox_columns, then end. */
typedef struct relmq__page_outbox {
	relmq__buf *out;
	const char *exchange, *routing_key; /* both NULL: all destinations */
	uint64_t offset, seen;
	bool ordered; /* the relays keep the order of each key */
	/* private */
	relmq__buf rows; /* follow the buttons, which depend on them */
	unsigned states; /* a bit for each state that a row has */
} relmq__page_outbox;

extern const char relmq__page_outbox_columns[];
void relmq__page_outbox_begin(const relmq__page_outbox *p);
bool relmq__page_outbox_row(void *page, MYSQL_ROW row, const unsigned long *lengths);
void relmq__page_outbox_end(const relmq__page_outbox *p);

/* waiting.c: begin, then for each queue its messages and its end, then end. Exists without serve.actions too. */
typedef struct relmq__page_waiting {
	relmq__buf *out;
	const char *id, *key, *search; /* the whole id, the whole key, a part of the reason; NULL: any */
	relmq__unjudged_calls unjudged;
	relmq__buf rows;          /* follow the buttons, which depend on them */
	bool can_retry, can_park; /* a message of the queue so far */
	relmq__waiting_queue queue;
	uint64_t count; /* of the queue's messages so far */
	relmq__uncounted uncounted;
	bool any;
} relmq__page_waiting;

/** `queue` is the one that was asked for, or NULL. */
void relmq__page_waiting_begin(relmq__page_waiting *p, const char *queue);
void relmq__page_waiter(void *page, const relmq__waiter *w);
void relmq__page_waiting_queue_end(relmq__page_waiting *p);
void relmq__page_waiting_end(const relmq__page_waiting *p);

/* sagas.c */
void relmq__page_saga_list(
    relmq__buf *out, const char *name, relmq__saga_state state, const relmq__sagas *sagas, bool more);
/** Writes the buttons for the actions that a saga in this state allows. */
void relmq__page_saga_buttons(relmq__buf *out, const char *name, const char *id, relmq__saga_state state);

/* preview.c */
typedef struct relmq__page_draft {
	const relmq__action *action;
	const char *user;
	const char *why;               /* as typed before "Edit further"; or NULL */
	const relmq__opened *message;  /* the message that is edited */
	const relmq__buf *typed;       /* the text in the edit's textarea */
	const relmq__preview *preview; /* NULL: the person has yet to fill in a form, or to fix `error` */
	const char *plan, *token, *error;
} relmq__page_draft;

void relmq__page_preview(relmq__buf *out, const relmq__page_draft *d);
/** A link to the preview of an action. */
void relmq__page_button(relmq__buf *out, const relmq__action *a, const char *label);
/** "Replay 3 messages"; with the count 0, "Replay messages". */
relmq__label relmq__page_action_title(relmq__action_kind kind, uint64_t count);

/* loss.c */
/** The form that acknowledges a loss. `token` is the signature of `name`, which the form sends back. A
 *  `last_id` below 0 stands for messages that the audit misses. */
void relmq__page_loss(relmq__buf *out, const relmq__loss *loss, const char *name, const char *token);
/** The form that acknowledges a setting. `token` is the signature of its subject, which the form sends back. */
void relmq__page_setting(relmq__buf *out, const relmq__unsafe_setting *setting, const char *token);

/* record.c: begin, then each touched message, then end. */
typedef struct relmq__page_record {
	const relmq__seen_action *action;
	const relmq__snapshot *snapshot; /* tells how far a pause or a resume has got; or NULL */
	const char *stop_token;          /* not NULL: asks whether to stop the action */
	bool is_repeated;                /* the person has confirmed its preview a second time */
} relmq__page_record;

/** Whether the action or its queue's consumers are still at work, so that its page should load itself again. */
bool relmq__page_action_goes_on(const relmq__page_record *record);
void relmq__page_action_begin(relmq__buf *out, const relmq__page_record *record);
void relmq__page_touched(void *out, const relmq__touched *t);
void relmq__page_action_end(relmq__buf *out, uint64_t touched, uint64_t shown);
/** Writes a link to the list from which the action has chosen its messages. */
void relmq__page_what_is_left(relmq__buf *out, const relmq__seen_action *a);
/** Shows up to RELMQ__PAGE_ROWS actions. If `count` is higher, adds a link to the next page. `s` may be
 *  NULL. */
void relmq__page_actions(relmq__buf *out, const relmq__seen_action *actions, size_t count, const relmq__snapshot *s);

#endif
