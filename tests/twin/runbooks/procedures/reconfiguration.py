"""etcd's page "Runtime reconfiguration"."""

from runbooks.lab import peers
from runbooks.machines import require


def resize(lab):
    """Grow from one member to five, and shrink to three by removing the leader and a follower."""
    cluster = lab.cluster(1) + lab.machines(4)
    for one in cluster[1:]:
        lab.add(one)
    lab.check(cluster)
    for position in (0, 1):
        cluster = lab.leader_first(cluster)
        removed = cluster.pop(position)
        lab.use(cluster)
        lab.remove(removed)
        removed.exits()
        lab.check(cluster)


def replace_failed(lab):
    """Replace a failed machine. If it comes back with its data, it exits."""
    failed, *others = lab.cluster()
    failed.kill()
    lab.check_data(others)
    lab.remove(failed)
    lab.add(new := lab.machine())
    failed.start()
    failed.exits()
    require("removed" in failed.log(), f"the log does not say why: {failed.log()[-700:]}")
    lab.check([*others, new])


def change_urls(lab):
    """Change the client URL of a member by a restart, and its peer URL by an update and a restart."""
    one, *_ = cluster = lab.cluster()
    one.restart(listen_client_urls="http://10.0.0.1:3379", advertise_client_urls="http://10.0.0.1:3379")
    lab.check(cluster)
    lab.reconfigure(f"update {lab.id_of(one)} --peer-urls=http://10.0.0.1:3380", "updated in cluster")
    one.restart(listen_peer_urls="http://10.0.0.1:3380", initial_advertise_peer_urls="http://10.0.0.1:3380")
    lab.check(cluster)


def migrate_member(lab):
    """Take a member's data to a machine with another address."""
    (old, *others), new = lab.cluster(), lab.machine()
    old.stop()
    lab.check_data(others)
    lab.run(f"mkdir {new.data}; tar -C {old.data} -c member | tar -C {new.data} -x")
    lab.reconfigure(f"update {lab.id_of(old)} --peer-urls={new.peer_url}")
    new.start(name=old.name)
    lab.check([new, *others])


def learner(lab):
    """Add a learner and promote it, with the mistakes that are possible on the way."""
    (first,), new = lab.cluster(1), lab.machine()
    lab.announce(new, "--learner")
    lab.fails("etcdctl member add m3 --peer-urls=http://10.0.0.3:2380 --learner", "too many learner members")
    lab.fails(f"etcdctl member promote {lab.id_of(new)}", "in sync with leader")
    lab.fails(f"etcdctl member promote {lab.id_of(first)}", "can only promote a learner member")
    lab.fails("etcdctl member promote abc", "member not found")
    new.start()
    new.serves("s")
    lab.until("etcdctl member list", "started, m2, .*, true")
    lab.reconfigure(f"promote {lab.id_of(new)}", "promoted in cluster")
    lab.check([first, new])


def wrong_address(lab):
    """A member was added with a wrong address, so it cannot join. Remove it and add it again."""
    cluster, new = lab.cluster(), lab.machine()
    wrong = lab.reconfigure("add m4 --peer-urls=http://10.0.0.4:2390").split()[1]
    new.start(initial_cluster=peers([*cluster, new]), initial_cluster_state="existing")
    lab.fails(new.ctl("get app/1", seconds=5))
    new.stop()
    lab.reconfigure(f"remove {wrong}")
    lab.add(new)
    lab.check([*cluster, new])


def strict_check(lab):
    """While a member is down, the removal of another one is refused."""
    *others, down = lab.leader_first(lab.cluster())
    down.kill()
    lab.check_data(others)
    lab.fails(others[0].ctl(f"member remove {lab.id_of(others[1])}"), "unhealthy cluster|not enough started members")
    down.start()
    lab.check([*others, down])
