/* test_uri.c - addresses and common mistakes in them: special characters, vhosts, IPv6. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "settings/tls.h"
#include "settings/uri.h"

static const struct {
	const char *uri, *user, *password, *host;
	int64_t port;
	const char *vhost;
} good[] = {
	/* what is left out keeps its default; no path and "/" mean the vhost "/" */
	{ "amqp://", "relmq", "", "127.0.0.1", 5672, "/" },
	{ "amqp://h", "relmq", "", "h", 5672, "/" },
	{ "amqp://h/", "relmq", "", "h", 5672, "/" },
	{ "amqp://h/%2F", "relmq", "", "h", 5672, "/" },
	{ "amqp://h/%2f", "relmq", "", "h", 5672, "/" },
	{ "amqp://h/a%2Fb", "relmq", "", "h", 5672, "a/b" },
	{ "amqp://:5673/x", "relmq", "", "127.0.0.1", 5673, "x" },
	{ "AMQP://u@h:1", "u", "", "h", 1, "/" },
	{ "amqp://u:@h:65535", "u", "", "h", 65535, "/" },
	{ "amqp://u:p@h:5673/v", "u", "p", "h", 5673, "v" },
	{ "amqp://u:p:q@h", "u", "p:q", "h", 5672, "/" },
	{ "amqp://u:p%40ss%2Fw%23rd%25%3A$%201@h", "u", "p@ss/w#rd%:$ 1", "h", 5672, "/" },
	{ "amqp://%C3%A9:%ff%01@%68/%e2%82%ac", "\xc3\xa9", "\xff\x01", "h", 5672, "\xe2\x82\xac" },
	{ "amqp://u:p@[::1]:5673/%2F", "u", "p", "::1", 5673, "/" },
	{ "amqp://[::1]", "relmq", "", "::1", 5672, "/" },
	{ "amqp://[fe80::1:2]/v", "relmq", "", "fe80::1:2", 5672, "v" },
	{ "amqp://[::ffff:10.0.0.1]:99", "relmq", "", "::ffff:10.0.0.1", 99, "/" },
	/* as other clients write them */
	{ "amqp://h//", "relmq", "", "h", 5672, "/" },
	{ "pyamqp://h//a?", "relmq", "", "h", 5672, "/a" },
	{ "rabbitmqs://h?auth_mechanism=plain&&fail_if_no_peer_cert=true&", "relmq", "", "h", 5671, "/" },
	{ "amqps://u:p@h?password=phrase", "u", "p", "h", 5671, "/" },
	{ "amqps://u@h?password=phrase", "u", "", "h", 5671, "/" },
	{ "amqp://u:p@h?password=phrase", "u", "p", "h", 5672, "/" },
	{ "amqps://h?user=u&password=p", "u", "p", "h", 5671, "/" },
};

static relmq__settings defaults(void)
{
	relmq__settings s;
	cr_assert_eq(relmq__settings_default(&s, NULL), RELMQ_OK);
	free(s.rabbitmq.password);
	free(s.mysql.password);
	s.rabbitmq.password = strdup("");
	s.mysql.password = strdup("");
	return s;
}

Test(uri, rabbitmq)
{
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		relmq__settings s = defaults();
		relmq__error err = {};
		cr_expect_eq(
		    relmq__uri_rabbitmq(good[i].uri, &s.rabbitmq, &err), RELMQ_OK, "%s: %s", good[i].uri, err.text);
		cr_expect_str_eq(s.rabbitmq.user, good[i].user, "%s", good[i].uri);
		cr_expect_str_eq(s.rabbitmq.password, good[i].password, "%s", good[i].uri);
		cr_expect_str_eq(s.rabbitmq.host, good[i].host, "%s", good[i].uri);
		cr_expect_eq(s.rabbitmq.port, good[i].port, "%s", good[i].uri);
		cr_expect_str_eq(s.rabbitmq.vhost, good[i].vhost, "%s", good[i].uri);
		relmq__settings_free(&s);
	}
}

