#!/usr/bin/env python3
"""Tries every argument, option and variable that the tools list in their help with an empty value.

None may change keys that the command does not name, reach another cluster, or stand for the current or the root directory.
The test has its own network, where it listens on the default port, and cannot write to the settings and data of the machine.
"""

import os
import re
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster

INSIDE = "--inside"
USAGE = 64
ADDRESS_OPTIONS = ("--context", "--endpoints", "--discovery-srv")
ENDLESS = {"watch", "make-mirror", "elect", "serve"}
# Valid arguments by their names in the usage. All others are "mine", which is a key, a prefix, a user and a role.
ARGUMENTS = {"RANGE_END": "minf", "N": "1", "TTL": "600", "ID": "1", "REVISION": "1", "DEST": "{mirror}", "FILE": "../new/file",
             "NEW-FILE": "../new/file", "SNAPSHOT": "../saved", "SNAPSHOT1": "../saved", "SNAPSHOT2": "../saved", "DAMAGED": "../saved",
             "DATA_DIR": "{data}", "DIR": "../backups", "BACKUPS": "../backups"}
# What commands need besides their arguments to do their work, and to end.
NEEDS = {
    "kvctl restore-keys": "--rev=2", "kvctl diff": "--rev=2", "kvctl make-mirror": "--prefix=mine", "kvctl watch": "--once --rev=2",
    "kvctl lock": "-- true", "kvctl elect": "-- true", "kvctl lease run": "-- true", "kvctl top": "--count=1 --interval=100ms",
    "kvctl register": "-- true", "kvctl consume": "--prefix -- true", "kvctl rollout run": "-- true",
    "kvctl wait key": "--timeout=100ms", "kvctl wait member": "--timeout=100ms", "kvctl bench": "--duration=50ms --warm-up=0s --rate=100",
    "kvctl check perf": "--duration=50ms", "kvctl cert create": "--initial-cluster=a=https://127.0.0.1:1 --output-dir=../new/certs",
    "kvsnap restore": "--data-dir=../new/data", "kvsnap backup": "--to=../backups", "kvsnap prune": "--keep-days=1",
    "kvwal archive": "--to=../new/log",
}


def help_of(command):
    program, *words = command.split()
    return subprocess.check_output([testenv.binary(program), *words, "--help"], text=True, env=testenv.environment())


def commands_of(program):
    return [f"{program} {name}" for name in re.findall(r"(?m)^  ([a-z][a-z-]*(?: [a-z-]+)?)  ", help_of(program))]


def options_in(text):
    """Returns the options, and for each whether it takes a value."""
    return {name: bool(value) for name, value in re.findall(r"(?m)^  (?:-\w, )?(--[\w-]+)( \S)?", text)}


def lines_of(command):
    """Yields a valid command line, and then those with one empty value."""
    text = help_of(command)
    usage = re.search(f"(?m)^  {command}(.*)", text)[1].replace("[OPTIONS]", "").split("--")[0].rstrip("[ ").split()
    names = [re.search(r"[\w-]+", word)[0] for word in usage]
    known = ARGUMENTS | ({"DIR": "{data}"} if command.startswith("kvwal") else {})
    valid = [name if name.islower() else known.get(name, "mine") for name in names]
    needs, _, rest = NEEDS.get(command, "").partition("-- ")
    head, tail = [*command.split(), *needs.split()], ["--", rest] if rest else []
    options = options_in(text)
    yield [*head, *valid, *tail]
    for option in options:
        yield [*head, *valid, f"{option}=", *tail]
    switches = [[name] for name, takes_value in options.items() if not takes_value and name not in ("--all", "--follow")]
    for index in range(len(valid)):
        arguments = [*valid[:index], "", *valid[index + 1:]]
        yield [*head, *arguments, *tail]
        if names[-1] == "RANGE_END":  # which excludes --prefix
            arguments.pop()
        if "" in arguments:
            yield from ([*head, *arguments, *switch, *tail] for switch in switches)


