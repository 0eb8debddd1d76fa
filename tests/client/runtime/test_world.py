"""Programs that were written for earlier releases can still build a ``World``."""

from pegel.runtime import World


def test_a_world_takes_the_processor_time_of_the_process():
    parts = [None] * 5
    assert World(*parts).process_time() == 0.0
    assert World(*parts, lambda: 1.0, lambda: 2.0).process_time() == 2.0
