"""The routes file, as people save it and get it wrong."""

from __future__ import annotations

import random

import pytest

from pegel_addons.mirror.routing.routes import Route
from pegel_addons.mirror.routing.routes_file import Site, read_plan

FILE = """\
# Zürich
[sites.edge]
bootstrap = "edge-1:9092"

[sites.centre]
bootstrap = ["c-1:9092", "c-2"]
tls_ca = "ca.pem"

[[routes]]
from = "edge"
to = "centre"
topics = ["orders", "logs-*"]
both_ways = true
limit = "2MB/s"
"""


def test_a_file_has_sites_and_routes() -> None:
    sites, routes = read_plan(FILE.encode())
    assert sites["centre"] == Site("c-1:9092,c-2", {"tls_ca": "ca.pem"}, tls=True)
    route = Route("edge", "centre", ("orders", "logs-*"), rate=2e6)
    assert routes == [route, route.reversed()]


@pytest.mark.parametrize(
    "data",
    [
        FILE.encode("utf-8-sig"),
        FILE.replace("\n", "\r\n").encode(),
        FILE.replace("\n", "\r").encode(),
        FILE.replace("\n", " \n\n").strip().encode(),
        FILE.replace("both_ways", "Both-Ways").replace("[[routes", "[[Routes").encode(),
        FILE.replace('["orders", "logs-*"]', '"orders, logs-*"').encode(),
    ],
)
def test_it_may_be_saved_in_other_ways(data: bytes) -> None:
    assert read_plan(data) == read_plan(FILE.encode())


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("topics", "topic", "did you mean topics"),
        ('"edge-1:9092"', "“edge-1:9092”", "curly quotes"),
        ('to = "centre"', 'to = "center"', "one of the sites edge, centre, not 'center'"),
        ('to = "centre"', 'to = "edge"', "two sites with different names"),
        ("true", '"yes"', "true or false"),
        ("limit", "same_names = true\nlimit", "records would be copied in a loop"),
        ('"2MB/s"', '"fast"', "limit"),
        ("logs-*", "logs$", "neither a topic nor a pattern"),
        ('["orders", "logs-*"]', "[]", "has no topics"),
        ("[[routes]]", "[routes]", r"needs a section \[\[routes\]\]"),
        ("sites.edge", 'sites."e.1"', "the name of a site"),
        ("[[routes]]", '[[routes]]\nfrom = "edge"\nto = "centre"\n[[routes]]', "two routes"),
    ],
)
def test_mistakes_are_named(old: str, new: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        read_plan(FILE.replace(old, new).encode())


def test_a_code_page_is_named() -> None:
    with pytest.raises(ValueError, match="save it as UTF-8"):
        read_plan(FILE.encode("cp1252"))


def test_any_value_gives_a_plan_or_a_message() -> None:
    rng, refused = random.Random(1), 0
    values = ["1", "true", "[]", "[1]", "[[]]", "{}", '""', '"x"', "{a = 1}", "2026-01-01", "nan"]
    for _ in range(300):
        lines = FILE.splitlines()
        at = rng.randrange(len(lines))
        key = lines[at].split("=")[0].strip("[] ")
        lines[at] = f"{key} = {rng.choice(values)}"
        try:
            read_plan("\n".join(lines).encode())
        except ValueError:
            refused += 1
    assert 100 < refused < 300
