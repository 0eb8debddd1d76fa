"""Parses sizes and rates in bytes: ``512 KiB``, ``20MB/s``."""

from __future__ import annotations

import re

# The largest size: Kafka's configs and requests use 64 bits.
SIZE_MAX = 2**63 - 1
_LONGEST = 100  # characters; anything longer is not a size
_SIZE = re.compile(r"([0-9]+(?:\.[0-9]+)?|\.[0-9]+)\s*([a-z]*)", re.IGNORECASE)
_RATE = re.compile(r"(.*?)\s*(?:/\s*s|ps)?", re.IGNORECASE)
# Network speeds: in "mbps", the b stands for bits, in "MBps" for bytes.
_BITS = re.compile(r"([0-9.]+)\s*([kmgt]?)bps", re.IGNORECASE)
_PREFIXES = {"": 0, "k": 1, "m": 2, "g": 3, "t": 4}
_UNITS = {f"{prefix}{end}": 1000**power for prefix, power in _PREFIXES.items() for end in ("", "b")}
_UNITS |= {
    f"{prefix}{end}": 1024**power
    for prefix, power in _PREFIXES.items()
    if prefix
    for end in ("i", "ib")
}


def parse_size(text: str) -> int:
    """``10MB``, ``1.5 GiB``, ``1048576`` as bytes. Raises ValueError."""
    size = _bytes(text.strip())
    if size is None:
        raise ValueError(f"{text!r:.80} is not a size, such as 10MB, 512KiB or 1048576 (bytes)")
    return size


def parse_rate(text: str) -> float:
    """``10MB/s``, ``512 KiB``, ``1048576`` as bytes per second. Raises ValueError."""
    bits = _BITS.fullmatch(text.strip())
    if bits is not None and "B" not in bits[0]:
        raise _may_be_bits(text, bits[1], bits[2].upper())
    found = _RATE.fullmatch(text.strip())
    rate = None if found is None else _bytes(found[1])
    if rate is None:
        raise ValueError(f"{text!r:.80} is not a rate, such as 10MB/s, 512KiB/s or 1048576 (bytes)")
    return float(rate)


def _bytes(typed: str) -> int | None:
    """None if it is not a size. Raises ValueError if it may be in bits, or is too large."""
    from decimal import Decimal

    found = _SIZE.fullmatch(typed)
    if found is None or found[2].lower() not in _UNITS or len(typed) > _LONGEST:
        return None
    if re.fullmatch("[KMGT]b", found[2]):
        raise _may_be_bits(typed, found[1], found[2][0])
    size = int(Decimal(found[1]) * _UNITS[found[2].lower()])
    if size > SIZE_MAX:
        raise ValueError(f"{typed!r:.80} is more than {SIZE_MAX} bytes")
    return size


def _may_be_bits(typed: str, number: str, prefix: str) -> ValueError:
    return ValueError(
        f"{typed!r:.80} may be bits: write {number:.40}{prefix}B for bytes, or an eighth of that "
        "for bits"
    )
