"""etcd's page "Disaster recovery"."""

from runbooks.lab import original
from runbooks.machines import flags, require


def restore(lab):
    """Restore a snapshot on each member, and start them without the initial options."""
    cluster = lab.cluster()
    revision = lab.revision()
    lab.backup(cluster[0])
    lab.run("etcdutl --write-out=table snapshot status backup.db", rf"(?s)TOTAL KEYS.* {revision} \W +1 ")
    lab.check(cluster)
    for one in cluster:
        one.destroy()
    lab.restore(cluster, "--initial-cluster-token second")
    for one in cluster:
        one.launch("etcd " + flags({name: value for name, value in one.options.items() if not name.startswith("initial_")}))
    lab.check(cluster)
    if not lab.attempt("read at the revision of the backup", lab.run, f"etcdctl get app/1 --rev {revision}"):
        require(lab.revision() > revision, "the revision has gone back")


def other_machines(lab):
    """Restore with other members, at the addresses of which an old member still looks for its own."""
    old, *reused = lab.cluster()
    lab.backup(old)
    lab.check([old, *reused])
    for one in reused:
        one.destroy()
    cluster = [*reused, lab.machine()]
    lab.restore(cluster, "--initial-cluster-token second")
    lab.bootstrap(cluster)
    lab.fails(old.ctl("put app/old 1", seconds=2))


def bump_revision(lab):
    """After a restore with a higher revision, a watch from an old revision is told to start over."""
    (one,) = lab.cluster(1)
    revision = lab.revision()
    lab.backup(one)
    one.destroy()
    lab.restore([one], "--bump-revision 5000 --mark-compacted")
    one.start()
    lab.until("etcdctl get app/1 -w json | jq .header.revision", f"^{revision + 5000}$")
    lab.fails(f"etcdctl watch app/1 --rev {revision + 1}", "required revision has been compacted")
    lab.check([one])


def integrity(lab):
    """A restore accepts neither a damaged snapshot nor a directory that has data."""
    (one,) = lab.cluster(1)
    lab.backup(one)
    lab.check([one])
    lab.run("LC_ALL=C sed s,app/1,app/7, backup.db >damaged.db")
    lab.fails("etcdutl snapshot restore damaged.db --data-dir new", "sha256|checksum")
    one.stop()
    lab.fails(f"etcdutl snapshot restore backup.db --data-dir {one.data}", "empty")
    lab.bootstrap([one])


def copy_database(lab):
    """Use a copy of member/snap/db as the backup."""
    (one,) = lab.cluster(1)
    one.stop()
    if not lab.attempt("copy member/snap/db", lab.run, f"cp {one.data}/member/snap/db backup.db"):
        lab.run(f"cp -r {one.data}/member/snap/db backup.db")
    lab.backed_up = lab.written
    one.destroy()
    lab.restore([one], "--skip-hash-check")
    lab.bootstrap([one])


def from_database(lab):
    """Restore straight from member/snap/db of a directory that is left."""
    (one,) = lab.cluster(1)
    one.stop()
    lab.run(f"mv {one.data} left")
    lab.run("etcdutl hashkv left/member/snap/db", r"^\d+, 2, -1$")
    lab.run(f"etcdutl snapshot restore left/member/snap/db --skip-hash-check --data-dir {one.data}")
    one.start()
    lab.check_data([one])


def original_etcdutl(lab):
    """Restore with etcd's own etcdutl, which is still installed on the machine."""
    (one,) = lab.cluster(1)
    lab.backup(one)
    one.destroy()
    lab.run(f"{original('etcdutl')} snapshot restore backup.db --data-dir {one.data}")
    one.start()
    if not lab.attempt("start on etcd's files", one.serves):
        one.run(f"kvd move {flags(one.options)}")
        one.start()
    lab.check_data([one])


def separate_log(lab):
    """Restore a member whose log is on another disk."""
    (one,) = lab.cluster(1, wal_dir="m1/log")
    lab.backup(one)
    lab.check([one])
    one.destroy()
    lab.run("rm -r m1/log")
    lab.restore([one])
    lab.bootstrap([one])


def force_new_cluster(lab):
    """Continue with one member after the others are lost, and add them again. Then the same happens once more."""
    survivor, *others = cluster = lab.cluster()
    for _ in range(2):
        for one in others:
            one.destroy()
        survivor.restart(force_new_cluster="true")
        lab.check([survivor])
        survivor.restart(force_new_cluster=None)
        for one in others:
            lab.add(one)
        lab.check(cluster)


def force_left_in_unit(lab):
    """The majority is lost a second time, while the option is still set from the first."""
    survivor, other = lab.cluster(2)
    other.destroy()
    survivor.restart(force_new_cluster="true")
    lab.check([survivor])
    lab.add(other)
    lab.check([survivor, other])
    other.destroy()
    survivor.stop()
    survivor.start()
    if not lab.attempt("force again", lambda: survivor.serves(unless="--force-new-cluster has no effect")):
        survivor.stop()
        survivor.run(f"kvd recover --data-dir {survivor.data}")
        survivor.start()
    lab.check([survivor])


def force_before_stopping_others(lab):
    """Reduce a cluster to one member, and stop the others only afterwards."""
    one, *others = lab.cluster()
    one.stop()
    one.start(force_new_cluster="true")
    forced = lab.attempt("force beside a majority", one.serves)
    for other in others:
        other.kill()
    if not forced:
        one.start()
    lab.check([one])


def force_elsewhere(lab):
    """Force a new cluster from a copy of member/, on a machine with another name and address."""
    cluster, (first, second) = lab.cluster(), lab.machines(2)
    for one in cluster:
        one.stop()
    lab.run(f"mkdir {first.data}; cp -a {cluster[0].data}/member {first.data}")
    first.start(force_new_cluster="true")
    lab.check_data([first])
    ids = lab.run("etcdctl member list | cut -d , -f 1").split()
    require(len(ids) == 1, f"the members are {ids}")
    lab.reconfigure(f"update {ids[0]} --peer-urls {first.peer_url}")
    first.restart(force_new_cluster=None)
    lab.add(second)
    lab.check([first, second])
