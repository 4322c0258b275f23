/* consumer/handlers/exec/answer.c - turns the members of an answer into the delivery's outcome. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "consumer/delivery/saga_answer.h"
#include "consumer/handlers/exec/protocol.h"

static relmq_verdict verdict_of(const json_t *answer)
{
	static const struct {
		const char *name;
		relmq_verdict verdict;
	} verdicts[] = { { "done", RELMQ_DONE }, { "retry", RELMQ_RETRY }, { "reject", RELMQ_REJECT } };

	const char *name = json_string_value(json_object_get(answer, "verdict"));
	for (size_t i = 0; name != NULL && i < sizeof(verdicts) / sizeof(verdicts[0]); i++)
		if (strcmp(name, verdicts[i].name) == 0)
			return verdicts[i].verdict;
	return 0;
}

/* A reason that is not a string, such as a list of errors, is kept as JSON text. */
static void set_reason(relmq_delivery *d, const json_t *reason)
{
	if (reason == NULL || json_is_null(reason))
		return;
	char *dumped = json_is_string(reason) ? NULL : json_dumps(reason, JSON_ENCODE_ANY);
	const char *text = json_is_string(reason) ? json_string_value(reason) : dumped;
	if (text != NULL)
		relmq_delivery_reason(d, "%s", text);
	free(dumped);
}

static void retry_invalid(relmq_delivery *d, const char *why)
{
	relmq_delivery_reason(d, "the handler's answer makes no sense: %s", why);
	relmq__delivery_answer(d, RELMQ_RETRY);
}

/* Other members are allowed, because a program may answer with the message that it has got. But one that is meant as
 * `emit` or `reply` would be lost. */
static bool has_misspelt_member(const json_t *answer)
{
	const char *name;
	json_t *value;
	json_object_foreach ((json_t *) answer, name, value) {
		bool is_near =
		    strcasecmp(name, "emit") == 0 || strcasecmp(name, "emits") == 0 || strcasecmp(name, "reply") == 0;
		bool is_exact = strcmp(name, "emit") == 0 || strcmp(name, "reply") == 0;
		bool is_empty = json_is_null(value) || (json_is_array(value) && json_array_size(value) == 0);
		if (is_near && !is_exact && !is_empty)
			return true;
	}
	return false;
}

void relmq__answer_apply(relmq_delivery *d, const json_t *answer)
{
	relmq__error err = {};
	json_t *emit = json_object_get(answer, "emit");
	relmq_verdict verdict = verdict_of(answer);

	if (verdict == 0) {
		retry_invalid(d, "its verdict must be \"done\", \"retry\" or \"reject\"");
	} else if (verdict != RELMQ_DONE && json_array_size(emit) > 0) {
		retry_invalid(d, "emit is for the verdict \"done\"");
	} else if (verdict != RELMQ_DONE) {
		set_reason(d, json_object_get(answer, "reason"));
		relmq__delivery_answer(d, verdict);
	} else if (has_misspelt_member(answer)) {
		retry_invalid(d, "write the members emit and reply exactly so");
	} else if (relmq__participant_take_reply(d, json_object_get(answer, "reply"), &err) != RELMQ_OK ||
	    relmq__delivery_take_emit(d, emit, &err) != RELMQ_OK) {
		retry_invalid(d, err.text);
	} else {
		relmq__delivery_answer(d, RELMQ_DONE);
	}
}
