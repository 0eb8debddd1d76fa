"""The certificate authority of a local cluster, which signs the certificates of its nodes.

``python -m pegel_deploy.local_cluster.certificate_authority DATA_DIR ID …`` signs certificates
without a running cluster.
"""

from __future__ import annotations

import platform
import sys
from pathlib import Path

import click

from pegel_broker.security.certificate_authority import (
    NoCryptographyError,
    needs_renewal,
    new_authority,
    new_certificate,
)
from pegel_deploy.local_cluster.layout import (
    AUTHORITY_FILE,
    CERTIFICATE_FILE,
    FILE,
    write_durably,
)

KEY_FILE = "authority.key"


def make_authority(directory: Path) -> None:
    """Enable TLS for a new cluster.

    Raises:
        click.ClickException: the cluster already exists without TLS, or the package that creates
            certificates is missing.
    """
    if (directory / AUTHORITY_FILE).exists():
        return
    if (directory / FILE).exists():
        raise click.ClickException(
            f"{directory} contains an unencrypted cluster: start it without --tls, or choose "
            "another --data-dir"
        )
    try:
        authority, key = new_authority(f"Pegel in {directory}")
    except NoCryptographyError as error:
        raise click.ClickException(str(error)) from None
    write_durably(directory / KEY_FILE, key, mode=0o600)
    write_durably(directory / AUTHORITY_FILE, authority)


def certify(directory: Path, node_id: int, advertised: str = "") -> None:
    """Make sure that a node of a cluster with TLS has a certificate with sufficient validity.

    With an ``advertised`` host, the node always gets a new one, which has that name too.

    Raises:
        click.ClickException: it has none, and none can be created.
    """
    if not (directory / AUTHORITY_FILE).exists():
        return
    file = directory / f"node-{node_id}" / CERTIFICATE_FILE
    if file.exists() and not advertised and not needs_renewal(file.read_text()):
        return
    hosts = ["localhost", platform.node() or "localhost", "127.0.0.1", "::1"]
    if advertised:
        hosts.append(advertised)
    authority, key = (directory / name for name in (AUTHORITY_FILE, KEY_FILE))
    try:
        text = new_certificate(authority.read_text(), key.read_text(), f"node-{node_id}", hosts)
    except NoCryptographyError as error:
        raise click.ClickException(str(error)) from None
    write_durably(file, text, mode=0o600)


if __name__ == "__main__":
    _data_dir = Path(sys.argv[1])
    try:
        make_authority(_data_dir)
        for _node_id in map(int, sys.argv[2:]):
            (_data_dir / f"node-{_node_id}").mkdir(exist_ok=True)
            certify(_data_dir, _node_id)
    except click.ClickException as error:
        sys.exit(error.message)
