"""Carries out requests: reads from the store, has schemas examined, and stores decisions."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TypeVar

from pegel_addons.registry.server.core import decisions
from pegel_addons.registry.server.core.decisions import (
    Decision,
    OutdatedFindingError,
    Policy,
    Proposal,
)
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.inquiry import Inquiry, inquire
from pegel_addons.registry.server.core.model import AVRO, PROTOBUF, Schema, Version
from pegel_addons.registry.server.core.state import LATEST, State
from pegel_addons.registry.server.examiner import Examiner
from pegel_addons.registry.server.storage.store import Store

T = TypeVar("T")

# How often a schema is examined while others keep changing its subject.
_EXAMINATIONS_MAX = 100
# The values of the parameter ``format`` that change a text, by its type.
_FORMATS = {(PROTOBUF, "serialized"), (AVRO, "resolved")}


class Registry:
    """All calls raise RegistryError to refuse a request."""

    def __init__(self, store: Store, examiner: Examiner, policy: Policy) -> None:
        self.policy = policy
        self._store, self._examiner = store, examiner

    @property
    def state(self) -> State:
        """As last read: other copies may have changed it since."""
        return self._store.state

    async def read(self, query: Callable[[State], T]) -> T:
        """Answer from the newest state, or from the last known one while the cluster is away."""
        if self._store.is_current and await self._store.catch_up():
            return query(self.state)
        return await self.read_known(query)

    async def read_known(self, query: Callable[[State], T]) -> T:
        """Answer from memory, and catch up only if something is not found there.

        Clients take "not found" as final and skip records for it. So only a copy that has caught up
        may say that.
        """
        try:
            return query(self.state)
        except RegistryError as error:
            if error.code.status != 404:
                raise
        if not await self._store.catch_up():
            raise RegistryError(
                Code.STORE_FAILED,
                "The registry cannot reach its cluster to look for this: try again.",
            )
        return query(self.state)

    async def change(self, decide: Callable[[State], Decision[T]]) -> T:
        """See ``Store.write``."""
        return await self._store.write(
            lambda state: decisions.with_retired_ids(state, decide(state))
        )

    async def register(self, proposal: Proposal) -> Version:
        """The schema is examined before the write begins, so that other writes need not wait."""
        await self._store.catch_up()
        for _ in range(_EXAMINATIONS_MAX):
            inquiry = decisions.inquiry_to_register(self.state, proposal, self.policy)
            finding = await self._examiner.examine(inquiry)
            with suppress(OutdatedFindingError):
                return await self.change(
                    partial(
                        decisions.register, proposal=proposal, finding=finding, policy=self.policy
                    )
                )
        raise RegistryError(
            Code.TIMEOUT, f"Subject '{proposal.subject}' keeps being changed by others: try again."
        )

    async def look_up(self, proposal: Proposal, *, deleted: bool) -> Version:
        """The version of the subject that is this schema."""

        def ask(state: State) -> Inquiry:
            versions = state.existing_versions(proposal.subject, deleted=deleted)
            normalize = proposal.normalizes(state)
            return inquire(state, proposal.schema, normalize=normalize, candidates=versions)

        finding = await self._examiner.examine(await self.read(ask))
        if finding.same:
            return finding.same[-1]
        if not self._store.is_current:
            raise RegistryError(
                Code.STORE_FAILED,
                "The registry cannot reach its cluster to look for this: try again.",
            )
        raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found.")

    async def check(self, proposal: Proposal, number: int | None) -> Sequence[str]:
        """Why the schema may not follow one version, or with None, those that the level names."""

        def ask(state: State) -> Inquiry:
            earlier = state.versions(proposal.subject)
            # The first version of a subject is compatible, whichever way clients ask.
            if number is not None and (earlier or number != LATEST):
                earlier = [state.version(proposal.subject, number)]
            inquiry = inquire(
                state,
                proposal.schema,
                normalize=proposal.normalizes(state),
                candidates=state.versions(proposal.subject),
                earlier=earlier,
                rules=self.policy.rules_of(state, proposal.subject),
            )
            return replace(inquiry, always_compares=True)

        inquiry = await self.read(ask)
        if not self._store.is_current:  # the subject may have versions that this copy has not seen
            raise RegistryError(
                Code.STORE_FAILED, "The registry cannot reach its cluster to check this: try again."
            )
        return (await self._examiner.examine(inquiry)).problems

    async def text_of(self, schema: Schema, form: str) -> str:
        """``form`` is the parameter ``format`` of a request."""
        if (schema.type, form) not in _FORMATS:
            return schema.text
        return await self._examiner.formatted(schema, self.state.referenced_by([schema]), form)
