"""Limits the memory held by responses to clients that read more slowly than they fetch.

Records in log files stay there until the socket can take them, and are then read one piece at a
time. A response therefore holds in memory only one such piece and the newest batches, which the log
has in memory anyway. Both are limited per connection and for the whole node.

Once the node's limit is reached, responses continue with pieces of the smallest size, so clients
that are reading make progress even if other clients stall. Slow consumers do not hold up in-sync
followers, which always get the newest batches from memory.
"""

from __future__ import annotations

# The maximum number of bytes that one response may take from the log's cached batches. Once half of
# ``MAX_NODE_MEMORY_BYTES`` is in use, responses take nothing from the cache.
MAX_ANSWER_MEMORY_BYTES = 4 << 20
# Each connection reads this many bytes from a file at a time. With this size, a fetch costs no more
# CPU than reading and writing everything at once. With half this size, a fetch would cost an eighth
# more CPU.
PIECE_BYTES = 512 << 10
# The number of bytes that a connection reads at a time once ``MAX_NODE_MEMORY_BYTES`` is reached.
LEAST_PIECE_BYTES = 16 << 10
# The memory limit for the responses on all connections of a node together. Once it is reached,
# every connection reads pieces of ``LEAST_PIECE_BYTES``.
MAX_NODE_MEMORY_BYTES = 32 << 20


class SendMemory:
    """Counts the response bytes that wait in memory until the kernel accepts them."""

    __slots__ = ("_spare", "bytes")

    def __init__(self) -> None:
        self.bytes = 0
        self._spare: memoryview | None = None

    def take_piece(self, size: int) -> memoryview:
        """Return a buffer of ``size`` bytes, reusing an earlier buffer if possible.

        A response is sent in pieces. The kernel usually accepts a whole piece at once, so the next
        piece can use the same buffer. Allocating fresh memory would take as long as copying the
        data.
        """
        if self.is_full:
            return memoryview(bytearray(size))
        spare, self._spare = self._spare, None
        return (spare or memoryview(bytearray(max(size, PIECE_BYTES))))[:size]

    def give_back(self, piece: memoryview) -> None:
        """Keep a buffer for reuse. It must come from ``take_piece`` and no longer be in use."""
        if len(piece.obj) == PIECE_BYTES:  # type: ignore[arg-type]
            self._spare = memoryview(piece.obj)

    @property
    def is_full(self) -> bool:
        return self.bytes >= MAX_NODE_MEMORY_BYTES

    def answer_bytes(self) -> int:
        """Return how many bytes of cached batches the next response may hold in memory."""
        return MAX_ANSWER_MEMORY_BYTES if self.bytes < MAX_NODE_MEMORY_BYTES // 2 else 0

    def filtered_bytes(self) -> int:
        """Like ``answer_bytes``, for batches that are filtered and so cannot stay in their file.

        Until the node's limit is reached, such a response may hold as much as a piece of a file.
        """
        return 0 if self.is_full else max(self.answer_bytes(), PIECE_BYTES)

    def piece_bytes(self) -> int:
        """Return how many bytes to read from a file next."""
        return LEAST_PIECE_BYTES if self.is_full else PIECE_BYTES
