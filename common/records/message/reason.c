/* records/message/reason.c - reduces a reason to its kind. */
#include "records/message/reason.h"

#include <string.h>

#include "base/fit.h"

enum { CODE_DIGITS = 4 };

/* If the text begins like `form`, in which # stands for up to four digits, returns that beginning's length; else 0. */
static size_t fitting(const char *text, const char *form)
{
	size_t at = 0;
	for (; *form != '\0'; form++) {
		size_t len = *form == '#' ? strspn(text + at, "0123456789") : text[at] == *form;
		if (len == 0 || len > CODE_DIGITS)
			return 0;
		at += len;
	}
	return at;
}

#define HAS_NO_ID "the message has no message_id"

/* The beginnings of the reasons that relmq words itself, the longer of two first. A handler can choose any reason, so
 * nothing but these words and their short numbers is ever passed on. */
static const char *const kinds[] = {
	"HTTP # from the proxy",
	"HTTP # without the verdict",
	"HTTP #",
	"the client certificate expired",
	"the service ended while it had this message",
	"statement # changed no row",
	"statement #",
	"payload is not JSON",
	"no statements for type",
	HAS_NO_ID,
	"the message has no key",
	"the message cannot be sent to its partition",
	"the message has no value for once_per",
	"the handler gave no answer within # ms",
	"the handler gave no answer",
	"the handler's answer makes no sense",
	"the handler wrote what is no answer",
	"the handler ended with exit status #",
	"the handler has ended the transaction",
	"the handler left its session unusable",
	"handler ended the transaction it was given",
	"handler returned no verdict",
	"the consumer ended # times",
	"its outgoing messages cannot be written",
	"its replay is refused",
	"its reply_to is refused",
	"its key cannot be held",
	"conflict",
	"expired",
	"parked by hand",
};

static bool begins(const char *text, const char *lead)
{
	return strncmp(text, lead, strlen(lead)) == 0;
}

relmq__reason_kind relmq__reason_kind_of(const char *reason)
{
	relmq__reason_kind kind = { "" };
	const char *colon = strstr(reason, ": ");
	if (colon != NULL && begins(reason, "queue ")) /* the reason of a queue's pause */
		reason = colon + strlen(": ");

	size_t len = 0;
	for (size_t i = 0; len == 0 && i < sizeof(kinds) / sizeof(kinds[0]); i++)
		len = fitting(reason, kinds[i]);

	const char *lead = reason;
	if (begins(reason, "http://") || begins(reason, "https://"))
		lead = "no answer over HTTP";
	else if (begins(reason, "has failed for longer than "))
		lead = "outage_limit is over";
	if (lead != reason)
		len = strlen(lead);

	/* The database's error follows the name of a statement, or the words about what relmq was doing. */
	const char *error = strstr(reason, "error ");
	size_t error_len = error != NULL && !begins(reason, "HTTP ") ? fitting(error, "error #:") : 0;
	if (error_len == 0)
		(void) relmq__fit_text(kind.text, sizeof(kind.text), "%.*s", (int) len, lead);
	else
		(void) relmq__fit_text(kind.text, sizeof(kind.text), "%.*s%s%.*s", (int) len, lead, len > 0 ? ": " : "",
		    (int) error_len - 1, error);
	return kind;
}

const char *relmq__reason_logged(const char *reason)
{
	static _Thread_local char logged[sizeof(relmq__reason_kind) + 32];
	if (reason[0] == '\0')
		return reason;

	relmq__reason_kind kind = relmq__reason_kind_of(reason);
	const char *command = begins(reason, HAS_NO_ID) ? "relmq parked list" : "relmq trace";
	(void) relmq__fit_text(
	    logged, sizeof(logged), "%s%ssee %s", kind.text, kind.text[0] != '\0' ? "; " : "", command);
	return logged;
}
