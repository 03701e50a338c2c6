#!/usr/bin/env python3
"""Runs the arm64 programs of the archive and of the image under qemu-user, in one cluster with a native member.

Under load, each member is stopped, catches up by a snapshot, and in the end runs on the data of the other processor.
"""

import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

os.environ.setdefault("KVD_TIME_SCALE", "6")
sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "chaos")]

import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from three_nodes_test import ChaosRun, check_results  # noqa: E402
from upgrade_test import FLAGS, replace  # noqa: E402

BUILD = testenv.ROOT / "build"


def emulated(script, system, program):
    script.write_text(f'#!/bin/sh\nexec {shlex.join(["qemu-aarch64", "-L", str(system), str(program)])} "$@"\n')
    script.chmod(0o755)
    return str(script)


def main(work):
    subprocess.run(["tar", "-xf", *BUILD.glob("packages/*-arm64.tar.gz"), "-C", work, "--strip-components=1"], check=True)
    layout = BUILD / "image/arm64/kvd"
    tag = subprocess.check_output(["umoci", "ls", "--layout", layout], text=True).split()[0]
    subprocess.run(["umoci", "unpack", "--rootless", "--image", f"{layout}:{tag}", work / "image"], check=True)
    # This directory has glibc, but none of the other libraries that kvd needs.
    archive = emulated(work / "from-archive", "/usr/aarch64-linux-gnu", work / "kvd")
    image = emulated(work / "from-image", work / "image/rootfs", work / "image/rootfs/usr/bin/kvd")
    native = testenv.binary("kvd")

    cluster = Cluster("kvd", 3, flags=FLAGS, tls=True)
    for server, program in zip(cluster.servers, (archive, image, native), strict=True):
        server.program = program
    with cluster:
        run = ChaosRun(cluster)
        run.begin()
        try:
            for server, program in zip(cluster.servers, (native, native, archive), strict=True):
                replace(run, server, program, "another processor")
        finally:
            run.end()
        return "\n".join(check_results(run)[:20]) or None


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        sys.exit(main(Path(directory)))
