"""When the cause of an alert cannot be seen: filters for ``Alert.held``.

Prometheus ends an alert whose series have gone, so a failure would report the earlier problems as
resolved. The filters read the same scrapes as the alerts. A recording rule would come too late.
"""

_CLUSTER = "on (cluster, job)"
_NODE = "on (cluster, job, instance)"
_GROUP = "on (cluster, job, group, topic)"
# Nothing is held for a cluster that has had no targets for a day.
_EXISTS = f"and {_CLUSTER} cluster:pegel_targets:count1d"
_ON_ACTIVE = f"and {_NODE} pegel_controller_active == 1"
# Nothing has failed, yet partitions stay unreported, because their leader is not among the targets.
# An alert that waited for that leader would never end.
_PARTLY_WATCHED = (
    "(max_over_time(cluster:pegel_partitions_reported:bool[10m]) == 0"
    f" and {_CLUSTER} min by (cluster, job) (min_over_time(up[10m])) == 1"
    f" and {_CLUSTER} (max_over_time(pegel_controller_offline_partitions[10m]) == 0 {_ON_ACTIVE}))"
)

# A dead pod stops being a target, but its broker stays registered.
TARGET = (
    f'{_EXISTS} unless {_NODE} up unless {_CLUSTER} (pegel_controller_brokers{{state="fenced"}} == 0 {_ON_ACTIVE})',
)
# A node that starts has not looked at its logs yet.
NODE = (f"and {_NODE} (up == 0 or 0 < pegel_broker_state < 3)", *TARGET)
ANY_NODE = (f"{_EXISTS} unless {_CLUSTER} min by (cluster, job) (up) == 1",)
ACTIVE_CONTROLLER = (f"{_EXISTS} unless {_CLUSTER} pegel_controller_active == 1",)
# Leaders report their partitions, so a sum is complete only if each partition's leader does.
LEADERS = (
    f"{_EXISTS} unless {_CLUSTER} sum by (cluster, job) (pegel_leader_partitions unless {_NODE} pegel_metadata_outdated == 1) >= max by (cluster, job) (pegel_controller_partitions {_ON_ACTIVE}) unless {_CLUSTER} {_PARTLY_WATCHED}",
)
# After a failure, a lag may be missing or only a part. In a calm cluster, a missing group was deleted.
# Only a group whose partitions are all known has a lag of 0, or a time to catch up.
COORDINATOR = (
    f"{_EXISTS} unless {_GROUP} (group:pegel_waiting_seconds:max == 0 or pegel_group_catch_up_seconds) unless {_CLUSTER} (min_over_time(cluster:pegel_partitions_reported:bool[5m]) == 1 unless {_CLUSTER} changes(up[5m]) > 0) unless {_CLUSTER} {_PARTLY_WATCHED}",
)
# A new coordinator cannot tell since when the records of a partition without a commit have waited.
NO_PROGRESS = (
    f"and {_GROUP} (deriv(group:pegel_lag_seconds:max[10m]) > 0.9 and last_over_time(group:pegel_lag_records:max[2m]) >= max_over_time(group:pegel_lag_records:max[10m]))",
)
ROUTE = (
    f"and {_NODE} up == 0",
    "and on (cluster, job, instance, source, destination) pegel_mirror_connected == 0",
)
