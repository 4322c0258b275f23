"""Gives the output of `relmq setup --print sql` to each tool, as examples/recipes/README.md says: for an empty
database, and for the schema of each release. Runs each ORM as docs/guides/FRAMEWORKS.md says, which must leave relmq's
tables alone. With RELMQ_STACK_ROOT=$(tests/compat/newest-servers.sh) the server is MySQL."""
import json
import os
import sys
import tempfile
import unittest
from pathlib import Path

from examples.stage import BUILD, ROOT, STACK, output_of
from tests.support import manual
from tests.support.side_by_side import main

from . import orms
from .application import BUILT, jdbc_url
from .rails import Rails

RELEASES = {"first": "d681088", "second": "b3bc83a"}
TABLESPACE = " /*!50100 TABLESPACE `innodb_system` */"  # on the tests' MySQL, any ALTER TABLE adds this to a definition
SERIES = {"common/schema/": "relmq_schema", "common/schema/additions/": "relmq_schema_addition"}


def block(language):
    return manual.blocks("examples/recipes/README.md", "Flyway, Liquibase and knex", language)[0]


def sql(script, *database):
    return output_of(STACK, "sql", os.environ["RELMQ_STACK_DIR"], "-BNr", *database, text=script)


def released(commit):
    """The statements that `relmq migrate` of this commit runs."""
    script = ""
    for folder, table in SERIES.items():
        for file in output_of("git", "-C", ROOT, "ls-tree", "--name-only", commit, folder).split():
            if file.endswith(".sql") and "one_index" not in file:  # only --to 7 applies that one
                script += output_of("git", "-C", ROOT, "show", f"{commit}:{file}")
                script += f"INSERT INTO {table} (version) VALUES ({int(Path(file).name[:4])});\n"
    return script


def contents(database):
    """What a migration has made. A view's definer and character set are those of the session that made it."""
    mine = f"table_schema = '{database}' AND table_name RLIKE '^(message|outbox|relmq)_'"
    tables = sql(f"SELECT table_name FROM information_schema.tables WHERE {mine} AND table_type <> 'VIEW' ORDER BY 1")
    return sql("".join(f"SHOW CREATE TABLE {table};" for table in tables.split())
               + "SELECT table_name, view_definition, security_type FROM information_schema.views"
               f" WHERE {mine} ORDER BY 1;"
               "SELECT version FROM relmq_schema; SELECT version FROM relmq_schema_addition;"
               "SELECT shard, owner, epoch FROM outbox_lease;", database).replace(database, "").replace(TABLESPACE, "")


class Tool:
    """A subclass's `apply` brings relmq.sql from each folder into the database of the folder's name."""
    folder = "tests/migrators"
    maxDiff = None

    def setUp(self):
        lines = (Path(os.environ["RELMQ_STACK_DIR"]) / "env").read_text().splitlines()
        self.env = os.environ | dict(line.partition("=")[::2] for line in lines)
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="relmq-migrators-")))

    def database(self, name, script=""):
        folder = self.scratch / f"relmq_{type(self).__name__.lower()}_{name}"
        sql(f"DROP DATABASE IF EXISTS {folder.name}; CREATE DATABASE {folder.name}; USE {folder.name};\n"
            f"SET NAMES utf8mb4;\n{script}")
        self.addCleanup(sql, f"DROP DATABASE {folder.name}")
        folder.mkdir()
        mysql = {"port": int(self.env["RELMQ_MYSQL_PORT"]), "user": self.env["RELMQ_MYSQL_USER"]}
        folder.with_suffix(".json").write_text(json.dumps({"mysql": mysql | {"database": folder.name}}))
        return folder

    def relmq(self, folder, *arguments):
        return output_of(BUILD / "relmq", "--config", folder.with_suffix(".json"), *arguments, env=self.env)

    def java(self, folders):
        version, port = sql("SELECT VERSION()"), self.env["RELMQ_MYSQL_PORT"]
        targets = [word for folder in folders for word in (jdbc_url(version, port, folder.name), folder)]
        output_of("java", "-XX:TieredStopAtLevel=1", "-Dliquibase.analytics.enabled=false", "-cp",
                  f"{BUILT}:{BUILT}/libraries/*", "Migrate", type(self).__name__.lower(), *targets, env=self.env)

    def test_migrate_has_nothing_left_to_do(self):
        new, upgraded = self.database("new"), self.database("upgraded", released(RELEASES["first"]))
        self.relmq(new, "migrate")
        self.relmq(upgraded, "migrate")  # keeps the outbox's indexes

        empty = self.database("empty")
        folders = [empty] + [self.database(name, released(commit)) for name, commit in RELEASES.items()]
        for folder in folders:
            script = self.relmq(folder, "setup", "--print", "sql", *["--from-nothing"] * (folder == empty))
            self.assertEqual("CREATE TABLE IF NOT EXISTS message_outbox" in script, folder == empty)
            (folder / "relmq.sql").write_text(script)
        self.apply(folders)
        for folder in folders:
            model, version = (new, 7) if folder == empty else (upgraded, 6)
            self.assertEqual(contents(folder.name), contents(model.name), folder.name)
            self.assertEqual(self.relmq(folder, "migrate"), f"schema: already at {version}\n")
            message_id = sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('q', 'x');"
                             "SELECT msg_id FROM message_outbox_text", folder.name)
            self.assertRegex(message_id, "^[0-9a-f]{8}-[0-9a-f]{4}-7")


class Flyway(Tool, unittest.TestCase):
    def apply(self, folders):
        for folder in folders:
            (folder / "relmq.sql").rename(folder / block("sh").split()[-1])
        self.java(folders)


class Liquibase(Tool, unittest.TestCase):
    def apply(self, folders):
        for folder in folders:
            (folder / "changelog.yaml").write_text(block("yaml"))
        self.java(folders)


class Knex(Tool, unittest.TestCase):
    def apply(self, folders):
        for folder in folders:
            (folder / "20270101000000_relmq.js").write_text(block("js"))
            url = "mysql://{RELMQ_MYSQL_USER}:{RELMQ_MYSQL_PASSWORD}@127.0.0.1:{RELMQ_MYSQL_PORT}/".format(**self.env)
            knexfile = {"client": "mysql2", "connection": url + folder.name, "migrations": {"directory": str(folder)}}
            (self.scratch / "knexfile.js").write_text(f"module.exports = {json.dumps(knexfile)};")
            output_of(BUILT / "node_modules/.bin/knex", "migrate:latest", "--knexfile", self.scratch / "knexfile.js",
                      env=self.env | {"NODE_PATH": str(BUILT / "node_modules")})


if __name__ == "__main__":
    sys.exit(main("migrators", __doc__, Flyway, Liquibase, Knex, orms.Alembic, orms.Django, orms.Doctrine, orms.Drizzle,
                  orms.LiquibaseDiff, Rails, orms.Sequelize, orms.TypeORM))
