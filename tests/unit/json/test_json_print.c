/* test_json_print.c - printed JSON is readable and keeps every value as written. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "json/text.h"

static const struct {
	const char *text, *printed;
} cases[] = {
	{ " 17 ", "17\n" },
	{ "\"a b\"", "\"a b\"\n" },
	{ "{ }", "{}\n" },
	{ "{\"price\": 19.990, \"id\":18446744073709551615,\"e\":1E+2}",
	    "{\n  \"price\": 19.990,\n  \"id\": 18446744073709551615,\n  \"e\": 1E+2\n}\n" },
	{ "[[],[1, true],\r\n{\"a\":[ ] }]", "[\n  [],\n  [\n    1,\n    true\n  ],\n  {\n    \"a\": []\n  }\n]\n" },
	{ "\"{,:]\\\"[\\\\\"", "\"{,:]\\\"[\\\\\"\n" },
	/* DEL, CSI and a change of direction are escaped; other characters stay */
	{ "\"\x7f \xc2\x9b \xe2\x80\xae \xc3\xa9 \xf0\x9f\x98\x80\"",
	    "\"\\u007f \\u009b \\u202e \xc3\xa9 \xf0\x9f\x98\x80\"\n" },
};

Test(json_print, one_member_a_line_and_nothing_changed)
{
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char why[128] = "";
		char *printed = NULL;
		size_t size;
		size_t len = strlen(cases[i].text);
		char *text = malloc(len); /* without a final NUL */
		FILE *out = open_memstream(&printed, &size);
		cr_assert(text != NULL && out != NULL);
		memcpy(text, cases[i].text, len);
		cr_assert(relmq__json_check(text, len, why, sizeof(why)), "%s", why);
		relmq__json_print(out, text, len);
		(void) fclose(out);
		cr_expect_str_eq(printed, cases[i].printed);
		free(printed);
		free(text);
	}
}
