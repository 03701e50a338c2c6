"""The virtual machine as the only node of a cluster of Kubernetes."""

import os
import re
import subprocess
from pathlib import Path

import machines
import testenv
from guide import Guide
from kube_api import UNAVAILABLE, Api, credentials
from qemu import TIME_LIMIT_SECONDS, VirtualMachine

OTHER_MEMBERS = ",b=https://10.0.0.2:2380,c=https://10.0.0.3:2380"


def is_ready(item: dict) -> bool:
    """For a pod or a node."""
    return any((condition["type"], condition["status"]) == ("Ready", "True") for condition in item["status"].get("conditions", []))


class Node:
    """`home` is a directory on the host, where kubectl and helm run: in the machine, each start of them would take seconds."""

    def __init__(self, machine: VirtualMachine, home: Path):
        self.machine, self.home, self.guide = machine, home, Guide("kubernetes.md")
        self.api: Api | None = None
        programs = ":".join(str(machines.program(name).parent) for name in ("kubectl", "helm"))
        self.environment = {"PATH": f"{programs}:{os.defpath}", "HOME": str(home), "KUBECONFIG": str(home / "admin.conf")}
        (home / "tools").symlink_to(testenv.ROOT / "tools")

    def connect(self) -> None:
        """Fetches the credentials of the administrator."""
        config = self.machine.run("cat /etc/kubernetes/admin.conf")
        (self.home / "admin.conf").write_text(re.sub(r"server: .*", f"server: https://127.0.0.1:{self.machine.api_port}", config))
        self.api = Api("127.0.0.1", credentials(self.home / "admin.conf", self.home / "admin.pem"), self.machine.api_port)

    def type(self, commands: str) -> str:
        """Runs commands of man/guides/kubernetes.md in the machine, in a shell that is set up as the guide says."""
        return self.machine.run(". ./settings\n" + commands.replace(OTHER_MEMBERS, ""))

    def type_on_host(self, commands: str) -> str:
        """Returns their standard output."""
        self.machine.log(f"host# {commands}")
        output = machines.run("bash", "-e", "-c", commands, cwd=self.home, env=self.environment, stdin=subprocess.DEVNULL,
                              timeout=TIME_LIMIT_SECONDS)
        self.machine.log(output)
        return output

    def eventually(self, function, what: str):
        return self.machine.eventually(function, what, UNAVAILABLE)

    def await_api(self) -> None:
        self.eventually(self.api.is_ready, "the API server is ready")

    def time(self) -> float:
        return float(self.machine.run("date +%s.%N"))
