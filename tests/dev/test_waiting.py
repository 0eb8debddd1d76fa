"""Waiting returns the condition's value, and fails with a description at its limit."""

import asyncio

import pytest

from dev.support.waiting import until, wait_until


async def test_the_first_true_value_is_returned():
    values = iter([0, "", "first", None, "second", [], "third"])

    async def next_value():
        return next(values)

    assert wait_until(values.__next__) == "first"
    assert await until(values.__next__) == "second"
    assert await until(next_value) == "third"


@pytest.mark.parametrize("what", ["it rains", lambda: "it rains"], ids=["text", "function"])
async def test_a_condition_that_never_holds_fails_the_test(what):
    with pytest.raises(AssertionError, match="never: it rains"):
        wait_until(lambda: False, what, within=0)
    with pytest.raises(AssertionError, match="never: it rains"):
        await until(lambda: False, what, within=0)
    with pytest.raises(AssertionError, match="never: it rains"):
        await until(asyncio.Event().wait, what, within=0)


async def test_a_timeout_within_the_condition_is_not_mistaken_for_the_limit():
    def times_out():
        raise TimeoutError("of a request")

    with pytest.raises(TimeoutError, match="of a request"):
        await until(times_out)
