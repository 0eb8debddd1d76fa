"""The manual's loops and workers skip no record in any fault, if the producer starts first."""

from __future__ import annotations

import re

import pytest

import pegel
from dev.support.manual import examples

pytestmark = [pytest.mark.process, pytest.mark.nightly]

# By their groups.
SERVICES = dict(
    zip(("shipping", "mailing", "invoicing"), examples("guides/services.md"), strict=True)
)
WORKERS = dict(zip(("function", "loop"), examples("guides/queues.md"), strict=True))
VALUES = [b"%d" % number for number in range(5)]


def _run(code, bootstrap, printed):
    """Run an example on this thread, which cannot have signal handlers."""
    code = re.sub(r" *for number in signal.*\n.*\n", "", code)
    code = re.sub(r"localhost:9092(,localhost:9093)?", bootstrap, code)
    exec(code, {"print": lambda *words, **_: printed.append(str(words))})


def _write(bootstrap, topic, todo):
    with pegel.Client(bootstrap) as client:
        while todo:
            client.send(topic, todo[0])
            del todo[0]


@pytest.mark.kafka_faults
@pytest.mark.parametrize("name", [*SERVICES, *WORKERS])
def test_no_record_is_skipped(kafka, name):
    topic, group = ("jobs", "workers") if name in WORKERS else ("baskets", name)
    kafka.topic("receipts")
    kafka.topic(topic)
    kafka.run(_write, kafka.bootstrap, topic, list(VALUES))
    printed = []
    with kafka.running(_run, (SERVICES | WORKERS)[name], kafka.bootstrap, printed):
        kafka.wait_until_done(group)
    if name == "invoicing":
        assert [receipt.value for receipt in kafka.read("receipts")] == VALUES
    else:
        assert [value for value in VALUES if repr(value) not in "".join(printed)] == []
    assert not kafka.deliveries.problems
