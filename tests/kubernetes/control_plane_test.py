#!/usr/bin/env python3
"""Runs the real programs of Kubernetes on kvd, with the commands of man/guides/kubernetes.md.

usage: needs.sh kubernetes control_plane_test.py Short|Long

KVD_STAGES selects stages of Long, for example "lose_a_disk upgrade". Without move_to_kvd, the cluster starts on kvd.
"""

import contextlib
import os
import re
import shutil
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import machines
from control_plane import GUIDE_VERSION, KVD_IMAGE, ControlPlane, Writer, eventually, matches

# Kubernetes itself renews, replaces or deletes these all the time.
TRANSIENT = ("events/.*", "leases/kube-system/apiserver-.*", "(endpoints|endpointslices)/default/kubernetes")
# It changes their content, but not their UID.
RENEWED = ("leases/.*", "nodes/.*", "(endpoints|endpointslices)/.*", "configmaps/kube-public/cluster-info")
WRITTEN = "configmaps/default/write-.*"
KUBEADM_CONFIG = "configmaps/kube-system/kubeadm-config"


def mirrors(components: str, nodes: str = "[a-d]") -> str:
    """A mirror pod is replaced whenever its manifest changes."""
    return f"pods/kube-system/({components})-{nodes}"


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
        print(f"{name}: {time.monotonic() - began:.0f} s, {len(before)} objects, longest pause of writes {pause:.1f} s", flush=True)

    def check_store(self) -> None:
        """API servers answer from their caches, so this reads the keys from each member."""
        acknowledged = {f"/registry/configmaps/default/{name}" for name in list(self.writer.acknowledged)}
        for node in self.plane.nodes.values():
            stored = node.type("kvctl --timeout 60s get /registry/configmaps/default/ --prefix --keys-only").split()
            self.assertEqual(acknowledged - set(stored), set(), node.name)

    def kill_leaders(self, number: int = 6) -> None:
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
        """On a busy machine, kvctl doctor exits with 1 for its warnings, and may find a member slow for a moment."""
        commands = self.plane.guide.blocks("The tools on a node")[1].replace("kvctl doctor", "kvctl doctor || true")
        wanted = "(?s)3 members checked: 0 errors.*pods/.*kind: Namespace"
        eventually(lambda: re.search(wanted, self.plane.first.type(commands)), f"the tools print {wanted}")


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


