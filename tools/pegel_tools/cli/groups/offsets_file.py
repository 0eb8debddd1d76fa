"""A group's offsets in the CSV of ``kafka-consumer-groups.sh --export``.

A row is ``topic,partition,offset``. In a file of several groups, the group comes first.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from pegel.text.parsing.tables import read_rows
from pegel.text.untrusted_text import decode_text
from pegel.types import TopicPartition

BYTES_MAX = 64 << 20
_COLUMNS = ("group", "topic", "partition", "offset")


def offset_lines(offsets: Mapping[TopicPartition, int]) -> list[str]:
    return [f"{tp.topic},{tp.partition},{offset}" for tp, offset in sorted(offsets.items())]


def parse_offsets(data: bytes, group: str) -> dict[TopicPartition, int]:
    """Return the offsets for this group. Raises ValueError, which names the line."""
    offsets: dict[TopicPartition, int] = {}
    header: list[str] = []
    for line, row in read_rows(_text(data)):
        cells = [cell.strip() for cell in row]
        while not cells[-1]:
            cells.pop()
        names = [cell.lower() for cell in cells]
        if set(names) >= set(_COLUMNS[1:]):
            header = names
            continue
        header = header or list(_COLUMNS if len(cells) == len(_COLUMNS) else _COLUMNS[1:])
        if len(cells) != len(header):
            raise ValueError(f"line {line} is not {','.join(header)}")
        named = dict(zip(header, cells, strict=True))
        for column in "partition", "offset":
            if not re.fullmatch("[0-9]{1,19}", named[column]):
                raise ValueError(
                    f"line {line}: write the {column} in digits only, not as {named[column]!r:.40}"
                )
        if not re.fullmatch(r"[\w.-]{1,249}", named["topic"], re.ASCII):
            raise ValueError(f"line {line}: {named['topic']!r:.80} is not the name of a topic")
        tp, offset = TopicPartition(named["topic"], int(named["partition"])), int(named["offset"])
        if named.get("group", group) == group and offsets.setdefault(tp, offset) != offset:
            raise ValueError(f"line {line} gives {tp} a second offset")
    if not offsets:
        raise ValueError(f"the file has no offsets for group {group!r}")
    return offsets


def _text(data: bytes) -> str:
    if len(data) > BYTES_MAX:
        raise ValueError(f"the file is larger than {BYTES_MAX >> 20} MiB")
    text = decode_text(data, "the file")
    if re.match(r'\s*\{\s*"', text):
        raise ValueError(
            "the file is JSON, not CSV: export without --json, or convert the file with "
            "`jq -r '.offsets[] | [.topic, .partition, .offset] | @csv'`"
        )
    return text
