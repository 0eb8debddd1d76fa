"""Serves a site only below a secret path, so that only those who were given its address get in.

A cookie would not do: browsers send cookies to all ports of a host, also to other users' servers.
"""

from __future__ import annotations

import hmac

from pegel.metrics.http_types import HttpRequest, Page, text_page
from pegel.metrics.site import Site, SiteRequest, Stream

_REFUSAL = "open the whole address that `pegel page` has printed; it changes with each start\n"


class BelowSecretPath:
    """A ``Site`` that has the pages of ``site`` below ``/SECRET/``, and refuses other paths."""

    def __init__(self, site: Site, secret: str) -> None:
        self._site, self._secret = site, secret
        self.body_max = site.body_max

    def serves(self, request: HttpRequest) -> bool:
        return request.path != "/healthz"

    async def answer(self, asked: SiteRequest) -> Page | Stream:
        given, slash, rest = asked.request.path.removeprefix("/").partition("/")
        if not hmac.compare_digest(given.encode(), self._secret.encode()):
            return text_page(_REFUSAL, 403)
        if not slash:  # the page's links are relative to a folder
            return text_page("", 307)._replace(headers=(("location", f"{given}/"),))
        return await self._site.answer(
            asked._replace(request=asked.request._replace(path=f"/{rest}"))
        )
