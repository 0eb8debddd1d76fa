"""``pegel work``: calls a Python function for each job of a queue."""

from __future__ import annotations

import asyncio
import importlib
import inspect
import itertools
import logging
import os
import signal
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import reduce
from typing import Any

import click

from pegel.text.untrusted_text import visible
from pegel_addons.queues.cli.watchdog import watchdog
from pegel_tools.cli.shared.options import arguments_checked, cluster_options, connect, fail, run
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.signals import ending_signals
from pegel_tools.cli.shared.value_types import SECONDS

_COUNT = click.IntRange(min=1)
_EXAMPLE = "such as billing.tasks:send_invoice"
_KILLED = b"pegel: stopped without waiting; other workers get the jobs in progress\n"


class _LogFormatter(logging.Formatter):
    """Tracebacks often quote a job, whose control characters must not act on the terminal."""

    def format(self, record: logging.LogRecord) -> str:
        return "\n".join(map(visible, super().format(record).split("\n")))


def _imported(name: str) -> Any:
    """The function that ``module:function`` names; modules in the current directory come first."""
    module_name, _, path = name.partition(":")
    if not all(part.isidentifier() for part in [*module_name.split("."), *path.split(".")]):
        raise click.BadParameter(f"{name!r} is not module:function, {_EXAMPLE}")
    if os.getcwd() not in sys.path:
        sys.path.insert(0, os.getcwd())
    from pegel.queues.calls import django_hooks

    try:
        module = django_hooks.load(lambda: importlib.import_module(module_name))
    except (Exception, SystemExit) as error:
        missing = error.name if isinstance(error, ModuleNotFoundError) else None
        if missing and f"{module_name}.".startswith(f"{missing}."):
            hint = "; leave out .py" if module_name.endswith(".py") else ""
            raise click.BadParameter(
                f"there is no module {module_name!r}, neither here nor installed{hint}"
            ) from None
        traceback.print_exc()
        needs_django = type(error).__name__ in ("ImproperlyConfigured", "AppRegistryNotReady")
        hint = "; set DJANGO_SETTINGS_MODULE, as manage.py does" if needs_django else ""
        if django_hooks.is_used():
            hint = ", or Django cannot be set up with this DJANGO_SETTINGS_MODULE"
        raise click.ClickException(f"the module {module_name!r} cannot be imported{hint}") from None
    try:
        return reduce(getattr, path.split("."), module)
    except AttributeError:
        raise click.BadParameter(f"the module {module_name!r} has no {path!r}") from None


class _ByName:
    """A function that a child process imports by its name on the command line.

    A pickle would use the function's own name, which a decorator may have changed.
    """

    def __init__(self, name: str) -> None:
        self._name = name
        self.__wrapped__ = _imported(name)
        with suppress(TypeError, ValueError):  # the worker checks the arguments with this
            self.__signature__ = inspect.signature(self.__wrapped__, follow_wrapped=False)

    def __call__(self, *arguments: object) -> object:
        return self.__wrapped__(*arguments)

    def __reduce__(self) -> tuple[Callable[[str], Any], tuple[str]]:
        return _imported, (self._name,)


