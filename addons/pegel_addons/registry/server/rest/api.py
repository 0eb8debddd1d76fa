"""Finds the handler of an HTTP request, and turns its result or its refusal into a response."""

from __future__ import annotations

import asyncio
import json
import logging
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from urllib.parse import unquote

from pegel.metrics.histogram import SECONDS, Histogram
from pegel.metrics.http_types import HttpRequest, Page
from pegel.metrics.site import SiteRequest
from pegel.runtime.scheduling.timeouts import shielded
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.rights import Rights
from pegel_addons.registry.server.rest import schemas, settings, subjects
from pegel_addons.registry.server.rest.call import Call, Handler, RawText, Routes
from pegel_addons.registry.server.rest.parameters import check_query
from pegel_addons.registry.server.service import Registry

_log = logging.getLogger("pegel.registry")

MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"
# Room for the largest schema, escaped as a JSON string.
REQUEST_BYTES_MAX = 4 * 1024 * 1024


async def _nothing(_call: Call) -> object:
    return {}


async def _contexts(call: Call) -> object:
    return call.page(["."] if ".".startswith(call.query.get("contextPrefix", "")) else [])


# Any other path gets a 404 with an error code. Serializers depend on that: they ask for
# /associations first, and fall back to the topic's name only on this response.
ROUTES: Routes = {
    "GET /": _nothing,
    "GET /contexts": _contexts,
    **subjects.ROUTES,
    **schemas.ROUTES,
    **settings.ROUTES,
}


def refusal(text: str, status: int, code: int | None = None) -> Page:
    document = {"error_code": code or status, "message": text.strip()}
    return Page(status, MEDIA_TYPE, json.dumps(document).encode())


class RestApi:
    """The ``api`` of an ``HttpServer``; it serves all paths but the ``others``.

    Attributes:
        responses: how many were sent, by route and status.
        durations: seconds until a response, by method.
    """

    body_max = REQUEST_BYTES_MAX

    def __init__(
        self,
        registry: Registry,
        rights_of: Callable[[str, str], Rights],
        others: Collection[str] = (),
    ) -> None:
        """``rights_of`` takes a user and an address."""
        self.responses: Counter[tuple[str, str]] = Counter()
        self.durations: dict[str, Histogram] = {}
        self._registry, self._rights_of, self._others = registry, rights_of, others
        self._answering: set[asyncio.Task[Page]] = set()

    def serves(self, request: HttpRequest) -> bool:
        return request.path not in self._others

    async def answer(self, asked: SiteRequest) -> Page:
        """Goes on if the client disconnects: one that gives up early succeeds when it retries."""
        task = asyncio.create_task(self._answer(asked))
        self._answering.add(task)
        task.add_done_callback(self._answering.discard)
        return await shielded(task)

    def close(self) -> None:
        for task in self._answering:
            task.cancel()

    async def _answer(self, asked: SiteRequest) -> Page:
        loop = asyncio.get_running_loop()
        began, route = loop.time(), ""
        try:
            route, handler, path = _find(asked.method, asked.request.path)
            _check_origin(asked)
            rights = self._rights_of(asked.request.user or "", asked.peer.rpartition(":")[0])
            call = Call(self._registry, rights, path, dict(asked.request.query), asked.body)
            check_query(call.query)
            page = _response(await handler(call))
        except RegistryError as error:
            page = refusal(str(error), error.code.status, error.code)
        except Exception as error:
            _log.exception("%s failed", route)
            page = refusal(f"The registry has failed: {error!r}", 500)
        self.responses[route, str(page.status)] += 1
        if route:
            method = route.partition(" ")[0]
            self.durations.setdefault(method, Histogram(SECONDS)).observe(loop.time() - began)
        return page


def _response(result: object) -> Page:
    text = result.text if isinstance(result, RawText) else json.dumps(result)
    return Page(200, MEDIA_TYPE, text.encode(errors="replace"))


def _check_origin(asked: SiteRequest) -> None:
    """A page of any site can make a browser post a form or text here, but not JSON."""
    is_json = "json" in asked.headers.get("content-type", "").partition(";")[0].lower()
    if asked.method == "POST" and "origin" in asked.headers and not is_json:
        raise RegistryError(Code.UNSUPPORTED_MEDIA_TYPE, f"Send the content type {MEDIA_TYPE}.")


def _find(method: str, path: str) -> tuple[str, Handler, dict[str, str]]:
    """The route, its handler, and the variable parts of the path."""
    parts = [unquote(part, errors="surrogateescape") for part in path.split("/") if part]
    allowed = []
    for route, handler in ROUTES.items():
        route_method, _, pattern = route.partition(" ")
        variables = _match([part for part in pattern.split("/") if part], parts)
        if variables is None:
            continue
        if route_method == ("GET" if method == "HEAD" else method):
            return route, handler, variables
        allowed.append(route_method)
    if allowed:
        raise RegistryError(Code.METHOD_NOT_ALLOWED, f"This path takes {', '.join(allowed)}.")
    raise RegistryError(Code.NO_SUCH_PATH, "HTTP 404 Not Found")


def _match(pattern: Sequence[str], parts: Sequence[str]) -> dict[str, str] | None:
    if len(pattern) != len(parts):
        return None
    variables = {}
    for wanted, part in zip(pattern, parts, strict=True):
        if wanted.startswith("{"):
            variables[wanted.strip("{}")] = part
        elif wanted != part:
            return None
    return variables