class Long(Stages):
    STAGES = ("move_to_kvd", "use_the_tools", "kill_leaders", "lose_a_disk", "add_and_remove_a_node", "upgrade", "restore_a_namespace",
              "restore_the_cluster", "move_to_etcd")

    def test_a_control_plane_moves_to_kvd_and_back(self):
        stages = os.environ.get("KVD_STAGES", "").split() or self.STAGES
        self.begin(on_etcd="move_to_kvd" in stages)
        for stage in stages:
            getattr(self, stage)()
        if stages == self.STAGES:
            self.assertEqual(self.plane.guide.unused(), {"The image", "Continuous backups"}, "tests/machine runs these")

    def begin(self, on_etcd: bool) -> None:
        self.plane = ControlPlane(self, {name: machines.program(name) for name in ("etcd", "etcdutl")})
        self.assertIn("Version: 3.7.", machines.run(machines.program("etcd"), "--version"), "`tools/dev etcd` builds the right one")

        def change(commands: str) -> str:
            commands = commands.replace(GUIDE_VERSION, self.plane.version.rpartition(".")[0] + ".0")  # so that there is an upgrade
            return commands.replace("example/kvd", "example").replace("3.7.0-kvd.0.8.0-etcd", "3.7.5-0") if on_etcd else commands

        self.plane.create(change)
        for name in "bc":
            self.plane.join(name)
        self.assert_runs("etcd" if on_etcd else "kvd")
        self.deploy()

    def assert_runs(self, program: str) -> None:
        for node in self.plane.nodes.values():
            self.assertEqual(Path(f"/proc/{node.kubelet.pods['etcd'].process.pid}/exe").readlink().name, program, node.name)
        self.assertEqual(self.plane.voters(), sorted(self.plane.nodes))

    def on_all_nodes(self, commands: str) -> None:
        for node in self.plane.nodes.values():
            node.type(commands)

    def move_to_kvd(self) -> None:
        move, tell_kubeadm = self.plane.guide.blocks("Move a cluster from etcd")
        with self.stage("move to kvd", replaced=(mirrors("etcd"),)):
            self.on_all_nodes(move)
        self.assert_runs("kvd")
        self.upgrade_to_etcd_by_mistake()
        with self.stage("kubeadm is told", changed=(KUBEADM_CONFIG,)):
            self.plane.first.type(tell_kubeadm)

    def upgrade_to_etcd_by_mistake(self) -> None:
        """kubeadm's configuration still names etcd's image."""
        node = self.plane.nodes["b"]
        node.path("root/impatient.yaml").write_text(
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: UpgradeConfiguration\ntimeouts: {upgradeManifests: 15s}\n")
        node.kubelet.exits.clear()
        with self.stage("upgrade to etcd by mistake", replaced=(mirrors("etcd", "b"),)):
            with self.assertRaisesRegex(AssertionError, "rolled the state back"):
                node.type("kubeadm upgrade node --config impatient.yaml")
        self.assertIn("etcd", dict(node.kubelet.exits), "etcd has not refused to start")
        self.assert_runs("kvd")

    def lose_a_disk(self) -> None:
        (repair,) = self.plane.guide.blocks("A lost disk")
        node = self.plane.first
        old_id = eventually(self.plane.status, "all members respond")["a"]["header"]["member_id"]
        log = machines.logs() / "a-etcd.log"
        with self.stage("lost disk", replaced=(mirrors("etcd", "a"),)):
            machines.run("mount", "-t", "tmpfs", "-o", "size=2g", "new-disk", node.path("var/lib/etcd"))
            logged = log.stat().st_size
            node.kubelet.exits.clear()
            node.kubelet.pods["etcd"].process.kill()
            eventually(lambda: node.kubelet.exits.count(("etcd", 1)) >= 3, "kvd refuses to start")
            self.assertNotIn(b"ready to serve client requests", log.read_bytes()[logged:])
            node.type(repair)
            eventually(lambda: self.plane.voters() == ["a", "b", "c"], "the new member votes")
        self.assertNotEqual(eventually(self.plane.status, "all members respond")["a"]["header"]["member_id"], old_id)

    def add_and_remove_a_node(self) -> None:
        reset, delete = self.plane.guide.blocks("Remove a node")
        with self.stage("added node", changed=("secrets/kube-system/kubeadm-certs",)):
            self.plane.join("d")
        self.assert_runs("kvd")
        of_d = [name for name, item in self.objects.items() if "d" in (item["metadata"]["name"], item.get("spec", {}).get("nodeName"))]
        with self.stage("removed node", replaced=tuple(of_d)):
            self.plane.nodes.pop("d").type(reset)
            self.plane.first.type(delete)
            self.plane.first.type("kubectl delete pods -A --field-selector spec.nodeName=d --force")  # the collector waits a minute
        self.assert_runs("kvd")

    def upgrade(self) -> None:
        first, others = self.plane.guide.blocks("Upgrade")
        replaced = (mirrors("etcd|kube-apiserver|kube-controller-manager|kube-scheduler"), "pods/kube-system/kube-proxy-.*")
        with self.stage("upgrade", replaced, changed=(KUBEADM_CONFIG, "(daemonsets|deployments)/kube-system/(kube-proxy|coredns)")):
            for node in self.plane.nodes.values():
                node.type(first if node.name == "a" else others)
            self.plane.first.type("kubectl -n kube-system rollout status daemonset/kube-proxy deployment/coredns")
        for node in self.plane.nodes.values():
            self.assertEqual(node.kubelet.pods["etcd"].image, KVD_IMAGE + "3.7.0-kvd.0.8.0-etcd")
            self.assertRegex(node.kubelet.pods["kube-apiserver"].image, f":{self.plane.version}$")
        self.assert_runs("kvd")

    def restore_a_namespace(self) -> None:
        save, stop, restore, start = self.plane.guide.blocks("Get a deleted namespace back")
        pods = {pod["metadata"]["uid"] for pod in self.plane.api.items("/api/v1/namespaces/shop/pods")}
        # The API server allocates the address of the restored Service again.
        with self.stage("restored namespace", replaced=(mirrors("kube-controller-manager"), r"ipaddresses//(?!10\.96\.0\.10?$).*")):
            self.plane.first.type(save)
            self.plane.first.type("kubectl delete namespace shop")
            self.assertEqual(self.plane.api.items("/api/v1/namespaces/shop/pods"), [])
            self.on_all_nodes(stop)
            self.plane.first.type(restore)
            self.on_all_nodes(start)
            self.await_controllers()
        self.assertEqual({pod["metadata"]["uid"] for pod in self.plane.api.items("/api/v1/namespaces/shop/pods")}, pods)

    def restore_the_cluster(self) -> None:
        stop, restore = self.plane.guide.blocks("Restore the whole cluster")
        with self.stage("restored cluster", replaced=(mirrors("etcd|kube-apiserver"),)):
            self.on_all_nodes(stop)
            self.plane.first.type("kvsnap backup /var/lib/etcd --to backups --keep-days 14; cp $(find backups -name '*.snap') restore.snap")
            for name in "bc":
                shutil.copy(self.plane.first.path("root/restore.snap"), self.plane.nodes[name].path("root"))
            self.on_all_nodes(restore)
            self.await_controllers()
        self.assert_runs("kvd")

    def await_controllers(self) -> None:
        """Waits until a controller manager is the leader and works: it gives each new namespace a service account."""
        name = f"probe-{time.monotonic_ns()}"
        self.plane.create_object("/api/v1/namespaces", {"metadata": {"name": name}})
        eventually(lambda: self.plane.api.find(f"/api/v1/namespaces/{name}/serviceaccounts/default"), "the controllers work")

    def move_to_etcd(self) -> None:
        stop, save, restore, tell_kubeadm = self.plane.guide.blocks("Rollback to etcd")
        with self.stage("move to etcd", replaced=(mirrors("etcd|kube-apiserver"),), changed=(KUBEADM_CONFIG,)):
            self.on_all_nodes(stop)
            self.plane.first.type(save)
            for name in "bc":
                shutil.copy(self.plane.first.path("root/back.db"), self.plane.nodes[name].path("root"))
            self.on_all_nodes(restore)
            self.plane.first.type(tell_kubeadm)
            self.await_controllers()
        self.assert_runs("etcd")


if __name__ == "__main__":
    machines.enter_namespaces()
    unittest.main(warnings="ignore")
