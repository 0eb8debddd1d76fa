"""Says which parts of this installation are compiled, and how to get a faster one."""

from __future__ import annotations

from pegel.protocol.record_batch.fields import IS_COMPILED
from pegel.protocol.record_batch.kernel import HAS_KERNEL

IS_FULL_BUILD = HAS_KERNEL and IS_COMPILED
BUILD = "compiled" if IS_FULL_BUILD else "kernel-only" if HAS_KERNEL else "interpreted"

_HOW = "`pip install .` in a checkout makes the full build, in about two minutes"
# By build. The full one needs no advice.
ADVICE = {
    "kernel-only": f"This build of Pegel is slower than the full one for small requests. {_HOW}.",
    "interpreted": (
        f"This is the slowest build of Pegel, because it lacks the C kernel. {_HOW}, "
        "if a C compiler and Python's C headers are installed."
    ),
}
