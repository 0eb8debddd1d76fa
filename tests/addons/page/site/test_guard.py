"""Other web sites may not use the page, by whatever way they come."""

from __future__ import annotations

import pytest

from pegel_addons.page.site.guard import refusal

OWN = {"host": "localhost:8080", "x-pegel-page": "1"}


@pytest.mark.parametrize(
    "host", ["localhost:8080", "127.0.0.1:1", "[::1]:80", "10.0.0.7", "a.localhost", "kafka.lan"]
)
def test_by_an_address_or_a_known_name_it_answers(host: str) -> None:
    assert refusal("GET", {"host": host}, ["kafka.lan"]) == ""


@pytest.mark.parametrize(
    "host", ["evil.example:8080", "", "127.0.0.1.evil.example", "localhost.evil.example", "[::1"]
)
def test_a_name_that_somebody_else_has_resolve_to_us_is_refused(host: str) -> None:
    assert "page.hosts" in refusal("GET", {"host": host}, ["kafka.lan"])


def test_a_change_needs_the_own_header_and_the_own_origin() -> None:
    assert refusal("POST", OWN, []) == ""
    assert refusal("POST", OWN | {"origin": "http://localhost:8080"}, []) == ""
    assert "x-pegel-page" in refusal("POST", {"host": "localhost"}, [])
    for origin in ("http://evil.example", "null", "http://localhost:9999"):
        assert refusal("POST", OWN | {"origin": origin}, [])
        assert refusal("GET", OWN | {"origin": origin}, [])
    assert refusal("GET", {"host": "localhost", "sec-fetch-site": "cross-site"}, [])
    assert refusal("GET", {"host": "localhost", "sec-fetch-site": "none"}, []) == ""
