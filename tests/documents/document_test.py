#!/usr/bin/env python3
"""Runs the commands of a document as a reader would, and fails if one of them does not do what the document says.

usage: debian.sh python3 -B document_test.py README.md|man/PAGE

The commands are those in the indented blocks of README.md and its guides, in the console blocks of some guides, and in the EXAMPLES
of a man page. A command fails if its exit code is not 0, unless the comment after it says otherwise, or if it does not print what
a console block shows. The tables below contain what the document alone does not tell.
"""

import os
import pty
import re
import select
import signal
import subprocess
import sys
import termios
import textwrap
import time
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import transcript
from container import Container
from service_test import ServiceMachine
from testenv import MANUAL
from testenv import ROOT as SOURCE

SECONDS = int(os.environ.get("KVD_COMMAND_SECONDS", "600"))  # for a command: the slowest one needs 40 s on an idle machine
PASSWORD = "right"

# Comments in the document that promise a result: the exit code, and what the terminal then shows.
PROMISES = {
    "OK": (0, r"^OK$"),
    "greeting, then hello": (0, r"^greeting\nhello$"),
    "conflict: exits with code 2 and prints the current version": (2, r"version 2"),
    "PUT, cfg/x, v4": (0, r"^PUT\ncfg/x\nv4$"),
    "ready, yes": (0, r"^ready\nyes$"),
    "exits with code 1: cfg/x has changed since": (1, r"^~ x$"),
}
# Guides that continue on the machines of the README, in this order, and whether their console blocks are run too.
GUIDES = {
    f"man/guides/{name}.md": name not in ("backups", "tls")
    for name in ("building", "getting-started", "membership", "running", "working-with-keys", "backups", "tls")
}
# Commands that are not run, and the reason.
NOT_RUN = {"tools/dev test": "takes minutes", "tools/dev test full": "runs this test"}
# With the manual of a release, the machines have this build from the beginning. Today's manual shows that it builds and installs.
IS_OF_RELEASE = MANUAL != SOURCE
INSTALLATION = ("tools/dev ", "sudo apt install ./build/")


@dataclass
class Step:
    """How to run a command, if this is not in the document. Additional commands are written as `MACHINE$ COMMAND`."""

    at: str = "home"  # the machines on which it is typed
    exits: int | None = 0  # None: it runs until something else is typed there
    before: tuple = ()
    after: tuple = ()


# `tools/dev run` loads this machine's list of packages, which is not always plain text.
UNUSUAL_PACKAGE = (
    r"home$ printf 'Package: odd\nStatus: deinstall ok config-files\nArchitecture: all\nVersion: 1\nMaintainer: nobody\n"
    r"Description: C:\\dir, \"quotes\", \001, \377 and a return\r\n\n' | sudo tee -a /var/lib/dpkg/status >/dev/null"
)
# A watch does not report changes that were made before it was created.
WATCHED = "e$ until curl -s http://127.0.0.1:2379/metrics | grep -q '^etcd_debugging_mvcc_watcher_total 1'; do :; done"
# A member that was stopped, and backups of it.
STOPPED_MEMBER = (
    "f$ kvd --data-dir /var/lib/kvd &",
    "f$ kvctl put cfg/x v1; kvctl snapshot save monday.snap",
    "f$ time=$(date --utc +%FT%T.%3NZ); sleep 0.1",
    "f$ kvctl put cfg/x v2; kvctl snapshot save tuesday.snap; cp tuesday.snap backup.snap",
    "f$ kill %1; wait",
)
INSTALL = "apt install ./build/packages/{kvd,kvctl,kv-tools,libkvd-*0.8}_*.deb"
SERVER = (
    "kvd --data-dir /var/lib/kvd --listen-client-urls http://{0}:2379 --advertise-client-urls http://{0}:2379"
    " --listen-peer-urls http://{0}:2380 --initial-advertise-peer-urls http://{0}:2380 --initial-cluster-state new &"
)

