"""relmq init, and what a new user is told of a mistake."""

import json
import secrets
from urllib.parse import quote

from tests.rig import ENV, quick

from tests.integration.admin.develop.trying.desk import Desk, sql_queue

ODD = " p@ss:/?#[]%&'\"\\$é "


class FirstFile(Desk):
    def setUp(self):
        super().setUp()
        self.file.unlink()
        self.env = {name: value for name, value in self.env.items() if not name.startswith("RELMQ_MYSQL_")}
        self.login = f"{ENV['RELMQ_MYSQL_USER']}:{quote(ENV['RELMQ_MYSQL_PASSWORD'], safe='')}"

    def url(self, login="", port=0, database=""):
        return f"mysql://{login or self.login}@127.0.0.1:{port or ENV['RELMQ_MYSQL_PORT']}/{database or self.name}"

    def files(self):
        return {file.name: file.read_text() for file in self.folder.iterdir()}

    def init(self, *arguments):
        out = self.relmq("init", *arguments)
        self.made = json.loads(self.file.read_text())
        return out


class Init(FirstFile):
    @quick
    def test_an_odd_password_goes_into_its_file_and_nowhere_else(self):
        user = "i" + secrets.token_hex(4)
        literal = ODD.replace("é", "e").replace("\\", "\\\\").replace("'", "''")
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{literal}'; GRANT ALL ON {self.name}.* TO {user}")
        self.addCleanup(self.sql, f"DROP USER {user}")
        password = ODD.replace("é", "e")
        out = self.init(self.url(f"{user}:{quote(password, safe='')}"))
        self.assertNotRegex(out + self.said + self.file.read_text(), "p(@|%40)ss")
        self.assertEqual(self.files()["mysql.password"], password + "\n")
        self.assertEqual((self.folder / "mysql.password").stat().st_mode & 0o777, 0o600)
        self.assertIs(self.made["publisher"]["doorbell"], False)
        self.assertIn("queue hello: ready", self.relmq("setup"))

    def test_a_server_that_is_not_in_utc_gives_the_queue_its_zone(self):
        self.addCleanup(self.sql, "SET GLOBAL time_zone = %s", self.sql("SELECT @@global.time_zone"))
        for zone, key in ("+00:00", None), ("+08:00", "server"):
            self.sql("SET GLOBAL time_zone = %s", zone)
            self.init("--force", self.url())
            self.assertEqual(self.made["consumer"]["queues"][0].get("time_zone"), key)

    @quick
    def test_only_a_service_gets_a_concurrency(self):
        for handler, calls in (("--url", f"http://127.0.0.1:{self.dead_port}/"), 100), (("--sql", "DO 1"), None):
            self.init("--force", "--offline", self.url(), "--queue", "q", *handler)
            self.assertEqual(self.made["consumer"]["queues"][0].get("concurrency"), calls)

    @quick
    def test_the_page_and_a_service_get_secrets_that_a_second_run_keeps(self):
        arguments = ("--force", "--offline", self.url(), "--queue", "q", "--url", f"http://127.0.0.1:{self.dead_port}/")
        out = self.init(*arguments)
        handler, first = self.made["consumer"]["queues"][0]["handler"], self.files()
        self.assertEqual(handler["verdict"], "required")
        for name, form in ((self.made["serve"]["password_file"], r"\A([0-9a-f]{32})\n\Z"),
                           (handler["headers_file"], r"\ARelmq-Token: ([0-9a-f]{64})\n\Z")):
            self.assertRegex(first[name], form)
            self.assertEqual((self.folder / name).stat().st_mode & 0o777, 0o600)
            self.assertNotIn(first[name].split()[-1], out + self.said + self.file.read_text())
        self.init(*arguments)
        self.assertEqual(self.files(), first)

        self.env["RELMQ_TOKEN"] = "the-services-own-token"
        self.init(*arguments)
        self.assertEqual(self.files()["handler.headers"], "Relmq-Token: the-services-own-token\n")
        self.init("--config", "other.json", "--offline", self.url())
        self.assertNotEqual(self.files()["other.page.password"], first["page.password"])

    def indexes(self):
        return set(self.sql("SELECT index_name FROM information_schema.statistics WHERE table_schema = DATABASE()"
                            " AND table_name = 'message_outbox'").splitlines()) - {"PRIMARY"}

    def test_a_new_outbox_has_one_index_and_later_setups_only_add(self):
        self.init(self.url())
        self.assertIn("version 0 -> 7", self.relmq("setup", "--dry-run"))
        self.assertNotIn("index", self.relmq("setup"))
        self.assertEqual(self.indexes(), {"ready"})
        self.assertNotIn("index", self.relmq("setup"))
        self.config = self.made
        self.configure(publisher={"keep_sent": True})
        self.assertIn("index msg_id: added, because sent rows are kept", self.relmq("setup"))
        self.configure(publisher={"keep_sent": False})
        self.relmq("setup")
        self.assertEqual(self.indexes(), {"ready", "msg_id"})

    def test_an_outbox_that_exists_keeps_its_version_and_indexes(self):
        self.init(self.url())
        self.relmq("migrate", "--indexes", "all")
        self.sql("DELETE FROM relmq_schema WHERE version = 7")
        self.assertIn("already at 6", self.relmq("setup"))
        self.assertEqual(self.indexes(), {"ready", "msg_id", "due"})

    @quick
    def test_a_mistake_writes_nothing_and_shows_no_secret(self):
        good, dead = self.url(), self.dead_port
        for arguments, status in [
                ([], 2), ([good, good], 2), ([good, "amqp://u:s3cret@h", "s3cret"], 2), (["u:s3cret@h/d"], 2),
                (["postgres://u:s3cret@h/d"], 2), (["amqp://u:s3cret@h/d"], 2), (["mysql://u:s3cret@h"], 2),
                *((["--offline", f"mysql://u:{odd}@h/d"], 2)
                  for odd in ["s3cret/s3cret", "s3cret#s3cret", "s3cret?s3cret", "s3cret%zz", "s3cret%00",
                              "s3cret%0A"]),
                (["--offline", "mysql://u:s3cret/d"], 2), (["--offline", "mysql://u:s3cret@h:99999/d"], 2),
                ([self.url("nobody:s3cret")], 1), ([self.url("u:s3cret", dead)], 1), ([self.url(database="none")], 1),
                ([good, f"amqp://u:s3cret@127.0.0.1:{dead}/v"], 1), ([good, "--queue", "q"], 2),
                ([good, "--sql", "DO 0"], 2), ([good, "--queue", "q", "--sql", "DO :paylod.x"], 2),
                ([good, "--queue", "q", "--url", "ftp://u:s3cret@h/"], 2), ([good, "--management-url", "http://h"], 2),
                ([good, "--config", "none/relmq.json"], 1), ([good, "--config", "."], 1)]:
            with self.subTest(arguments):
                self.assertEqual(self.relmq("init", *arguments, status=status), "")
                self.assertRegex(self.said, r"\Arelmq: init.*\n\Z")
                self.assertNotIn("s3cret", self.said)
                self.assertEqual(self.files(), {})

    @quick
    def test_only_force_replaces_a_file(self):
        self.init("--offline", "mysql://u:one@h/d")
        first = self.files()
        self.relmq("init", "--offline", "mysql://u:two@h/d", status=1)
        self.assertIn("--force", self.said)
        self.assertEqual(self.files(), first)
        self.file.unlink()
        self.relmq("init", "--offline", "mysql://u:two@h/d", status=1)
        self.assertIn("mysql.password exists", self.said)
        self.init("--offline", "--force", f"mysql://u:{quote(ODD, safe='')}@h/d")
        self.relmq("init", "--offline", "--config", "shop.json", "mysql://u:three@h/d")
        self.assertEqual([self.files()[name + "mysql.password"] for name in ("", "shop.")], [ODD + "\n", "three\n"])


