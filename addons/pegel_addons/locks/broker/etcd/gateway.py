"""etcd's v3 JSON gateway as a part of a node's HTTP server: who may use it, and what is there."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from functools import lru_cache, partial

from pegel.metrics.http_types import HttpRequest, Page, json_page
from pegel.metrics.site import SiteRequest, Stream
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_addons.locks.broker.etcd.access import state_refusal
from pegel_addons.locks.broker.etcd.errors import Code, EtcdError
from pegel_broker.config.principal import ANONYMOUS, principal_of_user
from pegel_broker.extension.addon import SiteContext
from pegel_broker.network.listener import ClientListener

ROOT, VERSION_PATH = "/v3/", "/version"
# The release whose JSON interface this is; clients choose their paths by it.
ETCD_VERSION = "3.5.0"


class EtcdGateway:
    """The ``api`` of a node's HTTP server.

    ``listener`` returns the broker's, None if there is none yet. ``refusal(user, changes)`` says
    why somebody may not use this at all; "" leaves it to the user's rights.
    """

    body_max = 2 * 1024 * 1024

    def __init__(
        self,
        listener: Callable[[], ClientListener | None],
        refusal: Callable[[str | None, bool], str],
        *,
        is_encrypted: bool = False,
    ) -> None:
        self._scheme = "https" if is_encrypted else "http"
        self._listener = listener
        self._refusal = refusal
        self._tasks: set[asyncio.Task[None]] = set()

    def serves(self, request: HttpRequest) -> bool:
        return request.path.startswith(ROOT) or request.path == VERSION_PATH

    async def answer(self, asked: SiteRequest) -> Page | Stream:
        if asked.request.path == VERSION_PATH:
            return json_page({"etcdserver": ETCD_VERSION, "etcdcluster": ETCD_VERSION})
        try:
            return await self._serve(asked)
        except EtcdError as error:
            return error.page()

    async def _serve(self, asked: SiteRequest) -> Page | Stream:
        # Only with the first request: most nodes never get one.
        from pegel_addons.locks.broker.etcd.caller import Caller
        from pegel_addons.locks.broker.etcd.fields import Fields
        from pegel_addons.locks.broker.etcd.services import SERVICES
        from pegel_addons.locks.broker.etcd.writing import written

        path, user = asked.request.path, asked.request.user
        service = SERVICES.get(path.removeprefix(ROOT))
        if service is None or asked.method != "POST":
            text = (
                f"there is no {asked.method} {path}; Pegel supports these etcd calls, all with "
                "POST: "
            )
            raise EtcdError(Code.UNIMPLEMENTED, text + ", ".join(ROOT + name for name in SERVICES))
        if "origin" in asked.headers:  # else any web site could use it, with its visitor's rights
            text = "this interface is for programs, not for pages in a browser"
            raise EtcdError(Code.PERMISSION_DENIED, text)
        if len(asked.body) > service.body_max:
            text = f"{path} takes at most {service.body_max:,} bytes"
            raise EtcdError(Code.INVALID_ARGUMENT, text)
        if refusal := self._refusal(user, service.changes):
            raise EtcdError(Code.PERMISSION_DENIED, refusal)
        listener = self._listener()
        if listener is None or not listener.serving:
            raise EtcdError(Code.UNAVAILABLE, "this node is not a broker, or is still starting")
        try:
            principal = ANONYMOUS if user is None else principal_of_user(user)
        except ValueError as error:
            raise EtcdError(Code.PERMISSION_DENIED, str(error)) from None
        metering = listener.shared.metering
        reached_at = self._scheme, asked.headers.get("host", "")
        caller = Caller(listener.broker, metering, principal, asked.peer, self._tasks, reached_at)
        found = await service.answer(caller, Fields.parse(asked.body))
        if isinstance(found, Mapping):
            return Page(200, "application/json", await written(found))
        return found

    async def close(self) -> None:
        await end_tasks(self._tasks)


def new_gateway(node: SiteContext) -> EtcdGateway:
    refusal = lru_cache(partial(state_refusal, node.config))  # these configs never change
    return EtcdGateway(
        lambda: node.components().listener, refusal, is_encrypted=node.config.encrypts_pages
    )
