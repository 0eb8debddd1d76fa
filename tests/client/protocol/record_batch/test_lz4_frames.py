"""The Java library can read only LZ4 frames with independent blocks."""

from __future__ import annotations

import pytest

from pegel.protocol.record_batch.compression import Codec, compress, decompress

lz4 = pytest.importorskip("lz4.frame")


@pytest.mark.parametrize("size", [1, 1000, 300_000])
def test_blocks_are_independent(size: int) -> None:
    data = (b"level %d of the gauge " % size) * (size // 20 + 1)
    frame = bytes(compress(Codec.LZ4, data))
    assert not lz4.get_frame_info(frame)["block_linked"]
    assert lz4.decompress(frame) == data
    assert bytes(decompress(Codec.LZ4, frame, len(data))) == data
