#!/usr/bin/env python3
"""Completion in bash, zsh and fish, tested with typed commands and the Tab key in a terminal."""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from terminal import Terminal  # noqa: E402

PROMPT = "ready>"
# fish 4 sets titles and modes of the keyboard even in a dumb terminal.
INVISIBLE = re.compile(rb"\x1b(\][^\x07]*\x07|\[[?>=][0-9;]*[a-z]|[=>])")
# For each shell: the command that starts it without the user's settings, and the one that loads the completion.
SHELLS = {
    "bash": (["bash", "--norc", "--noprofile", "-i"], "source <({0} completion bash)"),
    "zsh": (["zsh", "-f", "-i"], "autoload -U compinit; compinit -u -D; source <({0} completion zsh)"),
    "fish": (
        ["fish", "--no-config", "--init-command", f"function fish_prompt; echo -n '{PROMPT} '; end"],
        "{0} completion fish | source",
    ),
}
PROGRAMS = ("kvctl", "kvd", "kvsnap", "kvwal")
# A command line, and the suggestions for its last word, which is empty after a space. The first line says what they are: words,
# or names of files or directories, with the number of bytes in front of the name.
SUGGESTED = {
    "kvctl compl": ["words", "completion"],
    "kvctl wait ": ["words", "key", "quorum", "leader", "member"],
    "kvctl wait member ": ["words", "n1"],
    "kvctl --user nobody wait member n1 s": ["words", "synced"],
    "kvctl -w ra": ["words", "raw"],
    "kvctl get --write-out=js": ["words", "--write-out=json", "--write-out=jsonl"],
    "kvctl get --prin": ["words", "--print-value-only", "--print0"],
    "kvctl get --hex=t": ["words", "--hex=true"],
    "kvctl --endpoints 127.0.0.1:1 get ": ["words"],
    "kvctl --endpoints 127.0.0.1:1 get app/ --endpoints": ["words", "--endpoints"],
    "kvctl get a": ["words", "app/"],  # not the key with a space in it
    "kvctl get app/": ["words", "app/a", "app/greeting"],
    "kvctl get app/greeting app/g": ["words", "app/greeting"],
    "kvctl get app/greeting app/g more": ["words"],
    "kvctl no such command": ["words"],
    "kvctl lock name -- ": ["files 0"],
    "kvctl --cacert=": ["files 9"],
    "kvctl put key --value-file ": ["files 0"],
    "kvctl put key ": ["words"],
    "kvd --data-d": ["words", "--data-dir"],
    "kvd --data-dir ": ["directories 0"],
    "kvd --enable-p": ["words"],  # accepted only for compatibility with etcd
    "kvsnap restore file --bump": ["words", "--bump-revision"],
    "kvctl help member re": ["words", "remove", "replace"],
    "kvd reco": ["words", "recover"],
    "kvwal dump ": ["directories 0"],
    "kvwal dump / --values ": ["words", "none", "short", "escaped", "hex"],
}


class Shell(Terminal):
    """An interactive shell in a terminal, with its own directory."""

    def __init__(self, command: list, directory: Path, environment: dict):
        super().__init__(command, cwd=directory, env=environment | {"PS1": PROMPT + " ", "TERM": "dumb", "HOME": str(directory)})
        self.wait_for(PROMPT.encode())

    def read(self) -> None:
        super().read()
        self.shown = INVISIBLE.sub(b"", self.shown)

    def enter(self, line: str, expected: str = "") -> None:
        """Types a line, which must print what matches `expected`."""
        self.shown = b""
        self.type(line.encode() + b"\r")
        self.wait_for(rf"{expected}[^\0]*\n[^\n]*{PROMPT}".encode())

    def close(self) -> None:
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.terminal)


class Completion(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster("kvd", 1)
        cls.cluster.start()
        cls.environment = testenv.environment(
            PATH=testenv.shell_path(), KVCTL_ENDPOINTS=cls.cluster.servers[0].endpoint
        )
        cls.directory = Path(tempfile.mkdtemp(prefix="completion-test-"))
        (cls.directory / "from-a-file").write_text("of the file")
        for key in ("app/greeting", "app/a", "a key"):
            subprocess.run(["kvctl", "put", key, "hello"], env=cls.environment, check=True, capture_output=True)

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)
        shutil.rmtree(cls.directory, ignore_errors=True)

    def in_shell(self, name: str):
        command, load = SHELLS[name]
        shell = Shell(command, self.directory, self.environment)
        self.addCleanup(shell.close)
        for program in PROGRAMS:
            shell.enter(load.format(program))
        # Commands, options, and values of options after = and after a space.
        shell.enter("kvctl vers\t", r"\nkvctl version: \d")
        shell.enter("kvctl endp\thea\t--write-out=tab\t", r"\n\+--")
        shell.enter("kvctl get app/greeting --write-o\tfie\t", r'\n"Value" : "hello"')
        # Keys from the cluster: first up to the slash, then the rest.
        shell.enter("kvctl get ap\tgr\t", r"\nhello")
        # Names of files: as an argument, after an option and after =.
        shell.enter("kvctl put blob --value-file from\t", r"\nOK")
        shell.enter("kvctl get blob", r"\nof the file")
        shell.enter("kvsnap inf\tfrom\t", r"kvsnap: from-a-file: ")
        shell.enter("kvwal ver\t--write-out=tab\t/nowhere", r"kvwal: /nowhere")
        shell.enter("kvd con\tche\t--config-file=from\t", r"kvd: from-a-file line 1")

    def test_suggestions(self):
        for typed, suggested in SUGGESTED.items():
            with self.subTest(typed=typed):
                program, *words = typed.split(" ")
                done = subprocess.run([program, "__complete", *words], env=self.environment, capture_output=True, text=True)
                found = [line.split("\t")[0] for line in done.stdout.splitlines()]
                self.assertEqual((found, done.stderr, done.returncode), (suggested, "", 0))

    def test_bash(self):
        self.in_shell("bash")

    def test_zsh(self):
        self.in_shell("zsh")

    def test_fish(self):
        self.in_shell("fish")


if __name__ == "__main__":
    unittest.main(verbosity=1)
