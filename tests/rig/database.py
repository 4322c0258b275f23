"""Runs SQL. A script may have several statements, and each `%s` in it takes one of the values.

sql()     str: a line for each row of each statement, with a blank between the columns and NULL for a null. No white
          space stands at either end, so no rows give "".
rows()    list of tuples: the same rows with Python's types; a binary column gives bytes.
number()  int: the value of a query with one row and one column.

An error is a pymysql.MySQLError. DELIMITER belongs to the command-line client: stack("sql", DATABASE, input=SCRIPT).
"""

from unittest import mock

import pymysql

from .paths import ENV, SOON_S


def literal(text):
    """Any text as a value in SQL."""
    return f"_utf8mb4 X'{text.encode().hex()}'"


class Session(pymysql.connections.Connection):
    """One connection, for transactions, locks and session variables."""

    def __exit__(self, *_):
        if self.open:
            self.close()

    def _results(self, script, values):
        with self.cursor() as cursor:
            cursor.execute(script, values or None)
            results = list(cursor.fetchall())
            while cursor.nextset():
                results += cursor.fetchall()
        return results

    def rows(self, script, *values):
        return self._results(script, values)

    def sql(self, script, *values):
        with mock.patch.multiple(self, decoders={}, use_unicode=False):  # the server's own spelling of each value
            results = self._results(script, values)
        lines = b"\n".join(b" ".join(b"NULL" if cell is None else cell for cell in row) for row in results)
        return lines.decode("utf-8", "backslashreplace").strip()

    def number(self, query, *values):
        return int(self.sql(query, *values))


class Database:
    """A server, an account and a database, given as the arguments of pymysql.connect(). Each call of sql(), rows() or
    number() has a session of its own, so none is left open that a test could count or kill by mistake."""

    def __init__(self, **login):
        self.login = login

    @classmethod
    def of_stack(cls, variables=ENV):
        """The administrator of a private server, in no database."""
        return cls(unix_socket=variables["RELMQ_MYSQL_SOCKET"], user=variables["RELMQ_MYSQL_ADMIN_USER"],
                   password=variables["RELMQ_MYSQL_ADMIN_PASSWORD"])

    def using(self, database, **login):
        """Another database on this server, perhaps with another account."""
        return Database(**self.login | {"database": database} | login)

    def session(self, **options):
        # SET NAMES chooses the server's usual collation, which the command-line client has too.
        usual = {"autocommit": True, "charset": "utf8mb4", "init_command": "SET NAMES utf8mb4",
                 "read_timeout": 4 * SOON_S, "client_flag": pymysql.constants.CLIENT.MULTI_STATEMENTS}
        return Session(**usual | self.login | options)

    def sql(self, script, *values):
        with self.session() as session:
            return session.sql(script, *values)

    def rows(self, script, *values):
        with self.session() as session:
            return session.rows(script, *values)

    def number(self, query, *values):
        return int(self.sql(query, *values))

    def answers(self):
        """Whether the server lets this account in, as after its start."""
        try:
            return self.sql("SELECT 1") == "1"
        except pymysql.MySQLError:
            return False
