"""``pegel certificates``: the certificate of each node, and when it expires."""

from __future__ import annotations

import asyncio
import sys
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NamedTuple

import click

from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.parsing.addresses import parse_address, write_address
from pegel.text.plurals import counted
from pegel_tools.cli.shared.options import chosen_tls, cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table

if TYPE_CHECKING:
    from pegel import AsyncClient
    from pegel.security.x509 import Certificate

# If fewer days are left, it is highlighted.
_SOON_DAYS = 30


class _Shown(NamedTuple):
    """A broker's certificate, and the first to expire of that and its CAs' certificates."""

    own: Certificate
    expiring: Certificate


@click.command(short_help="Show each node's certificate and when it expires.")
@cluster_options
@json_option()
async def certificates(bootstrap: str, timeout: float, as_json: bool) -> None:
    """Show the certificate of each broker and dedicated controller, and when it expires.

    A certificate is valid only as long as the CAs above it, so the earliest date counts.

    This also works if a certificate has expired or is signed by an authority that is not trusted
    here, but then only for the brokers in --bootstrap. The exit code is 1 if a certificate has
    expired or cannot be read.

    \b
    pegel certificates
    pegel certificates --json | jq '.certificates[] | .days_left'
    """
    from pegel.config import parse_bootstrap
    from pegel.errors import EncryptionError
    from pegel.security.tls import Tls, as_tls, client_contexts

    addresses: list[tuple[int | None, str, int]]
    addresses = [(None, *address) for address in parse_bootstrap(bootstrap)]
    controllers: list[tuple[int | None, str, int]] = []
    unchecked, is_incomplete, is_plaintext = "", False, False
    async with connect(bootstrap, timeout) as client:
        try:
            found = await client.admin.describe_cluster(timeout=timeout)
            addresses = [(b.node_id, b.host, b.port) for b in found.brokers]
        except EncryptionError:  # the certificate shows why
            unchecked = "only the brokers in --bootstrap are shown: the cluster cannot be asked"
        else:
            controllers, unchecked = await _controllers(client, {a[0] for a in addresses}, timeout)
            is_incomplete, is_plaintext = bool(unchecked), chosen_tls() is None
    brokers = {node for node, _, _ in addresses}
    addresses += controllers
    trusted = client_contexts(as_tls(chosen_tls()) or Tls())().get_ca_certs(binary_form=True)
    shown = await asyncio.gather(
        *(_look(host, port, trusted, timeout) for _, host, port in addresses)
    )
    told = [(node, write_address(host, port)) for node, host, port in addresses]
    now = datetime.now(UTC)
    if as_json:
        print_json(
            {
                "certificates": [
                    {
                        "node": node,
                        "broker": node if node in brokers else None,
                        "address": address,
                        **_document(certificate, now),
                    }
                    for (node, address), certificate in zip(told, shown, strict=True)
                ],
                "unchecked": unchecked or None,
            }
        )
    else:
        print_table(
            ["node", "address", "subject", "issuer", "valid until", "left"],
            [
                ["" if node is None else node, address, *_row(certificate, now)]
                for (node, address), certificate in zip(told, shown, strict=True)
            ],
        )
        for (node, address), one in zip(told, shown, strict=True):
            whose = f"the certificate of {address if node is None else f'node {node}'}"
            if isinstance(one, str):
                echo(f"{whose} cannot be read: {one}")
            elif one.own.names:
                echo(f"{whose} is for {', '.join(one.own.names)}")
        for name in sorted(
            {c.expiring.subject for c in shown if not isinstance(c, str) and c.expiring != c.own}
        ):
            echo(f"the date is that of the CA {name!r}, which expires first")
        if unchecked:
            echo(unchecked)
        if is_plaintext:
            echo(
                "these brokers answer without TLS; if they also have a TLS listener, "
                "name it in --bootstrap, and add --tls"
            )
    if is_incomplete or any(isinstance(c, str) or c.expiring.valid_until < now for c in shown):
        sys.exit(1)


async def _controllers(
    client: AsyncClient, brokers: set[int | None], timeout: float
) -> tuple[list[tuple[int | None, str, int]], str]:
    """The ids and addresses of the voters that have no broker, and what could not be found out."""
    from pegel.errors import PegelError
    from pegel_tools.health.collecting.optional_apis import if_supported

    try:
        quorum = await if_supported(client.admin.describe_quorum(timeout=timeout), None)
    except PegelError as error:
        return [], f"dedicated controllers are not shown: {error}"
    if quorum is None:  # as with ZooKeeper
        return [], ""
    voters = [voter for voter in quorum.voters if voter.node_id not in brokers]
    unknown = ", ".join(str(voter.node_id) for voter in voters if not voter.address)
    return (
        [(voter.node_id, *parse_address(voter.address)) for voter in voters if voter.address],
        unknown and f"controllers whose address is unknown are not shown: {unknown}",
    )


async def _look(host: str, port: int, trusted: list[bytes], timeout: float) -> _Shown | str:
    """The certificate, or the reason why there is none to show."""
    from pegel.errors import in_words
    from pegel.runtime.networks.network import RealNetwork
    from pegel.runtime.tls.encryption import shown_chain
    from pegel.security.x509 import first_to_expire, read_der

    try:
        async with time_limit(timeout):
            chain = await shown_chain(RealNetwork(), host, port)
        return _Shown(read_der(chain[0]), first_to_expire(chain, trusted))
    except TimeoutError:
        return "no answer"
    except (OSError, ValueError) as error:
        return in_words(error)


def _row(shown: _Shown | str, now: datetime) -> list[str]:
    if isinstance(shown, str):
        return ["?", "?", "?", highlight("unknown", "red")]
    certificate, expiring = shown
    days = (expiring.valid_until - now).days
    left = "expired" if days < 0 else counted(days, "day")
    if days < _SOON_DAYS:
        left = highlight(left, "red" if days < 0 else "yellow")
    return [
        certificate.subject,
        certificate.issuer,
        f"{expiring.valid_until:%Y-%m-%d}",
        left,
    ]


def _document(shown: _Shown | str, now: datetime) -> dict[str, object]:
    if isinstance(shown, str):
        return {"error": shown}
    certificate, expiring = shown
    return {
        "subject": certificate.subject,
        "issuer": certificate.issuer,
        "names": certificate.names,
        "valid_from": certificate.valid_from.isoformat(),
        "valid_until": expiring.valid_until.isoformat(),
        "days_left": (expiring.valid_until - now).days,
        "expires_first": expiring.subject,
    }
