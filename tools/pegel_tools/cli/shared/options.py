"""Options shared by commands, and how commands run and report errors."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Callable, Coroutine, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial, wraps
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar, cast

import click
from click.core import ParameterSource

from pegel.text.parsing.pairs import split_pair
from pegel_tools.cli.shared.command_config import chosen_properties
from pegel_tools.cli.shared.group import BootstrapOption, ConnectionOption
from pegel_tools.cli.shared.login import (
    doubtful_password,
    kept_option,
    login_credentials,
    login_options,
    with_options,
)
from pegel_tools.cli.shared.near_names import MISSING, with_near_name
from pegel_tools.cli.shared.output import discard_output, echo
from pegel_tools.cli.shared.signals import interrupted_by_sigterm
from pegel_tools.cli.shared.times import show_seconds
from pegel_tools.cli.shared.value_types import SECONDS

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel.security.tls import Tls

F = TypeVar("F", bound=Callable[..., object])

# Error codes that say what is currently impossible, but not why.
_HEALTH_TELLS = {
    "LEADER_NOT_AVAILABLE",
    "KAFKA_STORAGE_ERROR",
    "NOT_ENOUGH_REPLICAS",
    "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    "COORDINATOR_NOT_AVAILABLE",
    "NOT_CONTROLLER",
}
_FIND_TOPIC = "`pegel topics list` shows the existing topics, `pegel topics create` creates one"
# The brokers of `pegel up`; several, because any one may have been killed.
DEFAULT_BOOTSTRAP = "localhost:9092,localhost:9093,localhost:9094"
_TLS = "pegel.security.tls"
_KEY_PASSWORD_VARIABLE = "PEGEL_TLS_KEY_PASSWORD"
_CLIENT = "pegel.client"
_RECONNECT = "pegel.reconnect"


def cluster_options(function: F, login: str = "--user") -> F:
    """``--bootstrap``, ``--timeout``, and the options for authentication and TLS (``chosen_tls``).

    ``login`` is the name of the authentication option, for commands where ``--user`` means another
    user. Commands can be ``async``.
    """
    if iscoroutinefunction(function):
        function = cast(F, _with_loop(function))
    function = tls_options(login_options(function, login))
    function = click.option(
        "--timeout",
        cls=ConnectionOption,
        type=SECONDS,
        default=10.0,
        show_default=True,
        metavar="SECONDS",
        help="Maximum time to wait for the cluster.",
    )(function)
    return click.option(
        "-b",
        "--bootstrap",
        cls=BootstrapOption,
        envvar="PEGEL_BOOTSTRAP",
        default=DEFAULT_BOOTSTRAP,
        metavar="HOST:PORT,…",
        help="One or more brokers of the cluster. Also from PEGEL_BOOTSTRAP. [default: "
        "localhost:9092, and the other brokers of `pegel up`]",
    )(function)


def with_timeout(default: float, text: str) -> Callable[[click.Command], click.Command]:
    """Give the ``--timeout`` of a finished command another default and help."""

    def change(command: click.Command) -> click.Command:
        (option,) = (one for one in command.params if one.name == "timeout")
        assert isinstance(option, click.Option)
        option.default, option.help = default, text
        return command

    return change


def _with_loop(work: Callable[..., Coroutine[None, None, None]]) -> Callable[..., None]:
    @wraps(work)
    def command(**options: Any) -> None:
        run(work(**options))

    return command


def tls_options(function: F) -> F:
    """``--tls`` and the options for its files; see ``chosen_tls``."""
    file = click.Path(exists=True, dir_okay=False)
    return with_options(
        function,
        kept_option(
            _TLS,
            "--tls",
            is_flag=True,
            text="Encrypt connections and verify the brokers' certificates. Implied by the next "
            "three options. Also from PEGEL_TLS=1.",
        ),
        kept_option(
            _TLS,
            "--tls-ca",
            type=file,
            text="CA certificates to trust (PEM). [default: the system's] Also from PEGEL_TLS_CA.",
        ),
        kept_option(
            _TLS,
            "--tls-certificate",
            type=file,
            text="Client certificate (PEM), if brokers require one. Also from "
            "PEGEL_TLS_CERTIFICATE.",
        ),
        kept_option(
            _TLS,
            "--tls-key",
            type=file,
            text="Private key, if it is in a file of its own. If it is encrypted, "
            f"{_KEY_PASSWORD_VARIABLE} is its password. Also from PEGEL_TLS_KEY.",
        ),
    )


def chosen_tls() -> Tls | None:
    """The TLS settings from the command's options and the environment.

    Raises:
        click.UsageError: a file cannot be used.
    """
    context = click.get_current_context(silent=True)
    given = {} if context is None else context.meta.get(_TLS, {})
    file = chosen_properties()
    in_file = None if file is None else file.tls
    if not given and in_file is None:
        return None
    from pegel.security.tls import Tls, client_contexts

    base = in_file or Tls()
    try:
        tls = Tls(
            ca=given.get("tls_ca", base.ca),
            certificate=given.get("tls_certificate", base.certificate),
            key=given.get("tls_key", None if "tls_certificate" in given else base.key),
            key_password=base.key_password or os.environ.get(_KEY_PASSWORD_VARIABLE, ""),
            check_names=base.check_names,
        )
        client_contexts(tls)
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    return tls


def json_option(text: str = "Print one JSON document.") -> Callable[[F], F]:
    return click.option("--json", "as_json", is_flag=True, help=text)


def connect(
    bootstrap: str,
    timeout: float,
    client_id: str = "pegel-cli",
    *,
    metadata_max_age: float | None = None,
) -> AsyncClient:
    """Create a client for one command.

    Raises:
        click.BadParameter: the addresses are invalid.
    """
    from pegel.client import AsyncClient
    from pegel.config import ClientOptions

    if file := chosen_properties():
        client_id = file.client_id or client_id
    options = ClientOptions(
        client_id=client_id,
        request_timeout=timeout,
        connect_timeout=timeout,
        topic_grace=0.5,  # somebody is waiting for the answer
        credentials=login_credentials(),
        tls=chosen_tls(),
    )
    if metadata_max_age is not None:
        options = replace(options, metadata_max_age=metadata_max_age)
    try:
        client = AsyncClient(bootstrap, options=options)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--bootstrap") from None
    context = click.get_current_context(silent=True)
    if context is not None:
        context.meta[_CLIENT] = client
        context.meta[_RECONNECT] = partial(AsyncClient, bootstrap, options=options)
    return client


@contextmanager
def arguments_checked() -> Iterator[None]:
    """Report errors about a call's arguments in one line, as the user typed them.

    Use it only around single calls: anywhere else, a ValueError is a bug of ours.
    """
    from pegel.errors import PegelError

    try:
        yield
    except (TypeError, ValueError) as error:
        raise PegelError(str(error)) from None


def run(work: Coroutine[None, None, None], *, interrupt_code: int = 1) -> None:
    """Run a command's work; errors become one line and exit code 1.

    Args:
        interrupt_code: exit code after Ctrl-C or SIGTERM: 0 if that is the command's normal end.
    """
    import uvloop

    from pegel.errors import PegelError

    try:
        with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
            runner.run(interrupted_by_sigterm(_suggesting_names(work)))
    except PegelError as error:
        fail(explain(error))
    except KeyboardInterrupt:
        sys.exit(interrupt_code)
    except BrokenPipeError:
        leave_broken_pipe()
    except OSError as error:  # usually a full disk; network errors have types of their own
        discard_output(sys.stdout)
        fail(f"the output cannot be written: {error.strerror or error}")


async def _suggesting_names(work: Coroutine[None, None, None]) -> None:
    """If the work fails because a topic or group does not exist, name the one that is nearest."""
    from pegel.errors import PegelError

    try:
        await work
    except PegelError as error:
        message, context = explain(error), click.get_current_context(silent=True)
        if context is None or _RECONNECT not in context.meta or not MISSING.search(message):
            raise
        with suppress(PegelError):
            async with context.meta[_RECONNECT]() as client:  # the command has closed its own
                message = await with_near_name(client, message)
        raise PegelError(message) from None


def explain(error: Exception) -> str:
    """One line: what went wrong, and what to do next unless the error says so already."""
    from pegel.errors import (
        ALLOW,
        AuthenticationError,
        AuthorizationError,
        BrokerError,
        ConnectionFailedError,
        NoControllerError,
        NoTokenError,
        RequestTimeoutError,
        TopicNotFoundError,
        is_shut_out,
    )

    text = " ".join(str(error).split())
    if isinstance(error, TopicNotFoundError) and error._missing_topic:
        text = f"there is no topic {error._missing_topic!r}; {_FIND_TOPIC}"
    notes = " ".join(getattr(error, "__notes__", ()))
    if notes:
        text = f"{text} ({notes})"
    context = click.get_current_context(silent=True)
    known = {} if context is None else context.meta
    silent = isinstance(error, ConnectionFailedError | RequestTimeoutError) and not (
        is_shut_out(error) or isinstance(error, NoTokenError)
    )
    there = _CLIENT in known and known[_CLIENT]._cluster.pool.greeted
    if silent and not there:
        text += "; start a cluster with `pegel up`, or give the address of yours with --bootstrap"
        source = None if context is None else context.get_parameter_source("bootstrap")
        if source in {ParameterSource.COMMANDLINE, ParameterSource.ENVIRONMENT}:
            # A broker opens its port only when it has joined a cluster.
            text += "; if your broker is running, its log says what it is waiting for"
    if (silent and there) or (isinstance(error, BrokerError) and error.code.name in _HEALTH_TELLS):
        text += "; `pegel cluster health` shows why"
    if isinstance(error, NoControllerError):
        text += "; `pegel cluster health` shows the commands that start them"
    if isinstance(error, AuthorizationError) and error._lacks_unknown_right:
        text += f"; an administrator can allow it with `{ALLOW}`"
    if isinstance(error, AuthenticationError):
        doubt = doubtful_password()
        text += f"; {doubt}" if doubt else ""
    return text


def fail(message: str) -> NoReturn:
    """Print one line to standard error and exit with code 1."""
    echo(f"pegel: {message}", err=True)
    sys.exit(1)


def leave_broken_pipe() -> None:
    """The reader of our output has seen enough: exit quietly, without errors from later flushes."""
    discard_output(sys.stdout)
    sys.exit(0)


def parse_settings(settings: Iterable[str], hint: str) -> dict[str, str]:
    """Parse ``KEY=VALUE`` pairs, such as retention.ms=7d, into the values that brokers take.

    Raises:
        click.BadParameter: one is not such a pair, has a wrong unit, or is a retention time in
            seconds.
    """
    from pegel.text.parsing.settings import short_retention
    from pegel_tools.cli.shared.setting_values import brokers_value

    pairs = parse_pairs(settings, hint, "KEY=VALUE, such as retention.ms=3600000")
    try:
        found = once_each(((key, brokers_value(key, value.strip())) for key, value in pairs), hint)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=hint) from None
    for key, value in found.items():
        kept = short_retention(key, value)
        if kept is not None:
            echo(f"pegel: {key}={value} deletes records after {show_seconds(kept)}", err=True)
    return found


def once_each(pairs: Iterable[tuple[str, str]], hint: str) -> dict[str, str]:
    """Return the settings as a dict. Raises click.BadParameter if a key has different values."""
    found: dict[str, str] = {}
    for key, value in pairs:
        if found.setdefault(key, value) != value:
            raise click.BadParameter(
                f"{key} is given twice, with different values; give one, and run the command again "
                "for the other",
                param_hint=hint,
            )
    return found


def parse_pairs(pairs: Iterable[str], hint: str, form: str = "NAME=VALUE") -> list[tuple[str, str]]:
    """Parse pairs, keeping their order; a name may occur more than once.

    Raises:
        click.BadParameter: one does not have this ``form``.
    """
    try:
        return [split_pair(pair, form) for pair in pairs]
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=hint) from None
