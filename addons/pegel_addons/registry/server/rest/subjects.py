"""``/subjects`` and ``/compatibility``: registering, finding, checking and deleting versions."""

from __future__ import annotations

from dataclasses import replace

from pegel.security.acl.rules import Operation
from pegel_addons.registry.server.core import decisions
from pegel_addons.registry.server.core.decisions import Proposal
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.model import Version
from pegel_addons.registry.server.core.state import LATEST, State
from pegel_addons.registry.server.rest.call import Call, RawText, Routes
from pegel_addons.registry.server.rest.documents import version_document

# Asks for the subjects of all contexts.
_ANY_CONTEXT = ":*:"


def visible_subjects(call: Call, state: State, *, deleted: bool) -> list[str]:
    """Those with the request's ``subjectPrefix`` that its user may read."""
    prefix = call.query.get("subjectPrefix", "").removeprefix(_ANY_CONTEXT).removeprefix(":.:")
    return [
        subject
        for subject in state.subjects(deleted=deleted)
        if subject.startswith(prefix) and call.rights.may_read(state, subject)
    ]


async def list_subjects(call: Call) -> object:
    def query(state: State) -> list[str]:
        if call.flag("deletedOnly"):
            return [s for s in visible_subjects(call, state, deleted=True) if not state.versions(s)]
        return visible_subjects(call, state, deleted=call.flag("deleted"))

    return call.page(await call.registry.read(query))


async def list_versions(call: Call) -> object:
    only_deleted, as_negative = call.flag("deletedOnly"), call.flag("deletedAsNegative")

    def query(state: State) -> list[Version]:
        call.rights.check_read(state, call.subject)
        deleted = only_deleted or call.flag("deleted")
        versions = state.existing_versions(call.subject, deleted=deleted)
        return state.versions(call.subject, deleted=True) if as_negative else versions

    numbers = [
        -version.number if version.deleted and as_negative else version.number
        for version in await call.registry.read(query)
        if version.deleted or as_negative or not only_deleted
    ]
    return call.page(numbers)


async def _version(call: Call) -> Version:
    def query(state: State) -> Version:
        call.rights.check_read(state, call.subject)
        return state.version(call.subject, call.version, deleted=call.flag("deleted"))

    return await call.registry.read(query)


async def get_version(call: Call) -> object:
    return await version_document(call, await _version(call))


async def get_text(call: Call) -> object:
    return RawText(await call.registry.text_of((await _version(call)).schema, call.format))


async def list_referrers(call: Call) -> object:
    version = await _version(call)
    referrers = call.registry.state.referrers(version)
    return call.page(sorted({v.id for v in referrers if call.flag("deleted") or not v.deleted}))


async def _proposal(call: Call) -> Proposal:
    """With the numbers of the versions that references name as the latest."""
    proposal = call.proposal()
    if not proposal.schema.references:
        return proposal

    def resolved(state: State) -> Proposal:
        references = []
        for reference in proposal.schema.references:
            # Otherwise, referring to a subject would be a way to get the right to read it.
            call.rights.check_read(state, reference.subject)
            number = reference.version
            if number == LATEST:
                number = state.version(reference.subject, LATEST).number
            references.append(reference._replace(version=number))
        return replace(proposal, schema=proposal.schema._replace(references=tuple(references)))

    return await call.registry.read(resolved)


async def register(call: Call) -> object:
    call.rights.check(Operation.WRITE, call.subject)
    if call.flag("force"):  # or whoever may write could overrule the subject's level
        raise RegistryError(
            Code.NOT_PERMITTED,
            "This registry does not support force: to skip the check, set the level NONE.",
        )
    return await version_document(call, await call.registry.register(await _proposal(call)))


async def look_up(call: Call) -> object:
    call.rights.check_read(call.registry.state, call.subject)
    found = await call.registry.look_up(await _proposal(call), deleted=call.flag("deleted"))
    return await version_document(call, found)


async def check(call: Call) -> object:
    call.rights.check_read(call.registry.state, call.subject)
    number = call.version if "version" in call.path else None
    proposal, verbose = await _proposal(call), call.flag("verbose")
    try:
        problems = await call.registry.check(proposal, number)
    except RegistryError as error:
        if error.code != Code.INVALID_SCHEMA or not verbose:
            raise
        problems = [str(error)]
    messages = {"messages": problems} if verbose else {}
    return {"is_compatible": not problems, **messages}


async def delete_subject(call: Call) -> object:
    subject, permanent = call.subject, call.flag("permanent")
    call.rights.check(Operation.DELETE, subject)
    return await call.registry.change(
        lambda state: decisions.delete_subject(state, subject, permanent=permanent)
    )


async def delete_version(call: Call) -> object:
    subject, number, permanent = call.subject, call.version, call.flag("permanent")
    call.rights.check(Operation.DELETE, subject)
    return await call.registry.change(
        lambda state: decisions.delete_version(state, subject, number, permanent=permanent)
    )


ROUTES: Routes = {
    "GET /subjects": list_subjects,
    "POST /subjects/{subject}": look_up,
    "DELETE /subjects/{subject}": delete_subject,
    "GET /subjects/{subject}/versions": list_versions,
    "POST /subjects/{subject}/versions": register,
    "GET /subjects/{subject}/versions/{version}": get_version,
    "DELETE /subjects/{subject}/versions/{version}": delete_version,
    "GET /subjects/{subject}/versions/{version}/schema": get_text,
    "GET /subjects/{subject}/versions/{version}/referencedby": list_referrers,
    "POST /compatibility/subjects/{subject}/versions": check,
    "POST /compatibility/subjects/{subject}/versions/{version}": check,
}
