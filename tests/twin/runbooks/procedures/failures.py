"""etcd's page "Failure modes"."""

import time

from runbooks.lab import peers


def follower_and_leader(lab):
    """The cluster works while any one member is down."""
    cluster = lab.cluster()
    for position in (2, 0):
        others = lab.leader_first(cluster)
        failed = others.pop(position)
        failed.kill()
        lab.check_data(others)
        failed.start()
        lab.check(cluster)


def majority(lab):
    """Writes stop without a majority. They resume with it, and a lease outlasts an outage that is longer than its TTL."""
    *failed, survivor = cluster = lab.leader_first(lab.cluster())
    lease = lab.run("etcdctl lease grant 20").split()[1]
    lab.run(f"etcdctl put leased 1 --lease {lease}")
    for one in failed:
        one.kill()
    lab.fails(survivor.ctl("put unsure 1", seconds=2))
    time.sleep(20)
    lab.run(survivor.ctl("get app/1 --consistency s"), "app/1")
    for one in failed:
        one.start()
    survivor.serves()
    lab.run(f"etcdctl lease keep-alive --once {lease}; etcdctl get leased", "leased\n1")
    lab.check(cluster)


def partition(lab):
    """A leader that is cut off serves no stale data, and catches up afterwards."""
    leader, *others = cluster = lab.leader_first(lab.cluster())
    lab.run(f"ip link set {leader.name} nomaster")
    lab.check_data(others)
    leader.fails(leader.ctl("get app/1", seconds=2))
    lab.run(f"ip link set {leader.name} master lan")
    lab.check(cluster)


def bootstrap_again(lab):
    """After a bootstrap in which members were missing, delete the data and use a new token."""
    cluster = lab.machines()
    cluster[0].start(initial_cluster=peers(cluster), initial_cluster_token="first")
    lab.fails(cluster[0].ctl("endpoint health", seconds=3))
    cluster[0].destroy()
    lab.bootstrap(cluster, initial_cluster_token="second")


def late_member(lab):
    """Two of three initial members serve clients, and the third is started later."""
    cluster = lab.machines()
    for one in cluster[:2]:
        one.start(initial_cluster=peers(cluster))
    if not lab.attempt("serve without the third member", lambda: cluster[0].serves(unless="waiting for m3 .*--bootstrap-expect")):
        for one in cluster[:2]:
            one.stop()
            one.start(bootstrap_expect=2)
    lab.check_data(cluster[:2])
    cluster[2].start(initial_cluster=peers(cluster))
    lab.check(cluster)
