"""A stand-in for the kubelet, which needs no container runtime.

It runs the command of each static pod as a process of its machine, restarts it when it ends or its manifest changes, and publishes
its mirror pod. It registers the node and renews its lease. Other pods are only reported as running.
"""

import hashlib
import subprocess
import threading
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass

import yaml
from kube_api import UNAVAILABLE, Api
from machines import ChrootMachine

MIRRORS = "/api/v1/namespaces/kube-system/pods"
HASH = "kubernetes.io/config.hash"
RESTART_SECONDS, LEASE_SECONDS = 1, 10
RUNNING = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


class Loop:
    """Calls a function again and again on a thread of its own. It goes on while the API server is not available."""

    def __init__(self, function: Callable, seconds: float):
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, args=(function, seconds), daemon=True)
        self._thread.start()

    def _run(self, function: Callable, seconds: float) -> None:
        while not self._stopped.wait(seconds):
            try:
                function()
            except UNAVAILABLE:
                continue
            except Exception:
                traceback.print_exc()

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()


def end(process: subprocess.Popen) -> None:
    """An API server that has watchers would take its whole grace period of 30 seconds."""
    process.terminate()
    try:
        process.wait(2 if "kube-apiserver" in " ".join(map(str, process.args)) else 30)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def pod_path(pod: dict) -> str:
    return f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"


@dataclass
class StaticPod:
    manifest: str
    pod: dict
    process: subprocess.Popen
    started: float

    @property
    def image(self) -> str:
        return self.pod["spec"]["containers"][0]["image"]


class Kubelet:
    """`program` returns the words that run a command of an image, and `api` the API server, once there are credentials for it.

    With `only`, the other static pods are not started.
    """

    def __init__(self, machine: ChrootMachine, program: Callable[[str, str], list], api: Callable[[], Api | None], only: str | None = None):
        self.machine, self._program, self._api, self._only = machine, program, api, only
        self.pods: dict[str, StaticPod] = {}
        self.exits: list[tuple[str, int]] = []  # of the static pods that have ended by themselves
        self._renewed = 0.0
        machine.path("run/kubelet").mkdir()
        machine.path("run/kubelet/healthz").write_text("ok")
        self._health = machine.start("kubelet", ["python3", "-m", "http.server", "-b", "127.0.0.1", "-d", "/run/kubelet", "10248"])
        self._loops = [Loop(self._sync_processes, 0.2), Loop(self._sync_objects, 1)]

    def stop(self) -> None:
        for loop in self._loops:
            loop.stop()
        for process in (self._health, *(pod.process for pod in self.pods.values())):
            process.kill()
            process.wait()

    def _sync_processes(self) -> None:
        files = self.machine.path("etc/kubernetes/manifests").glob(f"{self._only or '[!.]*'}.yaml")
        wanted = {file.stem: file.read_text(encoding="utf-8") for file in files} if self._is_started() else {}
        for name, pod in list(self.pods.items()):
            if wanted.get(name) != pod.manifest:
                end(pod.process)
                del self.pods[name]
            elif pod.process.poll() is not None and time.monotonic() > pod.started + RESTART_SECONDS:
                self.exits.append((name, pod.process.returncode))
                self._start(name, pod.manifest)
        for name, manifest in wanted.items():
            if manifest and name not in self.pods:
                self._start(name, manifest)

    def _is_started(self) -> bool:
        return self.machine.path("var/lib/kubelet/config.yaml").exists()

    def _start(self, name: str, manifest: str) -> None:
        pod = yaml.load(manifest, yaml.CSafeLoader)
        for volume in pod["spec"]["volumes"]:
            path = self.machine.path(volume["hostPath"]["path"])
            if volume["hostPath"]["type"] == "DirectoryOrCreate" and not path.exists():
                path.mkdir(parents=True)
        container = pod["spec"]["containers"][0]
        command = [*self._program(container["image"], container["command"][0]), *container["command"][1:]]
        self.pods[name] = StaticPod(manifest, pod, self.machine.start(name, command), time.monotonic())

    def _sync_objects(self) -> None:
        api = self._is_started() and self._api()
        if not api:
            return
        name = self.machine.name
        if time.monotonic() > self._renewed + LEASE_SECONDS:
            self._register(api)
            self._renewed = time.monotonic()
        if [file.name for file in self.machine.path("etc/kubernetes").glob("*kubelet.conf")] == ["bootstrap-kubelet.conf"]:
            self.machine.run(f"kubeadm init phase kubeconfig kubelet --kubernetes-version $(kubeadm version -o short) --node-name {name}")
        pods = api.items(f"/api/v1/pods?fieldSelector=spec.nodeName={name}")
        self._mirror(api, {pod["metadata"]["name"]: pod for pod in pods if HASH in pod["metadata"].get("annotations", {})})
        self.report_as_running(api, [pod for pod in pods if HASH not in pod["metadata"].get("annotations", {})])

    def _register(self, api: Api) -> None:
        name, now = self.machine.name, time.strftime("%Y-%m-%dT%H:%M:%S.000000Z", time.gmtime())
        room = {"cpu": "64", "memory": "256Gi", "pods": "110"}
        status = {"capacity": room, "allocatable": room, "addresses": [{"type": "InternalIP", "address": self.machine.address}],
                  "conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"kubeletVersion": "v1.34.0"}}
        node = api.find(f"/api/v1/nodes/{name}")
        if node and any(condition["status"] != "True" for condition in node["status"]["conditions"]):
            api.call("PATCH", f"/api/v1/nodes/{name}/status", {"status": status})
        if not node:
            labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}
            api.call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": status})
        leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
        lease = {"metadata": {"name": name}, "spec": {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": now}}
        if api.find(f"{leases}/{name}"):
            api.call("PATCH", f"{leases}/{name}", lease)
        else:
            api.call("POST", leases, lease)

    def _mirror(self, api: Api, mirrors: dict) -> None:
        wanted = {f"{name}-{self.machine.name}": (hashlib.sha256(pod.manifest.encode()).hexdigest(), pod.pod)
                  for name, pod in list(self.pods.items())}
        for name, mirror in list(mirrors.items()):
            if name not in wanted or wanted[name][0] != mirror["metadata"]["annotations"][HASH]:
                api.call("DELETE", f"{MIRRORS}/{name}?gracePeriodSeconds=0")
                del mirrors[name]
        for name, (digest, pod) in wanted.items():
            annotations = pod["metadata"].get("annotations", {}) | {HASH: digest, "kubernetes.io/config.mirror": digest}
            mirror = mirrors.get(name) or api.call("POST", MIRRORS, {
                "metadata": pod["metadata"] | {"name": name, "annotations": annotations},
                "spec": pod["spec"] | {"nodeName": self.machine.name, "tolerations": [{"operator": "Exists"}]}})
            self.report_as_running(api, [mirror])

    @staticmethod
    def report_as_running(api: Api, pods: list) -> None:
        for pod in pods:
            if "deletionTimestamp" in pod["metadata"]:
                api.call("DELETE", f"{pod_path(pod)}?gracePeriodSeconds=0")
            elif pod["status"]["phase"] == "Pending":
                api.call("PATCH", f"{pod_path(pod)}/status", {"status": RUNNING})
