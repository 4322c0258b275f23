"""replica.py - a primary and its asynchronous replica, which can change places. For MariaDB and MySQL.

All that Database does goes to the server that is the primary at the time."""
import secrets

from rig.servers import ERRORS, Database, Stack, wait_until

CATCH_UP_S = 120


class Pair(Database):
    """Both stacks must have a binary log, each with its own server id."""

    def __init__(self, first: Stack, second: Stack) -> None:
        super().__init__(first)
        self.replica = Database(second)
        self.ports += self.replica.ports
        self.switchovers = 0
        self.password = secrets.token_hex(16)
        self.is_mariadb = "MariaDB" in self.ask("SELECT VERSION()")[0][0]
        for server in (self, self.replica):
            with server.session() as ask:
                ask("SET sql_log_bin = 0")
                ask(f"ALTER USER relmq IDENTIFIED BY '{first.env['RELMQ_MYSQL_PASSWORD']}'")
                ask(f"CREATE USER follower IDENTIFIED BY '{self.password}'")
                ask("GRANT REPLICATION SLAVE ON *.* TO follower")
        self._set_read_only(self.replica, True)
        self._follow()

    @staticmethod
    def _set_read_only(server: Database, on: bool) -> None:
        """The setting outlasts a restart."""
        server.stack.options["read-only"] = int(on)
        server.ask(f"SET GLOBAL read_only = {int(on)}")

    def _follow(self) -> None:
        options = f"*_HOST = '127.0.0.1', *_PORT = {self.port}, *_USER = 'follower', *_PASSWORD = '{self.password}'," \
                  " *_CONNECT_RETRY = 1"
        with self.replica.session() as ask:
            if self.is_mariadb:
                ask("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
                ask(f"CHANGE MASTER TO {options.replace('*', 'MASTER')}, MASTER_USE_GTID = slave_pos")
            else:
                ask(f"CHANGE REPLICATION SOURCE TO {options.replace('*', 'SOURCE')}, SOURCE_AUTO_POSITION = 1,"
                    " SOURCE_RETRY_COUNT = 0, SOURCE_SSL = 1")
            ask("START REPLICA")

    def catch_up(self) -> None:
        """Waits until the replica has applied all that the primary has committed by now."""
        position, wait = (("@@gtid_binlog_pos", "MASTER_GTID_WAIT") if self.is_mariadb
                          else ("@@GLOBAL.gtid_executed", "WAIT_FOR_EXECUTED_GTID_SET"))
        reached = self.ask(f"SELECT {position}")[0][0]

        def has_all() -> bool:
            self.replica.ask("START REPLICA")  # a full disk stops it
            return self.replica.ask(f"SELECT {wait}('{reached}', 2)")[0][0] == 0

        wait_until(has_all, CATCH_UP_S, "the replica has caught up")

    def switch_over(self) -> None:
        """The steps of docs/guides/PRODUCTION.md. No session is closed, so the programs must notice the change."""
        self.catch_up()
        try:
            self._set_read_only(self, True)
            self.catch_up()
        except ERRORS:
            self._set_read_only(self, False)
            raise
        self.replica.ask("STOP REPLICA")
        self.replica.ask("RESET REPLICA ALL")
        self.stack, self.replica.stack = self.replica.stack, self.stack
        self._set_read_only(self, False)
        self._follow()
        self.switchovers += 1

    def start(self) -> None:
        super().start()
        self.replica.start()

    def differing(self) -> list[str]:
        """The tables that are not the same on both servers. Nothing may write meanwhile."""
        self.catch_up()
        tables = self.ask("SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables"
                          " WHERE table_schema LIKE 'relmq%' AND table_type = 'BASE TABLE'")
        sums = "CHECKSUM TABLE " + ", ".join(name for name, in tables)
        return sorted(name for name, _ in set(self.ask(sums)) - set(self.replica.ask(sums)))
