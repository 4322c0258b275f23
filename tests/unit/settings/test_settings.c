/* test_settings.c - the configuration that users write: defaults, cross checks, refusals. */
#include <criterion/criterion.h>

#include "base/buf.h"
#include "support/env/testsettings.h"

#define PLUGIN "\"handler\":{\"kind\":\"plugin\",\"path\":\"/p.so\"}"

TestSuite(settings, .init = no_environment, .fini = scratch_remove);

Test(settings, the_documented_defaults)
{
	relmq__settings s;
	relmq__error err = {};
	cr_assert_eq(relmq__settings_load(&s, NULL, &err), RELMQ_OK, "%s", err.text);
	cr_expect_str_eq(s.mysql.host, "127.0.0.1");
	cr_expect_eq(s.mysql.port, 3306);
	cr_expect_str_empty(s.mysql.socket);
	cr_expect_str_eq(s.mysql.user, "relmq");
	cr_expect_str_eq(s.mysql.database, "relmq");
	cr_expect_str_empty(s.mysql.password);
	cr_expect_eq(s.mysql.connect_timeout_ms, 5000);
	cr_expect_eq(s.mysql.read_timeout_ms, 30000);
	cr_expect_eq(s.mysql.write_timeout_ms, 30000);
	cr_expect_eq(s.rabbitmq.port, 5672);
	cr_expect_eq(s.rabbitmq.host_count, 0);
	cr_expect_not(s.rabbitmq.tls.enabled);
	cr_expect(s.rabbitmq.tls.verify);
	cr_expect_eq(s.mysql.host_count, 0);
	cr_expect_not(s.mysql.tls.enabled);
	cr_expect(s.mysql.tls.verify);
	cr_expect_str_eq(s.rabbitmq.vhost, "/");
	cr_expect_str_empty(s.rabbitmq.password);
	cr_expect_eq(s.rabbitmq.send_timeout_ms, 15000);
	cr_expect_eq(s.rabbitmq.heartbeat_ms, 10000);
	cr_expect_eq(s.rabbitmq.frame_max, 131072);
	cr_expect_eq(s.publisher.window, 1000);
	cr_expect_eq(s.publisher.window_bytes, 8 << 20);
	cr_expect_eq(s.publisher.ordering, RELMQ__ORDER_KEY);
	cr_expect_eq(s.publisher.lease_ms, 10000);
	cr_expect_eq(s.publisher.poll_max_ms, 20);
	cr_assert_eq(s.publisher.retry_delay_count, 5);
	cr_expect_eq(s.publisher.retry_delays_ms[0], 30000);
	cr_expect_eq(s.publisher.retry_delays_ms[4], 7200000);
	cr_expect_eq(s.publisher.max_attempts, 10);
	cr_expect_eq(s.publisher.max_message_bytes, 16 << 20);
	cr_expect_str_eq(s.publisher.default_content_type, "application/octet-stream");
	cr_expect_not(s.publisher.keep_sent);
	cr_expect_eq(s.publisher.sent_retention_ms, INT64_C(7) * 86400 * 1000);
	cr_expect_eq(s.consumer.workers, 4);
	cr_expect_eq(s.consumer.batch_max, 100);
	cr_expect_eq(s.consumer.prefetch, 0);
	cr_expect_eq(s.consumer.batch_time_ms, 100);
	cr_expect_eq(s.consumer.inbox_retention_ms, INT64_C(30) * 86400 * 1000);
	cr_expect_eq(s.consumer.parking_age_ms, INT64_C(14) * 86400 * 1000);
	cr_expect_eq(s.consumer.stats_interval_ms, 60000);
	cr_expect_eq(s.consumer.queue_count, 0);
	cr_expect_eq(s.dlx.queue_count, 0);
	cr_expect_eq(s.log.level, RELMQ_LOG_INFO);
	relmq__settings_free(&s);
	cr_expect_null(s.mysql.host);
	relmq__settings_free(&s);
}

