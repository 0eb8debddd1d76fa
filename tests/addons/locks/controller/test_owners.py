"""Who owns a lock follows from when the keys in its queue were created."""

from pegel.protocol.shared_state import ELECTIONS, LOCKS, lock_of, queue_key, resource_of
from pegel_addons.locks.controller.owners import owner
from pegel_addons.locks.controller.shared_state import SharedState, StateSession


def test_the_first_in_the_queue_is_the_owner() -> None:
    state = SharedState()
    for revision, session in enumerate((0xF, 0x2, 0x3), 1):
        state = state.open_session(StateSession(session, 1_000, "", "", 0))
        state = state.change(revision, [(queue_key(LOCKS, "a", session), b"", session)])
    # Neither a lock whose name begins with the same, nor an election with the same name.
    for revision, key in enumerate(
        (queue_key(LOCKS, "a/b", 2), queue_key(LOCKS, "a%2Fb", 2), queue_key(ELECTIONS, "a", 2)), 4
    ):
        state = state.change(revision, [(key, b"", 2)])
    assert owner(state, LOCKS, "a").create_revision == 1
    state = state.end_sessions(7, (0xF,))
    assert owner(state, LOCKS, "a").create_revision == 2
    state = state.end_sessions(8, (0x2, 0x3))
    assert owner(state, LOCKS, "a") is None
    assert not state.entries
    assert not state.owned


def test_the_name_of_a_lock_is_in_its_keys() -> None:
    for name in ("a", "a/b", "a%2Fb", "%", "ä/%25"):
        assert resource_of(queue_key(LOCKS, name, 255)) == name
        assert resource_of(queue_key(ELECTIONS, name, 255)) == name
        assert lock_of(queue_key(LOCKS, name, 255)) == name
        assert lock_of(queue_key(ELECTIONS, name, 255)) is None
    assert resource_of("feature/x") == "feature/x"
    assert resource_of("locks/") == "locks/"
