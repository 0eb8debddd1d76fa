"""Sizes and rates as people type them."""

from __future__ import annotations

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pegel.text.parsing.sizes import SIZE_MAX, parse_rate, parse_size


@pytest.mark.parametrize(
    ("text", "rate"),
    [
        ("1048576", 2**20), ("10MB/s", 10**7), ("10 mb/s", 10**7), (" 1.5MiB/s ", 1.5 * 2**20),
        ("512k", 512_000), ("64KiB", 2**16), ("2GB / s", 2 * 10**9), (".5 kBps", 500), ("7B", 7),
    ],
)  # fmt: skip
def test_rates_as_people_type_them(text: str, rate: float) -> None:
    assert parse_rate(text) == rate


@pytest.mark.parametrize(
    "text", ["", "fast", "10Mbit/s", "-5", "10MB/h", "1e6", "10,5MB", "MB", "1 2", "5 ib", "٣MB"]
)
def test_invalid_rates_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="10MB/s"):
        parse_rate(text)


@given(st.text(max_size=20))
def test_any_text_is_a_rate_or_refused(text: str) -> None:
    with suppress(ValueError):
        assert parse_rate(text) >= 0


def test_a_size_is_a_whole_number_of_bytes_and_not_a_rate() -> None:
    assert parse_size("1.5 GiB") == 3 * 2**29
    assert parse_size("9007199254740993") == 2**53 + 1, "no float comes between"
    assert parse_size(str(SIZE_MAX)) == SIZE_MAX
    with pytest.raises(ValueError, match="not a size, such as 10MB"):
        parse_size("10MB/s")
    with pytest.raises(ValueError, match=f"more than {SIZE_MAX} bytes"):
        parse_size("9999999999 TB")


def test_units_that_may_mean_bits_are_rejected() -> None:
    assert parse_rate("10mb/s") == parse_rate("10MB/s")
    assert parse_rate("10MBps") == parse_rate("10MB/s")
    for text in "10Mb/s", "10mbps", "10 Mbps":
        with pytest.raises(ValueError, match="may be bits: write 10MB for bytes"):
            parse_rate(text)
