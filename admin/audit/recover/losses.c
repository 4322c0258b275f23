/* admin/audit/recover/losses.c - `relmq restored` records a loss that relmq cannot see, and `relmq acknowledge` records
 * who has seen a loss, or closes another record that only a person can. */
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/rounds/audit.h"
#include "admin/checks/repair/repair.h"
#include "admin/health/alerts/store.h"
#include "admin/health/inspect/durability.h"
#include "base/cell.h"
#include "base/error.h"
#include "program/action.h"
#include "program/program.h"
#include "records/homes/vhost.h"
#include "records/losses/loss.h"
#include "records/queues/queue_row.h"
#include "records/queues/queue_write.h"

enum { LOCK_WAIT_S = 10 };

#define EVIDENCE "an operator ran relmq restored"

static void print_loss(const char *verb, const relmq__loss *l)
{
	char line[sizeof(l->queue) + sizeof(l->text) + 64];
	(void) snprintf(line, sizeof(line), "%s: %s%s: %s", verb, relmq__loss_is_of_queue(l) ? "queue " : "database",
	    l->queue, l->text);
	relmq__cell_print_whole(stdout, line, strlen(line));
	(void) printf("\n");
}

static relmq_code record_broker(relmq__db *db, const char *vhost, relmq__error *err)
{
	relmq__queue_rows rows;
	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	for (size_t i = 0; code == RELMQ_OK && i < rows.count; i++)
		if (strcmp(rows.all[i].vhost, vhost) == 0)
			code = relmq__loss_of_queue(db, rows.all[i].queue, true, 0, EVIDENCE, err);
	relmq__queue_rows_free(&rows);
	return code;
}

static relmq_code forget_original(relmq__db *db, uint64_t *homes, relmq__error *err)
{
	relmq_code code = relmq__queue_rows_forget_home(db, homes, err);
	return code == RELMQ_OK ? relmq__vhost_reset(db, "", err) : code;
}

/* Makes the change that an option of `restored` or `acknowledge` stands for. */
static int change_records(const relmq__settings *s, const relmq__args *a, const char *what)
{
	char who[128];
	relmq__db db;
	relmq__error err = {};
	uint64_t count = 0;
	const char *check = relmq__args_text(a, "--repairs");

	relmq__login_name(who, sizeof(who));
	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK && relmq__args_has(a, "--copy"))
		code = forget_original(&db, &count, &err);
	else if (code == RELMQ_OK && relmq__args_has(a, "--action"))
		code = relmq__action_give_up(&db, (uint64_t) relmq__args_number(a, "--action", 0), who, &count, &err);
	else if (code == RELMQ_OK && relmq__args_has(a, "--left-in"))
		code = relmq__vhost_end_move(&db, relmq__args_text(a, "--left-in"), &count, &err);
	else if (code == RELMQ_OK && check != NULL)
		code = relmq__repairs_close(&db, check, relmq__args_text(a, "--key"), &count, &err);
	else if (code == RELMQ_OK)
		code = relmq__tickets_give_up(&db, relmq__args_text(a, "--tickets"), &count, &err);
	relmq__db_close(&db);

	if (code != RELMQ_OK)
		return relmq__program_fail("%s: %s", a->command->name, err.text);
	if (count == 0 && !relmq__args_has(a, "--copy") && !relmq__args_has(a, "--alerts"))
		return relmq__program_fail(
		    "acknowledge: 0 %s: check the name or number, which relmq status shows", what);
	(void) printf("%llu %s\n", (unsigned long long) count, what);
	return RELMQ__EXIT_OK;
}

int relmq__admin_restored(const relmq__settings *s, const relmq__args *a)
{
	relmq__db db;
	relmq__losses losses = { 0 };
	relmq__error err = {};
	bool broker = relmq__args_has(a, "--broker");

	if (relmq__args_has(a, "--copy"))
		return broker || relmq__args_has(a, "--age")
		    ? relmq__program_misuse("restored: --copy takes neither --age nor --broker")
		    : change_records(s, a, "queue(s) no longer count as the original's");

	if (broker && relmq__args_has(a, "--age"))
		return relmq__program_misuse(
		    "restored: --age is that of a database's backup, so --broker does not take it");
	if (broker && s->broker == RELMQ__BROKER_NONE)
		return relmq__program_misuse("restored: --broker needs a broker, but broker is \"none\"");

	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = broker ? record_broker(&db, s->rabbitmq.vhost, &err)
		              : relmq__loss_of_restore(&db, relmq__args_number(a, "--age", 0), EVIDENCE, &err);

	if (code == RELMQ_OK)
		code = relmq__losses_read(&db, &losses, &err);
	if (code == RELMQ_OK && losses.count == 0)
		code = relmq__fail(
		    &err, RELMQ_EINVAL, 0, "no queue of this virtual host was ever counted: check rabbitmq.vhost");

	for (size_t i = 0; i < losses.count; i++)
		print_loss("recorded", &losses.items[i]);

	free(losses.items);
	relmq__db_close(&db);

	if (code == RELMQ_OK)
		return RELMQ__EXIT_OK;
	return relmq__program_fail(
	    "restored: %s%s", err.text, err.native == ER_NO_SUCH_TABLE ? "; run `relmq migrate` first" : "");
}

