"""Decides about requests that change the registry. Each returns records; none changes the state.

All functions raise RegistryError to refuse a request.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from pegel_tools.addons.registry.core.errors import Code, RegistryError
from pegel_tools.addons.registry.core.inquiry import Finding, Inquiry, inquire, referenced_by
from pegel_tools.addons.registry.core.model import (
    IMPORT,
    NUMBER_MAX,
    READONLY,
    READONLY_OVERRIDE,
    Change,
    ConfigSet,
    IdRetired,
    ModeSet,
    Schema,
    Version,
    VersionRemoved,
)
from pegel_tools.addons.registry.core.state import LATEST, State

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Decision(Generic[T]):
    """The client may be told ``result`` once all ``changes`` are stored, together."""

    result: T
    changes: Sequence[Change] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """What a registry is started with. Soft-deleted versions count towards the limits."""

    level: str = "BACKWARD"
    versions_max: int = 100_000
    subject_versions_max: int = 10_000
    bytes_max: int = 256 * 1024 * 1024

    def level_of(self, state: State, subject: str | None) -> str:
        return str(state.config(subject).get("compatibilityLevel", self.level))


@dataclass(frozen=True, slots=True)
class Proposal:
    """A schema for a subject. ``id`` and ``number`` are None unless the client has chosen them."""

    subject: str
    schema: Schema
    normalize: bool = False
    id: int | None = None
    number: int | None = None

    def normalizes(self, state: State) -> bool:
        return self.normalize or state.config(self.subject).get("normalize") is True


class OutdatedFindingError(Exception):
    """The subject has changed since the schema was examined."""


# -- registering


def inquiry_to_register(state: State, proposal: Proposal, policy: Policy) -> Inquiry:
    subject = proposal.subject
    is_import = state.mode(subject) == IMPORT
    return inquire(
        state,
        proposal.schema,
        normalize=proposal.normalizes(state),
        candidates=state.versions(subject, deleted=True),
        earlier=state.versions(subject),
        level="NONE" if is_import else policy.level_of(state, subject),
    )


def register(
    state: State, proposal: Proposal, finding: Finding, policy: Policy
) -> Decision[Version]:
    """Add a version, unless the subject has this schema already.

    Raises:
        OutdatedFindingError: examine it again.
    """
    if finding.inquiry != inquiry_to_register(state, proposal, policy):
        raise OutdatedFindingError
    subject, schema = proposal.subject, finding.schema
    for known in reversed(finding.same):
        is_meant = proposal.id in {None, known.id} and proposal.number in {None, known.number}
        if is_meant and not known.deleted:
            return Decision(known)
    _check_writable(state, subject)
    _check_room(state, subject, schema, policy)
    versions = state.versions(subject, deleted=True)
    next_number = versions[-1].number + 1 if versions else 1
    if state.mode(subject) == IMPORT:
        schema_id, number = _imported_id(state, proposal, finding), proposal.number or next_number
        if state.find(subject, number) is not None:
            raise RegistryError(
                Code.NOT_PERMITTED, f"Subject '{subject}' already has a version {number}."
            )
    else:
        _check_successor(state, proposal, finding, next_number)
        same = finding.same or state.with_schema(schema)
        schema_id, number = min(v.id for v in same) if same else state.highest_id + 1, next_number
    if max(schema_id, number) > NUMBER_MAX:
        raise RegistryError(Code.NOT_PERMITTED, f"Ids and versions end at {NUMBER_MAX}.")
    version = Version(subject, number, schema_id, schema, schema.guid)
    if others := state.with_id(schema_id):  # an id has one text and one GUID
        version = others[0]._replace(subject=subject, number=number, deleted=False)
    return Decision(version, [version])


def _check_room(state: State, subject: str, schema: Schema, policy: Policy) -> None:
    if state.version_count >= policy.versions_max:
        full = f"The registry has its limit of {policy.versions_max:,} versions (--max-versions)"
    elif state.text_size + len(schema.text) > policy.bytes_max:
        full = f"The registry has its limit of {policy.bytes_max:,} bytes of schemas (--max-bytes)"
    elif len(state.versions(subject, deleted=True)) >= policy.subject_versions_max:
        full = f"Subject '{subject}' has its limit of {policy.subject_versions_max:,} versions"
    else:
        return
    raise RegistryError(Code.NOT_PERMITTED, f"{full}: delete some permanently.")


def _check_successor(state: State, proposal: Proposal, finding: Finding, number: int) -> None:
    subject = proposal.subject
    if proposal.id is not None:
        raise RegistryError(
            Code.NOT_PERMITTED,
            f"Subject '{subject}' is not in import mode: leave out the id, or set the mode IMPORT.",
        )
    if proposal.number not in {None, number}:
        raise RegistryError(
            Code.INVALID_SCHEMA, f"The next version of '{subject}' is {number}: leave it out."
        )
    for _, other, other_number in finding.schema.references:
        if finding.inquiry.referenced[other, other_number].deleted:
            raise RegistryError(
                Code.INVALID_SCHEMA,
                f"Invalid schema: it refers to version {other_number} of '{other}', "
                "which is deleted.",
            )
    live = state.versions(subject)
    if live and (live[-1].foreign or {}).get("ruleSet"):
        # Confluent passes rules on to the next version. Without them, producers would silently stop
        # encrypting fields.
        raise RegistryError(
            Code.INVALID_RULE_SET,
            f"Subject '{subject}' has rules, which this registry cannot pass on to a new version.",
        )
    if finding.problems:
        raise RegistryError(
            Code.INCOMPATIBLE,
            f"Schema being registered is incompatible with an earlier schema for subject "
            f"'{subject}' at the level {finding.inquiry.level}: {'; '.join(finding.problems)}.",
        )


def _imported_id(state: State, proposal: Proposal, finding: Finding) -> int:
    if proposal.id is None:
        raise RegistryError(
            Code.NOT_PERMITTED,
            f"Subject '{proposal.subject}' is in import mode: give an id, or set the mode "
            "READWRITE.",
        )
    schemas = (finding.schema, proposal.schema)  # another registry's text may be as it was sent
    if owners := state.with_id(proposal.id):
        is_free = owners[0].schema in schemas or any(v.id == proposal.id for v in finding.same)
    else:
        meanings = {_meaning(state, each, each.guid) for each in schemas}
        is_free = state.retired.get(proposal.id) in {None, *meanings}
    if not is_free:
        raise RegistryError(
            Code.NOT_PERMITTED,
            f"Id {proposal.id} {'belongs' if owners else 'belonged'} to another schema, and "
            "records may have been written with it.",
        )
    return proposal.id


def _meaning(state: State, schema: Schema, guid: str) -> str:
    """The schema's GUID, and those of all that it refers to.

    Its own is not enough: after hard deletions, the same references can name other schemas.
    """
    referenced = referenced_by(state, [schema])
    return " ".join([guid, *(referenced[place].schema.guid for place in sorted(referenced))])


# -- deleting


def delete_version(state: State, subject: str, number: int, *, permanent: bool) -> Decision[int]:
    """``number`` may be ``LATEST``; the result is the number that was deleted."""
    _check_writable(state, subject)
    version = state.version(subject, number, deleted=permanent or number != LATEST)
    about = f"Subject '{subject}' Version {version.number}"
    if permanent and not version.deleted:
        raise RegistryError(
            Code.VERSION_NOT_SOFT_DELETED,
            f"{about} was not deleted first before being permanently deleted.",
        )
    if version.deleted and not permanent:
        raise RegistryError(
            Code.VERSION_SOFT_DELETED,
            f"{about} was soft deleted. Set permanent=true to delete permanently.",
        )
    return Decision(version.number, _deletions(state, [version], permanent=permanent))


def delete_subject(state: State, subject: str, *, permanent: bool) -> Decision[list[int]]:
    """Also removes the subject's settings. The result has the numbers that were deleted."""
    _check_writable(state, subject)
    everything, live = state.existing_versions(subject, deleted=True), state.versions(subject)
    if permanent and live:
        raise RegistryError(
            Code.SUBJECT_NOT_SOFT_DELETED,
            f"Subject '{subject}' was not deleted first before being permanently deleted.",
        )
    if not permanent and not live:
        raise RegistryError(
            Code.SUBJECT_SOFT_DELETED,
            f"Subject '{subject}' was soft deleted. Set permanent=true to delete permanently.",
        )
    versions = everything if permanent else live
    changes = _deletions(state, versions, permanent=permanent)
    if subject in state.configs:
        changes.append(ConfigSet(subject, None))
    if subject in state.modes:
        changes.append(ModeSet(subject, None))
    return Decision([version.number for version in versions], changes)