Test(settings, queues_get_their_names_and_ladders)
{
	relmq__settings s;
	relmq__error err = {};
	relmq_code rc = load("{\"consumer\":{\"queues\":[{\"queue\":\"a\"," SQL
	                     "},{\"queue\":\"b\",\"name\":\"bee\",\"max_attempts\":7," PLUGIN "}]}}",
	    &s, &err);
	cr_assert_eq(rc, RELMQ_OK, "%s", err.text);
	cr_assert_eq(s.consumer.queue_count, 2);
	cr_expect_str_eq(s.consumer.queues[0].name, "a");
	cr_expect_str_eq(s.consumer.queues[1].name, "bee");
	cr_expect_eq(s.consumer.queues[0].max_attempts, 5);
	cr_expect_eq(s.consumer.queues[1].max_attempts, 7);
	cr_expect_eq(s.consumer.queues[0].handler_timeout_ms, 30000);
	cr_expect_eq(s.consumer.queues[0].handler.kind, RELMQ__HANDLER_SQL);
	cr_expect_eq(s.consumer.queues[1].handler.kind, RELMQ__HANDLER_PLUGIN);
	cr_expect_str_eq(s.consumer.queues[1].handler.path, "/p.so");
	cr_assert_eq(s.dlx.queue_count, 2);
	const relmq__dlx_queue *d = relmq__settings_dlx(&s, "b");
	cr_assert_not_null(d);
	cr_assert_eq(d->tier_count, 3);
	cr_expect_str_eq(d->tiers[0], "5s");
	cr_expect_str_eq(d->tiers[2], "5m");
	cr_expect_null(relmq__settings_dlx(&s, "c"));
	relmq__settings_free(&s);
}

/* A program name with a slash and the working directory start at the file's folder. Arguments stay unchanged. */
Test(settings, commands_start_at_the_files_folder)
{
	static const struct {
		const char *keys, *program, *directory; /* NULL: the folder */
	} commands[] = {
		{ "\"command\":[\"python3\",\"a/b.py\"]", "python3", NULL },
		{ "\"command\":[\"/bin/cat\",\"a/b.py\"]", "/bin/cat", NULL },
		{ "\"command\":[\"python3\",\"a/b.py\"],\"directory\":\"/tmp\"", "python3", "/tmp" },
		{ "\"command\":[\"bin/sink\",\"a/b.py\"]", NULL, NULL },
	};
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		char json[300], program[100];
		relmq__settings s;
		relmq__error err = {};
		(void) snprintf(json, sizeof(json),
		    "{\"consumer\":{\"queues\":[{\"queue\":\"a\",\"handler\":{\"kind\":\"exec\",%s}}]}}",
		    commands[i].keys);
		cr_assert_eq(load(json, &s, &err), RELMQ_OK, "%s", err.text);
		const relmq__handler_settings *h = &s.consumer.queues[0].handler;
		(void) snprintf(program, sizeof(program), "%s/bin/sink", scratch);
		cr_expect_str_eq(h->command[0], commands[i].program != NULL ? commands[i].program : program);
		cr_expect_str_eq(h->command[1], "a/b.py");
		cr_expect_str_eq(h->directory, commands[i].directory != NULL ? commands[i].directory : scratch);
		relmq__settings_free(&s);
	}
}

/* Four retries of 5m at most, and a week: to the millisecond. */
Test(settings, the_inbox_remembers_for_longer_than_a_copy_lives)
{
	static const struct {
		const char *kept;
		relmq_code code;
	} cases[] = {
		{ "606000s", RELMQ_OK },
		{ "605999999ms", RELMQ_ECONFIG },
		{ "0s", RELMQ_OK },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		char json[256];
		(void) snprintf(json, sizeof(json),
		    "{\"consumer\":{\"inbox_retention\":\"%s\",\"parking_age\":\"7d\","
		    "\"queues\":[{\"queue\":\"a\"," SQL "}]}}",
		    cases[i].kept);
		cr_expect_eq(load(json, &s, &err), cases[i].code, "%s: %s", cases[i].kept, err.text);
		relmq__settings_free(&s);
	}
}

