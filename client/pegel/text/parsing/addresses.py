"""Parses host addresses: ``broker-1:9092``, ``[::1]:9092``."""

from __future__ import annotations

import re

from pegel.text.secret_settings import without_secrets

Address = tuple[str, int]
_PORT = re.compile(r"[0-9]{1,5}")
# Characters that cannot be in a host name: spaces, and those that indicate a URL or a list.
_NO_HOST = re.compile(r"[\s/@?#,;\[\]\x00-\x1f]")
_BRACKETED = re.compile(r"\[([^\]]*:[^\]]*)\](?::(.*))?")
_DIGITS = re.compile(r"[0-9]+")


def parse_address(
    text: str, port: int | None = None, *, example: str = "host:port", any_port: bool = False
) -> Address:
    """``host:port``, or only ``host`` if there is a default ``port``; IPv6 addresses need brackets.

    Args:
        any_port: also accept port 0, which selects a free one.

    Raises:
        ValueError: it is invalid, or it is unclear where the port starts.
    """
    host, written = _parts(text.strip())
    if _DIGITS.fullmatch(host):
        raise ValueError(f"{text!r:.200} has no host: write {example}")
    number = port if written is None else int(written) if _PORT.fullmatch(written) else None
    if number is None or not (0 if any_port else 1) <= number <= 65_535:
        raise ValueError(f"{without_secrets(text)!r:.200} is not an address: write {example}")
    if not host or _NO_HOST.search(host) or (":" in host and not _is_ipv6(host)):
        raise ValueError(f"{without_secrets(text)!r:.200} is not an address: write {example}")
    return host, number


def write_address(host: str, port: int) -> str:
    """The text that ``parse_address`` reads as this address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def is_everywhere(host: str) -> bool:
    """Whether it means all addresses of a host; other hosts cannot connect to that."""
    from ipaddress import ip_address

    try:
        return ip_address(host).is_unspecified
    except ValueError:
        return False


def is_loopback(host: str) -> bool:
    """Whether only this machine can reach a server that listens there. Names are not looked up."""
    from ipaddress import ip_address

    try:
        return ip_address(host.removeprefix("::ffff:")).is_loopback
    except ValueError:
        return host.lower() == "localhost"


def may_move(host: str) -> bool:
    """Whether ``host`` is a name that may lead to another machine tomorrow."""
    from ipaddress import ip_address

    try:
        ip_address(host)
    except ValueError:
        return host != "localhost"
    return False


def address_here(host: str, port: int) -> str:
    """What to open on this machine to reach a server that listens there."""
    return write_address("localhost" if is_everywhere(host) else host, port)


def _parts(text: str) -> tuple[str, str | None]:
    """Host and port. Raises ValueError if it is ambiguous."""
    if bracketed := _BRACKETED.fullmatch(text):
        return bracketed[1], bracketed[2]
    if text.count(":") < 2:
        host, colon, port = text.partition(":")
        return host, port if colon else None
    host, _, port = text.rpartition(":")
    if _is_ipv6(host) and _PORT.fullmatch(port) and len(port) > 3:
        raise ValueError(f"{text!r:.200} may end with a port: write [{host}]:{port}")
    return text, None


def _is_ipv6(host: str) -> bool:
    from ipaddress import IPv6Address

    try:
        return bool(IPv6Address(host))
    except ValueError:
        return False
