#!/usr/bin/env python3
"""Makes a dictionary for the objects of Kubernetes (libkv/mvcc/FORMAT.md#the-dictionary).

A real API server and its controllers store generated objects, and the program zstd trains on the stored values. The API server draws
IDs and names, so each run gives another dictionary. It can only be added as a new encoding: stored values need the old one for ever.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.path[1:1] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("bench", "support")]

import manifests  # noqa: E402
import pod_parts  # noqa: E402
import real_pods  # noqa: E402
import testenv  # noqa: E402
from api import Api  # noqa: E402
from choices import Choices  # noqa: E402
from cluster import Cluster  # noqa: E402
from waiting import wait_until  # noqa: E402

APPLICATIONS, NODES, DEFINITIONS = 180, 20, 12
CONTROLLERS = (*real_pods.CONTROLLERS, "statefulset", "daemonset", "job", "endpointslice")
DICTIONARY_BYTES = 65000  # must fit into a string literal of C++
VALUE_BYTES_MIN = 1 << 10  # kvd does not compress smaller ones
SAMPLES_MAX = 25  # of each kind except pods


def populate(plane: real_pods.ControlPlane, api: Api, pick: Choices) -> None:
    nodes = [manifests.node(pick) for _ in range(NODES)]
    names = [node["metadata"]["name"] for node in nodes]
    for node, name in zip(nodes, names, strict=True):
        plane.create(node, "kubelet")
        plane.call("PATCH", f"/api/v1/nodes/{name}?fieldManager=kube-controller-manager", '{"spec": {"taints": null}}')
    definitions = [manifests.definition(pick) for _ in range(DEFINITIONS)]
    for definition in definitions:
        plane.create(definition, "helm")
    items = [item for _ in range(APPLICATIONS) for item in manifests.application(pick, pick.choice(names))]
    for item in items + [manifests.custom_resource(pick, definition["spec"]) for definition in definitions * 3]:
        manager = pick.choice((manifests.APPLY, "helm", "manager"))
        plane.create(manifests.installed(item, manager), manager)
    wait_until(lambda: api.range(b"/registry/pods/", range_end=b"/registry/pods0", count_only=True).count >= APPLICATIONS,
               "all pods exist", real_pods.START_SECONDS)
    for pod in plane.call("GET", real_pods.PODS)["items"]:
        name = pod["metadata"]["name"]
        terms = re.search(r'"metadata.name", "operator": "In", "values": \["(.*?)"', json.dumps(pod))  # of a DaemonSet
        binding = {"metadata": {"name": name}, "target": {"name": terms[1] if terms else pick.choice(names)}}
        plane.call("POST", f"{real_pods.PODS}/{name}/binding", json.dumps(binding))
        plane.call("PATCH", f"{real_pods.PODS}/{name}/status?fieldManager=kubelet", json.dumps({"status": pod_parts.status(pick, pod)}))


def at_another_time(value: bytes, pick: Choices) -> bytes:
    """Moves the times that the API server has set, so that the dictionary does not learn the day on which it was made."""
    now = int(time.time())
    shift = pick.seconds() - now

    def moved(found: re.Match[bytes]) -> bytes:
        seconds = sum((byte & 0x7f) << 7 * at for at, byte in enumerate(found[0]))
        seconds += shift if abs(seconds - now) < 3600 else 0
        return bytes(seconds >> 7 * at & 0x7f | (0x80 if at < 4 else 0) for at in range(5))

    value = re.sub(rb"(?<=\x08\x08)[\x80-\xff]{4}[\x06-\x0f](?=\x10\x00)", moved, value)  # in protobuf
    return re.sub(time.strftime(r"%Y-%m-%dT..:..:..Z", time.gmtime(now)).encode(), pick.time().encode(), value)


def samples() -> list[bytes]:
    pick = Choices(1)
    kinds: dict[bytes, list[bytes]] = {}
    with Cluster("kvd", 1, tls=True) as cluster, ExitStack() as processes, Api(cluster.servers[0].endpoint) as api:
        populate(real_pods.ControlPlane(cluster.servers[0], processes, CONTROLLERS), api, pick)
        for key in api.range(b"/registry/", range_end=b"/registry0", keys_only=True).kvs:
            kind = key.key.split(b"/")[2]
            if b"/default/" in key.key or kind in (b"minions", b"apiextensions.k8s.io"):  # not what the API server brings along
                kinds.setdefault(kind, []).extend(one.value for one in api.range(key.key).kvs if len(one.value) >= VALUE_BYTES_MIN)
    found = [at_another_time(value, pick) for kind, values in kinds.items() for value in values[:None if kind == b"pods" else SAMPLES_MAX]]
    pick.shuffle(found)
    return found


def train(values: list[bytes], output: Path) -> None:
    with tempfile.TemporaryDirectory() as directory:
        files = [Path(directory, str(number)) for number in range(len(values))]
        for file, value in zip(files, values, strict=True):
            file.write_bytes(value)
        subprocess.run([testenv.tool("zstd", "zstd"), "-3", "--train-cover=k=3072,d=12,split=100", f"--maxdict={DICTIONARY_BYTES}",
                        "-o", output, *files], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=Path, help="the file to create")
    output = parser.parse_args().output
    if output.exists():
        parser.error(f"{output} exists, and a dictionary is never replaced")
    train(samples(), output)


if __name__ == "__main__":
    main()
