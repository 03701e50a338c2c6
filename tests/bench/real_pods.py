"""Pods as a real API server stores them: in protobuf, with defaults, status and managed fields.

Kubernetes' API server and controller manager create them from deployments.yaml. This file takes the place of the scheduler and the
kubelets, so no container runs.
"""

import base64
import hashlib
import http.client
import json
import os
import secrets
import shutil
import ssl
import statistics
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import cache
from pathlib import Path

import failover
import testenv
from api import Api
from cluster import Cluster
from ports import free_port
from server import Server
from waiting import wait_until

PODS = "/api/v1/namespaces/default/pods"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
START_SECONDS = 60
CONTROLLERS = ("deployment", "replicaset", "serviceaccount")


def program(name: str) -> str:
    found = shutil.which(name, path=os.environ.get("KVD_KUBERNETES") or testenv.ROOT / "build/deps/kubernetes/bin")
    return found or testenv.tool(name, "none; `tools/dev bench` fetches it with conda")


@contextmanager
def running(log: Path, name: str, *flags: str) -> Iterator[subprocess.Popen]:
    with log.open("ab") as output, subprocess.Popen([program(name), *flags], stdout=output, stderr=output,
                                                    env=testenv.environment()) as process:
        try:
            yield process
        finally:
            process.kill()


class ControlPlane:
    """An API server on loopback with its objects in `store`, and controllers: by default, those that turn Deployments into pods.

    It also uses the `other_members` of that cluster.
    """

    def __init__(self, store: Server, processes: ExitStack, controllers: tuple = CONTROLLERS, other_members: tuple = ()):
        assert store.tls
        self._port, self._token = free_port(), secrets.token_hex()
        self._context = ssl.create_default_context(cafile=store.tls.authority)
        tokens, config, log = (store.directory / name for name in ("tokens", "kubeconfig", "kubernetes.log"))
        tokens.write_text(f"{self._token},admin,admin,system:masters\n")
        config.write_text(json.dumps({
            "clusters": [{"name": "it", "cluster": {"server": f"https://127.0.0.1:{self._port}",
                                                    "certificate-authority": str(store.tls.authority)}}],
            "users": [{"name": "it", "user": {"token": self._token}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}], "current-context": "it"}))
        endpoints = ",".join(f"http://{member.endpoint}" for member in (store, *other_members))
        server = self.process = processes.enter_context(running(
            log, "kube-apiserver", f"--etcd-servers={endpoints}", f"--secure-port={self._port}", "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16",
            f"--tls-cert-file={store.tls.certificate}", f"--tls-private-key-file={store.tls.key}", f"--token-auth-file={tokens}",
            f"--service-account-key-file={store.tls.certificate}", f"--service-account-signing-key-file={store.tls.key}",
            "--service-account-issuer=https://issuer.example", "--allow-privileged"))
        wait_until(lambda: server.poll() is not None or self._is_ready(), log.read_text, START_SECONDS)
        if server.returncode is not None:
            raise AssertionError(f"the API server has ended:\n{log.read_text()}")
        if controllers:
            processes.enter_context(running(
                log, "kube-controller-manager", f"--kubeconfig={config}", "--secure-port=0", "--leader-elect=false",
                "--controllers=" + ",".join(f"{name}-controller" for name in controllers)))

    def _is_ready(self) -> bool:
        time.sleep(0.3)
        try:
            return bool(self.call("GET", "/api/v1/namespaces/default"))
        except OSError:
            return False

    def connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection("127.0.0.1", self._port, timeout=60, context=self._context)

    def send(self, connection: http.client.HTTPSConnection, method: str, path: str, body: str | None = None) -> http.client.HTTPResponse:
        """Raises OSError if the request fails."""
        patch = "strategic-merge" if path.startswith("/api/") else "merge"  # custom resources have no strategy
        kind = f"application/{patch}-patch+json" if method == "PATCH" else "application/yaml"
        connection.request(method, path, body and body.encode(), {"Content-Type": kind, "Authorization": f"Bearer {self._token}"})
        response = connection.getresponse()
        if response.status >= http.HTTPStatus.MULTIPLE_CHOICES:
            raise OSError(f"{method} {path}: {response.read().decode()}")
        return response

    def call(self, method: str, path: str, body: str | None = None) -> dict:
        """The same on a connection of its own."""
        with closing(self.connect()) as connection:
            return dict(json.load(self.send(connection, method, path, body)))

    def serves(self, version: str) -> bool:
        """The API of a custom resource appears a moment after its definition."""
        try:
            return "/" not in version or bool(self.call("GET", f"/apis/{version}")["resources"])
        except OSError:
            return False

    def create(self, item: dict, manager: str) -> None:
        """Creates an object in the default namespace, and then sets its status, if it has one."""
        version, kind = item["apiVersion"], item["kind"].lower()
        scope = "" if kind in ("node", "persistentvolume", "customresourcedefinition") else "/namespaces/default"
        path = f"/{'apis' if '/' in version else 'api'}/{version}{scope}/{kind}{'es' if kind.endswith('s') else 's'}"
        self.call("POST", f"{path}?fieldManager={manager}", json.dumps({key: item[key] for key in item if key != "status"}))
        if "status" in item:
            self.call("PATCH", f"{path}/{item['metadata']['name']}/status?fieldManager={manager}", json.dumps({"status": item["status"]}))


