/* admin/install/init/servers.c - tries the logins, and asks for the time zone, for TLS, and about the doorbell. */
#include "admin/install/init/init.h"
#include "db/doorbell.h"
#include "db/session.h"
#include "mq/connection.h"
#include "program/program.h"

static int refuse(const relmq__error *err, const char *remedy)
{
	return relmq__program_fail("init: %s; %s, or add --offline to write the files anyway", err->text, remedy);
}

int relmq__init_ask_servers(relmq__init *in)
{
	relmq__db db;
	relmq__error err = {};
	relmq__mysql_settings mysql = in->s.mysql;
	mysql.handler_timeout_ms = mysql.read_timeout_ms; /* a handler's session reads the server's time zone */

	if (relmq__db_open_any(&db, &mysql, 1, false, &err) != RELMQ_OK)
		return refuse(&err, err.native == ER_BAD_DB_ERROR ? "make it with CREATE DATABASE" : "correct the URL");

	in->has_local_time = relmq__server_zone_differs(&db);
	in->doorbell = relmq__doorbell_try(&db, &err) == RELMQ_OK;
	relmq__db_close(&db);
	relmq__init_find_tls(in);

	if (!in->has_broker)
		return RELMQ__EXIT_OK;

	relmq__conn conn = { 0 };
	if (relmq__conn_open_any(&conn, &in->s.rabbitmq, "relmq init", &err) != RELMQ_OK)
		return refuse(&err, "correct the URL");
	relmq__conn_close(&conn, true);
	return RELMQ__EXIT_OK;
}
