"""The few watches that the node of the active controller takes because it is that."""

from pegel_broker.addons.locks.seats import KEPT_FOR, SEATS, Seats


def taken() -> Seats:
    seats = Seats()
    assert all(seats.take(f"peer {n}", 0.0, until=5.0) for n in range(SEATS))
    return seats


def test_a_seat_is_kept_between_two_requests() -> None:
    """Otherwise any number of clients would get one while changes come so fast that none waits."""
    seats = taken()
    seats.on_answered("peer 0", 1.0)
    assert not seats.take("another", 1.0 + KEPT_FOR / 2, until=9.0)
    assert seats.take("peer 0", 1.0 + KEPT_FOR / 2, until=9.0)


def test_the_seat_of_a_client_that_has_left_goes_to_one_other() -> None:
    seats = taken()
    seats.on_answered("peer 0", 1.0)
    seats.on_answered("without a seat", 1.0)
    assert [seats.take(peer, 1.0 + KEPT_FOR, until=9.0) for peer in "ab"] == [True, False]
