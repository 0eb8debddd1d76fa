# Topics: made, described, grown, emptied, removed.

CreateTopics:
  nothing in it:
    - CreateTopics: nothing
  one and its metadata:
    - CreateTopics: {topics: {$a: {num_partitions: 2}}}
    - topic: $a
  with settings:
    - CreateTopics: {topics: {$a: {configs: {retention.ms: 1000, cleanup.policy: "compact,delete"}}}}
    - settings: {of: topic $a, it: [retention.ms, cleanup.policy]}
  the same name again:
    - new topic: $a
    - CreateTopics: {topics: [$a]}
  the same name twice in one request:
    - CreateTopics: {topics: [$a, $b, $a]}
    - topic: $a
    - topic: $b
  as the broker sees fit:
    - CreateTopics: {topics: {$a: {num_partitions: -1, replication_factor: -1}}}
      without: [configs]
    - topic: $a
  checked only:
    - CreateTopics: {validate_only: true, topics: {$a: {num_partitions: 3}, $b: {num_partitions: 0}}}
      without: [configs]
    - topic: $a
  checked only and there already:
    - new topic: $a
    - CreateTopics: {validate_only: true, topics: [$a]}
  no partitions:
    - CreateTopics: {topics: {$a: {num_partitions: 0}, $b: {num_partitions: -2}}}
  no replicas:
    - CreateTopics: {topics: {$a: {replication_factor: 0}, $b: {replication_factor: -2}}}
  more replicas than brokers:
    - CreateTopics: {topics: {$a: {replication_factor: 9}}}
  far too many partitions:
    - CreateTopics: {topics: {$a: {num_partitions: 100000000}}}
  names that are none:
    - CreateTopics: {topics: {"": {}, ".": {}, "..": {}, "a b": {}, "ä": {}, "x*249/": {}}}
  a name that is too long:
    - CreateTopics: {topics: ["x*250"]}
  names that metrics take for one:
    - CreateTopics: {topics: [$a.b]}
      without: [configs]
    - CreateTopics: {topics: [$a_b]}
      without: [configs]
  an internal topic:
    - CreateTopics: {topics: [__consumer_offsets]}
  the log of the controllers:
    - CreateTopics: {topics: [__cluster_metadata]}
  replicas by hand:
    - CreateTopics:
        topics: {$a: {num_partitions: -1, replication_factor: -1, assignments: {0: [$broker1], 1: [$broker1]}}}
      without: [configs]
    - topic: $a
  replicas by hand and a number besides:
    - CreateTopics: {topics: {$a: {num_partitions: 2, replication_factor: 1, assignments: {0: [$broker1]}}}}
    - CreateTopics: {topics: {$b: {num_partitions: 2, replication_factor: -1, assignments: {0: [$broker1]}}}}
    - CreateTopics: {topics: {$c: {num_partitions: -1, replication_factor: 1, assignments: {0: [$broker1]}}}}
  replicas by hand that cannot be:
    - CreateTopics:
        topics:
          $unknown: {num_partitions: -1, replication_factor: -1, assignments: {0: [77]}}
          $negative: {num_partitions: -1, replication_factor: -1, assignments: {0: [-1]}}
          $twice: {num_partitions: -1, replication_factor: -1, assignments: {0: [$broker1, $broker1]}}
          $gap: {num_partitions: -1, replication_factor: -1, assignments: {0: [$broker1], 2: [$broker1]}}
          $late: {num_partitions: -1, replication_factor: -1, assignments: {1: [$broker1]}}
          $none: {num_partitions: -1, replication_factor: -1, assignments: {0: []}}
          $uneven: {num_partitions: -1, replication_factor: -1, assignments: {0: [$broker1], 1: []}}
  the same partition by hand twice:
    - CreateTopics:
        topics:
          $a:
            num_partitions: -1
            replication_factor: -1
            assignments: [{partition_index: 0, broker_ids: [$broker1]}, {partition_index: 0, broker_ids: [$broker1]}]
  an unknown setting:
    - CreateTopics: {topics: {$a: {configs: {no.such.setting: 1}}, $b: {}}}
      without: [configs]
  a setting with a value that cannot be:
    - CreateTopics:
        topics:
          $word: {configs: {retention.ms: soon}}
          $low: {configs: {retention.ms: -2}}
          $policy: {configs: {cleanup.policy: shred}}
          $null: {configs: {retention.ms: null}}
          $empty: {configs: {cleanup.policy: ""}}
          $segment: {configs: {segment.bytes: 1}}
          $type: {configs: {message.timestamp.type: Never}}
          $codec: {configs: {compression.type: rar}}
          $isr: {configs: {min.insync.replicas: 0}}
          $ratio: {configs: {min.cleanable.dirty.ratio: 2}}
          $boolean: {configs: {preallocate: perhaps}}
  a setting twice:
    - CreateTopics:
        topics: {$a: {configs: [{name: retention.ms, value: 1000}, {name: retention.ms, value: 2000}]}}
    - settings: {of: topic $a, it: [retention.ms]}
  settings that contradict each other:
    - CreateTopics: {topics: {$a: {configs: {min.compaction.lag.ms: 2000, max.compaction.lag.ms: 1000}}}}
  more in sync than there are replicas:
    - CreateTopics: {topics: {$a: {configs: {min.insync.replicas: 3}}}}
      without: [configs]
    - write: {records: [x]}
  values with space around:
    - CreateTopics: {topics: {$a: {configs: {retention.ms: " 1000 ", cleanup.policy: " compact , delete "}}}}
      without: [configs]
    - settings: {of: topic $a, it: [retention.ms, cleanup.policy]}
  no time:
    - CreateTopics: {topics: [$a], timeout_ms: 0}
      without: [configs]
    - CreateTopics: {topics: [$b], timeout_ms: -1}
      without: [configs]

