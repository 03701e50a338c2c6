#!/usr/bin/env python3
"""Boots Debian 13 in qemu, and follows the guides to Kubernetes there, with a real kubelet and containerd.

Each run makes a disk, imports kvd's image and runs kubeadm init. The steps then run in the given order; none needs another.
The disks and the logs are in build/machine.
"""

import argparse
import contextlib
import sys
import time
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "kubernetes")]

import disk  # noqa: E402
import machines  # noqa: E402
import testenv  # noqa: E402
from chart_steps import ChartSteps  # noqa: E402
from kubeadm_steps import KubeadmSteps  # noqa: E402
from node import Node  # noqa: E402
from qemu import VirtualMachine, copy_disk  # noqa: E402

WORK = testenv.ROOT / "build" / "machine"
DISK, SAVED_DISK, KERNEL, LOGS, HOME = (WORK / name for name in ("disk", "disk-after-init", "kernel", "logs", "home"))
STEPS = ("pod", "continuous", "power_cut", "restore", "move", "chart")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/dev test machine", description=__doc__, allow_abbrev=False)
    parser.add_argument("steps", nargs="*", metavar="STEP", default=STEPS, help=f"{', '.join(STEPS)} (default: all)")
    parser.add_argument("--reuse", action="store_true", help="boot the disk that the last run has saved after kubeadm init")
    parser.add_argument("--images", type=Path, metavar="DIR", default=testenv.ROOT / "build/image",
                        help="where kvd.tar is; kvd is then not built")
    parser.add_argument("--packages", type=Path, metavar="DIR", default=testenv.ROOT / "build/packages",
                        help="where the Debian packages are, with --images")
    options = parser.parse_args()
    if unknown := set(options.steps) - set(STEPS):
        parser.error(f"unknown step '{unknown.pop()}'; it may be {', '.join(STEPS)}")
    if options.reuse and not SAVED_DISK.exists():
        parser.error(f"--reuse: no run has saved {SAVED_DISK}")
    return options


@contextlib.contextmanager
def step(name: str, machine: VirtualMachine):
    began, used = time.monotonic(), machine.cpu_seconds()
    machine.log(f"== {name}")
    print(f"{name:34}", end="", flush=True)
    yield
    print(f"ok  {(time.monotonic() - began) / 60:5.1f} minutes, {(machine.cpu_seconds() - used) / 60:5.1f} of CPU", flush=True)


def save_logs(machine: VirtualMachine) -> None:
    print(f"FAILED; the logs are in {LOGS}", flush=True)
    with contextlib.suppress(OSError, AssertionError):
        (LOGS / "journal.log").write_text(machine.run("journalctl --no-pager --lines 3000", seconds=120))
        (LOGS / "pods.log").write_text(machine.run("tail --lines 200 /var/log/pods/*/*/*.log", seconds=120))


def run(options: argparse.Namespace, machine: VirtualMachine) -> None:
    node = Node(machine, HOME)
    kubeadm, chart = KubeadmSteps(node), ChartSteps(node)
    if options.reuse:
        with step("boot", machine):
            copy_disk(SAVED_DISK, DISK)
            machine.boot()
            node.connect()
            node.await_api()
    else:
        with step("disk", machine):
            SAVED_DISK.unlink(missing_ok=True)
            disk.make(DISK, KERNEL, options.packages.resolve(), options.images)
        with step("image", machine):
            machine.boot()
            kubeadm.image()
        with step("init", machine):
            kubeadm.init()
            machine.save_disk(SAVED_DISK)
    for name in options.steps:
        for stage in chart.stages() if name == "chart" else [getattr(kubeadm, name)]:
            with step(f"chart: {stage.__name__}" if name == "chart" else name, machine):
                stage()


def main() -> None:
    options = parse_options()
    machines.run("rm", "-rf", LOGS, HOME)
    for directory in (LOGS, HOME):
        directory.mkdir(parents=True)
    machine = VirtualMachine(DISK, KERNEL, LOGS)
    try:
        run(options, machine)
    except Exception:
        save_logs(machine)
        raise
    finally:
        machine.cut_power()
    DISK.unlink()
    print(f"passed, in {machine.cpu_seconds() / 60:.0f} minutes of CPU")


if __name__ == "__main__":
    main()
