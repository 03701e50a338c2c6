#!/usr/bin/env python3
"""The threads of an idle member sleep. A busy machine only makes them wake less often."""

import shutil
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from cluster import Cluster


def wakeups(pid, name):
    for task in Path(f"/proc/{pid}/task").iterdir():
        try:
            fields = dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())
        except OSError:  # the thread has ended
            continue
        if fields["Name"].strip() == name:
            return int(fields["voluntary_ctxt_switches"])
    raise AssertionError(f"there is no thread {name}")


class Idle(unittest.TestCase):
    def test_threads_sleep_for_seconds(self):
        with Cluster("kvd", 1) as cluster:
            pid = cluster.leader().process.pid
            restless = {"kvd", "log", "apply"}
            if shutil.disk_usage(cluster.directory).free > 4 << 30:  # a smaller disk can fill up sooner
                restless |= {"disk-space", "maintenance"}
            for _ in range(30):
                before = {name: wakeups(pid, name) for name in restless}
                time.sleep(1.2)
                restless = {name for name in restless if wakeups(pid, name) != before[name]}
                if not restless:
                    break
            self.assertEqual(restless, set())


if __name__ == "__main__":
    unittest.main()
