"""The settings for the schema registry with which the page decodes records."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pegel.schemas.registry import Registry, without_login
from pegel_addons.registry.cli.option import chosen_registry

REGISTRY_URL, REGISTRY_USER = "schema.registry.url", "schema.registry.basic.auth.user.info"


def registry_problems(settings: Mapping[str, str]) -> Iterator[str]:
    """What is wrong with these two settings, one line each."""
    url, user = (settings.get(key, "").strip() for key in (REGISTRY_URL, REGISTRY_USER))
    if not url:
        if user:
            yield (
                f"{REGISTRY_USER} is set, but no schema registry is configured: set {REGISTRY_URL}"
            )
        return
    try:
        if without_login(url)[1]:
            yield f"{REGISTRY_URL} is visible to everybody: put the password into {REGISTRY_USER}"
        Registry(url, user)
    except ValueError as error:
        yield f"{REGISTRY_URL}: {error}"


def with_registry(settings: tuple[str, ...], option: str | None) -> tuple[str, ...]:
    """Add what ``pegel up --schema-registry`` stands for to a list of ``KEY=VALUE``.

    Raises:
        click.BadParameter: the URL is invalid, or would expose the password.
    """
    if not option:
        return settings
    url, *login = registry_settings(*chosen_registry(option))
    return (url, *settings, *login)


def registry_settings(url: str, login: str) -> list[str]:
    """As ``KEY=VALUE``; ``login`` is ``user:password``, or ""."""
    return [f"{REGISTRY_URL}={url}", *([f"{REGISTRY_USER}={login}"] if login else [])]