Test(uri, mysql)
{
	relmq__settings s = defaults();
	cr_assert_eq(relmq__uri_mysql("mysql://u:p%40@[::1]:3307/d%2F1", &s.mysql, NULL), RELMQ_OK);
	cr_expect_str_eq(s.mysql.user, "u");
	cr_expect_str_eq(s.mysql.password, "p@");
	cr_expect_str_eq(s.mysql.host, "::1");
	cr_expect_eq(s.mysql.port, 3307);
	cr_expect_str_eq(s.mysql.database, "d/1");
	cr_assert_eq(relmq__uri_mysql("mysql://h2/", &s.mysql, NULL), RELMQ_OK);
	cr_expect_str_eq(s.mysql.host, "h2");
	cr_expect_str_eq(s.mysql.database, "d/1", "no path: the database stays");
	cr_expect_str_eq(s.mysql.user, "u");
	relmq__settings_free(&s);
}

Test(uri, amqps_is_tls_on_its_own_port_and_a_query_names_files)
{
	relmq__settings s = defaults();
	relmq__error err = {};
	cr_expect_not(s.rabbitmq.tls.enabled);
	cr_assert_eq(relmq__uri_rabbitmq("AMQPS://u:p@h", &s.rabbitmq, &err), RELMQ_OK, "%s", err.text);
	cr_expect(s.rabbitmq.tls.enabled);
	cr_expect(s.rabbitmq.tls.verify);
	cr_expect_eq(s.rabbitmq.port, 5671);
	cr_expect_str_eq(s.rabbitmq.vhost, "/");
	cr_assert_eq(relmq__uri_rabbitmq("amqps://[::1]:9/a%2Fb?cacertfile=/dev/null&"
	                                 "certfile=%2Fdev%2Fnull&keyfile=/dev/null&verify=verify_none",
	                 &s.rabbitmq, &err),
	    RELMQ_OK, "%s", err.text);
	cr_expect_eq(s.rabbitmq.port, 9);
	cr_expect_str_eq(s.rabbitmq.host, "::1");
	cr_expect_str_eq(s.rabbitmq.vhost, "a/b");
	cr_expect_str_eq(s.rabbitmq.tls.ca_file, "/dev/null");
	cr_expect_str_eq(s.rabbitmq.tls.cert_file, "/dev/null");
	cr_expect_str_eq(s.rabbitmq.tls.key_file, "/dev/null");
	cr_expect_not(s.rabbitmq.tls.verify);
	relmq__settings_free(&s);
}

Test(uri, on_top_of_a_configuration)
{
	relmq__settings s;
	relmq__error err = {};
	cr_assert_eq(relmq__settings_parse(&s,
	                 "{\"rabbitmq\":{\"hosts\":[\"a\",\"b\"],\"port\":5999,"
	                 "\"tls\":{\"enabled\":true}},\"mysql\":{\"hosts\":[\"c\"]}}",
	                 &err),
	    RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq__uri_rabbitmq("amqp:///v", &s.rabbitmq, NULL), RELMQ_OK);
	cr_expect_eq(s.rabbitmq.host_count, 2, "no host is named: the list stays");
	cr_assert_eq(relmq__uri_rabbitmq("amqp://h", &s.rabbitmq, NULL), RELMQ_OK);
	cr_expect_eq(s.rabbitmq.host_count, 0);
	cr_expect_str_eq(s.rabbitmq.host, "h");
	cr_expect(s.rabbitmq.tls.enabled, "an address without s made it plain text");
	cr_assert_eq(relmq__uri_rabbitmq("amqps://h", &s.rabbitmq, NULL), RELMQ_OK);
	cr_expect_eq(s.rabbitmq.port, 5999);
	cr_assert_eq(relmq__uri_mysql("mysql://m", &s.mysql, NULL), RELMQ_OK);
	cr_expect_eq(s.mysql.host_count, 0);
	cr_expect_str_eq(s.mysql.host, "m");
	relmq__settings_free(&s);
}

Test(uri, the_library_needs_a_word_about_tls_for_a_broker_beyond_loopback)
{
	static const char far[] = "{\"rabbitmq\":{\"host\":\"mq\"}}";
	relmq__settings s, copy = {};
	relmq__error err = {};
	cr_expect_eq(relmq__uri_configure(&s, NULL, far, NULL, NULL, &err), RELMQ_ECONFIG);
	cr_expect_not_null(strstr(err.text, "rabbitmq.tls.enabled: is missing"), "%s", err.text);
	relmq__settings_free(&s);

	cr_assert_eq(relmq__uri_configure(&s, NULL, far, "amqp://mq", "mysql://localhost,db/d", &err), RELMQ_OK);
	cr_assert(relmq__settings_copy_servers(&copy, &s));
	cr_expect(relmq__tls_of_database(&copy.mysql, "db").enabled);
	cr_expect_not(relmq__tls_of_database(&copy.mysql, "db").verify);
	cr_expect_not(relmq__tls_of_database(&copy.mysql, "localhost").enabled);
	relmq__settings_free(&copy);
	relmq__settings_free(&s);
}

