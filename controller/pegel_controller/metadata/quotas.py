"""Client quotas as stored in the metadata (KIP-546), and which quota applies to a client.

Each limit is a config of a dedicated resource, so that every release can replay and keep it. That
resource has an empty name: older releases take unknown names for broker ids.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple
from urllib.parse import quote, unquote

from pegel_controller.metadata.image import MetadataImage

RESOURCE_QUOTA = 101
USER, CLIENT_ID, IP = "user", "client-id", "ip"
ENTITY_TYPES = (USER, CLIENT_ID, IP)

PRODUCER_BYTE_RATE = "producer_byte_rate"
CONSUMER_BYTE_RATE = "consumer_byte_rate"
REQUEST_PERCENTAGE = "request_percentage"
CONTROLLER_MUTATION_RATE = "controller_mutation_rate"
CONNECTION_CREATION_RATE = "connection_creation_rate"

# The maximum length of a user name or client id, in UTF-8 bytes. The limit is high because
# certificate subjects can be long.
MAX_NAME_BYTES = 1_024
# Cannot be mistaken for a name: those are quoted, and < and > with them.
_DEFAULT = "<default>"

# (type, name) of each part, users first; name None is the default for those without their own.
Entity = tuple[tuple[str, str | None], ...]


class Limit(NamedTuple):
    """A limit, and who shares it; ``user`` or ``client_id`` None means any."""

    user: str | None
    client_id: str | None
    rate: float


def entity_of(parts: Mapping[str, str | None]) -> Entity:
    """The entity with these names by type."""
    return tuple((kind, parts[kind]) for kind in ENTITY_TYPES if kind in parts)


def setting(entity: Entity, key: str) -> str:
    """The config name of a limit: ``user=alice,client-id=<default>:producer_byte_rate``."""
    return f"{_words(entity)}:{key}"


def _words(entity: Entity) -> str:
    return ",".join(f"{kind}={_quoted(name)}" for kind, name in entity)


def _quoted(name: str | None) -> str:
    return _DEFAULT if name is None else quote(name, safe="")


def kept(image: MetadataImage) -> Mapping[str, str]:
    """All limits as stored; the same object until one of them changes."""
    return image.configs.get((RESOURCE_QUOTA, ""), _NOTHING)


_NOTHING: Mapping[str, str] = {}


def quotas(image: MetadataImage) -> dict[Entity, dict[str, float]]:
    """The limits of each entity by key, in the order of their names."""
    found: dict[Entity, dict[str, float]] = {}
    for entity, key, value in sorted(_read(kept(image)), key=lambda limit: repr(limit[:2])):
        found.setdefault(entity, {})[key] = value
    return found


def _read(limits: Mapping[str, str]) -> Iterator[tuple[Entity, str, float]]:
    for name, value in limits.items():
        words, _, key = name.rpartition(":")
        parts = [part.partition("=")[::2] for part in words.split(",")]
        yield (
            tuple((kind, None if text == _DEFAULT else unquote(text)) for kind, text in parts),
            key,
            float(value),
        )


def shortened(client_id: str) -> str:
    """Cut an id that is too long to have a quota of its own, so that its meter stays small."""
    return client_id[: MAX_NAME_BYTES + 1]


def limit_of(limits: Mapping[str, str], key: str, user: str, client_id: str) -> Limit | None:
    """The most specific limit for a client, in Kafka's order; ``limits`` as from ``kept``.

    A user's limit is shared by all clients of that user, and a client id's limit by all who use
    that id. A default applies to each user or client id separately.
    """
    of_user, of_client = f"user={_quoted(user)}", f"client-id={_quoted(client_id)}"
    any_user, any_client = f"user={_DEFAULT}", f"client-id={_DEFAULT}"
    for words, has_user, has_client in (
        (f"{of_user},{of_client}", True, True),
        (f"{of_user},{any_client}", True, True),
        (of_user, True, False),
        (f"{any_user},{of_client}", True, True),
        (f"{any_user},{any_client}", True, True),
        (any_user, True, False),
        (of_client, False, True),
        (any_client, False, True),
    ):
        value = limits.get(f"{words}:{key}")
        if value is not None:
            return Limit(
                user if has_user else None, client_id if has_client else None, float(value)
            )
    return None


def connection_rate_of(limits: Mapping[str, str], address: str) -> float | None:
    """New connections per second allowed from an address; None if there is no limit."""
    for name in (address, None):
        value = limits.get(setting(((IP, name),), CONNECTION_CREATION_RATE))
        if value is not None:
            return float(value)
    return None
