/* test_variables.c - the settings of a program from variables and URLs, on top of a file. */
#include <criterion/criterion.h>
#include <string.h>

#include "settings/keys.h"
#include "settings/login.h"
#include "settings/variables.h"
#include "support/env/scratch.h"

TestSuite(variables, .fini = scratch_remove);

typedef struct outcome {
	relmq__error err;
	char values[16384]; /* as --show-config has them, without blanks, newlines and quotes */
	char origins[2048], remarks[2048], password[300];
} outcome;

static void squeeze(const char *text, char *out)
{
	for (; *text != '\0'; text++)
		if (strchr(" \n\"", *text) == NULL)
			*out++ = *text;
}

/* `variables` has | between its entries. */
static const outcome *load(const char *json, const char *variables)
{
	static outcome o;
	static char copy[1024];
	relmq__settings s;
	relmq__sources from;
	relmq__buf shown = { 0 };
	o = (outcome){ .err = RELMQ_ERROR_INIT };
	const char *file = json != NULL ? scratch_text("c.json", json) : NULL;
	cr_assert_eq(clearenv(), 0);
	(void) snprintf(copy, sizeof(copy), "%s", variables);
	for (char *rest, *entry = strtok_r(copy, "|", &rest); entry != NULL; entry = strtok_r(NULL, "|", &rest))
		cr_assert_eq(putenv(entry), 0);
	if (relmq__variables_load(&s, file, &from, &o.err) == RELMQ_OK) {
		relmq__config_show(relmq__settings_keys, &s, &shown);
		cr_assert_lt(shown.len, sizeof(o.values));
		squeeze(shown.data, o.values);
		(void) snprintf(o.password, sizeof(o.password), "%s", s.mysql.password);
		FILE *out = fmemopen(o.origins, sizeof(o.origins), "w");
		relmq__variables_show(&s, &from, out);
		(void) fclose(out);
	}
	const relmq__buf *all = &from.notes.remarks;
	for (size_t at = 0; at < all->len; at += strlen(all->data + at + 1) + 2)
		(void) snprintf(o.remarks + strlen(o.remarks), sizeof(o.remarks) - strlen(o.remarks), "%c %s\n",
		    "EWID"[(int) all->data[at]], all -> data + at + 1);
	relmq__buf_free(&shown);
	relmq__settings_free(&s);
	relmq__variables_free(&from);
	const char *const texts[] = { o.err.text, o.values, o.origins, o.remarks };
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		cr_expect_null(strstr(texts[i], "s3cr"), "%s: %s", variables, texts[i]);
	return &o;
}

#define HAS(text, part, about) cr_expect_not_null(strstr(text, part), "%s: no %s in %s", about, part, text)
#define DB                     "RELMQ_MYSQL_URL="
#define MQ                     "RELMQ_RABBITMQ_URL="
#define OFF                    "tls:{enabled:false,verify:true"
#define BY_HOST                "tls:{ca_file:"
#define CHECKED                "tls:{enabled:true,verify:true"
#define TRUSTED                "tls:{enabled:true,verify:false"
#define DB_TLS(state)          "write_timeout:30s," state

