/* test_json_write.c - the writer puts every comma, and keeps or escapes every byte. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "json/write.h"

static void expect_text(relmq__buf *b, const char *text)
{
	cr_assert(!b->failed);
	cr_expect_str_eq(b->data, text);
	relmq__buf_free(b);
}

Test(json_write, a_comma_follows_every_kind_of_value)
{
	relmq__buf b = { 0 };
	relmq__buf_adds(&b, "stats ");
	relmq__json_object(&b, NULL);
	relmq__json_array(&b, "a");
	relmq__json_object(&b, NULL);
	relmq__json_end_object(&b);
	relmq__json_array(&b, NULL);
	relmq__json_end_array(&b);
	relmq__json_bool(&b, NULL, true);
	relmq__json_bool(&b, NULL, false);
	relmq__json_null(&b, NULL);
	relmq__json_string(&b, NULL, "[");
	relmq__json_raw(&b, NULL, "{\"n\":\n1.50} \n");
	relmq__json_raw(&b, NULL, NULL);
	relmq__json_int(&b, NULL, 0);
	relmq__json_end_array(&b);
	relmq__json_int(relmq__json_namen(&b, "\"\0", 2), NULL, 9);
	relmq__json_null(relmq__json_namen(&b, NULL, 0), NULL);
	relmq__json_end_object(&b);
	expect_text(&b, "stats {\"a\":[{},[],true,false,null,\"[\",{\"n\": 1.50},null,0],\"\\\"\\u0000\":9,\"\":null}");
}

Test(json_write, numbers_keep_all_digits)
{
	relmq__buf b = { 0 };
	relmq__json_int(&b, NULL, INT64_MIN);
	relmq__json_uint(&b, NULL, UINT64_MAX);
	relmq__json_count(&b, NULL, 0);
	relmq__json_count(&b, NULL, -1);
	relmq__json_fixed(&b, NULL, 2000050, 6);
	relmq__json_fixed(&b, NULL, -1, 1);
	expect_text(&b, "-9223372036854775808,18446744073709551615,0,null,2.000050,null");
}

Test(json_write, times_are_utc)
{
	relmq__buf b = { 0 };
	relmq__json_time(&b, NULL, 86400012999, 0);
	relmq__json_time(&b, NULL, 86400012999, 3);
	relmq__json_time(&b, NULL, 0, 6);
	expect_text(&b, "\"1970-01-02T00:00:00Z\",\"1970-01-02T00:00:00.012Z\",null");
}

Test(json_write, bytes_that_are_not_text)
{
	relmq__buf b = { 0 };
	relmq__json_string(&b, NULL, "a\xff\n");
	relmq__json_id(&b, NULL, "a\xff");
	relmq__json_id(&b, NULL, "\xc3\xa9");
	relmq__json_base64(&b, NULL, "\xff", 1);
	relmq__json_hex(&b, NULL, "\xff", 1);
	relmq__json_string(&b, NULL, NULL);
	relmq__json_id(&b, NULL, NULL);
	expect_text(&b, "\"a\\ufffd\\u000a\",\"0x61ff\",\"\xc3\xa9\",\"/w==\",\"ff\",null,null");
}

Test(json_write, a_line_is_printed_whole_or_not_at_all)
{
	char *printed = NULL;
	size_t size;
	FILE *out = open_memstream(&printed, &size);
	relmq__buf b = { .max = 8 };
	cr_assert(out != NULL);
	relmq__json_int(&b, NULL, 1);
	cr_expect(relmq__json_put(&b, out));
	relmq__json_raw(&b, "a", "123456789");
	cr_expect(!relmq__json_put(&b, out));
	relmq__json_array(&b, NULL);
	for (int i = 1000; i < 1003; i++) {
		relmq__json_int(&b, NULL, i);
		relmq__json_flush(&b, out);
	}
	relmq__json_end_array(&b);
	cr_expect(relmq__json_put(&b, out));
	(void) fclose(out);
	cr_expect_str_eq(printed, "1\n[1000,1001,1002]\n");
	free(printed);
}
