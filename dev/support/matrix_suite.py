"""The suite that looks at a known mistake and at its correction, as a user writes it."""

from __future__ import annotations

import pkgutil
from collections.abc import Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
_MISTAKES = ROOT / "tests/addons/fixture/suite/mistakes"
NAMES = sorted(m.name for m in pkgutil.iter_modules([str(_MISTAKES)]) if m.name != "shop")
_SUITE = """
import inspect
import time
import pytest
from tests.addons.fixture.suite.mistakes import NAME as case


@pytest.mark.kafka_faults(*case.FAULTS)
@pytest.mark.parametrize("program", PROGRAMS)
def test_each_order_once(kafka, program):
    function = getattr(case, program)
    settings_of = getattr(kafka, getattr(case, "CLIENT", "confluent_kafka"))
    is_own = settings_of == kafka.pegel  # its client takes less with it
    group, client_id = ({}, {}) if is_own else ({"group": "billing"}, {"client_id": "shop"})
    kafka.topic("orders")
    if len(inspect.signature(function).parameters) == 1:
        kafka.run(function, settings_of(**client_id))
        assert [order.value for order in kafka.read("orders")] == [b"1", b"2", b"3"]
    else:
        bills = kafka.topic("bills")
        kafka.write("orders", b"1", b"2", b"3")
        database = []
        settings = settings_of(**group, **client_id)
        if getattr(case, "ENDLESS", False):
            with kafka.running(function, settings, database):
                kafka.wait_until_done("billing", timeout=20 if program == "wrong" else 120)
                ends = time.monotonic() + 5  # the work on what is committed may still go on
                while len(database) < 3 and time.monotonic() < ends:
                    time.sleep(0.01)
        else:
            kafka.run(function, settings, database)
        database += [bill.value for bill in bills.read()]
        assert sorted(database) == [b"1", b"2", b"3"]
    assert not kafka.deliveries.problems
"""


def write_suite(file: Path, name: str, programs: Sequence[str]) -> None:
    """A file of tests of these programs (``wrong``, ``right``) of one mistake."""
    file.write_text(_SUITE.replace("NAME", name).replace("PROGRAMS", repr(list(programs))))
