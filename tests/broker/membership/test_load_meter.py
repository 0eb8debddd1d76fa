"""The load that a broker reports in its heartbeats."""

from types import SimpleNamespace

from pegel_broker.membership.load_meter import LoadMeter
from pegel_controller.rpc.node_messages import ProcessorLoad


def test_the_load_is_that_of_the_latest_period():
    now, ran, waited = 100.0, 7.0, 3.0
    world = SimpleNamespace(
        clock=SimpleNamespace(monotonic=lambda: now),
        thread_time=lambda: ran,
        thread_wait_time=lambda: waited,
    )
    meter = LoadMeter(world)
    now, ran, waited = 102.0, 8.0, 3.5
    assert meter.read() == ProcessorLoad(running=50, waiting=25)
    now = 102.1
    assert meter.read() == ProcessorLoad(running=50, waiting=25)
    now = 103.0
    assert meter.read() == ProcessorLoad(running=0, waiting=0)
