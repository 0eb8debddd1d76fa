"""Reads subject, issuer and validity from a certificate.

Python provides these only for certificates that it has just verified, but those that have expired
are the ones that people ask about.
"""

from __future__ import annotations

import ipaddress
import re
import ssl
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime

_COMMON_NAME = bytes((0x55, 4, 3))
_OTHER_NAMES = bytes((0x55, 29, 17))  # subjectAltName
_KEY_ID, _ISSUER_KEY_ID = bytes((0x55, 29, 14)), bytes((0x55, 29, 35))
# The tags we look for; those with the bit 0x20 contain further values.
_OBJECT_ID, _OCTETS, _UTC_TIME, _VERSION, _EXTENSIONS = 6, 4, 0x17, 0xA0, 0xA3
_BY_KEY, _DNS, _ADDRESS = 0x80, 0x82, 0x87


@dataclass(frozen=True, slots=True)
class Certificate:
    """The fields of an X.509 certificate that people are shown.

    Times are in UTC; ``names`` are the host names and addresses that it is valid for. The
    key identifiers tell CAs with the same name apart; they are empty if the certificate has none.
    """

    subject: str
    issuer: str
    names: tuple[str, ...]
    valid_from: datetime
    valid_until: datetime
    key_id: bytes = field(default=b"", compare=False)
    issuer_key_id: bytes = field(default=b"", compare=False)

    def is_issued_by(self, other: Certificate) -> bool:
        """Whether names and key identifiers match. The signature is not checked."""
        return self.issuer == other.subject and len({self.issuer_key_id, other.key_id} - {b""}) < 2


def first_to_expire(chain: Sequence[bytes], trusted: Iterable[bytes]) -> Certificate:
    """Return a server's certificate or that of a CA above it, whichever expires first.

    Both arguments are in DER, and ``chain`` begins with the server's own certificate. Other CAs do
    not count, as a trust store may well have expired ones. Raises ValueError.
    """
    own, presented, known = read_der(chain[0]), readable(chain[1:]), readable(trusted)
    # As in OpenSSL, a trusted root takes precedence over a cross-signed copy in the chain.
    candidates = [*(one for one in known if one.is_issued_by(one)), *presented, *known]
    path = [own]
    while True:
        issuer = next((one for one in candidates if path[-1].is_issued_by(one)), None)
        if issuer is None or issuer in path:
            return min(path, key=lambda one: one.valid_until)
        path.append(issuer)


def readable(certificates: Iterable[bytes]) -> list[Certificate]:
    """Return those that can be parsed; a renewed certificate comes before the old one."""
    found = []
    for data in certificates:
        with suppress(ValueError):
            found.append(read_der(data))
    return sorted(found, key=lambda one: one.valid_until, reverse=True)


def read_certificate(pem: str) -> Certificate:
    """The first certificate in PEM text. Raises ValueError if it is not valid."""
    return read_der(ssl.PEM_cert_to_DER_cert(pem.strip()))


def read_der(data: bytes) -> Certificate:
    """Raises ValueError."""
    try:
        fields = _values(_values(_values(data)[0][1])[0][1])
        if fields[0][0] == _VERSION:
            fields = fields[1:]
        _serial, _algorithm, issuer, validity, subject, *rest = fields
        begin, end = (_time(*value) for value in _values(validity[1]))
        extensions = _extensions(dict(rest).get(_EXTENSIONS, b""))
        return Certificate(
            _common_name(subject[1]),
            _common_name(issuer[1]),
            tuple(_names(extensions.get(_OTHER_NAMES, b""))),
            begin,
            end,
            extensions.get(_KEY_ID, b""),
            dict(_values(extensions.get(_ISSUER_KEY_ID, b""))).get(_BY_KEY, b""),
        )
    except (IndexError, UnicodeDecodeError) as error:
        raise ValueError(f"not a certificate: {error}") from None


def _values(data: bytes) -> list[tuple[int, bytes]]:
    """Parses DER: tag, length and that many bytes, repeatedly."""
    found, at = [], 0
    while at < len(data):
        tag, size = data[at], data[at + 1]
        at += 2
        if size & 0x80:
            count = size & 0x7F
            size, at = int.from_bytes(data[at : at + count], "big"), at + count
        if at + size > len(data):
            raise ValueError("not a certificate: it ends too soon")
        found.append((tag, data[at : at + size]))
        at += size
    return found


