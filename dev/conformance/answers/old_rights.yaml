# What Apache Kafka answered. Written by `make conformance RECORD=1`.
Rights:
  to a topic of somebody else:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - {CreateTopics v7: fine}
    - CreateAcls v0:
        results:
        - {}
    - ListOffsets v0:
        topics:
          $a:
            partitions:
              0: {error_code: TOPIC_AUTHORIZATION_FAILED}
          $b:
            partitions:
              0:
                old_style_offsets: [0]
    - OffsetCommit v0:
        topics:
          $a:
            partitions:
              0: {error_code: TOPIC_AUTHORIZATION_FAILED}
    - OffsetCommit v1:
        topics:
          $a:
            partitions:
              0: {error_code: TOPIC_AUTHORIZATION_FAILED}
          $b:
            partitions:
              0: {}
    - DescribeConfigs v0:
        results:
          topic $a: {error_code: TOPIC_AUTHORIZATION_FAILED, error_message: Topic authorization failed.}
    - DeleteTopics v0:
        responses:
          $a: {}
          $b: {}
  to a group of somebody else:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - CreateAcls v0:
        results:
        - {}
    - OffsetCommit v0:
        topics:
          $a:
            partitions:
              0: {error_code: GROUP_AUTHORIZATION_FAILED}
    - OffsetCommit v1:
        topics:
          $a:
            partitions:
              0: {error_code: GROUP_AUTHORIZATION_FAILED}
    - OffsetFetch v0:
        topics:
          $a:
            partitions:
              0: {committed_offset: -1, error_code: GROUP_AUTHORIZATION_FAILED}
  to the cluster:
  - in: [oldest]
    answers:
    - CreateAcls v0:
        results:
        - {}
        - {}
        - {}
    - CreateAcls v0:
        results:
        - {}
    - CreateTopics v0:
        topics:
          $a: {error_code: TOPIC_AUTHORIZATION_FAILED}
    - CreateTopics v1:
        topics:
          $a: {error_code: TOPIC_AUTHORIZATION_FAILED, error_message: Authorization failed.}
    - DescribeConfigs v0:
        results:
          broker $broker1: {error_code: CLUSTER_AUTHORIZATION_FAILED, error_message: Cluster authorization
              failed.}
    - {DeleteAcls v0: fine}
CreateAcls:
  one that is valid, and one that is not:
  - in: [0]
    answers:
    - CreateAcls:
        results:
        - {}
    - CreateAcls:
        results:
        - {error_code: INVALID_REQUEST}
    - DescribeAcls:
        resources:
          topic $a:
            acls:
            - {principal: 'User:ann', host: <host>, operation: 3, permission_type: 3}
DescribeAcls:
  sees no prefixes:
  - in: [0]
    answers:
    - CreateAcls v1:
        results:
        - {}
        - {}
    - DescribeAcls:
        resources:
          topic $a:
            acls:
            - {principal: 'User:ann', host: <host>, operation: 3, permission_type: 3}
DeleteAcls:
  deletes no prefixes:
  - in: [0]
    answers:
    - CreateAcls v1:
        results:
        - {}
        - {}
    - DeleteAcls:
        filter_results:
        - error_message: null
          matching_acls:
            topic $a: {error_message: null, principal: 'User:ann', host: <host>, operation: 3, permission_type: 3}
    - DescribeAcls v1:
        resources:
          topic $a:
            pattern_type: 4
            acls:
            - {principal: 'User:bob', host: <host>, operation: 3, permission_type: 3}