static const struct {
	const char *json, *variables, *values, *password;
} good[] = {
	/* each type of key */
	{ NULL, "RELMQ_PUBLISHER_WINDOW=7", "window:7,", "" },
	{ NULL, "RELMQ_PUBLISHER_KEEP_SENT=True", "keep_sent:true", "" },
	{ NULL, "RELMQ_PUBLISHER_LEASE=90s\n", "lease:90s", "" },
	{ NULL, "RELMQ_LOG_LEVEL=debug", "level:debug", "" },
	{ NULL, "RELMQ_PUBLISHER_RETRY_DELAYS=10s, 5m", "retry_delays:[10s,5m]", "" },
	{ NULL, "RELMQ_RABBITMQ_HOSTS=[::1]:1,localhost", "hosts:[[::1]:1,localhost]", "" },
	{ NULL, "RELMQ_ALERTS_COMMAND=[\"/bin/sh\",\"${X}\"]", "command:[/bin/sh,${X}]", "" },
	{ NULL, "RELMQ_DLX_QUEUES=[{\"queue\":\"q\"}]", "queues:[{queue:q,tiers:[5s,30s,5m]", "" },
	{ NULL, "RELMQ_RABBITMQ_TLS_ENABLED=1", "port:5671", "" },
	{ NULL, "RELMQ_SERVE_PASSWORD=s3cr${et}", "password:(hidden),", "" },
	{ NULL, "RELMQ_ALERTS_URL=https://h/s3cret", "url:(hidden)", "" },
	{ NULL, "RELMQ_MYSQL_PASSWORD=s3cret\n", "password:(hidden)", "s3cret\n" },
	{ NULL, "RELMQ_ALERTS_COMMAND=[\"env\",\"A_PORT=tcp://h\"]", "command:[env,A_PORT=tcp://h]", "" },
	/* what wins */
	{ "{\"publisher\":{\"window\":5}}", "RELMQ_PUBLISHER_WINDOW=7", "window:7,", "" },
	{ "{\"publisher\":{\"window\":5}}", "RELMQ_PUBLISHER_WINDOW=", "window:5,", "" },
	{ "{\"serve\":{\"port\":5}}", "RELMQ_SERVE_PORT=tcp://10.0.0.1:80", "port:5,", "" },
	{ "{\"rabbitmq\":{\"hosts\":[\"a\"]}}", "RELMQ_RABBITMQ_HOST=::1", "host:::1,port:5672,hosts:[]", "" },
	{ "{\"mysql\":{\"socket\":\"/s\"}}", DB "mysql://h", "host:h,port:3306,hosts:[],socket:,", "" },
	{ "{\"mysql\":{\"password_file\":\"/no\"}}", DB "mysql://u:s3cret@h", "user:u,password_file:,", "s3cret" },
	{ NULL, DB "mysql://u:x@h/a|RELMQ_MYSQL_DATABASE=b|RELMQ_MYSQL_PASSWORD=s3cret", "database:b", "s3cret" },
	{ NULL, DB "mysql://a,b|RELMQ_MYSQL_HOST=c", "host:c,port:3306,hosts:[]", "" },
	{ NULL, DB "mysql://a|RELMQ_MYSQL_HOSTS=b,c", "port:3306,hosts:[b,c]", "" },
	/* what scripts export for their own programs */
	{ "{\"mysql\":{\"port\":1,\"database\":\"a\"}}",
	    "RELMQ_MYSQL_HOST=h|RELMQ_MYSQL_PORT=2|RELMQ_MYSQL_SOCKET=/s|RELMQ_MYSQL_DATABASE=b|RELMQ_MYSQL_USER=u",
	    "host:127.0.0.1,port:1,hosts:[],socket:,user:u,password_file:,password:(none),database:a", "" },
	{ "{}", "RELMQ_MYSQL_HOST=h|RELMQ_MYSQL_PORT=2|RELMQ_MYSQL_SOCKET=/s", "host:h,port:2,hosts:[],socket:,", "" },
	{ NULL, "RELMQ_MYSQL_SOCKET=/s", "socket:/s", "" },
	/* URLs */
	{ NULL, DB "mariadb://u:s3cr%40t%2F@[::1]:7/d\n", "host:::1,port:7,hosts:[],socket:,user:u", "s3cr@t/" },
	{ NULL, DB "mysql2://u:s3cret@h/d?reconnect=true", "database:d", "s3cret" },
	{ NULL, DB "mysql+pymysql://u@/d?unix_socket=/cloudsql/a:b:c", "socket:/cloudsql/a:b:c", "" },
	{ NULL, DB "jdbc:mysql://h/d?user=u@server&password=s3cr@t/%26&useUnicode=true", "user:u@server", "s3cr@t/&" },
	{ NULL, DB "jdbc:mariadb:sequential://a:1,[::1]:2,c/d", "port:3306,hosts:[a:1,[::1]:2,c]", "" },
	{ NULL, MQ "amqps://u:s3cret@a,b/v%2F1?heartbeat=30", "port:5671,hosts:[a,b],vhost:v/1,user:u", "" },
	{ NULL, DB "mysql://h?ssl-mode=VERIFY_IDENTITY", DB_TLS(CHECKED), "" },
	{ NULL, DB "mysql://h?ssl-mode=REQUIRED", DB_TLS(TRUSTED), "" },
	{ NULL, DB "mysql://h?sslMode=PREFERRED", DB_TLS(TRUSTED), "" },
	{ NULL, DB "mysql://h?ssl-mode=REQUIRED&ssl-ca=/dev/null", DB_TLS(CHECKED), "" },
	{ NULL, DB "mysql://h?ssl-mode=REQUIRED|RELMQ_MYSQL_TLS_CA_FILE=/dev/null", DB_TLS(CHECKED), "" },
	{ NULL, DB "mysql://h?ssl-mode=REQUIRED|RELMQ_MYSQL_TLS_VERIFY=true", DB_TLS(CHECKED), "" },
	{ NULL, DB "mysql://h?ssl={\"rejectUnauthorized\":true}", DB_TLS(CHECKED), "" },
	{ NULL, DB "\"trilogy://u:s3cr$(t@h/d\"", "database:d", "s3cr$(t" },
	{ NULL, DB "r2dbc:pool:mysql://h/d", "database:d", "" },
	{ NULL, DB "pdo-mysql://h/d?ssl_disabled=true", DB_TLS(OFF), "" },
	{ NULL, DB "jdbc:mysql://h?enabledTLSProtocols=TLSv1.1,TLSv1.2&", DB_TLS(BY_HOST), "" },
	{ NULL, DB "jdbc:mysql://h?requireSSL=false", DB_TLS(BY_HOST), "" },
	{ NULL, DB "mysql://h?ssl-mode=DISABLED", DB_TLS(OFF), "" },
	{ NULL, DB "mysql://h?ssl-mode=DISABLED|RELMQ_MYSQL_TLS_ENABLED=true", DB_TLS(CHECKED), "" },
	{ "{\"mysql\":{\"tls\":{\"verify\":true}}}", DB "mysql://h?ssl-mode=REQUIRED", DB_TLS(CHECKED), "" },
	{ NULL, DB "jdbc:mysql://h?useSSL=true&tlsVersions=TLSv1.3", "min_version:1.3", "" },
	{ NULL, DB "mysql://h?sslcert=/dev/null", DB_TLS(CHECKED) ",ca_file:/dev/null,cert_file:,", "" },
	{ NULL, DB "mysql://h?ssl-mode=VERIFY_CA&ssl-ca=/dev/null", "any_name:true", "" },
	{ NULL, DB "mysql://h?ssl-mode=VERIFY_CA", CHECKED ",ca_file:,cert_file:,key_file:,any_name:false", "" },
	{ NULL, DB "mysql://h?ssl_ca=/dev/null&ssl_check_hostname=false", "any_name:true", "" },
	{ NULL, MQ "amqps://h?server_name_indication=n", "server_name:n}", "" },
	{ NULL, "RELMQ_RABBITMQ_MANAGEMENT_URL=http://h/#/queues", "management_url:http://h,", "" },
	{ NULL, DB "mysql://h?sslaccept=strict", DB_TLS(CHECKED), "" },
	{ NULL, DB "mysql://h?tls=skip-verify", DB_TLS(TRUSTED), "" },
	{ NULL, DB "jdbc:mysql://h?useSSL=true&requireSSL=false", DB_TLS(CHECKED), "" },
	{ NULL, DB "jdbc:mysql://h?useSSL=true&verifyServerCertificate=false", DB_TLS(TRUSTED), "" },
	{ NULL, DB "jdbc:mysql://h?useSSL=false&verifyServerCertificate=false", DB_TLS(OFF), "" },
	{ "{\"mysql\":{\"tls\":{\"enabled\":true}}}", DB "mysql://h?sslMode=DISABLED", DB_TLS(CHECKED), "" },
};

