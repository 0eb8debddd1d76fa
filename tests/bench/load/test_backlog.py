"""The latencies before and during the time in which a group catches up with a backlog."""

import asyncio
import json
from types import SimpleNamespace

import pytest

from pegel.errors import PegelError
from pegel_bench.load.backlog import CatchUp
from pegel_bench.load.spec import EndToEndLoad, LoadResult


def catching_up(*events):
    output = asyncio.StreamReader()
    output.feed_data(b"".join(json.dumps(event).encode() + b"\n" for event in events))
    catch_up = CatchUp(EndToEndLoad())
    process = SimpleNamespace(stdin=SimpleNamespace(write=len), stdout=output)
    catch_up._reading = asyncio.create_task(catch_up._read(process))
    assert not catch_up.is_over()
    return catch_up


async def test_a_record_counts_for_the_phase_in_which_it_was_due():
    progress = [{"event": "progress", "at": at} for at in (10.0, 11.0)]
    read = {"event": "result", "seconds": 2.0, "cpu_seconds": 2.0, "bytes": 8_000_000}
    catch_up = catching_up(*progress, read)
    await catch_up._reading
    catch_up.add("consumed_", due=9.5, now=10.5)
    catch_up.add("consumed_", due=10.5, now=12.5)
    catch_up.add_figures(result := LoadResult())
    names = ("before_consumed_max_ms", "during_consumed_p50_ms", "catch_up_mb_per_s")
    assert [result.figures[name] for name in names] == pytest.approx([1000, 2000, 4], rel=0.001)
    assert "the client limits" in result.notes[0]
    assert "raise --backlog" in result.notes[1]


async def test_a_group_that_has_not_caught_up_gives_no_figures():
    catch_up = catching_up()
    catch_up._reading.cancel()
    await asyncio.wait([catch_up._reading])
    with pytest.raises(PegelError, match="before the new group caught up"):
        catch_up.add_figures(LoadResult())