Test(settings, written_ladders_keep_their_delays)
{
	relmq__settings s;
	relmq__error err = {};
	relmq_code rc = load("{\"consumer\":{\"queues\":[{\"queue\":\"a\"," SQL "}]},\"dlx\":{"
	                     "\"queues\":[{\"queue\":\"z\"},{\"queue\":\"a\",\"tiers\":[\"60s\","
	                     "\"200ms\"]}]}}",
	    &s, &err);
	cr_assert_eq(rc, RELMQ_OK, "%s", err.text);
	cr_assert_eq(s.dlx.queue_count, 2);
	const relmq__dlx_queue *d = relmq__settings_dlx(&s, "a");
	cr_assert_eq(d->tier_count, 2);
	cr_expect_str_eq(d->tiers[0], "1m");
	cr_expect_str_eq(d->tiers[1], "200ms");
	relmq__settings_free(&s);
}

Test(settings, a_queue_describes_its_own_ladder_also_beside_listed_ones)
{
	relmq__settings s;
	relmq__error err = {};
	relmq_code rc = load("{\"consumer\":{\"queues\":["
	                     "{\"queue\":\"a\",\"tiers\":[\"7s\",\"7s\"]," SQL "},"
	                     "{\"queue\":\"b\",\"work_queue\":\"foreign\"," SQL "},{\"queue\":\"c\"," SQL "}]},"
	                     "\"dlx\":{\"queues\":[{\"queue\":\"c\",\"tiers\":[\"9s\"]}]}}",
	    &s, &err);
	cr_assert_eq(rc, RELMQ_OK, "%s", err.text);
	cr_assert_eq(s.dlx.queue_count, 3);
	const relmq__dlx_queue *a = relmq__settings_dlx(&s, "a"), *b = relmq__settings_dlx(&s, "b");
	cr_expect(a->tier_count == 2 && a->work_queue == RELMQ__QUEUE_OWN);
	cr_expect_str_eq(a->tiers[1], "7s", "a delay may repeat");
	cr_expect(b->tier_count == 3 && b->work_queue == RELMQ__QUEUE_FOREIGN);
	cr_expect_str_eq(s.consumer.queues[2].tiers[0], "9s", "--show-config prints the tiers in force");
	relmq__settings_free(&s);
}

Test(settings, ladders_of_both_lists_count_together)
{
	relmq__settings s;
	relmq__error err = {};
	relmq__buf text = { 0 };
	relmq__buf_adds(&text, "{\"consumer\":{\"queues\":[{\"queue\":\"a\"," SQL "}]},\"dlx\":{\"queues\":[");
	for (int i = 0; i < RELMQ__QUEUES_MAX; i++)
		relmq__buf_addf(&text, "{\"queue\":\"q%d\"}%s", i, i + 1 < RELMQ__QUEUES_MAX ? "," : "]}}");
	cr_expect_eq(load(text.data, &s, &err), RELMQ_ECONFIG);
	cr_expect_not_null(strstr(err.text, "use two files"), "%s", err.text);
	relmq__buf_free(&text);
}

static bool same_fingerprint(const char *one, const char *other)
{
	char prints[2][RELMQ__FINGERPRINT_SIZE], text[300];
	for (int i = 0; i < 2; i++) {
		relmq__settings s;
		relmq__error err = {};
		(void) snprintf(text, sizeof(text), QUEUES("{\"queue\":\"a\",\"handler\":{\"kind\":\"exec\",%s}}"),
		    i == 0 ? one : other);
		cr_assert_eq(load(text, &s, &err), RELMQ_OK, "%s", err.text);
		relmq__settings_fingerprint(&s.consumer.queues[0], prints[i]);
		relmq__settings_free(&s);
	}
	return strcmp(prints[0], prints[1]) == 0;
}

