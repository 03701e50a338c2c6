"""Descriptors of processes. A Python that was built for old kernels, like conda-forge's, lacks os.pidfd_open()."""

import ctypes
import os

SYSTEM_CALL = 434  # on x86-64 and on arm64


def pidfd_open(process: int) -> int:
    """Returns a descriptor that becomes readable when the process has ended."""
    descriptor = ctypes.CDLL(None, use_errno=True).syscall(SYSTEM_CALL, process, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor
