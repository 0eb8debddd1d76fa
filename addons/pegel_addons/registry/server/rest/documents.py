"""Schemas and versions as responses show them."""

from __future__ import annotations

from typing import Any

from pegel_addons.registry.server.core.guids import guid_for_clients
from pegel_addons.registry.server.core.model import Version
from pegel_addons.registry.server.rest.call import Call

# Clients act on these, so those that another registry has stored are passed on.
_FOREIGN_FIELDS = ("metadata", "ruleSet")


async def schema_document(call: Call, version: Version) -> dict[str, Any]:
    schema, foreign = version.schema, version.foreign or {}
    # Clients cache the response under this GUID, so it has to be the one that they asked for.
    guid = call.path.get("guid", "").lower() or guid_for_clients(version)
    document: dict[str, Any] = {"guid": guid, "schemaType": schema.type}
    if schema.references:
        document["references"] = [reference._asdict() for reference in schema.references]
    document |= {name: foreign[name] for name in _FOREIGN_FIELDS if name in foreign}
    return document | {"schema": await call.registry.text_of(schema, call.format)}


async def version_document(call: Call, version: Version) -> dict[str, Any]:
    place = {"subject": version.subject, "version": version.number, "id": version.id}
    deleted = {"deleted": True} if version.deleted else {}
    return place | await schema_document(call, version) | deleted