Test(uri, a_query_turns_tls_on_for_mysql)
{
	static const char *const uris[] = { "mysql://h/d?tls=on", "mysql://h/d?verify=verify_peer",
		"mysql://h?cacertfile=/dev/null" };
	for (size_t i = 0; i < sizeof(uris) / sizeof(uris[0]); i++) {
		relmq__settings s = defaults();
		cr_expect_not(s.mysql.tls.enabled);
		cr_assert_eq(relmq__uri_mysql(uris[i], &s.mysql, NULL), RELMQ_OK, "%s", uris[i]);
		cr_expect(s.mysql.tls.enabled, "%s", uris[i]);
		cr_expect(s.mysql.tls.verify, "%s", uris[i]);
		relmq__settings_free(&s);
	}
}

/* The password in these addresses is "pwsecret" or a part of that word. No error text may show the password. */
static const struct {
	const char *uri, *text; /* expected prefix of the error */
} bad[] = {
	{ "", "amqp address: must begin with " },
	{ "amqp", "amqp address: must begin with " },
	{ "amqp:/h", "amqp address: must begin with " },
	{ "amqpsx://u:pwsecret@h", "amqp address: must begin with " },
	{ "amqps:/u:pwsecret@h", "amqps address: must begin with " },
	{ "amqps://u:pw@secret@h", "amqps address: password: " },
	{ "mysql://u:pwsecret@h", "amqp address: must begin with " },
	{ "amqp://u:pw@secret@h", "amqp address: password: " },
	{ "amqp://u:pw/secret@h", "amqp address: password: " },
	{ "amqp://u:pw#secret@h", "amqp address: password: " },
	{ "amqp://u:pw?secret@h", "amqp address: password: " },
	{ "amqp://u:pw secret@h", "amqp address: password: " },
	{ "amqp://u:pw%secret@h", "amqp address: password: " },
	{ "amqp://u:pwsecret%2@h", "amqp address: password: " },
	{ "amqp://u:pwsecret%@h", "amqp address: password: " },
	{ "amqp://u:pw%00secret@h", "amqp address: password: " },
	{ "amqp://u:pw\nsecret@h", "amqp address: password: " },
	{ "amqp://u:p@ss/wsecret#rd%:$ 1@h/", "amqp address: password: " },
	{ "amqp://u/x:pwsecret@h", "amqp address: user: " },
	{ "amqp://:pwsecret@h", "amqp address: user: " },
	{ "amqp://@h", "amqp address: user: " },
	{ "amqp://u:pwsecret@::1:5672", "amqp address: host: " },
	{ "amqp://u:pwsecret@::1", "amqp address: host: " },
	{ "amqp://u:pwsecret@[::1", "amqp address: host: " },
	{ "amqp://u:pwsecret@[h]", "amqp address: host: " },
	{ "amqp://u:pwsecret@[]", "amqp address: host: " },
	{ "amqp://u:pwsecret@[::1]5672", "amqp address: host: " },
	{ "amqp://u:pwsecret@h]", "amqp address: host: " },
	{ "amqp://u:pwsecret@h:", "amqp address: port: " },
	{ "amqp://u:pwsecret@h:0", "amqp address: port: " },
	{ "amqp://u:pwsecret@h:65536", "amqp address: port: " },
	{ "amqp://u:pwsecret@h:18446744073709551617", "amqp address: port: " },
	{ "amqp://u:pwsecret@h:-1", "amqp address: port: " },
	{ "amqp://u:pwsecret@[::1]:x", "amqp address: port: " },
	{ "amqp://u:pwsecret", "amqp address: port: " },
	{ "amqp://u:pwsecret@h/a/b", "amqp address: vhost: " },
	{ "amqp://u:pwsecret@h/%", "amqp address: vhost: " },
	{ "amqp://u:pwsecret@h/v?heartbeat=1", "amqp address: query: " },
	{ "amqp://u:pwsecret@h/v#x", "amqp address: fragment: " },
	{ "amqp://u:pwsecret@h?heartbeat=1", "amqp address: query: " },
	{ "amqp://u:pwsecret@h#x", "amqp address: fragment: " },
	{ "amqp://u:pwsecret@h?verify=verify_peer", "amqp address: query: is about TLS" },
	{ "amqp://u:pwsecret@h?tls=on", "amqp address: query: is about TLS" },
	{ "amqps://u:pwsecret@h?verify=no", "amqps address: verify: " },
	{ "amqps://u:pwsecret@h?verify", "amqps address: query: " },
	{ "amqps://u:pwsecret@h?auth_mechanism=external", "amqps address: auth_mechanism: " },
	{ "amqps://u:pwsecret@h?tls=off", "amqps address: tls: " },
	{ "amqps://u:pwsecret@h?cacertfile=%zz", "amqps address: cacertfile: " },
	{ "amqps://u:pwsecret@h?cacertfile=/no/such", "amqps address: query: ca_file: " },
	{ "amqps://u:pwsecret@h?certfile=/dev/null", "amqps address: query: key_file: is missing" },
};

