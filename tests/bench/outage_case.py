"""One case of the table `outages`. outages.py runs this program as the first process of new network, mount and PID namespaces.

Its argument is a Job in JSON. It prints a line when its clients are ready, and waits for a line of input before it begins the fault.
Then it prints the figures and their details in JSON.
"""

import json
import random
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import commands
import failover
import outage_records
import testenv
from api import Api, grpc
from certificates import LOOPBACK, Authority
from cluster import Cluster
from outage_clients import HELD_PREFIX, TTL_SECONDS, Clients
from outage_faults import FAULTS, VANISHED, Scene, all_cut_off
from outage_records import COMMAND, Record, Timeline
from user_api import UserApi
from waiting import wait_until

QUORUM = "quorum"  # in place of a member's role: no member hears another one
SETTLING_SECONDS = {"follower": 3, "leader": 5, QUORUM: 3}  # calls that begin earlier after the fault may fail
AFTERMATH_SECONDS = 2  # the clients go on for this long once all members serve again
RECOVERY_SECONDS_MAX = 150
READ_SECONDS = 1  # for each attempt to read from a member that may not serve yet
USER, PASSWORD = "root", "benchmark"


@dataclass(frozen=True)
class Setup:
    members: int = 3
    has_passwords: bool = False  # and TLS
    has_kubernetes: bool = False  # and TLS between the members
    flags: tuple[str, ...] = ()
    has_one_endpoint: bool = False


SETUPS = {
    "plain": Setup(),
    # Each command logs in. At the default cost, the hashes of a few clusters would use up a small machine.
    "TLS and passwords": Setup(has_passwords=True, flags=("--bcrypt-cost=4",)),
    "five members": Setup(members=5),
    "Kubernetes": Setup(has_kubernetes=True, flags=("--watch-progress-notify-interval=5s",)),  # as kubeadm sets it
}
QUORUM_SETUPS = {
    "one endpoint": Setup(has_one_endpoint=True),
    "three endpoints": Setup(),
    "one endpoint and passwords": replace(SETUPS["TLS and passwords"], has_one_endpoint=True),
    "three endpoints and passwords": SETUPS["TLS and passwords"],
}
ALL_SETUPS = SETUPS | QUORUM_SETUPS


@dataclass(frozen=True)
class Job:
    kind: str
    role: str
    fault: str
    setup: str
    seconds: float  # of the fault
    go_client: str
    etcd: str  # path of another etcd than the usual one
    logs: str  # the directory to which the logs are copied, if any


def create_cluster(job: Job) -> Cluster:
    """The data is in memory, so that cases that run side by side do not wait for each other's syncs."""
    subprocess.run([testenv.tool("mount", "mount"), "-t", "tmpfs", "tmpfs", "/run"], check=True)  # `ip netns` also writes there
    tempfile.tempdir = "/run"
    setup = ALL_SETUPS[job.setup]
    hosts, has_tls = failover.create_hosts(setup.members), setup.has_passwords or setup.has_kubernetes
    cluster = Cluster(job.kind, setup.members, flags=setup.flags, tls=has_tls, hosts=hosts,
                      program=job.etcd if job.kind == "etcd" else "")
    if has_tls:  # the cluster's own certificate is only valid for loopback
        path = cluster.servers[0].tls.certificate
        Authority(path.parent).issue(path.stem, ",".join([LOOPBACK, *(f"IP:{address}" for address in hosts.values())]))
    return cluster