Test(variables, values)
{
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		const outcome *o = load(good[i].json, good[i].variables);
		cr_expect_str_empty(o->err.text, "%s: %s", good[i].variables, o->err.text);
		HAS(o->values, good[i].values, good[i].variables);
		cr_expect_str_eq(o->password, good[i].password, "%s", good[i].variables);
		cr_expect(strchr("ID", o->remarks[0]) != NULL, "%s", o->remarks);
	}
}

static const struct {
	const char *json, *variables, *text;
} bad[] = {
	{ NULL, "RELMQ_PUBLISHER_WINDOW=0", "RELMQ_PUBLISHER_WINDOW: publisher.window: must be a whole number from 1" },
	{ NULL, "RELMQ_PUBLISHER_WINDOW=7x", "is \"7x\"" },
	{ NULL, "RELMQ_PUBLISHER_KEEP_SENT=yes", "must be true or false" },
	{ NULL, "RELMQ_PUBLISHER_RETRY_DELAYS=1s,5", "RELMQ_PUBLISHER_RETRY_DELAYS: publisher.retry_delays[1]: must" },
	{ NULL, "RELMQ_ALERTS_COMMAND=curl s3cret", "no JSON list" },
	{ "{}", "RELMQ_RABBITMQ_HOST=h:5672", "RELMQ_RABBITMQ_HOST: rabbitmq.host: \"h:5672\" is no name" },
	{ "{}", "RELMQ_MYSQL_PASSWORD_FILE=/no/such", "RELMQ_MYSQL_PASSWORD_FILE: mysql.password_file: /no/such" },
	{ NULL, "RELMQ_RABBITMQ_HOST=a|RELMQ_RABBITMQ_HOSTS=b", "cannot stand together with RELMQ_RABBITMQ_HOST" },
	{ NULL, "RELMQ_MYSQL_DATABASE=mysql://u:s3cret@h/d", "RELMQ_MYSQL_DATABASE: is a URL" },
	{ NULL, "RELMQ_MYSQL_HOST=u:s3cret@h", "RELMQ_MYSQL_HOST: mysql.host: " },
	{ "{\"mysql\":{\"host\":\"mysql://u:s3cret@h\"}}", "", "mysql.host: " },
	{ "{\"mysql\":{\"port\":\"${P}\"}}", "", "remove the key, and set the variable RELMQ_MYSQL_PORT" },
	{ "{\"mysql\":{\"password\":\"${P}\"}}", "", "set the variable RELMQ_MYSQL_PASSWORD" },
	{ NULL, "RELMQ_ALERTS_URL=s3cret", "RELMQ_ALERTS_URL: alerts.url: " },
	{ NULL, DB "postgres://u:s3cret@h", "RELMQ_MYSQL_URL: mysql address: must begin with" },
	{ NULL, DB "u:s3cret@tcp(h:3306)/d", "is written for Go's driver" },
	{ NULL, DB "mysqlx://u:s3cret@h", "must begin with" },
	{ NULL, DB "jdbc:mysql+srv://h", "must begin with" },
	{ NULL, DB "mysql+ssl://h", "must begin with" },
	{ NULL, DB "mysql://u:x/s3cret@h", "address: password: " },
	{ NULL, DB "jdbc:mysql://u:x?s3cret=1@h", "address: port: " },
	{ NULL, DB "jdbc:mysql://(host=h,password=s3cret)/d", "address: host: " },
	{ NULL, DB "jdbc:mysql://h/d;password=s3cret", "address: query: " },
	{ NULL, DB "jdbc:mysql://h/d?password=x&s3cret", "address: query: " },
	{ NULL, DB "jdbc:mysql://h/d?password=x&s3crssl=1", "a parameter after password: " },
	{ NULL, DB "mysql://h?tls-version=TLSv1.1", "must include TLSv1.2" },
	{ NULL, DB "mysql://$(HOST)/d", "relmq does not replace $(...)" },
	{ NULL, "RELMQ_MYSQL_TLS_ENABLED=1|RELMQ_MYSQL_TLS_ANY_NAME=1", "any_name: needs ca_file" },
	{ NULL, DB "mysql://a,,b", "address: host: " },
	{ NULL, DB "mysql://h?ssl-mode=s3cret", "ssl-mode: has a value" },
	{ NULL, DB "mysql://h?ssl=", "ssl: has a value" },
	{ NULL, DB "jdbc:mysql://h?trustCertificateKeyStorePassword=s3cret", "cannot obey this parameter about TLS" },
	{ NULL, DB "mysql://h?ssl=true&socket=/s", "TLS over a socket" },
	{ NULL, DB "mysql://h?ssl=true|RELMQ_MYSQL_TLS_ENABLED=false", "asks for TLS, which RELMQ_MYSQL_TLS_ENABLED" },
	{ NULL, MQ "amqp://u:s3cret@h?ssl=true", "RELMQ_RABBITMQ_URL: amqp address: query: is about TLS" },
	{ NULL, MQ "amqp://u:s3cret@a,amqp://v:s3cret@b", "address: list: " },
};

