"""A registry inside a test's process, with its schemas in memory."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from functools import partial

from pegel.metrics.http import HttpServer
from pegel.runtime.disks.disk import ThreadDiskQueue
from pegel.runtime.networks.free_ports import HOST
from pegel.runtime.networks.network import RealNetwork
from pegel.text.parsing.addresses import write_address
from pegel_addons.registry.server.core.decisions import Policy
from pegel_addons.registry.server.core.rights import Rights
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.examiner import Examiner
from pegel_addons.registry.server.rest.api import RestApi, refusal
from pegel_addons.registry.server.service import Registry
from pegel_addons.registry.server.storage.store import MemoryStore


@contextmanager
def embedded_registry(policy: Policy | None = None, state: State | None = None) -> Iterator[str]:
    """Serve a registry on a free port, from a thread; yields its URL. By default, it is empty."""
    started: Future[str] = Future()
    stopped: Future[None] = Future()

    def work() -> None:
        try:
            asyncio.run(_serve(policy or Policy(), MemoryStore(state), started, stopped))
        except Exception as error:
            started.set_exception(error)

    thread = threading.Thread(target=work, name="schema registry", daemon=True)
    thread.start()
    try:
        yield started.result()
    finally:
        stopped.set_result(None)
        thread.join()


async def _serve(
    policy: Policy, store: MemoryStore, started: Future[str], stopped: Future[None]
) -> None:
    examiner = Examiner()
    api = RestApi(Registry(store, examiner, policy), partial(Rights, None))
    server = HttpServer(RealNetwork(), ThreadDiskQueue, {}, {}, api=api, refusal=refusal)
    try:
        started.set_result(f"http://{write_address(*await server.start(HOST, 0))}")
        await asyncio.wrap_future(stopped)
    finally:
        await server.close()
        api.close()
        examiner.close()
