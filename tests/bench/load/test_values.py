"""Generated values compress to about half, however large a batch is."""

from itertools import islice
from random import Random

from pegel.protocol.record_batch.compression import Codec, compress
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.load.values import Values, values_of


def test_values_do_not_repeat_within_a_large_batch():
    for values in (values_of(Random(1), 10_000, 100), Values(ProduceLoad()).endless(Random(1))):
        batch = b"".join(islice(values, 10_000))
        assert len(batch) == 1_000_000
        assert 500_000 <= len(compress(Codec.ZSTD, batch)) < 650_000
