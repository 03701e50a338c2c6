"""The steps of Kubespray's playbooks for etcd, with the checks that they make of the output."""

import json

from runbooks.lab import peers
from runbooks.machines import eventually, require, variables

HEALTHY = "etcdctl endpoint --cluster status; etcdctl endpoint --cluster health"


def _hosts(lab, count):
    hosts = lab.secure(lab.machines(count))
    for host in hosts:
        host.style = lambda options: f"{variables(options)} etcd"
        host.options.update(initial_cluster_token="k8s_etcd", proxy="off", metrics="basic", auto_compaction_retention=8, max_wals=5,
                            peer_client_cert_auth="True", experimental_initial_corrupt_check="True",
                            experimental_watch_progress_notify_interval="5s")
    return hosts


def _join(lab, cluster, new):
    """The services start before their members are added, and the service manager restarts those that exit."""
    for host in new:
        host.start(initial_cluster=peers(cluster + new), initial_cluster_state="existing")
    lab.until(HEALTHY)
    for host in new:
        lab.fails(f"etcdctl member list | grep -w {host.address}")
        lab.reconfigure(f"add {host.name} --peer-urls={host.peer_url}")
        cluster = [*cluster, host]
        eventually(_ensure_running, host, peers(cluster))
        eventually(lab.fails, f"etcdctl member add {host.name} --peer-urls={host.peer_url}", "Peer URLs already exists")
    lab.check(cluster)


def _ensure_running(host, members):
    if host.process.poll() is not None:
        host.start(initial_cluster=members)
    host.serves()


def _count_health(lab, healthy, unhealthy):
    code, out, err = lab.result("ETCDCTL_DIAL_TIMEOUT=5s ETCDCTL_COMMAND_TIMEOUT=5s etcdctl endpoint health")
    require(code != 0 and (out.count("is healthy"), err.count("is unhealthy")) == (healthy, unhealthy)
            and "Error: unhealthy cluster" in err, f"endpoint health exits with {code}, and prints {out!r} and the errors {err!r}")


def upgrade(lab):
    """Install, and then make a backup and restart each member with the state "existing"."""
    cluster = lab.bootstrap(_hosts(lab, 3))
    lab.run(HEALTHY)
    lab.backup(cluster[0])
    for host in cluster:
        lab.run(f"test -d {host.data}/member")
        host.restart(initial_cluster_state="existing")
        lab.until(f"curl -fsSk --cert pki/{host.name}.pem --key pki/{host.name}.key {host.client_url}/health")
    lab.check(cluster)


def add_and_remove(lab):
    """Add two nodes in one run, and remove one by the ID in the JSON list."""
    first, *new = _hosts(lab, 3)
    _join(lab, lab.bootstrap([first]), new)
    lab.use(new)
    members = json.loads(lab.run("etcdctl member list -w json"))["members"]
    lab.reconfigure(f"remove {next(one['ID'] for one in members if one['peerURLs'][0] == first.peer_url):x}")
    lab.check(new)


def recover_member(lab):
    """Count the healthy endpoints, remove the broken member, and join its node again."""
    *others, broken = lab.bootstrap(_hosts(lab, 3))
    broken.destroy()
    eventually(_count_health, lab, 2, 1)
    lab.remove(broken)
    _join(lab, others, [broken])


def recover_quorum(lab):
    """Take a snapshot of the last member, restore it there, and join the other nodes again."""
    survivor, *broken = lab.bootstrap(_hosts(lab, 3))
    for host in broken:
        host.destroy()
    _count_health(lab, 0, 3)
    lab.backup(survivor)
    survivor.destroy()
    lab.restore([survivor], "--initial-cluster-token k8s_etcd")
    _join(lab, lab.bootstrap([survivor]), broken)
