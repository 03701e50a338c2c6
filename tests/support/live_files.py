"""Lists files in a directory that a running program changes."""

import glob
from pathlib import Path


def files_now(directory: Path, pattern: str) -> list[Path]:
    """Like Path.glob, which raises FileNotFoundError if a subdirectory is removed during its search."""
    return [directory / name for name in glob.glob(pattern, root_dir=directory, recursive=True, include_hidden=True)]
