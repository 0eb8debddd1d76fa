"""Long lists are encoded in pieces, with the same result."""

from __future__ import annotations

import json

import pytest

from dev.support.calls import counting_turns
from pegel_addons.page.site.large_json import ROWS_PER_TURN, encode_in_turns


@pytest.mark.parametrize("rows", [0, ROWS_PER_TURN, ROWS_PER_TURN + 1, 3 * ROWS_PER_TURN])
async def test_the_result_is_that_of_one_piece(rows):
    answer = {'a "name"': None, "rows": [[number, "ü]"] for number in range(rows)], "more": {}}
    assert await encode_in_turns(answer) == json.dumps(answer).encode() + b"\n"


async def test_a_long_list_takes_several_turns():
    with counting_turns() as turns:
        await encode_in_turns({"rows": [0] * 10 * ROWS_PER_TURN})
    assert turns.most < turns.total / 4