BEFORE = {
    "man/guides/running.md": ("home$ unset KVCTL_ENDPOINTS",),  # from the cluster back to the single server
    "man/kvctl.1": (
        "home$ kvd --data-dir /tmp/kvd &",
        "home$ kvctl put bin/blob --value-file /bin/true; kvctl put app/name kvd; kvctl put cfg/x v0",
    ),
    "man/kvsnap.1": (*STOPPED_MEMBER, "f$ kvwal archive /var/lib/kvd --to /backup/log"),
    "man/kvwal.1": STOPPED_MEMBER,
    "man/kvd-wal.5": STOPPED_MEMBER,
    "man/kvd-snapshot.5": STOPPED_MEMBER,
}
# By the beginning of the command. The first one that matches is used.
STEPS = {
    "README.md": {
        # Everything has already been compiled outside of the machines. A changed source is compiled again, which needs all
        # packages.
        "tools/dev run": Step(before=("home$ touch tools/kvsnap/main.cc", UNUSUAL_PACKAGE)),
        "sudo apt install": Step(after=tuple(f"{name}$ {INSTALL}" for name in "abcdef")),
        "kvctl watch cfg/ --prefix --once": Step(after=(WATCHED,)),
        "kvd config check": Step("a b c"),
        "systemctl": Step("a b c"),
        "kvsnap restore": Step("f", before=("f$ export PATH=$PATH:$PWD/build/release/bin",)),
    },
    "man/kvd.8": {
        "kvd --data-dir": Step("f"),
        "kvd --name a": Step("a b c"),
        "kvd join": Step("d", before=(
            "home$ kvctl --endpoints 10.0.0.1:2379 member add d --peer-urls=http://10.0.0.4:2380",
        )),
        "kvd recover": Step("a", before=("a$ true", "b$ true", "c$ true", "d$ true")),
    },
    "man/kvctl.1": {
        "kvctl lock": Step(before=("home$ cp /bin/true deploy.sh",)),
        "kvctl watch": Step("f", exits=None, before=(
            "f$ printf '[Service]\\nType=oneshot\\nRemainAfterExit=yes\\nExecStart=true\\nExecReload=touch %s/reloaded\\n' $PWD"
            " >/run/systemd/system/app.service; systemctl start app",
        ), after=(WATCHED, "home$ kvctl put cfg/x v3; until [ -e reloaded ]; do sleep 0.1; done")),
        "kvctl export": Step(before=(
            "home$ printf '%s\\n' '10.0.0.1 old' '10.0.0.2 new' | sudo tee -a /etc/hosts",
            "a$ " + SERVER.format("10.0.0.1"),
            "b$ " + SERVER.format("10.0.0.2"),
            "home$ kvctl --endpoints 10.0.0.1:2379 put moved yes",
        ), after=("home$ kvctl --endpoints new:2379 get moved",)),
    },
    "man/kvsnap.1": {
        "kvsnap diff monday.snap": Step("f", exits=1),
        "kvsnap diff backup.snap": Step("f", before=("f$ kvd --data-dir /var/lib/kvd &", "f$ kvctl get cfg/x"),
                                        after=("f$ kill %1; wait",)),
        "kvsnap salvage": Step("f", before=("f$ cp backup.snap damaged.snap; truncate --size=-3 damaged.snap",)),
        "kvsnap": Step("f"),
    },
    "man/kvwal.1": {"kvwal": Step("f")},
    "man/kvd-wal.5": {"kvwal": Step("f")},
    "man/kvd-snapshot.5": {"kvsnap": Step("f")},
}  # fmt: skip


