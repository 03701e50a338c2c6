#!/usr/bin/env python3
"""kvd-recovery(7) says what man/guides/recovery.md says, and has the sections that the programs name."""

import re
import sys
import unittest
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[2] / folder) for folder in ("tests/support", "tools/devkit"))

import recovery_page
import testenv


class RecoveryPage(unittest.TestCase):
    def setUp(self):
        testenv.tool("lowdown", "lowdown")
        testenv.tool("mandoc", "mandoc")
        self.page, self.guide = (path.read_text(encoding="utf-8") for path in (recovery_page.PAGE, recovery_page.GUIDE))

    def test_the_page_is_up_to_date(self):
        self.assertTrue(recovery_page.is_current(self.page, self.guide), f"run {recovery_page.COMMAND}")

    def test_one_changed_character_makes_it_outdated(self):
        for old, new in (("--dry-run", "-dry-run"), ("4711", "4710"), ("existing`.", "existing`")):
            with self.subTest(old=old):
                self.assertFalse(recovery_page.is_current(self.page, self.guide.replace(old, new)))

    def test_messages_and_alerts_name_sections_that_exist(self):
        sources = [path for folder in ("libkv", "tools") for pattern in ("*.cc", "*.yaml")
                   for path in (testenv.ROOT / folder).rglob(pattern)]
        text = re.sub(r'"\s*\n\s*"', "", "".join(path.read_text(encoding="utf-8") for path in sources))
        named = set(re.findall(r"\b([A-Z]{2}[A-Z ]+) in kvd-recovery\(7\)", text))
        self.assertGreater(len(named), 4, "this test has shown nothing")
        self.assertEqual(named - set(re.findall(r'(?m)^\.SH "?([A-Z ]+)', self.page)), set())


if __name__ == "__main__":
    unittest.main()
