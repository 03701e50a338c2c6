"""What Talos does to its members. It has etcd's own client and etcdutl built in, and runs nothing from the image but the server."""

import json
from pathlib import Path

from runbooks.lab import original
from runbooks.machines import flags, require

GATES = "--feature-gates=InitialCorruptCheck=true --feature-gates=CompactHashCheck=true"
CONFINED = "prlimit --nofile=10240 setpriv --bounding-set=-all"


def _nodes(lab, count):
    for program in ("etcdctl", "etcdutl"):
        Path("bin", program).unlink()
        Path("bin", program).symlink_to(original(program))
    nodes = lab.secure(lab.machines(count))
    for node in nodes:
        # etcd ignores the variable, whereas it would refuse the option.
        node.style = lambda options: f"KVD_CONVERT_RESTORED=true {CONFINED} etcd {flags(options)} {GATES}"
        node.options.update(auto_tls="false", peer_auto_tls="false", listen_client_http_urls=f"https://{node.address}:2383",
                            watch_progress_notify_interval="5s", tls_min_version="TLS1.3")
        lab.run(f"mkdir -m 700 {node.data}; mount --bind {node.data} {node.data}")
    return nodes


def _start_with_data(node):
    """Only a member with an empty directory is told about its cluster."""
    node.start(initial_cluster=None, initial_cluster_state=None)
    node.serves()


def _wipe(node):
    node.kill()
    node.run(f"find {node.data} -mindepth 1 -delete")


def _join(lab, node):
    lab.announce(node, "--learner")
    node.start()
    node.serves("s")
    lab.reconfigure(f"promote {lab.id_of(node)}")


def _recover(lab, node):
    lab.run("etcdutl snapshot status backup.db")
    lab.restore([node], "--initial-cluster-token ''")
    _start_with_data(node)
    lab.check([node])


def recover(lab):
    """Bootstrap a wiped node from a snapshot, join another one, and reboot both."""
    first, second = nodes = _nodes(lab, 2)
    lab.bootstrap([first])
    lab.backup(first)
    lab.check([first])  # this write must be gone afterwards
    _wipe(first)
    _recover(lab, second)
    _join(lab, first)
    lab.check(nodes)
    for node in nodes:
        node.stop()
        _start_with_data(node)
    lab.check(nodes)


def replace_image(lab):
    """Go from etcd's image to the one under test and back, each time with a snapshot and a recovery."""
    (node,) = _nodes(lab, 1)
    tested = node.style

    def of_etcd(options):
        return f"{original('etcd')} {flags(options)} {GATES}"

    node.style = of_etcd
    lab.bootstrap([node])
    for style in (tested, of_etcd):
        lab.backup(node)
        _wipe(node)
        node.style = style
        _recover(lab, node)


def leave_and_join(lab):
    """The leader hands over, finds its ID in the list of alarms, removes itself, and joins again with an empty directory."""
    first, *others = nodes = _nodes(lab, 3)
    lab.bootstrap([first])
    for node in others:
        _join(lab, node)
    lab.check(nodes)
    leader, *rest = lab.leader_first(nodes)
    lab.run(leader.ctl(f"move-leader {lab.id_of(rest[0])}"))
    own = json.loads(lab.run(leader.ctl("alarm list -w json")))["header"]["member_id"]
    require(own == int(lab.id_of(leader), 16), f"the list of alarms names the member {own:x}")
    lab.use(rest)
    lab.remove(leader)
    _wipe(leader)
    _join(lab, leader)
    lab.check(nodes)
