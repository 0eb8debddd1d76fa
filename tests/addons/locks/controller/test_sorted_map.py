"""The map behaves like a sorted dict, and earlier versions of it stay as they were."""

from random import Random

import pytest

from pegel_addons.locks.controller.sorted_map import BLOCK_MAX, SortedMap


@pytest.mark.parametrize("seed", range(5))
def test_like_a_dict(seed: int) -> None:
    random = Random(seed)
    tried, expected = SortedMap[int, int](), dict[int, int]()
    earlier = [(tried, {})]
    for step in range(4_000):
        key = random.randrange(1_000)
        if random.random() < (0.7 if step % 2_000 < 1_000 else 0.2):
            tried = tried.with_item(key, step)
            expected[key] = step
        else:
            tried = tried.without(key)
            expected.pop(key, None)
        assert len(tried) == len(expected)
        assert tried.get(key) == expected.get(key)
        if step % 500 == 0:
            earlier.append((tried, dict(expected)))
            low, high = sorted(random.sample(range(1_000), 2))
            chosen = sorted((k, v) for k, v in expected.items() if low <= k < high)
            assert list(tried.items(low, high)) == chosen
            assert list(tried.items(low)) == sorted((k, v) for k, v in expected.items() if k >= low)
    for then, was in earlier:
        assert list(then.items()) == sorted(was.items())
        assert then == SortedMap(was.items())


def test_emptied_from_the_front() -> None:
    """As a history does: blocks do not pile up."""
    tried = SortedMap[int, str]()
    for number in range(20 * BLOCK_MAX):
        tried = tried.with_item(number, "")
        if len(tried) > 3 * BLOCK_MAX:
            tried = tried.without(tried.first()[0])
    assert tried.first()[0] == 17 * BLOCK_MAX
    assert len(tried._blocks) <= 8
    while len(tried):
        tried = tried.without(tried.first()[0])
    assert list(tried.items()) == []
    assert tried == SortedMap()
