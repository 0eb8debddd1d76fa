"""The option for the schema registry."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

import click

if TYPE_CHECKING:
    from pegel.schemas.reader import Schemas

F = TypeVar("F", bound=Callable[..., object])

_URL, _USER_INFO = "PEGEL_SCHEMA_REGISTRY", "PEGEL_SCHEMA_REGISTRY_USER_INFO"


def schema_registry_option(function: F) -> F:
    """Add an option named ``schema_registry``; see ``chosen_registry``."""
    return click.option(
        "--schema-registry",
        envvar=_URL,
        metavar="URL",
        help="The schema registry for records in Avro, Protobuf and JSON Schema. Also "
        f"from {_URL}. If it requires authentication, set {_USER_INFO} to user:password.",
    )(function)


def chosen_registry(url: str) -> tuple[str, str]:
    """The URL without credentials, and the ``user:password`` from it or from the environment.

    Raises:
        click.BadParameter: the URL is invalid, or would expose the password.
    """
    from pegel.schemas.registry import Registry, without_login

    try:
        found, login = without_login(url)
        login = os.environ.get(_USER_INFO, "") or login
        Registry(found, login)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--schema-registry") from None
    return found, login


def schemas_at(url: str | None) -> Schemas | None:
    """None if no registry is given. Raises click.BadParameter."""
    if not url:
        return None
    from pegel.runtime.clock import RealClock
    from pegel.schemas.reader import Schemas
    from pegel.schemas.registry import Registry

    return Schemas(Registry(*chosen_registry(url)), RealClock())
