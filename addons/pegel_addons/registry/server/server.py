"""One copy of the registry: assembled, started and stopped."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from typing import NamedTuple

from pegel import AsyncClient, AuthenticationError, AuthorizationError, PegelError
from pegel.metrics.authenticator import HttpAuthenticator
from pegel.metrics.http import HttpRequest, HttpServer, Page, text_page
from pegel.runtime import Clock, Network
from pegel.runtime.disks.disk import ThreadDiskQueue
from pegel_addons.registry.server.core.decisions import Policy
from pegel_addons.registry.server.core.rights import Rights
from pegel_addons.registry.server.examiner import Examiner
from pegel_addons.registry.server.metrics import readings
from pegel_addons.registry.server.rest.api import RestApi, refusal
from pegel_addons.registry.server.security import ClusterAcls
from pegel_addons.registry.server.service import Registry
from pegel_addons.registry.server.storage.reader import TopicReader
from pegel_addons.registry.server.storage.topic import prepare_topic
from pegel_addons.registry.server.storage.topic_store import TopicStore

_log = logging.getLogger("pegel.registry")

_START_PAUSE = 0.5


class Access(NamedTuple):
    """Who the registry's users are, and what they may do."""

    authenticator: HttpAuthenticator
    acls: ClusterAcls


@asynccontextmanager
async def running_registry(
    client: AsyncClient,
    *,
    topic: str,
    policy: Policy,
    access: Access | None,
    network: Network,
    address: tuple[str, int],
    clock: Clock,
    rng: random.Random,
    wait: float,
) -> AsyncIterator[tuple[str, int]]:
    """Read the topic, and then serve; yields the bound address.

    Args:
        access: None lets everybody do everything.
        network: for serving HTTP.
        wait: seconds for which a cluster that is not ready is tried again.

    Raises:
        UnsafeTopicError, PegelError. OSError: it cannot listen.
    """
    async with AsyncExitStack() as stack:
        reader = await _load_patiently(client, topic, access, clock, wait)
        stack.push_async_callback(reader.close)
        store = TopicStore(client, topic, reader, rng)
        stack.push_async_callback(store.close)
        examiner = Examiner()
        stack.callback(examiner.close)
        _keep_running(stack, store.follow())
        _keep_running(stack, store.warm_up())
        rights_of: Callable[[str, str], Rights] = partial(Rights, None)
        if access is not None:
            _keep_running(stack, access.acls.follow())
            rights_of = access.acls.rights_of
        api = RestApi(Registry(store, examiner, policy), rights_of, others=("/healthz", "/metrics"))
        server = HttpServer(
            network,
            ThreadDiskQueue,
            {"/healthz": partial(_health, store), "/metrics": partial(_metrics, store, api)},
            {},
            authenticator=None if access is None else access.authenticator,
            open_paths=("/", "/healthz"),
            api=api,
            refusal=refusal,
        )
        stack.callback(api.close)
        stack.push_async_callback(server.close)
        yield await server.start(*address)


def _keep_running(stack: AsyncExitStack, work: Coroutine[None, None, None]) -> None:
    stack.callback(asyncio.create_task(work).cancel)


async def _load_patiently(
    client: AsyncClient, topic: str, access: Access | None, clock: Clock, wait: float
) -> TopicReader:
    deadline, told = clock.monotonic() + wait, ""
    while True:
        try:
            return await _load(client, topic, access, clock)
        except (AuthenticationError, AuthorizationError):
            raise
        except PegelError as error:
            if clock.monotonic() >= deadline:
                raise
            if str(error) != told:
                told = str(error)
                _log.info("waiting for the cluster: %s", told)
        await asyncio.sleep(_START_PAUSE)


async def _load(
    client: AsyncClient, topic: str, access: Access | None, clock: Clock
) -> TopicReader:
    if access is not None:
        await access.acls.refresh()
    reader = TopicReader(client, topic, clock, await prepare_topic(client, topic))
    try:
        await reader.read_to_end()
    except BaseException:
        await reader.close()
        raise
    return reader


def _health(store: TopicStore, _request: HttpRequest) -> Page:
    if store.is_current:
        return text_page("ok\n")
    return text_page("the topic cannot be read; known schemas are still served\n", 503)


def _metrics(store: TopicStore, api: RestApi, request: HttpRequest) -> Page:
    from pegel.metrics.exposition import Writer, wants_openmetrics

    kind, body = Writer().page(
        readings(store, api), openmetrics_format=wants_openmetrics(request.accept)
    )
    return Page(200, kind, body)