Test(uri, a_refusal_names_the_part_shows_no_password_and_changes_nothing)
{
	relmq__settings s = defaults();
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		relmq__error err = {};
		cr_expect_eq(relmq__uri_rabbitmq(bad[i].uri, &s.rabbitmq, &err), RELMQ_ECONFIG, "%s", bad[i].uri);
		cr_expect_eq(strncmp(err.text, bad[i].text, strlen(bad[i].text)), 0, "%s: %s", bad[i].uri, err.text);
		cr_expect_null(strstr(err.text, "secret"), "%s: %s", bad[i].uri, err.text);
		cr_expect_str_eq(s.rabbitmq.host, "127.0.0.1");
		cr_expect_str_eq(s.rabbitmq.user, "relmq");
		cr_expect_str_empty(s.rabbitmq.password);
		cr_expect_not(s.rabbitmq.tls.enabled, "%s", bad[i].uri);
		cr_expect(s.rabbitmq.tls.verify, "%s", bad[i].uri);
	}
	relmq__settings_free(&s);
}

/* --- addresses from the env files of other programs --------------------------------- */

/* Returns "USER:PASSWORD@SERVERS PATH", with " tls" and " unused: ..." if they apply; or the error. */
static const char *apply(const char *section, const char *uri)
{
	static char out[RELMQ__ERROR_TEXT_SIZE];
	relmq__settings s = defaults();
	relmq__uri_report report = {};
	relmq__error err = {};
	relmq__buf text = {};
	const relmq__mysql_settings *m = &s.mysql;
	const relmq__rabbitmq_settings *r = &s.rabbitmq;

	if (relmq__uri_apply(uri, section, &s, &report, &err) != RELMQ_OK) {
		relmq__buf_adds(&text, err.text);
	} else if (strcmp(section, "mysql") == 0) {
		relmq__buf_addf(&text, "%s:%s@%s:%d %s%s", m->user, m->password,
		    m->socket[0] != '\0' ? m->socket : m->host, (int) m->port, m->database,
		    m->tls.enabled ? " tls" : "");
	} else {
		relmq__buf_addf(&text, "%s:%s@", r->user, r->password);
		for (size_t i = 0; i < r->host_count; i++)
			relmq__buf_addf(&text, "%s,", r->hosts[i]);
		relmq__buf_addf(&text, "%s:%d %s%s", r->host_count > 0 ? "" : r->host, (int) r->port, r->vhost,
		    r->tls.enabled ? " tls" : "");
	}
	if (err.code == RELMQ_OK && report.unused.len > 0)
		relmq__buf_addf(&text, " unused: %s", report.unused.data);

	(void) snprintf(out, sizeof(out), "%s", text.data);
	relmq__buf_free(&text);
	relmq__buf_free(&report.keys);
	relmq__buf_free(&report.unused);
	relmq__settings_free(&s);
	return out;
}

#define DB "mysql"
#define MQ "rabbitmq"

