"""Machines for a test that runs as root in namespaces of its own: each has its own root directory, host name and network.

They see /usr, this repository and the programs under test, but neither the settings nor the services of the real machine. Their
network, 10.0.0.0/24, leads nowhere else. All their files are in memory, and vanish with the test.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import testenv

GATEWAY = "10.0.0.254"
PATH = "/opt/bin:/usr/bin:/usr/sbin:/bin:/sbin"
INSIDE = "KVD_TEST_DIRECTORY"


def enter_namespaces() -> None:
    """Runs this program again as the first process of new namespaces, and exits. No process or mount can outlive it."""
    if INSIDE in os.environ:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        run("mount", "-t", "tmpfs", "-o", "size=4g,mode=755", "machines", work())
        for command in ("link set lo up", "link add lan type bridge", f"address add {GATEWAY}/24 dev lan", "link set lan up"):
            run("ip", *command.split())
        return
    directory = Path(tempfile.mkdtemp(prefix="kvd-kubernetes-"))
    for name in ("work", "logs"):
        (directory / name).mkdir()
    namespaces = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    code = subprocess.call([*namespaces, sys.executable, "-B", *sys.argv], env=os.environ | {INSIDE: str(directory)})
    if code == 0:
        shutil.rmtree(directory)
    else:
        print(f"the logs of all programs are in {directory / 'logs'}", file=sys.stderr)
    sys.exit(code)


def work() -> Path:
    """Returns the directory of the machines' files. It has mounts of /usr and of the repository, so never delete it as a whole."""
    return Path(os.environ[INSIDE]) / "work"


def logs() -> Path:
    return Path(os.environ[INSIDE]) / "logs"


def run(*command, **options) -> str:
    """Runs a command, which must succeed, and returns its standard output."""
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}\nended with {done.returncode}:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


def program(name: str) -> Path:
    """Returns the path of a program that tools/dev fetches, or that the user provides (tests/support/needs.sh)."""
    found = shutil.which(name, path=os.environ["KVD_PROGRAMS_PATH"])
    if found is None:
        raise testenv.MissingTool(f"{name} is not there: tools/dev fetches it for the tests that need it")
    return Path(found).resolve()


def connect(number: int) -> Path:
    """Creates a network namespace with the address 10.0.0.NUMBER, and returns the file that stands for it."""
    namespace = work() / f"net-{number}"
    namespace.touch()
    run("unshare", f"--net={namespace}", "true")
    run("ip", "link", "add", f"to{number}", "up", "master", "lan", "type", "veth", "peer", "name", "eth0", "netns", namespace)
    settings = f"link set lo up\nlink set eth0 up\naddress add 10.0.0.{number}/24 dev eth0\nroute add default via {GATEWAY}\n"
    run("nsenter", f"--net={namespace}", "ip", "-batch", "-", input=settings)
    return namespace


class ChrootMachine:
    """A root directory with a host name and an address, but no init. It sees the directories in `shared` at the same paths."""

    def __init__(self, name: str, number: int, shared: set):
        self.name, self.address, self.root = name, f"10.0.0.{number}", work() / name
        for directory in ("etc", "opt/bin", "root", "run", "tmp", "var/lib"):
            self.path(directory).mkdir(parents=True)
        for directory in sorted({*map(Path, ("/bin", "/dev", "/lib", "/lib64", "/proc", "/sbin", "/usr")), *shared}):
            if directory.is_symlink():
                self.path(directory).symlink_to(directory.readlink())
            elif directory.is_dir() and not self.path(directory).exists():
                run("mount", "--mkdir", "--rbind", directory, self.path(directory))
        for file in ("passwd", "group", "ld.so.cache"):
            shutil.copy(f"/etc/{file}", self.path("etc"))
        uts = work() / f"uts-{number}"
        uts.touch()
        run("unshare", f"--uts={uts}", "hostname", name)
        self._enter = [shutil.which("nsenter"), f"--net={connect(number)}", f"--uts={uts}", f"--root={self.root}", f"--wd={self.root}/root"]

    def path(self, inside: str | Path) -> Path:
        """Returns where the test finds a file of this machine."""
        return self.root / str(inside).lstrip("/")

    def install(self, name: str, script: str) -> None:
        self.path(f"opt/bin/{name}").write_text(f"#!/bin/bash\n{script}\n")
        self.path(f"opt/bin/{name}").chmod(0o755)

    def start(self, log: str, command: list) -> subprocess.Popen:
        with open(logs() / f"{self.name}-{log}.log", "ab") as output:
            return subprocess.Popen([*self._enter, *command], env=self._environment(), stdin=subprocess.DEVNULL, stdout=output,
                                    stderr=output)

    def run(self, script: str) -> str:
        """Runs commands of the shell, which must all succeed, and returns their standard output."""
        output = run(*self._enter, "bash", "-euo", "pipefail", "-c", script, env=self._environment(), stdin=subprocess.DEVNULL,
                     timeout=300 * testenv.time_scale())
        with open(logs() / "commands.log", "a", encoding="utf-8") as log:
            log.write(f"{self.name}# {script}\n{output}\n")
        return output

    @staticmethod
    def _environment() -> dict:
        # With fewer garbage collections, the programs of Kubernetes need less processor time.
        return {"PATH": PATH, "HOME": "/root", "GOGC": "300", **testenv.SANITIZER_ENVIRONMENT}
