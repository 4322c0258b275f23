/* admin/messages/outbox/command.c - `relmq outbox`: turns the arguments into a request, and checks that they fit
 * together. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/admin.h"
#include "admin/messages/outbox/outbox.h"
#include "outbox/status.h"
#include "program/program.h"
#include "schema/migrate.h"

enum { LOCK_WAIT_S = 5, ID_BYTES_MAX = 255 };
typedef enum verb { ON_LIST, ON_SHOW, ON_RETRY, ON_SKIP } verb;

static const struct {
	const char *name;
	int (*run)(relmq__db *db, const relmq__outbox_request *r);
} verbs[] = {
	[ON_LIST] = { "list", relmq__outbox_list },
	[ON_SHOW] = { "show", relmq__outbox_show },
	[ON_RETRY] = { "retry", relmq__outbox_retry },
	[ON_SKIP] = { "skip", relmq__outbox_retry },
};

/* --- values ------------------------------------------------------------------------- */

static int add_ref(relmq__outbox_request *r, uint64_t id, const char *msg_id)
{
	if (r->ref_count == RELMQ__OUTBOX_IDS_MAX)
		return relmq__program_misuse("more than %d ids", RELMQ__OUTBOX_IDS_MAX);
	r->refs[r->ref_count++] = (relmq__outbox_ref){ msg_id, id };
	return RELMQ__EXIT_OK;
}

static int take_msg_id(relmq__outbox_request *r, const char *text)
{
	size_t len = strlen(text);
	if (len == 0 || len > ID_BYTES_MAX)
		return relmq__program_misuse("a msg_id has 1 to %d bytes", ID_BYTES_MAX);
	return add_ref(r, 0, text);
}

/* An operand of digits only is a row id; any other operand is a msg_id. */
static int take_operand(relmq__outbox_request *r, const char *text)
{
	if (text[0] == '\0' || strspn(text, "0123456789") != strlen(text))
		return take_msg_id(r, text);
	errno = 0;
	uint64_t id = strtoull(text, NULL, 10);
	if (text[0] == '0' || errno != 0)
		return relmq__program_misuse("%s is no row id; a msg_id that is all digits needs --msg-id", text);
	return add_ref(r, id, NULL);
}

static bool is_state(const char *word, size_t len, unsigned state)
{
	return strlen(relmq__outbox_states[state]) == len && strncasecmp(word, relmq__outbox_states[state], len) == 0;
}

static int take_states(relmq__outbox_request *r, const char *text)
{
	for (const char *at = text;; at++) {
		size_t len = strcspn(at, ",");
		unsigned state = 0;
		while (state < RELMQ__OUTBOX_STATES && !is_state(at, len, state))
			state++;
		if (state == RELMQ__OUTBOX_STATES)
			return relmq__program_misuse("--status takes pending, sent, failed, abandoned, scheduled, "
			                             "or several with commas, not %s",
			    text);

		r->filter.states |= 1U << state;
		at += len;
		if (*at == '\0')
			return RELMQ__EXIT_OK;
	}
}

/* --- the request -------------------------------------------------------------------- */

static int read_request(relmq__outbox_request *r, const relmq__args *a)
{
	int status = RELMQ__EXIT_OK;
	*r = (relmq__outbox_request){
		.filter.key = relmq__args_text(a, "--key"),
		.filter.exchange = relmq__args_text(a, "--exchange"),
		.filter.routing_key = relmq__args_text(a, "--routing-key"),
		.limit = relmq__args_number(a, "--limit", 0),
		.to_queue = relmq__args_text(a, "--to-queue"),
		.to_exchange = relmq__args_text(a, "--to-exchange"),
		.to_routing_key = relmq__args_text(a, "--to-routing-key"),
		.json = relmq__args_has(a, "--json"),
		.payload = relmq__args_has(a, "--payload"),
		.all = relmq__args_has(a, "--all"),
		.yes = relmq__args_has(a, "--yes"),
		.out_of_order = relmq__args_has(a, "--out-of-order"),
	};

	/* --status and --msg-id may be repeated */
	for (size_t i = 0; i < a->option_count && status == RELMQ__EXIT_OK; i++)
		if (strcmp(a->options[i].name, "--status") == 0)
			status = take_states(r, a->options[i].text);
		else if (strcmp(a->options[i].name, "--msg-id") == 0)
			status = take_msg_id(r, a->options[i].text);

	if (r->all && r->ref_count == 1) /* with --all, --msg-id is a filter */
		r->filter.msg_id = r->refs[--r->ref_count].msg_id;

	for (size_t i = 0; i < a->operand_count && status == RELMQ__EXIT_OK; i++)
		status = take_operand(r, a->operands[i]);
	return status;
}

