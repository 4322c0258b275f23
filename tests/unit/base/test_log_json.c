/* test_log_json.c - any bytes make one valid line, and a server's error keeps its words only if they hold no value. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "base/log_json.h"

/* Returns the member of the line that `text` gives. */
static const char *logged(const char *text, const char *member)
{
	static char line[16384];
	int ends[2], before = dup(STDERR_FILENO);
	cr_assert_eq(pipe(ends), 0);
	cr_assert_eq(dup2(ends[1], STDERR_FILENO), STDERR_FILENO);
	relmq__log_set_json(true);
	relmq_log_set(relmq__log_stderr, RELMQ_LOG_INFO, NULL);
	LOG_INFO("test", "%s", text);
	cr_assert_eq(dup2(before, STDERR_FILENO), STDERR_FILENO);
	ssize_t n = read(ends[0], line, sizeof(line));
	cr_assert(close(ends[0]) == 0 && close(ends[1]) == 0 && close(before) == 0);
	cr_assert(n > 0 && memchr(line, '\n', (size_t) n) == line + n - 1);
	json_t *object = json_loadb(line, (size_t) n, JSON_REJECT_DUPLICATES, NULL);
	cr_assert(json_is_string(json_object_get(object, member)), "%.*s", (int) n, line);
	(void) snprintf(line, sizeof(line), "%s", json_string_value(json_object_get(object, member)));
	json_decref(object);
	return line;
}

Test(log_json, any_byte_and_any_length)
{
	char text[3000] = "";
	for (int byte = 1; byte < 256; byte++) {
		memset(text, byte, sizeof(text) - 1);
		cr_expect_gt(strlen(logged(text, "message")), 1000);
	}
	*relmq__log_context() = (relmq__log_about){ .id = "\xff\"", .id_len = 2 };
	cr_expect_str_eq(logged("text", "message_id"), "0xff22");
}

#define LEFT_OUT " (its text is left out, since it may quote a value)"

Test(log_json, the_words_of_a_server)
{
	static const char login[] = "db:3306: connect: error 1045: Access denied for user 'u'; trying again";
	cr_expect_str_eq(logged(login, "message"), login);
	cr_expect_str_eq(logged("INSERT INTO t: error 1062: Duplicate entry 'PLANTED'", "message"),
	    "INSERT INTO t: error 1062" LEFT_OUT);
	cr_expect_str_eq(logged("a: error 1205: late; b: error 1644: PLANTED", "message"),
	    "a: error 1205: late; b: error 1644" LEFT_OUT);
}
