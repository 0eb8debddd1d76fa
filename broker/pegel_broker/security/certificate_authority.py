"""A private certificate authority, which signs the certificates of a cluster's nodes.

Everything is PEM text. Needs the package ``cryptography``, which using certificates does not.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from typing import TYPE_CHECKING

from pegel.runtime.tls.certificates import certificates_in
from pegel.security.x509 import read_certificate

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.x509 import Certificate, GeneralName

MISSING = "creating certificates needs the package cryptography: pip install cryptography"
# Validity of certificates, and the remaining validity at which a new one is issued.
AUTHORITY_LIFE = timedelta(days=3650)
NODE_LIFE, RENEWED_BEFORE = timedelta(days=825), timedelta(days=400)
# Allows for clock differences, as certificates are used immediately.
_SLACK = timedelta(hours=1)


class NoCryptographyError(Exception):
    """The package that creates certificates is not installed; the text says how to get it."""


def new_authority(name: str) -> tuple[str, str]:
    """The certificate and the private key of a new authority. Raises NoCryptographyError."""
    _need_package()
    from cryptography.hazmat.primitives.asymmetric import ec

    key = ec.generate_private_key(ec.SECP256R1())
    return _text(_sign(name, key, None, key, AUTHORITY_LIFE, [])), _key_text(key)


def new_certificate(authority: str, key: str, subject: str, hosts: Iterable[str]) -> str:
    """A private key, and its certificate for ``hosts``: names and addresses.

    Raises NoCryptographyError.
    """
    _need_package()
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    signer = load_pem_private_key(key.encode(), None)
    assert isinstance(signer, ec.EllipticCurvePrivateKey)
    issuer = x509.load_pem_x509_certificate(authority.encode())
    own = ec.generate_private_key(ec.SECP256R1())
    names = [_general_name(host) for host in dict.fromkeys(hosts)]
    return _key_text(own) + _text(_sign(subject, own, issuer, signer, NODE_LIFE, names))


def needs_renewal(certificate: str) -> bool:
    """Whether the first certificate in this text is to be replaced."""
    own = read_certificate(certificates_in(certificate)[0])
    return own.valid_until - datetime.now(UTC) <= RENEWED_BEFORE


def is_signed_by(certificate: str, authority: str) -> bool:
    """Compares the first certificates of both texts. Raises NoCryptographyError."""
    _need_package()
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature

    own, issuer = (
        x509.load_pem_x509_certificate(certificates_in(text)[0].encode())
        for text in (certificate, authority)
    )
    try:
        own.verify_directly_issued_by(issuer)
    except (InvalidSignature, ValueError):
        return False
    return True


def _general_name(host: str) -> GeneralName:
    from cryptography import x509

    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _need_package() -> None:
    try:
        import cryptography  # noqa: F401
    except ImportError:
        raise NoCryptographyError(MISSING) from None


def _sign(
    subject: str,
    key: EllipticCurvePrivateKey,
    issuer: Certificate | None,
    signer: EllipticCurvePrivateKey,
    life: timedelta,
    names: list[GeneralName],
) -> Certificate:
    """Without ``issuer``, creates the authority's own certificate."""
    from cryptography import x509
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

    short = subject.encode(errors="replace")[:64].decode(errors="ignore")  # the limit is in bytes
    own = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, short)])
    now = datetime.now(UTC)
    builder = (
        x509.CertificateBuilder()
        .subject_name(own)
        .issuer_name(own if issuer is None else issuer.subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _SLACK)
        .not_valid_after(now + life)
        .add_extension(x509.BasicConstraints(issuer is None, None), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False
        )
        .add_extension(
            x509.KeyUsage(
                digital_signature=True,
                key_cert_sign=issuer is None,
                crl_sign=issuer is None,
                content_commitment=False,
                key_encipherment=False,
                data_encipherment=False,
                key_agreement=False,
                encipher_only=False,
                decipher_only=False,
            ),
            critical=True,
        )
    )
    if issuer is not None:
        # Nodes also connect to each other as clients.
        both = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
        builder = builder.add_extension(x509.ExtendedKeyUsage(both), critical=False)
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    return builder.sign(signer, SHA256())


def _text(certificate: Certificate) -> str:
    from cryptography.hazmat.primitives.serialization import Encoding

    text: str = certificate.public_bytes(Encoding.PEM).decode()
    return text


def _key_text(key: EllipticCurvePrivateKey) -> str:
    from cryptography.hazmat.primitives.serialization import (
        Encoding,
        NoEncryption,
        PrivateFormat,
    )

    text: str = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    return text
