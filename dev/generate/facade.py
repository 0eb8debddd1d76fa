"""Writes the synchronous classes from the asynchronous ones: ``make docs``.

Each public method becomes one with the same name, parameters, types and docstring, which runs
the asynchronous one in the client's own thread. What differs by nature stands in ``BODIES``.
"""

from __future__ import annotations

import argparse
import ast
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pegel

ROOT = Path(__file__).resolve().parents[2]
CLIENT = ROOT / "client" / "pegel"
EXPORTS = CLIENT / "_exports.py"


@dataclass(frozen=True)
class Facade:
    """One class to write; ``sources`` are the files of the class and of its bases."""

    target: str
    name: str
    inner: str
    sources: tuple[str, ...]
    summary: str
    extra_imports: str = ""


FACADES = (
    Facade(
        "sync/admin.py", "Admin", "admin.admin.Admin",
        ("admin/admin.py", "admin/events.py", "admin/features.py", "admin/groups.py",
         "admin/quorum.py", "admin/quotas.py", "admin/reassignments.py", "admin/records.py",
         "admin/replica_checks.py", "admin/rights.py", "admin/transactions.py", "admin/users.py"),
        "Admin calls of one client", "from pegel.admin.events import EventPage\n",
    ),
    Facade(
        "sync/producer.py", "Producer", "producer.producer.Producer", ("producer/producer.py",),
        "Writes records",
        "from pegel.sync.consumer import Consumer\n"
        "from pegel.sync.send_buffer import send_buffer\n"
        "from pegel.sync.portal import Pending, PendingCall\n"
        "from pegel.sync.transaction import Transaction\n",
    ),
    Facade(
        "sync/transaction.py", "Transaction", "producer.transaction.Transaction",
        ("producer/transaction.py",), "The block that is one transaction",
    ),
    Facade(
        "sync/consumer.py", "Consumer", "consumer.consumer.Consumer", ("consumer/consumer.py",),
        "Reads records",
        "import threading\nfrom collections.abc import Coroutine, Iterator\n"
        "from threading import get_ident\nfrom typing import Any\n"
        "from pegel.sync.portal import T\n"
        "from pegel.consumer.reading.cursor import Reader\n"
        "from pegel.sync.direct_calls import DirectCommit\n"
        "from pegel.sync.forgotten import ConsumerWatch\n"
        "from pegel.sync.reentry import held_check, reentry_error\n",
    ),
    Facade(
        "sync/queue.py", "Queue", "queues.queue.Queue", ("queues/queue.py",),
        "Jobs for one worker",
        "from collections.abc import Iterator\n"
        "from pegel.queues.iterators import BY_HAND, JobIterator\n",
    ),
    Facade(
        "sync/locks/loss.py", "Loss", "locks.ownership.Loss",
        ("locks/ownership.py",),
        "The news that a lock may be lost,",
    ),
    Facade(
        "sync/locks/ownership.py", "Ownership", "locks.ownership.Ownership",
        ("locks/ownership.py",),
        "What the owner of a lock has,",
        "from pegel.sync.locks.loss import Loss\n",
    ),
    Facade(
        "sync/locks/lock.py", "Lock", "locks.lock.Lock",
        ("locks/exclusive.py", "locks/lock.py"),
        "A lock that at most one program or thread has at a time,",
        "from pegel.sync.locks.ownership import Ownership\n",
    ),
    Facade(
        "sync/locks/election.py", "Election", "locks.election.Election",
        ("locks/exclusive.py", "locks/election.py"),
        "An office that one of several candidates has at a time,",
        "from collections.abc import Iterator\nfrom pegel.locks.election import Leader\n"
        "from pegel.sync.locks.ownership import Ownership\n",
    ),
    Facade(
        "sync/locks/state.py", "State", "locks.state.State",
        ("locks/state.py",),
        "Small values that all programs of a cluster see,",
        "from collections.abc import Iterator\n"
        "from pegel.sync.locks.ownership import Ownership\n",
    ),
    Facade(
        "sync/client.py", "Client", "client.AsyncClient", ("client.py",), "A client of one cluster",
        "from dataclasses import replace\n"
        "from pegel.arguments.checks import check_number\n"
        "from pegel.runtime.processes.sigterm import SIGTERM\n"
        "from pegel.producer.appender import SerializedRecord\n"
        "from pegel.sync.admin import Admin\n"
        "from pegel.sync.direct_calls import DirectSend\n"
        "from pegel.sync.consumer import Consumer\n"
        "from pegel.sync.locks.election import Election\n"
        "from pegel.sync.locks.lock import Lock\n"
        "from pegel.sync.producer import Producer\n"
        "from pegel.sync.queue import Queue\n"
        "from pegel.sync.locks.state import State\n",
    ),
)  # fmt: skip

