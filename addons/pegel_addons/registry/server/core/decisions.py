"""Decides about requests that change the registry. Each returns records; none changes the state.

All functions raise RegistryError to refuse a request.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from pegel_addons.registry.server.core.config import RULE_SETS, effective, has_content
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.guids import confluent_guid, with_second_guid
from pegel_addons.registry.server.core.inquiry import Finding, Inquiry, Rules, inquire
from pegel_addons.registry.server.core.model import (
    IMPORT,
    MODES,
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
from pegel_addons.registry.server.core.state import LATEST, State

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

    def config_of(self, state: State, subject: str | None) -> dict[str, Any]:
        """The settings that apply, and none that another registry has stored in vain."""
        return {"compatibilityLevel": self.level} | effective(state.config(subject))

    def rules_of(self, state: State, subject: str) -> Rules:
        config = state.config(subject)
        return Rules(
            self.level_of(state, subject),
            validates=config.get("validateNewSchemas") is not False,
            lenient=config.get("compatibilityPolicy") == "LENIENT",
        )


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


def with_retired_ids(state: State, decision: Decision[T]) -> Decision[T]:
    """Let a write also record the ids that another registry has deleted.

    Compaction will remove the last trace of them, and they could then get another meaning.
    """
    if not decision.changes or not state.unrecorded:
        return decision
    retired = [IdRetired(*each) for each in sorted(state.unrecorded.items())]
    return Decision(decision.result, [*retired, *decision.changes])


# -- registering


def inquiry_to_register(state: State, proposal: Proposal, policy: Policy) -> Inquiry:
    subject, normalize = proposal.subject, proposal.normalizes(state)
    candidates = state.versions(subject, deleted=True)
    if state.mode(subject) != IMPORT:
        return inquire(
            state,
            proposal.schema,
            normalize=normalize,
            candidates=candidates,
            earlier=state.versions(subject),
            rules=policy.rules_of(state, subject),
        )
    if proposal.id is not None:  # it may have versions in any subject
        candidates = list(state.with_id(proposal.id))
    return inquire(state, proposal.schema, normalize=normalize, candidates=candidates)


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
        if is_meant and known.subject == subject and not known.deleted:
            return Decision(known)
    _check_writable(state, subject)
    _check_room(state, subject, schema, policy)
    versions = state.versions(subject, deleted=True)
    next_number = versions[-1].number + 1 if versions else 1
    removals: list[Change] = []
    source_guid = ""
    if state.mode(subject) == IMPORT:
        schema_id, number = _imported_id(state, proposal, finding), proposal.number or next_number
        removals = _make_way(state, subject, number, schema_id)
        source_guid = "" if schema == proposal.schema else confluent_guid(proposal.schema, {})
    else:
        _check_successor(state, proposal, finding, next_number)
        schema_id, number = _id_for(state, proposal, finding), next_number
    if max(schema_id, number) > NUMBER_MAX:
        raise RegistryError(Code.NOT_PERMITTED, f"Ids and versions end at {NUMBER_MAX}.")
    version = Version(subject, number, schema_id, schema, schema.guid, source_guid=source_guid)
    if others := state.with_id(schema_id):  # an id has one text and one GUID
        version = others[0]._replace(subject=subject, number=number, deleted=False)
    elif any(other.contract for other in state.with_guid(version.guid)):
        version = with_second_guid(version)
    return Decision(version, [*removals, version])


def _id_for(state: State, proposal: Proposal, finding: Finding) -> int:
    """That of a deleted version, or of the same text in another subject, or a new one."""
    references = sorted(finding.schema.references)
    # The references of a deleted version may be deleted too, so a resolved schema cannot return.
    if deleted := [v for v in finding.same if sorted(v.schema.references) == references]:
        return deleted[-1].id
    others = (*state.with_schema(finding.schema), *state.with_schema(proposal.schema))
    # With another subject's id, this one would also get its metadata and rules.
    return min((v.id for v in others if not v.contract), default=state.highest_id + 1)


def _make_way(state: State, subject: str, number: int, schema_id: int) -> list[Change]:
    """An import takes the place of a soft-deleted version with its number.

    Confluent's registry removes all soft-deleted versions when the mode becomes IMPORT. Removing
    only those that are in the way keeps the other ids readable.
    """
    present = state.find(subject, number)
    if present is not None and not present.deleted:
        raise RegistryError(
            Code.NOT_PERMITTED, f"Subject '{subject}' already has a version {number}."
        )
    if present is None or present.id == schema_id:
        return []
    return _deletions(state, [present], permanent=True)


def _check_room(state: State, subject: str, schema: Schema, policy: Policy) -> None:
    if state.version_count >= policy.versions_max:
        full = (
            f"The registry has reached its limit of {policy.versions_max:,} versions "
            "(--max-versions)"
        )
    elif state.text_size + len(schema.text) > policy.bytes_max:
        full = (
            f"The registry has reached its limit of {policy.bytes_max:,} bytes of schemas "
            "(--max-bytes)"
        )
    elif len(state.versions(subject, deleted=True)) >= policy.subject_versions_max:
        full = (
            f"Subject '{subject}' has reached its limit of {policy.subject_versions_max:,} versions"
        )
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
    live, config = state.versions(subject), state.config(subject)
    # Confluent puts these rules into the next version. Without them, producers would silently stop
    # encrypting fields.
    if live and "ruleSet" in live[-1].contract:
        raise RegistryError(
            Code.INVALID_RULE_SET,
            f"Subject '{subject}' has rules, which this registry cannot pass on to a new version.",
        )
    for name in RULE_SETS:
        if has_content(config.get(name)):
            raise RegistryError(
                Code.INVALID_RULE_SET,
                f"Subject '{subject}' is configured with a {name}, which this registry cannot "
                "apply: delete that configuration, and set the level again.",
            )
    if finding.problems:
        level = finding.inquiry.rules.level
        raise RegistryError(
            Code.INCOMPATIBLE,
            # Provectus' Kafka UI searches for "incompatible with an earlier schema".
            f"The new schema is incompatible with an earlier schema of subject '{subject}' "
            f"at the level {level}: {'; '.join(finding.problems)}.",
        )


def _imported_id(state: State, proposal: Proposal, finding: Finding) -> int:
    if proposal.id is None:
        raise RegistryError(
            Code.NOT_PERMITTED,
            f"Subject '{proposal.subject}' is in import mode: give an id, or set the mode "
            "READWRITE.",
        )
    if owners := state.with_id(proposal.id):
        is_free = owners[0] in finding.same
    else:
        # Another registry's text may be as it was sent.
        meanings = {state.meaning(each) for each in (finding.schema, proposal.schema)}
        former = state.retired.get(proposal.id) or state.unrecorded.get(proposal.id)
        is_free = former in {None, *meanings}
    if not is_free:
        raise RegistryError(
            Code.NOT_PERMITTED,
            f"Id {proposal.id} {'belongs' if owners else 'belonged'} to another schema, and "
            "records may have been written with it.",
        )
    return proposal.id


# -- deleting


def delete_version(state: State, subject: str, number: int, *, permanent: bool) -> Decision[int]:
    """``number`` may be ``LATEST``; the result is the number that was deleted."""
    _check_writable(state, subject)
    version = state.version(subject, number, deleted=permanent or number != LATEST)
    about = f"Subject '{subject}' Version {version.number}"
    if permanent and not version.deleted:
        raise RegistryError(
            Code.VERSION_NOT_SOFT_DELETED,
            f"{about} is still in use: delete it without permanent=true first.",
        )
    if version.deleted and not permanent:
        raise RegistryError(
            Code.VERSION_SOFT_DELETED,
            # rpk searches for "was soft deleted".
            f"{about} was soft deleted already; permanent=true removes it for good.",
        )
    changes = _deletions(state, [version], permanent=permanent)
    if permanent and len(state.versions(subject, deleted=True)) == 1:
        changes += _removal_of_settings(state, subject)
    return Decision(version.number, changes)


def delete_subject(state: State, subject: str, *, permanent: bool) -> Decision[list[int]]:
    """The result has the numbers that were deleted. Only a permanent deletion removes settings."""
    _check_writable(state, subject)
    everything, live = state.existing_versions(subject, deleted=True), state.versions(subject)
    if permanent and live:
        raise RegistryError(
            Code.SUBJECT_NOT_SOFT_DELETED,
            f"Subject '{subject}' is still in use: delete it without permanent=true first.",
        )
    if not permanent and not live:
        raise RegistryError(
            Code.SUBJECT_SOFT_DELETED,
            # rpk searches for "was soft deleted".
            f"Subject '{subject}' was soft deleted already; permanent=true removes it for good.",
        )
    versions = everything if permanent else live
    changes = _deletions(state, versions, permanent=permanent)
    if permanent:
        changes += _removal_of_settings(state, subject)
    return Decision([version.number for version in versions], changes)


def _removal_of_settings(state: State, subject: str) -> list[Change]:
    changes: list[Change] = [ConfigSet(subject, None)] if subject in state.configs else []
    return [*changes, ModeSet(subject, None)] if subject in state.modes else changes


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
        version.id: IdRetired(version.id, state.meaning(version.schema))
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
    return Decision(policy.config_of(state, subject), [ConfigSet(subject, None)])


def set_mode(state: State, subject: str | None, mode: str, *, force: bool) -> Decision[None]:
    if mode == READONLY_OVERRIDE and subject is not None:
        raise RegistryError(Code.INVALID_MODE, f"{mode} is for the whole registry: use READONLY.")
    is_empty = not (state.subjects() if subject is None else state.versions(subject))
    if mode == IMPORT and state.mode(subject) != IMPORT and not (is_empty or force):
        raise RegistryError(
            Code.NOT_PERMITTED,
            "There are schemas here already: add force=true to import anyway.",
        )
    return Decision(None, [] if state.modes.get(subject) == mode else [ModeSet(subject, mode)])


def delete_mode(state: State, subject: str | None, *, recursive: bool = False) -> Decision[str]:
    """The result is the mode before. ``recursive`` also removes those of all subjects."""
    if subject is not None and subject not in state.modes:
        raise RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' has no mode.")
    others = sorted(name for name in state.modes if name and recursive and subject is None)
    changes = [ModeSet(name, None) for name in (subject, *others)]
    return Decision(state.modes.get(subject, state.mode(None)), changes)


def _check_writable(state: State, subject: str | None) -> None:
    mode = state.mode(subject)
    # Any other mode is another registry's, and may well be meant to keep writers out.
    if mode in {READONLY, READONLY_OVERRIDE} or mode not in MODES:
        what = "The registry" if subject is None else f"Subject '{subject}'"
        which = "read-only mode" if mode in MODES else f"the unsupported mode {mode:.50}"
        raise RegistryError(
            Code.NOT_PERMITTED, f"{what} is in {which}: set the mode READWRITE first."
        )
