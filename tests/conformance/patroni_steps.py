"""Patroni, which manages PostgreSQL clusters: steps of two of its nodes, with its own client and authentication."""

import logging
import subprocess

import testenv
from patroni.dcs.etcd3 import Etcd3
from patroni.version import __version__
from steps import Steps
from waiting import wait_until

IS_PATRONI_4 = int(__version__.split(".")[0]) >= 4  # some methods have more arguments than in 3.0
if IS_PATRONI_4:
    from patroni.postgresql.mpp import Null

SCOPE = "/service/main/"
# Commands that enable authentication, in this order.
USERS = ("user add root:rootpw", "user grant-role root root", "role add patroni",
         f"role grant-permission patroni readwrite {SCOPE} --prefix", "user add patroni:patronipw",
         "user grant-role patroni patroni", "auth enable")


def enable_users(server) -> None:
    for words in USERS:
        subprocess.run([testenv.tool("etcdctl", "etcd-client"), f"--endpoints={server.endpoint}", *words.split()],
                       env=testenv.environment(), check=True, capture_output=True, timeout=60 * testenv.time_scale())


def position(cluster) -> int:
    return (cluster.status if IS_PATRONI_4 else cluster).last_lsn


class Node:
    """A node of Patroni. Each call is a step of the transcript."""

    def __init__(self, steps: Steps, server, name: str):
        self.steps, self.name = steps, name
        # Patroni reads the list of members before it logs in, and retries forever if that is refused.
        self.dcs = Etcd3({"name": name, "scope": "main", "ttl": 30, "loop_wait": 10, "retry_timeout": 10 * testenv.time_scale(),
                          "host": server.endpoint, "username": "patroni", "password": "patronipw"}, *([Null()] if IS_PATRONI_4 else []))

    def __call__(self, method: str, *arguments, **more):
        known = []
        if IS_PATRONI_4 and method in ("update_leader", "delete_leader"):
            self.wait_for("the leader", lambda cluster: cluster.leader)
            known = [self.dcs.get_cluster() if method == "update_leader" else self.dcs.get_cluster().leader]
        return self.steps(f"patroni {self.name} {method}{arguments!r}", lambda: getattr(self.dcs, method)(*known, *arguments, **more))

    def wait_for(self, what: str, holds) -> None:
        """Waits until `holds` is true for the cluster as the node sees it. The node learns of changes from its watch."""
        wait_until(lambda: holds(self.dcs.get_cluster()), f"patroni: {what}")

    def show(self) -> None:
        cluster = self.dcs.get_cluster()
        self.steps(f"patroni {self.name} get_cluster", lambda: (
            cluster.initialize, cluster.config and cluster.config.data, cluster.leader and cluster.leader.name, position(cluster),
            sorted((member.name, member.data) for member in cluster.members),
            cluster.failover is not None and (cluster.failover.leader, cluster.failover.candidate)))


def patroni_steps(transcript, server) -> None:
    logging.getLogger("patroni").setLevel(logging.CRITICAL)  # its watches are still running when the servers stop
    enable_users(server)
    steps = Steps(transcript)
    one, two = Node(steps, server, "one"), Node(steps, server, "two")
    first_start(one, two)
    fail_over(one, two)
    one("delete_cluster")


def first_start(one: Node, two: Node) -> None:
    one("initialize", True, "7000000000000000001")
    two("initialize", True, "7000000000000000002")
    one("set_config_value", '{"ttl":30}')
    one("touch_member", {"conn_url": "postgres://127.0.0.1:5432/postgres", "state": "running"})
    two("touch_member", {"conn_url": "postgres://127.0.0.1:5433/postgres", "state": "running"})
    one("attempt_to_acquire_leader")
    two("attempt_to_acquire_leader")
    one("update_leader", 100, {"slot": 90})
    for node in (one, two):
        node.wait_for("the leader and its position", lambda cluster: cluster.leader and position(cluster) == 100)
        node.show()


def fail_over(one: Node, two: Node) -> None:
    one("manual_failover", "one", "two")
    two.wait_for("the order to fail over", lambda cluster: cluster.failover)
    two.show()
    two.dcs.event.clear()
    one("delete_leader")
    two("watch", None, 30 * testenv.time_scale())  # returns as soon as the leader is gone
    two("attempt_to_acquire_leader")
    two("manual_failover", "", "")
    one.wait_for("the next leader", lambda cluster: cluster.leader and cluster.leader.name == "two" and not cluster.failover)
    one.show()
