"""Text as editors and systems save it."""

from __future__ import annotations

import random

import pytest

from pegel.text.untrusted_text import Utf8Stream, decode_text

TEXT = "Zürich,€\r\nkey:ß\n\nno end 中"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
def test_a_byte_order_mark_determines_the_encoding_however_the_text_is_split(encoding: str) -> None:
    data = TEXT.encode(encoding)
    rng = random.Random(7)
    for _ in range(50):
        stream, out, at = Utf8Stream(), b"", 0
        while at < len(data):
            piece = data[at : at + rng.randint(1, 7)]
            at += len(piece)
            out += stream.feed(piece)
        assert (out + stream.feed(b"")).decode() == TEXT


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf16_without_a_byte_order_mark_has_to_be_named(
    encoding: str,
) -> None:
    data = "node.id=1\n".encode(encoding)
    assert Utf8Stream().feed(data) == data
    assert Utf8Stream(encoding).feed(data) == b"node.id=1\n"


def test_a_code_page_is_never_guessed() -> None:
    data = "Zürich\n".encode("cp1252")
    with pytest.raises(UnicodeError, match="cities is not UTF-8 text"):
        decode_text(data, "cities")
    assert Utf8Stream().feed(data) == data
    assert Utf8Stream("cp1252").feed(data).decode() == "Zürich\n"


@pytest.mark.parametrize("data", [b"\xff\n", b"\xef", b"a\0b\n", b"\0\0\0\0"])
def test_lines_of_arbitrary_bytes_are_unchanged(data: bytes) -> None:
    stream = Utf8Stream()
    assert stream.feed(data) + stream.feed(b"") == data