DeleteTopics:
  nothing in it:
    - DeleteTopics: nothing
  one:
    - new topic: $a
    - DeleteTopics: {topics: [$a], topic_names: [$a]}
    - topic: $a
  one that is not there:
    - DeleteTopics: {topics: [$a], topic_names: [$a]}
  the same twice:
    - new topic: $a
    - DeleteTopics: {topics: [$a, $a], topic_names: [$a, $a]}
    - topic: $a
  by its id:
    versions: [6]
    steps:
      - new topic: $a
      - DeleteTopics: {topics: [{name: null, topic_id: $a.id}]}
      - topic: $a
      - DeleteTopics: {topics: [{name: null, topic_id: $a.id}]}
  by its id and its name:
    versions: [6]
    steps:
      - new topic: $a
      - DeleteTopics: {topics: [{name: $a, topic_id: $a.id}]}
      - DeleteTopics: {topics: [{name: $a}, {name: null, topic_id: $a.id}]}
      - topic: $a
  by neither:
    versions: [6]
    steps:
      - DeleteTopics: {topics: [{name: null}]}
  some of which are there:
    - new topic: $a
    - DeleteTopics: {topics: [$b, $a, "", "a b"], topic_names: [$b, $a, "", "a b"]}
  and one of the same name after it:
    - new topic: {it: $a, partitions: 2}
    - write: {records: [x]}
    - DeleteTopics: {topics: [$a], topic_names: [$a]}
    - new topic: $a
    - topic: $a
    - read: {}

CreatePartitions:
  nothing in it:
    - CreatePartitions: nothing
  more of them:
    - new topic: $a
    - CreatePartitions: {topics: {$a: {count: 3, assignments: null}}}
    - topic: $a
  as many as there are:
    - new topic: {it: $a, partitions: 2}
    - CreatePartitions: {topics: {$a: {count: 2, assignments: null}}}
  fewer:
    - new topic: {it: $a, partitions: 2}
    - CreatePartitions: {topics: {$a: {count: 1, assignments: null}}}
    - CreatePartitions: {topics: {$a: {count: 0, assignments: null}}}
    - CreatePartitions: {topics: {$a: {count: -1, assignments: null}}}
  far too many:
    - new topic: $a
    - CreatePartitions: {topics: {$a: {count: 100000000, assignments: null}}}
  of a topic that is not there:
    - CreatePartitions: {topics: {$a: {count: 2, assignments: null}}}
  of one topic twice:
    - new topic: $a
    - CreatePartitions: {topics: [{name: $a, count: 2, assignments: null}, {name: $a, count: 3, assignments: null}]}
    - topic: $a
  checked only:
    - new topic: $a
    - CreatePartitions: {topics: {$a: {count: 3, assignments: null}}, validate_only: true}
    - topic: $a
  by hand:
    - new topic: $a
    - CreatePartitions: {topics: {$a: {count: 2, assignments: [{broker_ids: [$broker1]}]}}}
    - topic: $a
  by hand and not as many:
    - new topic: $a
    - CreatePartitions: {topics: {$a: {count: 3, assignments: [{broker_ids: [$broker1]}]}}}
    - CreatePartitions: {topics: {$a: {count: 2, assignments: []}}}
  by hand where nobody is:
    - new topic: $a
    - CreatePartitions: {topics: {$a: {count: 2, assignments: [{broker_ids: [77]}]}}}
    - CreatePartitions: {topics: {$a: {count: 2, assignments: [{broker_ids: []}]}}}
    - CreatePartitions: {topics: {$a: {count: 2, assignments: [{broker_ids: [$broker1, $broker1]}]}}}
  of an internal topic:
    - CreatePartitions: {topics: {__consumer_offsets: {count: 1, assignments: null}}}

