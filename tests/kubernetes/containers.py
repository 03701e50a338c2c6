"""Runs the pods of kvd's image for the stand-in of the kubelet, and stands in for the provisioner of volumes and for DNS.

A container has the files of the image, read-only, its volumes, its user and its environment. Each pod has an address of its own.
"""

import base64
import http.client
import itertools
import os
import re
import shlex
import signal
import subprocess
from pathlib import Path

import machines
from image_test import Image, children
from kube_api import Api
from kubelet import Kubelet, pod_path

IMAGE = "registry.example/kvd:0.5.0"
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
# `kubectl exec POD -- COMMAND` would need a kubelet.
KUBECTL = '[[ $1 != exec ]] || exec bash "/run/exec/$2" "${{@:4}}"\nexec {program} "$@"'


class Pod:
    """`volumes` are the directories of its volumes, by name."""

    def __init__(self, pod: dict, number: int, image: Image, volumes: dict):
        self.name, self.address = pod["metadata"]["name"], f"10.0.0.{number}"
        self._spec, self._image, self._volumes, self._network = pod["spec"], image, volumes, machines.connect(number)
        self._containers = [*self._spec.get("initContainers", []), *self._spec["containers"]]  # the first one runs
        self.exits: list[int] = []  # of its containers, unless they were meant to end
        self.was_dead = False  # its liveness probe has returned an error
        self._start()

    def _environment(self) -> dict:
        environment = dict(self._image.environment)
        for variable in self._containers[0].get("env", []):
            is_name = variable.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath") == "metadata.name"
            environment[variable["name"]] = self.name if is_name else self._expand(variable["value"], environment)
        return environment

    @staticmethod
    def _expand(text: str, environment: dict) -> str:
        return re.sub(r"\$\((\w+)\)", lambda found: environment[found[1]], text)

    def _start(self) -> None:
        container, root, user = self._containers[0], self._image.root, self._spec["securityContext"]
        steps = [f"mount --bind {root} {root}", f"mount --rbind /dev {root}/dev", f"mount -t proc proc {root}/proc",
                 f"mount --bind {machines.work()}/hosts {root}/etc/hosts"]
        for mount in container["volumeMounts"]:
            mode = "ro" if mount.get("readOnly") else "rw"
            steps.append(f"mount --mkdir --bind -o {mode} {self._volumes[mount['name']]} {root}{mount['mountPath']}")
        steps += [f"mount -o remount,bind,ro {root}",
                  f'exec unshare --root={root} --wd={self._image.process["cwd"]} -S {user["runAsUser"]} -G {user["runAsGroup"]} "$@"']
        namespaces = ["nsenter", f"--net={self._network}", "unshare", "--mount", "--pid", "--fork"]
        environment = self._environment()
        command = [self._expand(word, environment) for word in container["command"]]
        with open(self.log, "ab") as log:
            self._process = subprocess.Popen([*namespaces, "sh", "-ec", "\n".join(steps), "sh", *command], env=environment, cwd="/",
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    @property
    def log(self) -> Path:
        return machines.logs() / f"pod-{self.name}.log"

    def exec_script(self) -> str:
        """Returns a script that runs its arguments in the container."""
        environment = shlex.join(f"{name}={value}" for name, value in self._environment().items())
        return f'exec env -i {environment} nsenter -t $(cat /proc/{self._process.pid}/task/*/children) -m -n -p -r -w -- "$@"'

    def stop(self) -> None:
        while self._process.poll() is None:
            try:
                os.kill(int(children(self._process.pid)), signal.SIGTERM)
                self._process.wait(10)
            except (OSError, ValueError, subprocess.TimeoutExpired):
                continue  # it has not yet started, or just ended

    def _probe(self, kind: str) -> int | None:
        """Returns the status code of a probe, or None if there is no response."""
        container = self._containers[0]
        if kind not in container:
            return None
        request = container[kind]["httpGet"]
        port = next(port["containerPort"] for port in container["ports"] if port["name"] == request["port"])
        connection = http.client.HTTPConnection(self.address, port, timeout=0.5)
        try:
            connection.request("GET", request["path"])
            return connection.getresponse().status
        except OSError:
            return None
        finally:
            connection.close()

    def status(self) -> dict:
        """Starts the next container, or the same one again, if that is due."""
        code, phase = self._process.poll(), "Running"
        if code == 0 and len(self._containers) > 1:
            del self._containers[0]
            self._start()
        elif code is not None and self._spec["restartPolicy"] == "Never":
            phase = "Succeeded" if code == 0 else "Failed"
        elif code is not None:
            self.exits.append(code)
            self._start()
        self.was_dead |= self._probe("livenessProbe") not in (200, None)
        ready = "True" if self._probe("readinessProbe") == 200 else "False"
        return {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}], "conditions": [{"type": "Ready", "status": ready}]}


