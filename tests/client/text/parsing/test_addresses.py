"""Addresses as people type them."""

from __future__ import annotations

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pegel.text.parsing.addresses import (
    address_here,
    is_everywhere,
    parse_address,
    write_address,
)


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("broker-1:9093", ("broker-1", 9093)), (" broker_1.example ", ("broker_1.example", 1)),
        ("10.0.0.7", ("10.0.0.7", 1)), ("[::1]:9093", ("::1", 9093)), ("[::1]", ("::1", 1)),
        ("::1", ("::1", 1)), ("fe80::1%eth0", ("fe80::1%eth0", 1)),
        ("2001:db8::7", ("2001:db8::7", 1)), ("zürich:1", ("zürich", 1)),
    ],
)  # fmt: skip
def test_addresses_as_people_type_them(text: str, address: tuple[str, int]) -> None:
    assert parse_address(text, 1) == address


@pytest.mark.parametrize(
    "text",
    ["", ":", ":9092", "a:", "a:b", "a:0", "a:65536", "a:-1", "a:²", "a:99999999999999999999",
     "http://a:9092", "a:9092/", "a b:9092", "[::1", "[::1]9092", "[a]b:9092", "a:b:c", "a;b:9092"],
)  # fmt: skip
def test_invalid_addresses_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="is not an address: write host:port"):
        parse_address(text, 1)


def test_a_port_is_not_a_host_and_ambiguous_ipv6_ports_are_rejected() -> None:
    with pytest.raises(ValueError, match="'9092' has no host"):
        parse_address("9092", 1)
    with pytest.raises(ValueError, match=r"may end with a port: write \[::1\]:9092"):
        parse_address("::1:9092", 1)
    assert parse_address("a:0", any_port=True) == ("a", 0)
    with pytest.raises(ValueError, match="is not an address"):
        parse_address("a")


@given(st.text(max_size=20) | st.from_regex(r"[0-9a-f:.\[\]]{1,20}", fullmatch=True))
def test_any_text_is_an_address_or_refused(text: str) -> None:
    with suppress(ValueError):
        host, port = parse_address(text, 1)
        assert parse_address(write_address(host, port)) == (host, port)


def test_wildcard_addresses_cannot_be_connected_to() -> None:
    assert all(map(is_everywhere, ["0.0.0.0", "::", "0:0:0:0:0:0:0:0"]))
    assert not any(map(is_everywhere, ["127.0.0.1", "localhost", "::1", ""]))


@pytest.mark.parametrize(
    ("host", "shown"),
    [("0.0.0.0", "localhost:80"), ("::", "localhost:80"), ("::1", "[::1]:80"), ("b-1", "b-1:80")],
)
def test_an_address_to_open_names_a_host(host: str, shown: str) -> None:
    assert address_here(host, 80) == shown