def _set_up_logging(level: str) -> None:
    """Unless the function's module has done that. The client's info lines count as debug lines."""
    if logging.getLogger().handlers:
        return
    log = logging.StreamHandler()
    log.setFormatter(_LogFormatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
    logging.basicConfig(handlers=[log], level=level.upper())
    logging.getLogger("pegel.worker").setLevel(level.upper())
    if level == "info":
        logging.getLogger("pegel").setLevel(logging.WARNING)


@click.command()
@click.argument("handler", metavar="MODULE:FUNCTION")
@click.option("--topic", "topics", multiple=True, required=True, help="The jobs. May be repeated.")
@click.option("--group", required=True, help="The share group: all workers of this queue.")
@click.option(
    "--concurrency",
    type=_COUNT,
    default=1,
    show_default=True,
    help="Jobs at a time, in threads or asyncio tasks.",
)
@click.option(
    "--processes",
    type=_COUNT,
    help="Jobs at a time, each in a child process: for jobs that compute, hang or crash.",
)
@click.option(
    "--attempts", type=_COUNT, default=10, show_default=True, help="How often a job may fail."
)
@click.option(
    "--backoff",
    type=(SECONDS, SECONDS),
    default=(1.0, 60.0),
    metavar="FIRST LAST",
    help="Seconds before the second attempt, and before the last one.  [default: 1 60]",
)
@click.option(
    "--job-timeout",
    type=SECONDS,
    metavar="SECONDS",
    help="An attempt that takes longer has failed.  [default: no limit]",
)
@click.option(
    "--dead-letters",
    metavar="TOPIC",
    help="An existing topic for jobs that are given up. [default: dlq.GROUP, created if needed]",
)
@click.option(
    "--prefetch",
    type=_COUNT,
    default=1,
    help="Fetch this many jobs at a time, even if fewer can start.",
)
@click.option(
    "--value-deserializer",
    metavar="MODULE:FUNCTION",
    help="Converts the value of each job, such as pegel:from_json.",
)
@click.option(
    "--around-worker",
    metavar="MODULE:FUNCTION",
    help="Returns a context manager for the life of each process that runs jobs.",
)
@click.option(
    "--around-job",
    metavar="MODULE:FUNCTION",
    help="Gets each job, and returns a context manager within which the job runs.",
)
@click.option(
    "--log-level",
    type=click.Choice(["debug", "info", "warning", "error"], case_sensitive=False),
    default="info",
    show_default=True,
    help="Log level of the function and the worker, unless the module sets up logging.",
)
@cluster_options
def work(*, handler: str, log_level: str, **options: Any) -> None:
    """Call a Python function for each job of a queue.

    A job is done when the function returns; if it raises, the job is tried again later. SIGTERM or
    Ctrl-C lets the jobs in progress finish. A second one gives them back, and exits with 1.
    A third one ends the process, whatever the function does.

    \b
    pegel work billing:send_invoice --topic invoices --group billing
    """
    # Before the event loop runs: a module may do things on import that are not allowed in one.
    load = _imported if options["processes"] is None else _ByName
    function = load(handler)
    for name in ("value_deserializer", "around_worker", "around_job"):
        if options[name] is not None:
            options[name] = load(options[name])
    _set_up_logging(log_level)
    run(_work(function, **options))


async def _work(
    function: Callable[..., object],
    *,
    topics: tuple[str, ...],
    group: str,
    job_timeout: float | None,
    bootstrap: str,
    timeout: float,
    **options: Any,
) -> None:
    from pegel.errors import PegelError

    stop = asyncio.Event()
    async with connect(bootstrap, timeout, client_id=f"pegel-work-{os.getpid()}") as client:
        working = asyncio.create_task(
            client.work(topics, function, group=group, timeout=job_timeout, stop=stop, **options)
        )
        may_block = options["processes"] is None
        watched = watchdog(job_timeout) if may_block and job_timeout else nullcontext()
        with _stopped_by_signals(stop, working), watched:
            await asyncio.sleep(0)  # it checks its arguments before anything else
            if working.done():
                with arguments_checked():
                    working.result()
            echo(f"working on {', '.join(topics)} in group {group}; Ctrl-C stops", err=True)
            try:
                await working
            except asyncio.CancelledError:
                if not stop.is_set():  # otherwise, the function would choose the exit code
                    fail("the function has ended the event loop, as by sys.exit() in a task")
                raise PegelError("stopped at once; the jobs in progress were given back") from None


@contextmanager
def _stopped_by_signals(stop: asyncio.Event, working: asyncio.Task[None]) -> Iterator[None]:
    """Not with the event loop's handlers: they would also get the signals of forked children."""
    signals = itertools.count(1)

    def on_signal(_number: int, _frame: object) -> None:
        if next(signals) == 3:  # the function blocks the event loop, or ignores its cancellation
            with suppress(OSError):
                os.write(sys.stderr.fileno(), _KILLED)
            os._exit(1)
        working.get_loop().call_soon_threadsafe(escalate)

    def escalate() -> None:
        if stop.is_set():
            working.cancel()
        stop.set()

    def restore() -> None:
        while previous:
            signal.signal(*previous.pop())

    previous = [(number, signal.signal(number, on_signal)) for number in ending_signals()]
    os.register_at_fork(after_in_child=restore)
    try:
        yield
    finally:
        restore()
