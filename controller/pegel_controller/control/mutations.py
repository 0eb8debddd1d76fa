"""The controller mutation quota: partitions a client may create and delete per second (KIP-599).

Each quota has a token bucket, and each partition takes one token. A client can save up the tokens
of several quota windows. It may overdraw the bucket once, and then waits until the debt is paid.
Only the active controller has the buckets, so the quota applies to the whole cluster. A new active
controller starts with full buckets.
"""

from collections import OrderedDict

from pegel.protocol.errors import ErrorCode
from pegel_controller.control.topics import TopicError
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.quotas import CONTROLLER_MUTATION_RATE, kept, limit_of, shortened
from pegel_controller.rpc.quota_messages import QuotaClient

# At most this many token buckets are kept. Beyond that, the least recently used buckets are
# dropped.
MAX_BUCKETS = 10_000


class TokenBucket:
    """A token bucket that refills at ``rate`` tokens per second, up to ``most`` tokens.

    Times are monotonic seconds.
    """

    __slots__ = ("_at", "_tokens", "most", "rate")

    def __init__(self, now: float, rate: float, most: float) -> None:
        self.rate, self.most = rate, most
        self._at, self._tokens = now, most

    def tokens(self, now: float) -> float:
        """Return the current number of tokens, which is negative if too many were taken."""
        earned = max(0.0, now - self._at) * self.rate
        self._at, self._tokens = now, min(self.most, self._tokens + earned)
        return self._tokens

    def take(self, now: float, count: float) -> None:
        self._tokens = self.tokens(now) - count

    def wait(self, now: float) -> float:
        """Return the seconds until the bucket is no longer overdrawn."""
        return max(0.0, -self.tokens(now) / self.rate)


class Allowance:
    """The quota that applies to one request. If there is no bucket, the request is unlimited."""

    def __init__(self, now: float = 0.0, bucket: TokenBucket | None = None, strict: bool = False):
        self._now, self._bucket, self._strict = now, bucket, strict
        self.wait_ms = 0

    def take(self, partitions: int) -> None:
        """Take the tokens for changing this many partitions.

        Raises:
            TopicError: the bucket is overdrawn. This is raised only for clients that understand the
                error. An older client's request succeeds, and the client is throttled afterwards.
        """
        bucket, now = self._bucket, self._now
        if bucket is None:
            return
        if self._strict and bucket.tokens(now) < 0:
            self.wait_ms = max(1, round(bucket.wait(now) * 1000))
            code = ErrorCode.THROTTLING_QUOTA_EXCEEDED
            raise TopicError(code, code.message)
        bucket.take(now, partitions)
        if not self._strict:
            self.wait_ms = round(bucket.wait(now) * 1000)


class Mutations:
    """The token buckets of all clients. A client can save up ``span`` seconds' worth of tokens."""

    def __init__(self, span: float) -> None:
        self._span = span
        # The least recently used bucket comes first.
        self._buckets: OrderedDict[tuple[str | None, str | None], TokenBucket] = OrderedDict()

    def __len__(self) -> int:
        return len(self._buckets)

    def clear(self) -> None:
        self._buckets.clear()

    def allowance(
        self, now: float, image: MetadataImage, quota_client: QuotaClient | None
    ) -> Allowance:
        """Return the quota for one request. Requests without a `quota_client` are unlimited."""
        limits = kept(image)
        if quota_client is None or not limits:
            return Allowance()
        limit = limit_of(
            limits, CONTROLLER_MUTATION_RATE, quota_client.user, shortened(quota_client.client_id)
        )
        if limit is None:
            return Allowance()
        key, most = (limit.user, limit.client_id), limit.rate * self._span
        bucket = self._buckets.get(key)
        if bucket is None:
            if len(self._buckets) >= MAX_BUCKETS:
                self._buckets.popitem(last=False)
            bucket = self._buckets[key] = TokenBucket(now, limit.rate, most)
        else:
            self._buckets.move_to_end(key)
            # Before the rate changes, add the tokens that have accrued at the old rate.
            bucket.tokens(now)
            bucket.rate, bucket.most = limit.rate, most
        return Allowance(now, bucket, quota_client.strict)