def _time(tag: int, value: bytes) -> datetime:
    text = value.decode("ascii")
    if tag == _UTC_TIME:  # two-digit years start at 1950
        text = ("19" if text >= "50" else "20") + text
    return datetime.strptime(text, "%Y%m%d%H%M%SZ").replace(tzinfo=UTC)


def _common_name(name: bytes) -> str:
    """The last common name; if there is none, all parts of the name."""
    parts = []
    for _, group in _values(name):
        for _, pair in _values(group):
            (_, kind), (_, value) = _values(pair)[:2]
            parts.append((kind == _COMMON_NAME, value.decode("utf-8", "replace")))
    common = [value for is_common, value in parts if is_common]
    return common[-1] if common else ", ".join(value for _, value in parts)


def _extensions(data: bytes) -> dict[bytes, bytes]:
    """Return the contents of the extensions that are read here, by their object identifiers."""
    found = {}
    for _, extension in _values(_values(data)[0][1]) if data else ():
        (_, kind), *_, (_, content) = _values(extension)
        if kind in {_OTHER_NAMES, _KEY_ID, _ISSUER_KEY_ID}:
            found[kind] = _values(content)[0][1]
    return found


def _names(names: bytes) -> list[str]:
    found = []
    for tag, value in _values(names):
        if tag == _DNS:
            found.append(value.decode("ascii"))
        elif tag == _ADDRESS:
            found.append(str(ipaddress.ip_address(value)))
    return found


# Java's keywords for the parts of a name (RFC 2253); it writes others as numbers.
_KEYWORDS = {
    "2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET",
    "2.5.4.10": "O", "2.5.4.11": "OU", "0.9.2342.19200300.100.1.1": "UID",
    "0.9.2342.19200300.100.1.25": "DC",
}  # fmt: skip
# UTF-8, printable, T61, IA5, general, universal and BMP strings.
_STRINGS = (0x0C, 0x13, 0x14, 0x16, 0x1B, 0x1C, 0x1E)
_ESCAPED = re.compile(r'[,=+<>#;"\\]')


def distinguished_name(data: bytes) -> str:
    """The subject of a DER certificate as Java, and so Kafka, writes it: ``CN=alice,O=Pegel``.

    Raises ValueError.
    """
    try:
        fields = _values(_values(_values(data)[0][1])[0][1])
        subject = fields[5 if fields[0][0] == _VERSION else 4][1]
        groups = [_values(group) for _, group in _values(subject)]
        return ",".join("+".join(map(_part, group)) for group in reversed(groups))
    except IndexError as error:
        raise ValueError(f"not a certificate: {error}") from None


def _part(pair: tuple[int, bytes]) -> str:
    (_, kind), (tag, value) = _values(pair[1])[:2]
    number = _dotted(kind)
    keyword = _KEYWORDS.get(number)
    if keyword is None or tag not in _STRINGS:
        return f"{keyword or number}=#{_der(tag, value).hex()}"
    text = _ESCAPED.sub(r"\\\g<0>", value.decode("utf-8", "replace")).replace("\0", r"\00")
    inner = text.strip(" \r")
    if not inner:
        return f"{keyword}=" + "".join(f"\\{blank}" for blank in text)
    before, after = text[: text.index(inner)], text[text.index(inner) + len(inner) :]
    escaped = ["".join(f"\\{blank}" for blank in blanks) for blanks in (before, after)]
    return f"{keyword}={escaped[0]}{inner}{escaped[1]}"


def _dotted(kind: bytes) -> str:
    """An object identifier: seven bits per byte; the first two numbers are combined."""
    numbers, value = [], 0
    for byte in kind:
        value = value << 7 | byte & 0x7F
        if not byte & 0x80:
            numbers.append(value)
            value = 0
    first = min(numbers[0] // 40, 2)
    return ".".join(map(str, [first, numbers[0] - 40 * first, *numbers[1:]]))


def _der(tag: int, value: bytes) -> bytes:
    size = len(value)
    if size < 0x80:
        return bytes((tag, size)) + value
    length = size.to_bytes((size.bit_length() + 7) // 8, "big")
    return bytes((tag, 0x80 | len(length))) + length + value
