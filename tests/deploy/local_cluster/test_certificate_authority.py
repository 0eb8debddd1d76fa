"""The certificate authority of a local cluster, and which of its settings are hidden."""

from __future__ import annotations

import ssl
from datetime import UTC, datetime, timedelta
from pathlib import Path

import click
import pytest

from dev.support.certificates import EXPIRED, prepare
from pegel.runtime.tls.certificates import certificates_in, present, trust
from pegel.security.x509 import read_certificate
from pegel_broker.security.certificate_authority import new_authority
from pegel_deploy.local_cluster.certificate_authority import certify, make_authority
from pegel_deploy.local_cluster.up import _tell_dropped


def test_a_long_name_with_umlauts_is_cut_to_its_limit_in_bytes() -> None:
    pytest.importorskip("cryptography")
    (certificate,) = certificates_in(new_authority("a" + "ü" * 64)[0])
    assert ("a" + "ü" * 31).encode() in ssl.PEM_cert_to_DER_cert(certificate)


def test_node_certificates_are_signed_by_the_authority(tmp_path: Path) -> None:
    pytest.importorskip("cryptography")
    make_authority(tmp_path)
    (tmp_path / "node-1").mkdir()
    certify(tmp_path, 1)
    file = tmp_path / "node-1" / "certificate.pem"
    text, authority = file.read_text(), (tmp_path / "authority.pem").read_text()
    assert file.stat().st_mode & 0o77 == (tmp_path / "authority.key").stat().st_mode & 0o77 == 0
    own = read_certificate(certificates_in(text)[0])
    assert {"localhost", "127.0.0.1", "::1"} <= set(own.names)
    assert own.valid_until - datetime.now(UTC) > timedelta(days=800)

    # Python's strictest verification, in memory.
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.create_default_context()
    client.verify_flags |= ssl.VERIFY_X509_STRICT
    present(server, text, text)
    trust(client, authority)
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    one = client.wrap_bio(down, up, server_hostname="localhost")
    other = server.wrap_bio(up, down, server_side=True)
    for side in (one, other, one, other):
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            continue
    assert one.version() == "TLSv1.3"

    certify(tmp_path, 1)
    assert file.read_text() == text, "it holds for long enough"
    file.write_bytes(Path(EXPIRED).read_bytes())
    certify(tmp_path, 1)
    assert read_certificate(certificates_in(file.read_text())[0]).valid_until > own.valid_from


def test_an_existing_cluster_keeps_its_encryption_settings(tmp_path: Path) -> None:
    (tmp_path / "cluster.json").write_text("{}")
    with pytest.raises(click.ClickException, match="start it without --tls"):
        make_authority(tmp_path)
    encrypted = prepare(tmp_path / "encrypted", 1)
    make_authority(encrypted)
    certify(encrypted, 1)  # with the existing certificates, without the package that creates them


def test_passwords_of_the_last_start_are_hidden(capsys: pytest.CaptureFixture[str]) -> None:
    _tell_dropped({"ssl.key.password": "secret", "num.partitions": "5"}, {})
    told = capsys.readouterr().err
    assert "ssl.key.password=…, num.partitions=5" in told
