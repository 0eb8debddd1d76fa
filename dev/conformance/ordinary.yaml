# What clients ordinarily say in fields that a conversation does not name, by struct.
CreateTopicsRequest: {timeout_ms: 10000}
CreatableTopic: {num_partitions: 1, replication_factor: 1}
DeleteTopicsRequest: {timeout_ms: 10000}
CreatePartitionsRequest: {timeout_ms: 10000}
DeleteRecordsRequest: {timeout_ms: 10000}
ElectLeadersRequest: {timeout_ms: 10000}
AlterPartitionReassignmentsRequest: {timeout_ms: 10000}
ListPartitionReassignmentsRequest: {timeout_ms: 10000}
ProduceRequest: {acks: -1, timeout_ms: 10000}
FetchRequest: {max_bytes: 10485760, min_bytes: 0}
FetchPartition: {partition_max_bytes: 1048576}
ListOffsetsRequest: {replica_id: -1, timeout_ms: 10000}
OffsetForLeaderEpochRequest: {replica_id: -1}
InitProducerIdRequest: {transaction_timeout_ms: 60000, transactional_id: null}
JoinGroupRequest: {session_timeout_ms: 30000, rebalance_timeout_ms: 30000, protocol_type: consumer, protocols: {range: ""}}
SyncGroupRequest: {protocol_type: consumer, protocol_name: range}
ShareFetchRequest: {max_wait_ms: 200, min_bytes: 1, max_bytes: 10485760, max_records: 10, batch_size: 10}
OffsetCommitRequest: {generation_id_or_member_epoch: -1}
ApiVersionsRequest: {client_software_name: conformance, client_software_version: "1"}
DescribeTopicPartitionsRequest: {response_partition_limit: 2000}