static bool has_filter(const relmq__outbox_request *r)
{
	return r->filter.states != 0 || r->filter.key != NULL || r->filter.exchange != NULL ||
	    r->filter.routing_key != NULL || r->limit != 0;
}

static bool redirects(const relmq__outbox_request *r)
{
	return r->to_queue != NULL || r->to_exchange != NULL || r->to_routing_key != NULL;
}

/* Without the old destination, --all would also redirect every healthy row that is pending at this moment. */
static int check_redirect(const relmq__outbox_request *r)
{
	if (r->to_queue != NULL && (r->to_exchange != NULL || r->to_routing_key != NULL))
		return relmq__program_misuse(
		    "--to-queue is a whole destination: not with --to-exchange or --to-routing-key");
	if (r->all && r->filter.exchange == NULL && r->filter.routing_key == NULL)
		return relmq__program_misuse("name the old destination of the rows by --routing-key or --exchange");
	if ((r->filter.states & ~(unsigned) RELMQ__OUTBOX_UNSENT) != 0)
		return relmq__program_misuse("sent rows cannot be redirected");
	return RELMQ__EXIT_OK;
}

/* Without a destination, --all would also skip the healthy rows that wait behind those at fault. */
static int check_skip_all(const relmq__outbox_filter *f)
{
	if ((f->states & ~relmq__outbox_edited_states(RELMQ__EDIT_SKIP)) != 0)
		return relmq__program_misuse("only failed and pending rows can be skipped");
	if (f->routing_key == NULL && f->states != 1U << RELMQ__FAILED && (f->states == 0 || f->exchange == NULL))
		return relmq__program_misuse("outbox skip --all needs --routing-key, or --status failed");
	return RELMQ__EXIT_OK;
}

/* Checks that the options and operands fit together. */
static int check(const relmq__outbox_request *r, verb v)
{
	const unsigned retried = 1U << RELMQ__FAILED | 1U << RELMQ__ABANDONED;

	if (v == ON_LIST && r->ref_count > 0)
		return relmq__program_misuse("outbox list takes no id: see outbox show ID");
	if (v == ON_SHOW && r->ref_count != 1)
		return relmq__program_misuse("outbox show takes one id");
	if (v == ON_SHOW && r->payload && r->json)
		return relmq__program_misuse("--payload writes the payload alone: not with --json");
	if (v != ON_RETRY && v != ON_SKIP)
		return RELMQ__EXIT_OK;

	if (r->all == (r->ref_count > 0))
		return relmq__program_misuse("outbox %s takes ids, or --all", verbs[v].name);
	if (!r->all && has_filter(r))
		return relmq__program_misuse("a filter goes with --all, not with ids");

	if (v == ON_SKIP)
		return r->all ? check_skip_all(&r->filter) : RELMQ__EXIT_OK;
	if (redirects(r))
		return check_redirect(r);
	if ((r->filter.states & ~retried) != 0)
		return relmq__program_misuse("only failed and abandoned rows can be retried");
	return RELMQ__EXIT_OK;
}

/* --- the command -------------------------------------------------------------------- */

static int run(const relmq__settings *s, verb v, const relmq__outbox_request *r)
{
	relmq__db db;
	relmq__error err = {};
	int status;
	bool writes = v == ON_RETRY || v == ON_SKIP;

	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, writes, &err);
	if (code == RELMQ_OK)
		code = relmq__schema_check(&db, &err);

	if (code != RELMQ_OK)
		status = relmq__program_fail("outbox %s: %s", verbs[v].name, err.text);
	else
		status = verbs[v].run(&db, r);
	relmq__db_close(&db);
	return status;
}

int relmq__admin_outbox(const relmq__settings *s, const relmq__args *a)
{
	relmq__outbox_request r;
	relmq__command_action change;
	verb v = ON_LIST;

	while (v < ON_SKIP && strcmp(a->subcommand->name, verbs[v].name) != 0)
		v++;

	int status = read_request(&r, a);
	if (status == RELMQ__EXIT_OK)
		status = check(&r, v);

	relmq__command_action_init(
	    &change, v == ON_SKIP ? RELMQ__ACT_SKIP : RELMQ__ACT_RETRY, relmq__args_text(a, "--why"), a);
	if (redirects(&r))
		change.action.kind = RELMQ__ACT_REDIRECT;
	r.change = &change;
	r.settings = s;

	return status == RELMQ__EXIT_OK ? run(s, v, &r) : status;
}
