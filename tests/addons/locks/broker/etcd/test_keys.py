"""Ranges of bytes mean the same keys as ranges of text."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from pegel.protocol.shared_state import EVERYTHING
from pegel_addons.locks.broker.etcd.keys import end_of, range_of

TEXT = st.text(st.characters(exclude_categories=["Cs"]), min_size=1, max_size=4)


@given(TEXT, st.one_of(st.binary(min_size=1, max_size=6), TEXT.map(str.encode)))
def test_the_end_of_a_range(key: str, bound: bytes) -> None:
    end = end_of(bound)
    assert (end == EVERYTHING != bound.decode(errors="replace") or key < end) == (
        key.encode() < bound
    )


@given(TEXT, TEXT)
def test_prefixes_as_clients_compute_them(prefix: str, key: str) -> None:
    data = prefix.encode()
    low, end = range_of(data, data[:-1] + bytes([data[-1] + 1]))
    assert end is not None
    assert (low <= key and (end == EVERYTHING or key < end)) == key.startswith(prefix)
