"""Brings a damaged single server back, as an operator does."""

import os
import subprocess
import tempfile
from pathlib import Path

import testenv


def salvage_and_restore(data_dir: Path, *options: str) -> str:
    """Runs `kvsnap salvage` and the commands that it prints. Returns its report. Authentication is off if it was in doubt."""
    environment = testenv.environment()
    environment["PATH"] = f"{Path(testenv.binary('kvsnap')).parent}{os.pathsep}{environment['PATH']}"
    with tempfile.TemporaryDirectory() as work:
        done = subprocess.run([testenv.binary("kvsnap"), "salvage", data_dir, f"{work}/salvaged.snap", "--auth=off", *options],
                              capture_output=True, text=True, check=False, env=environment)
        commands = done.stderr.partition("stop kvd and run:\n")[2].partition("Then start kvd")[0]
        assert done.returncode == 0 and commands, done.stdout + done.stderr
        restored = subprocess.run(["sh", "-ec", commands], capture_output=True, text=True, check=False, env=environment)
        assert restored.returncode == 0, commands + restored.stderr
    return done.stdout + done.stderr