Test(uri, an_address_of_another_program_is_understood)
{
	static const char *const cases[][3] = {
		/* Symfony and Doctrine */
		{ MQ, "amqp://u:p@h:1/%2f/messages", "u:p@h:1 / unused: the exchange after the virtual host" },
		{ MQ, "amqp://u:p@h/%2F/", "u:p@h:5672 /" },
		{ MQ, "amqp://u:p@h?vhost=shop&auto_setup=false", "u:p@h:5672 shop unused: auto_setup" },
		{ MQ, "amqp://u:p@h/shop?vhost=shop", "u:p@h:5672 shop" },
		{ MQ, "amqp://?host=h&port=1&login=u&password=p&vhost=/&sasl_method=0", "u:p@h:1 /" },
		{ MQ, "amqps://u:p@h?cacert=/dev/null&cert=/dev/null&key=/dev/null", "u:p@h:5671 / tls" },
		{ DB, "mysql://u:!p!@h:1/d?serverVersion=8.0.32&charset=utf8mb4",
		    "u:!p!@h:1 d unused: serverVersion, charset" },
		{ DB, "mysql://u:p@h?dbname=d", "u:p@h:3306 d" },
		/* Celery and Spring */
		{ MQ, "amqp://a;amqp://b", "relmq:@a,b,:5672 /" },
		{ MQ, "pyamqp://u:p;q@a:1//;pyamqp://u:p;q@[::1]:2//;pyamqp://u:p;q@c//",
		    "u:p;q@a:1,[::1]:2,c,:5672 /" },
		{ MQ, "amqps://u:p@a/v, amqps://u:p@b/v", "u:p@a,b,:5671 v tls" },
		{ MQ, "amqp://u:p@a:1, b:2/?virtual_host=v", "u:p@a:1,b:2,:5672 v" },
		/* CloudAMQP, Prisma, SQLAlchemy, Django and JDBC */
		{ MQ, "amqps://u:p-_@h.example/u?heartbeat=30", "u:p-_@h.example:5671 u tls unused: heartbeat" },
		{ DB, "mysql://u:p@h/d?connection_limit=5&sslaccept=strict",
		    "u:p@h:3306 d tls unused: connection_limit" },
		{ DB, "mysql://u:p@localhost/d?host=/run/s", "u:p@/run/s:3306 d" },
		{ DB, "mysql+pymysql://u@/?host=h&port=1&db=d&passwd=p", "u:p@h:1 d" },
		{ DB, "mysql://u:p@%2Frun%2Fs/d", "u:p@/run/s:3306 d" },
		{ DB, "jdbc:mysql://h/d?useSSL=true&amp;user=u&amp;password=p #q", "u:p #q@h:3306 d tls" },
		{ DB, "jdbc:mysql://h/d?sessionVariables=a=1;b=2", "relmq:@h:3306 d unused: sessionVariables" },
		{ DB, "jdbc:aws-wrapper:mysql://h/d?wrapperPlugins=failover",
		    "relmq:@h:3306 d unused: wrapperPlugins" },
		/* what an env file leaves around a value */
		{ MQ, " \"amqps://u:p@h/v\" \r", "u:p@h:5671 v tls" },
		{ DB, "'mysql://u:p@h/d'", "u:p@h:3306 d" },
		{ DB, "mysql://u:p@h/d\r\n", "u:p@h:3306 d" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		cr_expect_str_eq(apply(cases[i][0], cases[i][1]), cases[i][2], "%s: %s", cases[i][1],
		    apply(cases[i][0], cases[i][1]));
}

Test(uri, an_address_of_another_program_is_refused_with_its_cause)
{
	static const char *const cases[][3] = {
		{ MQ, "amqp://u:secret@h/shop/messages", "vhost: has a second /; if an exchange or a queue follows" },
		{ MQ, "amqp://u:secret@h/%2f/messages?vhost=shop", "vhost: is given twice" },
		{ MQ, "amqp://u:secret@h?vhost=", "vhost: is empty" },
		{ MQ, "amqp://u:secret@h?host=g", "host: is given twice" },
		{ MQ, "amqp://u:secret@a,b?host=a", "host: is given twice" },
		{ MQ, "amqp://u:secret@h:1?port=2", "port: is given twice" },
		{ MQ, "amqp://u:secret@h?login=v", "user: is given twice" },
		{ MQ, "amqp://u:secret@h?login_method=EXTERNAL", "login_method: relmq logs in only with a password" },
		{ MQ, "amqp://u:secret@h?heartbeat=1?vhost=v", "heartbeat: has another parameter in its value" },
		{ MQ, "amqp://u:secret@a/v;amqp://u:secret@b/w", "list: its URLs differ" },
		{ MQ, "amqp://a;amqp://u:secret@b", "list: its URLs differ" },
		{ MQ, "amqp://u:secret@a;amqp://b", "list: its URLs differ" },
		{ MQ, "amqp://a;amqps://b", "list: its URLs differ" },
		{ MQ, "amqp://u:secret@a,u:secret@b", "a list of hosts has its login only once" },
		{ MQ, "amqp://u:secret@a:1;b:2", "host: must be NAME or NAME:PORT, with commas" },
		{ MQ, "amqp://u:secret@h?brokerlist='tcp://g'", "brokerlist: relmq takes no list" },
		{ MQ, "a:5672,b:5672", "must begin with amqp:// or amqps://" },
		{ MQ, "amqp://u:secret@h/v # production", "has a comment" },
		{ MQ, "\"amqp://u:secret@h/v", "lacks the quote" },
		{ MQ, "amqp://u:${secret}@h", "amqp address: relmq does not replace ${...}" },
		{ DB, "u:secret@tcp(h:3306)/d?parseTime=true", "is written for Go's driver" },
		{ DB, "mysql://u:secret#@unix(/run/s)/d", "is written for Go's driver" },
		{ DB, "Server=h;Database=d;Pwd=secret", "no list of NAME=VALUE" },
		{ DB, "mysqlx://u:secret@h:33060/d", "X protocol" },
		{ DB, "mysql://u:secret@h/d/", "database: has a second /" },
		{ DB, "mysql://u:secret@h/d?database=e", "database: is given twice" },
		{ DB, "mysql://u:secret@h/d&ssl=true", "query: must begin with ?" },
		{ DB, "mysql://u:secret@h/d?charset=utf8;ssl=true", "charset: has another parameter in its value" },
		{ MQ, "amqp://h?vhost=v;login=u;password=secret", "vhost: has another parameter in its value" },
		{ MQ, "amqp://h?vhost=v?heartbeat=10", "vhost: has another parameter in its value" },
		{ DB, "jdbc:mysql://h/d?user=u;password=secret", "user: has another parameter in its value" },
		{ DB, "jdbc:mysql://h/d?password=secret;useSSL=true", "password: has another parameter in its value" },
		{ MQ, "amqp://h?vhost=a&vhost=b", "vhost: is given twice" },
		{ MQ, "amqp://h?login=u&password=secret&vhost=v # production", "has a comment" },
		{ MQ, "amqp://u:secret@h/v\t# ask ops@example.org", "has a comment" },
		{ MQ, "amqp://u:secret@h?vhost=${VHOST}", "${...}" },
		{ DB, "mysql://h/d?user=u@server&password=secret", "query: has an @" },
		{ DB, "mysql://h/d?pwd=a&secretssl=1", "a parameter after password: " },
		{ DB, "mysql://h/d?read_default_file=/etc/my.cnf", "reads no option file" },
		{ DB, "mysql://h/d?serverPubKey=k", "RSA key" },
		{ DB, "jdbc:mysql:///d?cloudSqlInstance=p:r:i&password=secret",
		    "cloudSqlInstance: relmq connects only" },
		{ DB, "jdbc:mysql://h/d?socksProxyHost=g", "socksProxyHost: relmq connects only directly" },
		{ DB, "jdbc:aws-wrapper:mysql://h/d?wrapperPlugins=efm,IAM", "fetches no password" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const char *said = apply(cases[i][0], cases[i][1]);
		cr_expect_not_null(strstr(said, cases[i][2]), "%s: %s", cases[i][1], said);
		cr_expect_null(strstr(said, "secret"), "%s: %s", cases[i][1], said);
	}
}

Test(uri, a_part_has_at_most_255_bytes)
{
	char uri[300] = "amqp://h/";
	relmq__settings s = defaults();
	memset(uri + 9, 'v', 255);
	cr_expect_eq(relmq__uri_rabbitmq(uri, &s.rabbitmq, NULL), RELMQ_OK);
	memset(uri + 9, 'v', 256);
	cr_expect_eq(relmq__uri_rabbitmq(uri, &s.rabbitmq, NULL), RELMQ_ECONFIG);
	relmq__settings_free(&s);
}
