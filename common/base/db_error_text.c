/* base/db_error_text.c - knows the errors whose texts are free of values. All others may have some. */
#include "base/db_error_text.h"

#include <stdlib.h>
#include <string.h>

enum { SERVER_FIRST = 1000, CLIENT_FIRST = 2000, CLIENT_LAST = 2999 };

static bool quotes_no_value(long error)
{
	static const short plain[] = { /* logins, rights and limits of accounts */
		1040, 1044, 1045, 1129, 1130, 1142, 1143, 1203, 1226, 1227, 1251, 1370, 1419, 1449, 1698, 1820, 1862,
		3118, 3159, 4151,
		/* names of databases, tables, columns, indexes, constraints and routines */
		1046, 1048, 1049, 1054, 1136, 1146, 1176, 1193, 1264, 1265, 1305, 1318, 1356, 1364, 1406, 1412, 1442,
		1451, 1452, 1932, 3819, 4025,
		/* names of features that the server lacks; db/session.c also refuses a proxy with this */
		1235,
		/* locks and time limits */
		1205, 1206, 1213, 1317, 1969, 3024, 3572,
		/* the server's own state */
		1021, 1030, 1036, 1037, 1038, 1041, 1047, 1053, 1114, 1153, 1175, 1180, 1197, 1236, 1290, 1467, 1665,
		1792, 1836, 1927, 3032, 3100, 3101, 3169, 4031
	};

	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
		if (plain[i] == error)
			return true;
	return error >= CLIENT_FIRST && error <= CLIENT_LAST;
}

/* db/session.c writes ": error NUMBER: " before the server's text. Nothing marks its end, so all the rest goes. */
bool relmq__db_error_cut_values(char *text)
{
	static const char prefix[] = ": error ";
	for (char *at = text; (at = strstr(at, prefix)) != NULL; at++) {
		char *end = NULL;
		long error = strtol(at + strlen(prefix), &end, 10);
		if (error >= SERVER_FIRST && *end == ':' && !quotes_no_value(error)) {
			*end = '\0';
			return true;
		}
	}
	return false;
}