Test(variables, a_refusal_names_the_variable_and_no_secret)
{
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		const outcome *o = load(bad[i].json, bad[i].variables);
		cr_expect_eq(o->err.code, RELMQ_ECONFIG, "%zu", i);
		HAS(o->err.text, bad[i].text, bad[i].variables);
	}
}

static const struct {
	const char *json, *variables, *remarks;
} remarked[] = {
	{ NULL, "RELMQ_MYSQL_URI=s3cret",
	    "W RELMQ_MYSQL_URI: relmq has no such variable; did you mean RELMQ_MYSQL_URL?" },
	{ NULL, "RELMQ_MYSQL_USERNAME=u", "did you mean RELMQ_MYSQL_USER?" },
	{ NULL, "RELMQ_RABBIT_URL=s3cret", "did you mean RELMQ_RABBITMQ_URL?" },
	{ NULL, "relmq_log_level=debug", "did you mean RELMQ_LOG_LEVEL?" },
	{ NULL, "RELMQ_CONFG=x", "did you mean RELMQ_CONFIG?" },
	{ NULL, DB "jdbc:mysql://h?a=s3cret&password=x&s3cret=1", "no use for: a, a parameter after password" },
	{ "{\"mysql\":{\"user\":\"a\"}}", "RELMQ_MYSQL_USER=b", "W RELMQ_MYSQL_USER: not used, because " },
	{ "{\"mysql\":{\"port\":1}}", "RELMQ_MYSQL_HOST=b", "W RELMQ_MYSQL_HOST: not used, because " },
	{ "{\"mysql\":{\"host\":\"${DB_HOST}\"}}", "",
	    "mysql.host: relmq does not replace ${...}; remove the key, and "
	    "set the variable RELMQ_MYSQL_HOST\n" },
	{ "{\"rabbitmq\":{\"hosts\":[\"${A}\"]}}", "RELMQ_RABBITMQ_TLS_ENABLED=true",
	    "set the variable RELMQ_RABBITMQ_HOSTS\n" },
	{ "{\"dlx\":{\"queues\":[{\"queue\":\"${Q}.a\"}]}}", "",
	    "queue: relmq does not replace ${...}; write the value" },
	{ NULL, DB "mysql://u:$(PASSWORD)@h", "E RELMQ_MYSQL_URL: relmq does not replace $(...)" },
	{ NULL, MQ "amqp://$MQ_USER@h", "E RELMQ_RABBITMQ_URL: relmq does not replace $NAME" },
	{ NULL, "RELMQ_MYSQL_PASSWORD=$(PASSWORD)", "E RELMQ_MYSQL_PASSWORD: relmq does not replace" },
	{ NULL, "RELMQ_MYSQL_HOST=$(NAME).svc", "does not replace $(...)" },
	{ NULL, "RELMQ_MYSQL_USER={{ .Values.user }}", "does not replace {{...}}" },
	{ NULL, "RELMQ_RABBITMQ_HOST=${A}|RELMQ_RABBITMQ_TLS_ENABLED=true",
	    "E RELMQ_RABBITMQ_HOST: rabbitmq.host: relmq does not replace" },
};

