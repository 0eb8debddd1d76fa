# The versions that Kafka 4 has removed, with an authorizer as in rights.yaml. The answers are those of Kafka 3.9.

Rights:
  to a topic of somebody else:
    - new topic: $a
    - new topic: $b
    - CreateAcls v0: {creations: [{resource_type: 2, resource_name: $a, principal: "User:ann", host: "*", operation: 3, permission_type: 3}]}
    - ListOffsets v0: {topics: {$a: {partitions: {0: -1}}, $b: {partitions: {0: -1}}}}
    - OffsetCommit v0: {group_id: $g, topics: {$a: {partitions: {0: 1}}}}
    - OffsetCommit v1: {group_id: $g, topics: {$a: {partitions: {0: 1}}, $b: {partitions: {0: 1}}}}
    - DescribeConfigs v0: {resources: {topic $a: {configuration_keys: [retention.ms]}}}
    - DeleteTopics v0: {topic_names: [$a, $b]}
  to a group of somebody else:
    - new topic: $a
    - CreateAcls v0: {creations: [{resource_type: 3, resource_name: $g, principal: "User:ann", host: "*", operation: 3, permission_type: 3}]}
    - OffsetCommit v0: {group_id: $g, topics: {$a: {partitions: {0: 1}}}}
    - OffsetCommit v1: {group_id: $g, topics: {$a: {partitions: {0: 1}}}}
    - OffsetFetch v0: {group_id: $g, topics: {$a: [0]}}
  to the cluster:
    alone: true
    steps:
      - CreateAcls v0:  # everything but to create topics and to describe settings
          creations:
            - {resource_type: 4, resource_name: kafka-cluster, principal: "User:ANONYMOUS", host: "*", operation: 2, permission_type: 3}
            - {resource_type: 4, resource_name: kafka-cluster, principal: "User:ANONYMOUS", host: "*", operation: 5, permission_type: 2}
            - {resource_type: 4, resource_name: kafka-cluster, principal: "User:ANONYMOUS", host: "*", operation: 10, permission_type: 2}
      - CreateAcls v0: {creations: [{resource_type: 2, resource_name: $a, principal: "User:ann", host: "*", operation: 3, permission_type: 3}]}
      - CreateTopics v0: {topics: [$a]}
      - CreateTopics v1: {topics: [$a]}
      - DescribeConfigs v0: {resources: {broker $broker1: {configuration_keys: [log.cleanup.policy]}}}
      - DeleteAcls v0: {filters: [{resource_type_filter: 4, resource_name_filter: null, principal_filter: null, host_filter: null, operation: 1, permission_type: 1}]}
        given: true

CreateAcls:
  one that is valid, and one that is not:
    - CreateAcls: {creations: [{resource_type: 2, resource_name: $a, principal: "User:ann", host: "*", operation: 3, permission_type: 3}]}
    - CreateAcls: {creations: [{resource_type: 2, resource_name: "", principal: "User:ann", host: "*", operation: 3, permission_type: 3}]}
      without: [error_message]
    - DescribeAcls: {resource_type_filter: 2, resource_name_filter: $a, pattern_type_filter: 1, principal_filter: null, host_filter: null, operation: 1, permission_type: 1}

DescribeAcls:
  sees no prefixes:
    - CreateAcls v1: &both
        creations:
          - {resource_type: 2, resource_name: $a, resource_pattern_type: 3, principal: "User:ann", host: "*", operation: 3, permission_type: 3}
          - {resource_type: 2, resource_name: $a, resource_pattern_type: 4, principal: "User:bob", host: "*", operation: 3, permission_type: 3}
    - DescribeAcls: {resource_type_filter: 2, resource_name_filter: $a, principal_filter: null, host_filter: null, operation: 1, permission_type: 1}

DeleteAcls:
  deletes no prefixes:
    - CreateAcls v1: *both
    - DeleteAcls: {filters: [{resource_type_filter: 2, resource_name_filter: $a, principal_filter: null, host_filter: null, operation: 1, permission_type: 1}]}
    - DescribeAcls v1: {resource_type_filter: 2, resource_name_filter: $a, pattern_type_filter: 1, principal_filter: null, host_filter: null, operation: 1, permission_type: 1}