Test(settings, a_fingerprint_has_the_program_and_its_arguments_but_no_folder)
{
	static const char base[] = "\"command\":[\"/srv/mail\",\"-v\"]";
	cr_expect(same_fingerprint(base, "\"command\":[\"./mail\",\"-v\"],\"directory\":\"/\""));
	cr_expect_not(same_fingerprint(base, "\"command\":[\"/srv/post\",\"-v\"]"));
	cr_expect_not(same_fingerprint(base, "\"command\":[\"/srv/mail\",\"-q\"]"));
}

Test(settings, lists_of_servers)
{
	relmq__settings s;
	relmq__error err = {};
	relmq_code rc = load("{\"mysql\":{\"hosts\":[\"db1\",\"[::1]:3307\"],\"socket\":\"\"},"
	                     "\"rabbitmq\":{\"hosts\":[],\"host\":\"::1\",\"port\":5673}}",
	    &s, &err);
	cr_assert_eq(rc, RELMQ_OK, "%s", err.text);
	cr_assert_eq(s.mysql.host_count, 2);
	cr_expect_str_eq(s.mysql.hosts[0], "db1");
	cr_expect_str_eq(s.mysql.hosts[1], "[::1]:3307");
	cr_expect_eq(s.rabbitmq.host_count, 0);
	cr_expect_str_eq(s.rabbitmq.host, "::1");
	cr_expect_eq(s.rabbitmq.port, 5673);
	relmq__settings_free(&s);
}

Test(settings, tls_has_a_port_of_its_own_for_rabbitmq)
{
	relmq__settings s;
	relmq__error err = {};
	(void) scratch_text("c.pem", "x");
	(void) scratch_text("k.pem", "-----BEGIN PRIVATE KEY-----\n");
	relmq_code rc = load("{\"rabbitmq\":{\"tls\":{\"enabled\":true,\"ca_file\":\"c.pem\","
	                     "\"cert_file\":\"c.pem\",\"key_file\":\"k.pem\"}}}",
	    &s, &err);
	cr_assert_eq(rc, RELMQ_OK, "%s", err.text);
	cr_expect(s.rabbitmq.tls.enabled);
	cr_expect(s.rabbitmq.tls.verify);
	cr_expect_eq(s.rabbitmq.port, 5671);
	cr_expect_eq(s.rabbitmq.tls.ca_file[0], '/', "a relative path starts at the file's folder");
	relmq__settings_free(&s);
	rc = load("{\"rabbitmq\":{\"port\":5999,\"tls\":{\"enabled\":true}}}", &s, &err);
	cr_assert_eq(rc, RELMQ_OK, "%s", err.text);
	cr_expect_eq(s.rabbitmq.port, 5999);
	relmq__settings_free(&s);
}

/* Covers both PEM forms of an encrypted key. A daemon cannot ask for a passphrase. */
Test(settings, an_encrypted_key_is_refused)
{
	static const char *const keys[] = { "-----BEGIN ENCRYPTED PRIVATE KEY-----\n",
		"-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n" };
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		(void) scratch_text("k.pem", keys[i]);
		cr_expect_eq(load("{\"mysql\":{\"tls\":{\"enabled\":true,\"cert_file\":\"k.pem\","
		                  "\"key_file\":\"k.pem\"}}}",
		                 &s, &err),
		    RELMQ_ECONFIG);
		cr_expect_not_null(strstr(err.text, "mysql.tls.key_file: "), "%s", err.text);
		cr_expect_not_null(strstr(err.text, "is encrypted, which is not supported"), "%s", err.text);
	}
}

#define BOTH(own, listed)                                                                                              \
	"{\"consumer\":{\"queues\":[{\"queue\":\"a\"," own "," SQL "}]},\"dlx\":{\"queues\":[{\"queue\":\"a\"," listed \
	"}]}}"
#define HANDLER(h) QUEUES("{\"queue\":\"a\",\"handler\":{" h "}}")