class LoginShell:
    """The terminal of one user on one of debian.sh's machines."""

    def __init__(self, machine: Container, user: str):
        self.name = machine.name
        self.seen = ""  # the output since the last command was typed
        self.busy = False
        self._terminal, terminal = pty.openpty()
        settings = termios.tcgetattr(terminal)
        settings[1] &= ~termios.OPOST
        settings[3] &= ~termios.ECHO
        termios.tcsetattr(terminal, termios.TCSANOW, settings)
        # The shell reads commands from a pipe, because it must mark where the output of each command ends.
        commands, self._keyboard = os.pipe()
        shell = f"""cd {SOURCE}; set -m; trap : TERM
            while IFS= read -r -d '' -u {commands} typed; do eval "$typed" {commands}<&-; printf '\\0%d\\0' $?; done"""
        enter = [*machine.enter(), "setsid", "--ctty"]
        log_in = ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups", "bash", "-c", shell]
        environment = {
            "HOME": "/root" if user == "root" else f"/home/{user}",
            "PATH": "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin",
            "LANG": "C.UTF-8",
            "TERM": "xterm",
            "EDITOR": "sed -i s/$/!/",
        }
        self._shell = subprocess.Popen(enter + log_in, stdin=terminal, stdout=terminal, stderr=terminal, pass_fds=[commands],
                                       env=environment)
        os.close(terminal)
        os.close(commands)

    def log_out(self) -> None:
        os.close(self._keyboard)
        self._shell.wait(SECONDS)
        os.close(self._terminal)

    def type(self, command: str) -> None:
        """Types a command. If another one is still running in the foreground, it is ended first."""
        if self.busy:
            os.killpg(os.tcgetpgrp(self._terminal), signal.SIGTERM)
            self.exit_code()
        print(f"{self.name}$ {command}", flush=True)
        self.seen = ""
        self.busy = True
        os.write(self._keyboard, command.encode() + b"\0")

    def exit_code(self) -> int:
        """Waits until the command has ended, and returns its exit code."""
        end = self.wait_for(r"\0(\d+)\0")
        self.busy = False
        self.seen = self.seen.replace(end[0], "")
        return int(end[1])

    def wait_for(self, pattern: str) -> re.Match:
        """Waits until the terminal shows the pattern. Enters the password when the terminal asks for it."""
        until = time.monotonic() + SECONDS
        while not (found := re.search(pattern, self.seen, re.MULTILINE)):
            if not select.select([self._terminal], [], [], max(0.0, until - time.monotonic()))[0]:
                raise TimeoutError(f"not seen within {SECONDS} s: {pattern!r}")
            new = os.read(self._terminal, 1 << 16).decode(errors="replace")
            print(re.sub("\0(\\d+\0)?", "", new), end="", flush=True)
            self.seen = re.sub(r"(\r[^\r\n]*)*\r\x1b\[K", "", self.seen + new)  # erased progress bars are not shown
            if re.search(r"[Pp]assword[^\n]*: $", new):
                os.write(self._terminal, PASSWORD.encode() + b"\n")
        return found