def start_clients(job: Job, cluster: Cluster, processes: ExitStack) -> Clients:
    setup, control = ALL_SETUPS[job.setup], commands.client_of(job.kind, job.etcd)
    endpoints, options = [f"http://{server.endpoint}" for server in cluster.servers], []
    if setup.has_passwords:
        for step in (f"user add {USER}:{PASSWORD}", "role add root", f"user grant-role {USER} root", "auth enable"):
            commands.run([control, *step.split(), "--endpoints", cluster.endpoints], testenv.environment())
        files = cluster.servers[0].tls
        endpoints = [f"https://{server.ip_address}:{server.tls_port}" for server in cluster.servers]
        options = [f"--cacert={files.authority}", f"--cert={files.certificate}", f"--key={files.key}", f"--user={USER}:{PASSWORD}"]
    clients = Clients(cluster, processes)
    if setup.has_kubernetes:
        clients.start_kubernetes()
    if job.role == QUORUM:  # only clients that are prepared to wait it out
        patience = ["--timeout=0", "--rate=2", f"--ttl={2 * int(job.seconds) + 60}", f"--one-endpoint={setup.has_one_endpoint}"]
        clients.start_go(Path(job.go_client), endpoints, [*options, *patience])
    else:
        clients.start_go(Path(job.go_client), endpoints, options)
        clients.start_commands(control, endpoints, options)
    clients.await_events()
    return clients


def await_service(apis: list[Api]) -> None:
    """Waits until each member has answered a linearizable read."""
    def serves(api: Api) -> bool:
        with suppress(grpc.RpcError):
            return bool(api.range(b"any", timeout=READ_SECONDS))
        return False

    for api in apis:
        wait_until(partial(serves, api), f"{api.endpoint} serves", RECOVERY_SECONDS_MAX)


def observe(job: Job, cluster: Cluster, processes: ExitStack) -> tuple[list[Record], Timeline, int]:
    """The last result is the number of elections, which is that of new terms."""
    clients = start_clients(job, cluster, processes)
    connect = partial(UserApi, user=USER, password=PASSWORD) if ALL_SETUPS[job.setup].has_passwords else Api
    apis = {server: processes.enter_context(connect(server.endpoint)) for server in cluster.servers}
    await_service(list(apis.values()))
    print("ready", flush=True)
    input()
    # The fault may come at any time between two renewals. But the Go client gives up a lease whose first one is not answered in time.
    time.sleep(1 + random.uniform(0, TTL_SECONDS / 3))

    leader = cluster.leader(connect=connect)
    members = [leader, *(server for server in cluster.servers if server is not leader)]
    victim = members.pop(0 if job.role == "leader" else random.randrange(1, len(members)))
    term, fault = apis[leader].status().raftTerm, all_cut_off if job.role == QUORUM else FAULTS[job.fault]
    began = time.time()
    with fault(Scene(victim, members, apis[members[0]], job.seconds)):
        time.sleep(max(0, began + job.seconds - time.time()))
    healed = time.time()
    await_service(list(apis.values()))
    served = time.time()
    time.sleep(AFTERMATH_SECONDS)
    times = Timeline(began, began + SETTLING_SECONDS[job.role], healed, served, time.time())

    clients.stop()
    held = apis[members[0]].range(HELD_PREFIX.encode(), range_end=HELD_PREFIX.encode() + b"\xff", keys_only=True)
    clients.check_held([one.key.decode() for one in held.kvs])
    (cluster.directory / "fault.log").write_text(f"{job.role} {victim.name} at {victim.ip_address}: {job.fault}\n{times}\n")
    return list(clients.records), times, max(api.status().raftTerm for api in apis.values()) - term


def copy_logs(cluster: Cluster, target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    for server in cluster.servers:
        shutil.copy(server.log_path, target / f"{server.name}.log")
    for path in cluster.directory.rglob("*.log"):
        if "data" not in path.parts:
            shutil.copy(path, target)


def main(job: Job) -> None:
    with create_cluster(job) as cluster, ExitStack() as processes:
        if job.logs:
            processes.callback(copy_logs, cluster, Path(job.logs))
        records, times, elections = observe(job, cluster, processes)
    # No server can help the clients of a machine that has vanished, so that case only compares the two command-line clients.
    counted = [one for one in records if job.fault != VANISHED or one.name.startswith(COMMAND)]
    figures = outage_records.figures(counted, times, elections)
    print(json.dumps({"figures": figures, "details": outage_records.details(records, times)}))


if __name__ == "__main__":
    main(Job(**json.loads(sys.argv[1])))
