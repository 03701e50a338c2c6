"""The steps that follow man/guides/kubernetes.md. kvd is the store of the control plane."""

import re
import threading
import time
import unittest
from pathlib import Path

import testenv
from disk import ETCD_IMAGE, PAUSE_IMAGE
from kube_api import UNAVAILABLE
from node import Node, is_ready

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
# The chart's step restricts the pods of the namespace `default`.
DEPLOYMENTS, PODS = "/apis/apps/v1/namespaces/kube-public/deployments", "/api/v1/namespaces/kube-public/pods"
ETCDCTL = ("etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/kubernetes/pki/etcd/ca.crt "
           "--cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key")
EXAMPLE_TIME = "2026-12-22 14:00"
WRITERS, WRITES_BEFORE_THE_CUT = 4, 200
AWAIT_ARCHIVE = """now=$(date +%FT%TZ)
until report=$(kvsnap status 2>&1) && [[ $report =~ 'complete until '([0-9TZ:-]+) && ${BASH_REMATCH[1]} > $now ]]; do
  ((SECONDS < 120)) || { echo "$report"; exit 1; }
  sleep 2
done
echo "$report"
"""


def essence(item: dict) -> tuple:
    return item["metadata"]["uid"], item["metadata"]["resourceVersion"], item["data"]


