"""Machines on a private network, and shell commands on them. This needs a process with its own network, mounts and PIDs."""

import re
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path

import testenv
from outcomes import ERROR, SILENCE, WRONG, Failed

PATIENCE_SECONDS = 60 * testenv.time_scale()
DOMAIN = "cluster.test"


def require(holds, what: str) -> None:
    if not holds:
        raise Failed(WRONG, what)


def eventually(action, *arguments, despite: str = ""):
    """Repeats an action while it fails with a message that matches `despite`."""
    deadline, pause = time.monotonic() + PATIENCE_SECONDS, 0.2
    while True:
        try:
            return action(*arguments)
        except Failed as failure:
            if time.monotonic() > deadline or not re.search(despite, failure.args[1]):
                raise
        time.sleep(pause)
        pause = min(2, pause * 1.5)


def flags(options: dict) -> str:
    return shlex.join(f"--{name.replace('_', '-')}={value}" for name, value in options.items() if value is not None)


def variables(options: dict) -> str:
    return " ".join(f"ETCD_{name.upper()}={shlex.quote(str(value))}" for name, value in options.items() if value is not None)


class Shell:
    """Runs commands, and writes a transcript to standard error. `expected` is a regular expression."""

    def __init__(self, name: str, environment: dict, enter: tuple = ()):
        self.name, self.environment, self.enter = name, environment, enter

    def spawn(self, command: str, **streams) -> subprocess.Popen:
        print(f"{time.strftime('%T')} {self.name}$ {command}", file=sys.stderr, flush=True)
        return subprocess.Popen([*self.enter, "bash", "-e", "-o", "pipefail", "-c", command], env=self.environment,
                                stdin=subprocess.DEVNULL, text=True, errors="replace", **streams)

    def background(self, command: str, log: str) -> subprocess.Popen:
        with open(f"../{log}.log", "ab") as file:
            return self.spawn(f"exec env {command}", stdout=file, stderr=file)

    def result(self, command: str) -> tuple:
        """Returns the exit code, the standard output and the standard error."""
        process = self.spawn(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            out, err = process.communicate(timeout=3 * PATIENCE_SECONDS)
        except subprocess.TimeoutExpired:
            raise Failed(SILENCE, f"`{command}` does not end") from None
        print(f"{out[-2000:]}{err[-2000:]}[{process.returncode}]", file=sys.stderr, flush=True)
        return process.returncode, out.strip(), err.strip()

    def run(self, command: str, expected: str = "") -> str:
        code, out, err = self.result(command)
        if code != 0:
            raise Failed(ERROR, f"`{command}` exits with {code}: {(err or out)[-700:]}")
        require(re.search(expected, out), f"`{command}` prints {out[-700:]!r}, not {expected!r}")
        return out

    def fails(self, command: str, expected: str = "") -> None:
        code, out, err = self.result(command)
        require(code not in (0, 127) and re.search(expected, out + err),
                f"`{command}` should fail with {expected!r}, but exits with {code}: {(out + err)[-700:]}")

    def until(self, command: str, expected: str = "") -> str:
        return eventually(self.run, command, expected)


class LabMachine(Shell):
    """Has the name mN and the address 10.0.0.N, and runs one member. `options` are those of etcd, with underscores."""

    def __init__(self, number: int, host: Shell):
        name = f"m{number}"
        super().__init__(name, host.environment, ("nsenter", f"--net={name}/network"))
        self.address, self.data = f"10.0.0.{number}", Path(name, "data").absolute()
        self.process, self.log_start, self.style = None, 0, lambda options: f"etcd {flags(options)}"
        host.run(f"mkdir {name}; touch {name}/network; unshare --net={name}/network true; "
                 f"ip link add {name} up master lan type veth peer name eth0 netns $PWD/{name}/network")
        self.run(f"ip link set lo up; ip link set eth0 up; ip address add {self.address}/24 dev eth0")
        # A busy machine must cause no election.
        self.options = {"name": name, "data_dir": self.data, "heartbeat_interval": 200, "election_timeout": 3000}
        self.set_urls()

    @property
    def client_url(self) -> str:
        return self.options["advertise_client_urls"]

    @property
    def peer_url(self) -> str:
        return self.options["initial_advertise_peer_urls"]

    def set_urls(self, client: str = "http", peer: str = "http", host: str = "") -> None:
        self.options.update(listen_client_urls=f"{client}://{self.address}:2379,{client}://127.0.0.1:2379",
                            advertise_client_urls=f"{client}://{host or self.address}:2379",
                            listen_peer_urls=f"{peer}://{self.address}:2380",
                            initial_advertise_peer_urls=f"{peer}://{host or self.address}:2380")

    def start(self, **changes) -> None:
        """The changes of options stay for later starts. None removes an option."""
        self.options.update(changes)
        self.launch(self.style(self.options))

    def launch(self, command: str) -> None:
        self.log_start += len(self.log())
        self.process = self.background(command, self.name)

    def log(self) -> str:
        """Returns what was written since the last start."""
        return Path(f"../{self.name}.log").read_text(errors="replace")[self.log_start :] if self.process else ""

    def stop(self, how: int = signal.SIGTERM) -> None:
        self.process.send_signal(how)
        self.exits()

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def destroy(self) -> None:
        self.kill()
        self.run(f"rm -rf {self.data}")

    def restart(self, **changes) -> None:
        self.stop()
        self.start(**changes)
        self.serves()

    def exits(self) -> int:
        try:
            return self.process.wait(PATIENCE_SECONDS)
        except subprocess.TimeoutExpired:
            raise Failed(SILENCE, f"{self.name} does not exit: {self.log()[-700:]}") from None

    def ctl(self, words: str, seconds: int = 0) -> str:
        """Returns a command line of etcdctl for this member alone."""
        limit = f"ETCDCTL_DIAL_TIMEOUT={seconds}s ETCDCTL_COMMAND_TIMEOUT={seconds}s " if seconds else ""
        return f"{limit}ETCDCTL_ENDPOINTS={self.client_url} etcdctl {words}"

    def serves(self, consistency: str = "l", unless: str = "") -> None:
        """Waits for a successful read. Fails at once if the member exits, or logs a line that matches `unless`."""

        def read():
            if unless and (refusal := re.search(f"{unless}.*", self.log())):
                raise Failed(ERROR, refusal[0])
            if self.process.poll() is not None:
                raise Failed(ERROR, f"{self.name} exits with {self.process.returncode}: {self.log()[-700:].strip()}")
            self.run(self.ctl(f"get probe --count-only -w fields --consistency={consistency}", seconds=3))

        eventually(read, despite="get probe")
