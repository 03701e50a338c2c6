#!/usr/bin/env python3
"""`tools/dev qualify` reports each check truthfully, and resumes after an interruption. The checks themselves are imitated."""

import os
import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DEV = f"""#!/usr/bin/env bash
set -euo pipefail
ROOT=$PWD
usage_error() {{ echo "$*" >&2 && exit 64; }}
keep_sudo() {{ :; }}
source "{ROOT}/tools/devkit/qualify.sh"
case $* in
  qualify*) qualify "${{@:2}}" ;;
  "suites --list") echo one two ;;
  "${{FAILS:-}}") echo "the cause" && exit 1 ;;
  "${{IS_INTERRUPTED:-}}") kill -INT 0 ;;
  *) echo "$*" >>build/ran ;;
esac
"""
CHECKS = ["asan", "tsan", "release", "twin", "manual", "compare", "life", "rollout", "kubernetes", "machine", "soak", "mutants",
          "fuzz-urls", "suite-one", "suite-two"]


class Qualify(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        files = {"tools/dev": DEV, "tests/fuzz/README.md": "| target | what |\n| `urls` | URLs |\n", ".gitignore": "build\n"}
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        (self.root / "tools/dev").chmod(0o755)
        subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm first",
                       shell=True, cwd=self.root, check=True)

    def qualify(self, *words, **variables):
        """Returns the exit code, the line of each check without its time, and the commands that have passed."""
        ran = self.root / "build/ran"
        ran.unlink(missing_ok=True)
        done = subprocess.run(["tools/dev", "qualify", *words], cwd=self.root, env=os.environ | variables, text=True, check=False,
                              capture_output=True, start_new_session=True,
                              preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        lines = dict(re.sub(r" +\d+ s", "", line).split(maxsplit=1) for line in done.stdout.splitlines())
        return done.returncode, lines, ran.read_text().splitlines() if ran.exists() else []

    def test_it_resumes_with_the_check_that_was_interrupted(self):
        code, lines, _ = self.qualify(IS_INTERRUPTED="sim --mutants")
        self.assertEqual((code, list(lines)), (130, CHECKS[:CHECKS.index("mutants")]))
        self.assertEqual(self.qualify(), (0, dict.fromkeys(CHECKS, "ok"), ["sim --mutants", "fuzz urls 60", "suites one", "suites two"]))

    def test_a_failure_stops_no_other_check_and_is_remembered(self):
        code, lines, ran = self.qualify(FAILS="test life")
        self.assertEqual((code, lines["life"], len(ran)), (1, "FAILED  build/qualify/life.1.log", len(CHECKS) - 1))
        code, lines, ran = self.qualify()
        self.assertEqual((code, lines["life"], ran), (0, "ok  after 1 failed run", ["test life"]))
        self.assertEqual((self.root / "build/qualify/life.1.log").read_text(), "the cause\n")

    def test_a_pass_counts_only_for_the_same_sources(self):
        self.qualify()
        for text in ("new", "changed"):
            (self.root / "file").write_text(text)
            code, lines, ran = self.qualify("--list")
            self.assertEqual((code, ran), (1, []))
            self.assertRegex(lines["suite-one"], r"^ok  for other sources \([\w+]+\)$")
            self.assertEqual(self.qualify("suite")[::2], (0, ["suites one", "suites two"]))

    def test_checks_are_chosen_by_name(self):
        self.assertEqual(self.qualify("--list", "life"), (1, {"life": "not run"}, []))
        self.assertEqual(self.qualify("life", "suite-two")[2], ["test life", "suites two"])
        self.assertEqual(self.qualify("life")[2], [])
        self.assertEqual(self.qualify("--restart", "life")[2], ["test life"])
        for words in (("life", "lif"), ("--lst",), ("--list", "--restart"), ("--restart", "--list")):
            self.assertEqual(self.qualify(*words), (64, {}, []))


if __name__ == "__main__":
    unittest.main()
