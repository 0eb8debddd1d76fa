"""A broker that refuses or fails leaves only the sizes unknown that nobody else reports."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

from pegel.admin.types import LogDirReplica
from pegel.errors import AuthorizationError
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.topic_sizes import topic_sizes


async def test_a_size_is_whole_or_unknown():
    admin, gaps = AsyncMock(), Gaps()
    replicas = [LogDirReplica(topic, n, 5, 0) for topic, n in (("a", 0), ("a", 1), ("b", 0))]
    answer = [Mock(replicas=replicas)]
    admin.describe_log_dirs.side_effect = [answer, answer, AuthorizationError("not allowed")]
    cluster = Mock(brokers=[Mock(fenced=False)] * 3)
    partitions = [Mock(partition=0), Mock(partition=1)]
    topics = [SimpleNamespace(name=name, partitions=partitions) for name in "ab"]
    assert await topic_sizes(admin, cluster, topics, 1, gaps) == {"a": 10}
    assert [(one.what, one.cause) for one in gaps.found] == [("sizes", "denied")]
