#!/usr/bin/env python3
"""The generated parts of the man pages are up to date, and the pages agree with the programs."""

import difflib
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools/devkit"))

import man_pages  # noqa: E402
import testenv  # noqa: E402

# Sections that the pages of all programs have, in this order.
SECTIONS = ["NAME", "SYNOPSIS", "DESCRIPTION", "EXIT STATUS", "EXAMPLES", "SEE ALSO"]


def page_of(tool: str) -> Path:
    return testenv.ROOT / man_pages.PAGES[tool]


def run(tool: str, *words: str) -> subprocess.CompletedProcess:
    return subprocess.run([testenv.binary(tool), *words], capture_output=True, text=True, env=testenv.environment(), check=False)


class Pages(unittest.TestCase):
    def test_they_are_well_formed(self):
        mandoc = testenv.tool("mandoc", "mandoc")
        for tool in man_pages.PAGES:
            with self.subTest(tool=tool):
                done = subprocess.run([mandoc, "-Tlint", "-Wwarning", str(page_of(tool))], capture_output=True, text=True, check=False)
                self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_they_are_up_to_date(self):
        for tool in man_pages.PAGES:
            with self.subTest(tool=tool):
                wanted = man_pages.updated_page(Path(testenv.binary(tool)))
                changes = "\n".join(difflib.unified_diff(page_of(tool).read_text().splitlines(), wanted.splitlines(), lineterm=""))
                if changes:
                    self.fail(f"{man_pages.PAGES[tool]} is outdated; run tools/dev man\n{changes}")

    def test_the_generator_misses_no_command_or_option(self):
        """The completion reads the same tables as the help, but does not depend on its layout."""
        def offered(tool, *words):
            return [line.partition("\t")[::2] for line in run(tool, "__complete", *words).stdout.splitlines()[1:]]

        def commands(tool, *words):
            return [command for word, summary in offered(tool, *words, "")
                    for command in ([(*words, word)] if summary else commands(tool, *words, word))]

        for tool in man_pages.PAGES:
            text = page_of(tool).read_text()
            found = [command for command in commands(tool) if command[0] not in ("completion", "help", "version")]
            self.assertGreater(len(found), 3, "this test has shown nothing")
            for command in found:
                with self.subTest(tool=tool, command=command):
                    self.assertTrue(re.search(rf"(?m)^\.It Cm {' '.join(command)}( |$)", text))
                    options = [name for name, _ in offered(tool, *command, "--")]
                    self.assertTrue(options, "this test has shown nothing")
                    self.assertEqual([name for name in options if not re.search(rf"(?m)Fl {name[1:]}( |$)", text)], [])

    def test_kvd_treats_options_of_etcd_as_the_page_says(self):
        for kind, code, text in (("ignored", 0, "has no effect"), ("rejected", 78, "must not be set")):
            options = [f"--{name.replace('*', 'x')}=true" for name in man_pages.etcd_options(kind)]
            self.assertGreater(len(options), 4, "this test has shown nothing")
            done = run("kvd", "config", "check", *options)
            self.assertEqual(done.returncode, code, done.stderr)
            for option in options:
                self.assertRegex(done.stderr, rf"(?m){option.removesuffix('=true')} .*{text}")

    def test_the_events_of_the_page_exist(self):
        text = page_of("kvd").read_text()
        folders = [testenv.ROOT / folder for folder in ("libkv", "libraft", "tools/kvd")]
        code = "".join(path.read_text() for folder in folders for path in folder.rglob("*.cc"))
        listed = text.partition(".Sh LOGGING\n")[2].partition("\n.Sh ")[0]
        events = re.findall(r"[a-z-]+", " ".join(re.findall(r"^\.It Li (.*)$", listed, re.MULTILINE)))
        events += re.findall(r"event=([a-z-]+)", text)
        self.assertGreater(len(events), 15, "this test has shown nothing")
        self.assertEqual([event for event in events if not re.search(rf'event={event}\b|"{event}"', code)], [], "no code logs these")

    def test_sections(self):
        for tool in man_pages.PAGES:
            with self.subTest(tool=tool):
                sections = re.findall(r"^\.Sh (.*)$", page_of(tool).read_text(), re.MULTILINE)
                self.assertEqual([s for s in sections if s in SECTIONS], SECTIONS)


if __name__ == "__main__":
    unittest.main(verbosity=1)
