"""The order in which replicas succeed a leader."""

from itertools import permutations
from uuid import UUID

from pegel_controller.control.successors import Handicaps

KEY, OTHER = (UUID(int=1), 0), (UUID(int=1), 1)


def test_acknowledged_records_count_more_than_health():
    handicaps = Handicaps(  # The lower a broker's id, the better a successor it is.
        missing={(KEY, 5): 1, (KEY, 6): 2, (OTHER, 1): 9},
        full=frozenset({4}),
        slow=frozenset({3, 5}),
        loading=frozenset({(KEY, 2), (OTHER, 1)}),
    )
    for candidates in permutations(range(1, 7), 2):
        assert handicaps.best(KEY, candidates, frozenset()) == min(candidates)
