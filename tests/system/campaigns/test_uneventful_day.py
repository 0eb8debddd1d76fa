"""The checker of the uneventful day notices each symptom, and blames only new ones."""

from dev.campaigns.uneventful_day.journal import (
    ASKED_FORMER_LEADER,
    READ_AGAIN,
    REBALANCE,
    WRITTEN_TWICE,
    Journal,
    Symptom,
    new_symptoms,
)

QUIET = "assigned\nwritten a\n%3|a library's log\nread a 0\n"


def test_a_journal_counts_each_complete_line_once() -> None:
    journal = Journal()
    journal.follow(f"{QUIET}read a 1")
    assert (journal.written, journal.noticed) == ({"a"}, {})
    journal.follow(f"{QUIET}read a 10\nread a 0\nassigned\nerror write TIMED_OUT\n")
    assert journal.noticed == {WRITTEN_TWICE: 1, READ_AGAIN: 1, REBALANCE: 1, "write TIMED_OUT": 1}


def test_a_planned_move_of_the_leader_excuses_one_refused_query_and_nothing_else() -> None:
    journal, refused = Journal(), f"error {ASKED_FORMER_LEADER}\n"
    journal.expected_leader_moves = 2
    journal.follow(output := f"{3 * refused}error write NOT_LEADER_FOR_PARTITION\n")
    assert journal.end_event() == {ASKED_FORMER_LEADER: 1, "write NOT_LEADER_FOR_PARTITION": 1}
    journal.follow(output + refused)
    assert journal.end_event() == {ASKED_FORMER_LEADER: 1}


def test_both_names_for_a_query_to_a_dead_broker_count_as_one_symptom() -> None:
    journal = Journal()
    journal.follow("error end offset _DESTROY_BROKER\nerror end offset _TRANSPORT\n")
    assert journal.end_event() == {"end offset _TRANSPORT": 2}


def test_a_symptom_is_excused_only_by_the_same_event_and_client() -> None:
    known = Symptom("sleep", "aiokafka", READ_AGAIN)
    later, other = known._replace(event="downtime"), known._replace(client="franz-go")
    assert new_symptoms([{known, later, other}, {later}], [set(), {known}]) == {later: 2, other: 1}
