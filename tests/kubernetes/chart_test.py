#!/usr/bin/env python3
"""Installs the Helm chart in a real control plane with the commands of man/guides/helm-chart.md, and runs its pods from the image.

usage: needs.sh kubernetes chart_test.py IMAGE
IMAGE: the OCI layout that `tools/dev image` creates.
"""

import json
import re
import shutil
import sys
import time
import unittest
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "packages")]

import machines  # noqa: E402
import testenv  # noqa: E402
from certificates import Authority  # noqa: E402
from containers import IMAGE, Containers  # noqa: E402
from control_plane import ControlPlane, eventually  # noqa: E402
from guide import Guide  # noqa: E402
from image_test import Image  # noqa: E402
from kube_api import Refused  # noqa: E402

UPGRADE = "helm upgrade store tools/packaging/chart --values store.yaml"


class Chart(unittest.TestCase):
    def test_the_life_of_a_release(self):
        self.begin(LAYOUT)
        for stage in (self.install, self.refuse, self.evict, self.back_up, self.restart_the_first_member, self.lose_a_volume,
                      self.resize, self.scale_by_hand, self.restore, self.without_tls):
            stage()
            print(f"{stage.__name__}: passed", flush=True)
        self.assertEqual(self.guide.unused(), set())
        self.assertEqual([pod.name for pod in self.containers.started if pod.was_dead], [], "a liveness probe has failed")

    def begin(self, layout: str) -> None:
        self.guide, self.plane = Guide("helm-chart.md"), ControlPlane(self, {"helm": machines.program("helm")})
        self.plane.create()
        self.node, self.type = self.plane.first, self.plane.first.type
        self.containers = Containers(self.node.kubelet, Image(layout, machines.work()))
        self.node.path("root/tools").symlink_to(testenv.ROOT / "tools")
        files = Authority(machines.work() / "certificates").issue("store", "DNS:*.store-members.default.svc,DNS:store.default.svc")
        for file, name in ((files.authority, "ca.crt"), (files.certificate, "tls.crt"), (files.key, "tls.key")):
            shutil.copy(file, self.node.path(f"root/{name}"))
        self.type("kubectl taint node a node-role.kubernetes.io/control-plane-")
        self.type("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")

    def await_members(self, number: int, release: str = "store") -> dict:
        """Waits until all pods are ready, up to date, and voters of one cluster that has the first key. Returns their IDs by name."""
        def is_rolled_out() -> bool:
            found = self.plane.api.call("GET", f"/apis/apps/v1/namespaces/default/statefulsets/{release}")
            wanted = {"observedGeneration": found["metadata"]["generation"], "replicas": number, "readyReplicas": number,
                      "updatedReplicas": number}
            return wanted.items() <= found["status"].items()

        def voters() -> dict | None:
            members = json.loads(self.type(f"kubectl exec {release}-1 -- kvctl member list -w json || true") or "{}").get("members", [])
            found = {member.get("name"): member["ID"] for member in members if not member.get("isLearner")}
            return found if len(members) == number and set(found) == {f"{release}-{one}" for one in range(number)} else None

        found = eventually(lambda: is_rolled_out() and voters(), f"{number} members are ready")
        for name in found:
            self.assertEqual(self.type(f"kubectl exec {name} -- kvctl --timeout 60s get greeting"), "greeting\nhello\n")
        return found

    def install(self) -> None:
        (commands,) = self.guide.blocks("Install")
        self.type("helm lint --strict tools/packaging/chart --set image=any")
        without_ids = ",".join(f"podSecurityContext.{name}=null" for name in ("runAsUser", "runAsGroup", "fsGroup"))
        rendered = self.type(f"helm template store tools/packaging/chart --set image=any,backup.claim=any,{without_ids}")
        self.assertEqual((rendered.count('"runAsNonRoot":true'), rendered.count("65534")), (3, 0), "as OpenShift needs it")
        self.type(commands)
        self.await_members(3)
        self.assertEqual([pod.exits for pod in self.containers.started if "serve" not in pod.name], [[], [], []])
        self.type("kubectl exec store-0 -- kvctl --endpoints https://store.default.svc:2379 --timeout 60s endpoint health")
        with self.assertRaisesRegex(AssertionError, "certificate"):
            self.type(f"kubectl exec store-0 -- kvctl --cert '' --key '' --timeout {5 * testenv.time_scale():.0f}s get greeting")
        self.assertIn("etcd_server_has_leader 1", self.type(f"curl -sf http://{self.containers.pod('store-0').address}:2381/metrics"))

    def refuse(self) -> None:
        for values, message in {
            "replicas=1": "has 3 members.*kvctl member remove store-2`.*replicas=2,resizeFrom=3",
            "replicas=5,resizeFrom=3": "member add store-3 --promote --peer-urls https://store-3.store-members.default.svc:2380`",
            "replicas=4,resizeFrom=2": "has 3 members",
            "replicas=0": "replicas",
            "tlsSecret=": "TLS cannot be turned on or off",
            "backup.restore=latest": "is for a new release",
            "image=": "image is missing",
            "replica=3": "'replica' not allowed",
        }.items():
            with self.assertRaisesRegex(AssertionError, f"(?s)ended with 1:.*{message}"):
                self.type(f"{UPGRADE} --set {values}")
        with self.assertRaisesRegex(AssertionError, "needs backup.claim.* and replicas=1"):
            self.type("helm install other tools/packaging/chart --values store.yaml --set backup.restore=latest")

    def scale_by_hand(self) -> None:
        self.type("kubectl scale statefulset store --replicas 4")
        self.assertEqual(eventually(lambda: (pod := self.containers.pod("store-3")) and pod.exits, "a further pod exits")[0], 78)
        self.assertRegex(self.containers.pod("store-3").log.read_text(), "initial-cluster.*store-3|store-3.*initial-cluster")
        self.type("kubectl scale statefulset store --replicas 3; kubectl delete pvc data-store-3")
        self.await_members(3)

    def evict(self) -> None:
        def evict(name: str) -> dict:
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
            return self.plane.api.call("POST", f"/api/v1/namespaces/default/pods/{name}/eviction", eviction)

        before, old = self.await_members(3), self.containers.pod("store-2")
        eventually(lambda: evict("store-2"), "one member is evicted")
        with self.assertRaisesRegex(Refused, "disruption budget"):
            evict("store-1")
        self.await_replacement(old)
        self.assertEqual(self.await_members(3), before)

    def await_replacement(self, old) -> None:
        eventually(lambda: self.containers.pod(old.name) not in (old, None), f"a new pod {old.name} runs")

    def await_archive(self) -> None:
        """Waits until the first member reports that all writes so far can be restored."""
        now = time.time()

        def is_archived() -> bool:
            page = self.type(f"curl -s http://{self.containers.pod('store-0').address}:2381/metrics || true")
            return any(float(until) > now for until in re.findall(r"(?m)^kvd_backup_complete_timestamp_seconds\S+ (\S+)", page))

        eventually(is_archived, "the backup service has archived the log")

    def back_up(self) -> None:
        check, save = self.guide.blocks("Backups")
        self.await_archive()
        self.assertIn("at risk", self.type(check))
        self.assertNotIn("kvd_backup_", self.type(f"curl -sf http://{self.containers.pod('store-1').address}:2381/metrics"))
        self.type(save)
        self.assertIn("saved and verified", self.containers.started[-1].log.read_text())

    def restart_the_first_member(self) -> None:
        """The service must release the volume, as the member may come back on another node."""
        service = [pod for pod in self.containers.started if "serve" in pod.name][-1]
        self.type("kubectl cordon a; kubectl delete pod store-0")
        eventually(lambda: self.containers.pod(service.name) is None, "the pod of the backup service is gone")
        self.type("kubectl uncordon a")
        self.await_members(3)
        self.await_archive()

    def lose_a_volume(self) -> None:
        (commands,) = self.guide.blocks("A lost volume")
        before, old = self.await_members(3), self.containers.pod("store-0")
        self.type(commands)
        self.await_replacement(old)
        after = self.await_members(3)
        self.assertEqual([name for name in before if before[name] != after[name]], ["store-0"])

    def resize(self) -> None:
        add, remove = self.guide.blocks("Change the number of members")
        before, first = self.await_members(3), self.containers.pod("store-0")
        added = re.search(r"(?m)^Member +(\w+)", self.type(add))[1]
        self.assertEqual(int(self.await_members(4)["store-3"]), int(added, 16), "it joins with the ID that was printed")
        self.type(remove)
        self.assertEqual(self.await_members(3), before)
        self.assertIs(self.containers.pod("store-0"), first, "the other pods go on running")

    def restore(self) -> None:
        (commands,) = self.guide.blocks("Restore")
        self.type("kubectl exec store-0 -- kvctl put later 'after the backup'")
        self.await_archive()
        old = self.type("kubectl get pvc data-store-0 -o jsonpath='{.spec.volumeName}'")
        self.type(commands)
        self.assertEqual(self.plane.api.call("GET", f"/api/v1/persistentvolumes/{old}")["spec"]["persistentVolumeReclaimPolicy"], "Retain")
        self.await_members(3)
        self.assertEqual(self.type("kubectl exec store-0 -- kvctl get later"), "later\nafter the backup\n")
        self.await_archive()

    def without_tls(self) -> None:
        self.type(f"helm install plain tools/packaging/chart --set image={IMAGE} --wait; kubectl exec plain-0 -- kvctl put greeting hello")
        self.await_members(3, "plain")


if __name__ == "__main__":
    machines.enter_namespaces()
    LAYOUT = sys.argv.pop(1)
    unittest.main(warnings="ignore")