static int acknowledge_losses(const relmq__settings *s, const relmq__args *a)
{
	char who[128];
	relmq__db db;
	relmq__losses losses = { 0 };
	relmq__error err = {};
	const char *why = relmq__args_text(a, "--why"), *queue = relmq__args_text(a, "--queue");
	size_t count = 0;

	relmq__login_name(who, sizeof(who));
	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = relmq__losses_read(&db, &losses, &err);

	for (size_t i = 0; code == RELMQ_OK && i < losses.count; i++) {
		if (queue != NULL && strcmp(queue, losses.items[i].queue) != 0)
			continue;
		code = relmq__loss_acknowledge(&db, &losses.items[i], who, why != NULL ? why : "", &err);
		if (code == RELMQ_OK)
			print_loss("acknowledged", &losses.items[i]);
		count++;
	}
	if (code == RELMQ_OK && count > 0)
		code = relmq__vhost_forget_former(&db, &err);

	int64_t given_up = 0;
	if (code == RELMQ_OK)
		code = relmq__audit_acknowledge(&db, queue, who, why != NULL ? why : "", &given_up, &err);

	if (code == RELMQ_OK && given_up > 0)
		(void) printf("acknowledged: %lld message(s) that the audit has not found\n", (long long) given_up);
	else if (code == RELMQ_OK && count == 0)
		(void) printf("there is no loss to acknowledge\n");
	if (code == RELMQ_OK && (count > 0 || given_up > 0))
		(void) puts(
		    "this gives up the lost messages that were not sent again: relmq resend leaves them out, unless"
		    " you add --given-up");

	free(losses.items);
	relmq__db_close(&db);
	return code == RELMQ_OK ? RELMQ__EXIT_OK : relmq__program_fail("acknowledge: %s", err.text);
}

static int acknowledge_setting(const relmq__settings *s, const char *subject, const char *why)
{
	char who[128];
	relmq__db db;
	relmq__unsafe_setting setting;
	relmq__error err = {};

	relmq__login_name(who, sizeof(who));
	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = relmq__unsafe_setting_find(&db, subject, &setting, &err);
	if (code == RELMQ_OK)
		code = relmq__loss_accept(&db, setting.recorded, setting.risk, who, why != NULL ? why : "", &err);
	relmq__db_close(&db);

	if (code != RELMQ_OK)
		return relmq__program_fail("acknowledge: %s", err.text);
	(void) printf("acknowledged: %s: %s\n", setting.subject, setting.risk);
	return RELMQ__EXIT_OK;
}

int relmq__admin_acknowledge(const relmq__settings *s, const relmq__args *a)
{
	static const relmq__term others[] = { { "--action", "action(s) that were cut short have ended" },
		{ "--alerts", "closed ticket(s) no longer owe an alert" }, { "--tickets", "open ticket(s) closed" },
		{ "--left-in", "move(s) of the outbox ended" }, { "--repairs", "open repair(s) closed" }, { 0 } };

	const char *what = NULL, *setting = relmq__args_text(a, "--setting");
	int ways = relmq__args_has(a, "--queue") || relmq__args_has(a, "--why") || setting != NULL;

	for (const relmq__term *o = others; o->name != NULL; o++) {
		ways += relmq__args_has(a, o->name);
		what = relmq__args_has(a, o->name) ? o->help : what;
	}

	if (ways > 1 || (relmq__args_has(a, "--key") && !relmq__args_has(a, "--repairs")))
		return relmq__program_misuse(
		    "acknowledge: give --action, --alerts, --tickets, --left-in or --repairs alone,"
		    " and --key only with --repairs");

	if (setting != NULL)
		return relmq__args_has(a, "--queue")
		    ? relmq__program_misuse("acknowledge: --setting does not take --queue")
		    : acknowledge_setting(s, setting, relmq__args_text(a, "--why"));
	return what != NULL ? change_records(s, a, what) : acknowledge_losses(s, a);
}