static const struct {
	const char *json, *text; /* what follows the file's name */
} bad[] = {
	{ "{\"publisher\":{\"window\":\"x\"}}", "publisher.window: must be a whole number from 1 to 65535, is \"x\"" },
	{ "{\"publisher\":{\"window\":65536}}", "publisher.window: must be a whole number from 1 to 65535, is 65536" },
	{ "{\"rabbitmq\":{\"frame_max\":4096}}",
	    "rabbitmq.frame_max: must be a whole number from 8192 to 1048576, is 4096" },
	{ "{\"mysql\":{\"hosts\":[\"a\"],\"host\":\"b\"}}",
	    "mysql.host: cannot stand together with mysql.hosts; give one of the two" },
	{ "{\"mysql\":{\"hosts\":[\"a\"],\"socket\":\"/s\"}}",
	    "mysql.socket: cannot stand together with mysql.hosts; give one of the two" },
	{ "{\"rabbitmq\":{\"host\":\"127.0.0.1\",\"hosts\":[\"b\"]}}",
	    "rabbitmq.host: cannot stand together with rabbitmq.hosts; give one of the two" },
	{ "{\"rabbitmq\":{\"hosts\":[\"a:1\",\"::1:5672\"]}}",
	    "rabbitmq.hosts[1]: \"::1:5672\" is ambiguous: an IPv6 address stands in brackets "
	    "here, [::1] or [::1]:5672" },
	{ "{\"mysql\":{\"hosts\":[\"a:0\"]}}", "mysql.hosts[0]: \"a:0\" must have a port from 1 to 65535 after ':'" },
	{ "{\"mysql\":{\"hosts\":[\"\"]}}", "mysql.hosts[0]: must be text of 1 to 263 bytes, is \"\"" },
	{ "{\"mysql\":{\"host\":\"::1:3306\"}}",
	    "mysql.host: \"::1:3306\" is ambiguous: does it end in its port? That stands in port" },
	{ "{\"rabbitmq\":{\"host\":\"h:5672\"}}",
	    "rabbitmq.host: \"h:5672\" is no name and no IPv6 address; the port stands in port" },
	{ "{\"rabbitmq\":{\"tls\":{\"enabled\":true,\"cert_file\":\"/dev/null\"}}}",
	    "rabbitmq.tls.key_file: is missing; cert_file and key_file belong together" },
	{ "{\"rabbitmq\":{\"tls\":{\"enabled\":true,\"ca_file\":\"/no/such\"}}}",
	    "rabbitmq.tls.ca_file: /no/such: cannot read: No such file or directory" },
	{ "{\"mysql\":{\"socket\":\"/s\",\"tls\":{\"enabled\":true}}}",
	    "mysql.tls: not over mysql.socket, which never leaves this machine" },
	{ "{\"mysql\":{\"password\":\"pwsecret\"}}",
	    "mysql.password: a secret does not belong here; see the key mysql.password_file" },
	{ "{\"mysql\":\"mysql://anna:pwsecret@h/shop\"}",
	    "mysql: must be an object, is a text that is not shown, because it may hold a secret" },
	{ "{\"mysql\":\"anna:pwsecret@tcp(h)/shop\"}",
	    "mysql: must be an object, is a text that is not shown, because it may hold a secret" },
	{ "{\"alerts\":\"https://h/pwsecret\"}",
	    "alerts: must be an object, is a text that is not shown, because it may hold a secret" },
	{ "{\"log\":{\"amqp://anna:pwsecret@h\":1}}",
	    "log: unknown key, which is not shown because it may hold a secret; allowed here: level, format" },
	{ "{\"mysqll\":{}}",
	    "unknown key \"mysqll\"; did you mean \"mysql\"? Allowed here: defaults, broker, audit, mysql, "
	    "rabbitmq, publisher, consumer, sagas, checks, reconcile, dlx, alerts, serve, services, probes, log" },
	{ QUEUES("{" SQL "}"), "consumer.queues[0].queue: is missing; must be text of 1 to 200 bytes" },
	{ QUEUES("{\"queue\":\"a\"}"), "consumer.queues[0].handler: is missing; must be an object" },
	{ HANDLER(""),
	    "consumer.queues[0].handler.kind: is missing; must be \"sql\", \"plugin\", \"http\", "
	    "\"exec\", \"saga\" or \"embedded\"" },
	{ HANDLER("\"kind\":\"mail\""),
	    "consumer.queues[0].handler.kind: must be \"sql\", \"plugin\", \"http\", \"exec\", \"saga\" or "
	    "\"embedded\", is \"mail\"" },
	{ HANDLER("\"kind\":\"sql\""), "consumer.queues[0].handler.statements: kind \"sql\" needs at least one" },
	{ HANDLER("\"kind\":\"sql\",\"statements\":[\"x\"],\"path\":\"/p.so\""),
	    "consumer.queues[0].handler.path: only for kind \"plugin\"" },
	{ HANDLER("\"kind\":\"sql\",\"statements\":[\"x\"],\"argument\":\"y\""),
	    "consumer.queues[0].handler.argument: only for kind \"plugin\"" },
	{ HANDLER("\"kind\":\"plugin\""), "consumer.queues[0].handler.path: kind \"plugin\" needs its shared object" },
	{ HANDLER("\"kind\":\"plugin\",\"path\":\"/p.so\",\"statements\":[\"x\"]"),
	    "consumer.queues[0].handler.statements: only for kind \"sql\"" },
	{ HANDLER("\"kind\":\"http\""), "consumer.queues[0].handler.url: kind \"http\" needs an address" },
	{ HANDLER("\"kind\":\"http\",\"url\":\"ftp://h/\""),
	    "consumer.queues[0].handler.url: must begin with https:// or http://" },
	{ HANDLER("\"kind\":\"http\",\"url\":\"https://anna:s3cret@h/\""),
	    "consumer.queues[0].handler.url: has an @: user and password do not belong here, but as "
	    "an Authorization line into headers_file; elsewhere @ is %40" },
	{ HANDLER("\"kind\":\"http\",\"url\":\"http://h/a b\""),
	    "consumer.queues[0].handler.url: has a character that must be percent-encoded" },
	{ HANDLER("\"kind\":\"http\",\"url\":\"http://h/\",\"tls\":{\"ca_file\":\"/ca\"}"),
	    "consumer.queues[0].handler.url: is plain text, and tls is of no use to it; write "
	    "https://" },
	{ HANDLER("\"kind\":\"sql\",\"statements\":[\"x\"],\"tls\":{\"verify\":false}"),
	    "consumer.queues[0].handler.tls: only for kind \"http\"" },
	{ HANDLER("\"kind\":\"exec\""), "consumer.queues[0].handler.command: kind \"exec\" needs a program" },
	{ HANDLER("\"kind\":\"exec\",\"command\":[\"\",\"a\"]"),
	    "consumer.queues[0].handler.command: kind \"exec\" needs a program" },
	{ HANDLER("\"kind\":\"sql\",\"statements\":[\"x\"],\"command\":[\"cat\"]"),
	    "consumer.queues[0].handler.command: only for kind \"exec\"" },
	{ HANDLER("\"kind\":\"plugin\",\"path\":\"/p.so\",\"when\":[{\"type\":\"t\",\"statements\":[]}]"),
	    "consumer.queues[0].handler.when: only for kind \"sql\"" },
	{ HANDLER("\"kind\":\"plugin\",\"path\":\"/p.so\",\"missing\":\"reject\""),
	    "consumer.queues[0].handler.missing: only for kind \"sql\"" },
	{ HANDLER("\"kind\":\"sql\",\"when\":[{\"type\":\"t\"}]"),
	    "consumer.queues[0].handler.when[0].statements: is missing; must be a list of 0 to 64 texts or objects" },
	{ QUEUES("{\"queue\":\"a\"," SQL "},{\"queue\":\"a\",\"name\":\"n\"," SQL "}"),
	    "consumer.queues[1].queue: \"a\" is there twice" },
	{ QUEUES("{\"queue\":\"a\"," SQL "},{\"queue\":\"b\",\"name\":\"a\"," SQL "}"),
	    "consumer.queues[1].name: \"a\" is also the name of consumer.queues[0]" },
	{ QUEUES("{\"queue\":\"a\",\"on_retry\":\"requeue\"," SQL "}"),
	    "consumer.queues[0].on_retry: must be \"pass\" or \"hold_key\", is \"requeue\"" },
	{ "{\"consumer\":{\"inbox_retention\":\"14d\",\"queues\":[{\"queue\":\"a\"," SQL "}]}}",
	    "consumer.inbox_retention: 14d is too short: a copy of a message of \"a\" can live for "
	    "20m of retries and 14d of consumer.parking_age" },
	{ BOTH("\"tiers\":[\"1s\"]", "\"tiers\":[\"1s\",\"2s\"]"),
	    "consumer.queues[0].tiers: dlx.queues[0] describes this queue differently: move its keys here, and remove it" },
	{ BOTH("\"work_queue\":\"foreign\"", "\"tiers\":[\"1s\"]"),
	    "consumer.queues[0].work_queue: dlx.queues[0] describes this queue differently: move its keys here, and "
	    "remove it" },
	{ QUEUES("{\"queue\":\"a\",\"retry\":\"native\"," SQL "}"),
	    "consumer.queues[0]: the key \"retry\" is gone: remove it; every retry waits in message_deferred, for the"
	    " delays of tiers" },
	{ "{\"broker\":\"none\",\"consumer\":{\"queues\":[{\"queue\":\"a\",\"work_queue\":\"foreign\"," SQL "}]}}",
	    "consumer.queues[0].work_queue: \"foreign\" needs a broker, but broker is \"none\": remove the key" },
	{ LADDERS("{\"queue\":\"a\"},{\"queue\":\"a\"}"), "dlx.queues[1].queue: \"a\" is there twice" },
	{ LADDERS("{\"queue\":\"a\",\"retry\":\"ladder\"}"),
	    "dlx.queues[0]: the key \"retry\" is gone: remove it; every retry waits in message_deferred, for the delays"
	    " of tiers" },
	{ LADDERS("{\"queue\":\"a\",\"tiers\":[]}"),
	    "dlx.queues[0].tiers: must be a list of 1 to 10 durations, is a list of 0" },
};

