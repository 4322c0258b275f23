"""Runs each ORM of docs/guides/FRAMEWORKS.md, without and with its filter. rails.py has Rails."""
import json
import re

from .application import BUILT, HERE, Application, jdbc_url
from .guide import APPLICATION, block, names_in

PYTHON = [BUILT / "python/venv/bin/python3", "-B"]


class Filtered:
    """The application has no model, so the tool wants to drop each table that it sees. A subclass's `drops` returns
    their names."""
    sees_views = False

    def test_the_filter_hides_relmqs_tables_and_no_others(self):
        self.assertEqual(self.drops(filtered=True), APPLICATION)
        self.assertEqual(self.drops(filtered=False),
                         APPLICATION | self.ours | (self.views if self.sees_views else set()))


class Alembic(Filtered, Application):
    folder = "tests/migrators/python"

    def drops(self, filtered):
        folder = self.folder / ("filtered" if filtered else "plain")
        alembic = [*PYTHON, "-m", "alembic", "--config", folder.with_suffix(".ini")]
        self.tool(*alembic, "init", folder)
        (folder / "env.py").write_text(f"""{block("Filters", "python") * filtered}
from alembic import context
from sqlalchemy import MetaData, create_engine

with create_engine({self.url.replace("mysql:", "mysql+pymysql:")!r}).connect() as connection:
    context.configure(connection, target_metadata=MetaData(), {"include_name=include_name" * filtered})
    context.run_migrations()
""")
        self.tool(*alembic, "revision", "--autogenerate")
        revision, = folder.glob("versions/*.py")
        return set(re.findall(r"op\.drop_table\('(\w+)'", revision.read_text()))


class Doctrine(Filtered, Application):
    def drops(self, filtered):
        self.write("doctrine.yaml", block("Filters", "yaml"))
        script = self.tool("php", HERE / "doctrine.php", *["doctrine.yaml"] * filtered)
        return set(re.findall(r"^DROP TABLE `?(\w+)", script, re.M))


class Drizzle(Filtered, Application):
    sees_views = True

    def drops(self, filtered):
        self.write("schema.ts", "export {};")
        self.write("drizzle.config.ts", f"""export default {{
  dialect: "mysql", schema: "./schema.ts", dbCredentials: {{ url: process.env.DATABASE_URL }},
  {block("Filters", "ts") * filtered}}};""")
        self.sql("".join(f"DELETE FROM {table};" for table in self.ours))  # it would ask about a table with rows
        script = self.tool("node_modules/.bin/drizzle-kit", "push", "--explain")
        return set(re.findall(r"DROP (?:TABLE|VIEW) `(\w+)", script))


class LiquibaseDiff(Filtered, Application):
    sees_views = True

    def drops(self, filtered):
        reference = f"{self.name}_{'filtered' if filtered else 'plain'}"
        self.create_database(reference)
        version, port = self.sql("SELECT VERSION()"), self.env["RELMQ_MYSQL_PORT"]
        user, password = self.env["RELMQ_MYSQL_USER"], self.env["RELMQ_MYSQL_PASSWORD"]
        self.write("liquibase.properties", f"""url={jdbc_url(version, port, self.name)}
username={user}
password={password}
referenceUrl={jdbc_url(version, port, reference)}
referenceUsername={user}
referencePassword={password}
{block("Filters", "properties") * filtered}""")
        self.tool("java", "-XX:TieredStopAtLevel=1", "-Dliquibase.analytics.enabled=false", "-cp",
                  f"{BUILT}/libraries/*", "liquibase.integration.commandline.LiquibaseCommandLine", "diff-changelog",
                  f"--changelog-file={reference}.json")
        sets = json.loads((self.folder / f"{reference}.json").read_text())["databaseChangeLog"]
        changes = [options for each in sets for change in each["changeSet"]["changes"] for options in change.values()]
        return {change.get("tableName") or change["viewName"] for change in changes}


class Unfiltered(Application):
    """For a tool that needs no filter."""

    def expect_only_new(self, tables, *command):
        """The command adds these tables. relmq's stay, and so does a message."""
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', '{}')")
        before = names_in(self.database)
        self.tool(*command)
        self.assertEqual(names_in(self.database), before | tables)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 1)


class Django(Unfiltered):
    folder = "tests/migrators/python"

    def test_migrations_and_flush_leave_relmqs_tables(self):
        self.write("shop/models.py", "from django.db import models\n\nclass Order(models.Model):\n    pass\n")
        self.write("manage.py", """import os, django, pymysql
from django.conf import settings
from django.core.management import call_command

pymysql.install_as_MySQLdb()
database = {key: os.environ[f"RELMQ_MYSQL_{key}"] for key in ("HOST", "PORT", "USER", "PASSWORD")}
database |= {"ENGINE": "django.db.backends.mysql", "NAME": os.environ["DATABASE_URL"].rpartition("/")[2]}
settings.configure(INSTALLED_APPS=["shop"], DATABASES={"default": database})
django.setup()
call_command("makemigrations", "shop")
call_command("migrate")
call_command("flush", "--no-input")
""")
        self.expect_only_new({"shop_order", "django_migrations"}, *PYTHON, "manage.py")


class Sequelize(Unfiltered):
    def test_sync_leaves_relmqs_tables(self):
        self.expect_only_new({"orders"}, "node", "--eval", """
const orm = new (require("sequelize"))(process.env.DATABASE_URL);
orm.define("order", {});
orm.sync({ force: true }).then(() => orm.sync({ alter: true })).then(() => orm.close());""")


class TypeORM(Unfiltered):
    def command(self, options):
        """`synchronize` runs the statements that `migration:generate` would write."""
        return "node", "--eval", """
const { DataSource, EntitySchema } = require("typeorm");
const orders = new EntitySchema({ name: "orders", columns: { id: { type: "int", primary: true } } });
new DataSource({ type: "mysql", url: process.env.DATABASE_URL, entities: [orders], synchronize: true, %s })
  .initialize().then((source) => source.destroy());""" % options

    def test_only_drop_schema_drops_relmqs_tables(self):
        self.expect_only_new({"orders"}, *self.command(""))
        self.tool(*self.command("dropSchema: true"))
        self.assertEqual(names_in(self.database), {"orders"})
