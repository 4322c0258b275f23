/* program/uncounted.c - the sentence about failures that cost no attempts. */
#include "program/uncounted.h"

#include <stdio.h>
#include <time.h>

#include "base/fit.h"
#include "program/proposal.h"

relmq__uncounted_text relmq__uncounted_end(int64_t until_us)
{
	relmq__uncounted_text t = { "the end of outage_limit" };
	time_t until_s = (time_t) (until_us / 1'000'000);
	struct tm utc;
	if (until_us != 0 && gmtime_r(&until_s, &utc) != NULL)
		(void) strftime(t.text, sizeof(t.text), "%Y-%m-%d %H:%M UTC (outage_limit)", &utc);
	return t;
}

relmq__uncounted_text relmq__uncounted_say(const char *queue, int64_t until_us)
{
	relmq__uncounted_text t = { "" };
	(void) relmq__fit_text(t.text, sizeof(t.text),
	    "no attempts are counted, because the failures look like an outage; they count from %s at the latest%s; if"
	    " the messages are at fault, park them with `relmq waiting park --state service --queue %s`",
	    relmq__uncounted_end(until_us).text, until_us == 0 ? ", if the calls reach the service" : "",
	    relmq__shell_quoted(queue).text);
	return t;
}
