"""What kubeadm does with its members, and "Operating etcd clusters for Kubernetes". tests/kubernetes runs kubeadm itself."""

from pathlib import Path

from certificates import Authority


def _node(lab):
    (node,) = lab.secure(lab.machines(1))
    node.options.update(listen_metrics_urls="http://127.0.0.1:2381", snapshot_count=10000, feature_gates="InitialCorruptCheck=true",
                        watch_progress_notify_interval="5s")
    lab.run(f"mkdir -m 700 {node.data}")
    return node


def _join(lab, node):
    lab.announce(node, "--learner")
    node.start()
    lab.reconfigure(f"promote {lab.id_of(node)}")
    node.until("curl -fsS 127.0.0.1:2381/readyz")


def _control_plane(lab, count):
    nodes = [_node(lab) for _ in range(count)]
    lab.bootstrap(nodes[:1], initial_cluster_state=None)
    for node in nodes[1:]:
        _join(lab, node)
    lab.check(nodes)
    return nodes


def reset_and_join(lab):
    """Reset the first node, and join it again."""
    first, *others = nodes = _control_plane(lab, 3)
    lab.use(others)
    lab.remove(first)
    first.stop()
    lab.run(f"rm -r {first.data}/*")
    lab.check(others)
    _join(lab, first)
    lab.check(nodes)


def failed_upgrade(lab):
    """Copy the directory of a running member, and put member/ back when the upgrade fails."""
    (node,) = _control_plane(lab, 1)
    lab.until(f"rm -rf saved; cp -r {node.data} saved")
    node.restart()
    lab.run("etcdctl put app/after-the-copy 1")
    node.stop()
    lab.run(f"rm -r {node.data}/member; cp -r saved/. {node.data}")
    node.start()
    lab.check([node])


def restore_to_new_directory(lab):
    """Restore without a name or URLs, point the manifest to the new directory, and later join another node."""
    (node,) = _control_plane(lab, 1)
    lab.backup(node)
    lab.run("etcdctl del app/1; etcdutl --data-dir restored snapshot restore backup.db")
    node.restart(data_dir="restored")
    lab.check_data([node])
    lab.reconfigure(f"update $(etcdctl member list | cut -d , -f 1) --peer-urls {node.peer_url}")
    _join(lab, second := _node(lab))
    lab.check([node, second])


def swap_member_folder(lab):
    """Restore to the default directory, and move its member/ into place. Then undo that."""
    (node,) = _control_plane(lab, 1)
    lab.backup(node)
    lab.check([node])
    latest, lab.written = lab.written, lab.backed_up
    node.stop()
    lab.run(f"etcdutl snapshot restore backup.db; mv {node.data}/member {node.data}/member.old; mv default.etcd/member {node.data}")
    lab.run("rmdir default.etcd")
    node.start()
    lab.check_data([node])
    node.stop()
    lab.run(f"rm -r {node.data}/member; mv {node.data}/member.old {node.data}/member")
    lab.written = latest
    node.start()
    lab.check([node])


def volume_snapshot(lab):
    """Put all members back to snapshots of their volumes."""
    nodes = _control_plane(lab, 3)
    pids = " ".join(str(node.process.pid) for node in nodes)
    lab.run(f"kill -STOP {pids}; tar -cSf volumes.tar m?/data; kill -CONT {pids}")
    lab.until("etcdctl put app/after-the-snapshot 1")
    for node in nodes:
        node.destroy()
    lab.run("tar -xf volumes.tar")
    for node in nodes:
        node.start()
    lab.check(nodes)


def rotate_ca(lab):
    """Trust both CAs, renew the certificates, and drop the old CA, each with a rolling restart."""
    nodes = _control_plane(lab, 3)

    def roll():
        for node in nodes:
            node.restart()
        lab.check(nodes)

    Authority(Path("next"))
    lab.run("cp -r pki old; cat next/ca.pem old/ca.pem >pki/ca.pem; cp next/ca.key pki")
    roll()
    lab.secure(nodes)
    roll()
    lab.run("cp next/ca.pem pki")
    roll()
    lab.fails("ETCDCTL_CERT=old/root.pem ETCDCTL_KEY=old/root.key " + nodes[0].ctl("get app/1", seconds=3))
