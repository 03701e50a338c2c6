#!/usr/bin/env python3
"""The check of the READMEs gives the same result before and after a build."""

import tempfile
import unittest
from pathlib import Path
from unittest import mock

import readmes


class NamedFiles(unittest.TestCase):
    def test_only_what_a_build_or_an_installation_creates_may_be_missing(self):
        page = "`build/`, `build/release/bin`, `etc/`, `builder/`"
        with tempfile.TemporaryDirectory() as root, mock.patch.multiple(readmes, ROOT=Path(root), text=lambda _: page):
            self.assertEqual(readmes.check_named_files(["README.md"]), ["README.md: names builder, which is not there"])


if __name__ == "__main__":
    unittest.main()
