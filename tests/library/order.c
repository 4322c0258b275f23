/* order.c PORT USER DATABASE - calls place_order() of an example. Exit status 1: place_order() has failed. */
#include <mysql.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

bool place_order(MYSQL *db, const char *json, size_t json_len);

int main(int argc, char **argv)
{
	static const char json[] = "{\"item\":\"book\"}";
	if (argc != 4)
		return 2;
	MYSQL *db = mysql_init(NULL);
	unsigned port = (unsigned) strtoul(argv[1], NULL, 10);
	if (mysql_real_connect(db, "127.0.0.1", argv[2], getenv("RELMQ_MYSQL_PASSWORD"), argv[3], port, NULL, 0) ==
	    NULL) {
		(void) fprintf(stderr, "%s\n", mysql_error(db));
		return 2;
	}
	bool placed = place_order(db, json, sizeof(json) - 1);
	/* A program's next transaction would commit whatever the example has left open. */
	if (mysql_query(db, "START TRANSACTION") != 0)
		return 2;
	mysql_close(db);
	return placed ? 0 : 1;
}
