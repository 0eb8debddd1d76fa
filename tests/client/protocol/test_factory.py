"""A struct's factory creates what its class would."""

from pegel.protocol.messages.produce import PartitionProduceResponse
from pegel.protocol.schema import factory


def test_structs_have_the_given_values_and_defaults_of_their_own() -> None:
    create = factory(PartitionProduceResponse)
    changed = create()
    changed.current_leader.leader_id = 2
    assert create(index=3) == PartitionProduceResponse(index=3)
    assert create().record_errors is not changed.record_errors
