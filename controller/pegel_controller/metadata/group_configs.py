"""The configs of groups as stored in the metadata.

Like ACLs, they belong to one resource with an empty name, so that every release can replay and keep
them: older ones take the names of groups for broker ids, and stop.
"""

from __future__ import annotations

from collections.abc import Iterable

from pegel_controller.metadata.image import RESOURCE_GROUP, MetadataImage
from pegel_controller.metadata.records import ConfigRecord

PLACE = (RESOURCE_GROUP, "")


def _key(group: str, name: str) -> str:
    """Readable, since events show it."""
    return f"group {group}: {name}"


def group_of(key: str) -> str:
    """The group to which a stored config belongs."""
    return key.removeprefix("group ").rpartition(": ")[0]


def record_of(group: str, name: str, value: str | None) -> ConfigRecord:
    """The group's config has this value now; None: it has none of its own."""
    return ConfigRecord(*PLACE, _key(group, name), value)


def configs_of(image: MetadataImage, group: str, names: Iterable[str]) -> dict[str, str]:
    """The group's own values of these configs."""
    stored = image.configs.get(PLACE)
    if stored is None:
        return {}
    return {name: stored[key] for name in names if (key := _key(group, name)) in stored}


def groups_with_configs(image: MetadataImage) -> list[str]:
    keys = image.configs.get(PLACE, {})
    return sorted({group_of(key) for key in keys})
