"""The base class of the tests with an ORM."""
import os
from pathlib import Path

from examples.stage import INSTALLED, PATIENCE_S
from tests.rig import Case

from .guide import APPLICATION, cluster_tables, names_in

HERE = Path(__file__).parent
BUILT = INSTALLED / "tests/migrators"


def jdbc_url(version, port, database):
    """MariaDB's driver verifies the server's certificate by default, and it knows no authority for a private server."""
    if "MariaDB" in version:
        return f"jdbc:mariadb://127.0.0.1:{port}/{database}?sslMode=disable"
    return f"jdbc:mysql://127.0.0.1:{port}/{database}"


class Application(Case):
    """A database with relmq's tables and an application's.

    self.ours    the names of relmq's tables, with those of a cluster and one of a later release
    self.views   the names of relmq's views
    self.url     of the database
    """
    folder = "tests/migrators"  # what tests/support/side_by_side.py installs; in a test it is the working folder
    servers = ("mysql",)

    @classmethod
    def setUpClass(cls):
        lines = (Path(os.environ["RELMQ_STACK_DIR"]) / "env").read_text().splitlines()
        os.environ.update(line.partition("=")[::2] for line in lines)

    def prepare(self):
        self.call("relmq", "migrate")
        self.create(*cluster_tables(), "relmq_later")
        self.ours, self.views = names_in(self.database, "BASE%"), names_in(self.database, "VIEW")
        self.create(*APPLICATION)
        self.url = "mysql://{RELMQ_MYSQL_USER}:{RELMQ_MYSQL_PASSWORD}@127.0.0.1:{RELMQ_MYSQL_PORT}/".format(**self.env)
        self.url += self.name
        self.env["DATABASE_URL"] = self.url
        (self.folder / "node_modules").symlink_to(BUILT / "node_modules")

    def create(self, *tables):
        for table in tables:
            self.sql(f"CREATE TABLE {table} (id INT NOT NULL PRIMARY KEY)")

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def tool(self, *command, **options):
        """Like call(), with time for a dozen tools that start at once."""
        return self.call(*command, timeout=3 * PATIENCE_S, **options)