class Reader:
    """Follows one document, on the machines that it mentions."""

    def __init__(self, document: str):
        self.steps = STEPS[document]
        self.machines = {name: LoginShell(Container(name), "reader" if name == "home" else "root") for name in ("home", *"abcdef")}
        self.errors = []
        # Entries of the tables that have not occurred in the document yet.
        self.expected = {*self.steps, *(PROMISES if document == "README.md" else ())}
        if IS_OF_RELEASE:
            self.expected = set()
            for name in self.machines:
                ServiceMachine(name, (SOURCE / "tools/packaging/kvd.conf").read_text())
        if document != "README.md":  # the programs are installed together with their man pages
            for name in self.machines:
                self.do(name, "export PATH=$PWD/build/release/bin:$PATH")

    def follow_block(self, block: str) -> None:
        if block.startswith("name = a\n"):
            for name in "abc":
                Container(name).configure(own(block, name))
        elif block.startswith("$ "):
            for line, output in transcript.steps(block):
                self.follow(line, output)
        else:
            for line in block.replace("\\\n", "").splitlines():
                self.follow(line)

    def follow(self, line: str, output: str = "") -> None:
        """Runs the command in a line of the document, and records errors. A command that hangs ends the test.

        `output` is a pattern for what the command must print. The comment `on d` names the machine.
        """
        command, _, comment = line.partition(" # ")
        command, comment = command.strip(), comment.strip()
        if command in NOT_RUN or IS_OF_RELEASE and command.startswith(INSTALLATION):
            return
        known = next((start for start in self.steps if command.startswith(start)), None)
        self.expected -= {known, comment}
        step = self.steps.get(known, Step())
        if re.fullmatch("on [a-f]", comment):
            step = Step(comment[-1])
        exits, shows = PROMISES.get(comment, (step.exits, ""))
        try:
            self.do_all(step.before)
            self.do(step.at, command, exits)
            for name in step.at.split():
                assert re.search(output, re.sub(r"\x1b\[[\d;]*m", "", self.machines[name].seen)), f"the output does not match {output}"
            self.do_all(step.after)
            for name in step.at.split():
                self.machines[name].wait_for(shows)
        except AssertionError as error:
            print(f"*** {error}", flush=True)
            self.errors.append(f"{command}\n    {error}")

    def do_all(self, lines: tuple) -> None:
        for line in lines:
            self.do(*line.split("$ ", 1))

    def do(self, names: str, command: str, exits: int | None = 0) -> None:
        """Types a command on one machine, or on several at the same time, each with its own name and addresses."""
        machines = [self.machines[name] for name in names.split()]
        command = re.sub(r"\S+\.\.\.(?= |$)", self.printed, command)
        for machine in machines:
            machine.type(own(command, machine.name) if len(machines) > 1 else command)
        is_server = re.match(r"kvd (join|--)", command)
        for machine in machines:
            if exits is not None and (not is_server or command.endswith("&")):
                assert (code := machine.exit_code()) == exits, f"exit code {code}, not {exits}"
            if is_server:
                machine.wait_for("event=serving")

    def printed(self, word: re.Match) -> str:
        """Returns the word that the document abbreviates with `...`, from the output of the last command."""
        found = re.findall(re.escape(word[0][:-3]) + r"\S+", self.machines["home"].seen)
        assert found, f"nothing was printed that {word[0]} could stand for"
        return found[-1]


def own(text: str, name: str) -> str:
    """Replaces the name and the addresses of machine a by those of another machine."""
    address = f"10.0.0.{'abcdef'.index(name) + 1}"
    text = re.sub(r"((?:^|--)name(?: = | |=))a\b", rf"\g<1>{name}", text, flags=re.MULTILINE)
    return re.sub(r"(urls(?: = | |=)http://)10\.0\.0\.1\b", rf"\g<1>{address}", text)


def blocks(document: str) -> list:
    """Returns the blocks of commands in a Markdown page, or in a man page's examples as a terminal with 80 columns shows them."""

    def indent_or_drop(fenced: re.Match) -> str:
        return textwrap.indent(fenced[2], "    ") if fenced[1] == "console" and GUIDES.get(document) else ""

    text, indent = re.sub(r"(?ms)^```(\w*)\n(.*?)^```$", indent_or_drop, (MANUAL / document).read_text()), 4
    if not document.endswith(".md"):
        page = subprocess.run(["mandoc", "-Tutf8", MANUAL / document], capture_output=True, text=True, check=True).stdout
        text, indent = re.search(r"^EXAMPLES\n(.*?)^\S", re.sub(".\b", "", page), re.MULTILINE | re.DOTALL)[1], 11
    found = re.findall(rf"(?:^ {{{indent}}}.*\n)+", text, re.MULTILINE)
    return [re.sub(rf"^ {{{indent}}}", "", block, flags=re.MULTILINE) for block in found]


def main(document: str) -> int:
    reader = Reader(document)
    for page in [document, *GUIDES] if document == "README.md" else [document]:
        reader.do_all(BEFORE.get(page, ()))
        for block in blocks(page):
            reader.follow_block(block)
    errors = reader.errors + [f"{text}\n    is in the tables, but not in the document" for text in reader.expected]
    print(f"\n{document}: {len(errors)} errors", *errors, sep="\n")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
