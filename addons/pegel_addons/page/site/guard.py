"""Protects the page from requests made by other web sites in a user's browser. Pure.

A web site can send requests to ports on its visitor's machine, and can make its own host name
resolve to that machine (DNS rebinding). So a request must use a host name that is known to be ours,
and requests that change something need a header that browsers do not send for other sites without
permission.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from ipaddress import ip_address
from urllib.parse import urlsplit

# Forms, and scripts of other sites, cannot send this header without permission.
OWN_HEADER = "x-pegel-page"


def refusal(method: str, headers: Mapping[str, str], hosts: Collection[str]) -> str:
    """Why a request is rejected; "" if it is not.

    ``hosts`` are allowed names in addition to ``localhost`` and IP addresses, in lower case.
    """
    host = headers.get("host", "")
    if not _is_ours(host, hosts):
        return (
            f"the host name {_name_of(host)!r} is not allowed for this page: use an IP address or "
            "localhost, or add the name to page.hosts"
        )
    if headers.get("sec-fetch-site", "none") not in {"none", "same-origin"}:
        return "other sites may not use this page"
    origin = headers.get("origin")
    if origin is not None and urlsplit(origin).netloc.lower() != host.lower():
        return "other sites may not use this page"
    if method not in {"GET", "HEAD"} and OWN_HEADER not in headers:
        return f"changes need the header {OWN_HEADER}"
    return ""


def _name_of(host: str) -> str:
    try:
        return (urlsplit(f"//{host}").hostname or "").rstrip(".").lower()
    except ValueError:
        return ""


def _is_ours(host: str, hosts: Collection[str]) -> bool:
    name = _name_of(host)
    if name == "localhost" or name.endswith(".localhost") or name in hosts:
        return True
    try:
        ip_address(name)
    except ValueError:
        return False
    return True
