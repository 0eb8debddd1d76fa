"""Names and validity in certificates."""

from __future__ import annotations

import random
from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from dev.support.certificates import AUTHORITY, EXPIRED, STRANGER
from pegel.runtime.tls.certificates import certificates_in
from pegel.security.x509 import (
    Certificate,
    distinguished_name,
    read_certificate,
    read_der,
)

_OIDS = {
    "C": NameOID.COUNTRY_NAME,
    "O": NameOID.ORGANIZATION_NAME,
    "CN": NameOID.COMMON_NAME,
    "EMAIL": NameOID.EMAIL_ADDRESS,
    "DC": NameOID.DOMAIN_COMPONENT,
    "UID": NameOID.USER_ID,
    "TITLE": NameOID.TITLE,
}


def test_names_and_times_are_read() -> None:
    expired = read_certificate(certificates_in(Path(EXPIRED).read_text())[0])
    assert expired == Certificate(
        "expired",
        "Authority of tests",
        ("localhost", "127.0.0.1", "::1"),
        datetime(2020, 1, 1, tzinfo=UTC),
        datetime(2021, 1, 1, tzinfo=UTC),
    )
    authority = read_certificate(Path(AUTHORITY).read_text())
    assert (authority.names, authority.valid_until.year) == ((), 2120)


def test_invalid_certificates_raise_value_error() -> None:
    import ssl

    good = ssl.PEM_cert_to_DER_cert(certificates_in(Path(STRANGER).read_text())[0])
    rng = random.Random(1)
    for _ in range(2000):
        bad = bytearray(good)
        bad[rng.randrange(len(bad))] = rng.randrange(256)
        try:
            read_der(
                bytes(bad[: rng.randrange(len(bad) + 1)]) if rng.random() < 0.5 else bytes(bad)
            )
            distinguished_name(bytes(bad))
        except ValueError:
            continue


def _certificate(name: x509.Name) -> bytes:
    key = ec.generate_private_key(ec.SECP256R1())
    day = datetime(2020, 1, 1, tzinfo=UTC)
    return (
        x509.CertificateBuilder(name, name, key.public_key(), 1, day, day)
        .sign(key, SHA256())
        .public_bytes(Encoding.DER)
    )


def test_the_subject_is_formatted_as_in_java() -> None:
    """The output of `X500Principal.getName()` in Java 17."""
    for parts, written in [
        ([("C", "DE"), ("O", "Pegel"), ("CN", "Duke")], "CN=Duke,O=Pegel,C=DE"),
        ([("CN", ' a, b=c+d <e> #f;"g"\\h ')], r"CN=\ a\, b\=c\+d \<e\> \#f\;\"g\"\\h\ "),
        ([("CN", "#x"), ("EMAIL", "a@b.c")], r"1.2.840.113549.1.9.1=#16056140622e63,CN=\#x"),
        ([("DC", "com"), ("UID", "u1"), ("TITLE", "Dr")], "2.5.4.12=#0c024472,UID=u1,DC=com"),
        ([("O", "Müller & Söhne 日本")], "O=Müller & Söhne 日本"),
        ([("CN", "   ")], r"CN=\ \ \ "),
        ([], ""),
    ]:
        name = x509.Name([x509.NameAttribute(_OIDS[kind], text) for kind, text in parts])
        assert distinguished_name(_certificate(name)) == written
