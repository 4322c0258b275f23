/* test_series.c - schema.c lists each migration's file once, under its own number and name. */
#include <criterion/criterion.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "schema/schema.h"

static void expect_files(const relmq__migrations *series, const char *pattern)
{
	glob_t files;
	cr_assert_eq(glob(pattern, 0, NULL, &files), 0);
	cr_assert_eq(files.gl_pathc, (size_t) series->count);

	for (int i = 0; i < series->count; i++) {
		const relmq__migration *m = &series->items[i];
		cr_expect_eq(m->version, i + 1);
		cr_expect_eq(strtol(m->name, NULL, 10), i + 1);
		cr_expect_str_eq(m->name, strrchr(files.gl_pathv[i], '/') + 1);

		FILE *file = fopen(files.gl_pathv[i], "r");
		char *text = NULL;
		size_t size = 0;
		cr_assert(file != NULL && getdelim(&text, &size, '\0', file) > 0);
		cr_expect_str_eq(m->sql, text);
		free(text);
		(void) fclose(file);
	}
	globfree(&files);
}

Test(series, the_versions_are_their_files)
{
	expect_files(&relmq__versions, RELMQ_SOURCE_DIR "/common/schema/[0-9]*.sql");
}

Test(series, the_additions_are_their_files)
{
	expect_files(&relmq__additions, RELMQ_SOURCE_DIR "/common/schema/additions/*.sql");
}
