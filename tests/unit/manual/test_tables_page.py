"""The manual's page of the tables says what common/schema/tables.sql says."""

import re
import unittest

from common.schema import tables_page

SQL = tables_page.SQL.read_text("utf-8")
PAGE = tables_page.PAGE.read_text("utf-8")
EXAMPLE = """
-- --- Pets ------

-- The cats.
-- Written by: Their
-- owners.
-- Size: One row each.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS cats (
\tid BIGINT UNSIGNED NOT NULL AUTO_INCREMENT,
\t-- A comment, DEFAULT 1.
\tname VARBINARY(9) NULL DEFAULT 'a, b' COMMENT 'NOT NULL for tame ones'
\t\t/*!80023 INVISIBLE */,
\tPRIMARY KEY (id),
\tUNIQUE KEY `name` (name, id),
\tCONSTRAINT short CHECK (id < 9)
) ENGINE=InnoDB;
"""


class TablesPage(unittest.TestCase):
    def test_the_page_is_up_to_date(self):
        self.assertEqual(PAGE, tables_page.updated(PAGE, SQL), "run common/schema/tables_page.py")

    def test_the_page_has_each_table_and_view(self):
        created = re.findall(r"(?m)^CREATE .*?(\w+) (?:\(|AS)$", SQL)
        self.assertIn("message_outbox", created)
        self.assertEqual(re.findall(r"(?m)^### `(\w+)`$", PAGE), created)

    def test_a_table_is_shown_with_its_comment_keys_and_columns(self):
        self.assertEqual("\n".join(tables_page.sections(EXAMPLE)).splitlines(), [
            "## Pets", "", "### `cats`", "", "The cats.", "",
            "- **Written by:** Their owners.",
            "- **Size:** One row each.",
            "- **Deleted:** Never.",
            "- **Keys:** primary `(id)`, unique `name (name, id)`", "",
            "| Column | Type | Default |", "|---|---|---|",
            "| `id` | BIGINT UNSIGNED NOT NULL | AUTO_INCREMENT |",
            "| `name` | VARBINARY(9) INVISIBLE | `'a, b'` |"])

    def test_a_table_must_say_what_deletes_its_rows(self):
        with self.assertRaisesRegex(tables_page.Mistake, "above cats"):
            list(tables_page.sections(EXAMPLE.replace("-- Deleted: Never.\n", "")))
