"""The expected output of each application: the values of each key, in order."""

from __future__ import annotations

from collections.abc import Sequence

from dev.support.losses import Values, grouped

Lines = Sequence[tuple[bytes, bytes]]  # key and text


def copied(lines: Lines) -> Values[bytes]:
    """The output of a loop that writes a record for each word."""
    return grouped((key, word) for key, line in lines for word in line.split())


def counted(lines: Lines) -> Values[bytes]:
    """The output of a word count that writes each intermediate result."""
    words = grouped((word, None) for _, line in lines for word in line.split())
    return {word: [b"%d" % (n + 1) for n in range(len(each))] for word, each in words.items()}


def joined(count: int) -> Values[bytes]:
    """The output of a join of two topics that contain each number once."""
    return {b"%d" % n: [b"%d+%d" % (n, n)] for n in range(count)}
