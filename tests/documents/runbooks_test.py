#!/usr/bin/env python3
"""A search of the guides for an alert or an error message finds its remedy."""

import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def read(path: str | Path) -> str:
    return (ROOT / path).read_text(encoding="utf-8")


def rows(first_column: str) -> list:
    """The cells in each row of the troubleshooting tables that begin with this column."""
    tables = re.findall(rf"^\| {first_column} \|.*\n.*\n((?:\|.*\n)+)", read("man/guides/troubleshooting.md"), re.MULTILINE)
    return [line.strip("| ").split(" | ") for table in tables for line in table.splitlines()]


def source_text() -> str:
    """The product's C++ without comment lines, and with adjacent string literals joined."""
    paths = [path for folder in ("libraft", "libkv", "tools") for path in (ROOT / folder).rglob("*") if path.suffix in (".cc", ".h")]
    return re.sub(r'"\s*\n\s*"', "", re.sub(r"(?m)^ *//.*", "", "".join(map(read, paths))))


class Runbooks(unittest.TestCase):
    def test_each_alert_links_to_its_own_section(self):
        rules = dict(rule.split("\n", 1) for rule in read("tools/packaging/alerts.yaml").split("- alert: ")[1:])
        self.assertGreater(len(rules), 10)
        self.assertCountEqual(re.findall(r"(?m)^## (Kvd\w+)$", read("man/guides/monitoring.md")), rules)
        for name, rule in rules.items():
            self.assertIn(f'runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#{name.lower()}"', rule)

    def test_quoted_messages_are_in_the_source(self):
        quoted = [part for row in rows("(?:message|event)") for message in re.findall(r"`([^`]+)`", row[0])
                  for part in message.split(" ... ")]
        self.assertGreater(len(quoted), 50)
        source = source_text()
        self.assertEqual([part for part in quoted if part not in source], [], "update man/guides/troubleshooting.md")

    def test_the_exit_codes_are_in_the_pages_to_which_the_guide_leads(self):
        section = read("man/guides/troubleshooting.md").split("\n## Exit codes\n")[1]
        for page in ("kvd.8", "kvctl.1", "kvsnap.1", "kvwal.1"):
            with self.subTest(page=page):
                self.assertIn(f"](../{page})", section)
                self.assertIn(".Sh EXIT STATUS\n", read(f"man/{page}"))

    def test_each_exit_code_is_explained(self):
        defined = set(re.findall(r"(?m)^  kExit\w+ = (\d+),", read("tools/common/cli/outcome.h")))
        self.assertGreater(len(defined), 15)
        explained = set()
        for page in ("kvd.8", "kvctl.1", "kvsnap.1", "kvwal.1"):
            section = read(f"man/{page}").split(".Sh EXIT STATUS\n")[1].split("\n.Sh ")[0]
            codes = set(re.findall(r"(?m)^\.It (\d+)\n[^.]", section))
            self.assertGreater(len(codes), 5, page)
            explained |= codes
        self.assertEqual(explained, defined)


if __name__ == "__main__":
    unittest.main()