class Containers:
    """Takes over the pods of a kubelet, which must all be in the namespace `default`."""

    def __init__(self, kubelet: Kubelet, image: Image):
        self._image, self._machine, self._numbers = image, kubelet.machine, itertools.count(10)
        self._running: dict[str, Pod] = {}  # by UID
        self.started: list[Pod] = []
        self._hosts = machines.work() / "hosts"
        self._hosts.touch()
        self._machine.path("run/exec").mkdir()
        self._machine.path("opt/bin/kubectl").unlink()
        self._machine.install("kubectl", KUBECTL.format(program=machines.program("kubectl")))
        kubelet.run_pods = self._sync

    def pod(self, name: str) -> Pod | None:
        return next((pod for pod in list(self._running.values()) if pod.name == name), None)

    def _sync(self, api: Api, pods: list) -> None:
        ours = {pod["metadata"]["uid"]: pod for pod in pods if pod["spec"]["containers"][0]["image"] == IMAGE}
        Kubelet.report_as_running(api, [pod for pod in pods if pod["metadata"]["uid"] not in ours])
        self._provide_volumes(api)
        self._resolve_names(api)
        for uid in list(self._running):
            if uid not in ours or "deletionTimestamp" in ours[uid]["metadata"]:
                self._running.pop(uid).stop()
        for uid, pod in ours.items():
            if "deletionTimestamp" in pod["metadata"]:
                api.call("DELETE", f"{pod_path(pod)}?gracePeriodSeconds=0")
                continue
            if uid not in self._running:
                self._read_config_maps(api, pod)
                self._running[uid] = Pod(pod, next(self._numbers), self._image, self._volumes(api, pod))
                self.started.append(self._running[uid])
            status = self._running[uid].status()
            self._machine.path(f"run/exec/{pod['metadata']['name']}").write_text(self._running[uid].exec_script())
            api.call("PATCH", f"{pod_path(pod)}/status", {"status": status})

    @staticmethod
    def _read_config_maps(api: Api, pod: dict) -> None:
        for variable in pod["spec"]["containers"][0].get("env", []):
            if source := variable.get("valueFrom", {}).get("configMapKeyRef"):
                variable["value"] = api.call("GET", f"/api/v1/namespaces/default/configmaps/{source['name']}")["data"][source["key"]]

    @staticmethod
    def _provide_volumes(api: Api) -> None:
        for claim in api.items(CLAIMS):
            name, spec = claim["metadata"]["uid"], claim["spec"]
            if "volumeName" not in spec and not api.find(f"/api/v1/persistentvolumes/{name}"):
                api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
                    "capacity": spec["resources"]["requests"], "accessModes": spec["accessModes"], "hostPath": {"path": f"/{name}"},
                    "persistentVolumeReclaimPolicy": "Delete",
                    "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}}})

    @staticmethod
    def _volumes(api: Api, pod: dict) -> dict:
        """As with the kubelet, the files belong to root and to the pod's fsGroup."""
        group, volumes = pod["spec"]["securityContext"]["fsGroup"], {}
        for volume in pod["spec"]["volumes"]:
            name = f"{pod['metadata']['uid']}-{volume['name']}"
            if claim := volume.get("persistentVolumeClaim"):
                name = api.call("GET", f"{CLAIMS}/{claim['claimName']}")["spec"]["volumeName"]
            directory = volumes[volume["name"]] = machines.work() / "volumes" / name
            directory.mkdir(parents=True, exist_ok=True)
            os.chown(directory, 0, group)
            directory.chmod(0o2775)
            if source := volume.get("configMap"):
                for file, text in api.call("GET", f"/api/v1/namespaces/default/configmaps/{source['name']}")["data"].items():
                    (directory / file).write_text(text)
            if secret := volume.get("secret"):
                for file, content in api.call("GET", f"/api/v1/namespaces/default/secrets/{secret['secretName']}")["data"].items():
                    (directory / file).write_bytes(base64.b64decode(content))
                    (directory / file).chmod(secret["defaultMode"])
        return volumes

    def _resolve_names(self, api: Api) -> None:
        lines = ["127.0.0.1 localhost\n"]
        for part in api.items("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"):
            service = f"{part['metadata']['labels']['kubernetes.io/service-name']}.default.svc"
            for endpoint in part["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    host = f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service
                    lines.append(f"{endpoint['addresses'][0]} {host}\n")
        if self._hosts.read_text() != "".join(lines):
            self._hosts.write_text("".join(lines))