Test(settings, a_refusal_names_the_path)
{
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		cr_expect_eq(load(bad[i].json, &s, &err), RELMQ_ECONFIG, "%s", bad[i].json);
		const char *text = strstr(err.text, "relmq.json: ");
		cr_assert_not_null(text, "no file in: %s", err.text);
		cr_expect_str_eq(text + strlen("relmq.json: "), bad[i].text);
		cr_expect_null(s.mysql.host, "something is left to free");
	}
}

Test(settings, a_byte_order_mark_is_no_part_of_a_file_and_utf16_is_named)
{
	static const char json[] = "\ufeff{\"mysql\":{\"password_file\":\"pw\"}}";
	static const char wide[][5] = { "\xff\xfep\0", "\xfe\xff\0p", "p\0w\0", "\0p\0w" };
	relmq__settings s;
	relmq__error err = {};
	(void) scratch_text("pw", "\ufeffsecret\r\n");
	cr_assert_eq(load(json, &s, &err), RELMQ_OK, "%s", err.text);
	cr_expect_str_eq(s.mysql.password, "secret");
	relmq__settings_free(&s);
	cr_assert_eq(relmq__settings_parse(&s, "\ufeff{}", &err), RELMQ_OK, "%s", err.text);
	relmq__settings_free(&s);
	for (size_t i = 0; i < sizeof(wide) / sizeof(wide[0]); i++) {
		(void) scratch_write("pw", wide[i], 4);
		cr_assert_eq(load(json, &s, &err), RELMQ_ECONFIG);
		cr_expect_not_null(strstr(err.text, "/pw: is UTF-16 text"), "%s", err.text);
	}
}
