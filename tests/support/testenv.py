"""The paths of the programs under test, and of the tools that tests need."""

import functools
import os
import shutil
import ssl
import subprocess
import sys
import unittest
from contextlib import suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANUAL = Path(os.environ.get("KVD_MANUAL") or ROOT)  # where tests read the commands that they follow
UNPACKED = ROOT / "build" / "deps" / "usr"  # packages that tools/dev does not install
# No child uses grpc. Its handlers for fork() would try to stop its threads each time, and log that they cannot.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
SANITIZER_ENVIRONMENT = {
    "ASAN_OPTIONS": "abort_on_error=0:exitcode=99:detect_leaks=1:handle_sigill=1",
    "TSAN_OPTIONS": "exitcode=99:halt_on_error=0:second_deadlock_stack=1"
    f":suppressions={ROOT / 'tests' / 'support' / 'tsan.supp'}",
}


class ReportsSkips(unittest.TextTestResult):
    """Prints the reason for each skip, which tools/dev compares with tests/declared_skips."""

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        print(f"\nSKIPPED: {reason}", file=sys.stderr, flush=True)


unittest.TextTestRunner.resultclass = ReportsSkips


def send_and_leave_no_error(*arguments, send=ssl.SSLSocket.send) -> int:
    """With OpenSSL 3.6, Python 3.15.1 leaves the error of a failed send in the thread's queue of errors. The next read that has to
    wait then raises it again, even on another connection."""
    try:
        return send(*arguments)
    except OSError:
        with suppress(ssl.SSLError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("none")  # this failure empties the queue
        raise


ssl.SSLSocket.send = send_and_leave_no_error


class MissingTool(Exception):
    """A tool that a test needs is not installed. The test then fails; it is never skipped."""


def bin_dir() -> Path:
    """Returns the directory of kvd, kvctl, kvsnap and kvwal: KVD_BIN_DIR, or that of the release build."""
    return Path(os.environ.get("KVD_BIN_DIR") or ROOT / "build" / "release" / "bin").absolute()


def shell_path() -> str:
    """Returns a PATH with the programs under test and the usual tools. Those from conda-forge are next to its Python."""
    base = Path(sys.base_prefix).resolve()
    conda = f":{base}/bin" if base.is_relative_to((ROOT / "build" / "conda").resolve()) else ""
    return f"{bin_dir()}:{Path(sys.executable).parent}{conda}:/usr/bin:/bin"


def binary(name: str) -> str:
    """Returns the path of a program of this project."""
    path = bin_dir() / name
    if not os.access(path, os.X_OK):
        raise MissingTool(f"{path} is not there: build it, or name its directory in KVD_BIN_DIR")
    return str(path)


def tool(name: str, package: str) -> str:
    """Returns the path of a program of the system. KVD_TEST_TOOLS is a directory with others to use, like a newer etcd."""
    path = shutil.which(name, path=f"{os.environ.get('KVD_TEST_TOOLS', UNPACKED / 'bin')}:/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin")
    path = path or shutil.which(name)
    if path is None:
        raise MissingTool(f"{name} is not installed (Debian package {package})")
    return path


@functools.cache
def etcd_version() -> str:
    """Returns the version of the etcd that tests start, like 3.5.16."""
    return subprocess.check_output([tool("etcd", "etcd-server"), "--version"], env=environment(), text=True).split()[2]


def etcd_is(*versions: str) -> bool:
    """Whether etcd has one of these versions. 3.5 stands for all its releases."""
    return any(f"{etcd_version()}.".startswith(f"{version}.") for version in versions)


def experimental(option: str) -> str:
    """Returns an option that had the prefix experimental- before etcd 3.6. kvd accepts both names."""
    return f"--experimental-{option}" if etcd_is("3.4", "3.5") else f"--{option}"


def npm_packages(package: str) -> Path:
    """Returns the directory of the npm packages of tests/conformance/npm. `package` must be installed there."""
    directory = ROOT / "build" / "npm" / "node_modules"
    if not (directory / package).is_dir():
        raise MissingTool(f"{directory / package} is not there: tools/dev test full installs it")
    return directory


def time_scale() -> float:
    """Returns how much slower than normal the programs may be: 1, or more with a sanitizer (KVD_TIME_SCALE)."""
    return float(os.environ.get("KVD_TIME_SCALE", "1"))


def environment(**extra: str | None) -> dict:
    """Returns the environment for a child process, without the caller's settings for kvd, kvctl and etcd. None unsets."""
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("KVD_", "KVCTL_", "ETCD"))}
    return {k: v for k, v in {**SANITIZER_ENVIRONMENT, **kept, "LC_ALL": "C.UTF-8", **extra}.items() if v is not None}