TYPES = {
    "AsyncIterator[ConsumerBatch[K, V]]": "Iterator[ConsumerBatch[K, V]]",
    "AsyncIterator[ConsumerRecord[K, V]]": "Iterator[ConsumerRecord[K, V]]",
    "AsyncGenerator[Leader | None, None]": "Iterator[Leader | None]",
    "AsyncGenerator[StateChange, None]": "Iterator[StateChange]",
    "AsyncGenerator[dict[str, bytes], None]": "Iterator[dict[str, bytes]]",
    "Delivery": "Pending[RecordMetadata]",
    "ManyDelivery": "Pending[SendResult]",
}

_ENTERED = """
        def __enter__(self) -> Ownership:
            inner = self._portal.take(self._inner.__aenter__, self._inner._abandon)
            return Ownership(self._portal, inner)
"""
# What is not simply the asynchronous method run elsewhere.
BODIES = {
    "Client.__init__": '''
        @names_our_arguments
        def __init__(
            self,
            bootstrap: str | Sequence[str] = "$PEGEL_BOOTSTRAP",
            *,
            credentials: Credentials | None = None,
            tls: bool | str | Tls | None = None,
            options: ClientOptions | None = None,
        ) -> None:
            # Nothing but this client runs on the portal's loop: no thread for heartbeats.
            chosen = replace(options or ClientOptions(), heartbeat_thread=False)
            inner = AsyncClient(bootstrap, credentials=credentials, tls=tls, options=chosen)
            self._portal = Portal(inner)
            self._inner = inner
            self.admin = Admin(self._portal, inner.admin)
            self.state = State(self._portal, inner.state)
    ''',
    "Client.close": '''
        def close(self, timeout: float | None = None) -> None:
            DOC
            if timeout is not None:  # here too, because the thread ends even after an error
                check_number("timeout", as_int(timeout))
            if self._portal.foreign:
                return
            self._portal.call_last(self._inner.close(timeout))
    ''',
    "Client.send": '''
        @names_our_arguments
        def send(
            self,
            topic: str,
            value: bytes | str | None,
            *,
            key: bytes | str | None = None,
            partition: int | None = None,
            headers: GivenHeaders = (),
            timestamp: int | datetime | None = None,
            timeout: float | None = None,
        ) -> RecordMetadata:
            DOC
            record = SerializedRecord(topic, value, key, partition, headers, timestamp)
            return DirectSend(self._inner._default_producer, record).run(self._portal, timeout)
    ''',
    "Producer.send": '''
        def send(
            self,
            topic: str,
            value: V_contra | None,
            *,
            key: K_contra | None = None,
            partition: int | None = None,
            headers: GivenHeaders = (),
            timestamp: int | datetime | None = None,
            timeout: float | None = None,
        ) -> RecordMetadata:
            DOC
            return self._portal.send(topic, value, key, partition, headers, timestamp, timeout)
    ''',
    "Producer.send_soon": '''
        def send_soon(
            self,
            topic: str,
            value: V_contra | None,
            *,
            key: K_contra | None = None,
            partition: int | None = None,
            headers: GivenHeaders = (),
            timestamp: int | datetime | None = None,
            on_delivery: OnDelivery | None = None,
        ) -> Pending[RecordMetadata]:
            DOC
            if timestamp is None:
                pending = self._portal.put(topic, value, key, partition, headers, on_delivery)
                if pending is not None:
                    return pending
            return self._portal.send_soon(
                topic,
                value,
                key,
                partition,
                headers=headers,
                timestamp=timestamp,
                on_delivery=on_delivery,
            )
    ''',
    "Producer.flush": '''
        def flush(self, timeout: float | None = None) -> None:
            DOC
            self._portal.flush(timeout)
    ''',
    "Producer.close": '''
        def close(self, timeout: float | None = None) -> None:
            DOC
            self._portal.portal.call_closing(self._inner.close(timeout))
    ''',
    "Producer.__aexit__": '''
        def __exit__(
            self,
            kind: type[BaseException] | None,
            error: BaseException | None,
            traceback: TracebackType | None,
        ) -> None:
            if not self._portal.foreign:  # in a fork's child, the block is still the parent's
                self._portal.portal.call_closing(self._inner.__aexit__(kind, error, traceback))
    ''',
    "Consumer.close": '''
        def close(self, timeout: float | None = None) -> None:
            DOC
            self._portal.call_closing(self._inner.close(timeout))
    ''',
    "Consumer.commit": '''
        def commit(self, offsets: Offsets | None = None, *, timeout: float | None = None) -> None:
            DOC
            given = None if offsets is None else collected(offsets)
            DirectCommit(self._inner, given, timeout).run(self._portal)
    ''',
    "Consumer.stop": '''
        def stop(self) -> None:
            DOC
            self._inner.stop()
    ''',
    "Queue.stop": '''
        def stop(self) -> None:
            DOC
            self._inner.stop()
    ''',
    "Consumer.batches": '''
        def batches(self) -> Iterator[ConsumerBatch[K, V]]:
            DOC
            loop, inner = Reader(), self._inner
            try:
                while (batch := self._portal.call(inner._read(None, loop))) is not None:
                    yield batch
                    while (batch := inner._next_of_run(loop, inner._read_size)) is not None:
                        yield batch
            finally:
                loop.has_ended = True
    ''',
    "Consumer.next_batch": '''
        def next_batch(self, timeout: float | None = None) -> ConsumerBatch[K, V] | None:
            DOC
            batch = self._prepared(self._inner._read_size)
            return self._read(self._inner.next_batch(timeout)) if batch is None else batch

        def _prepared(self, size: int) -> ConsumerBatch[K, V] | None:
            """The next small batch, if this thread's last read has prepared it."""
            if self._is_held():
                raise reentry_error()
            with self._lock:
                return self._inner._next_of_run(None, size) if self._reader == get_ident() else None

        def _read(self, read: Coroutine[Any, Any, T]) -> T:
            """Read in the other thread. No thread takes a prepared batch meanwhile."""
            me = get_ident()
            try:
                with self._lock:
                    self._reads.add(me)
                    self._reader = 0
                return self._portal.call(read)
            finally:
                with self._lock:
                    self._reads.discard(me)
                    self._reader = 0 if self._reads else me
    ''',
    "Consumer.next_batches": '''
        def next_batches(
            self, timeout: float | None = None, *, max_records: int | None = None
        ) -> list[ConsumerBatch[K, V]]:
            DOC
            size = self._inner._read_size if max_records is None else max_records
            if size == 1 and (only := self._prepared(1)) is not None:
                return [only]
            return self._read(self._inner.next_batches(timeout, max_records=max_records))
    ''',
    "Consumer.__aiter__": '''
        def __iter__(self) -> Iterator[ConsumerRecord[K, V]]:
            DOC
            loop = Reader()
            try:
                while True:
                    yield from loop.records  # without a way into the other thread
                    yield self._portal.call(self._inner._next_record(loop))
            except StopAsyncIteration:
                return
            finally:
                loop.has_ended = True
    ''',
    "Consumer.__anext__": '''
        def __next__(self) -> ConsumerRecord[K, V]:
            DOC
            if self._is_held():
                raise reentry_error()
            with self._lock:  # several threads may take turns
                record = self._inner._next_of_batch()
                if record is not None:
                    return record
                try:
                    return self._portal.call(self._inner.__anext__())
                except StopAsyncIteration:
                    raise StopIteration from None
    ''',
    "Queue.__aiter__": '''
        def __iter__(self) -> Iterator[Job]:
            return JobIterator(self._next_job)
    ''',
    "Queue.__anext__": '''
        def __next__(self) -> Job:
            DOC
            return self._next_job(BY_HAND)

        def _next_job(self, loop: object) -> Job:
            async def release(job: Job) -> None:
                job.release()

            try:
                return self._portal.take(lambda: self._inner._next_job(loop), release)
            except StopAsyncIteration:
                raise StopIteration from None
    ''',
    "Queue.close": '''
        def close(self) -> None:
            DOC
            if not self._portal.foreign:
                self._portal.call_closing(self._inner.close())
    ''',
    # What an owner has is read here: the news of its loss must not wait for another thread.
    "Loss.is_set": '''
        def is_set(self) -> bool:
            DOC
            return self._inner.is_set()
    ''',
    "Ownership.check": '''
        def check(self) -> None:
            DOC
            self._inner.check()
    ''',
    "Ownership.time_left": '''
        def time_left(self) -> float:
            DOC
            return self._inner.time_left()
    ''',
    "Ownership.__repr__": '''
        def __repr__(self) -> str:
            return repr(self._inner)
    ''',
    "Ownership.__init__": '''
        def __init__(self, portal: Portal, inner: AsyncOwnership) -> None:
            self._portal, self._inner = portal, inner
            self.name, self.key, self.token = inner.name, inner.key, inner.token
            self.lost = Loss(portal, inner.lost)
    ''',
    "Lock.__aenter__": _ENTERED,
    "Election.__aenter__": _ENTERED,
    "Lock.acquire": '''
        def acquire(self, timeout: float | None = None) -> Ownership:
            DOC
            inner = self._portal.take(
                lambda: self._inner.acquire(timeout), lambda taken: taken.release()
            )
            return Ownership(self._portal, inner)
    ''',
    "Election.campaign": '''
        def campaign(self, timeout: float | None = None) -> Ownership:
            DOC
            inner = self._portal.take(
                lambda: self._inner.campaign(timeout), lambda taken: taken.release()
            )
            return Ownership(self._portal, inner)
    ''',
    "State.__getitem__": '''
        def __getitem__(self, key: str) -> bytes:
            """The value of a key: ``client.state["feature/x"]``. Raises KeyError."""
            return self._portal.call(self._inner[key])
    ''',
    "State.__contains__": '''
        def __contains__(self, key: str) -> bool:
            """Whether the key has a value: ``"feature/x" in client.state``."""
            return self.get(key) is not None
    ''',
    "__aexit__": '''
        def __exit__(
            self,
            kind: type[BaseException] | None,
            error: BaseException | None,
            traceback: TracebackType | None,
        ) -> None:
            if not self._portal.foreign:  # in a fork's child, the block is still the parent's
                self._portal.call(self._inner.__aexit__(kind, error, traceback))
    ''',
    "Client.__aexit__": '''
        def __exit__(
            self,
            kind: type[BaseException] | None,
            error: BaseException | None,
            traceback: TracebackType | None,
        ) -> None:
            if self._portal.foreign:  # the block goes on in a fork's child: it is the parent's
                return
            self._portal.call_last(self._inner.__aexit__(kind, error, traceback))
    ''',
    "__aenter__": '''
        def __enter__(self) -> NAME:
            self._portal.call(self._inner.__aenter__())
            return self
    ''',
}  # fmt: skip
# The program may close the client inside these blocks, to give it a timeout.
BODIES["Consumer.__aexit__"] = BODIES["Queue.__aexit__"] = BODIES["__aexit__"].replace(
    ".call(", ".call_closing("
)
CONSUMER_ATTRIBUTES = """
        self._lock = threading.RLock()
        self._is_held = held_check(self._lock)
        self._reads: set[int] = set()  # the threads that wait for a batch
        self._reader = 0  # the thread that has got the last one, if none waits
        self._watch = ConsumerWatch(portal, inner)"""
