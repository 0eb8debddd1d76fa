"""Single HTTP requests from a thread, with limits on time and size.

For identity providers and schema registries, whose responses are a few kilobytes. Proxies are taken
from the environment, as are additional CAs (``SSL_CERT_FILE``).
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlsplit

MAX_ANSWER_BYTES = 1 << 20
TIMEOUT = 10.0
_PIECE_BYTES = 65_536


class WebError(Exception):
    """There was no response, or an error response.

    Attributes:
        status: the HTTP status of the response; 0 if there is none.
        body: the body of an error response.
    """

    def __init__(self, message: str, status: int = 0, body: bytes = b"") -> None:
        super().__init__(message)
        self.status = status
        self.body = body


def wrong_url(url: str, *, secret: bool = True) -> str:
    """Why this URL cannot be used, or "".

    Data that is ``secret``, or that decides who is authenticated, requires encryption: otherwise,
    it could be replaced in transit.
    """
    try:
        parts = urlsplit(url)
        host, _ = parts.hostname or "", parts.port
    except ValueError as error:
        return f"{url!r:.200} is not a URL: {error}"
    if parts.username is not None:
        return "the URL contains a password, which would be shown in logs: leave it out"
    if parts.scheme == "https" and host:
        return ""
    if parts.scheme == "http" and host:
        return (
            ""
            if _is_here(host) or not secret
            else f"{url:.200}: write https://, because without TLS anybody could impersonate the "
            "server"
        )
    return f"{url!r:.200} is not the URL of a web server: write https://…"


def _is_here(host: str) -> bool:
    try:
        return host == "localhost" or ip_address(host).is_loopback
    except ValueError:
        return False


def fetch(
    url: str,
    form: bytes | None = None,
    headers: Mapping[str, str] | None = None,
    timeout: float = TIMEOUT,
    *,
    secret: bool = True,
    bytes_max: int = MAX_ANSWER_BYTES,
) -> bytes:
    """The response body; with a ``form``, sends a POST request. Blocks.

    Raises:
        WebError: for any failure.
    """
    import urllib.error
    import urllib.request  # only now: every node checks URLs, but few fetch any

    class NoRedirects(urllib.request.HTTPRedirectHandler):
        """Keys and secrets must be sent only to the configured address."""

        def redirect_request(self, *_: Any, **__: Any) -> None:
            return None

    if problem := wrong_url(url, secret=secret):
        raise WebError(problem)
    deadline = time.monotonic() + timeout
    request = urllib.request.Request(
        url, form, {"Accept": "application/json", "User-Agent": "pegel", **(headers or {})}
    )
    try:
        with urllib.request.build_opener(NoRedirects).open(request, timeout=timeout) as answer:
            return _read(answer, url, deadline, bytes_max)
    except urllib.error.HTTPError as error:
        with error:
            sends = error.headers.get("Location", "") if 300 <= error.code < 400 else ""
            told = f"{url} answered {error.code}" + (
                f" and redirects to {sends:.200}" if sends else ""
            )
            raise WebError(told, error.code, _read(error, url, deadline, bytes_max)) from None
    except urllib.error.URLError as error:
        raise WebError(f"{url} cannot be reached: {error.reason}") from None
    except (OSError, ValueError) as error:  # the connection broke, or it is not HTTP
        raise WebError(f"{url} cannot be read: {error or type(error).__name__}") from None


def _read(answer: Any, url: str, deadline: float, bytes_max: int) -> bytes:
    found = b""
    while piece := answer.read1(_PIECE_BYTES):
        found += piece
        if len(found) > bytes_max:
            raise WebError(f"{url} answered with more than {bytes_max} bytes")
        if time.monotonic() > deadline:
            raise WebError(f"the request to {url} timed out")
    return found