def _deletions(state: State, versions: Sequence[Version], *, permanent: bool) -> list[Change]:
    places = {(version.subject, version.number) for version in versions}

    def staying(others: Collection[Version]) -> list[Version]:
        return [other for other in others if (other.subject, other.number) not in places]

    for version in versions:
        for other in staying(state.referrers(version)):
            # A soft-deleted schema can still be read by its id, and its references must mean the
            # same then. But the number of a hard-deleted version can be given out again.
            if permanent or not other.deleted:
                raise RegistryError(
                    Code.STILL_REFERENCED,
                    f"Version {other.number} of '{other.subject}' refers to version "
                    f"{version.number} of '{version.subject}': delete it "
                    f"{'permanently ' * permanent}first.",
                )
    if not permanent:
        return [version._replace(deleted=True) for version in versions]
    retired = {
        version.id: IdRetired(version.id, _meaning(state, version.schema, version.guid))
        for version in versions
        if not staying(state.with_id(version.id))
    }
    return [*retired.values(), *(VersionRemoved(v.subject, v.number) for v in versions)]


# -- settings; ``subject`` is None for those of the whole registry


def update_config(state: State, subject: str | None, given: Mapping[str, Any]) -> Decision[None]:
    """Settings that are not given stay as they are."""
    _check_writable(state, subject)
    before = state.configs.get(subject, {})
    after = {**before, **given}
    return Decision(None, [] if after == before else [ConfigSet(subject, after)])


