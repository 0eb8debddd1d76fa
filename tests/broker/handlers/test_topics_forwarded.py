"""The controller is asked for exactly what the client wants, and no failure becomes a success."""

from types import SimpleNamespace
from uuid import UUID

import pytest

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS
from pegel.runtime.clock import RealClock
from pegel_broker.handlers import topics
from pegel_broker.handlers.forwarding import ControllerMissingError
from pegel_broker.handlers.request import Request
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.quota_messages import QuotaClient
from tests.broker.handlers.structs import build, column, each

ID, NO_ID, TIMEOUT = UUID(int=7), UUID(int=0), 1234
REFUSED, MISSING = ErrorCode.POLICY_VIOLATION, ErrorCode.NOT_CONTROLLER
OUTCOME = "name", "error_code", "error_message"


class Controller:
    """Gives ``answer``, or is missing if there is none."""

    def __init__(self, answer=None) -> None:
        self._answer = answer

    async def call(self, method, asked, seconds):
        self.asked = asked
        if self._answer is None:
            raise ControllerMissingError(may_have_arrived=False)
        return self._answer

    def request(self, api: ApiKey, version: int, **fields) -> Request:
        world, quotas = SimpleNamespace(clock=RealClock()), SimpleNamespace(active=True)
        broker = SimpleNamespace(controllers=self, quotas=quotas, world=world)
        message = build(REQUESTS[api], {"timeout_ms": TIMEOUT, **fields})
        return Request(broker, message, version, "app", "127.0.0.1:1", principal="User:alice")


def alice(strict: bool) -> QuotaClient:
    return QuotaClient("alice", "app", strict)


@pytest.mark.parametrize("version", range(2, 7))
async def test_a_deletion_names_only_the_topics_in_the_field_of_its_version(version):
    disabled = ErrorCode.TOPIC_DELETION_DISABLED
    results = m.DeleteTopicResult("t", ID), m.DeleteTopicResult("u", NO_ID, disabled, "why")
    controller = Controller(m.DeleteTopicsResponse(results, throttle_ms=9))
    named = {"topic_names": ["old"], "topics": [{"name": None, "topic_id": ID}, {"name": "u"}]}
    answer = await topics.delete_topics(controller.request(ApiKey.DELETE_TOPICS, version, **named))
    asked = controller.asked
    wanted = [(None, ID), ("u", NO_ID)] if version == 6 else [("old", NO_ID)]
    assert column(asked.topics, "name", "topic_id") == wanted
    assert (asked.timeout_ms, asked.quota_client) == (TIMEOUT, alice(version >= 5))
    error = ErrorCode.INVALID_REQUEST if version == 2 else disabled
    assert column(answer.responses, *OUTCOME) == [("t", 0, None), ("u", error, "why")]
    assert (answer.responses[0].topic_id, answer.throttle_time_ms) == (ID, 9)


@pytest.mark.parametrize(("version", "strict"), [(5, False), (6, True)])
async def test_a_creation_keeps_its_settings_and_stays_a_dry_run(version, strict):
    result = m.CreateTopicResult("t", ID, REFUSED, "why", 2, 3)
    controller = Controller(m.CreateTopicsResponse((result,), throttle_ms=9))
    topic = {
        "name": "t",
        "num_partitions": 2,
        "replication_factor": 3,
        "assignments": [{"partition_index": 0, "broker_ids": [5, 4]}],
        "configs": [{"name": "retention.ms", "value": "-1"}],
    }
    request = controller.request(ApiKey.CREATE_TOPICS, version, topics=[topic], validate_only=True)
    answer = await topics.create_topics(request)
    wanted = (m.CreatableTopic("t", 2, 3, ((0, (5, 4)),), (("retention.ms", "-1"),)),)
    assert controller.asked == m.CreateTopicsRequest(wanted, True, TIMEOUT, b"", alice(strict))
    assert column(answer.topics, *OUTCOME, "configs") == [("t", REFUSED, "why", [])]
    assert answer.throttle_time_ms == 9


@pytest.mark.parametrize(("version", "strict"), [(2, False), (3, True)])
async def test_new_partitions_keep_their_brokers_and_stay_a_dry_run(version, strict):
    results = m.TopicResult("t"), m.TopicResult("u", REFUSED, "why")
    controller = Controller(m.CreatePartitionsResponse(results, throttle_ms=9))
    grown = [
        {"name": "t", "count": 2, "assignments": [{"broker_ids": [5, 4]}]},
        {"name": "u", "count": 3, "assignments": None},
    ]
    request = controller.request(
        ApiKey.CREATE_PARTITIONS, version, topics=grown, validate_only=True
    )
    answer = await topics.create_partitions(request)
    wanted = m.CreatePartitionsTopic("t", 2, ((5, 4),)), m.CreatePartitionsTopic("u", 3)
    assert controller.asked == m.CreatePartitionsRequest(wanted, True, TIMEOUT, b"", alice(strict))
    assert column(answer.results, *OUTCOME) == [("t", 0, None), ("u", REFUSED, "why")]
    assert answer.throttle_time_ms == 9


@pytest.mark.parametrize(
    ("named", "wanted"),
    [(each("topic", "t", partitions=[2]), (("t", 2),)), ([], ()), (None, None)],
    ids=["one partition", "none", "all"],
)
async def test_an_unclean_election_is_not_widened(named, wanted):
    result = m.ElectLeaderResult("t", 2, REFUSED, "why")
    controller = Controller(m.ElectLeadersResponse((result,), REFUSED))
    request = controller.request(ApiKey.ELECT_LEADERS, 2, election_type=1, topic_partitions=named)
    answer = await topics.elect_leaders(request)
    assert controller.asked == m.ElectLeadersRequest(1, wanted, TIMEOUT)
    (topic,) = answer.replica_election_results
    assert (answer.error_code, topic.topic) == (REFUSED, "t")
    assert column(topic.partition_result, "partition_id", "error_code") == [(2, REFUSED)]


async def test_without_a_controller_nothing_is_reported_as_done():
    request, named = Controller().request, each("name", "t")
    created = await topics.create_topics(request(ApiKey.CREATE_TOPICS, 7, topics=named))
    grown = await topics.create_partitions(request(ApiKey.CREATE_PARTITIONS, 3, topics=named))
    named = each("name", "t", topic_id=ID)
    deleted = await topics.delete_topics(request(ApiKey.DELETE_TOPICS, 6, topics=named))
    for results in created.topics, grown.results, deleted.responses:
        assert column(results, *OUTCOME) == [("t", MISSING, MISSING.message)]
    assert deleted.responses[0].topic_id == ID
    assert (await topics.elect_leaders(request(ApiKey.ELECT_LEADERS, 2))).error_code == MISSING