def container_status(container: dict, is_init: bool, now: str) -> dict:
    identity = f"containerd://{secrets.token_hex(32)}"
    ended = {"exitCode": 0, "reason": "Completed", "startedAt": now, "finishedAt": now, "containerID": identity}
    return {"name": container["name"], "containerID": identity, "image": container["image"],
            "imageID": f"{container['image'].split(':')[0]}@sha256:{hashlib.sha256(container['image'].encode()).hexdigest()}",
            "ready": True, "started": not is_init, "restartCount": 0, "resources": container["resources"],
            "allocatedResources": container["resources"].get("requests", {}),
            "state": {"terminated": ended} if is_init else {"running": {"startedAt": now}},
            "volumeMounts": [{key: mount[key] for key in ("name", "mountPath", "readOnly") if key in mount}
                             for mount in container.get("volumeMounts", [])]}


def run_pod(plane: ControlPlane, pod: dict, number: int) -> None:
    """Binds the pod to a node, and reports it as running."""
    name, now = pod["metadata"]["name"], time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    host, address = f"10.0.{number % 7}.{number + 2}", f"10.244.{number}.{number * 37 % 250 + 2}"
    binding = {"metadata": {"name": name}, "target": {"name": f"node-{host.replace('.', '-')}"}}
    plane.call("POST", f"{PODS}/{name}/binding", json.dumps(binding))
    status = {"phase": "Running", "startTime": now, "hostIP": host, "hostIPs": [{"ip": host}], "podIP": address,
              "podIPs": [{"ip": address}],
              "conditions": [{"type": kind, "status": "True", "lastTransitionTime": now}
                             for kind in ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady")],
              "initContainerStatuses": [container_status(one, True, now) for one in pod["spec"].get("initContainers", [])],
              "containerStatuses": [container_status(one, False, now) for one in pod["spec"]["containers"]]}
    plane.call("PATCH", f"{PODS}/{name}/status?fieldManager=kubelet", json.dumps({"status": status}))


@cache
def samples() -> Path:
    """Returns a file with the stored values of the pods, as a JSON list in base64. It is reused until its sources change."""
    path, source = failover.BUILT / "pods.json", Path(__file__).with_name("deployments.yaml")
    if path.exists() and all(path.stat().st_mtime > Path(one).stat().st_mtime for one in (source, __file__, program("kube-apiserver"))):
        return path
    deployments = source.read_text(encoding="utf-8").split("\n---\n")
    with Cluster("kvd", 1, tls=True) as cluster, ExitStack() as processes, Api(cluster.servers[0].endpoint) as api:
        plane = ControlPlane(cluster.servers[0], processes)
        count = sum(plane.call("POST", DEPLOYMENTS, deployment)["spec"]["replicas"] for deployment in deployments)
        stored = {"key": b"/registry/pods/", "range_end": b"/registry/pods0"}
        wait_until(lambda: api.range(count_only=True, **stored).count == count, "all pods exist", START_SECONDS)
        for number, pod in enumerate(plane.call("GET", PODS)["items"]):
            run_pod(plane, pod, number)
        values = [pod.value for pod in api.range(**stored).kvs]
    if not all(value.startswith(b"k8s\0") and b'"f:containerStatuses"' in value for value in values):
        raise AssertionError("the API server has not stored the pods in protobuf, with managed fields")
    failover.BUILT.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps([base64.b64encode(value).decode() for value in values]))
    return path


def mean_size() -> float:
    return statistics.mean(len(base64.b64decode(value)) for value in json.loads(samples().read_text()))