def delete_config(state: State, subject: str | None, policy: Policy) -> Decision[dict[str, Any]]:
    """The result is what applied before."""
    _check_writable(state, subject)
    if subject is not None and subject not in state.configs:
        raise RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' has no configuration.")
    before = {"compatibilityLevel": policy.level_of(state, subject)} | state.config(subject)
    return Decision(before, [ConfigSet(subject, None)])


def set_mode(state: State, subject: str | None, mode: str, *, force: bool) -> Decision[None]:
    if mode == READONLY_OVERRIDE and subject is not None:
        raise RegistryError(Code.INVALID_MODE, f"{mode} is for the whole registry: use READONLY.")
    is_empty = not (state.subjects() if subject is None else state.versions(subject))
    if mode == IMPORT and state.mode(subject) != IMPORT and not (is_empty or force):
        raise RegistryError(
            Code.NOT_PERMITTED,
            "Cannot import since found existing subjects: add force=true to import anyway.",
        )
    return Decision(None, [] if state.modes.get(subject) == mode else [ModeSet(subject, mode)])


def delete_mode(state: State, subject: str | None) -> Decision[str]:
    """The result is the mode before."""
    if subject is not None and subject not in state.modes:
        raise RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' has no mode.")
    return Decision(state.modes.get(subject, state.mode(None)), [ModeSet(subject, None)])


def _check_writable(state: State, subject: str | None) -> None:
    if state.mode(subject) in {READONLY, READONLY_OVERRIDE}:
        what = "The registry" if subject is None else f"Subject '{subject}'"
        raise RegistryError(
            Code.NOT_PERMITTED, f"{what} is in read-only mode: set the mode READWRITE first."
        )
