"""The operator's machine, with the steps that many procedures share."""

import json
import os
import re
import shlex
from pathlib import Path

import testenv
from certificates import LOOPBACK, Authority
from outcomes import COMPLETE, observe
from runbooks.machines import DOMAIN, PATIENCE_SECONDS, LabMachine, Shell, eventually, flags, require

PROGRAMS = {"etcd": "kvd", "etcdctl": "kvctl", "etcdutl": "kvsnap"}
ADDRESS = "10.0.0.254"


def peers(machines) -> str:
    return ",".join(f"{one.options['name']}={one.peer_url}" for one in machines)


def original(program: str) -> str:
    """Returns the path of etcd's own program."""
    return testenv.tool(program, "etcd-server")


class Lab(Shell):
    """A procedure cannot ask which server it has. `written` has the keys that the cluster must have below app/."""

    def __init__(self, server: str):
        work = Path("work").absolute()
        patience = f"{PATIENCE_SECONDS:.0f}s"
        environment = {name: value for name, value in testenv.environment().items() if not name.lower().endswith("_proxy")}
        super().__init__("operator", environment | {"PATH": f"{work}/bin:{testenv.bin_dir()}:{os.environ['PATH']}", "HOME": str(work),
                                                    "ETCDCTL_DIAL_TIMEOUT": patience, "ETCDCTL_COMMAND_TIMEOUT": patience})
        self.steps, self.written, self.backed_up, self.writes, self.machine_count = {}, set(), set(), 0, 0
        self.run("mkdir work; mount -t tmpfs -o size=3g tmpfs work; mkdir work/bin")
        os.chdir(work)
        for name, ours in PROGRAMS.items():
            Path("bin", name).symlink_to(original(name) if server == "etcd" else testenv.binary(ours))
        Path("hosts").write_text("127.0.0.1 localhost\n" + "".join(f"10.0.0.{i} m{i}.{DOMAIN}\n" for i in range(1, 10)))
        Path("resolv.conf").write_text(f"nameserver {ADDRESS}\n")
        self.run("mount --bind hosts /etc/hosts; mount --bind resolv.conf /etc/resolv.conf; ip link set lo up; "
                 f"ip link add lan address 02:00:00:00:00:01 up type bridge; ip address add {ADDRESS}/24 dev lan")

    def attempt(self, step: str, action, *arguments) -> bool:
        """Runs a step that kvd may refuse, if differences.py says so. The procedure then goes on as the error advises."""
        self.steps[step] = observe(action, *arguments)
        return self.steps[step].kind == COMPLETE

    def machine(self) -> LabMachine:
        self.machine_count += 1
        return LabMachine(self.machine_count, self)

    def machines(self, count: int = 3) -> list:
        return [self.machine() for _ in range(count)]

    def cluster(self, count: int = 3, **options) -> list:
        return self.bootstrap(self.machines(count), **options)

    def bootstrap(self, machines: list, **options) -> list:
        for one in machines:
            one.start(**{"initial_cluster": peers(machines), "initial_cluster_state": "new"} | options)
        self.check(machines)
        return machines

    def secure(self, machines: list, hosts: str = "") -> list:
        """Issues or renews certificates in pki/, and configures mutual TLS for clients and peers."""
        authority = Authority(Path("pki").absolute())
        for one in machines:
            files = authority.issue(one.name, hosts or f"IP:{one.address},{LOOPBACK}")
            one.set_urls("https", "https")
            for prefix in ("", "peer_"):
                one.options |= {f"{prefix}cert_file": files.certificate, f"{prefix}key_file": files.key,
                                f"{prefix}trusted_ca_file": files.authority, f"{prefix}client_cert_auth": "true"}
        authority.issue("root")
        self.environment.update(ETCDCTL_CACERT="pki/ca.pem", ETCDCTL_CERT="pki/root.pem", ETCDCTL_KEY="pki/root.key")
        return machines

    def use(self, machines: list) -> None:
        self.environment["ETCDCTL_ENDPOINTS"] = ",".join(one.client_url for one in machines)

    def check_data(self, machines: list) -> None:
        """These members accept a write, and each has exactly what was written. Later commands go to them."""
        self.use(machines)
        for one in machines:
            one.serves()
        self.writes += 1
        self.until(f"etcdctl put app/{self.writes} app/{self.writes}", "^OK$")
        self.written.add(f"app/{self.writes}")
        for one in machines:
            found = self.until(one.ctl("get --prefix app/")).split()
            require(found == sorted(2 * [*self.written]), f"{one.name} has {found[::2]}, not {sorted(self.written)}")

    def check(self, machines: list) -> None:
        """In addition, these are all members, they vote, and they are listed with their names and URLs."""
        self.check_data(machines)
        rows = sorted(f"started, {one.options['name']}, {one.peer_url}, {one.client_url}, false" for one in machines)
        self.until("etcdctl member list | cut -d ' ' -f 2- | sort", "^" + re.escape("\n".join(rows)) + "$")

    def status(self, machine: LabMachine) -> dict:
        return json.loads(self.run(machine.ctl("endpoint status -w json")))[0]["Status"]

    def revision(self) -> int:
        return json.loads(self.run("etcdctl get app/1 -w json"))["header"]["revision"]

    def leader_first(self, machines: list) -> list:
        leader = self.status(machines[0])["leader"]
        return sorted(machines, key=lambda one: self.status(one)["header"]["member_id"] != leader)

    def id_of(self, machine: LabMachine) -> str:
        return self.run(f"etcdctl member list | grep -F {machine.peer_url} | cut -d , -f 1")

    def reconfigure(self, words: str, expected: str = "") -> str:
        """etcd refuses to change the members until they have been connected for some seconds."""
        return eventually(self.run, f"etcdctl member {words}", expected, despite="unhealthy cluster|in sync with leader")

    def remove(self, machine: LabMachine) -> None:
        self.reconfigure(f"remove {self.id_of(machine)}", r"Member +\w+ removed from cluster")

    def announce(self, machine: LabMachine, more: str = "") -> None:
        """Adds a member, and gives its machine the settings that etcdctl prints."""
        printed = self.reconfigure(f"add {machine.options['name']} --peer-urls={machine.peer_url} {more}", r"Member +\w+ added")
        settings = {name.lower(): shlex.split(value)[0] for name, value in re.findall(r"^ETCD_(\w+)=(.*)", printed, re.MULTILINE)}
        require(settings.keys() >= {"name", "initial_cluster", "initial_cluster_state"}, f"member add prints {printed!r}")
        machine.options |= settings

    def add(self, machine: LabMachine) -> None:
        self.announce(machine)
        machine.start()
        machine.serves()

    def backup(self, machine: LabMachine) -> None:
        self.run(machine.ctl("snapshot save backup.db"), "Snapshot saved at backup.db")
        self.backed_up = set(self.written)

    def restore(self, machines: list, more: str = "") -> None:
        for one in machines:
            own = {name: one.options.get(name) for name in ("name", "data_dir", "wal_dir", "initial_advertise_peer_urls")}
            one.run(f"etcdutl snapshot restore backup.db {flags(own)} --initial-cluster {peers(machines)} {more}")
        self.written = set(self.backed_up)