Test(variables, likely_mistakes_are_remarked)
{
	for (size_t i = 0; i < sizeof(remarked) / sizeof(remarked[0]); i++) {
		const outcome *o = load(remarked[i].json, remarked[i].variables);
		cr_expect_str_empty(o->err.text, "%s", o->err.text);
		HAS(o->remarks, remarked[i].remarks, remarked[i].variables);
	}
}

Test(variables, code_and_the_variables_of_others_pass_without_a_word)
{
	const outcome *o = load(
	    "{\"consumer\":{\"queues\":[{\"queue\":\"a\",\"handler\":{\"kind\":\"sql\",\"statements\":"
	    "[\"DO '${A}'\"]}},{\"queue\":\"b\",\"handler\":{\"kind\":\"exec\",\"command\":[\"sh\",\"${A}\"]}}]}}",
	    "RELMQ_PORT=tcp://10.0.0.1:1|RELMQ_SERVICE_HOST=h|RELMQ_MYSQL_PORT=tcp://10.0.0.1:1|RELMQ_MYSQL_SERVICE_PORT=1|"
	    "RELMQ_SERVE_PORT_9472_TCP_ADDR=h|RELMQ_CONSUMER_PORT=tcp://10.0.0.1:1|RELMQ_STACK_DIR=/|RELMQ_BUILD_DIR=/|"
	    "RELMQ_TEST_SLOWER=1|RELMQ_AMQP_HOST=h|RELMQ_AMQP_URI=u|RELMQ_MYSQL_ADMIN_USER=u|RELMQ_MYSQL_TLS_USER=u|"
	    "RELMQ_TLS_DIR=/|RELMQ_CHECK=c|RELMQ_LOOK=1|RELMQ_NOW=1|RELMQ_TIME_ZONE=UTC|RELMQ_FAIL=|RELMQ_CONFIG=");
	cr_expect_str_empty(o->err.text, "%s", o->err.text);
	cr_expect_str_empty(o->remarks, "%s", o->remarks);
}

