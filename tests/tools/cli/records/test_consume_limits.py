from types import SimpleNamespace

from pegel.types import TopicPartition
from pegel_tools.cli.records.consume_limits import Limits


def test_offsets_beyond_32_bits_are_wanted_on_a_32_bit_python(monkeypatch):
    monkeypatch.setattr("sys.maxsize", 2**31 - 1)
    limits = Limits(records=None, at_end=False, until=None, idle=None, timeout=1)
    batch = SimpleNamespace(offsets=range(2**31 - 2, 2**31 + 3))
    assert limits.take(None, TopicPartition("readings", 0), batch) == 5
    assert limits.left > 2**32
