"""CRC-32C for all of Pegel, from an implementation that this processor can run.

On 64-bit Arm, the package ``crc32c`` checks that the processor has the CRC32 instructions, but
from about 1 KB on it also uses PMULL. A Raspberry Pi 3 or 4 has only the former, and the process
would die of SIGILL. No other module may import the package.
"""

from __future__ import annotations

import importlib.util
import os
import sys
from typing import TYPE_CHECKING, Protocol

import crc32c as _package

if TYPE_CHECKING:
    from typing_extensions import Buffer

_MODE_VARIABLE = "CRC32C_SW_MODE"
# From Linux's <elf.h> and <asm/hwcap.h>.
_AT_HWCAP = 16
_HWCAP_PMULL = 1 << 4


class Checksum(Protocol):
    def __call__(self, data: Buffer, value: int = 0, /) -> int:
        """Return the checksum of ``data``; ``value`` is that of the bytes before it."""


def _lacks_pmull() -> bool:
    if sys.platform != "linux" or not os.uname().machine.startswith(("aarch64", "arm")):
        return False
    try:
        import ctypes  # only here, because it costs each process time and memory

        return not ctypes.CDLL(None).getauxval(_AT_HWCAP) & _HWCAP_PMULL
    except (ImportError, OSError, AttributeError):
        return True  # The implementation in software runs everywhere.


def _in_software() -> Checksum:
    """Return the package's implementation in software.

    The package's extension module chooses its implementation when it is loaded, and the program
    may have imported it before Pegel. So this loads a second instance.
    """
    spec = importlib.util.find_spec(_package.crc32c.__module__)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    previous = os.environ.get(_MODE_VARIABLE)
    os.environ[_MODE_VARIABLE] = "force"
    try:
        spec.loader.exec_module(module)
    finally:
        if previous is None:
            del os.environ[_MODE_VARIABLE]
        else:
            os.environ[_MODE_VARIABLE] = previous
    function: Checksum = module.crc32c
    return function


def _choose() -> Checksum:
    return _in_software() if _package.hardware_based and _lacks_pmull() else _package.crc32c


crc32c: Checksum = _choose()
