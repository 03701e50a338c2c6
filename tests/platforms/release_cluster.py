#!/usr/bin/env python3
"""Runs members of the release archive and of the Debian packages in one cluster, and lets them read each other's backups.

usage: release_cluster.py ARCHIVE DEBS SYSROOT
One member runs on the old glibc in SYSROOT. Under load, each member catches up by a snapshot, on the data of the other build.
"""

import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "chaos")]

import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from three_nodes_test import ChaosRun, check_results  # noqa: E402
from upgrade_test import FLAGS, replace  # noqa: E402


def output(*command):
    return subprocess.check_output(command, env=testenv.environment(), text=True)


def wrapped(directory, programs, *launcher):
    """Returns a directory of scripts that start the programs through a launcher."""
    directory.mkdir()
    for program in programs.iterdir():
        (directory / program.name).write_text(f'#!/bin/sh\nexec {shlex.join(map(str, (*launcher, program)))} "$@"\n')
        (directory / program.name).chmod(0o755)
    return directory


def exchange_backups(work, servers, builds):
    for server, writer in zip(servers, builds, strict=True):
        backup = work / f"{server.name}.snap"
        output(writer / "kvctl", "--endpoints", server.endpoint, "put", "writer", server.name)
        output(writer / "kvctl", "--endpoints", server.endpoint, "snapshot", "save", backup)
        for reader in builds:
            assert output(reader / "kvsnap", "get", backup, "writer").split() == ["writer", server.name], (writer, reader)
            output(reader / "kvsnap", "restore", backup, "--data-dir", work / f"{server.name}-{reader.name}")


def main(work, tarball, debs, sysroot):
    output("tar", "-xf", tarball, "-C", work, "--strip-components=1")
    for package in debs.glob("*.deb"):
        output("dpkg-deb", "--extract", package, work)
    archive = work / "bin"
    debian = wrapped(work / "debian", work / "usr/bin", "env", f"LD_LIBRARY_PATH={next(work.glob('usr/lib/*-linux-gnu'))}")
    old_glibc = wrapped(work / "old", archive, next(sysroot.glob("lib64/ld-2.*.so")), "--library-path", sysroot / "lib64")

    builds = (archive, old_glibc, debian)
    cluster = Cluster("kvd", 3, flags=FLAGS)
    for server, build in zip(cluster.servers, builds, strict=True):
        server.program = str(build / "kvd")
    with cluster:
        run = ChaosRun(cluster)
        run.begin()
        try:
            for server, build in zip(cluster.servers, builds[::-1], strict=True):
                replace(run, server, str(build / "kvd"), "another toolchain")
        finally:
            run.end()
        faults = check_results(run)
        exchange_backups(work, cluster.servers, builds[::-1])
        return "\n".join(faults[:20]) or None


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(main(Path(scratch), *(Path(word).resolve() for word in sys.argv[1:])) if len(sys.argv) == 4 else __doc__)
