/* rights_page.c - prints docs/reference/RIGHTS.md again, with the tables of common/needs after their markers. */
#include <stdio.h>
#include <string.h>

#include "needs/broker.h"
#include "needs/tables.h"

int main(int argc, char **argv)
{
	char line[4096];
	FILE *page = argc == 2 ? fopen(argv[1], "r") : NULL;
	if (page == NULL)
		return 2;

	bool is_old_row = false;
	while (fgets(line, sizeof(line), page) != NULL) {
		is_old_row = is_old_row && (line[0] == '|' || line[0] == '\n');
		if (is_old_row)
			continue;
		(void) fputs(line, stdout);

		bool is_tables = strstr(line, "<!-- Made from common/needs/tables.c") == line;
		bool is_broker = strstr(line, "<!-- Made from common/needs/broker.c") == line;
		if (!is_tables && !is_broker)
			continue;

		(void) putchar('\n');
		if (is_tables)
			relmq__table_needs_describe(stdout);
		else
			relmq__broker_needs_describe(stdout);
		(void) putchar('\n');
		is_old_row = true;
	}

	(void) fclose(page);
	return 0;
}
