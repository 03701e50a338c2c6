"""etcd's pages "Clustering Guide" and "Configuration options", and those on containers and StatefulSets."""

from pathlib import Path

from runbooks import dns
from runbooks.lab import peers
from runbooks.machines import DOMAIN, flags, require


def static(lab):
    """Bootstrap from a list of members, and then drop the options that were only needed for that."""
    cluster = lab.cluster(initial_cluster_token="first")
    for one in cluster:
        one.stop()
        one.launch("etcd " + flags({name: value for name, value in one.options.items() if not name.startswith("initial_")}))
        one.serves()
    lab.check(cluster)


def wrong_lists(lab):
    """A member that is missing from its list, or is there with another URL, does not start until that is corrected."""
    one = lab.machine()
    for wrong in ("other=http://10.0.0.1:2380", "m1=http://10.0.0.1:2390"):
        one.start(initial_cluster=wrong)
        require(one.exits() != 0, f"{wrong} is accepted")
    lab.bootstrap([one])


def stranger(lab):
    """A machine that lists members of a running cluster as its fellows does not get in."""
    cluster, extra = lab.cluster(), lab.machine()
    extra.start(initial_cluster=peers([*cluster[:2], extra]))
    lab.fails(extra.ctl("put app/stranger 1", seconds=8))
    lab.check(cluster)


def _discover(lab, cluster, **options):
    for one in cluster:
        one.start(**options)
    if not lab.attempt("discovery", lab.check, cluster):
        for one in cluster:
            one.exits()
        lab.bootstrap(cluster, **dict.fromkeys(options))


def discovery_service(lab):
    """Members find each other through another cluster."""
    service = lab.machine()
    service.start()
    lab.until(service.ctl("put /_etcd/registry/ours/_config/size 3"))
    _discover(lab, lab.machines(), discovery_endpoints=service.client_url, discovery_token="ours")


def discovery_dns(lab):
    """Members find each other through SRV records."""
    cluster = lab.machines()
    dns.publish("etcd-server", 2380, cluster)
    for one in cluster:
        one.set_urls(host=f"{one.name}.{DOMAIN}")
    _discover(lab, cluster, discovery_srv=DOMAIN)


def clients_from_dns(lab):
    """etcdctl finds its endpoints through SRV records."""
    dns.publish("etcd-client-blue", 2379, lab.cluster(1))
    lab.run(f"env -u ETCDCTL_ENDPOINTS etcdctl --discovery-srv {DOMAIN} --discovery-srv-name blue get app/1", "app/1")


def configuration(lab):
    """Start from a YAML file, and then from options in an environment that has unrelated ETCD_ variables."""
    one = lab.machine()
    settings = one.options | {"initial_cluster": peers([one]), "watch_progress_notify_interval": 5_000_000_000, "max_request_bytes": 2000}
    Path("etcd.yml").write_text("".join(f"{name.replace('_', '-')}: {value}\n" for name, value in settings.items()))
    one.launch("ETCD_CONFIG_FILE=etcd.yml etcd")
    lab.check([one])
    lab.fails(f"etcdctl put large {'x' * 3000}", "request is too large")
    lab.environment.update(ETCD_VERSION="v3.7.0", ETCD_TOKEN="ours", ETCD_PEER="m2", ETCD_PORT="tcp://10.0.0.1:2379")
    one.restart(feature_gates="InitialCorruptCheck=true,CompactHashCheck=true", corrupt_check_time="2h", max_wals=3)
    lab.run(f"etcdctl put large {'x' * 3000}")
    lab.check([one])


def container(lab):
    """Replace a container whose volume is the data directory, and one whose volume is only member/."""
    for mount_point in ("", "member"):
        one = lab.machine()
        lab.written.clear()
        for _ in range(2):
            lab.run(f"mkdir -p {one.name}/volume/lost+found {one.data / mount_point}")
            lab.run(f"mount --bind {one.name}/volume {one.data / mount_point}")
            lab.bootstrap([one], listen_client_urls="http://0.0.0.0:2379", listen_peer_urls="http://0.0.0.0:2380")
            one.run("env -u ETCDCTL_ENDPOINTS etcdctl put inside 1", "OK")
            one.stop()
            lab.run(f"umount {one.data / mount_point}; rm -r {one.data}")


def stateful_set(lab):
    """Pods with DNS names, probes, and the log in DATA_DIR/wal: scale up, roll out the new list, and restore."""
    pods = lab.machines(4)
    for pod in pods:
        pod.set_urls(host=f"{pod.name}.{DOMAIN}")
        pod.options.update(wal_dir=pod.data / "wal", listen_client_urls="http://0.0.0.0:2379", listen_peer_urls="http://0.0.0.0:2380",
                           listen_metrics_urls="http://0.0.0.0:8080")
    lab.bootstrap(pods[:3])
    lab.add(pods[3])
    for pod in reversed(pods[:3]):
        pod.restart(initial_cluster=peers(pods), initial_cluster_state="existing")
        lab.until(f"curl -fsS {pod.address}:8080/livez {pod.address}:8080/readyz", "^ok\nok$")
    lab.check(pods)
    lab.backup(pods[0])
    for pod in pods:
        pod.destroy()
    lab.restore(pods[:3])
    lab.bootstrap(pods[:3])
