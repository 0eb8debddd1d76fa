"""Authentication options, for commands and for the processes that they start."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

import click
from click.core import ParameterSource

from pegel_tools.cli.shared.command_config import chosen_properties, command_config_option
from pegel_tools.cli.shared.group import ConnectionOption, was_typed

if TYPE_CHECKING:
    from pegel.security.credentials import Credentials

F = TypeVar("F", bound=Callable[..., object])

MECHANISM_NAMES = ("SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", "OAUTHBEARER")
_PASSWORD_VARIABLE = "PEGEL_PASSWORD"
_FILE_VARIABLE, _USER = "PEGEL_PASSWORD_FILE", "PEGEL_USER"
_LOGIN = "pegel.login"
_BLANK = "blank"


def keep_in(
    place: str, name: str = ""
) -> Callable[[click.Context, click.Parameter, str | bool | None], None]:
    """Store an option for the command's connections; options of a group apply to its commands."""

    def keep(context: click.Context, option: click.Parameter, value: str | bool | None) -> None:
        file = chosen_properties()
        is_in_file = file is not None and (file.login if place == _LOGIN else file.tls)
        if context.get_parameter_source(option.name or "") is ParameterSource.ENVIRONMENT:
            if was_typed(context.parent, option.name):
                return
            if is_in_file:
                # The command's group has read the variable before the file was known.
                context.meta.get(place, {}).pop(name or option.name, None)
                return
        if value is not None and value is not False:
            context.meta.setdefault(place, {})[name or option.name] = value

    return keep


def kept_option(
    place: str, *names: str, text: str, variable: str = "", key: str = "", **more: Any
) -> Callable[[F], F]:
    """An option for the command's connections (``keep_in``), also read from the environment."""
    return click.option(
        *names,
        cls=ConnectionOption,
        envvar=variable or "PEGEL_" + names[0][2:].replace("-", "_").upper(),
        expose_value=False,
        callback=keep_in(place, key),
        help=text,
        **more,
    )


def with_options(function: F, *options: Callable[[F], F]) -> F:
    """Add options in the order in which ``--help`` lists them."""
    for option in reversed(options):
        function = option(function)
    return function


def login_options(function: F, login: str = "--user") -> F:
    """``login`` and the other authentication options; see ``login_credentials``."""
    file = click.Path(exists=True, dir_okay=False)
    return with_options(
        function,
        command_config_option(),
        kept_option(
            _LOGIN,
            login,
            "login_user",
            variable=_USER,
            key="user",
            metavar="NAME",
            text="User to authenticate as, if brokers require it. Also from PEGEL_USER.",
        ),
        kept_option(
            _LOGIN,
            "--password-file",
            type=file,
            text="File whose first line is the password. Also from PEGEL_PASSWORD_FILE. Takes "
            f"precedence over {_PASSWORD_VARIABLE}; without either, you are asked.",
        ),
        kept_option(
            _LOGIN,
            "--mechanism",
            type=click.Choice(MECHANISM_NAMES, case_sensitive=False),
            text=f"SASL mechanism. [default: {MECHANISM_NAMES[0]}]",
        ),
        kept_option(
            _LOGIN,
            "--token-file",
            type=file,
            text="Authenticate with the bearer token in this file's first line (OAUTHBEARER). The "
            "file is read again each time. Also from PEGEL_TOKEN_FILE.",
        ),
        kept_option(
            _LOGIN,
            "--token-endpoint",
            metavar="URL",
            text="Authenticate with a token that this OAuth endpoint issues to the client "
            f"{login} for the password. Also from PEGEL_TOKEN_ENDPOINT.",
        ),
        kept_option(
            _LOGIN,
            "--token-scope",
            metavar="TEXT",
            text="Scope of the token, if the endpoint requires one.",
        ),
    )


def login_credentials() -> Credentials | None:
    """The credentials from the command's options and the environment.

    Raises:
        click.UsageError: a password without a user, or a user without a password.
    """
    return credentials_of(chosen_login())


