"""A certificate is valid only as long as the CAs above it."""

from __future__ import annotations

import json
import subprocess
import sys
from asyncio import to_thread
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from dev.support.node import running_node
from pegel.security.x509 import first_to_expire
from tests.broker.monitoring.http.page_requests import ask

pytestmark = pytest.mark.ci

NOW = datetime.now(UTC).replace(microsecond=0)


class Certified:
    def __init__(self, name, days, issuer=None, key=None):
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.name, self.until = x509.Name.from_rfc4514_string(f"CN={name}"), NOW + timedelta(days)
        issuer, public = issuer or self, self.key.public_key()
        builder = x509.CertificateBuilder(
            issuer.name, self.name, public, 1, NOW - timedelta(9), self.until
        )
        for extension in (
            x509.BasicConstraints(ca=name != "node", path_length=None),
            x509.SubjectKeyIdentifier.from_public_key(public),
            x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer.key.public_key()),
        ):
            builder = builder.add_extension(extension, critical=False)
        made = builder.sign(issuer.key, hashes.SHA256())
        self.der, self.pem = made.public_bytes(Encoding.DER), made.public_bytes(Encoding.PEM)


def test_only_the_authorities_above_a_certificate_count():
    root, expired = Certified("root", 10), Certified("expired", -1)
    node = Certified("node", 100, root)
    renewed, namesake = Certified("root", 50, key=root.key), Certified("root", 50)
    cross_signed = Certified("root", -1, expired, root.key)
    for chain, trusted, first in (
        ([node], [expired], node),
        ([node], [namesake, root], root),
        ([node], [root, renewed], renewed),
        ([node, cross_signed], [expired, root], root),
    ):
        found = first_to_expire([one.der for one in chain], [one.der for one in trusted])
        assert found.valid_until == first.until


@pytest.mark.process
@pytest.mark.parametrize("expired", ["root", "intermediate"])
async def test_the_metric_and_the_command_report_an_expired_authority(tmp_path, expired):
    root = Certified("root", -1 if expired == "root" else 900)
    middle = Certified("intermediate", -1 if expired == "intermediate" else 900, root)
    own = Certified("node", 365, middle)
    key = own.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (tmp_path / "node.pem").write_bytes(key + own.pem + middle.pem)
    (tmp_path / "root.pem").write_bytes(root.pem)
    async with running_node(
        certificate=tmp_path / "node.pem",
        only_tls=False,
        ssl_truststore_certificates=root.pem.decode(),
    ) as node:
        _, page = await ask(node, "/metrics")
        host, port = node.node.addresses.client
        command = [sys.executable, "-m", "pegel", "certificates", "--json", "-b", f"{host}:{port}"]
        done = await to_thread(
            subprocess.run, [*command, f"--tls-ca={tmp_path}/root.pem"], capture_output=True
        )
    value = page.partition(b"\npegel_certificate_expiry_timestamp_seconds ")[2].split()[0]
    assert float(value) == min(root.until, middle.until).timestamp()
    (shown,) = json.loads(done.stdout)["certificates"]
    assert (done.returncode, shown["subject"], shown["expires_first"]) == (1, "node", expired)
