#!/usr/bin/env python3
"""Measures how well and how fast values are compressed, with and without the dictionary. It has seen none of them.

A real API server stores the objects of deployments.yaml and other_objects.yaml, and those that its controllers derive from them. The
program compression_bench then measures each kind.
"""

import argparse
import json
import random
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import yaml

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import real_pods
import testenv
from api import Api
from cluster import Cluster
from waiting import wait_until

HERE = Path(__file__).resolve().parent
KINDS = {"pods": "pods", "deployments": "workloads", "replicasets": "workloads", "statefulsets": "workloads", "jobs": "workloads",
         "minions": "nodes", "events": "events", "apiextensions.k8s.io": "custom resource definitions"}


def kind_of(key: str, value: bytes) -> str:
    kind = KINDS.get(key.split("/")[2], "custom resources" if "/default/" in key and value.startswith(b"{") else "other objects")
    return f"pods of {'Deployments' if b'pod-template-hash' in value else 'other workloads'}" if kind == "pods" else kind


def stored_objects(items: list[dict]) -> Iterator[tuple[str, bytes]]:
    pods = sum(item["spec"].get("replicas", 1) for item in items if item["kind"] in ("Deployment", "StatefulSet", "Job"))
    with Cluster("kvd", 1, tls=True) as cluster, ExitStack() as processes, Api(cluster.servers[0].endpoint) as api:
        plane = real_pods.ControlPlane(cluster.servers[0], processes, (*real_pods.CONTROLLERS, "statefulset", "job"))
        for item in items:
            wait_until(lambda item=item: plane.serves(item["apiVersion"]), f"{item['apiVersion']} is served")
            plane.create(item, "kubectl-create")
        wait_until(lambda: api.range(b"/registry/pods/", range_end=b"/registry/pods0", count_only=True).count >= pods,
                   "all pods exist", real_pods.START_SECONDS)
        for number, pod in enumerate(plane.call("GET", real_pods.PODS)["items"]):
            real_pods.run_pod(plane, pod, number)
        for one in api.range(b"/registry/", range_end=b"/registry0").kvs:
            yield kind_of(one.key.decode(), one.value), one.value


def other_values() -> Iterator[tuple[str, bytes]]:
    numbers, text = random.Random(1), (testenv.ROOT / "LICENSE").read_bytes()
    for start in range(0, len(text) - 4096, 256):
        piece = text[start:start + 4096]
        yield "text", piece
        yield "small values", piece[:256]
        yield "random bytes", numbers.randbytes(4096)
        yield "JSON", json.dumps([{"id": numbers.randrange(10**6), "word": word} for word in piece.decode().split()[:120]]).encode()


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    program = testenv.binary("compression_bench")
    items = [item for name in ("deployments.yaml", "other_objects.yaml") for item in yaml.safe_load_all((HERE / name).read_bytes())]
    with tempfile.TemporaryDirectory() as directory:
        for number, (kind, value) in enumerate([*stored_objects(items), *other_values()]):
            Path(directory, kind).mkdir(exist_ok=True)
            Path(directory, kind, str(number)).write_bytes(value)
        subprocess.run([program, *sorted(Path(directory).iterdir())], check=True)


if __name__ == "__main__":
    main()
