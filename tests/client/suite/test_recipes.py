"""The recipes of the client and the examples of transactions, with each system on its own."""

from __future__ import annotations

import gc
import io
import logging
import re
import subprocess
import sys
import uuid
from contextlib import redirect_stderr, redirect_stdout

import pytest

from dev.support.manual import PAGES, examples
from dev.support.processes import WAIT
from tests.client.suite.conftest import System
from tests.client.suite.flavours import connect

pytestmark = pytest.mark.process

_RECIPE = re.compile(r"^### (\d+)\. ([^\n]*).*?^```python\n(.*?)^```", re.DOTALL | re.MULTILINE)
RECIPES = [
    (int(number), title, code)
    for number, title, code in _RECIPE.findall((PAGES / "guides/python-client.md").read_text())
]


def test_the_recipes_are_numbered_and_short() -> None:
    assert RECIPES
    assert [number for number, _, _ in RECIPES] == list(range(1, len(RECIPES) + 1))
    assert all(len(code.splitlines()) <= 20 for _, _, code in RECIPES)
    assert all("localhost:9092" in code for _, _, code in RECIPES)


@pytest.mark.parametrize(
    ("number", "code"),
    [
        pytest.param(
            number, code, id=f"{number}. {title}", marks=[] if number == 1 else pytest.mark.ci
        )
        for number, title, code in RECIPES
    ],
)
def test_recipe(system: System, number: int, code: str, caplog: pytest.LogCaptureFixture) -> None:
    """The first one creates the topic that the others use."""
    topic = f"sales-{uuid.uuid4().hex[:12]}"
    if number > 1:
        with connect("sync", system.bootstrap) as client:
            client.create_topic(topic, partitions=6, replication=system.replication)
            with client.producer(idempotent=False) as producer:
                producer.send_many(topic, [b"%d euros" % i for i in range(100)])
    for old, new in (("localhost:9092", system.bootstrap), ('"sales"', f'"{topic}"')):
        code = code.replace(old, new)
    gc.collect()  # what earlier tests left behind may be reported now
    caplog.clear()
    out, err = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(err):
        exec(code, {"__name__": "__main__"})
    assert not err.getvalue()
    assert not [
        record
        for record in caplog.records
        # That one says that brokers do not respond, as on a busy machine.
        if record.levelno >= logging.WARNING and record.name != "pegel.cluster"
    ]
    if number == 3:
        assert out.getvalue() == "10000\n"
    if number == 6:
        assert out.getvalue() == "790 bytes\n"
    if number == 10:
        assert "UNKNOWN_TOPIC_OR_PARTITION True" in out.getvalue()


@pytest.mark.ci
def test_examples_of_transactions(system: System) -> None:
    purchases, bills, prefix = (f"{w}-{uuid.uuid4().hex[:12]}" for w in ("p", "bills", "id"))
    names = {
        ",localhost:9093": "",
        "localhost:9092": system.bootstrap,
        '"purchases"': f'"{purchases}"',
        '"bills"': f'"{bills}"',
        '"biller': f'"{prefix}-biller',
        '"shop': f'"{prefix}-shop',
    }
    endless, other = examples("guides/transactions.md")
    for old, new in names.items():
        endless, other = endless.replace(old, new), other.replace(old, new)
    with connect("sync", system.bootstrap) as client:
        for topic in (purchases, bills):
            client.create_topic(topic, partitions=1, replication=system.replication)
        subprocess.run([sys.executable, "-c", other], check=True, timeout=WAIT)
        found: list[bytes | None] = []
        with (
            subprocess.Popen([sys.executable, "-c", endless], stderr=subprocess.PIPE) as running,
            client.consumer(bills, offset_reset="earliest", isolation="read_committed") as consumer,
        ):
            try:
                while len(found) < 2 and running.poll() is None:
                    batch = consumer.next_batch(timeout=0.5)
                    found += [] if batch is None else batch.values
            finally:
                running.kill()
            assert running.stderr is not None
            said = running.stderr.read().decode()
    assert found == [b"to pay: 10 euros from alice", b"to pay: 10 euros to bob"], said
