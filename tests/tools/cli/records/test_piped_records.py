"""A group commits only what has left the pipe."""

import os
import sys

import pytest

from pegel import TopicPartition
from pegel_tools.cli.records.piped_records import PipedRecords

ONE, OTHER = TopicPartition("t", 0), TopicPartition("t", 1)


@pytest.fixture
def pipe(monkeypatch):
    """Return a function that writes three batches into a pipe, and the pipe's reading end."""
    reading, writing = os.pipe()
    with open(writing, "w") as file, open(reading, "rb", buffering=0) as reader:

        def fill():
            monkeypatch.setattr(sys, "stdout", file)
            output = PipedRecords(has_group=True)
            for partition, offsets in ((ONE, [0, 1, 4]), (OTHER, [3]), (ONE, [9])):
                output.write(partition, offsets, lambda count: b"line\n" * count)
            return output

        yield fill, reader


@pytest.mark.parametrize(
    ("taken", "left"),
    [(0, {ONE: 0, OTHER: 3}), (12, {ONE: 4, OTHER: 3}), (20, {ONE: 9}), (25, {})],
)
def test_a_record_is_delivered_when_all_of_it_has_left_the_pipe(pipe, taken, left):
    fill, reader = pipe
    output = fill()
    reader.read(taken)
    output.check(reader_stays=0.0)
    assert output.undelivered() == left


def test_what_a_reader_takes_just_before_it_leaves_is_not_delivered(pipe):
    fill, reader = pipe
    output = fill()
    reader.read(25)
    reader.close()
    with pytest.raises(BrokenPipeError):
        output.check()
    assert output.undelivered() == {ONE: 0, OTHER: 3}
