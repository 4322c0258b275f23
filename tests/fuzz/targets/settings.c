/* settings.c - a configuration file is refused with one readable line, or is accepted and shown as an equivalent
 * file. Only a masked URL keeps that file from loading. Comments and trailing commas change nothing else. */
#include "settings/settings.h"

#include "base/utf8.h"
#include "fuzz/fuzz.h"
#include "json/text.h"

static bool is_line(const char *text)
{
	size_t len = strlen(text);
	for (size_t i = 0, width; i < len; i += width) {
		width = relmq__utf8_width(text + i, len - i);
		if (!relmq__utf8_plain(text + i, width))
			return false;
	}
	return len > 0;
}

static relmq__buf show(const relmq__settings *s)
{
	relmq__buf text = { 0 };
	FILE *out = open_memstream(&text.data, &text.len);
	FUZZ_CHECK(out != NULL && relmq__settings_show(s, out), "no memory");
	(void) fclose(out);
	return text;
}

static void check_shown(const relmq__settings *s)
{
	relmq__settings again;
	relmq__error err = {};
	relmq__buf first = show(s);
	relmq_code code = relmq__settings_parse(&again, first.data, &err);
	bool is_masked = strstr(first.data, "://(hidden)") != NULL || strstr(first.data, "?(hidden)") != NULL;
	if (is_masked && code == RELMQ_ECONFIG) {
		relmq__buf_free(&first);
		return;
	}

	FUZZ_CHECK(code == RELMQ_OK, "%s, in what was shown:\n%s", err.text, first.data);
	relmq__buf second = show(&again);
	FUZZ_CHECK(fuzz_same(&first, &second), "first:\n%s\nand then:\n%s", first.data, second.data);
	relmq__settings_free(&again);
	relmq__buf_free(&first);
	relmq__buf_free(&second);
}

static size_t count_lines(const relmq__buf *text)
{
	size_t lines = 0;
	for (size_t i = 0; i < text->len; i++)
		lines += text->data[i] == '\n';
	return lines;
}

static void check_blanking(const relmq__buf *text)
{
	char why[100];
	relmq__buf blanked = { 0 };
	relmq__buf_add(&blanked, text->data, text->len);
	relmq__json_blank_comments(&blanked);

	FUZZ_CHECK(count_lines(&blanked) == count_lines(text), "%s", text->data);
	if (relmq__json_check(text->data, text->len, why, sizeof(why)))
		FUZZ_CHECK(fuzz_same(text, &blanked), "strict JSON has become %s", blanked.data);
	relmq__buf_free(&blanked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__settings s;
	relmq__error err = {};
	fuzz_input in = fuzz_begin(data, size);
	relmq__buf text = fuzz_next(&in);
	check_blanking(&text);
	if (relmq__settings_parse(&s, text.data, &err) == RELMQ_OK)
		check_shown(&s);
	else
		FUZZ_CHECK(err.code == RELMQ_ECONFIG && is_line(err.text), "%s", err.text);
	relmq__settings_free(&s);
	relmq__buf_free(&text);
	return 0;
}