# The asynchronous object behind one that is given.
UNWRAPPED = {
    "consumer": "None if consumer is None else consumer._inner",
    "lock": "None if lock is None else lock._inner",
}
# The types of arguments that may run the caller's code when they are read.
_COLLECTION = re.compile(r"\b(Iterable|Sequence|Mapping)\[|^Offsets\b")
# These take the types of keys and values.
GENERIC = {"Consumer": "[K, V]", "Producer": "[K_contra, V_contra]"}
# These have synchronous classes of their own, which are returned instead.
WRAPPED = {
    "Admin", "Consumer", "Election", "Lock", "Ownership", "Producer", "Queue", "State",
    "Transaction",
}  # fmt: skip
DUNDERS = {"__aenter__", "__aexit__", "__aiter__", "__anext__"}


BASES = (
    "EventAdmin", "Exclusive", "FeatureAdmin", "GroupAdmin", "QuorumAdmin", "QuotaAdmin",
    "ReassignmentAdmin", "RecordAdmin", "ReplicaCheckAdmin", "RightsAdmin", "TransactionAdmin",
    "UserAdmin",
)  # fmt: skip


def _classes(facade: Facade) -> list[ast.ClassDef]:
    wanted = {facade.inner.rsplit(".", 1)[1], *BASES}
    found: list[ast.ClassDef] = []
    for source in facade.sources:
        tree = ast.parse((CLIENT / source).read_text())
        found += [n for n in tree.body if isinstance(n, ast.ClassDef) and n.name in wanted]
    return found