class KubeadmSteps(unittest.TestCase):
    def __init__(self, node: Node):
        super().__init__()
        self.node, self.machine, self.blocks, self.type = node, node.machine, node.guide.blocks, node.type

    def write(self) -> dict:
        """Creates a ConfigMap, and returns it as stored() will."""
        made = self.node.api.call("POST", CONFIG_MAPS, {"metadata": {"generateName": "write-"}, "data": {"time": str(time.time())}})
        return {made["metadata"]["name"]: essence(made)}

    def stored(self) -> dict:
        items = self.node.eventually(lambda: self.node.api.items(CONFIG_MAPS), "the ConfigMaps are listed")
        return {item["metadata"]["name"]: essence(item) for item in items}

    def run_a_new_pod(self) -> None:
        """This needs the store, the API server, the controller manager, the scheduler and the kubelet."""
        api, labels = self.node.api, {"app": "idle", "start": str(time.time_ns())}
        pod = {"terminationGracePeriodSeconds": 1, "containers": [{"name": "idle", "image": PAUSE_IMAGE}]}
        spec = {"selector": {"matchLabels": {"app": "idle"}}, "template": {"metadata": {"labels": labels}, "spec": pod}}
        if api.find(f"{DEPLOYMENTS}/idle"):
            api.call("PATCH", f"{DEPLOYMENTS}/idle", {"spec": spec})
        else:
            api.call("POST", DEPLOYMENTS, {"metadata": {"name": "idle"}, "spec": spec})
        self.node.eventually(lambda: any(map(is_ready, api.items(f"{PODS}?labelSelector=start={labels['start']}"))), "a new pod runs")

    def assert_store_is(self, program: str) -> None:
        path = self.machine.run(r"readlink /proc/$(ss -Hltnp sport = 2380 | grep -oP 'pid=\K\d+')/exe")
        self.assertEqual(Path(path.strip()).name, program)

    def assert_works_with(self, objects: dict) -> None:
        self.node.await_api()
        self.assertEqual(self.stored(), objects)
        self.run_a_new_pod()

    def image(self) -> None:
        _, with_containerd = self.blocks("The image")
        self.machine.run(f"cat >settings <<'END'\n{self.blocks('The tools on a node')[0]}END")
        self.machine.run("systemctl start containerd; ctr --namespace k8s.io images import kubernetes.tar")
        self.type(with_containerd)
        self.assertIn("etcd Version: 3.7.", self.type(f"ctr --namespace k8s.io run --rm {with_containerd.split()[-1]} once etcd --version"))

    def init(self) -> None:
        (commands,) = self.blocks("A new cluster")
        self.machine.run(commands.replace("\nEND\n", f"\n{Path(__file__).with_name('kubeadm.yaml').read_text()}END\n"))
        self.node.connect()
        self.node.eventually(lambda: is_ready(self.node.api.call("GET", "/api/v1/nodes/a")), "the node is ready")
        self.assert_store_is("kvd")

    def pod(self) -> None:
        self.run_a_new_pod()
        self.node.eventually(lambda: is_ready(self.node.api.call("GET", "/api/v1/namespaces/kube-system/pods/etcd-a")), "kvd is ready")
        in_pod = "kubectl -n kube-system exec etcd-a --"
        self.assertIn("started, a, https://10.0.0.1:2380", self.node.type_on_host(f"{in_pod} {ETCDCTL} member list"))
        self.node.type_on_host(f"{in_pod} {ETCDCTL} snapshot save /tmp/saved.db; {in_pod} etcdutl snapshot status /tmp/saved.db")
        self.assertRegex(self.type(self.blocks("The tools on a node")[1]), "(?s)0 errors.*pods/.*kind: Namespace")

    def restore_the_cluster(self, objects: dict) -> None:
        """restore.snap must have these objects."""
        stop, restore = self.blocks("Restore the whole cluster")
        self.type(stop)
        self.type(restore)
        self.assert_works_with(objects)

    def restore(self) -> None:
        guide = (testenv.MANUAL / "man/guides/kubernetes.md").read_text(encoding="utf-8")
        self.write()
        before = self.stored()
        self.machine.run(re.search(r"(?m)^0 \* \* \* \* root (.*)", guide)[1])
        self.machine.run("cp $(ls -t $(find /mnt/backup/kvd -name '*.snap') | head -1) restore.snap")
        self.write()
        self.restore_the_cluster(before)

    def await_archive(self) -> None:
        """Waits until the backup service can restore all writes so far."""
        self.machine.run(AWAIT_ARCHIVE)

    def continuous(self) -> None:
        """The wanted state is in no backup, only in the archive of the log."""
        setup, go_back = self.blocks("Continuous backups")
        self.type(setup)
        self.assertEqual(self.machine.run("systemctl is-enabled kvd-archive; systemctl is-active kvd-archive"), "enabled\nactive\n")
        self.write()
        before = self.stored()
        moment = self.machine.run("sleep 2; date '+%F %T'; sleep 2").strip()
        self.write()
        self.await_archive()
        self.type(go_back.replace(EXAMPLE_TIME, moment))
        self.restore_the_cluster(before)
        self.await_archive()

    def power_cut(self) -> None:
        acknowledged = self.stored()
        wanted = len(acknowledged) + WRITES_BEFORE_THE_CUT
        has_backups = "enabled" in self.machine.run("sync; systemctl is-enabled kvd-archive || true").split()

        def write() -> None:
            while self.machine.is_running():
                try:
                    acknowledged.update(self.write())
                except UNAVAILABLE:
                    time.sleep(0.1)

        writers = [threading.Thread(target=write, daemon=True) for _ in range(WRITERS)]
        for writer in writers:
            writer.start()
        self.node.eventually(lambda: len(acknowledged) >= wanted, "the writes are under way")
        self.machine.run("echo lost >unsynced")
        self.machine.cut_power()
        for writer in writers:
            writer.join()
        self.machine.boot()
        self.assertEqual(self.machine.run("cat unsynced 2>/dev/null || true; rm -f unsynced"), "", "the cut loses what is not synced")
        self.node.await_api()
        stored = self.stored()
        self.assertEqual({name: stored.get(name) for name in acknowledged}, acknowledged)
        self.run_a_new_pod()
        if has_backups:
            self.await_archive()

    def move(self) -> None:
        """The cluster goes to etcd first, which saves a second `kubeadm init`."""
        stop, save, restore, tell_kubeadm = self.blocks("Rollback to etcd")
        self.assertIn(ETCD_IMAGE, restore)
        self.machine.run("ctr --namespace k8s.io images import etcd.tar")
        self.write()
        before = self.stored()
        for commands in (stop, save, restore):
            self.type(commands)
        self.node.await_api()
        self.type(tell_kubeadm)
        self.assert_store_is("etcd")
        self.assertEqual(self.stored(), before)

        before |= self.write()
        for commands in self.blocks("Move a cluster from etcd"):
            self.type(commands)
        self.assert_store_is("kvd")
        self.assert_works_with(before)
        config = self.node.api.call("GET", "/api/v1/namespaces/kube-system/configmaps/kubeadm-config")["data"]["ClusterConfiguration"]
        self.assertIn("imageRepository: registry.example/kvd\n", config)
