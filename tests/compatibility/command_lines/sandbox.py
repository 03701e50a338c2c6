"""Runs invocations with etcd's tools or with ours, each on fresh stores and files, and observes what they do.

A sandbox is a process with its own network, mounts and children. So both have the same ports and paths, the default ones
included, and nothing that they are given can reach the rest of the machine.
"""

import os
import pickle
import pty
import re
import select
import shutil
import signal
import subprocess
import sys
import traceback
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))

import fixture
import stopwatch
import testenv
from member import Member
from pidfd import pidfd_open

ETCD = testenv.ROOT / "build/deps/etcd/bin"
OWN_NAMES = {"etcdctl": "kvctl", "etcdutl": "kvsnap"}
HIDDEN = ("/etc/kvd", "/etc/default", "/etc/systemd", "/var/lib/kvd", "/var/lib/kvd-backup", "/var/tmp", "/run/systemd", "/run/dbus")
END_OF_INPUT = b"\x04"


class Sandbox:
    """Calls the methods of an Inside. `shared` is a temporary directory that is the same for all sandboxes."""

    def __init__(self, shared, is_etcd):
        namespaces = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        self.process = subprocess.Popen([testenv.tool("unshare", "util-linux"), *namespaces, sys.executable, "-B", __file__],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.send((shared, is_etcd))

    def send(self, message):
        pickle.dump(message, self.process.stdin)
        self.process.stdin.flush()

    def call(self, method, *arguments):
        self.send((method, arguments))
        result, error = pickle.load(self.process.stdout)
        assert not error, f"{method} {' '.join(map(str, arguments))}\n{error}"
        return result

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate()


def isolate(shared):
    def mount(*words):
        subprocess.run(["mount", *words], check=True)

    subprocess.run([testenv.tool("ip", "iproute2"), "link", "set", "lo", "up"], check=True)
    mount("--bind", shared, shared)
    mount("-o", "remount,bind,ro", "/")
    needed = (shared, testenv.ROOT)
    for path in (shared / "here", *(one for one in HIDDEN if os.path.isdir(one) and not any(two.is_relative_to(one) for two in needed))):
        mount("-t", "tmpfs", "-o", "size=1g", "sandbox", path)


def scan(root):
    """Returns a sign of change for each path below `root`."""
    found = {}
    for folder, folders, names in os.walk(root):
        found |= {f"{folder}/{name}": None for name in folders}
        for name in names:
            status = os.lstat(f"{folder}/{name}")
            found[f"{folder}/{name}"] = (status.st_size, status.st_mtime_ns, status.st_ino)
    return found


class Inside:
    def __init__(self, shared, is_etcd):
        """The servers are kvd in either case."""
        isolate(shared)
        self.is_etcd, self.here, self.stores = is_etcd, shared / "here", shared / "stores"
        self.work = self.here / "work"
        (self.here / "tmp").mkdir()
        self.members = [Member(testenv.binary("kvd"), self.here / name, port) for name, port in (("main", 2379), ("other", 2479))]
        self.pristine = None

    def make_fixture(self):
        return fixture.make(self.here, self.stores, ETCD)

    def prepare(self, invocation):
        if self.pristine is None:
            shutil.rmtree(self.work, ignore_errors=True)
            shutil.copytree(self.stores / "work", self.work, symlinks=True)
        for member, store in zip(self.members, (invocation.store, "other"), strict=True):
            member.serve(self.stores / store)
        for name, source in invocation.copies.items():
            (self.work / name).parent.mkdir(exist_ok=True)
            if source == "new":
                (self.work / name).mkdir()
            else:
                (shutil.copytree if (self.work / source).is_dir() else shutil.copy)(self.work / source, self.work / name)
        if self.pristine is None or invocation.copies:
            self.pristine = scan(self.work)

    def start(self, invocation):
        """Returns the process, and the descriptor of its output. Standard error goes to a file."""
        name = invocation.program
        path = ETCD / name if self.is_etcd else testenv.binary(OWN_NAMES.get(name, name))
        output, inside = pty.openpty() if invocation.terminal else os.pipe()
        given = subprocess.DEVNULL
        if invocation.input is not None:
            given, writer = os.pipe()
            os.write(writer, invocation.input.encode())
            os.close(writer)
        elif invocation.terminal:
            given = os.dup(inside)
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.work / "home"), "TMPDIR": str(self.here / "tmp"), "TERM": "xterm",
                       "LC_ALL": "C.UTF-8", "TZ": "UTC", "EDITOR": "sed -i s/3/edited/"} | invocation.variables
        # A session leader gets the first terminal that it opens.
        take_terminal = (lambda: os.close(os.open(os.ttyname(1), os.O_RDWR))) if invocation.terminal else None
        with open(self.here / "errors", "w") as errors:
            process = subprocess.Popen([name, *invocation.words], executable=path, stdin=given, stdout=inside, stderr=errors, cwd=self.work,
                                       env=environment, start_new_session=True, preexec_fn=take_terminal)
        for descriptor in {inside, given} - {subprocess.DEVNULL}:
            os.close(descriptor)
        return process, output

    def execute(self, invocation, seconds):
        """Returns the exit code and the output. A command that goes on is interrupted, and its code is a text."""
        process, output = self.start(invocation)
        ended, printed, state, deadline = pidfd_open(process.pid), b"", None, stopwatch.now() + seconds
        watched = [output, ended]
        while True:
            ready = select.select(watched, [], [], max(0.0, min(0.2, deadline - stopwatch.now())))[0]
            if output in ready:
                try:
                    part = os.read(output, 1 << 16)
                except OSError:  # the terminal was closed
                    part = b""
                printed = (printed + part)[: 1 << 20]
                if not part:
                    watched.remove(output)
            elif ended in ready:
                break
            elif not ready and invocation.terminal and output in watched:
                os.write(output, END_OF_INPUT)
            if stopwatch.now() >= deadline:
                os.killpg(process.pid, signal.SIGKILL if state else signal.SIGINT)
                state, deadline = "goes on", stopwatch.now() + seconds
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        code = process.wait()
        os.close(output)
        os.close(ended)
        if invocation.terminal:
            printed = printed.replace(b"\r\n", b"\n")
        if state:
            state += f", and exits with {128 - code if code < 0 else code} at SIGINT"
        return state or code, printed.decode("utf-8", "backslashreplace")

    def describe(self, path):
        """Returns what a user can read from a file or a data directory."""
        if path.is_dir() or b"\0" in path.read_bytes()[:100]:
            done = subprocess.run([testenv.binary("kvsnap"), "dump", path, "-w", "jsonl"], capture_output=True, check=False,
                                  env=testenv.environment())
            keys = re.findall(rb'(?m)^\{"key":"[^"]*","value(?:_b64)?":"[^"]*"', done.stdout)
            return b" ".join(keys).decode() if done.returncode in (0, 1) else "binary"
        return "text" if path.stat().st_size else "empty"

    def changed_files(self):
        """Returns the new and changed files. A data directory counts as one, and hidden ones do not count."""
        now, changed = scan(self.work), {}
        paths = [Path(path) for path in now.keys() | self.pristine.keys() if now.get(path, False) != self.pristine.get(path, False)]
        if paths:
            self.pristine = None
        for path in paths:
            parents = [one for one in reversed(path.parents) if one.is_relative_to(self.work)]
            path = next((one for one in parents if (one / "identity").exists() or (one / "member").is_dir()), path)
            name = str(path.relative_to(self.work))
            is_data_directory = (path / "identity").exists() or (path / "member").is_dir()
            if name not in changed and "/." not in f"/{name}" and (is_data_directory or not path.is_dir()):
                changed[name] = self.describe(path) if path.exists() else "deleted"
        return changed

    def observe(self, invocation, seconds):
        self.prepare(invocation)
        code, output = self.execute(invocation, seconds)
        errors = (self.here / "errors").read_text(errors="replace")
        seen = {"exit": code, "output": output, "errors": errors[-600:], "warns": bool(re.search(r"(?im)^warning", errors)),
                "store": [member.changes() for member in self.members], "files": self.changed_files()}
        if invocation.copies:
            self.pristine = None
        if invocation.command in ("defrag", "downgrade cancel"):
            self.members[0].store = None
        return seen


def serve():
    """As the first process of its namespace, this one takes all others with it when its input ends."""
    requests, responses = sys.stdin.buffer, os.fdopen(os.dup(1), "wb")
    os.dup2(2, 1)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it, which the invocations would inherit
    inside = Inside(*pickle.load(requests))
    while requests.peek(1):
        method, arguments = pickle.load(requests)
        try:
            response = getattr(inside, method)(*arguments), None
        except Exception:
            response = None, traceback.format_exc()
        pickle.dump(response, responses)
        responses.flush()


if __name__ == "__main__":
    serve()