class InitWithBroker(FirstFile):
    servers = ("mysql", "rabbitmq")

    def test_two_urls_lead_to_the_effect(self):
        password = self.env.pop("RELMQ_RABBITMQ_PASSWORD")
        amqp = f"amqp://{ENV['RELMQ_AMQP_USER']}:%s@127.0.0.1:{ENV['RELMQ_AMQP_PORT']}/{self.name}"
        self.relmq("init", self.url(), amqp % "s3cret", status=1)
        self.assertNotIn("s3cret", self.said)
        self.init(self.url(), amqp % quote(password, safe=""),
                  "--management-url", f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}")
        self.config = self.made
        self.configure(serve={"port": 0})
        self.assertIn("queue hello: verified", self.relmq("setup"))
        self.start("relmq", "run")
        self.assertIn("hello: done", self.relmq("send", "--wait", "hello", '{"name": "Anna"}'))


class Mistakes(Desk):
    def test_a_path_that_no_message_has_had_gets_one_warning(self):
        self.sql("CREATE TABLE t (a INT, b INT, c INT, d INT, e INT)")
        queue = sql_queue("orders", "INSERT INTO t VALUES (:payload.orderId::integer, :payload.coupon,"
                                    " :payload.line1, :payload.line2, :payload.gift)")
        queue["handler"]["missing"] = "null"
        self.set_up(queue)
        run = self.start("relmq", "run")
        self.relmq("send", "--wait", "orders", '{"order_id": 1, "line1": 1, "gift": null}')
        self.assertIn("queue orders: no message has had :payload.orderId::integer, so it is NULL;"
                      " did you mean :payload.order_id?", run.log())
        self.assertEqual(run.log().count("no message has had"), 1, run.log())
        self.relmq("send", "--wait", "orders", '{"line2": 1}')
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES " + ",".join(["('orders', '{}')"] * 250))
        self.until_sql("SELECT COUNT(*) FROM t", "252")
        self.assertIn("no message has had :payload.coupon, so it was NULL 100 times", run.log())
        self.assertEqual(run.log().count("no message has had"), 2, run.log())

    def test_setup_names_a_statement_that_the_server_refuses(self):
        self.set_up(sql_queue("orders", "INSERT INTO ordrs VALUES (:payload.n)"))
        self.assertRegex(self.said, "warning: queue orders: statement 1: error 1146")
