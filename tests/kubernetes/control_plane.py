"""A control plane of the real programs of Kubernetes, which kubeadm sets up with the commands of man/guides/kubernetes.md."""

import json
import re
import time
import unittest
from pathlib import Path

import machines
import stopwatch
import testenv
from guide import Guide
from kube_api import UNAVAILABLE, Api, credentials
from kubelet import Kubelet, Loop
from machines import ChrootMachine
from waiting import wait_until

NAMES = "abcd"
KVD_IMAGE = "registry.example/kvd/etcd:"
KUBERNETES = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubeadm", "kubectl")
# The preflight checks need a container runtime. The guide's version of Kubernetes stands for that of the programs.
KUBEADM = """
case "$1 ${{2:-}}" in
  "init phase" | "join phase") ;;
  "join "*) set -- "$@" --skip-phases=preflight{skipped} ;;
  "init "* | "reset "* | "upgrade apply" | "upgrade node") set -- "$@" --skip-phases=preflight ;;
esac
exec {program} "$@"
"""
GUIDE_VERSION = "v1.34.3"


class Node(ChrootMachine):
    """A machine with the programs of Kubernetes and of kvd. One that is not `whole` runs no other static pod than etcd."""

    def __init__(self, plane: ControlPlane, name: str, whole: bool):
        programs = {name: machines.program(name) for name in KUBERNETES}
        programs |= {name: Path(testenv.binary(name)).resolve() for name in ("kvd", "kvctl", "kvsnap")} | plane.extra_programs
        shared = {testenv.ROOT, programs["kvd"].parents[1], *(path.parent for path in programs.values())}
        super().__init__(name, NAMES.index(name) + 1, shared)
        for program, path in programs.items():
            if program != "kubeadm":
                self.path(f"opt/bin/{program}").symlink_to(path)
        self.install("kubeadm", KUBEADM.format(program=programs["kubeadm"], skipped="" if whole else ",wait-control-plane"))
        self.install("systemctl", "")
        # Clients try one address after the other, which takes the place of a load balancer.
        self.path("etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(f"10.0.0.{number} k8s.example\n" for number in (1, 2, 3)))
        self.path("root/settings").write_text(plane.guide.blocks("The tools on a node")[0])
        self._plane, self._api, self.whole = plane, None, whole
        self.kubelet = Kubelet(self, self._program, self.api, None if whole else "etcd")

    @staticmethod
    def _program(image: str, command: str) -> list:
        """Any other image than kvd's has the real program of that name."""
        if not image.startswith(KVD_IMAGE) or command != "etcd":
            return [command]
        return ["env", "KVD_AS_ETCD=true", "kvd"]

    def api(self) -> Api | None:
        context = self._plane.credentials()
        self._api = self._api or (context and Api(self.address if self.whole else "10.0.0.1", context))
        return self._api

    def type(self, commands: str) -> str:
        """Runs commands of the guide, in a shell that is set up as it says."""
        return self.run(". ./settings\n" + commands.replace(GUIDE_VERSION, self._plane.version))


class Writer:
    """Creates five ConfigMaps a second through all API servers, and remembers those that were acknowledged."""

    PATH = "/api/v1/namespaces/default/configmaps"

    def __init__(self, plane: ControlPlane):
        self._plane, self._number = plane, 0
        self.acknowledged: dict[str, tuple] = {}
        self._last, self._longest_pause = time.monotonic(), 0.0
        self.loop = Loop(self._write, 0.2)

    def _write(self) -> None:
        self._number += 1
        nodes = [node for node in list(self._plane.nodes.values()) if node.whole]
        body = {"metadata": {"name": f"write-{self._number}"}, "data": {"number": str(self._number)}}
        made = nodes[self._number % len(nodes)].api().call("POST", f"{self.PATH}?timeout=2s", body)
        self._longest_pause, self._last = max(self._longest_pause, time.monotonic() - self._last), time.monotonic()
        self.acknowledged[made["metadata"]["name"]] = self.essence(made)

    @staticmethod
    def essence(item: dict) -> tuple:
        return item["metadata"]["uid"], item["metadata"]["resourceVersion"], item["data"]

    def await_progress(self) -> None:
        wanted = len(self.acknowledged) + 5
        wait_until(lambda: len(self.acknowledged) >= wanted, "writes succeed", 120)

    def take_longest_pause(self) -> float:
        pause, self._longest_pause = self._longest_pause, 0.0
        return pause


class ControlPlane:
    """`extra_programs` are installed on all nodes, by name."""

    def __init__(self, test: unittest.TestCase, extra_programs: dict | None = None):
        self.test, self.extra_programs = test, extra_programs or {}
        self.guide = Guide("kubernetes.md")
        self.version = machines.run(machines.program("kubeadm"), "version", "-o", "short").strip()
        self.nodes: dict[str, Node] = {}
        self._credentials = None

    def credentials(self):
        kubeconfig = machines.work() / "a/etc/kubernetes/super-admin.conf"
        if self._credentials is None and kubeconfig.exists():
            self._credentials = credentials(kubeconfig, machines.work() / "admin.pem")
        return self._credentials

    @property
    def first(self) -> Node:
        return self.nodes["a"]

    @property
    def api(self) -> Api:
        return self.first.api()

    def _machine(self, name: str, whole: bool) -> Node:
        node = Node(self, name, whole)
        self.test.addCleanup(node.kubelet.stop)
        return node

    def create(self, change=lambda commands: commands) -> None:
        """Creates the first node. `change` rewrites the commands of the guide."""
        (commands,) = self.guide.blocks("A new cluster")
        self.nodes["a"] = self._machine("a", whole=True)
        self.first.type(change(commands))

    def join(self, name: str, whole: bool = True) -> None:
        (commands,) = self.guide.blocks("Add a node")
        printed = self.first.type(commands)
        node = self._machine(name, whole)
        node.type(printed)
        self.nodes[name] = node

    def create_object(self, path: str, item: dict) -> None:
        eventually(lambda: self.api.find(f"{path}/{item['metadata']['name']}") or self.api.call("POST", path, item), f"a new one of {path}")

    def status(self) -> dict:
        """Returns the status of each node's member, or nothing unless all respond and follow one leader."""
        endpoints = ",".join(f"https://{node.address}:2379" for node in self.nodes.values())
        printed = self.first.type(f"kvctl --endpoints {endpoints} --timeout 1s endpoint status -w json || true")
        found = {entry["Endpoint"]: entry["Status"] for entry in json.loads(printed or "[]") if "Status" in entry}
        status = {name: found.get(f"https://{node.address}:2379", {}) for name, node in self.nodes.items()}
        leaders = {one.get("leader") for one in status.values()}
        return status if len(leaders) == 1 and leaders <= {one["header"]["member_id"] for one in status.values() if one} else {}

    def leader(self) -> Node:
        """Waits until all members respond, and returns the node of their leader."""
        status = eventually(self.status, "all members follow one leader")
        return next(self.nodes[name] for name, one in status.items() if one["header"]["member_id"] == one["leader"])

    def voters(self) -> list:
        members = json.loads(self.first.type("kvctl --timeout 60s member list -w json"))["members"]
        return sorted(member.get("name", "") for member in members if not member.get("isLearner"))


def eventually(function, what, seconds: float = 90):
    """Returns the first result of the function that is true. It is called twice a second, as most calls are requests."""
    problem = ""
    for _ in stopwatch.attempts(seconds * testenv.time_scale(), pause=0.5):
        try:
            if result := function():
                return result
        except UNAVAILABLE as error:
            problem = f" ({error})"
    raise AssertionError(f"not within {seconds:g} s: {what}{problem}")


def matches(patterns: tuple, name: str) -> bool:
    return any(re.fullmatch(pattern, name) for pattern in patterns)
