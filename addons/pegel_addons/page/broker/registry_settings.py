"""Checks the settings for the schema registry with which the page decodes records."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pegel.schemas.registry import Registry, without_login
from pegel_controller.config.broker_keys import REGISTRY_URL, REGISTRY_USER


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
