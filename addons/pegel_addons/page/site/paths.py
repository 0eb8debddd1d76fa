"""Which requests are for the live page. A node has to know that before it loads the page."""

from __future__ import annotations

from pegel.metrics.http_types import HttpRequest

ROOT = "/page/"
BODY_MAX = 2 * 1024 * 1024


def is_for_page(request: HttpRequest) -> bool:
    """Programs that request the JSON view at / do not ask for HTML; browsers do."""
    return request.path.startswith(ROOT) or (request.path == "/" and "text/html" in request.accept)
