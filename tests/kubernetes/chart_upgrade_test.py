#!/usr/bin/env python3
"""`helm upgrade` stops no member while another one is down.

Helm, the API server and the StatefulSet controller are real. The test reports the state of the pods in place of a kubelet.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import loopback
import machines
import testenv
import yaml
from cluster import Cluster
from ports import free_port
from waiting import wait_until

INSIDE = "--inside"
CHART = testenv.ROOT / "tools/packaging/chart"
VALUES = "--set=image=kvd:1,trustedNetwork=true"


class Readiness(unittest.TestCase):
    """The readiness probe of the chart, with real members."""

    def test_a_restarted_member_holds_the_rollout_while_a_lower_one_is_down(self):
        rendered = machines.run(machines.program("helm"), "template", "store", CHART, VALUES)
        (members,) = (one for one in yaml.safe_load_all(rendered) if one and one["kind"] == "StatefulSet")
        probe = members["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]["httpGet"]["path"]

        def await_ready(server) -> None:
            wait_until(lambda: server.is_healthy() and server.http(probe)[0] == 200, f"{server.name} is ready")

        with Cluster("kvd", 3) as cluster:
            first, second, third = cluster.servers
            third.terminate()
            first.kill()
            third.start().wait_healthy()
            wait_until(lambda: "member n2 must not be stopped while member n1 is down" in str(third.http(probe)), "the rollout pauses")
            await_ready(second)

            first.start()
            await_ready(third)
            first.kill()
            await_ready(second)
            await_ready(third)  # a member that has been ready keeps its clients

            first.start().wait_healthy()
            second.kill()
            third.terminate()
            await_ready(third.start())  # the next pod to be replaced is the one that is down


class Upgrade(unittest.TestCase):
    gates = "MaxUnavailableStatefulSet=false"

    @classmethod
    def setUpClass(cls):
        cls.home = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        store, port = cls.enterClassContext(Cluster("kvd", 1)), free_port()
        key, config = cls.home / "accounts.key", cls.home / "config"
        machines.run("openssl", "genrsa", "-out", key, "2048")
        (cls.home / "tokens").write_text("secret,admin,1,system:masters\n")
        config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{port}", "insecure-skip-tls-verify": True}}],
            "users": [{"name": "test", "user": {"token": "secret"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        cls.launch("kube-apiserver", f"--etcd-servers=http://{store.endpoints}", "--bind-address=127.0.0.1", f"--secure-port={port}",
                   f"--cert-dir={cls.home}", "--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none",
                   "--service-cluster-ip-range=10.96.0.0/24", f"--token-auth-file={cls.home}/tokens", "--service-account-issuer=test",
                   f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
                   "--disable-admission-plugins=ServiceAccount")
        wait_until(lambda: cls.attempt("kubectl", "get", "--raw=/readyz").returncode == 0, "the API server is ready", 150)
        cls.launch("kube-controller-manager", f"--kubeconfig={config}", "--controllers=statefulset", "--leader-elect=false",
                   "--secure-port=0")

    @classmethod
    def launch(cls, program: str, *arguments) -> None:
        process = cls.enterClassContext(subprocess.Popen([machines.program(program), f"--feature-gates={cls.gates}", *arguments],
                                                         stderr=subprocess.DEVNULL))
        cls.addClassCleanup(process.kill)

    @classmethod
    def attempt(cls, program: str, *arguments) -> subprocess.CompletedProcess:
        return subprocess.run([machines.program(program), *arguments], capture_output=True, text=True, check=False,
                              env=testenv.environment(HOME=str(cls.home), KUBECONFIG=str(cls.home / "config")))

    def call(self, program: str, *arguments) -> str:
        done = self.attempt(program, *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def install(self, name: str, *ready: bool, chart: Path = CHART) -> None:
        self.name = name
        self.call("helm", "install", name, chart, VALUES)
        self.await_images(1, 1, 1)
        for number, is_ready in enumerate(ready):
            self.set_ready(number, is_ready)

    def upgrade(self, values: str, *options: str) -> str:
        """Returns when the controller has acted on the change."""
        notes = self.call("helm", "upgrade", self.name, CHART, VALUES, f"--set={values}", *options)
        generations = ("get", "statefulset", self.name, "-o=jsonpath={.metadata.generation} {.status.observedGeneration}")
        wait_until(lambda: len(set(self.call("kubectl", *generations).split())) == 1, "the controller has seen the upgrade", 60)
        return notes

    def assert_refused(self, values: str, number: int) -> None:
        with self.assertRaisesRegex(AssertionError, f"the pod {self.name}-{number} is not ready.*repair=true"):
            self.upgrade(values)

    def set_ready(self, number: int, is_ready: bool = True) -> None:
        status = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]}}
        self.call("kubectl", "patch", "pod", f"{self.name}-{number}", "--subresource=status", "-p", json.dumps(status))

    def await_images(self, *tags: int) -> None:
        images = ("get", "pods", f"--selector=app.kubernetes.io/instance={self.name}", "-o=jsonpath={.items[*].spec.containers[0].image}")
        wait_until(lambda: self.call("kubectl", *images).split() == [f"kvd:{tag}" for tag in tags], f"the pods have the tags {tags}", 60)

    def replace_unready_pod(self, number: int) -> None:
        """Without MaxUnavailableStatefulSet, the controller does that by itself."""

    def check_repair(self, *options: str) -> None:
        self.assert_refused("image=kvd:2", 0)
        self.assertIn(f"delete pod {self.name}-0", self.upgrade("image=kvd:2,repair=true", *options))
        self.await_images(1, 1, 1)
        self.call("kubectl", "delete", "pod", f"{self.name}-0")
        self.await_images(2, 1, 1)
        self.assert_refused("image=kvd:2", 0)
        self.set_ready(0)
        self.upgrade("image=kvd:2,repair=true")  # a forgotten value does not keep the others back
        self.await_images(2, 1, 2)
        self.set_ready(2)
        self.await_images(2, 2, 2)

    def test_a_member_that_is_down_is_repaired_first(self):
        self.install("repair", False, True, True)
        self.check_repair()

    def test_so_is_one_of_the_last_release(self):
        commit = (testenv.ROOT / "tests/compatibility/releases/commits").read_text().split()[-1]
        machines.run(testenv.ROOT / "tests/support/sources_of.sh", commit, self.home / "old")
        self.install("old", False, True, True, chart=self.home / "old/tools/packaging/chart")
        self.check_repair("--server-side=false")  # as the release notes say

        self.install("upgraded", True, True, True, chart=self.home / "old/tools/packaging/chart")
        self.upgrade("image=kvd:0")
        for number, tags in ((2, (1, 1, 0)), (1, (1, 0, 0)), (0, (0, 0, 0))):
            self.await_images(*tags)
            self.set_ready(number, number != 0)
        self.upgrade("image=kvd:2,repair=true")
        self.await_images(0, 0, 0)

    def test_a_bad_upgrade_is_corrected_by_another_one(self):
        self.install("bad", True, True, True)
        self.upgrade("image=kvd:2")
        self.await_images(1, 1, 2)
        self.upgrade("image=kvd:3")
        self.replace_unready_pod(2)
        self.await_images(1, 1, 3)

    def test_an_upgrade_that_replaces_no_pod_is_accepted(self):
        self.install("other", True, False, True)
        self.assert_refused("podAnnotations.a=b", 1)
        self.upgrade("replicas=4,resizeFrom=3")
        self.await_images(1, 1, 1, 1)


class UpgradeWithMaxUnavailable(Upgrade):
    """The default from Kubernetes 1.37 on."""

    gates = "MaxUnavailableStatefulSet=true"

    def replace_unready_pod(self, number: int) -> None:
        self.call("kubectl", "delete", "pod", f"{self.name}-{number}")


if __name__ == "__main__":
    if INSIDE not in sys.argv:
        unshare = testenv.tool("unshare", "util-linux")
        os.execv(unshare, [unshare, "--net", sys.executable, "-B", __file__, INSIDE, *sys.argv[1:]])
    sys.argv.remove(INSIDE)
    loopback.bring_up()
    unittest.main()
