/* admin/health/alerts/command.c - `relmq test-alert`: sends the opening or the closing of a ticket that exists nowhere.
 * Two calls are needed, because a pager drops an alert that is closed at once. */
#include "admin/admin.h"
#include "admin/health/alerts/notifier.h"
#include "program/program.h"
#include "program/proposal.h"

static int send_to_all(const relmq__notifier *n, bool closing)
{
	int64_t now = relmq__calendar_ms();
	relmq__told told = closing ? RELMQ__TOLD_OPENED : RELMQ__TOLD_NOTHING;
	relmq__buf command = { 0 };
	relmq__ticket t = { .name = "test-alert",
		.sentence = "nothing is wrong: somebody tests whether alerts arrive",
		.since = now,
		.opened = now,
		.closed = closing ? now : 0,
		.told = { told, told } };

	relmq__proposal_command(&command, "relmq test-alert --close");
	relmq__ticket_text(t.command, sizeof(t.command), command.failed ? "" : command.data);
	relmq__buf_free(&command);

	int status = RELMQ__EXIT_OK;
	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++) {
		relmq__error err = {};
		if (!relmq__recipient_is_set(&n->settings->alerts, to))
			continue;

		relmq__sending m = { to, &t, .count = 1 };
		bool accepted = relmq__notifier_send(n, &m, &err);
		if (!accepted || m.missed)
			status = relmq__program_fail("%s did not accept the alert: %s; check it%s",
			    relmq__recipient_key(to), err.text, to == RELMQ__TO_URL ? " and alerts.format" : "");
		else if (closing)
			(void) printf("%s accepted the closing\n", relmq__recipient_key(to));
		else
			(void) printf("%s accepted the alert; when you have seen it arrive, run %s\n",
			    relmq__recipient_key(to), t.command);
	}
	return status;
}

int relmq__admin_test_alert(const relmq__settings *s, const relmq__args *a)
{
	if (!relmq__recipient_is_set(&s->alerts, RELMQ__TO_COMMAND) &&
	    !relmq__recipient_is_set(&s->alerts, RELMQ__TO_URL))
		return relmq__program_misuse("there is no recipient: set alerts.command or alerts.url");

	relmq__notifier n = { 0 };
	relmq__error err = {};
	relmq_code code = relmq__notifier_init(&n, s, &err);
	int status =
	    code == RELMQ_OK ? send_to_all(&n, relmq__args_has(a, "--close")) : relmq__program_fail("%s", err.text);

	relmq__notifier_free(&n);
	return code == RELMQ_ECONFIG ? RELMQ__EXIT_USAGE : status;
}
