"""Handles the browser's requests: the page's files, the live stream, and JSON requests."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping

from pegel.errors import PegelError
from pegel.metrics.access import Access
from pegel.metrics.http_types import HttpRequest, Page, json_page
from pegel.metrics.site import SiteRequest, Stream
from pegel_addons.page.site.answers import Answer
from pegel_addons.page.site.arguments import ArgumentError, Arguments
from pegel_addons.page.site.files import Files
from pegel_addons.page.site.guard import refusal
from pegel_addons.page.site.large_json import encode_in_turns
from pegel_addons.page.site.live import VIEWERS_MAX, Live
from pegel_addons.page.site.paths import BODY_MAX, ROOT, is_for_page
from pegel_addons.page.site.shared_client import Clients, NotAllowedError

_API = f"{ROOT}api/"
_NO_STORE = (("cache-control", "no-store"), ("x-content-type-options", "nosniff"))


class PageSite:
    """Everything under ``/page/``, and ``/`` for browsers.

    ``look_up`` is called for each request; it returns the access level and the page's host names.
    """

    body_max = BODY_MAX

    def __init__(
        self,
        live: Live,
        clients: Clients,
        look_up: Callable[[], tuple[Access, Collection[str]]],
        about: Mapping[str, object],
        answers: Mapping[str, Answer],
    ) -> None:
        self.live = live
        self._clients = clients
        self._look_up = look_up
        self._about = {**about, "schemas": True} if "subjects" in answers else about
        self._answers = answers
        self._files = Files()

    def serves(self, request: HttpRequest) -> bool:
        return self._look_up()[0] is not Access.NONE and is_for_page(request)

    async def answer(self, asked: SiteRequest) -> Page | Stream:
        access, hosts = self._look_up()
        refused = refusal(asked.method, asked.headers, hosts)
        if refused:
            return _json({"error": refused}, 403)
        path = asked.request.path
        if path.startswith(_API):
            try:
                return await self._api(asked, access, path.removeprefix(_API))
            except ArgumentError as error:
                return _failure(error, 400)
        if asked.method not in {"GET", "HEAD"}:
            return _json({"error": "only GET and HEAD are allowed"}, 405)
        if path in {"/", ROOT}:
            # Relative links, so that the page also works behind a path of a proxy.
            return self._files.index("" if path == ROOT else ROOT.removeprefix("/"))
        found = self._files.page(path.removeprefix(ROOT))
        return found or _json({"error": f"there is no {path}"}, 404)

    async def _api(self, asked: SiteRequest, access: Access, name: str) -> Page | Stream:
        if name == "updates" and asked.method == "GET":
            after = _arguments(asked).number("after", -1)
            return Page(200, "application/json", self.live.poll(after), _NO_STORE)
        if name == "live" and asked.method == "GET":
            stream = self.live.stream()
            return stream or _json({"error": f"{VIEWERS_MAX} look on already"}, 503)
        if name == "about":
            return _json({**self._about, "access": access.name.lower()})
        found = self._answers.get(name)
        if found is None or found.method != asked.method:
            return _json({"error": f"there is no {asked.method} {name}"}, 404)
        if access < found.access:
            return _json(
                {"error": f"this is not allowed with page.access={access.name.lower()}"}, 403
            )
        acting = Access.READ if found.as_viewer else found.access
        try:
            async with self._clients.client(asked, acting) as client:
                told = await found.answer(client, _arguments(asked))
                if isinstance(told, Page):
                    return told._replace(headers=(*told.headers, *_NO_STORE))
                return Page(200, "application/json", await encode_in_turns(told), _NO_STORE)
        except NotAllowedError as error:
            return _failure(error, 403)
        except ValueError as error:  # an ArgumentError, or invalid arguments reported by the client
            return _failure(error, 400)
        except PegelError as error:
            return _failure(error, 502)

    async def close(self) -> None:
        await self.live.close()
        await self._clients.close()


def _json(value: object, status: int = 200) -> Page:
    return json_page(value, status)._replace(headers=_NO_STORE)


def _failure(error: Exception, status: int) -> Page:
    """``kinds`` are the error's classes, most specific first; translations go by their names."""
    kinds = [kind.__name__ for kind in type(error).__mro__ if kind.__name__.endswith("Error")]
    return _json({"error": str(error), "kinds": kinds}, status)


def _arguments(asked: SiteRequest) -> Arguments:
    """From the query string or a JSON object. Raises ArgumentError."""
    if asked.method != "POST":
        return Arguments(dict(asked.request.query))
    try:
        found = json.loads(asked.body or b"{}")
    except (ValueError, RecursionError) as error:
        raise ArgumentError(f"the body is not JSON: {error}") from None
    if not isinstance(found, dict):
        raise ArgumentError("the body must be a JSON object")
    return Arguments(found)
