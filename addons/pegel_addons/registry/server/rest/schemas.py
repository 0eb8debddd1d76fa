"""``/schemas``: what readers of records ask for."""

from __future__ import annotations

from functools import partial

from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.model import Version
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.formats.schemas import SCHEMA_TYPES
from pegel_addons.registry.server.rest.call import Call, RawText, Routes
from pegel_addons.registry.server.rest.documents import schema_document, version_document
from pegel_addons.registry.server.rest.subjects import visible_subjects


def _versions(call: Call, state: State) -> list[Version]:
    """Those with the id or GUID of the path that the user may read; at least one."""
    guid = call.path.get("guid")
    versions = state.with_id(call.id) if guid is None else state.with_guid(guid.lower())
    if not versions:
        name = call.id if guid is None else f"{guid!r:.50}"
        raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {name} not found.")
    readable = [version for version in versions if call.rights.may_read(state, version.subject)]
    if not readable:
        raise RegistryError(
            Code.FORBIDDEN,
            "Reading this schema needs the right to describe a topic whose subject has it.",
        )
    # Versions with metadata or rules share their own GUID with the plain text.
    return readable if guid is None else sorted(readable, key=lambda each: bool(each.contract))


async def _first(call: Call) -> Version:
    """An id never changes its meaning, so a known one needs no request to the cluster."""
    return (await call.registry.read_known(partial(_versions, call)))[0]


async def _users(call: Call) -> list[Version]:
    versions = await call.registry.read(partial(_versions, call))
    wanted = [version for version in versions if call.flag("deleted") or not version.deleted]
    return sorted(wanted, key=lambda version: (version.subject, version.number))


async def get_schema(call: Call) -> object:
    document = await schema_document(call, await _first(call))
    if call.flag("fetchMaxId"):
        document["maxId"] = await call.registry.read(lambda state: state.highest_id)
    return document


async def get_text(call: Call) -> object:
    return RawText(await call.registry.text_of((await _first(call)).schema, call.format))


async def list_versions(call: Call) -> object:
    return call.page([{"subject": v.subject, "version": v.number} for v in await _users(call)])


async def list_subjects(call: Call) -> object:
    return call.page(sorted({version.subject for version in await _users(call)}))


async def list_ids(call: Call) -> object:
    ids = sorted({version.id for version in await call.registry.read(partial(_versions, call))})
    return [{"context": ".", "id": schema_id} for schema_id in ids]


async def list_schemas(call: Call) -> object:
    deleted, first = call.flag("deleted"), -1 if call.flag("latestOnly") else 0

    def query(state: State) -> list[Version]:
        subjects = visible_subjects(call, state, deleted=deleted)
        return [v for subject in subjects for v in state.versions(subject, deleted=deleted)[first:]]

    return [await version_document(call, v) for v in call.page(await call.registry.read(query))]


async def list_types(_call: Call) -> object:
    return SCHEMA_TYPES


ROUTES: Routes = {
    "GET /schemas": list_schemas,
    "GET /schemas/types": list_types,
    "GET /schemas/ids/{id}": get_schema,
    "GET /schemas/ids/{id}/schema": get_text,
    "GET /schemas/ids/{id}/subjects": list_subjects,
    "GET /schemas/ids/{id}/versions": list_versions,
    "GET /schemas/guids/{guid}": get_schema,
    "GET /schemas/guids/{guid}/ids": list_ids,
}
