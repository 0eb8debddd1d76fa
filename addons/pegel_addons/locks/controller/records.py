"""The records of shared state in the metadata log; conventions as in `metadata.records`. Pure."""

from dataclasses import field

from pegel.protocol.immutable import immutable
from pegel_addons.locks.controller.shared_state import NO_STATE, SharedState, StateSession, as_state
from pegel_controller.metadata.extension import ExtensionRecord, ExtensionState


class StateRecord(ExtensionRecord):
    __slots__ = ()

    def applied_to(self, state: ExtensionState | None) -> SharedState | None:
        after = self._change(as_state(state))
        return None if after == NO_STATE else after  # as after a snapshot, which leaves it out

    def _change(self, state: SharedState) -> SharedState:
        raise NotImplementedError


@immutable
class StateChangedRecord(StateRecord):
    """One transaction: key, value (None: deleted) and session id of each entry that changes."""

    record_type = 60

    revision: int
    changes: tuple[tuple[str, bytes | None, int], ...] = field(repr=False)

    def _change(self, state: SharedState) -> SharedState:
        return state.change(self.revision, self.changes)


@immutable
class StateSessionOpenedRecord(StateRecord):
    record_type = 61

    session_id: int
    ttl_ms: int
    name: str
    principal: str
    opened_at_ms: int

    def _change(self, state: SharedState) -> SharedState:
        return state.open_session(
            StateSession(self.session_id, self.ttl_ms, self.name, self.principal, self.opened_at_ms)
        )


@immutable
class StateSessionsEndedRecord(StateRecord):
    """Their keys are deleted with them, in this revision. `reason`: closed or expired."""

    record_type = 62

    revision: int
    session_ids: tuple[int, ...]
    reason: str = ""

    def _change(self, state: SharedState) -> SharedState:
        return state.end_sessions(self.revision, self.session_ids)


RECORD_TYPES: dict[int, type[StateRecord]] = {
    cls.record_type: cls
    for cls in (StateChangedRecord, StateSessionOpenedRecord, StateSessionsEndedRecord)
}
