"""msgpack with one shared packer."""

from __future__ import annotations

import msgpack

# A packer keeps the memory of the largest message that it has packed, so the shared packer is
# replaced after any message larger than this.
KEPT_BYTES = 1 << 20

_packer = msgpack.Packer()


def pack(value: object) -> bytes:
    """Encode ``value`` like ``msgpack.packb``, but reuse the packer.

    Each call to ``packb`` creates a new packer, which allocates a quarter of a megabyte. Call this
    function only on the event loop's thread, because msgpack's pure Python fallback is not
    thread-safe.

    Raises:
        TypeError, ValueError, OverflowError: msgpack cannot represent the value.
    """
    global _packer  # noqa: PLW0603 (replaced, but never changed while in use)
    packed: bytes = _packer.pack(value)
    if len(packed) > KEPT_BYTES:
        _packer = msgpack.Packer()
    return packed


def bytes_header(size: int) -> bytes:
    """Return msgpack's header for ``size`` bytes.

    msgpack's packer cannot produce the header without also copying the bytes.
    """
    code, width = (0xC4, 1) if size < 1 << 8 else (0xC5, 2) if size < 1 << 16 else (0xC6, 4)
    return bytes([code]) + size.to_bytes(width, "big")
