"""The clusters to measure: started here, Apache Kafka for comparison, or an existing one."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import platform
import re
import subprocess
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import TypeVar

import pegel
from pegel.config import ClientOptions, parse_bootstrap
from pegel.errors import ConnectionFailedError, NoTokenError, PegelError, is_shut_out
from pegel.protocol.build import BUILD
from pegel.runtime.version import NUMBER
from pegel.testing import ClusterError, LocalCluster
from pegel.text.plurals import counted
from pegel_bench.load.access import access
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.encryption import authority, encrypt_all
from pegel_bench.probes.interpreter import is_optimized
from pegel_bench.shared.errors import WrongOptionError
from pegel_bench.systems.delay import delayed_cluster, delayed_network
from pegel_bench.systems.kafka import VERSION as KAFKA_VERSION
from pegel_bench.systems.kafka import KafkaCluster, missing_tools

Say = Callable[[str], None]
C = TypeVar("C", LocalCluster, KafkaCluster)
T = TypeVar("T")
_ASK_TIMEOUT = 2.0
DEFAULT_TIMEOUT = 10.0
# Changes get at least this long, because the load may have left the brokers busy.
ADMIN_TIMEOUT = 30.0
NO_SYNC = {"write.caching": "true"}  # both a topic's config and a broker's setting
# Ends the name of a target that is the first one again, but without syncs.
TWIN_SUFFIX = "-no-sync"


@dataclass(slots=True)
class Target:
    """One cluster. ``cluster`` is set if the bench started it, in which case it may be killed."""

    name: str
    bootstrap: str
    version: str
    cluster: LocalCluster | KafkaCluster | None = None
    settings: dict[str, str] = field(default_factory=dict)
    warm: bool = False
    # Creates another one like ``cluster``, not started yet; None if the bench did not start this
    # one.
    another: Callable[[], LocalCluster | KafkaCluster] | None = None
    timeout: float = DEFAULT_TIMEOUT
    # False if its JVMs were still compiling when their latest warm-up ended.
    is_steady: bool = True
    # Each way between the brokers, through proxies in this process; None without proxies.
    delay_ms: float | None = None
    brokers_down: list[int] = field(default_factory=list)  # at the beginning of the run
    topic_config: dict[str, str] = field(default_factory=dict)  # for this target's topics alone

    @property
    def is_pegel(self) -> bool:
        return self.version.startswith("Pegel")

    @property
    def brokers(self) -> int:
        """Number of known addresses."""
        return len(parse_bootstrap(self.bootstrap))

    @property
    def ready_seconds(self) -> float | None:
        return None if self.cluster is None else self.cluster.ready_seconds

    def pids(self) -> dict[int, int]:
        """The process id of each node; empty if the bench did not start them."""
        return {} if self.cluster is None else {n: x.pid for n, x in self.cluster.nodes.items()}


def administer(target: Target, call: Callable[[pegel.AsyncClient], Awaitable[T]]) -> T:
    """Call this with a client of the target. Raises PegelError."""

    async def work() -> T:
        timeout = max(ADMIN_TIMEOUT, target.timeout)
        options = ClientOptions(client_id="pegel-bench", request_timeout=timeout)
        async with pegel.AsyncClient(target.bootstrap, options=options, **access()) as client:
            return await call(client)

    return asyncio.run(work())


def broker_count(target: Target) -> int:
    """Count the brokers that are running, and note the others in ``target.brokers_down``.

    Raises:
        PegelError: it tells why no broker is reached.
    """
    log, silence = logging.getLogger("pegel"), logging.NullHandler()
    log.addHandler(silence)  # the client's warning would only repeat the error
    try:
        cluster = administer(target, lambda c: c.admin.describe_cluster(timeout=target.timeout))
    except ConnectionFailedError as error:
        if is_shut_out(error) or isinstance(error, NoTokenError):
            raise
        reason = str(error).rpartition("last error: ")[2]
        raise ConnectionFailedError(f"no broker answers at {target.bootstrap}: {reason}") from error
    finally:
        log.removeHandler(silence)
    target.brokers_down = [broker.node_id for broker in cluster.brokers if broker.fenced]
    return len(cluster.brokers) - len(target.brokers_down)


def check_own(targets: Iterable[Target], why: str) -> None:
    """Raises WrongOptionError: a target was not started here; ``why`` says what requires that."""
    for target in targets:
        if target.cluster is None:
            raise WrongOptionError(
                f"{why}, so it needs a cluster that it has started itself, not {target.bootstrap}: "
                "do not name an existing cluster with --bootstrap, --compare or PEGEL_BOOTSTRAP"
            )


@dataclass(frozen=True, slots=True)
class Plan:
    """The clusters that a command asks for."""

    bootstrap: str | None
    compare: tuple[str, ...]
    brokers: int
    settings: Mapping[str, str]
    kafka_settings: Mapping[str, str]
    kafka_heap: str
    tls: bool = False  # brokers started here use TLS for clients
    # Only one broker is a controller, and two more nodes are controllers alone.
    separate_roles: bool = False
    timeout: float = DEFAULT_TIMEOUT
    delay_ms: float | None = None  # each way between the brokers that are started here
    distant_broker: int | None = None  # if only this broker has that delay
    no_sync: bool = False  # Pegel's acks=all waits for no disk
    # Also measure the first target without syncs, which is how Apache Kafka works by default.
    like_for_like: bool = False

    @property
    def nodes(self) -> tuple[int, int, int]:
        """How many nodes are broker and controller, only controller, and only broker."""
        return (1, 2, self.brokers - 1) if self.separate_roles else (self.brokers, 0, 0)


@contextlib.contextmanager
def targets(plan: Plan, say: Say) -> Iterator[list[Target]]:
    """Start the necessary clusters; they are all stopped at the end of the context.

    Raises:
        ClusterError: a cluster does not start.
        WrongOptionError: ``--set`` is invalid, or there are no syncs to leave out.
    """
    if "kafka" in plan.compare and (missing := missing_tools()):
        raise WrongOptionError(f"Apache Kafka needs {' and '.join(missing)}: install that first")
    with contextlib.ExitStack() as stack:
        found = [_first(plan, stack, say)]
        found += [_compared(text, plan, stack, say) for text in plan.compare if text != "no-sync"]
        if "no-sync" in plan.compare and not found[0].is_pegel:
            raise WrongOptionError(f"--compare no-sync needs Pegel, not {found[0].version}")
        if "no-sync" in plan.compare or (plan.like_for_like and found[0].is_pegel):
            found.append(_first(replace(plan, no_sync=True), stack, say))
            found[-1].name += TWIN_SUFFIX
        names = [t.name for t in found]
        if len(set(names)) < len(names):
            raise WrongOptionError(f"each target needs a name of its own, not {', '.join(names)}")
        yield found


def kill_own(found: Iterable[Target], say: Say) -> None:
    """Stop the clusters that were started here as fast as possible.

    Their data is thrown away, so no clean shutdown is needed. Removing the files of thousands of
    partitions takes half a minute, so that continues after the command has ended.
    """
    own = [target.cluster for target in found if target.cluster is not None]
    if own:
        say("stopping the brokers …")
    for cluster in own:
        with contextlib.suppress(ClusterError):  # the end of the context waits once more
            cluster.kill_all()
        if isinstance(cluster, LocalCluster):
            cluster.stop(keep=True)
            gone = cluster.data_dir.rename(f"{cluster.data_dir}-gone")
            none = subprocess.DEVNULL
            subprocess.Popen(
                ["rm", "-rf", gone], stdin=none, stdout=none, stderr=none, start_new_session=True
            )


def _first(plan: Plan, stack: contextlib.ExitStack, say: Say) -> Target:
    if plan.bootstrap is not None:
        return _given("target", plan.bootstrap, plan)
    settings = {**plan.settings, **NO_SYNC} if plan.no_sync else dict(plan.settings)
    apart = "" if plan.delay_ms is None else f", with a delay of {plan.delay_ms:g} ms each way"
    if plan.distant_broker is not None:
        apart += f" for broker {plan.distant_broker}"
    brokers = counted(plan.brokers, "Pegel broker")
    say(f"starting {brokers} ({BUILD}){' without syncs' * plan.no_sync}{apart}")

    def make() -> LocalCluster:
        both, arbiters, observers = plan.nodes
        made: LocalCluster
        if plan.delay_ms is not None:
            made = delayed_cluster(
                plan.brokers, settings, plan.delay_ms, tls=plan.tls, distant=plan.distant_broker
            )
        else:
            made = LocalCluster(
                both, settings=settings, arbiters=arbiters, observers=observers, tls=plan.tls
            )
        made.skips_syncs = False
        return made

    try:
        cluster = _started(make, stack)
    except ClusterError as error:
        # `pegel up` has checked the settings, and has printed a usage error.
        if refusal := re.search(r"Usage: .*?Error: (.*)", str(error), re.DOTALL):
            raise WrongOptionError(f"--set: {refusal[1]}") from None
        raise
    if plan.tls:
        encrypt_all(cluster.authority)
    python = platform.python_version() + ("" if is_optimized() else " (not optimized)")
    return Target(
        "pegel",
        cluster.bootstrap,
        f"Pegel {NUMBER} ({BUILD}), Python {python}",
        cluster,
        settings,
        another=make,
        delay_ms=plan.delay_ms,
    )


def _started(make: Callable[[], C], stack: contextlib.ExitStack) -> C:
    """Start a cluster that is stopped with ``stack``, even if it fails to start."""
    cluster = make()
    stack.callback(cluster.stop)
    cluster.start()
    return cluster


# Pegel removes the files of a deleted topic at once. Kafka would keep them for a minute, in which
# they would take memory, and be written back during other measurements.
_PROMPT_DELETION = {"log.segment.delete.delay.ms": "1000"}


def _compared(text: str, plan: Plan, stack: contextlib.ExitStack, say: Say) -> Target:
    if text == "kafka":
        say(f"starting {plan.brokers} brokers of Apache Kafka {KAFKA_VERSION}")

        def make() -> KafkaCluster:
            certified = authority() if plan.tls else None
            both, arbiters, observers = plan.nodes
            return KafkaCluster(
                both,
                {**_PROMPT_DELETION, **plan.kafka_settings},
                plan.kafka_heap,
                authority=certified,
                arbiters=arbiters,
                observers=observers,
                network=None
                if plan.delay_ms is None
                else delayed_network(both, plan.delay_ms, plan.distant_broker),
            )

        cluster = _started(make, stack)
        return Target(
            "kafka",
            cluster.bootstrap,
            f"Apache Kafka {KAFKA_VERSION}, heap {plan.kafka_heap}",
            cluster,
            dict(plan.kafka_settings),
            another=make,
            delay_ms=plan.delay_ms,
        )
    name, _, bootstrap = text.partition("=")
    return _given(name, bootstrap, plan)


def _given(name: str, bootstrap: str, plan: Plan) -> Target:
    """An existing cluster; if it does not respond, the measurement will report that."""
    client = BlockingClient(bootstrap, _ASK_TIMEOUT)
    try:
        software = client.software()
    except PegelError:
        software = "unknown"
    finally:
        client.close()
    target = Target(name, bootstrap, f"{software} at {bootstrap}", timeout=plan.timeout)
    if plan.no_sync and target.is_pegel:
        target.topic_config = dict(NO_SYNC)
    return target
