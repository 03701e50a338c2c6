#!/usr/bin/env python3
"""etcdctl prints the same and exits with the same codes with kvd and with Debian's etcd."""

import subprocess
import sys
from pathlib import Path

import compare_with_etcd
from etcdctl_steps import steps

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from allowed import ETCDCTL  # noqa: E402

COMMAND_SECONDS = 60


class Etcdctl:
    """Debian's etcdctl. Each call runs a command, which is a step of the transcript."""

    def __init__(self, transcript, server, cluster):
        self.transcript = transcript
        self.endpoints = server.endpoint
        self.all_endpoints = cluster.endpoints
        self.program = testenv.tool("etcdctl", "etcd-client")

    def __call__(self, *arguments, stdin=b"", unordered=False, everywhere=False) -> str:
        endpoints = self.all_endpoints if everywhere else self.endpoints
        environment = testenv.environment(ETCDCTL_ENDPOINTS=endpoints)
        # etcdctl 3.4.16 reads the variable twice for this command, and then refuses it.
        flags = [f"--endpoints={environment.pop('ETCDCTL_ENDPOINTS')}"] if "move-leader" in arguments else []
        timeout = f"--command-timeout={int(20 * testenv.time_scale())}s"
        done = subprocess.run(
            [self.program, timeout, *flags, *arguments],
            input=stdin,
            capture_output=True,
            env=environment,
            timeout=COMMAND_SECONDS * testenv.time_scale(),
            check=False,
        )
        stdout = self.comparable_output(done.stdout.decode("utf-8", "backslashreplace"))
        stderr = done.stderr.decode("utf-8", "backslashreplace")
        title = "etcdctl " + " ".join(str(a)[:80] for a in arguments)
        if stdin:
            title += f" <<< {stdin[:120]!r}"
        self.transcript.add(title, unordered=unordered, exit=done.returncode, stdout=stdout, stderr=stderr)
        return stdout

    def comparable_output(self, stdout: str) -> str:
        """Returns the text to record for an output. Subclasses replace what differs from run to run."""
        return stdout


def script(transcript, server, cluster) -> None:
    steps(Etcdctl(transcript, server, cluster))


if __name__ == "__main__":
    sys.exit(compare_with_etcd.main(script, ETCDCTL))
