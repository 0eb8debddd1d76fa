"""Makes thresholds small that a real cluster crosses only with age, so that faults hit them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from random import Random
from unittest.mock import patch

from pegel_broker.coordinator.runtime import replaying, replica_log, steps
from pegel_broker.log.directory import checkpointing, save_turns
from pegel_broker.log.journal import journal
from pegel_broker.log.journal.format import BLOCK
from pegel_broker.log.loading import epoch_check
from pegel_broker.log.producers import replay
from pegel_broker.log.read import timestamp_lookup
from pegel_broker.log.segments.recovery import BATCH_COST
from pegel_broker.log.write import saving
from pegel_controller.node import metadata_feed
from pegel_controller.raft import outbox


@contextmanager
def small_thresholds(seed: int) -> Iterator[None]:
    """A quarter of the seeds keep the real ones, and so have long tails to recover."""
    random = Random(f"{seed}-thresholds")
    epochs = random.choice((1, 2))
    values = (
        (saving, "TAIL_COST", random.choice((1, 5, 30)) * BATCH_COST),
        (save_turns, "INTERVAL", random.choice((0.3, 1.0))),
        (save_turns, "URGENT_INTERVAL", 0.2),
        (replay, "PACK_AFTER", random.choice((1, 7))),
        (replay, "REFILL_BYTES", 0),  # a snapshot must be enough
        (checkpointing, "FEW_EPOCHS", epochs),
        (epoch_check, "FEW_EPOCHS", epochs),
        (timestamp_lookup, "STEP_BYTES", 200),
        (replaying, "LOAD_CHUNK_BYTES", random.choice((300, 5_000))),
        (replaying, "LOAD_SLICE", 3),
        (replaying, "DECODE_SLICE", 3),
        (replica_log, "ROLL_BYTES", random.choice((500, 5_000))),
        (steps, "TOMBSTONES_PER_STEP", 2),
        (metadata_feed, "MAX_FETCHED", random.choice((3, 250))),
        (metadata_feed, "MAX_HISTORY", 20),
        (outbox, "COMMITTED_MAX", random.choice((1, 4))),
        (journal, "FILE_BYTES_MAX", random.choice((4, 16, 64)) * BLOCK),
    )
    with ExitStack() as patched:
        for module, name, value in values if random.random() < 0.75 else ():
            patched.enter_context(patch.object(module, name, value))
        yield
