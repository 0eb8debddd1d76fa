"""Handles text from outside: file encodings, and control characters in names chosen by clients.

Text files are UTF-8; only streams of records may have another encoding, which a byte order mark or
the user names. Characters that a terminal would interpret are escaped.
"""

from __future__ import annotations

import codecs
import re

# UTF-32 first, as one of its marks starts with that of UTF-16.
_MARKS = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF8, "utf-8-sig"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)

# Control characters, line separators, surrogates, and characters that change the text direction.
_ACTING = "\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff"
_ACTING_IN_TEXT = re.compile(f"[\x00-\x1f{_ACTING}]")
_ACTING_IN_JSON = re.compile(f"[{_ACTING}]")


def visible(text: str) -> str:
    r"""The text on one line, with escapes like ``\n`` and ``\x1b`` for control characters."""
    if text.isascii() and text.isprintable():
        return text
    return _ACTING_IN_TEXT.sub(lambda found: found[0].encode("unicode_escape").decode(), text)


def visible_json(text: str) -> str:
    """JSON with escapes for characters that JSON allows and terminals interpret."""
    return _ACTING_IN_JSON.sub(lambda found: f"\\u{ord(found[0]):04x}", text)


def decode_text(data: bytes, name: str) -> str:
    """Decode the file called ``name`` as UTF-8, without its byte order mark if it has one.

    Raises:
        UnicodeError: it has another encoding. The message names the file, and says what to do.
    """
    try:
        return data.decode("utf-8-sig")
    except UnicodeDecodeError:
        raise UnicodeError(f"{name} is not UTF-8 text: save it as UTF-8") from None


class Utf8Stream:
    """Converts a stream of text to UTF-8, according to its byte order mark.

    Args:
        encoding: the text's encoding, or None to follow the mark; without a mark, nothing is
            changed, so lines may contain any bytes.
    """

    def __init__(self, encoding: str | None = None) -> None:
        self._encoding = encoding
        self._begun = False
        self._decoder: codecs.IncrementalDecoder | None = None
        self._first = b""

    def feed(self, data: bytes) -> bytes:
        """The text that can be converted so far; call with empty ``data`` at the end.

        Raises:
            UnicodeError: the text does not have the given encoding.
        """
        at_end = not data
        if not self._begun:
            data, self._first = self._first + data, b""
            if not at_end and any(mark.startswith(data) for mark, _ in _MARKS):
                self._first = data  # more data is needed to decide
                return b""
            self._begun = True
            self._decoder, data = _decoder_for(data, self._encoding)
        return data if self._decoder is None else self._decoder.decode(data, at_end).encode()


def _decoder(encoding: str) -> codecs.IncrementalDecoder:
    return codecs.getincrementaldecoder(encoding)()


def _decoder_for(data: bytes, said: str | None) -> tuple[codecs.IncrementalDecoder | None, bytes]:
    """The decoder for text with this beginning, and the data to pass to it."""
    marked = next((encoding for mark, encoding in _MARKS if data.startswith(mark)), None)
    if said is not None:
        unicode = codecs.lookup(said).name.startswith("utf")
        if marked and not unicode:
            raise UnicodeError(f"its byte order mark says that it is Unicode, not {said}")
        return _decoder(marked if marked and unicode else said), data
    if marked == "utf-8-sig":
        return None, data[len(codecs.BOM_UTF8) :]
    return None if marked is None else _decoder(marked), data
