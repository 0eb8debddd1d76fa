"""When a session counts as over, with the time passed in."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from pegel.locks.session_clock import SessionClock

DRIFT = 1.05


def test_it_is_trusted_for_four_fifths_of_its_time_from_when_the_request_was_sent() -> None:
    clock = SessionClock(10, sent_at=100)
    assert (clock.renew_at, clock.trusted_until) == (100 + 10 / 3, 108)
    assert not clock.is_over(107.9)
    clock.on_renewed(sent_at=104, now=107)
    assert not clock.is_over(111.9)
    assert clock.is_over(112)


def test_once_over_it_stays_over() -> None:
    clock = SessionClock(10, sent_at=0)
    assert clock.is_over(8)
    clock.on_renewed(sent_at=7, now=8.1)
    assert clock.is_over(8.1)
    assert clock.is_over(0)


def test_a_response_that_was_on_its_way_during_a_pause_comes_too_late() -> None:
    clock = SessionClock(10, sent_at=0)
    clock.on_renewed(sent_at=3, now=60)
    assert clock.is_over(60)


def test_the_first_reason_counts() -> None:
    clock = SessionClock(10, sent_at=0)
    clock.end("ended by an operator")
    clock.end("the client was closed")
    assert clock.is_over(1)
    assert clock.reason == "ended by an operator"
    assert clock.time_left(1) == 0


def test_there_is_time_to_stop_after_it_is_over() -> None:
    clock = SessionClock(10, sent_at=0)
    assert clock.is_over(8)
    assert clock.time_left(8) >= 10 / 7


@given(
    st.floats(1, 100),
    st.lists(st.tuples(st.floats(0, 20), st.floats(0, 20), st.floats(0, 20)), max_size=20),
    st.floats(1 / DRIFT, DRIFT),
)
def test_the_client_knows_before_the_controllers_end_it(ttl, renewals, rate) -> None:
    """Requests take any time there and back; the controllers' clock runs ``rate`` times as fast."""
    now = 0.0
    clock = SessionClock(ttl, sent_at=now)
    ends_at = now + ttl / rate  # in the client's time
    for pause, there, back in renewals:
        sent_at = now + pause
        arrives_at = sent_at + there
        now = arrives_at + back
        if arrives_at >= ends_at:
            break
        ends_at = arrives_at + ttl / rate
        clock.on_renewed(sent_at, now)
    assert clock.is_over(ends_at)
    assert clock.time_left(ends_at) == 0
