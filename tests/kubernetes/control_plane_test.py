#!/usr/bin/env python3
"""Runs the real programs of Kubernetes on kvd, with the commands of man/guides/kubernetes.md.

usage: needs.sh kubernetes control_plane_test.py Short|Long
"""

import contextlib
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import machines  # noqa: E402
from control_plane import ControlPlane, Writer, eventually, matches  # noqa: E402

# Kubernetes itself renews, replaces or deletes these all the time.
TRANSIENT = ("events/.*", "leases/kube-system/apiserver-.*", "(endpoints|endpointslices)/default/kubernetes")
# It changes their content, but not their UID.
RENEWED = ("leases/.*", "nodes/.*", "(endpoints|endpointslices)/.*", "configmaps/kube-public/cluster-info")
WRITTEN = "configmaps/default/write-.*"


def differences(old: dict, new: dict) -> list:
    """Returns the parts of an object that differ. Controllers may have written it in the meantime, but only its status."""
    def parts(item: dict) -> dict:
        return {key: value for key, value in item.items() if key != "metadata"} | item["metadata"]

    old, new = parts(old), parts(new)
    ignored = ("status", "resourceVersion", "managedFields") if int(new["resourceVersion"]) > int(old["resourceVersion"]) else ()
    return [part for part in old | new if part not in ignored and old.get(part) != new.get(part)]


class Stages(unittest.TestCase):
    maxDiff = 4000

    def deploy(self) -> None:
        """Creates the application, and starts to write."""
        self.plane.first.type(f"kubectl apply --validate=false -f {Path(__file__).resolve().with_name('shop.yaml')}")
        order = {"apiVersion": "shop.example/v1", "kind": "Order", "metadata": {"name": "first"}, "goods": ["tea", "Käse"]}
        self.plane.create_object("/apis/shop.example/v1/namespaces/shop/orders", order)
        self.await_pods("web", 12)
        self.writer = Writer(self.plane)
        self.addCleanup(self.writer.loop.stop)

    def await_pods(self, deployment: str, number: int) -> None:
        path = f"/apis/apps/v1/namespaces/shop/deployments/{deployment}"
        eventually(lambda: self.plane.api.call("GET", path)["status"].get("availableReplicas") == number, f"{number} pods run")

    def settled_objects(self) -> dict:
        """Returns all objects, once the controllers have stopped changing them."""
        def lasting(objects: dict) -> dict:
            return {name: item for name, item in objects.items() if not matches((*TRANSIENT, *RENEWED, WRITTEN), name)}

        seen = [{}]

        def settled() -> dict | None:
            time.sleep(1)
            seen[:] = seen[-1], self.plane.api.everything()
            are_running = all(item["status"]["phase"] == "Running" for name, item in seen[1].items() if name.startswith("pods/"))
            return seen[1] if are_running and lasting(seen[0]) == lasting(seen[1]) else None

        return eventually(settled, "the objects stop changing")

    @contextlib.contextmanager
    def stage(self, name: str, replaced: tuple = (), changed: tuple = ()):
        """Checks that all objects keep their UID and content, and that no acknowledged write is lost.

        The stage may delete or replace the objects whose names match `replaced`, and change those that match `changed`.
        """
        before, began = getattr(self, "objects", None) or self.settled_objects(), time.monotonic()
        self.writer.take_longest_pause()
        yield
        self.plane.leader()
        for node in self.plane.nodes.values():
            eventually(node.api().is_ready, f"the API server of {node.name} is ready")
        self.writer.await_progress()
        pause, acknowledged = self.writer.take_longest_pause(), dict(self.writer.acknowledged)
        self.objects = self.settled_objects()
        problems = []
        for key, old in before.items():
            new = self.objects.get(key)
            if matches((*TRANSIENT, *replaced), key):
                continue
            if new is None or new["metadata"]["uid"] != old["metadata"]["uid"]:
                problems.append(f"{key} was {'replaced' if new else 'lost'}")
            elif differences(old, new) and not matches(RENEWED, key) and not matches(changed, key):
                problems.append(f"{key} differs in {differences(old, new)}")
        self.assertFalse(problems, "\n".join([name, *problems]))
        for node in self.plane.nodes.values():
            found = {item["metadata"]["name"]: item for item in eventually(lambda node=node: node.api().items(Writer.PATH), "a list")}
            self.assertEqual({key: key in found and Writer.essence(found[key]) for key in acknowledged}, acknowledged, node.name)
        self.check_store()
        print(f"{name}: {len(before)} objects compared after {time.monotonic() - began:.0f} s; writes paused for {pause:.1f} s", flush=True)

    def check_store(self) -> None:
        """API servers answer from their caches, so this reads the keys from each member."""
        acknowledged = {f"/registry/configmaps/default/{name}" for name in list(self.writer.acknowledged)}
        for node in self.plane.nodes.values():
            self.assertEqual(acknowledged - set(node.type("kvctl get /registry/configmaps/default/ --prefix --keys-only").split()), set())

    def kill_leaders(self, number: int) -> None:
        """The controllers create and schedule pods meanwhile."""
        web = eventually(lambda: self.plane.api.find("/apis/apps/v1/namespaces/shop/deployments/web"), "the deployment")["spec"]
        web["selector"]["matchLabels"] = web["template"]["metadata"]["labels"] = {"app": "worker"}
        deployments = "/apis/apps/v1/namespaces/shop/deployments"
        with self.stage("killed leaders"):
            self.plane.create_object(deployments, {"metadata": {"name": "worker"}, "spec": web | {"replicas": 0}})
            for kill in range(1, number + 1):
                leader = self.plane.leader()
                process = leader.kubelet.pods["etcd"].process
                scale = {"spec": {"replicas": 4 * kill}}
                eventually(lambda scale=scale: self.plane.api.call("PATCH", f"{deployments}/worker", scale), "more pods are ordered")
                process.kill()
                process.wait()
                self.writer.await_progress()
            self.await_pods("worker", 4 * number)
        self.assertEqual(sum(node.kubelet.exits.count(("etcd", -9)) for node in self.plane.nodes.values()), number)

    def use_the_tools(self) -> None:
        """kvctl doctor exits with 1 for warnings too, such as those of a busy machine."""
        _, commands = self.plane.guide.blocks("The tools on a node")
        printed = self.plane.first.type(commands.replace("kvctl doctor", "kvctl doctor || true"))
        self.assertRegex(printed, "(?s)3 members checked: 0 errors.*pods/.*kind: Namespace")


class Short(Stages):
    def test_a_new_cluster_keeps_its_objects_while_leaders_are_killed(self):
        self.plane = ControlPlane(self)
        self.plane.create()
        for name in "bc":
            self.plane.join(name, whole=False)
        self.assertEqual(self.plane.voters(), ["a", "b", "c"])
        self.deploy()
        self.kill_leaders(3)
        self.use_the_tools()


if __name__ == "__main__":
    machines.enter_namespaces()
    unittest.main(warnings="ignore")
