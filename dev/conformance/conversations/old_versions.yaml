# The versions that Kafka 4 has removed. The answers are those of Kafka 3.9.

Versions:
  of all requests:
    - ApiVersions v0: {}

ListOffsets:
  nothing in it: [ListOffsets: nothing]
  both ends:
    - new topic: $a
    - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}
    - write: {records: [x, y, z]}
    - ListOffsets: {topics: {$a: {partitions: {0: -2}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}
  several offsets, and none:
    - new topic: $a
    - ListOffsets: {topics: {$a: {partitions: {0: {timestamp: -1, max_num_offsets: 5}}}}}
    - write: {records: [x, y, z]}
    - DeleteRecords: {topics: {$a: {partitions: {0: 1}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: {timestamp: -1, max_num_offsets: 5}}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: {timestamp: -2, max_num_offsets: 5}}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: {timestamp: -1, max_num_offsets: 0}}}}}
  after the last record:
    - new topic: $a
    - write: {records: [x, y, z]}
    - ListOffsets: {topics: {$a: {partitions: {0: now+3000000}}}}
  by time:
    - new topic: $a
    - write: {records: [{value: x, timestamp: now-3000}, {value: y, timestamp: now-1000}]}
    - ListOffsets: {topics: {$a: {partitions: {0: now-9000}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: now-2000}}}}
  what is not there:
    - new topic: $a
    - ListOffsets: {topics: {$a: {partitions: {0: -1, 7: -1}}, $b: {partitions: {0: now}}}}
  a timestamp of later versions:
    - new topic: $a
    - ListOffsets: {topics: {$a: {partitions: {0: -3}}}}

OffsetCommit:
  without a member:
    - new topic: $a
    - OffsetCommit: {group_id: $g, topics: {$a: {partitions: {0: {committed_offset: 7, committed_metadata: note}}}}}
    - OffsetFetch: {group_id: $g, topics: {$a: [0]}}
  of a member, and of others:
    versions: [1]
    steps:
      - new topic: $a
      - join: $g
      - OffsetCommit: {group_id: $g, member_id: $m, generation_id_or_member_epoch: 1, topics: {$a: {partitions: {0: 3}}}}
      - OffsetCommit: {group_id: $g, member_id: $m, generation_id_or_member_epoch: 2, topics: {$a: {partitions: {0: 4}}}}
      - OffsetCommit: {group_id: $g, member_id: other, generation_id_or_member_epoch: 1, topics: {$a: {partitions: {0: 5}}}}
      - OffsetCommit: {group_id: $g, topics: {$a: {partitions: {0: 6}}}}
      - OffsetFetch: {group_id: $g, topics: {$a: [0]}}
  with the time of the commit:
    versions: [1]
    steps:
      - new topic: $a
      - OffsetCommit: {group_id: $g, topics: {$a: {partitions: {0: {committed_offset: 7, commit_timestamp: now-1000}}}}}
      - OffsetFetch: {group_id: $g, topics: {$a: [0]}}
  what is not there, and too much metadata:
    versions: [1]
    steps:
      - new topic: $a
      - OffsetCommit: {group_id: $g, topics: {$a: {partitions: {0: 1, 7: 1}}, $b: {partitions: {0: 1}}}}
      - OffsetCommit: {group_id: $g, topics: {$a: {partitions: {0: {committed_offset: 2, committed_metadata: "x*5000"}}}}}

OffsetFetch:
  of a group with offsets:
    - new topic: $a
    - commit: $g
    - OffsetFetch: {group_id: $g, topics: {$a: [0]}}

CreateTopics:
  nothing in it: [CreateTopics: nothing]
  one, and the same again:
    - CreateTopics: {topics: {$a: {num_partitions: 2, configs: {retention.ms: 5000}}}}
    - topic: $a
    - DescribeConfigs: {resources: {topic $a: {configuration_keys: [retention.ms]}}}
    - CreateTopics: {topics: [$a]}
  with its replicas:
    - CreateTopics: {topics: {$a: {num_partitions: -1, replication_factor: -1, assignments: {0: [$broker1]}}}}
    - topic: $a
  that cannot be:
    - CreateTopics: {topics: {$a: {num_partitions: 0}, $b: {replication_factor: 9}, $c: {configs: {no.such: 1}}, "$d!": {}}}
  checked only:
    versions: [1]
    steps:
      - CreateTopics: {validate_only: true, topics: [$a]}
      - topic: $a

DeleteTopics:
  nothing in it: [DeleteTopics: nothing]
  one that is there, and one that is not:
    - new topic: $a
    - DeleteTopics: {topic_names: [$a, $b]}
    - topic: $a

OffsetForLeaderEpoch:
  the first, one to come, and what is not there:
    - new topic: $a
    - write: {records: [x, y]}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: 0}}}}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: 5}}}}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {7: 0}}, $b: {partitions: {0: 0}}}}

WriteTxnMarkers:
  that abort a transaction:
    - new topic: $a
    - InitProducerId v4: {transactional_id: $t}
      keep: {p: producer_id}
    - joins: $a
    - writes: x
    - WriteTxnMarkers: {markers: [{producer_id: $p, coordinator_epoch: 5, topics: {$a: [0], $b: [0]}}]}
    - WriteTxnMarkers: {markers: [{producer_id: $p, coordinator_epoch: 4, topics: {$a: [0]}}]}
    - ListOffsets v2: {isolation_level: 1, topics: {$a: {partitions: {0: -1}}}}

DescribeConfigs:
  of a topic:
    - new topic: {it: $a, configs: {retention.ms: 5000}}
    - DescribeConfigs: {resources: {topic $a: {configuration_keys: [retention.ms, cleanup.policy]}}}
  of a broker:
    - DescribeConfigs: {resources: {broker $broker1: {configuration_keys: [offsets.topic.num.partitions, log.cleanup.policy]}}}
  of what is not there:
    - DescribeConfigs: {resources: {topic $a: {}}}

DescribeLogDirs:
  of a topic, and of what is not there:
    - new topic: $a
    - write: {records: [x]}
    - DescribeLogDirs: {topics: {$a: [0, 7], $b: [0]}}

AlterReplicaLogDirs:
  to a directory that is not there:
    - new topic: $a
    - AlterReplicaLogDirs: {dirs: [{path: /nowhere, topics: [{name: $a, partitions: [0]}]}]}

DescribeAcls:
  without an authorizer:
    - DescribeAcls: {resource_type_filter: 1, operation: 1, permission_type: 1}
CreateAcls:
  without an authorizer:
    - CreateAcls: {creations: [{resource_type: 2, resource_name: $a, principal: "User:ann", host: "*", operation: 3, permission_type: 3}]}
DeleteAcls:
  without an authorizer:
    - DeleteAcls: {filters: [{resource_type_filter: 1, operation: 1, permission_type: 1}]}

CreateDelegationToken:
  one for a day: [CreateDelegationToken: {max_lifetime_ms: 86400000}]
RenewDelegationToken:
  one that is not there: [RenewDelegationToken: {hmac: x}]
ExpireDelegationToken:
  one that is not there: [ExpireDelegationToken: {hmac: x}]
DescribeDelegationToken:
  of all owners: [DescribeDelegationToken: {owners: null}]
