"""The window behaves like a list that is appended to and dropped from, and never changes."""

from __future__ import annotations

from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel_addons.locks.controller.window import BLOCK, Window


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
def test_it_agrees_with_a_list(seed: int) -> None:
    random, window, model, number = Random(seed), Window(), [], 0
    longest, earlier = random.choice((1, BLOCK - 1, BLOCK, 5 * BLOCK)), []
    for _ in range(20 * BLOCK):
        number += random.choice((1, 1, 7))
        window, model = window.with_last(number, value := object()), [*model, (number, value)]
        while len(model) > longest or (model and random.random() < 0.2):
            assert window.first() == model[0]
            window, model = window.without_first(), model[1:]
        low = number + 2 - random.choice((0, 1, 2, random.randrange(number + 2)))
        assert [*window.items(low)] == [item for item in model if item[0] >= low]
        earlier.append((window, model))
    for window, model in earlier:
        assert (len(window), [*window.items()]) == (len(model), model)
        assert window == Window(model) != window.with_last(number + 1, None)
