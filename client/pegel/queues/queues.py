"""Puts together the queues and workers of one client."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from pegel.admin.admin import Admin
from pegel.arguments.checks import check_text
from pegel.cluster.cluster import Cluster
from pegel.config import ProducerOptions
from pegel.producer.producer import Producer
from pegel.queues.calls.caller import Caller
from pegel.queues.calls.handler import Handler
from pegel.queues.calls.in_process import InProcess
from pegel.queues.configs import attempts_within_limit, last_delivery_of_work
from pegel.queues.dead_letters import DeadLetters
from pegel.queues.queue import Queue
from pegel.queues.start import apply_defaults
from pegel.queues.supply import JobSupply
from pegel.queues.work_options import WorkOptions
from pegel.queues.worker import StopEvent, Worker
from pegel.types import check_topic_name


class Queues:
    """Creates queues and workers, and passes each to ``on_open`` so the client can close it."""

    def __init__(
        self, cluster: Cluster, admin: Admin, *, on_open: Callable[[Queue | Worker], None]
    ) -> None:
        self._cluster = cluster
        self._admin = admin
        self._on_open = on_open

    def open(
        self,
        topics: Sequence[str],
        group: str,
        *,
        prefetch: int,
        attempts: int | None,
        dead_letters: str | None,
    ) -> Queue:
        """See ``AsyncClient.queue``."""
        if not topics or not group or prefetch < 1 or (attempts is not None and attempts < 1):
            raise ValueError("give topics and a group; prefetch and attempts must be at least 1")
        cluster = self._cluster
        find_last_delivery = partial(
            attempts_within_limit, cluster, group, attempts, cluster.options.request_timeout
        )
        supply = self._supply(topics, group, dead_letters, find_last_delivery)
        queue = Queue(supply, prefetch=prefetch)
        self._on_open(queue)
        return queue

    async def work(
        self,
        topics: Sequence[str],
        group: str,
        handler: Handler,
        options: WorkOptions,
        *,
        dead_letters: str | None,
        stop: StopEvent | None,
    ) -> None:
        """See ``AsyncClient.work``."""
        check_text("group", group)
        if not topics or not group:
            raise ValueError("give a topic and a group")
        cluster = self._cluster
        find_last_delivery = partial(
            last_delivery_of_work, cluster, group, options.attempts, cluster.options.request_timeout
        )
        worker = Worker(
            self._supply(topics, group, dead_letters, find_last_delivery),
            _caller(handler, options),
            options,
            stop=stop,
            random=cluster.random,
        )
        self._on_open(worker)
        await worker.run()

    def _supply(
        self,
        topics: Sequence[str],
        group: str,
        dead_letters: str | None,
        find_last_delivery: Callable[[], Awaitable[int]],
    ) -> JobSupply:
        for name in topics if dead_letters is None else (*topics, dead_letters):
            check_topic_name(name)
            if name.startswith("^"):
                raise ValueError(f"a queue takes the names of topics, not a pattern: {name!r}")
        # A job may fit into its own topic only because it was compressed.
        new_producer = partial(Producer, self._cluster, ProducerOptions(compression="zstd"))
        letters = DeadLetters(dead_letters, group, self._admin, new_producer)
        if letters.topic in topics:
            raise ValueError(
                f"the dead-letter topic {letters.topic!r} is a topic of the queue itself, so jobs "
                "that fail would come back as new ones: name another topic as dead_letters"
            )
        return JobSupply(
            self._cluster,
            topics,
            group,
            dead_letters=letters,
            find_last_delivery=find_last_delivery,
            prepare=partial(apply_defaults, self._admin, self._cluster, group, topics),
        )


def _caller(handler: Handler, options: WorkOptions) -> Caller:
    """Return the handler's caller; raise TypeError if child processes cannot get the handler."""
    if options.processes is None:
        return InProcess(handler, options.timeout)
    # Imported here, because most programs never need the modules for child processes.
    from pegel.queues.calls.processes import Processes

    return Processes(handler, options.processes, options.timeout)
