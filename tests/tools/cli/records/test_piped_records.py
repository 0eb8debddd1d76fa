"""A group reads again what went into a pipe just before its reader left."""

import os
import sys

import pytest

from pegel import TopicPartition
from pegel_tools.cli.records import piped_records

ONE, OTHER = TopicPartition("t", 0), TopicPartition("t", 1)


def test_each_partition_goes_back_to_its_first_batch_that_may_be_unread(monkeypatch):
    reading, writing = os.pipe()
    with open(writing, "w") as pipe:
        monkeypatch.setattr(sys, "stdout", pipe)
        output = piped_records.PipedRecords()
        output.write(ONE, 0, b"read\n")
        monkeypatch.setattr(piped_records, "_DELIVERED_AFTER", -1.0)
        output.check()
        for partition, offset in ((ONE, 5), (OTHER, 3), (ONE, 9)):
            output.write(partition, offset, b"unread\n")
        os.close(reading)
        with pytest.raises(BrokenPipeError):
            output.check()
    assert output.in_doubt() == {ONE: 5, OTHER: 3}
