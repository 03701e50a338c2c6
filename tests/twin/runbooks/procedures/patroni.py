"""What Patroni's FAQ says about its store, with Patroni's own client, but without PostgreSQL."""

from outcomes import ERROR, Failed
from runbooks.machines import eventually, require


class _Node:
    def __init__(self, name, cluster, scope="main"):
        from patroni.dcs import get_dcs  # only these procedures need Patroni

        settings = {"name": name, "scope": scope, "ttl": 300, "loop_wait": 1, "retry_timeout": 10,
                    "etcd3": {"hosts": [f"{one.address}:2379" for one in cluster]}}
        self.name, self.dcs = name, get_dcs(settings)

    def cycle(self, leader):
        """One round of Patroni's loop, after which `leader` must hold the lock."""
        from patroni.exceptions import DCSError

        try:
            self.dcs.touch_member({"conn_url": f"postgres://{self.name}/postgres", "state": "running"})
            if not (seen := self.dcs.get_cluster()).leader:
                self.dcs.initialize(True, "7")
                self.dcs.set_config_value('{"ttl": 300}')
                self.dcs.attempt_to_acquire_leader()
        except DCSError as error:
            raise Failed(ERROR, str(error)) from None
        require(seen.leader and seen.leader.name == leader, f"{self.name} sees the leader {seen.leader}")


def _settle(lab, primary, *replicas):
    def cycle():
        primary.cycle(primary.name)
        lab.run(f"etcdctl get {primary.dcs.leader_path} --print-value-only", f"^{primary.name}$")

    eventually(cycle)
    for node in replicas:
        eventually(node.cycle, primary.name)


def _lock(lab):
    return lab.run("etcdctl get /service/main/leader -w json | jq -c .kvs", "lease")


def shared_store(lab):
    """Two Patroni clusters share the store. Change the configuration of one, and remove the other."""
    cluster = lab.cluster(1)
    primary, replica, other = _Node("a1", cluster), _Node("a2", cluster), _Node("b1", cluster, "other")
    _settle(lab, other)
    _settle(lab, primary, replica)
    version = primary.dcs.get_cluster().config[0]
    require(primary.dcs.set_config_value('{"pause": true}', version), "the change of the configuration is refused")
    require(not replica.dcs.set_config_value("{}", version), "a concurrent change is accepted")
    eventually(lambda: require(replica.dcs.get_cluster().config.data == {"pause": True}, "the replica does not see the change"))
    other.dcs.delete_cluster()
    lab.run("etcdctl get --prefix /service/other/ --count-only -w fields", '"Count" : 0')
    _settle(lab, primary, replica)


def store_maintenance(lab):
    """The primary keeps its lock through a compaction, a defrag, a rolling restart and a temporary loss of the majority."""
    cluster = lab.cluster()
    nodes = _Node("a1", cluster), _Node("a2", cluster)
    _settle(lab, *nodes)
    lock = _lock(lab)
    lab.run(f"etcdctl compact {lab.revision()}; etcdctl defrag --cluster")
    for one in cluster:
        one.restart()
        _settle(lab, *nodes)
    for one in cluster[:2]:
        one.kill()
    lab.fails(cluster[2].ctl("endpoint health", seconds=5))
    for one in cluster[:2]:
        one.start()
    lab.check(cluster)
    _settle(lab, *nodes)
    require(_lock(lab) == lock, "the lock was lost and taken again")


def store_recreated(lab):
    """The store is created again at the same addresses, and the running primary fills it again."""
    cluster = lab.cluster()
    nodes = _Node("a1", cluster), _Node("a2", cluster)
    _settle(lab, *nodes)
    for one in cluster:
        one.kill()
        lab.run(f"rm -r {one.data}/member")
    lab.written.clear()
    lab.bootstrap(cluster, initial_cluster_token="second")
    _settle(lab, *nodes)
    lab.run("etcdctl get /service/main/config", "ttl")
