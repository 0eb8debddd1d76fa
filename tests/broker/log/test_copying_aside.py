"""What a truncation sets aside is complete and durable, also after a second attempt."""

from dev.support.logs import batch
from dev.support.memory_disk import MemoryDisk
from pegel_broker.log.checkpoint_files import PARTITION_METADATA_FILE, segment_name
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.write import copying_aside


def test_the_batches_from_the_cut_on_are_copied(monkeypatch):
    def files_in(folder: str) -> dict[str, bytes]:
        return {name: disk.read_file(f"{folder}/{name}") for name in disk.list_directory(folder)}

    monkeypatch.setattr(copying_aside, "CHUNK_BYTES", 50)
    disk, batches = MemoryDisk(), [bytes(batch(base_offset=offset)) for offset in range(3)]
    whole = {PARTITION_METADATA_FILE: b"the id", segment_name(2): batches[2]}
    original = whole | {segment_name(0): batches[0] + batches[1]}
    for folder, files in ("/data/t-0", original), ("/data/partial", {segment_name(1): b"begun"}):
        disk.make_directories(folder)
        for name, data in files.items():
            disk.write_file(f"{folder}/{name}", data)
    segments = [Segment("/data/t-0", base, 0) for base in (0, 2, 3)]
    for _ in range(2):
        copying_aside.copy_aside(disk, segments, 1, "/data/partial", "/data/stray")
        disk.crash()
        assert files_in("/data/stray") == whole | {segment_name(1): batches[1]}
    assert files_in("/data/t-0") == original
