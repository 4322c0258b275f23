/* random_model.c - the rules for each publish, and for each row at the end. */
#include "integration/publisher/random_model.h"

#include <stdarg.h>
#include <stdlib.h>

#include "publisher/row.h"

model m;

void model_tell(const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) vfprintf(m.story, fmt, args);
	va_end(args);
}

static void wrong(const row *r, const char *what, const row *other)
{
	if (m.wrong[0] == '\0')
		(void) snprintf(m.wrong, sizeof(m.wrong), "%s (key %d) %s%s%s", r->id, r->key, what,
		    other != NULL ? " " : "", other != NULL ? other->id : "");
	model_tell("  WRONG: %s %s\n", r->id, what);
}

row *model_row_of(const fake_publish *p)
{
	int n = -1;
	if (sscanf(p->id, "m-%d", &n) != 1 || n < 0 || n >= ROWS)
		abort(); /* on the broker's thread: there is no test to fail */
	return &m.rows[n];
}

/* What the broker calls a failed precondition (406) no later attempt can mend. */
static bool may_be_abandoned(const row *r)
{
	return r->impossible || (r->killer == 406 && r->maybe > 0) || r->sure + r->maybe + r->refused >= MAX_ATTEMPTS;
}

/* Did the relay get to know of the last refusal? */
void model_count_refusal(row *r, bool is_known)
{
	if (r->refused && (is_known || m.ends[r->session] != TORN))
		r->sure++;
	else if (r->refused)
		r->maybe++;
	r->refused = false;
}

/* May `r` be published in this session, for all that is known of `before`, of the same key? */
static void check_order(const row *r, const row *before, int session)
{
	if (before->acked_in != 0 || may_be_abandoned(before))
		return;
	if (m.pipelined && before->session == session && before->at > r->at) {
		m.joined += !before->answered; /* behind it on one channel; a refusal may be on its way */
	} else if (m.pipelined && before > r && !before->failed && (before->session != session || before->answered)) {
		return; /* it was sent behind `r`, and goes again later */
	} else if (before->publishes > 0 && before->session == session && !before->answered) {
		wrong(r, "goes while in flight is", before);
	} else if (before->scheduled && (before->publishes == 0 || m.breakers || m.robbed || m.pipelined)) {
		return; /* a row holds no key until it is FAILED */
	} else if (before->publishes == 0) {
		if (before < r)
			wrong(r, "overtakes", before);
	} else if (before->refused && m.ends[before->session] != TORN && !m.breakers && !m.robbed) {
		wrong(r, "goes, held behind the refused", before);
	} else if (before < r) {
		wrong(r, "overtakes the unknown", before);
	}
}

static bool is_always_charged(void)
{
	return !m.breakers && !m.robbed && !m.pipelined;
}

void model_check_publish(const row *r, int session)
{
	if (r->acked_in != 0 && m.ends[r->acked_in] != TORN && !m.robbed)
		wrong(r, "was confirmed, and goes again", NULL);
	if (r->publishes > 0 && r->session == session && !r->answered)
		wrong(r, "goes twice at a time", NULL);
	if (r->impossible || (r->sure >= MAX_ATTEMPTS && is_always_charged()))
		wrong(r, "is abandoned, and goes", NULL);
	for (size_t i = 0; m.ordered && i < m.written; i++)
		if (r->key >= 0 && m.rows[i].key == r->key && &m.rows[i] != r)
			check_order(r, &m.rows[i], session);
}

/* All earlier sessions are over: the relay ended those that the broker did not end. */
void model_begin_session(int session)
{
	for (int i = session - 1; i > 0 && m.ends[i] == LIVE; i--)
		m.ends[i] = TORN;
	m.open_count = 0;
}

void model_check_row(const row *r, int status, int charged, bool kept)
{
	int least = is_always_charged() ? r->sure : 0;
	bool is_confirmed = status == RELMQ__SENT;
	if (status != RELMQ__SENT && status != RELMQ__ABANDONED)
		wrong(r, "has no end", NULL);
	else if (is_confirmed && r->acked_in == 0)
		wrong(r, "is lost: never confirmed, and gone", NULL);
	else if (!is_confirmed && r->acked_in != 0 && m.ends[r->acked_in] != TORN && !m.robbed)
		wrong(r, "was confirmed, and is abandoned", NULL);
	else if (!is_confirmed && !may_be_abandoned(r))
		wrong(r, "is abandoned too early", NULL);
	else if (r->impossible && (is_confirmed || charged != 1))
		wrong(r, "cannot have gone, and is not abandoned at once", NULL);
	else if (kept && !r->impossible && (charged < least || charged > r->sure + r->maybe))
		wrong(r, "is charged wrongly", NULL);
	if (m.wrong[0] != '\0')
		model_tell("%s: status %d, charged %d; refused %d surely, %d perhaps\n", r->id, status, charged,
		    r->sure, r->maybe);
}
