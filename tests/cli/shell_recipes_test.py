#!/usr/bin/env python3
"""Runs the scripts of man/guides/shell-recipes.md on several pretended machines, while the leader of the cluster is killed."""

import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from waiting import wait_until

GUIDE = (testenv.MANUAL / "man/guides/shell-recipes.md").read_text()
RECIPES = dict(re.findall(r"^## ([^\n]+)\n.*?^```sh\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL))
PUSH = re.search(r"^    (kvctl apply .*)", (testenv.ROOT / "man/guides/shell-recipes.md").read_text(), re.MULTILINE)[1]
HOSTS = ("a", "b", "c")
# The programs of the reader. Each notes its calls in NAME.log; some go on only when the file `go` exists.
AWAIT = "until [ -e go ]; do sleep 0.1; done"
PROGRAMS = {
    "write-invoice": 'echo "$1" >>invoices.log',
    "report": "echo ran >>report.log",
    "serve": f'echo "$HOSTNAME" >>"$([ -n "$KV_ELECTION_KEY" ] && echo leaders || echo services).log"; {AWAIT}',
    "reload": "echo ran >>reload.log",
    "process": f'echo "$1" >>jobs.log; {AWAIT}',
    "restart": "echo + >>restart.log",
    "is-healthy": f"{AWAIT}; echo - >>restart.log",
}


class Recipes(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(Cluster("kvd", 3))
        self.environment = testenv.environment(
            PATH=testenv.shell_path(), KVCTL_TIMEOUT=f"{30 * testenv.time_scale()}s",
            KVCTL_ENDPOINTS=",".join(server.endpoint for server in self.cluster.servers))
        testenv.tool("jq", "jq")
        for name, text in PROGRAMS.items():
            (self.directory / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.directory / name).chmod(0o755)

    def start(self, recipe, host):
        script = subprocess.Popen(["bash", "-euo", "pipefail", "-c", RECIPES[recipe]], cwd=self.directory, stdout=subprocess.DEVNULL,
                                  env=self.environment | {"HOSTNAME": host, "JOB": f"@job {host}"}, start_new_session=True)
        self.addCleanup(lambda: script.poll() is None and (os.killpg(script.pid, signal.SIGKILL), script.wait()))
        return script

    def kvctl(self, *words, text=""):
        return subprocess.run([testenv.binary("kvctl"), *words], input=text, stdout=subprocess.PIPE, text=True, check=True,
                              env=self.environment).stdout

    def lines(self, name):
        path = self.directory / name
        return path.read_text().splitlines() if path.exists() else []

    def count(self, prefix):
        return int(self.kvctl("get", prefix, "--prefix", "--count-only"))

    def test_all_recipes_through_a_killed_leader(self):
        self.assertEqual(len(RECIPES), 7)
        self.assertLessEqual(max(len(text.splitlines()) for text in RECIPES.values()), 10)
        self.kvctl("put", "config/old", "1")
        watch = self.start("Configuration on change", "a")
        lasting = ("Leader", "Service registration", "Queue", "Rolling restart")
        scripts = [self.start(recipe, host) for recipe in lasting for host in HOSTS]
        for prefix in ("primary/", "services/web/", "worker/", "restart/machines/"):
            wait_until(lambda prefix=prefix: self.count(prefix) == 3, f"three keys below {prefix}")
        wait_until(lambda: self.lines("reload.log") and self.lines("leaders.log") and len(self.lines("restart.log")) >= 2, "all have begun")

        brief = [self.start(recipe, host) for recipe in ("Counter", "A cron job that runs once") for host in HOSTS]
        self.cluster.leader().kill()
        (self.directory / "app.env").write_text("".join(f"k{number}={number}\n" for number in range(10)))
        subprocess.run(PUSH.split(), cwd=self.directory, env=self.environment, check=True)
        self.assertEqual([script.wait(60 * testenv.time_scale()) for script in brief], [0] * len(brief))
        wait_until(lambda: len(self.lines("reload.log")) == 2, "the service is reloaded")
        self.assertEqual(self.lines("app.conf"), [f"k{number}={number}" for number in range(10)])
        self.assertEqual((len(self.lines("leaders.log")), self.lines("restart.log"), self.count("services/web/")), (1, ["+", "+"], 3))

        (self.directory / "go").touch()
        self.assertEqual([script.wait(60 * testenv.time_scale()) for script in scripts], [0] * len(scripts))
        self.assertEqual(sorted(self.lines("invoices.log")), ["1", "2", "3"])
        self.assertEqual(self.lines("report.log"), ["ran"])
        self.assertEqual(sorted(self.lines("leaders.log")), list(HOSTS))
        self.assertEqual(sorted(self.lines("jobs.log")), [f"@job {host}" for host in HOSTS])
        self.assertEqual(sorted(self.lines("restart.log")), ["+"] * 3 + ["-"] * 3)
        self.assertEqual((self.count("services/"), self.count("jobs/"), len(self.lines("reload.log")), watch.poll()), (0, 0, 2, None))


if __name__ == "__main__":
    unittest.main(verbosity=1)
