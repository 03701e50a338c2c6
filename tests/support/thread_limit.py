"""RLIMIT_NPROC counts all threads of a user and does not apply to root, so a test of it needs a user of its own."""

import functools
import shutil
import subprocess
import threading

FIRST_USER = 1_000_000_000


def _as_user(user):
    return ["setpriv", f"--reuid={user}", "--securebits=+no_setuid_fixup", "--inh-caps=+dac_override,+fowner",
            "--ambient-caps=+dac_override,+fowner"]


@functools.cache
def _is_possible():
    return shutil.which("setpriv") and subprocess.run([*_as_user(FIRST_USER), "true"], capture_output=True, check=False).returncode == 0


def as_user_without_processes():
    """Returns the prefix for a command that keeps its access to the test's files; empty if this process cannot change its user."""
    return _as_user(FIRST_USER + threading.get_native_id()) if _is_possible() else []
