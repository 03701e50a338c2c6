"""etcd's pages "Maintenance" and "Performance", its tasks for operators, and its guides for upgrades and downgrades."""

from runbooks.lab import original
from runbooks.machines import eventually, flags, require

COMPACTED = "required revision has been compacted"


def log_retention(lab):
    """A member catches up although the others keep only a short log."""
    *others, late = cluster = lab.cluster(snapshot_count=10, snapshot_catchup_entries=5)
    late.stop()
    lab.check_data(others)
    lab.run(f"""curl -fsS '{others[0].client_url}/v3/kv/put?[1-300]' -d '{{"key": "eA=="}}'""")
    late.start()
    lab.check(cluster)


def compaction(lab):
    """Compact the history by hand, and then by age."""
    (one,) = lab.cluster(1, auto_compaction_mode="revision", auto_compaction_retention=1000)
    lab.run("etcdctl put k old; etcdctl put k new")
    revision = lab.revision()
    lab.run(f"etcdctl get k --rev {revision - 1}", "old")
    lab.run(f"etcdctl compact {revision}", f"^compacted revision {revision}$")
    lab.fails(f"etcdctl get k --rev {revision - 1}", COMPACTED)
    one.restart(auto_compaction_mode="periodic", auto_compaction_retention="2s")
    lab.check([one])
    eventually(lab.fails, f"etcdctl get k --rev {revision}", COMPACTED)


def defrag(lab):
    """Defragment all members through one endpoint."""
    cluster = lab.cluster()
    lab.run("for i in {1..8}; do head -c 1000000 /dev/urandom | etcdctl put large; done; etcdctl del large")
    lab.run(f"etcdctl compact --physical {lab.revision()}")
    lab.check(cluster)
    lab.run(cluster[0].ctl("defrag --cluster"), r"^(Finished defragmenting etcd member\[http://10.0.0.\d:2379\].*\n?){3}$")
    for one in cluster:
        require(lab.status(one)["dbSize"] < 2_000_000, f"{one.name} has not released the space")
    lab.check(cluster)


def defrag_offline(lab):
    """Defragment the directory of a stopped member."""
    (one,) = lab.cluster(1)
    one.stop()
    done = lab.attempt("etcdutl defrag", lab.run, f"etcdutl defrag --data-dir {one.data}")
    one.start()
    if not done:
        lab.until("etcdctl defrag")
    lab.check([one])


def _fill(lab):
    (one,) = lab.cluster(1, quota_backend_bytes=16 << 20)
    lab.fails("for i in {1..60}; do head -c 1000000 /dev/urandom | etcdctl put large; done", "database space exceeded")
    lab.until("etcdctl alarm list", r"^memberID:\d+ +alarm:NOSPACE$")
    lab.run("etcdctl -w table endpoint status", "NOSPACE")
    lab.run("etcdctl get app/1", "app/1")
    return one


def quota(lab):
    """Recover from the alarm NOSPACE: compact, defragment and disarm."""
    one = _fill(lab)
    status = "env -u ETCDCTL_ENDPOINTS etcdctl --endpoints=:2379 endpoint status -w json"
    revision = one.run(f"""{status} | grep -Eo '"revision":[0-9]+' | cut -d : -f 2""", r"^\d+$")
    lab.run(f"etcdctl compact {revision}; etcdctl defrag; etcdctl alarm disarm; etcdctl put small 1")
    lab.check([one])


def raise_quota(lab):
    """Recover from the alarm NOSPACE with a larger quota."""
    one = _fill(lab)
    one.restart(quota_backend_bytes=64 << 20)
    lab.run("etcdctl alarm disarm; head -c 1000000 /dev/urandom | etcdctl put large")
    lab.check([one])


def check_performance(lab):
    """etcdctl check perf reports a result, whichever the machine allows, and leaves no keys behind."""
    cluster = lab.cluster(1)
    lab.run("etcdctl check perf --load s || test $? = 1", r"(?s)(PASS|FAIL): Throughput.*\n(PASS|FAIL)$")
    lab.run("etcdctl get --prefix '' --keys-only", "^app/1$")
    lab.check(cluster)


def rolling_upgrade(lab):
    """Check health and versions, make a backup, and restart each member after it has handed over the leadership."""
    cluster = lab.cluster()
    lab.run("etcd --version", r"^etcd Version: 3\.7\.")
    lab.run("etcdutl version", r"^etcdutl version: 3\.7\.")
    lab.run("etcdctl version", r"^etcdctl version: 3\.7\.")
    lab.until("curl -fsS 10.0.0.1:2379/version | jq -r .etcdcluster", r"^3\.7\.0$")
    lab.backup(cluster[0])
    for one in lab.leader_first(cluster):
        leader, successor, _ = lab.leader_first(cluster)
        if one is leader:
            lab.run(f"etcdctl move-leader {lab.id_of(successor)}", "Leadership transferred from")
        one.restart()
        lab.until("etcdctl endpoint health | grep -c 'is healthy'", "^3$")
    lab.check(cluster)


def downgrade(lab):
    """Prepare the cluster for an earlier version of etcd."""
    (one,) = lab.cluster(1)
    lab.until("curl -fsS 10.0.0.1:2379/version | jq -r .etcdcluster", r"^3\.7\.0$")
    if not lab.attempt("etcdctl downgrade", lab.run, "etcdctl downgrade validate 3.6; etcdctl downgrade enable 3.6"):
        lab.run("kvctl snapshot save --format etcd back.db")
        one.destroy()
        lab.run(f"{original('etcdutl')} snapshot restore back.db --data-dir {one.data}")
        one.launch(f"{original('etcd')} {flags(one.options)}")
    lab.check_data([one])
