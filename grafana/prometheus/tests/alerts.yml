# promtool test rules grafana/prometheus/tests/alerts.yml
# Each alert in three acts: twenty minutes in which all is well, half an hour in which it is not,
# then well again. It has to be silent, to fire, and to clear; nothing else may fire with it (but where said).
# Most tests have no targets, so PegelClusterMissing fires in them, but without a cluster.
rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml
evaluation_interval: 1m
tests:
  - name: PegelBrokerDown
    interval: 15s
    input_series:
      - series: 'up{cluster="c",job="pegel",instance="a"}'
        values: '1x79 0x119 1x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelBrokerDown",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelControllerDown
    interval: 15s
    input_series:
      - series: 'up{cluster="c",job="pegel",instance="a"}'
        values: '1x79 0x119 1x200'
      - series: 'pegel_node_info{cluster="c",job="pegel",instance="a",roles="controller"}'
        values: '1x79 stale _x119 1x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelControllerDown",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelNodeRestarting
    interval: 15s
    input_series:
      - series: 'pegel_start_time_seconds{cluster="c",job="pegel",instance="a"}'
        values: '0x19 300x19 600x39 1200+15x119 3000x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelNodeRestarting",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelClusterMissing
    interval: 15s
    input_series:
      - series: 'up{cluster="c",job="pegel",instance="a"}'
        values: '1x79 stale _x119 1x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelClusterMissing",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelNoActiveController
    interval: 15s
    input_series:
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="a"}'
        values: '1x79 0x119 1x200'
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="b"}'
        values: '0x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelNoActiveController",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelSeveralActiveControllers
    interval: 15s
    input_series:
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="a"}'
        values: '1x400'
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="b"}'
        values: '0x79 1x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelSeveralActiveControllers",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelOfflinePartitions
    interval: 15s
    input_series:
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="a"}'
        values: '1x400'
      - series: 'pegel_controller_offline_partitions{cluster="c",job="pegel",instance="a"}'
        values: '0x79 3x119 0x200'
      - series: 'pegel_controller_offline_partitions{cluster="c",job="pegel",instance="b"}'
        values: '0x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelOfflinePartitions",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelUnderMinIsr
    interval: 15s
    input_series:
      - series: 'pegel_under_min_isr_partitions{cluster="c",job="pegel",instance="a"}'
        values: '0x79 2x119 0x200'
      - series: 'pegel_metadata_outdated{cluster="c",job="pegel",instance="a"}'
        values: '0x400'
      # Cut off: other brokers lead its partitions by now.
      - series: 'pegel_under_min_isr_partitions{cluster="c",job="pegel",instance="b"}'
        values: '1x400'
      - series: 'pegel_metadata_outdated{cluster="c",job="pegel",instance="b"}'
        values: '1x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelUnderMinIsr",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelUncleanElection
    interval: 15s
    input_series:
      - series: 'pegel_controller_leader_elections_total{cluster="c",job="pegel",instance="a",type="unclean"}'
        values: '0x79 2x320'
      - series: 'pegel_controller_leader_elections_total{cluster="c",job="pegel",instance="a",type="clean"}'
        values: '0+1x400'
      # Without power for 25 minutes, and elected before the first scrape.
      - series: 'pegel_controller_leader_elections_total{cluster="d",job="pegel",instance="b",type="unclean"}'
        values: '0x39 _x99 3x260'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelUncleanElection",alertstate="firing"})'
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(ALERTS{alertname="PegelUncleanElection",alertstate="firing",cluster="d"})'
        eval_time: 38m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelRaftWithoutLeader
    interval: 15s
    input_series:
      - series: 'pegel_raft_leader_id{cluster="c",job="pegel",instance="a"}'
        values: '1x79 -1x119 1x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelRaftWithoutLeader",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelLogDirectoryOffline
    interval: 15s
    input_series:
      - series: 'pegel_log_dir_offline{cluster="c",job="pegel",instance="a",dir="/d"}'
        values: '0x79 1x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelLogDirectoryOffline",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelLogCorruption
    interval: 15s
    input_series:
      - series: 'pegel_log_damaged_replica{cluster="c",job="pegel",instance="a"}'
        values: '0x79 1x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelLogCorruption",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelHighWatermarkWentBack
    interval: 15s
    input_series:
      - series: 'pegel_high_watermark_backwards_total{cluster="c",job="pegel",instance="a"}'
        values: '0x79 2x320'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelHighWatermarkWentBack",alertstate="firing"})'
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
  # PegelDiskFillsIn4Hours fires too: it was filled within the hour that it looks at.
  - name: PegelDiskNearlyFull
    interval: 15s
    input_series:
      - series: 'pegel_log_dir_free_bytes{cluster="c",job="pegel",instance="a",dir="/d"}'
        values: '50x79 3x119 50x200'
      - series: 'pegel_log_dir_total_bytes{cluster="c",job="pegel",instance="a",dir="/d"}'
        values: '100x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 2}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelDiskNearlyFull",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelDiskFull
    interval: 15s
    input_series:
      - series: 'pegel_log_dir_full{cluster="c",job="pegel",instance="a",dir="/d"}'
        values: '0x79 1x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelDiskFull",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelGroupLostRecords
    interval: 15s
    input_series:
      - series: 'pegel_group_lost_records{cluster="c",job="pegel",instance="a",group="g",topic="t"}'
        values: '_x80 500x119 stale _x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelGroupLostRecords",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelGroupNearRetention
    interval: 15s
    input_series:
      - series: 'pegel_group_retention_used_ratio{cluster="c",job="pegel",instance="a",group="g",topic="t"}'
        values: '0.4x79 0.6x119 stale _x200'
      - series: 'pegel_group_waiting_seconds{cluster="c",job="pegel",instance="a",group="g",topic="t"}'
        values: '50x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelGroupNearRetention",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelDiskFillsIn4Hours
    interval: 15s
    input_series:
      - series: 'pegel_log_dir_free_bytes{cluster="c",job="pegel",instance="a",dir="/d"}'
        values: '490x79 490-2x119 600x200'
      - series: 'pegel_log_dir_total_bytes{cluster="c",job="pegel",instance="a",dir="/d"}'
        values: '1000x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelDiskFillsIn4Hours",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelUnderReplicated
    interval: 15s
    input_series:
      - series: 'pegel_under_replicated_partitions{cluster="c",job="pegel",instance="a"}'
        values: '0x79 1x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelUnderReplicated",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelSlowBroker
    interval: 15s
    input_series:
      - series: 'pegel_slow_broker_held_up_seconds{slow_broker="3",cluster="c",job="pegel",instance="a"}'
        values: '_x80 20x119 stale _x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelSlowBroker",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelAsyncReplicaBehind
    interval: 15s
    input_series:
      - series: 'pegel_async_replica_lag_seconds{cluster="c",job="pegel",instance="a",async_broker="3"}'
        values: '0.03x79 12x119 0.03x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelAsyncReplicaBehind",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelIsrFlapping
    interval: 15s
    input_series:
      - series: 'pegel_isr_shrinks_total{cluster="c",job="pegel",instance="a"}'
        values: '0x79 1+1x119 120x200'
      - series: 'pegel_isr_expands_total{cluster="c",job="pegel",instance="a"}'
        values: '0x79 1+1x119 120x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelIsrFlapping",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelPreferredLeaderImbalance
    interval: 15s
    input_series:
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="a"}'
        values: '1x400'
      - series: 'pegel_controller_preferred_leader_imbalance{cluster="c",job="pegel",instance="a"}'
        values: '0x79 0.4x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelPreferredLeaderImbalance",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelFencedBrokers
    interval: 15s
    input_series:
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="a"}'
        values: '1x400'
      - series: 'pegel_controller_brokers{cluster="c",job="pegel",instance="a",state="fenced"}'
        values: '0x79 1x119 0x200'
      - series: 'pegel_controller_brokers{cluster="c",job="pegel",instance="a",state="active"}'
        values: '3x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelFencedBrokers",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelReassignmentStuck
    interval: 15s
    input_series:
      - series: 'pegel_controller_partition_reassigning{cluster="c",job="pegel",instance="a",topic="t",partition="0"}'
        values: '1x400'
      - series: 'pegel_partition_reassignment_remaining_bytes{cluster="c",job="pegel",instance="a",topic="t",partition="0"}'
        values: '9000-10x79 8200+1x119 8000-10x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelReassignmentStuck",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelRaftLeaderFlapping
    interval: 15s
    input_series:
      - series: 'pegel_raft_leader_changes_total{cluster="c",job="pegel",instance="a"}'
        values: '0x79 1+1x119 120x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelRaftLeaderFlapping",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelSlowRaftCommit
    interval: 15s
    input_series:
      - series: 'pegel_raft_commit_duration_seconds_bucket{cluster="c",job="pegel",instance="a",le="0.1"}'
        values: '0+10x79 800x119 810+10x200'
      - series: 'pegel_raft_commit_duration_seconds_bucket{cluster="c",job="pegel",instance="a",le="1.0"}'
        values: '0+10x400'
      - series: 'pegel_raft_commit_duration_seconds_bucket{cluster="c",job="pegel",instance="a",le="+Inf"}'
        values: '0+10x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelSlowRaftCommit",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelSlowFsync
    interval: 15s
    input_series:
      - series: 'pegel_log_flush_duration_seconds_bucket{cluster="c",job="pegel",instance="a",le="0.1"}'
        values: '0+10x79 800x119 810+10x200'
      - series: 'pegel_log_flush_duration_seconds_bucket{cluster="c",job="pegel",instance="a",le="2.5"}'
        values: '0+10x400'
      - series: 'pegel_log_flush_duration_seconds_bucket{cluster="c",job="pegel",instance="a",le="+Inf"}'
        values: '0+10x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelSlowFsync",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelSlowRequests
    interval: 15s
    input_series:
      - series: 'pegel_slow_requests_total{cluster="c",job="pegel",instance="a",api="Produce"}'
        values: '0x79 5+5x119 600x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelSlowRequests",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelRequestErrors
    interval: 15s
    input_series:
      - series: 'pegel_failed_requests_total{cluster="c",job="pegel",instance="a",api="Produce"}'
        values: '0x79 5+5x119 600x200'
      # One request in thirty names a hundred topics that do not exist: 3 % fail, not 333 %.
      - series: 'pegel_failed_requests_total{cluster="c",job="pegel",instance="a",api="Metadata"}'
        values: '0+1x400'
      - series: 'pegel_request_errors_total{cluster="c",job="pegel",instance="a",api="Metadata",error="UNKNOWN_TOPIC_OR_PARTITION"}'
        values: '0+100x400'
      - series: 'pegel_requests_total{cluster="c",job="pegel",instance="a",api="Produce"}'
        values: '0+30x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelRequestErrors",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelClientsLockedOut
    interval: 15s
    input_series:
      - series: 'pegel_protocol_errors_total{cluster="c",job="pegel",instance="a",listener="client"}'
        values: '0x79 1+1x119 120x200'
      - series: 'pegel_connections_refused_total{cluster="c",job="pegel",instance="a",listener="client"}'
        values: '0x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelClientsLockedOut",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelEventLoopSaturated
    interval: 15s
    input_series:
      - series: 'pegel_event_loop_busy_seconds_total{cluster="c",job="pegel",instance="a"}'
        values: '0+1x79 95+15x119 1881+1x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelEventLoopSaturated",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelMetadataErrors
    interval: 15s
    input_series:
      - series: 'pegel_metadata_errors_total{cluster="c",job="pegel",instance="a"}'
        values: '0x79 2x320'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelMetadataErrors",alertstate="firing"})'
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelLagGrowing
    interval: 15s
    input_series:
      - series: 'pegel_group_waiting_seconds{cluster="c",job="pegel",instance="a",group="g",topic="t"}'
        values: '0x79 70+5x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelLagGrowing",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  # PegelLagGrowing fires too, once the lag is above a minute.
  - name: PegelStalledConsumer
    interval: 15s
    input_series:
      - series: 'pegel_group_lag_records{cluster="c",job="pegel",instance="a",group="g",topic="t"}'
        values: '0x79 10x119 0x200'
      - series: 'pegel_group_waiting_seconds{cluster="c",job="pegel",instance="a",group="g",topic="t"}'
        values: '0x79 15+15x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 2}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelStalledConsumer",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelJobsGivenUp
    interval: 15s
    input_series:
      # The series appears with the first job that is given up; more follow after 40 minutes.
      - series: 'pegel_share_group_failed_records_total{cluster="c",job="pegel",instance="a",group="g"}'
        values: '_x80 1x79 4x240'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelJobsGivenUp",alertstate="firing",group="g"})'
        eval_time: 22m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 35m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelJobsGivenUp",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
  - name: PegelDeadLettersStuck
    interval: 15s
    input_series:
      - series: 'pegel_share_group_archiving_records{cluster="c",job="pegel",instance="a"}'
        values: '0x55 2x7 0x15 3x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelDeadLettersStuck",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelRebalanceStorm
    interval: 15s
    input_series:
      - series: 'pegel_group_rebalances_total{cluster="c",job="pegel",instance="a"}'
        values: '0x79 2+2x119 240x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelRebalanceStorm",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelHangingTransaction
    interval: 15s
    input_series:
      - series: 'pegel_oldest_transaction_seconds{cluster="c",job="pegel",instance="a"}'
        values: '0x39 5x39 1300+15x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelHangingTransaction",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelFileDescriptors
    interval: 15s
    input_series:
      - series: 'process_open_fds{cluster="c",job="pegel",instance="a"}'
        values: '10x79 90x119 10x200'
      - series: 'process_max_fds{cluster="c",job="pegel",instance="a"}'
        values: '100x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelFileDescriptors",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelMemoryNearLimit
    interval: 15s
    input_series:
      - series: 'process_resident_memory_bytes{cluster="c",job="pegel",instance="a"}'
        values: '100x79 230x119 100x200'
      - series: 'pegel_memory_limit_bytes{cluster="c",job="pegel",instance="a"}'
        values: '256x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelMemoryNearLimit",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelReplicasNearLimit
    interval: 15s
    input_series:
      - series: 'pegel_replica_partitions{cluster="c",job="pegel",instance="a"}'
        values: '800x79 810x119 800x200'
      - series: 'pegel_replica_partitions_max{cluster="c",job="pegel",instance="a"}'
        values: '1000x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelReplicasNearLimit",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelDroppedSeries
    interval: 15s
    input_series:
      - series: 'pegel_metrics_series_dropped{cluster="c",job="pegel",instance="a"}'
        values: '0x79 5x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelDroppedSeries",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelCertificateExpires
    interval: 15s
    input_series:
      - series: 'pegel_certificate_expiry_timestamp_seconds{cluster="c",job="pegel",instance="a"}'
        values: '2000000x79 5000x119 2000000x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelCertificateExpires",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelBackupTooOld
    interval: 15s
    input_series:
      - series: 'pegel_last_backup_timestamp_seconds{cluster="c",job="pegel",instance="a"}'
        values: '0x79 -20000x119 3000x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelBackupTooOld",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelControllerBehind
    interval: 15s
    input_series:
      - series: 'pegel_raft_follower_behind_seconds{cluster="c",job="pegel",instance="a",follower="2"}'
        values: '0.1x79 0+15x119 0.1x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelControllerBehind",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelCutLink
    interval: 15s
    input_series:
      - series: 'pegel_controller_cut_links{cluster="c",job="pegel",instance="a"}'
        values: '0x79 1x119 0x200'
      - series: 'pegel_controller_active{cluster="c",job="pegel",instance="a"}'
        values: '1x400'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelCutLink",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelClockOff
    interval: 15s
    input_series:
      - series: 'pegel_clock_ahead_seconds{cluster="c",job="pegel",instance="a"}'
        values: '0x400'
      - series: 'pegel_clock_ahead_seconds{cluster="c",job="pegel",instance="b"}'
        values: '0x79 -600x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelClockOff",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelMirrorDown
    interval: 15s
    input_series:
      - series: 'pegel_mirror_connected{cluster="c",job="pegel-mirror",instance="a",source="s",destination="d",topic="t"}'
        values: '1x79 0x119 1x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelMirrorDown",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelMirrorBehind
    interval: 15s
    input_series:
      - series: 'pegel_mirror_lag_seconds{cluster="c",job="pegel-mirror",instance="a",source="s",destination="d",topic="t"}'
        values: '0x79 1000x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelMirrorBehind",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelMirrorRetention
    interval: 15s
    input_series:
      - series: 'pegel_mirror_lag_seconds{cluster="c",job="pegel-mirror",instance="a",source="s",destination="d",topic="t"}'
        values: '10x79 800x119 10x200'
      - series: 'pegel_mirror_retention_left_seconds{cluster="c",job="pegel-mirror",instance="a",source="s",destination="d",topic="t"}'
        values: '3590x79 2800x119 3590x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelMirrorRetention",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelMirrorLoss
    interval: 15s
    input_series:
      - series: 'pegel_mirror_last_incident_timestamp_seconds{cluster="c",job="pegel-mirror",instance="a",source="s",destination="d",topic="t"}'
        values: '_x80 1200x320'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelMirrorLoss",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
  - name: PegelMirrorNeedsAttention
    interval: 15s
    input_series:
      - series: 'pegel_mirror_alarms{cluster="c",job="pegel-mirror",instance="a",source="s",destination="d"}'
        values: '0x79 1x119 0x200'
    promql_expr_test:
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(count by (alertname) (ALERTS{alertstate="firing",cluster!=""})) or vector(0)'
        eval_time: 92m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: 'count(ALERTS{alertname="PegelMirrorNeedsAttention",alertstate="firing"})'
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 1}]
