"""``pegel exporter`` with authentication and TLS. Its page works without a cluster, too."""

from __future__ import annotations

import base64
import re
import ssl
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from dev.support.certificates import ALICE, AUTHORITY, NODE
from dev.support.node import free_port

pytestmark = pytest.mark.process
COMMAND = [sys.executable, "-m", "pegel", "exporter"]


def test_visitors_authenticate_with_a_password_a_token_or_a_certificate(tmp_path: Path) -> None:
    users = tmp_path / "users"
    users.write_text("prometheus:s3cret\n")
    process = subprocess.Popen(
        [
            *COMMAND,
            "-b",
            f"127.0.0.1:{free_port()}",
            "--listen",
            "127.0.0.1:0",
            "--web-users",
            str(users),
            "--web-certificate",
            NODE,
            "--web-ca",
            AUTHORITY,
        ],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    try:
        assert process.stdout is not None
        found = re.search(r"https://\S+/metrics", process.stdout.readline())
        assert found is not None

        def status(proof: str = "", certificate: str | None = None, page: str = found[0]) -> int:
            context = ssl.create_default_context(cafile=AUTHORITY)
            if certificate is not None:
                context.load_cert_chain(certificate)
            request = urllib.request.Request(
                page, headers={"Authorization": proof} if proof else {}
            )
            try:
                with urllib.request.urlopen(request, context=context) as answer:
                    return int(answer.status)
            except urllib.error.HTTPError as error:
                error.close()
                return error.code

        password = base64.b64encode(b"prometheus:s3cret").decode()
        assert status(f"Basic {password}") == status("Bearer s3cret") == 200
        assert status(certificate=ALICE) == 200
        assert status() == status("Bearer wrong") == 401
        assert status(page=found[0].replace("metrics", "healthz")) == 503, "it knows no broker"
    finally:
        process.terminate()
        process.communicate()


def test_options_that_would_admit_everybody_are_rejected(tmp_path: Path) -> None:
    (tmp_path / "users").write_text("nobody")
    for options, why in (
        (["--web-ca", AUTHORITY], "give --web-certificate"),
        (["--web-users", str(tmp_path / "users")], "line 1: not user:password"),
        (["--web-certificate", AUTHORITY], "there is no"),
        (["--tls-certificate", ALICE, "--listen", "192.0.2.1:0"], "give it as --web-users"),
    ):
        done = subprocess.run([*COMMAND, *options], capture_output=True, text=True, check=False)
        assert done.returncode == 2
        assert why in done.stderr
