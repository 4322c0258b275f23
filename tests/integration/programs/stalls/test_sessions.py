"""A consumer whose account may have fewer sessions than it wants."""

from tests.rig import BUILD, ENV, SOURCE

from .shop import PLUGIN, Shop


class FewSessions(Shop):
    def setUp(self):
        super().setUp()
        self.relay()

    def limited_consumer(self, sessions):
        self.user = self.account(f"WITH MAX_USER_CONNECTIONS {sessions}")
        down = f"127.0.0.1:{self.dead_port}"  # a refusal is no reason to leave the server
        self.config["mysql"].pop("host")
        self.configure(mysql={"hosts": ["127.0.0.1", down]})
        consumer = self.consumer()
        self.configure(mysql={"user": ENV["RELMQ_MYSQL_USER"]})
        return consumer

    def limit(self, sessions):
        self.sql(f"ALTER USER {self.user} WITH MAX_USER_CONNECTIONS {sessions}")

    def test_two_of_four_workers(self):
        consumer = self.limited_consumer(2)
        self.write(3000, keys=50)
        self.all_arrive()
        self.until_logged(consumer, "of 4 workers have one")
        self.assertIn("max_user_connections", consumer.log())
        self.until_sql("SELECT JSON_EXTRACT(report, '$.sessions.lacking') FROM relmq_consumer", "3")
        self.assertEqual(consumer.log().count("too few sessions"), 1)
        self.limit(0)
        self.until(lambda: len(self.sessions(self.user)) == 6)  # with the reporter and the key scheduler
        self.stop_all()

    def test_workers_that_lose_their_sessions_keep_their_keys(self):
        self.handle(PLUGIN, batch_max=5)
        self.configure(consumer={"prefetch": 100})
        self.limited_consumer(9)
        self.write(200, body="sleep:10")
        self.until(lambda: self.number("SELECT COUNT(*) FROM effects"))
        self.limit(1)
        self.cut_sessions(self.user)
        self.all_arrive()
        self.stop_all()

    def test_one_session_for_workers_and_held_keys(self):
        self.configure(consumer={"workers": 2})
        self.limited_consumer(1)
        self.write(2, body="until:2")
        self.write(30)
        self.all_arrive()
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_deferred") == 0)
        self.stop_all()

    def test_one_session_for_workers_and_the_router(self):
        self.handle(PLUGIN, partitions=2)
        self.limited_consumer(1)
        self.write(30, keys=10)
        self.all_arrive()
        self.assertEqual(self.number("SELECT partitions FROM relmq_layout"), 2)
        self.stop_all()

    def test_steps_get_their_second_session(self):
        self.sql((SOURCE / "examples/steps/schema.sql").read_text())
        self.sql("REPLACE INTO stock (article, pieces) VALUES ('tea', 40)")
        self.handle({"kind": "plugin", "path": str(BUILD / "tests/integration/libtest_order_steps.so")})
        self.limited_consumer(2)
        self.write(40, body="tea")
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_inbox WHERE state = 1") == 40)
        self.assertEqual(self.sql("SELECT pieces FROM stock WHERE article = 'tea'; SELECT COUNT(*) FROM coupons"),
                         "0\n40")
        self.stop_all()
