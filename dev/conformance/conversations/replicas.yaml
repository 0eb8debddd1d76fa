# Partitions on several brokers: who leads, who follows, and how that changes. Three brokers.

Whom to ask:
  a follower:
    brokers: 3
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1, $broker2]}}
      - write: {records: [x]}
      - Produce: {topic_data: {$a: {partition_data: {0: {records: [y]}}}}}
        at: 2
      - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}
        at: 2
      - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: 0}}}}
        at: 2
      - DeleteRecords: {topics: {$a: {partitions: {0: 1}}}}
        at: 2
      - DescribeProducers: {topics: [{name: $a, partition_indexes: [0]}]}
        at: 2
      - read: {}
        at: 2
        until: {responses: {$a: {partitions: {0: {high_watermark: 1}}}}}
  who has no replica:
    brokers: 3
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1]}}
      - write: {records: [x]}
      - Produce: {topic_data: {$a: {partition_data: {0: {records: [y]}}}}}
        at: 3
      - read: {}
        at: 3
      - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}
        at: 3
      - DeleteRecords: {topics: {$a: {partitions: {0: 1}}}}
        at: 3
      - DescribeLogDirs: {topics: {$a: [0]}}
        at: 3

  for settings of another broker:
    brokers: 3
    alone: true
    versions: [newest]
    steps:
      - settings: {of: broker $broker3, it: [num.partitions]}
      - IncrementalAlterConfigs: {validate_only: true, resources: {broker $broker3: {configs: {log.retention.ms: 5000000}}}}

New topics:
  on some of the brokers and on more than there are:
    brokers: 3
    steps:
      - CreateTopics: {topics: {$a: {num_partitions: 2, replication_factor: 2}}}
        without: [configs]
      - CreateTopics: {topics: {$b: {num_partitions: 1, replication_factor: 4}}}
  by hand and uneven:
    brokers: 3
    steps:
      - CreateTopics: {topics: {$a: {num_partitions: -1, replication_factor: -1, assignments: {0: [$broker1, $broker2], 1: [$broker3]}}}}
      - new topic by hand: {it: $b, of: {0: [$broker1, $broker2]}}
      - CreatePartitions: {topics: {$b: {count: 2, assignments: [{broker_ids: [$broker3]}]}}}
      - CreatePartitions: {topics: {$b: {count: 2, assignments: [{broker_ids: [$broker3, $broker1]}]}}}
      - topic: $b

Moves:
  to other brokers:
    brokers: 3
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1]}}
      - write: {records: [x]}
      - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker2, $broker3]}}}}
      - ListPartitionReassignments: {topics: {$a: [0]}}
        until: {topics: null}
      - topic: $a  # a broker may hear of it later than the controller
        until: {topics: {$a: {partitions: {0: {isr_nodes: [$broker2, $broker3]}}}}}
      - read: {}
        at: 2
        until: {responses: {$a: {partitions: {0: {high_watermark: 1}}}}}
  to as many as before:
    brokers: 3
    versions: [newest]
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1]}}
      - AlterPartitionReassignments: {allow_replication_factor_change: false, topics: {$a: {partitions: {0: [$broker2, $broker3]}}}}
      - AlterPartitionReassignments: {allow_replication_factor_change: false, topics: {$a: {partitions: {0: [$broker2]}}}}
      - topic: $a
        until: {topics: {$a: {partitions: {0: {leader_id: $broker2}}}}}
  to more brokers and to fewer:
    brokers: 3
    versions: [newest]
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1]}}
      - write: {records: [x]}
      - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker1, $broker2, $broker3]}}}}
      - ListPartitionReassignments: {topics: {$a: [0]}}
        until: {topics: null}
      - topic: $a
        until: {topics: {$a: {partitions: {0: {isr_nodes: [$broker1, $broker2, $broker3]}}}}}
      - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker3]}}}}
      - topic: $a
        until: {topics: {$a: {partitions: {0: {isr_nodes: [$broker3]}}}}}
      - read: {}
        at: 3

Leaders:
  the first replica leads again:
    brokers: 3
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1, $broker2]}}
      - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker2, $broker1]}}}}
      - topic: $a
      - ElectLeaders: {election_type: 0, topic_partitions: {$a: [0]}}
      - topic: $a
      - ElectLeaders: {election_type: 0, topic_partitions: {$a: [0]}}

