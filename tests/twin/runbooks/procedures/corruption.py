"""etcd's page "Data Corruption". Its restore of the whole cluster is recovery/restore."""


def purge_state(lab):
    """Move member/snap away, so that the member builds its state again."""
    cluster = lab.cluster()
    one = cluster[2]
    one.stop()
    lab.run(f"cp -a {one.data} saved; mv {one.data}/member/snap snap")
    one.start(initial_cluster_state="existing")
    if not lab.attempt("start without member/snap", one.serves):
        lab.run(f"mv {one.data}/member member")
        one.start()
    lab.check(cluster)


def replace_member(lab):
    """Replace the member that the alarm CORRUPT names, and disarm the alarm."""
    *others, one = cluster = lab.cluster()
    alarm = f'{{"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": "{int(lab.id_of(one), 16)}"}}'
    lab.run(f"curl -fsS {others[0].client_url}/v3/maintenance/alarm -d '{alarm}'")
    lab.use(others)
    lab.run("etcdctl alarm list", "alarm:CORRUPT")
    one.stop()
    lab.run(f"mv {one.data} saved")
    lab.remove(one)
    lab.announce(one)
    one.start()
    lab.until("etcdctl alarm disarm")
    lab.run("etcdctl alarm list", "^$")
    lab.check(cluster)


def compare_hashes(lab):
    """All members, and a snapshot, have the same hash of a revision."""
    cluster = lab.cluster()
    revision = lab.revision()
    lab.check(cluster)
    common = lab.run(f"etcdctl endpoint hashkv --cluster --rev {revision} -w json | jq '.[].HashKV.hash' | uniq", r"^\d+$")
    lab.backup(cluster[0])
    lab.run(f"etcdutl hashkv backup.db --rev {revision}", f"^{common}, {revision}, -1$")