Metadata:
  nothing in it:
    - Metadata: nothing
      without: [cluster_id]
  of all topics:
    - new topic: $a
    - new topic: $b
    - Metadata: {topics: null}
  of one topic:
    - new topic: {it: $a, partitions: 3}
    - Metadata: {topics: [$a]}
  of one topic twice:
    - new topic: $a
    - Metadata: {topics: [$a, $a]}
  with what may be done:
    - new topic: $a
    - Metadata: {topics: [$a], include_cluster_authorized_operations: true, include_topic_authorized_operations: true}
  of one that is not there:
    versions: [4, 9, 10, 12, 13]
    steps:
      - Metadata: {topics: [$a], allow_auto_topic_creation: false}
      - topic: $a
  of one that is made by asking:
    - Metadata: {topics: [$a], allow_auto_topic_creation: true}
    - Metadata: {topics: [$a], allow_auto_topic_creation: true}
      until: {topics: {$a: {partitions: {0: {leader_id: $broker1}}}}}
  of names that are none:
    - Metadata: {topics: ["", "a b", "..", "x*250"], allow_auto_topic_creation: true}
  by id:
    versions: [10, 12, 13]
    steps:
      - new topic: $a
      - Metadata: {topics: [{name: null, topic_id: $a.id}]}
      - Metadata: {topics: [{name: null, topic_id: $b.id}]}
      - Metadata: {topics: [{name: $a, topic_id: $a.id}]}
      - Metadata: {topics: [{name: null}]}
  of groups' own topic:
    - Metadata: {topics: [__consumer_offsets]}

DescribeTopicPartitions:
  nothing in it:
    - DescribeTopicPartitions: {topics: [], response_partition_limit: 0}
  one topic:
    - new topic: {it: $a, partitions: 3}
    - DescribeTopicPartitions: {topics: [$a]}
  page by page:
    - new topic: {it: $a, partitions: 3}
    - new topic: {it: $b, partitions: 2}
    - DescribeTopicPartitions: {topics: [$a, $b], response_partition_limit: 2}
    - DescribeTopicPartitions: {topics: [$a, $b], response_partition_limit: 2, cursor: {topic_name: $a, partition_index: 2}}
    - DescribeTopicPartitions: {topics: [$a, $b], response_partition_limit: 2, cursor: {topic_name: $b, partition_index: 1}}
  a whole topic fills the page:
    - new topic: {it: $a, partitions: 2}
    - new topic: {it: $b, partitions: 2}
    - DescribeTopicPartitions: {topics: [$a, $b], response_partition_limit: 2}
  from where nothing is:
    - new topic: {it: $a, partitions: 2}
    - DescribeTopicPartitions: {topics: [$a], cursor: {topic_name: $a, partition_index: 7}}
    - DescribeTopicPartitions: {topics: [$a], cursor: {topic_name: $b, partition_index: 0}}
    - DescribeTopicPartitions: {topics: [$a], cursor: {topic_name: $a, partition_index: -1}}
  limits that are none:
    - new topic: {it: $a, partitions: 2}
    - DescribeTopicPartitions: {topics: [$a], response_partition_limit: 0}
    - DescribeTopicPartitions: {topics: [$a], response_partition_limit: -1}
  topics that are not there:
    - new topic: $a
    - DescribeTopicPartitions: {topics: [$b, $a, $a, "", "a b"]}
  what may be done with a missing topic:
    - new topic: $a
    - DescribeTopicPartitions: {topics: [$a, $b]}
    - DescribeTopicPartitions: {topics: [$a], cursor: {topic_name: $b, partition_index: 0}}
    - Metadata v13: {topics: [{name: $a}, {name: $b}], allow_auto_topic_creation: false, include_topic_authorized_operations: true}
      without: [brokers, cluster_id, controller_id]
  the same topic twice:
    - new topic: $a
    - DescribeTopicPartitions: {topics: [$a, $a]}

