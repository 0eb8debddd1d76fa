"""Remembers responses to metadata changes, so that a repeated request is not carried out twice.

A broker that does not learn the outcome of a request sends it again with the same id, perhaps to
another controller. The response is part of the Raft entry that contains the change, so every
controller that has the change also has the response. The newest responses are kept, also in
snapshots.
"""

from collections import deque
from collections.abc import Iterable

from pegel.protocol.immutable import immutable
from pegel_controller.metadata.wire import Wire

# Requests are repeated within a minute. Beyond these limits the oldest responses are dropped.
ANSWERS_MAX = 10_000
ANSWER_BYTES_MAX = 8 * 1024 * 1024
# The same for the changes of an add-on, which are far more frequent. It must limit their rate so
# that responses are kept for as long as its clients repeat requests.
EXTENSION_ANSWERS_MAX = 30_000
EXTENSION_ANSWER_BYTES_MAX = 25 * 1024 * 1024


@immutable
class Answer(Wire):
    """A stored response: `body` has its packed fields, `index` is the entry with the change."""

    request_id: bytes
    index: int
    body: bytes


class Answers:
    """The newest responses of one cluster."""

    def __init__(
        self,
        answers: Iterable[Answer] = (),
        count_max: int = ANSWERS_MAX,
        bytes_max: int = ANSWER_BYTES_MAX,
    ) -> None:
        self._by_id: dict[bytes, Answer] = {}
        self._answers: deque[Answer] = deque()  # oldest first
        self._count_max, self._bytes_max = count_max, bytes_max
        self._bytes = 0
        for answer in answers:
            self.add(answer)

    def all(self) -> tuple[Answer, ...]:
        """Oldest first."""
        return tuple(self._answers)

    def get(self, request_id: bytes) -> Answer | None:
        return self._by_id.get(request_id)

    def add(self, answer: Answer) -> None:
        if answer.request_id in self._by_id:
            return
        self._by_id[answer.request_id] = answer
        self._answers.append(answer)
        self._bytes += len(answer.body)
        while len(self._answers) > self._count_max or self._bytes > self._bytes_max:
            oldest = self._answers.popleft()
            del self._by_id[oldest.request_id]
            self._bytes -= len(oldest.body)
