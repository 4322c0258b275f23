/* admin/show/page/loss.c - the page "/loss", on which a person acknowledges a loss, or a setting that can cause one. */
#include "admin/show/page/acting.h"

static void end_with_form(
    relmq__buf *out, const char *field, const char *value, const char *token, const char *question)
{
	RELMQ__HTML(out,
	    "</article>\n<form class='card fields' action='acknowledge' method='post'>"
	    "<input type='hidden' name='%s' value='%s'>"
	    "<input type='hidden' name='token' value='%s'><label for='why'>%s</label>"
	    "<input type='text' id='why' name='why' required maxlength='250' autofocus><div class='buttons'>"
	    "<button class='main'>Acknowledge</button><a href='./'>Cancel</a></div></form>\n",
	    field, value, token, question);
	relmq__page_end(out);
}

/* The name of the queue, if any, follows the title. */
static const char *title_of(const relmq__loss *loss)
{
	if (loss->last_id < 0)
		return "Messages have not arrived at ";
	return relmq__loss_is_of_queue(loss) ? "The broker has lost queue " : "The database has gone back";
}

void relmq__page_loss(relmq__buf *out, const relmq__loss *loss, const char *name, const char *token)
{
	const char *title = title_of(loss);

	relmq__page_begin(out, "Acknowledge a loss");
	RELMQ__HTML(out,
	    "<h1>Acknowledge a loss</h1><article class='card warn'><h3>%s%s</h3><p class='sentence'>%s</p>"
	    "<p>Acknowledging ends the problem, and brings nothing back. It gives the lost messages up, so send them "
	    "again first. This command finds the missing messages:</p>",
	    title, loss->queue, loss->text);

	if (relmq__loss_is_of_queue(loss))
		relmq__page_propose(
		    out, loss->last_id < 0 ? "relmq resend --missing --queue" : "relmq resend --queue", loss->queue);
	else
		relmq__page_propose(out, "relmq resend", NULL);

	end_with_form(out, "loss", name, token, "What was done about it?");
}

void relmq__page_setting(relmq__buf *out, const relmq__unsafe_setting *setting, const char *token)
{
	relmq__page_begin(out, "Acknowledge a setting");
	RELMQ__HTML(out,
	    "<h1>Acknowledge a setting</h1><article class='card warn'><h3>The database has %s</h3>"
	    "<p class='sentence'>With it, %s.</p>"
	    "<p>Acknowledging ends the problem for this value, and the risk stays. To end the risk, %s.</p>",
	    setting->subject, setting->risk, setting->remedy);
	end_with_form(out, "setting", setting->subject, token, "Why may it stay?");
}