DeleteRecords:
  nothing in it:
    - DeleteRecords: nothing
  the first few:
    - new topic: $a
    - write: {records: [a, b, c]}
    - DeleteRecords: {topics: {$a: {partitions: {0: 2}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -2}}}}
    - read: {from: 0}
    - read: {from: 2}
  all of them:
    - new topic: $a
    - write: {records: [a, b, c]}
    - DeleteRecords: {topics: {$a: {partitions: {0: -1}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -2}}}}
    - write: {records: [d]}
    - read: {from: 3}
  what is gone already:
    - new topic: $a
    - write: {records: [a, b, c]}
    - DeleteRecords: {topics: {$a: {partitions: {0: 2}}}}
    - DeleteRecords: {topics: {$a: {partitions: {0: 1}}}}
    - DeleteRecords: {topics: {$a: {partitions: {0: 2}}}}
    - DeleteRecords: {topics: {$a: {partitions: {0: 0}}}}
  more than there are:
    - new topic: $a
    - write: {records: [a, b, c]}
    - DeleteRecords: {topics: {$a: {partitions: {0: 4}}}}
    - DeleteRecords: {topics: {$a: {partitions: {0: -2}}}}
  of an empty partition:
    - new topic: $a
    - DeleteRecords: {topics: {$a: {partitions: {0: 0}}}}
    - DeleteRecords: {topics: {$a: {partitions: {0: -1}}}}
  where there is none:
    - new topic: $a
    - DeleteRecords: {topics: {$a: {partitions: {7: 0, 0: 0, -1: 0}}, $b: {partitions: {0: 0}}}}
  of a compacted topic:
    - new topic: {it: $a, configs: {cleanup.policy: compact}}
    - write: {records: [{key: k, value: a}]}
    - DeleteRecords: {topics: {$a: {partitions: {0: 1}}}}
  of groups' own topic:
    - DeleteRecords: {topics: {__consumer_offsets: {partitions: {0: 0}}}}
  the same partition twice:
    - new topic: $a
    - write: {records: [a, b, c]}
    - DeleteRecords: {topics: {$a: {partitions: [{partition_index: 0, offset: 2}, {partition_index: 0, offset: 1}]}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -2}}}}

ElectLeaders:
  nothing in it:
    - ElectLeaders: nothing
  of one that has its leader:
    - new topic: $a
    - ElectLeaders: {election_type: 0, topic_partitions: {$a: [0]}}
    - ElectLeaders: {election_type: 1, topic_partitions: {$a: [0]}}
  of all:
    alone: true
    steps:
      - new topic: $a
      - ElectLeaders: {election_type: 0, topic_partitions: null}
      - ElectLeaders: {election_type: 1, topic_partitions: null}
  where there is none:
    - new topic: $a
    - ElectLeaders: {election_type: 0, topic_partitions: {$a: [7, 0], $b: [0]}}
  of a kind that is none:
    - new topic: $a
    - ElectLeaders: {election_type: 9, topic_partitions: {$a: [0]}}
  the same twice:
    - new topic: $a
    - ElectLeaders: {election_type: 0, topic_partitions: [{topic: $a, partitions: [0]}, {topic: $a, partitions: [0]}]}
    - ElectLeaders: {election_type: 0, topic_partitions: {$a: [0, 0]}}

AlterPartitionReassignments:
  nothing in it:
    - AlterPartitionReassignments: nothing
  to where it is:
    - new topic: $a
    - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker1]}}}}
    - ListPartitionReassignments: {topics: {$a: [0]}}
    - topic: $a
  to nobody:
    - new topic: $a
    - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [77]}}}}
    - AlterPartitionReassignments: {topics: {$a: {partitions: {0: []}}}}
    - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [-1]}}}}
    - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker1, $broker1]}}}}
  of what is not there:
    - new topic: $a
    - AlterPartitionReassignments: {topics: {$a: {partitions: {7: [$broker1]}}, $b: {partitions: {0: [$broker1]}}}}
  taken back where there is none:
    - new topic: $a
    - AlterPartitionReassignments: {topics: {$a: {partitions: {0: null, 7: null}}, $b: {partitions: {0: null}}}}
  the same twice:
    - new topic: $a
    - AlterPartitionReassignments: {topics: [{name: $a, partitions: {0: [$broker1]}}, {name: $a, partitions: {0: [$broker1]}}]}

ListPartitionReassignments:
  nothing in it:
    - ListPartitionReassignments: nothing
  of all:
    - ListPartitionReassignments: {topics: null}
  of what is not there:
    - ListPartitionReassignments: {topics: {$a: [0]}}
  the same twice:
    - new topic: $a
    - ListPartitionReassignments: {topics: [{name: $a, partition_indexes: [0, 0]}, {name: $a, partition_indexes: [0]}]}