class EmptyValues(unittest.TestCase):
    def setUp(self):
        self.server, self.mirror = (self.enterContext(Cluster("kvd", 1, ("--bcrypt-cost=4",))).servers[0] for _ in range(2))
        self.others = [self.enterContext(socket.create_server(("127.0.0.1", port))) for port in (2379, 2479)]
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("current", "new", ".config/kvd"):
            (self.home / name).mkdir(parents=True)
        self.contexts = self.home / ".config/kvd/kvctl.conf"
        self.contexts.write_text("context = other\n[other]\nendpoints = 127.0.0.1:2479\n")
        for line in ("put bystander old", "put bystander new", "put zone new", "put mine 1", "role add mine", "snapshot save ../saved"):
            self.succeed(f"kvctl {line}")
        self.succeed("kvsnap backup {data} --to ../backups --timeout=60s")
        self.before = self.bystanders()

    def start(self, words, **variables):
        words = [word.format(mirror=self.mirror.endpoint, data=self.server.data_dir) for word in words]
        usual = {"HOME": str(self.home), "XDG_CONFIG_HOME": None, "KVCTL_ENDPOINTS": self.server.endpoint, "KVCTL_TIMEOUT": "60s",
                 "EDITOR": "true", "VISUAL": "true"}
        return subprocess.Popen([testenv.binary(words[0]), *words[1:]], cwd=self.home / "current",
                                env=testenv.environment(**usual | variables),
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)

    def succeed(self, line):
        process = self.start(line.split())
        output = process.communicate()[0]
        self.assertEqual(process.returncode, 0, (line, output))
        return output

    def bystanders(self):
        lines = [self.succeed(f"kvctl export -q --metadata --endpoints {one.endpoint}").splitlines() for one in (self.server, self.mirror)]
        return [[line for line in part if re.match(b'{"key":"(bystander|zone)"', line)] for part in lines]

    def attempt(self, words, **variables):
        """Returns the exit code, or None for a command that goes on, as a watch does."""
        process = self.start(words, **variables)
        may_go_on = not ENDLESS.isdisjoint(words)
        try:
            output, code = process.communicate(timeout=(0.3 if may_go_on else 60) * testenv.time_scale())[0], process.returncode
        except subprocess.TimeoutExpired:
            process.kill()
            output, code = process.communicate()[0], None
        what = (words, variables, code, output[-300:])
        self.assertTrue(may_go_on if code is None else code >= 0 and code not in (70, 99), what)
        self.assertEqual(select.select(self.others, [], [], 0)[0], [], what)
        self.assertEqual(os.listdir(self.home / "current"), [], what)
        self.assertNotIn(b" /member", output, what)
        shutil.rmtree(self.home / "new")
        (self.home / "new").mkdir()
        return code

    def test_the_arguments_and_options_of_each_command(self):
        commands = [command for program in ("kvctl", "kvsnap", "kvwal") for command in commands_of(program)]
        self.assertLessEqual(set(NEEDS), set(commands))
        for command in commands:
            valid, *lines = lines_of(command)
            if command in NEEDS:
                self.assertNotEqual(self.attempt(valid), USAGE, valid)
            for words in lines:
                self.attempt(words)
            if command.startswith("kvctl"):
                for option in ADDRESS_OPTIONS:
                    self.attempt(["kvctl", f"{option}=", *valid[1:]], KVCTL_ENDPOINTS=None)
                self.assertEqual(self.bystanders(), self.before, command)
                self.succeed("kvctl put mine 1")

    def test_the_common_options_and_their_variables(self):
        delete = ["kvctl", "del", "mine", "--prefix"]
        options = options_in(help_of("kvctl"))
        self.assertLessEqual(set(ADDRESS_OPTIONS), set(options))
        for option in (*options, "--config"):
            chooses = option in (*ADDRESS_OPTIONS, "--config")
            prefixes = ("KVCTL_",) if option == "--config" else ("KVCTL_", "ETCDCTL_")
            self.attempt([*delete, f"{option}="])
            for name in (prefix + option[2:].upper().replace("-", "_") for prefix in prefixes):
                variables = ({"KVCTL_ENDPOINTS": None} if chooses else {}) | {name: ""}
                self.assertEqual(self.attempt(delete, **variables), USAGE if chooses else 0, name)
                self.attempt(["kvsnap", "info", f"http://{self.server.endpoint}"], **variables)
        self.assertEqual(self.bystanders(), self.before)

    def test_there_is_no_fallback_to_the_default_port_on_a_machine_with_contexts(self):
        self.contexts.write_text("[other]\nendpoints = 127.0.0.1:2479\n")
        for name in ("KVCTL_ENDPOINTS", "ETCDCTL_ENDPOINTS", "KVCTL_CONTEXT", "KVCTL_CONFIG"):
            self.assertEqual(self.attempt(["kvctl", "del", "mine"], **{"KVCTL_ENDPOINTS": None} | {name: ""}), USAGE)
        for endpoints in (",", " ", "http://", "127.0.0.1:"):
            self.assertEqual(self.attempt(["kvctl", "del", "mine"], KVCTL_ENDPOINTS=endpoints), USAGE, endpoints)

    def test_the_contexts_are_named_if_the_default_port_does_not_answer(self):
        self.contexts.write_text("[other]\nendpoints = 127.0.0.1:2479\n")
        self.others[0].close()
        process = self.start(["kvctl", "put", "k", "v", "--dial-timeout=200ms"], KVCTL_ENDPOINTS=None)
        self.assertRegex(process.communicate()[0], b"127.0.0.1:2379.*--context; the saved contexts are: other")

    def test_all_keys_can_be_restored_on_purpose(self):
        self.assertEqual(self.attempt(["kvctl", "restore-keys", "", "--rev=2", "--all"]), 0)
        self.assertNotEqual(self.bystanders(), self.before)


if __name__ == "__main__":
    if INSIDE not in sys.argv:
        unshare = testenv.tool("unshare", "util-linux")
        os.execv(unshare, [unshare, "--mount", "--net", sys.executable, "-B", __file__, INSIDE, *sys.argv[1:]])
    sys.argv.remove(INSIDE)
    subprocess.run([testenv.tool("ip", "iproute2"), "link", "set", "lo", "up"], check=True)
    for hidden in filter(os.path.isdir, ("/etc/kvd", "/etc/default", "/var/lib/kvd", "/var/backups", "/run/systemd", "/run/dbus")):
        subprocess.run(["mount", "-t", "tmpfs", "-o", "ro", "hidden", hidden], check=True)
    unittest.main()
