"""The life of a release of the Helm chart, with the commands of man/guides/helm-chart.md."""

import json
import re
import shutil
import unittest

from certificates import Authority
from cluster_services import Dns, provide_volumes
from disk import LAST_RELEASE
from guide import Guide
from kube_api import Refused
from node import Node, is_ready

PODS = "/api/v1/namespaces/default/pods"
BACKUP_SERVICE = f"{PODS}?labelSelector=app.kubernetes.io/component=backup-service&fieldSelector=status.phase=Running"
UPGRADE = "helm upgrade store tools/packaging/chart --values store.yaml"
# helm's time limit runs on the host's clock. The control plane leaves little of the one CPU to request.
HELM = """helm() {
  case $1 in
    install | upgrade) command helm "$@" --timeout 25m --set resources.requests.cpu=25m ;;
    uninstall) command helm "$@" --timeout 25m ;;
    *) command helm "$@" ;;
  esac
}
"""


class ChartSteps(unittest.TestCase):
    """Create it before the machine boots. The machine's clock falls behind, so a later certificate would not yet be valid there."""

    def __init__(self, node: Node):
        super().__init__()
        self.node, self.guide, self.eventually = node, Guide("helm-chart.md"), node.eventually
        self.image = re.search(r"(?m)^image: (.*)", self.guide.blocks("Install")[0])[1]
        (node.home / "helm.sh").write_text(HELM)
        self.members: dict = {}  # their IDs by name
        files = Authority(node.home / "certificates").issue("store", "DNS:*.store-members.default.svc,DNS:store.default.svc")
        for file, name in ((files.authority, "ca.crt"), (files.certificate, "tls.crt"), (files.key, "tls.key")):
            shutil.copy(file, node.home / name)

    def stages(self):
        with Dns(self.node):
            yield from (self.install, self.refuse, self.evict, self.back_up, self.restart_the_first_member, self.lose_a_volume,
                        self.resize, self.scale_by_hand, self.restore, self.without_tls, self.upgrade)
        self.assertEqual(self.guide.unused(), set())
        events = [event.get("message", "") for event in self.node.api.items("/api/v1/namespaces/default/events")]
        self.assertEqual([event for event in events if event.startswith("Liveness probe failed: HTTP")], [])

    def type(self, commands: str) -> str:
        return self.node.type_on_host(f". ./helm.sh; {commands}")

    def pod(self, name: str) -> dict | None:
        return self.node.api.find(f"{PODS}/{name}")

    def uid(self, name: str) -> str | None:
        return (pod := self.pod(name)) and pod["metadata"]["uid"]

    def metrics(self, name: str) -> str:
        return self.node.api.text("GET", f"{PODS}/{name}:2381/proxy/metrics")

    def await_replacement(self, name: str, old_uid: str) -> None:
        self.eventually(lambda: self.uid(name) not in (old_uid, None), f"there is a new pod {name}")

    def await_members(self, number: int, release: str = "store") -> dict:
        """Waits until all pods are ready, up to date, and voters of one cluster that has the first key. Returns their IDs by name."""
        names = {f"{release}-{one}" for one in range(number)}

        def is_rolled_out() -> bool:
            found = self.node.api.call("GET", f"/apis/apps/v1/namespaces/default/statefulsets/{release}")
            wanted = {"observedGeneration": found["metadata"]["generation"], "replicas": number, "readyReplicas": number,
                      "updatedReplicas": number}
            return wanted.items() <= found["status"].items() and all((pod := self.pod(name)) and is_ready(pod) for name in names)

        def voters() -> dict | None:
            members = json.loads(self.type(f"kubectl exec {release}-1 -- kvctl member list -w json || true") or "{}").get("members", [])
            found = {member.get("name"): member["ID"] for member in members if not member.get("isLearner")}
            return found if len(members) == number and set(found) == names else None

        found = self.eventually(lambda: is_rolled_out() and voters(), f"{number} members are ready")
        for name in found:
            self.assertEqual(self.type(f"kubectl exec {name} -- kvctl --timeout 60s get greeting"), "greeting\nhello\n")
        return found

    def await_archive(self) -> None:
        """Waits until the first member reports that all writes so far can be restored."""
        now, pattern = self.node.time(), r"(?m)^kvd_backup_complete_timestamp_seconds\S+ (\S+)"
        self.eventually(lambda: any(float(until) > now for until in re.findall(pattern, self.metrics("store-0"))), "the log is archived")

    def install(self) -> None:
        (commands,) = self.guide.blocks("Install")
        self.type("helm lint --strict tools/packaging/chart --set image=any,tlsSecret=any")
        without_ids = ",".join(f"podSecurityContext.{name}=null" for name in ("runAsUser", "runAsGroup", "fsGroup"))
        rendered = self.type(f"helm template store tools/packaging/chart --set image=any,tlsSecret=any,backup.claim=any,{without_ids}")
        self.assertEqual((rendered.count('"runAsNonRoot":true'), rendered.count("65534")), (3, 0), "as OpenShift needs it")
        self.node.machine.run("ctr --namespace k8s.io images import kvd.tar\n"
                              f"ctr --namespace k8s.io images tag docker.io/library/{self.image.partition('/')[2]} {self.image}")
        provide_volumes(self.node, 20)
        self.type("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
        self.type(commands)
        self.members = self.await_members(3)
        self.assertEqual([self.pod(name)["status"]["containerStatuses"][0]["restartCount"] for name in self.members], [0, 0, 0])
        self.type("kubectl exec store-0 -- kvctl --endpoints https://store.default.svc:2379 --timeout 60s endpoint health")
        with self.assertRaisesRegex(AssertionError, "certificate"):
            self.type("kubectl exec store-0 -- kvctl --cert '' --key '' --timeout 5s get greeting")
        self.assertIn("etcd_server_has_leader 1", self.metrics("store-0"))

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

    def evict(self) -> None:
        def evict(name: str) -> dict:
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
            return self.node.api.call("POST", f"{PODS}/{name}/eviction", eviction)

        old = self.uid("store-2")
        self.eventually(lambda: evict("store-2"), "one member is evicted")
        with self.assertRaisesRegex(Refused, "disruption budget"):
            evict("store-1")
        self.await_replacement("store-2", old)
        self.assertEqual(self.await_members(3), self.members)

    def back_up(self) -> None:
        check, save = self.guide.blocks("Backups")
        self.await_archive()
        self.assertIn("at risk", self.type(check))
        self.assertNotIn("kvd_backup_", self.metrics("store-1"))
        self.type(save)
        self.assertIn("saved and verified", self.type("kubectl logs job/store-backup-now"))

    def restart_the_first_member(self) -> None:
        """The service must release the volume, as the member may come back on another node."""
        (service,) = self.node.api.items(BACKUP_SERVICE)
        self.type("kubectl cordon a; kubectl delete pod store-0")
        self.eventually(lambda: self.pod(service["metadata"]["name"]) is None, "the pod of the backup service is gone")
        self.type("kubectl uncordon a")
        self.assertEqual(self.await_members(3), self.members)
        self.await_archive()

    def lose_a_volume(self) -> None:
        (commands,) = self.guide.blocks("A lost volume")
        before, old = self.members, self.uid("store-0")
        self.type(commands)
        self.await_replacement("store-0", old)
        self.members = self.await_members(3)
        self.assertEqual([name for name in before if before[name] != self.members[name]], ["store-0"])

    def resize(self) -> None:
        add, remove = self.guide.blocks("Change the number of members")
        first = self.uid("store-0")
        added = re.search(r"(?m)^Member +(\w+)", self.type(add))[1]
        self.assertEqual(int(self.await_members(4)["store-3"]), int(added, 16), "it joins with the ID that was printed")
        self.type(remove)
        self.assertEqual(self.await_members(3), self.members)
        self.assertEqual(self.uid("store-0"), first, "the other pods go on running")

    def scale_by_hand(self) -> None:
        def ended() -> dict | None:
            containers = (self.pod("store-3") or {}).get("status", {}).get("containerStatuses")
            return containers and (containers[0]["state"].get("terminated") or containers[0]["lastState"].get("terminated"))

        self.type("kubectl scale statefulset store --replicas 4")
        end = self.eventually(ended, "a further pod exits")
        self.assertEqual(end["exitCode"], 78)
        self.assertRegex(end["message"], "initial-cluster.*store-3|store-3.*initial-cluster")
        self.type("kubectl scale statefulset store --replicas 3; kubectl delete pvc data-store-3")
        self.assertEqual(self.await_members(3), self.members)

    def restore(self) -> None:
        (commands,) = self.guide.blocks("Restore")
        self.type("kubectl exec store-0 -- kvctl put later 'after the backup'")
        self.await_archive()
        old = self.type("kubectl get pvc data-store-0 -o jsonpath='{.spec.volumeName}'")
        self.type(commands)
        self.assertEqual(self.node.api.call("GET", f"/api/v1/persistentvolumes/{old}")["spec"]["persistentVolumeReclaimPolicy"], "Retain")
        self.await_members(3)
        self.assertEqual(self.type("kubectl exec store-0 -- kvctl get later"), "later\nafter the backup\n")
        self.await_archive()
        self.type("helm uninstall store")

    def without_tls(self) -> None:
        self.type(f"helm install plain tools/packaging/chart --set image={self.image},trustedNetwork=true --wait")
        self.type("kubectl exec plain-0 -- kvctl put greeting hello")
        self.await_members(3, "plain")
        self.type("helm uninstall plain")

    def upgrade(self) -> None:
        """The chart and the image of the last release are replaced by today's. The members, their data and the backups stay."""
        old = re.search(r"(?m)^appVersion: (.*)", (LAST_RELEASE / "chart/Chart.yaml").read_text(encoding="utf-8"))[1]
        new = self.image.rpartition(":")[2]
        self.node.machine.run("ctr --namespace k8s.io images import last-release.tar")
        self.type("kubectl delete pvc --selector app.kubernetes.io/instance=store; kubectl delete pvc store-backups")
        self.type(self.guide.blocks("Install")[0].partition("\n")[2].replace(self.image, f"docker.io/library/kvd:{old}")
                  .replace("tools/packaging/chart", str(LAST_RELEASE / "chart")))
        members = self.await_members(3)
        self.assert_version(old)
        self.await_archive()

        self.type(f"{UPGRADE} --set image={self.image} --wait")
        self.assertEqual(self.await_members(3), members)
        self.assert_version(new)
        self.type("kubectl exec store-0 -- kvctl --timeout 60s put later 'after the upgrade'")
        self.await_archive()
        (service,) = self.node.api.items(BACKUP_SERVICE)
        self.assertEqual(service["spec"]["containers"][0]["image"], self.image)
        for key, value in (("greeting", "hello"), ("later", "after the upgrade")):
            self.assertEqual(self.type(f"kubectl exec {service['metadata']['name']} -- kvsnap get /backup {key}"), f"{key}\n{value}\n")
        self.type("helm uninstall store")

    def assert_version(self, version: str) -> None:
        for number in range(3):
            self.assertRegex(self.metrics(f"store-{number}"), rf'kvd_build_info\{{.*version="{version}"')
