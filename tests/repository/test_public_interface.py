"""Whatever was public in a release still is: see docs/reference/public-interface.md."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from typing import Any

import pytest

import pegel
from dev.generate.facade import EXPORTS, exports, formatted
from dev.public_interface.compare import breaks
from dev.public_interface.python_api import DOCUMENTED_MODULES
from dev.public_interface.snapshots import COMMITS, ROOT, describe, read

pytestmark = pytest.mark.ci

# Differences that break no program, by the reason.
HARMLESS = {
    "the first address is still tried": [
        "commands: * default: 'localhost:9092' became 'localhost:9092,*'",
    ],
    "the default is the same, but is applied later": [
        "commands: pegel deploy kubernetes --n*: default: * became None*",
        "commands: pegel deploy kubernetes --storage: default: '20Gi' became None",
        "members: *Client.consumer: the default of assignors was * and is None",
        "members: *Client.consumer: the default of max_records was 1000 and is None",
    ],
    "as in Kafka, they are shown as unset, which has the effect of the former default": [
        "settings: broker *: default: '' became None",
        "settings: broker log.*.ms: default: * became None",
        "settings: broker node.id: default: '-1' became None",
    ],
    "only speed, or the time until something is given up, differs": [
        "commands: pegel bench clients --doing: default: *",
        "members: *er.close: the default of timeout was *.0 and is None",
        "members: pegel.testing.*Cluster.*: the default of timeout was 1?.0 and is 60.0",
        "settings: broker replica.fetch.max.bytes: default: '1048576' became '4194304'",
    ],
    "this base class could not be constructed, and its subclasses have them": [
        "members: pegel.credentials:Credentials.*: is gone",
    ],
}


@pytest.mark.process
def test_programs_written_for_a_release_keep_working() -> None:
    releases = read()
    assert set(releases) == set(COMMITS)
    places = {
        f"{module}:{name.partition('.')[0]}"
        for release in releases.values()
        for module, _, name in (key.partition(":") for key in release["members"])
    }
    today = describe(ROOT, sorted(places))
    found = {
        f"{key}: {problem}"
        for release in releases.values()
        for key, problem in breaks(release, today).items()
    }
    patterns = [pattern for group in HARMLESS.values() for pattern in group]
    broken = sorted(one for one in found if not any(fnmatchcase(one, p) for p in patterns))
    assert not broken, "\n".join(broken)


def _breaks(section: str, before: Any, now: Any) -> dict[str, str]:
    return breaks(
        {"commands": {}, section: {"x": before}},
        {"commands": {}, section: {} if now is None else {"x": now}},
    )


@pytest.mark.parametrize(
    ("section", "before", "now"),
    [
        ("members", "(a)", None),
        ("members", "(a, b)", "(b, a)"),
        ("members", "(a, b)", "(a, *, b)"),
        ("members", "(a)", "(a, *, b)"),
        ("members", "(*, a=1)", "(*, a=2)"),
        ("members", "(*, a=1)", "()"),
        ("members", "(*topics)", "()"),
        ("members", "(a)", "async (a)"),
        ("members", "(a)", "attribute"),
        ("members", "class(PegelError, Exception)", "class(Exception)"),
        ("members", "= ('topic', 'partition')", "= ('topic', 'partition', 'epoch')"),
        ("commands", {"optional": True}, {"optional": False}),
        ("commands", {"switch": False}, {"switch": True}),
        ("commands", {"choices": ["a", "b"]}, {"choices": ["a"]}),
        ("metrics", {"kind": "gauge"}, {"kind": "counter"}),
        ("metrics", {"labels": ["topic"]}, {"labels": []}),
        ("settings", {"dynamic": True}, {"dynamic": False}),
        ("Kafka APIs", [0, 1], [1, 2]),
        ("metadata records", ["id", "epoch"], ["id"]),
    ],
)
def test_a_break_is_found(section: str, before: Any, now: Any) -> None:
    assert list(_breaks(section, before, now)) == [f"{section}: x"]


@pytest.mark.parametrize(
    ("section", "before", "now"),
    [
        ("members", "(a)", "(a=1, b=2, *, c=3)"),
        ("members", "(*, a)", "(a)"),
        ("members", "class(Exception)", "class(PegelError, Exception)"),
        ("commands", {"optional": False}, {"optional": True}),
        ("JSON keys", ["topic"], ["id", "topic"]),
    ],
)
def test_an_addition_is_no_break(section: str, before: Any, now: Any) -> None:
    assert not _breaks(section, before, now)


def test_the_page_names_every_release_and_documented_module() -> None:
    page = (ROOT / "docs/reference/public-interface.md").read_text()
    assert not [one for one in (*COMMITS, *DOCUMENTED_MODULES) if f"`{one}`" not in page]


@pytest.mark.process
def test_type_checkers_see_the_same_exports() -> None:
    assert formatted(exports(), EXPORTS) == EXPORTS.read_text(), "run `make docs`"


async def test_plumbing_stays_callable_with_a_warning() -> None:
    async with pegel.AsyncClient() as client:
        producer = client.producer()
        with pytest.warns(DeprecationWarning, match="Producer.partitions_now is deprecated"):
            assert producer.partitions_now("orders") is None


def test_the_manual_names_nothing_deprecated() -> None:
    manual = "".join(page.read_text() for page in (ROOT / "docs").rglob("*.md"))
    deprecated = [
        f"{owner}.{name}"
        for owner, cls in {"producer": pegel.AsyncProducer, "consumer": pegel.AsyncConsumer}.items()
        for name, member in vars(cls).items()
        if hasattr(member, "__deprecated__")
    ]
    assert "producer.put_row" in deprecated
    assert not [name for name in deprecated if re.search(rf"\b{name}\b", manual)]
