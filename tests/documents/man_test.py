#!/usr/bin/env python3
"""The man pages and --help agree: every long option of one is in the other."""

import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402

PAGES = {"kvd": "kvd.8", "kvctl": "kvctl.1", "kvwal": "kvwal.1", "kvsnap": "kvsnap.1"}
# An option in the help: at the beginning of a line, after its short form if it has one.
LISTED = re.compile(r"^\s+(?:-\w, )?--([a-z0-9][a-z0-9*-]*)", re.MULTILINE)
TAG = re.compile(r"^\.It .*$", re.MULTILINE)
DEFINED = re.compile(r"Fl -([a-z0-9][a-z0-9*-]*)")
# Sections that the pages of all programs have, in this order.
SECTIONS = ["NAME", "SYNOPSIS", "DESCRIPTION", "EXIT STATUS", "EXAMPLES", "SEE ALSO"]


def page_of(tool: str) -> Path:
    return testenv.ROOT / "man" / PAGES[tool]


def defined_in(tool: str) -> set:
    """The long options that the lists of a page describe."""
    return {name for tag in TAG.findall(page_of(tool).read_text()) for name in DEFINED.findall(tag)}


def options_of_etcd() -> list:
    """The options in kvd.8 that have no effect, and those that are not supported."""
    lists = r"^\.Ss (?:Options without effect|Unsupported options)\n((?:(?!\.S[sh] ).*\n)*)"
    sections = re.findall(lists, page_of("kvd").read_text(), re.MULTILINE)
    return [{name for tag in TAG.findall(section) for name in DEFINED.findall(tag)} for section in sections]


def output(*command: str) -> str:
    done = subprocess.run(
        command, capture_output=True, text=True, check=True, timeout=60 * testenv.time_scale(),
        env=testenv.environment(),
    )
    return done.stdout


def verbs(tool: str) -> list:
    """The commands that the help of a tool lists, in one section or several."""
    sections = re.findall(r"^(.+):\n((?:  .*\n)+)", output(testenv.binary(tool), "--help"), re.MULTILINE)
    lines = [line for title, text in sections if title not in ("Usage", "Examples") for line in text.splitlines()]
    return [re.split(r"\s{2,}", line.strip())[0] for line in lines if not line.strip().startswith("-")]


def help_texts(tool: str) -> list:
    program = testenv.binary(tool)
    commands = ["move"] if tool == "kvd" else verbs(tool)
    return [output(program, "--help")] + [output(program, *verb.split(), "--help") for verb in commands]


class Pages(unittest.TestCase):
    def test_they_are_there_and_well_formed(self):
        mandoc = testenv.tool("mandoc", "mandoc")
        for tool in PAGES:
            with self.subTest(tool=tool):
                done = subprocess.run([mandoc, "-Tlint", "-Wwarning", str(page_of(tool))], capture_output=True, text=True)
                self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_every_option_of_the_help_is_in_the_page(self):
        for tool in PAGES:
            defined = defined_in(tool)
            for text in help_texts(tool):
                with self.subTest(tool=tool, help=text.splitlines()[0]):
                    self.assertEqual(set(LISTED.findall(text)) - defined, set(), f"man/{PAGES[tool]} lacks these")

    def test_every_option_of_the_page_is_in_the_help(self):
        for tool in PAGES:
            with self.subTest(tool=tool):
                listed = {name for text in help_texts(tool) for name in LISTED.findall(text)}
                self.assertGreater(len(listed), 2, "the help lists no options: this test has shown nothing")
                of_etcd_alone = set().union(*options_of_etcd()) if tool == "kvd" else set()
                self.assertEqual(defined_in(tool) - of_etcd_alone - listed, set(), "the help lacks these")

    def test_kvd_treats_options_of_etcd_as_the_page_says(self):
        """Only kvd.8 lists these options, not the help."""
        without_effect, unsupported = options_of_etcd()
        self.assertGreater(min(len(without_effect), len(unsupported)), 4, "this test has shown nothing")
        for names, code, text in ((without_effect, 0, "has no effect"), (unsupported, 78, "must not be set")):
            options = [f"--{name.replace('*', 'x')}=true" for name in sorted(names)]
            done = subprocess.run([testenv.binary("kvd"), "config", "check", *options], capture_output=True, text=True,
                                  env=testenv.environment(), check=False)
            self.assertEqual(done.returncode, code, done.stderr)
            for option in options:
                self.assertRegex(done.stderr, rf"(?m){option.removesuffix('=true')} .*{text}")
        table = (testenv.ROOT / "tools/kvd/options.cc").read_text().split("kObsoleteOptions")[0]
        accepted = set(re.findall(r'^    \w+\("([a-z0-9-]+)", k', table, re.MULTILINE))
        self.assertEqual(accepted - defined_in("kvd"), set(), "man/kvd.8 lacks these")

    def test_the_page_has_the_defaults_of_the_help(self):
        text = page_of("kvd").read_text()
        found = re.findall(r"^  --(\S+) .* \[([\w.:/-]+)\]$", output(testenv.binary("kvd"), "--help"), re.MULTILINE)
        self.assertGreater(len(found), 30, "this test has shown nothing")
        for name, default in found:
            with self.subTest(option=name):
                item = re.search(rf"^\.It Fl -{name}(?= |$).*\n((?:(?!\.It |\.El).*\n)*)", text, re.MULTILINE)[1]
                self.assertRegex(item, rf"Default[^.]*:\n\.(?:Cm|Ar|Pa) {re.escape(default)}\b")

    def test_the_metrics_and_events_of_the_page_exist(self):
        text = page_of("kvd").read_text()
        folders = [testenv.ROOT / folder for folder in ("libkv", "libraft", "tools/kvd")]
        code = "".join(path.read_text() for folder in folders for path in folder.rglob("*.cc"))
        metrics = set(re.findall(r'"(kvd_\w+)"', (testenv.ROOT / "libkv/api/metrics.cc").read_text()))
        self.assertGreater(len(metrics), 5, "this test has shown nothing")
        self.assertEqual(set(re.findall(r"^\.It Li (kvd_\w+)$", text, re.MULTILINE)), metrics)
        listed = re.search(r"^\.Sh LOGGING\n(.*?)^\.Sh ", text, re.MULTILINE | re.DOTALL)[1]
        events = re.findall(r"[a-z-]+", " ".join(re.findall(r"^\.It Li (.*)$", listed, re.MULTILINE)))
        events += re.findall(r"event=([a-z-]+)", text)
        self.assertGreater(len(events), 15, "this test has shown nothing")
        for event in events:
            self.assertRegex(code, rf'event={event}\b|"{event}"', "no code logs this event")

    def test_every_verb_is_in_the_page(self):
        for tool in ("kvctl", "kvwal", "kvsnap"):
            rendered = output(testenv.tool("mandoc", "mandoc"), "-Tascii", str(page_of(tool)))
            plain = re.sub(".\b", "", rendered)
            found = verbs(tool)
            self.assertGreater(len(found), 2)
            for verb in found:
                with self.subTest(tool=tool, verb=verb):
                    self.assertRegex(plain, rf"(?m)^\s*{re.escape(verb)}\b")

    def test_sections(self):
        for tool in PAGES:
            with self.subTest(tool=tool):
                sections = re.findall(r"^\.Sh (.*)$", page_of(tool).read_text(), re.MULTILINE)
                self.assertEqual([s for s in sections if s in SECTIONS], SECTIONS)


if __name__ == "__main__":
    unittest.main(verbosity=1)
