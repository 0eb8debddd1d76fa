"""The descriptions of loads: how they reach a worker, and how one is derived from another."""

import json

import pytest

from pegel_bench.load.spec import (
    ConsumeLoad,
    EndToEndLoad,
    GroupsLoad,
    LibraryLoad,
    Load,
    ProbeLoad,
    ProduceLoad,
    QueueLoad,
    RebalanceLoad,
    TransactionLoad,
)


@pytest.mark.parametrize(
    "load",
    [
        ProduceLoad(acks=0, pids=[7], client_settings={"linger.ms": "7"}),
        EndToEndLoad(driver="pegel", producers=2),
        TransactionLoad(producers=3),
        ProbeLoad(delay_ms=2.5),
        GroupsLoad(groups=4),
        RebalanceLoad(protocol="consumer"),
        LibraryLoad(method="records"),
        ConsumeLoad(committed=True),
        QueueLoad(group="g", members=5),
    ],
    ids=lambda load: type(load).__name__,
)
def test_a_worker_gets_the_same_load(load):
    assert Load.from_json(json.loads(json.dumps(load.to_json()))) == load


def test_another_kind_takes_only_the_inherited_fields_and_has_its_own_driver():
    load = EndToEndLoad(driver="librdkafka", topic="t", acks=1, in_flight=9, groups=4)
    assert ProduceLoad.like(load) == ProduceLoad(topic="t", acks=1, in_flight=9)
    assert TransactionLoad.like(load) == TransactionLoad(topic="t", acks=1)
    assert ConsumeLoad.like(load) == ConsumeLoad(topic="t")


def test_workers_divide_the_partitions_the_rate_and_the_bytes():
    share = ProduceLoad(partitions=5, rate=10, max_bytes=101).for_worker(1, 2)
    assert (share.own_partitions, share.rate, share.max_bytes) == ([1, 3], 5, 51)
