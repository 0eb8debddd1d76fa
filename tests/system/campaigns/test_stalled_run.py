"""A run of the exactly-once campaign that stalls says in what state the cluster is."""

from __future__ import annotations

from functools import partial
from unittest.mock import Mock

import pytest

import pegel
from dev.campaigns.exactly_once import run
from dev.campaigns.exactly_once.applications import APPLICATIONS
from dev.campaigns.runner import until
from pegel.testing import ClusterError, LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]


def test_a_stall_names_the_counts_and_the_open_transaction(monkeypatch):
    monkeypatch.setattr(run, "until", partial(until, timeout=0))
    with LocalCluster(brokers=1) as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("words", partitions=run.PARTITIONS, replication=1)
        client.admin.alter_group_offsets("copying", {("words", 0): 0})
        with client.producer(transactional_id="copying") as producer, producer.transaction():
            producer.send("words", b"word", partition=0)
            with pytest.raises(ClusterError) as raised:
                run.Run(APPLICATIONS["pegel"], Mock(), cluster, client)._until_it_goes_on()
    said = str(raised.value)
    assert " goes on\n  0 lines in, 0 of 0 records out" in said
    assert "transactions: copying is Ongoing on broker 1" in said
    assert "hold back: 1 in words-0\n" in said
    assert "last stable offsets: 0 in words-0; " in said
    assert "its offsets: 0 of 1 in words-0" in said
    assert "unknown" not in said
