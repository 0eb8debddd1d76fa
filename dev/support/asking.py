"""Requests of browsers to the live page of ``pegel up``, without a browser."""

from __future__ import annotations

import base64
import json
import ssl
import urllib.request
from collections.abc import Mapping
from typing import Any

from dev.support.processes import WAIT


def ask_page(
    address: str,
    what: str,
    order: Mapping[str, object] | None = None,
    login: str = "",
    trusted: str | None = None,
) -> dict[str, Any]:
    """The live page's response; ``login`` is user:password. Raises HTTPError."""
    body = None if order is None else json.dumps(order).encode()
    headers = {"x-pegel-page": "1"}
    if login:
        headers["authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    asked = urllib.request.Request(f"{address}page/api/{what}", body, headers)
    context = None if trusted is None else ssl.create_default_context(cafile=trusted)
    with urllib.request.urlopen(asked, timeout=WAIT, context=context) as response:
        found: dict[str, Any] = json.load(response)
        return found
