/* service.c - the answer of another service. The first byte chooses the question and the HTTP status. A refused answer
 * has a cause in printable ASCII, and an accepted one has only what the code behind the check relies on. */
#include "admin/audit/services/answer.h"
#include "base/redact.h"
#include "fuzz/fuzz.h"
#include "records/reports/report.h"

static void check_list(const json_t *answer, const char *list, size_t max, const char *name, const char *number)
{
	const json_t *item;
	FUZZ_CHECK(json_is_array(json_object_get(answer, list)), "%s is no list", list);
	FUZZ_CHECK(relmq__answer_item(answer, list, max) == NULL, "%s is too long", list);
	for (size_t i = 0; (item = relmq__answer_item(answer, list, i)) != NULL; i++) {
		size_t len = json_string_length(json_object_get(item, name));
		FUZZ_CHECK(len <= 255 && strlen(relmq__answer_text(item, name)) == len, "%s has %zu bytes", name, len);
		int64_t n = number != NULL ? relmq__answer_number(item, number) : 0;
		FUZZ_CHECK(n >= 0 && n < INT64_MAX / 8, "%s is %lld", list, (long long) n);
	}
}

static void check_accepted(const json_t *answer, relmq__question question)
{
	if (question == RELMQ__ASK_STATUS) {
		check_list(answer, "problems", RELMQ__ANSWER_PROBLEMS, "name", NULL);
		check_list(answer, "queues", RELMQ__ANSWER_QUEUES, "queue", NULL);
		check_list(answer, "bindings", RELMQ__ANSWER_BINDINGS, "routing_key", NULL);
		check_list(answer, "sends", RELMQ__ANSWER_SENDS, "routing_key", "unsent");
	} else if (question == RELMQ__ASK_TRACE) {
		check_list(answer, "events", RELMQ__ANSWER_LINES, "event", "at_us");
		check_list(answer, "now", RELMQ__ANSWER_LINES, "state", NULL);
	} else if (question == RELMQ__ASK_QUEUE) {
		check_list(answer, "bindings", RELMQ__BINDINGS_MAX, "pattern", "since_us");
		FUZZ_CHECK(relmq__answer_number(answer, "mark_us") >= 0, "there is no watermark");
	} else {
		check_list(answer, "ids", RELMQ__ANSWER_IDS, "state", "at_us");
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static char secret[] = "0123456789abcdef";
	const relmq__service_settings service = { .secret = secret };
	relmq__service_answer a = { .service = &service };
	if (size == 0)
		return 0;
	const relmq__question question = (relmq__question) (data[0] % 4);
	const long status = (data[0] & 4) == 0 ? 200 : 400 + data[0] / 8;
	relmq__redact_note("service", secret);
	relmq__answer_read(&a, question, status, (const char *) data + 1, size - 1);
	FUZZ_CHECK((a.json == NULL) == (a.why[0] != '\0') && (a.json == NULL || status == 200), "%s", a.why);
	FUZZ_CHECK(strstr(a.why, secret) == NULL, "the cause has the secret");
	for (const char *c = a.why; *c != '\0'; c++)
		FUZZ_CHECK(*c >= ' ' && *c <= '~', "the cause has the byte %d", *c);
	if (a.json != NULL)
		check_accepted(a.json, question);
	json_decref(a.json);
	return 0;
}