Test(variables, each_value_has_its_origin)
{
	char want[1024];
	const outcome *o = load("{\"mysql\":{\"host\":\"a\",\"port\":1},\"log\":{\"level\":\"warn\"}}",
	    DB "mysql://u:s3cret@h|RELMQ_LOG_LEVEL=info|RELMQ_RABBITMQ_PASSWORD=s3cret");
	(void) snprintf(want, sizeof(want),
	    "mysql.host: from RELMQ_MYSQL_URL\nmysql.port: from %s/c.json\nmysql.user: from RELMQ_MYSQL_URL\n"
	    "mysql.password: from RELMQ_MYSQL_URL\nrabbitmq.password: from RELMQ_RABBITMQ_PASSWORD\n"
	    "log.level: from RELMQ_LOG_LEVEL\nall other keys: default\n",
	    scratch);
	cr_expect_str_eq(o->origins, want);
}

Test(variables, a_relative_path_starts_at_the_working_directory)
{
	cr_assert_eq(chdir("/dev"), 0);
	HAS(load("{}", "RELMQ_MYSQL_TLS_CA_FILE=null")->values, "ca_file:/dev/null", "");
}

static void list_names(const relmq__config_key *table, const char *prefix, relmq__buf *names)
{
	for (const relmq__config_key *k = table; k->key != NULL; k++) {
		char path[RELMQ__CONFIG_PATH_SIZE], name[RELMQ__VARIABLE_SIZE], word[RELMQ__VARIABLE_SIZE + 2];
		(void) snprintf(
		    path, sizeof(path), "%.100s%.50s%s", prefix, k->key, k->type == RELMQ__CONFIG_OBJECT ? "." : "");
		if (k->type == RELMQ__CONFIG_OBJECT) {
			list_names(k->sub, path, names);
			continue;
		}
		cr_assert(relmq__config_variable(path, name));
		(void) snprintf(word, sizeof(word), " %s ", name);
		cr_expect_null(strstr(names->data, word), "two keys have the variable %s", name);
		relmq__buf_adds(names, word);
		cr_expect_eq(relmq__variables_is_secret(name),
		    k->type == RELMQ__CONFIG_SECRET || (k->flags & RELMQ__CONFIG_HIDDEN) != 0, "%s", name);
	}
}

Test(variables, each_key_has_a_name_of_its_own)
{
	relmq__buf names = { 0 };
	relmq__buf_adds(&names, " RELMQ_MYSQL_URL RELMQ_RABBITMQ_URL RELMQ_CONFIG ");
	list_names(relmq__settings_keys, "", &names);
	relmq__buf_free(&names);
}

Test(variables, the_library_reads_none)
{
	relmq__settings s;
	cr_assert_eq(setenv("RELMQ_PUBLISHER_WINDOW", "7", 1), 0);
	cr_assert_eq(relmq__settings_load(&s, NULL, NULL), RELMQ_OK);
	cr_expect_eq(s.publisher.window, 1000);
	relmq__settings_free(&s);
}

Test(variables, each_refused_password_is_tried_without_white_space)
{
	static const char *const tried[] = { " new ", "new", "old\r\n", "old" };
	char old[] = "old\r\n", quoted[] = "'old'", file[256];
	relmq__login login;
	(void) snprintf(file, sizeof(file), "%s", scratch_text("password", " new \n"));
	relmq__login_mysql(&login, &(relmq__mysql_settings){ .password = old, .password_file = file });
	for (size_t i = 0; i < 4; i++) {
		cr_expect_str_eq(login.password, tried[i]);
		cr_expect_eq(relmq__login_next(&login), i < 3);
	}
	relmq__login_mysql(&login, &(relmq__mysql_settings){ .password = quoted });
	HAS(login.remark, "quotes", quoted);
	cr_expect_not(relmq__login_next(&login));
}