Deaths:
  of a leader:  # another one of the replicas in sync leads, and the dead one is in sync again when it is back
    brokers: 3
    alone: true
    versions: [newest]
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker3, $broker1, $broker2]}}
      - write: {records: [x]}
        at: 3
      - kill:
        at: 3
      - topic: $a
        until: {topics: {$a: {partitions: {0: {leader_id: $broker1, isr_nodes: [$broker1, $broker2]}}}}}
      - write: {records: [y]}
      - read: {}
        until: {responses: {$a: {partitions: {0: {high_watermark: 2}}}}}
      - restart:
        at: 3
      - DescribeTopicPartitions: {topics: [{name: $a}]}
        until: {topics: {$a: {partitions: {0: {isr_nodes: [$broker1, $broker2, $broker3]}}}}}
        without: [leader_id, leader_epoch]  # when the first replica leads again is a matter of settings
  of the only replica:
    brokers: 3
    alone: true
    versions: [newest]
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker3]}}
      - write: {records: [x]}
        at: 3
      - kill:
        at: 3
      - topic: $a
        until: {topics: {$a: {partitions: {0: {leader_id: -1}}}}}
      - write: {records: [y]}
      - ElectLeaders: {election_type: 0, topic_partitions: {$a: [0]}}
      - ElectLeaders: {election_type: 1, topic_partitions: {$a: [0]}}
      - restart:
        at: 3
      - topic: $a
        until: {topics: {$a: {partitions: {0: {leader_id: $broker3}}}}}
      - read: {}
        at: 3
        until: {responses: {$a: {partitions: {0: {high_watermark: 1}}}}}
  of a broker that is unregistered while it lives:  # it is back with its next start
    brokers: 3
    alone: true
    versions: [newest]
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1, $broker2, $broker3]}}
      - new topic by hand: {it: $b, of: {0: [$broker1, $broker3]}}
      - UnregisterBroker: {broker_id: $broker3}
      - topic: $a
        until: {topics: {$a: {partitions: {0: {isr_nodes: [$broker1, $broker2]}}}}}
      - write: {records: [x]}
      - kill:
        at: 3
      - restart:
        at: 3
      - topic: $a
        until: {topics: {$a: {partitions: {0: {isr_nodes: [$broker1, $broker2, $broker3]}}}}}
      - DescribeTopicPartitions: {topics: [{name: $b}]}
        without: [isr_nodes, offline_replicas, last_known_elr]  # it may be on its way back
  of all that are in sync:  # who has a part of the log leads as soon as that is allowed
    brokers: 3
    alone: true
    versions: [newest]
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker3]}}
      - large: $a
        at: 3
      - large: $a
        at: 3
      - large: $a
        at: 3
      - set: {of: topic $a, it: {leader.replication.throttled.replicas: "*"}}
      - set: {of: broker $broker3, it: {leader.replication.throttled.rate: 1}}
        at: 3
      - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker3, $broker2]}}}}
      - kill:
        at: 3
      - topic: $a
        until: {topics: {$a: {partitions: {0: {leader_id: -1}}}}}
      - set: {of: topic $a, it: {unclean.leader.election.enable: "true"}}
      - topic: $a
        until: {topics: {$a: {partitions: {0: {leader_id: $broker2}}}}}
      - restart:
        at: 3
      - set: {of: broker $broker3, it: {leader.replication.throttled.rate: {config_operation: 1, value: null}}}
        at: 3
      - DescribeTopicPartitions: {topics: [{name: $a}]}
        until: {topics: {$a: {partitions: {0: {isr_nodes: [$broker2, $broker3]}}}}}
        without: [leader_id, leader_epoch]

Throttles:
  of a move:  # the one without a throttle is over first, though it began later
    brokers: 3
    alone: true
    versions: [newest]
    steps:
      - new topic by hand: {it: $a, of: {0: [$broker1]}}
      - new topic by hand: {it: $b, of: {0: [$broker1]}}
      - large: $a
      - large: $a
      - large: $a
      - large: $b
      - large: $b
      - large: $b
      - set: {of: topic $a, it: {leader.replication.throttled.replicas: "*"}}
      - set: {of: broker $broker1, it: {leader.replication.throttled.rate: 1}}
      - AlterPartitionReassignments: {topics: {$a: {partitions: {0: [$broker1, $broker2]}}}}
      - AlterPartitionReassignments: {topics: {$b: {partitions: {0: [$broker1, $broker2]}}}}
      - ListPartitionReassignments: {topics: {$b: [0]}}
        until: {topics: null}
      - ListPartitionReassignments: {topics: {$a: [0]}}
      - set: {of: broker $broker1, it: {leader.replication.throttled.rate: {config_operation: 1, value: null}}}
      - ListPartitionReassignments: {topics: {$a: [0]}}
        until: {topics: null}