def _imports(facade: Facade) -> str:
    lines: list[str] = []
    for source in facade.sources:
        for node in ast.parse((CLIENT / source).read_text()).body:
            if isinstance(node, ast.Import):
                lines.append(ast.unparse(node))
            elif isinstance(node, ast.ImportFrom) and node.module != "__future__":
                for alias in node.names:
                    if alias.name not in WRAPPED:
                        lines.append(f"from {node.module} import {ast.unparse(alias)}")
    return "\n".join(dict.fromkeys(lines))


def _constants(facade: Facade) -> str:
    """Types and defaults of the module that signatures name."""
    text = "".join(ast.unparse(c) for c in _classes(facade))
    lines: list[str] = []
    for source in facade.sources:
        for node in ast.parse((CLIENT / source).read_text()).body:
            if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
                name = node.targets[0].id
                if name == "Offsets" and name in text:
                    lines.append(ast.unparse(node))
    return "\n".join(lines)


def _arguments(function: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    args = function.args
    parts = [_value(a) for a in args.args[1:]]
    if args.vararg is not None:
        parts.append(f"*{args.vararg.arg}")
    parts += [f"{a.arg}={_value(a)}" for a in args.kwonlyargs]
    return ", ".join(parts)


def _value(argument: ast.arg) -> str:
    name = argument.arg
    if argument.annotation and _COLLECTION.search(ast.unparse(argument.annotation)):
        return f"collected({name})"
    if name.startswith("on_"):
        return f"self._portal.hook({name})"
    return UNWRAPPED.get(name, name)


def without_asyncio(doc: str) -> str:
    """A docstring whose examples work here as well."""
    return re.sub(r"async (with|for)\b|await ", lambda found: found[1] or "", doc)


def _parameters(facade: Facade) -> str:
    """Of its type: those of keys and values, where it has any."""
    return GENERIC.get(facade.name, "")


def _method(facade: Facade, function: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    name = function.name
    doc = ast.get_docstring(function, clean=False)
    if doc is not None:
        doc = without_asyncio(doc)
    own = BODIES.get(f"{facade.name}.{name}") or BODIES.get(name)
    if own is not None:
        lines = own.replace("NAME", facade.name + _parameters(facade)).strip("\n").splitlines()
        text = "\n".join(line[4:] for line in lines).rstrip()
        return text.replace("DOC", f'"""{doc}"""')
    result = ast.unparse(function.returns) if function.returns is not None else "None"
    result = TYPES.get(result, result)
    head = f"def {name}({ast.unparse(function.args)}) -> {result}:"
    if doc is not None:
        head += f'\n        """{doc}"""'
    decorators = list(map(ast.unparse, function.decorator_list))
    kept = [each for each in decorators if each in {"property", "names_our_arguments"}]
    head = "".join(f"@{decorator}\n    " for decorator in kept) + head
    call = f"self._inner.{name}({_arguments(function)})"
    if facade.name == "Producer" and name.startswith("send_many"):  # may serialize as it reads
        head += "\n        values, keys = self._inner._read_columns(topic, values, keys)"
        call = re.sub(r"collected\((values|keys)\)", r"\1", call)
    if "property" in decorators:
        body = f"return self._portal.run(lambda: self._inner.{name})"
    elif isinstance(function, ast.AsyncFunctionDef):
        if result.startswith("Iterator"):
            body = f"return self._portal.iterate({call})"
        elif result.startswith("Pending"):
            body = (
                f"inner = self._portal.call({call})\n"
                "        return PendingCall(self._portal.portal, inner, lambda: inner.done)"
            )
        elif name == "work":  # only the caller's thread may be the one that gets signals
            body = f"with SIGTERM.watched():\n            return self._portal.call({call})"
        elif facade.name == "Producer" and "timeout=timeout" in call:
            call = call.replace("timeout=timeout", "timeout=left")
            body = f"return self._portal.call_within(timeout, lambda left: {call})"
        else:
            body = f"return self._portal.call({call})"
    else:
        given = _arguments(function)
        body = f"self._portal.run(self._inner.{name}{', ' if given else ''}{given})"
        kind = result.split("[")[0]
        body = f"return {kind}(self._portal, {body})" if kind in WRAPPED else f"return {body}"
    return f"    {head}\n        {body}"


def generate(facade: Facade) -> str:
    """The module's text, not yet formatted."""
    module, inner = facade.inner.rsplit(".", 1)
    methods: list[str] = []
    names: set[str] = set()
    for cls in _classes(facade):
        for node in cls.body:
            if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                continue
            public = not node.name.startswith("_") or node.name in DUNDERS
            wanted = f"{facade.name}.{node.name}" in BODIES or public
            if wanted and node.name not in names:
                names.add(node.name)
                methods.append(_method(facade, node))
    if facade.name != "Client" and "__init__" not in names:
        caller = "Caller" if facade.name == "Transaction" else "Portal"
        inner_type = f"Async{facade.name}{_parameters(facade)}"
        portal = "send_buffer(portal, inner)" if facade.name == "Producer" else "portal"
        methods.insert(
            0,
            (
                _created_by(facade)
                + f"    def __init__(self, portal: {caller}, inner: {inner_type}) -> None:\n"
                f"        self._portal, self._inner = {portal}, inner"
                + (CONSUMER_ATTRIBUTES if facade.name == "Consumer" else "")
            ),
        )
    generic = f"(Generic{_parameters(facade)})" if facade.name in GENERIC else ""
    alias = f" as Async{facade.name}" if facade.name != "Client" else ""
    return "\n".join(
        [
            f'"""``{facade.name}``, synchronous. Generated by ``make docs``: do not edit."""',
            "",
            "from __future__ import annotations",
            "",
            _imports(facade),
            f"from pegel.{module} import {inner}{alias}",
            "from pegel.arguments.checks import created_by",
            "from pegel.sync.iterables import collected",
            "from pegel.sync.portal import Caller, Portal",
            facade.extra_imports,
            "",
            _constants(facade),
            "",
            f"class {facade.name}{generic}:",
            f'    """{facade.summary} without asyncio, from any thread.',
            "",
            f"    Names, types and behaviour are those of ``pegel.{facade.inner}``.",
            '    """',
            "",
            "\n\n".join(methods),
        ]
    )


def _created_by(facade: Facade) -> str:
    """The decorator for constructors that users of other Kafka clients try to call."""
    call = {"Producer": "producer()", "Consumer": 'consumer("topic")'}.get(facade.name)
    advice = f'pegel.Client("host:9092").{call}'
    return "" if call is None else f"    @created_by({advice!r}, first=Portal)\n"


def exports() -> str:
    """The text of ``pegel/_exports.py``, not yet formatted."""
    lines = ['"""The names of ``pegel``, for type checkers. Generated by ``make docs``."""']
    for name, place in pegel._EXPORTS.items():
        module, _, name_there = place.partition(":")
        lines.append(f"from {module} import {f'{name_there} as ' if name_there else ''}{name}")
    return "\n".join([*lines, f"__all__ = {sorted(pegel.__all__)}"])


def formatted(text: str, path: Path) -> str:
    """As ``make format`` would leave it, without imports that are not used."""
    for command in (
        ["check", "--fix-only", "--quiet", "--select", "F401,I"],
        ["format", "--quiet"],
    ):
        text = subprocess.run(
            [sys.executable, "-m", "ruff", *command, "--stdin-filename", str(path), "-"],
            input=text,
            text=True,
            capture_output=True,
            check=True,
            cwd=ROOT,
        ).stdout
    return text


def main() -> None:
    EXPORTS.write_text(formatted(exports(), EXPORTS))
    for facade in FACADES:
        path = CLIENT / facade.target
        path.write_text(formatted(generate(facade), path))
        print(f"wrote {path.relative_to(ROOT)}")


if __name__ == "__main__":
    argparse.ArgumentParser(description=__doc__).parse_args()
    main()
