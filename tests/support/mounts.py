"""Volumes for tests: small file systems in the test's own mount namespace."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

import testenv

INSIDE = "KVD_TEST_HAS_ITS_OWN_MOUNTS"


def enter_namespace() -> None:
    """Restarts this program in its own mount namespace, and for other users than root also in a user namespace."""
    if os.environ.get(INSIDE):
        return
    os.environ[INSIDE] = "1"
    flags = ["-m"] if os.geteuid() == 0 else ["-r", "-m"]
    unshare = testenv.tool("unshare", "util-linux")
    os.execv(unshare, [unshare, *flags, sys.executable, "-B", *sys.argv])


def mount_volume(test: unittest.TestCase, path: Path) -> Path:
    """Mounts an empty volume with lost+found until the end of the test. It hides what was at this path."""
    path.mkdir(parents=True, exist_ok=True)
    subprocess.run([testenv.tool("mount", "mount"), "-t", "tmpfs", "-o", "size=2g", "tmpfs", path], check=True)
    test.addCleanup(subprocess.run, [testenv.tool("umount", "mount"), "--lazy", path], check=True)
    (path / "lost+found").mkdir(mode=0)
    return path