def chosen_login() -> dict[str, str]:
    """The same as strings for ``credentials_of``, even in another process: includes the password.

    Raises:
        click.UsageError: as in ``login_credentials``.
    """
    given = _given()
    if "token_file" in given:
        if "user" in given:
            raise click.UsageError(
                "a user and a token were given, and only one can be used: leave out --user and "
                "PEGEL_USER, or --token-file and PEGEL_TOKEN_FILE"
            )
        return {"token_file": given["token_file"]}
    if "user" not in given:
        if given:
            raise click.UsageError("--user is missing: the other options for logging in need it")
        return {}
    user, password = given["user"], given.get("password") or os.environ.get(_PASSWORD_VARIABLE, "")
    if "password_file" in given:
        password = read_password(given["password_file"])
        if password != password.strip():
            given[_BLANK] = f"the password in {given['password_file']} begins or ends with a space"
    elif not password and sys.stdin.isatty():
        password = click.prompt(f"Password for {user}", hide_input=True, err=True)
    if not password:
        raise click.UsageError(
            f"no password for {user}: give --password-file, or set {_PASSWORD_VARIABLE}"
        )
    return {**given, "password": password}


def credentials_of(chosen: Mapping[str, str]) -> Credentials | None:
    """None if no credentials were given. Raises click.UsageError."""
    from pegel.security.credentials import MECHANISMS, OAuthBearer

    if "token_file" in chosen:
        return OAuthBearer(partial(_token_in, chosen["token_file"]))
    if not chosen:
        return None
    user, password = chosen["user"], chosen["password"]
    name = chosen.get("mechanism", MECHANISM_NAMES[0])
    if "token_endpoint" in chosen:
        from pegel.security.oauth import ClientCredentials

        try:
            return OAuthBearer(
                ClientCredentials(
                    chosen["token_endpoint"], user, password, chosen.get("token_scope", "")
                )
            )
        except ValueError as error:
            raise click.UsageError(str(error)) from None
    if name == OAuthBearer.mechanism:
        raise click.UsageError("OAUTHBEARER needs a token: give --token-file or --token-endpoint")
    kind = next(kind for kind in MECHANISMS if kind.mechanism == name)
    try:
        return kind(user, password)
    except ValueError as error:
        raise click.UsageError(str(error)) from None


def login_user() -> str:
    """The user that the running command authenticates as, or "" if brokers find that out."""
    given = _given()
    return "" if "token_endpoint" in given else given.get("user", "")


def as_seen() -> str:
    """For an empty list: brokers leave out what this user may not describe."""
    user = login_user()
    return f" that {user} may describe" if user else ""


def doubtful_password() -> str:
    """A possible mistake in the password that is invisible to the user, or ""."""
    given = _given()
    if _BLANK in given:
        return f"{given[_BLANK]}, which is part of it"
    file = os.environ.get(_FILE_VARIABLE)
    if file and file == given.get("password_file") and given["user"] != os.environ.get(_USER):
        return f"the password came from {_FILE_VARIABLE}; --password-file overrides it"
    return ""


def _given() -> dict[str, str]:
    """The options given to the running command."""
    context = click.get_current_context(silent=True)
    found: dict[str, str] = {} if context is None else context.meta.get(_LOGIN, {})
    if (file := chosen_properties()) is None or not file.login:
        return found
    if found.keys() & {"user", "token_file"}:  # the file's password is that of the file's user
        return {"mechanism": file.login["mechanism"], **found}
    return {**file.login, **found}


def _token_in(path: str) -> str:
    from pegel.errors import AuthenticationError

    try:
        return read_password(path, "token")
    except click.UsageError as error:
        raise AuthenticationError(f"no token to log in with: {error.message}") from None


def read_password(path: str | None = None, what: str = "password") -> str:
    """Read the first line of a file, or of standard input. Raises click.UsageError."""
    from pegel.runtime.disks.disk import SMALL_FILE_MAX, RealDisk, check_small
    from pegel.text.untrusted_text import decode_text

    name = path or "standard input"
    try:
        if path is None:
            data = sys.stdin.buffer.readline(SMALL_FILE_MAX + 1)  # the pipe may stay open
            check_small(data, name)
        else:
            data = RealDisk().read_small(path)
        line = re.split("[\r\n]", decode_text(data, name), maxsplit=1)[0]
    except UnicodeError as error:
        raise click.UsageError(str(error)) from None
    except OSError as error:
        raise click.UsageError(f"{name} cannot be read: {error.strerror or error}") from None
    if not line:
        raise click.UsageError(f"expected a {what} on the first line of {name}, which is empty")
    return line
