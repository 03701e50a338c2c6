"""One case of the table `disks`. disks.py runs this program as the first process of new mount and PID namespaces.

Its argument is a Job in JSON. It prints the figures and their details in JSON.
"""

import json
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import disk_samples
from block_devices import ClusterOnDisks
from disk_samples import MEMORY, MINUTE, Sample
from load import resident_mib
from real_pods import ControlPlane
from results import number
from server import Server

DELAY_SECONDS = 0.2  # of each request to the slow disk
SETTLING_SECONDS = 1  # for the work that follows a start


@dataclass(frozen=True)
class Case:
    slow: str = ""  # the role of the member with the slow disk, when the load begins
    puts_per_second: int = 200
    seconds: float = 30
    has_api_server: bool = False


CASES = {
    "healthy disks": Case(),
    "slow follower": Case("follower"),
    "slow leader": Case("leader"),
    "light load": Case(puts_per_second=20, seconds=15),
    "API server at a slow follower": Case("follower", puts_per_second=50, seconds=15, has_api_server=True),
}


@dataclass(frozen=True)
class Job:
    kind: str
    case: str
    seconds: float
    go_client: str
    etcd: str  # path of another etcd than the usual one
    logs: str  # the directory to which the logs are copied, if any


def peak_mib(server: Server) -> float:
    assert server.process
    return int(Path(f"/proc/{server.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def start_client(job: Job, cluster: ClusterOnDisks, chosen: Server, processes: ExitStack) -> subprocess.Popen:
    """Returns when the client is connected. An API server has only the endpoint of the `chosen` member."""
    case, target = CASES[job.case], f"--endpoints={cluster.endpoints}"
    if case.has_api_server:
        ControlPlane(chosen, processes, controllers=())
        target = f"--kubeconfig={chosen.directory / 'kubeconfig'}"
    client = processes.enter_context(subprocess.Popen(
        [job.go_client, target, f"--puts={case.puts_per_second}", f"--duration={job.seconds}s"],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
    processes.callback(client.kill)
    if not (client.stdout and client.stdout.readline()):
        raise subprocess.CalledProcessError(client.wait(), client.args)
    return client


def run_load(client: subprocess.Popen, output: Path, watched: Server) -> list[tuple[float, float]]:
    """Returns the memory of the `watched` member in each second, with the time."""
    memory = []
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(client.communicate, "\n")
        while wait([running], timeout=1).not_done:
            if not watched.is_running():
                client.kill()
                raise SystemExit(f"{watched.name} has ended with {watched.exit_status()}")
            memory.append((time.time(), resident_mib(watched)))
    output.write_text(running.result()[0])
    if client.returncode != 0:
        raise subprocess.CalledProcessError(client.returncode, client.args)
    return memory


def observe(job: Job, cluster: ClusterOnDisks, processes: ExitStack) -> dict:
    case, output = CASES[job.case], cluster.directory / "samples.jsonl"
    chosen = cluster.leader() if case.slow == "leader" else cluster.follower()
    client = start_client(job, cluster, chosen, processes)
    time.sleep(SETTLING_SECONDS)
    leader = cluster.leader()
    if case.slow:
        if (chosen is leader) != (case.slow == "leader"):
            raise SystemExit("the leader has changed before the load began; is the machine overloaded?")
        cluster.disks[chosen].delay(DELAY_SECONDS)
    began = time.time()
    memory = run_load(client, output, chosen)
    if ended := [server.name for server in cluster.servers if not server.is_running()]:
        raise SystemExit(f"members have ended during the load: {', '.join(ended)}")
    peaks = {server.name: peak_mib(server) for server in cluster.servers}
    samples = [Sample(**json.loads(line)) for line in output.read_text().splitlines()]
    details = [f"slow disk: {chosen.name if case.slow else 'none'}; leader: {leader.name} at first, {cluster.leader().name} at the end",
               f"{MEMORY}, MiB: " + ", ".join(f"{name} {number(peak)}" for name, peak in peaks.items()), *disk_samples.details(samples)]
    if job.seconds > MINUTE:
        details += [f"by minute, with the memory of {chosen.name}:", *disk_samples.by_minute(samples, began, job.seconds, memory)]
    return {"figures": disk_samples.figures(samples) | {MEMORY: max(peaks.values())}, "details": details}


def copy_logs(cluster: ClusterOnDisks, target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    for server in cluster.servers:
        shutil.copy(server.log_path, target / f"{server.name}.log")
    for path in (*cluster.directory.glob("samples.jsonl"), *cluster.directory.glob("*/kubernetes.log")):
        shutil.copy(path, target)


def main(job: Job) -> None:
    has_api_server = CASES[job.case].has_api_server
    flags = ("--watch-progress-notify-interval=5s",) if has_api_server else ()  # as kubeadm sets it
    cluster = ClusterOnDisks(job.kind, 3, flags=flags, tls=has_api_server, program=job.etcd if job.kind == "etcd" else "")
    with cluster, ExitStack() as processes:
        if job.logs:
            processes.callback(copy_logs, cluster, Path(job.logs))
        found = observe(job, cluster, processes)
    print(json.dumps(found))


if __name__ == "__main__":
    main(Job(**json.loads(sys.argv[1])))
