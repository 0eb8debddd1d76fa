"""Certificates and keys as saved by Windows, editors and configuration files."""

from __future__ import annotations

import re
import ssl
from collections.abc import Callable
from pathlib import Path

import pytest

from dev.support.certificates import ALICE, AUTHORITY
from pegel.security.tls import Tls, client_contexts

FORMS: dict[str, Callable[[str], bytes]] = {
    "as it is": str.encode,
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "Windows": lambda text: text.replace("\n", "\r\n").encode(),
    "old Mac": lambda text: text.replace("\n", "\r").encode(),
    "indented": lambda text: re.sub("^", "  ", text, flags=re.MULTILINE).encode(),
    "in one line": lambda text: text.replace("\n", " ").encode(),
    "with other words": lambda text: ("Zürich\n" + text).encode(),
}


@pytest.mark.parametrize("form", FORMS)
def test_a_file_can_be_used_however_it_was_saved(form: str, tmp_path: Path) -> None:
    own, authority = tmp_path / "own.pem", tmp_path / "authority.pem"
    own.write_bytes(FORMS[form](Path(ALICE).read_text()))
    authority.write_bytes(FORMS[form](Path(AUTHORITY).read_text()))
    context = client_contexts(Tls(ca=str(authority), certificate=str(own)))()
    assert context.cert_store_stats()["x509"] == 1


def test_a_file_in_utf16_is_refused_by_name(tmp_path: Path) -> None:
    (tmp_path / "a.pem").write_text(Path(AUTHORITY).read_text(), "utf-16")
    with pytest.raises(ValueError, match=r"a\.pem is not UTF-8 text"):
        client_contexts(Tls(ca=str(tmp_path / "a.pem")))


def test_a_binary_certificate_is_distinguished_from_other_files(tmp_path: Path) -> None:
    (tmp_path / "a.cer").write_bytes(ssl.PEM_cert_to_DER_cert(Path(AUTHORITY).read_text().strip()))
    with pytest.raises(ValueError, match=r"a\.cer is binary: write it as PEM with `openssl x509"):
        client_contexts(Tls(ca=str(tmp_path / "a.cer")))
