"""A group commits only what has left the pipe."""

import io
import os
import socket
import sys
from contextlib import nullcontext

import pytest

from pegel import TopicPartition
from pegel_tools.cli.records.piped_records import PipedRecords, hides_its_reader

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


@pytest.mark.linux("other systems refuse a group whose output is a socket")
@pytest.mark.parametrize(("taken", "left"), [(5, {ONE: 0}), (15, {})])
@pytest.mark.parametrize("leaves", [False, True])
def test_a_pair_of_sockets_is_a_pipe_too(monkeypatch, taken, left, leaves):
    reader, writer = socket.socketpair()
    with reader, open(writer.detach(), "w") as file:
        monkeypatch.setattr(sys, "stdout", file)
        assert not hides_its_reader()
        output = PipedRecords(has_group=True)
        output.write(ONE, [0, 1, 2], lambda count: b"line\n" * count)
        reader.recv(taken)
        if leaves:
            reader.close()
        with pytest.raises(BrokenPipeError) if leaves and left else nullcontext():
            output.check(reader_stays=0.0)
        assert output.undelivered() == left


def test_a_network_socket_hides_its_reader(monkeypatch):
    with open(socket.socket().detach(), "w") as file:
        monkeypatch.setattr(sys, "stdout", file)
        assert hides_its_reader()


def test_a_write_that_takes_only_a_part_is_continued(monkeypatch):
    class Slow(io.BytesIO):
        def write(self, data):
            return super().write(data[:3])

    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(slow := Slow()))
    PipedRecords(has_group=True).write(ONE, [0, 1], lambda count: b"line\n" * count)
    assert slow.getvalue() == b"line\nline\n"
