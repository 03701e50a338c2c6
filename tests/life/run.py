#!/usr/bin/env python3
"""Follows the manual through the life of one cluster, on machines with systemd that get kvd from the Debian packages.

After each step, the members' machines reboot. The acknowledged writes, the operator's own settings and the backups must still be there.
"""

import argparse
import os
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MACHINES = "home a b c e new-a new-b new-c"


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/dev test life", description=__doc__)
    parser.add_argument("--packages", type=Path, default=ROOT / "build/packages", help="the directory of the Debian packages")
    packages = parser.parse_args().packages.resolve()
    if not any(packages.glob("kvd_*.deb")):
        parser.error(f"{packages} has no Debian package of kvd; tools/dev package builds it")
    command = [ROOT / "tests/documents/debian.sh", "--bare", sys.executable, "-B", ROOT / "tests/life/steps.py", packages]
    os.execve(command[0], command, os.environ | {"BARE_MACHINES": MACHINES})


if __name__ == "__main__":
    main()
