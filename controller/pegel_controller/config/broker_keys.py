"""The broker configs that Pegel uses; `foreign_keys` has Kafka's other ones."""

from __future__ import annotations

from dataclasses import replace

from pegel_controller.config.addresses import wrong_overrides
from pegel_controller.config.foreign_keys import FOREIGN_BROKER_CONFIGS
from pegel_controller.config.keys import ConfigKey, table
from pegel_controller.config.kinds import INT_MAX, LONG_MAX, ConfigType
from pegel_controller.config.principal_rules import wrong_rules
from pegel_controller.config.principals import wrong_principals
from pegel_controller.config.topic_keys import TOPIC_CONFIGS

_T = ConfigType
_ASSIGNORS = "org.apache.kafka.coordinator.group.assignor"
_POLICIES = ("bidirectional", "upgrade", "downgrade", "disabled")
STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
REGISTRY_URL, REGISTRY_USER = "schema.registry.url", "schema.registry.basic.auth.user.info"
# These topic defaults can also be set in larger units.
_COARSER = {
    "log.flush.interval.ms": (("log.flush.scheduler.interval.ms", 1),),
    "log.retention.ms": (("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)),
    "log.roll.jitter.ms": (("log.roll.jitter.hours", 3_600_000),),
    "log.roll.ms": (("log.roll.hours", 3_600_000),),
}


def _topic_defaults() -> list[ConfigKey]:
    """Each topic config's default is a dynamic broker config, named as its synonym."""
    return [
        replace(
            key,
            name=key.broker_synonym,
            scope="broker",
            broker_synonym="",
            default=None if key.broker_synonym in _COARSER else key.default,
            coarser=_COARSER.get(key.broker_synonym, ()),
        )
        for key in TOPIC_CONFIGS.values()
        if key.broker_synonym
    ]


BROKER_CONFIGS = table([
    *_topic_defaults(),
    *FOREIGN_BROKER_CONFIGS,
    ConfigKey("advertised.listeners", _T.LIST, None,
              "Addresses that clients connect to, if they differ from those in listeners."),
    ConfigKey("allow.everyone.if.no.acl.found", _T.BOOLEAN, "false",
              "With an authorizer: whether everybody may use resources that have no ACLs.",
              listed=False),
    ConfigKey("authorizer.class.name", _T.STRING, "",
              "Whether ACLs (`pegel rights`) apply. Empty: whoever can connect may do everything.",
              choices=("", STANDARD_AUTHORIZER)),
    ConfigKey("auto.create.topics.enable", _T.BOOLEAN, "true",
              "Create a topic when a client first asks for it."),
    ConfigKey("auto.leader.rebalance.enable", _T.BOOLEAN, "true",
              "Give leadership back to the preferred (first) replica of each partition."),
    ConfigKey("broker.disk.timeout.ms", _T.INT, "10000",
              "How long one disk operation may take before the broker hands over its leadership, "
              "if another replica's disk responds. A large background sync gets another second "
              "for every 2 MB.",
              minimum=1),
    ConfigKey("broker.heartbeat.interval.ms", _T.INT, "400",
              "Time between heartbeats to the controller.", minimum=1),
    ConfigKey("broker.id", _T.INT, "-1", "The id of this node."),
    ConfigKey("broker.lease.ms", _T.INT, "1200",
              "How long a leader relies on its last acknowledged heartbeat. After that, it "
              "acknowledges only what all in-sync replicas have.",
              minimum=1),
    ConfigKey("broker.rack", _T.STRING, None,
              "Rack of the broker. Replicas of a partition are placed in different racks."),
    ConfigKey("broker.replicas.max", _T.INT, None,
              "The most replicas that the controller gives this broker; -1: no bound. By default, "
              "as many as fit into the cgroup's memory limit, or into the machine's memory.",
              minimum=-1),
    ConfigKey("broker.session.timeout.ms", _T.INT, "2000",
              "Time without heartbeats after which a broker is fenced and others lead. It is "
              "longer, up to 9 seconds, on busy machines: if heartbeats of the broker have been "
              "irregular, if all brokers are late, or if the controller is late itself. The same "
              "holds for a broker if none of its partitions has another replica.",
              minimum=1),
    ConfigKey("cluster.id", _T.STRING, None,
              "Id of the cluster. A new cluster gets this id; a node does not join a cluster with "
              "another one. By default, the first active controller generates an id.",
              listed=False),
    ConfigKey("clock.doubt.ms", _T.LONG, "3600000",
              "After the clocks jump ahead, how long existing data still expires as if they had "
              "not, unless a disk is nearly full. 0 accepts the new time at once.",
              dynamic=True, minimum=0),
    ConfigKey("connection.failed.authentication.delay.ms", _T.INT, "100",
              "Delay before a client is told that its authentication failed.", minimum=0),
    ConfigKey("connections.max.idle.ms", _T.LONG, "600000",
              "Connections are closed after being idle for this long, or up to 10 seconds later; "
              "-1: never.",
              dynamic=True, minimum=-1),
    ConfigKey("connections.max.reauth.ms", _T.LONG, "0",
              "How long an authentication is valid (KIP-368); 0: as long as the connection.",
              minimum=0),
    ConfigKey("controller.listener", _T.STRING, None,
              "Where this node's controller listens, as host:port, if this differs from its "
              "address in controllers. 0.0.0.0:9093 means all addresses of the host.",
              listed=False),
    ConfigKey("controller.listener.names", _T.LIST, None,
              "Names of the listeners that are for controllers."),
    ConfigKey("controller.quorum.bootstrap.servers", _T.LIST, "",
              "Address of the controller, if there is only one. If there are more, set "
              "controller.quorum.voters."),
    ConfigKey("controller.quorum.voters", _T.LIST, "", "All controllers, each as id@host:port."),
    ConfigKey("controllers", _T.LIST, None,
              "All controllers, each as id@host:port. Kafka's name is controller.quorum.voters.",
              listed=False),
    ConfigKey("controller.quota.window.num", _T.INT, "11",
              "Number of windows over which a client may save up its controller_mutation_rate.",
              minimum=1),
    ConfigKey("controller.quota.window.size.seconds", _T.INT, "1",
              "Length of each of the windows in controller.quota.window.num.",
              minimum=1),
    ConfigKey("create.topics", _T.STRING, "",
              "Topics that a broker creates at its start unless they exist, each as "
              "NAME:PARTITIONS:REPLICAS:KEY=VALUE, such as orders:6:3,prices:1:3:compact.",
              listed=False),
    ConfigKey("data.dir", _T.STRING, None,
              "Directory for all data of this node. Kafka's name is log.dirs.", listed=False),
    ConfigKey("default.min.insync.replicas", _T.INT, "2",
              "The min.insync.replicas of topics that have more replicas than this, and no value "
              "of their own. It does not apply if the cluster's min.insync.replicas is above 1, "
              "and its default does not apply if you have set that to 1.",
              minimum=1, listed=False),
    ConfigKey("default.replication.factor", _T.INT, "3",
              "Replicas of a new topic that does not specify a number. Unless you set this, a "
              "topic gets fewer while the cluster has fewer brokers, and the rest when they join.",
              minimum=1),
    ConfigKey("delete.topic.enable", _T.BOOLEAN, "true",
              "Whether topics can be deleted. The value on the controllers applies."),
    ConfigKey("errors.deadletterqueue.auto.create.topics.enable", _T.BOOLEAN, "false",
              "Whether the dead-letter topic of a share group is created if it does not exist.",
              dynamic=True),
    ConfigKey("errors.deadletterqueue.topic.name.prefix", _T.STRING, "dlq.",
              "Brokers write dead letters only to topics whose names begin with this.",
              dynamic=True),
    ConfigKey("fetch.max.bytes", _T.INT, "57671680", "Largest fetch response.", minimum=1024),
    ConfigKey("follower.replication.throttled.rate", _T.LONG, str(LONG_MAX),
              "Bytes per second that throttled replicas on this broker may copy.", dynamic=True,
              minimum=1,
              listed=False),
    ConfigKey("group.consumer.assignment.interval.ms", _T.INT, "1000",
              "Minimum time between assignments of a consumer group's partitions.", dynamic=True,
              minimum=0),
    ConfigKey("group.consumer.assignors", _T.LIST, "uniform,range",
              "How partitions can be assigned to members. The first one is the default.",
              choices=("uniform", "range"),
              aliases=((f"{_ASSIGNORS}.UniformAssignor", "uniform"),
                       (f"{_ASSIGNORS}.RangeAssignor", "range"))),
    ConfigKey("group.consumer.heartbeat.interval.ms", _T.INT, "5000",
              "How often members of consumer groups send heartbeats.", minimum=1),
    ConfigKey("group.consumer.max.assignment.interval.ms", _T.INT, "15000",
              "Longest assignment interval that a group can be given.", minimum=0),
    ConfigKey("group.consumer.max.heartbeat.interval.ms", _T.INT, "15000",
              "Longest heartbeat interval that a group can be given.", minimum=1),
    ConfigKey("group.consumer.max.session.timeout.ms", _T.INT, "60000",
              "Longest session timeout that a group can be given.", minimum=1),
    ConfigKey("group.consumer.max.size", _T.INT, "2147483647",
              "Maximum number of members in a consumer group.", minimum=1),
    ConfigKey("group.consumer.migration.policy", _T.STRING, "bidirectional",
              "Whether a running group can change from the classic protocol to the consumer "
              "protocol (upgrade), back (downgrade), both or neither.",
              choices=_POLICIES, aliases=tuple((name.upper(), name) for name in _POLICIES)),
    ConfigKey("group.consumer.min.assignment.interval.ms", _T.INT, "0",
              "Shortest assignment interval that a group can be given.", minimum=0),
    ConfigKey("group.consumer.min.heartbeat.interval.ms", _T.INT, "5000",
              "Shortest heartbeat interval that a group can be given.", minimum=1),
    ConfigKey("group.consumer.min.session.timeout.ms", _T.INT, "45000",
              "Shortest session timeout that a group can be given.", minimum=1),
    ConfigKey("group.consumer.regex.refresh.interval.ms", _T.INT, "600000",
              "How often the topics that match a member's regular expression are determined again, "
              "in case rights have changed. New topics are found at once.", minimum=10000),
    ConfigKey("group.consumer.session.timeout.ms", _T.INT, "45000",
              "A member of a consumer group that sends no heartbeat for this long loses its "
              "partitions.", minimum=1),
    ConfigKey("group.initial.rebalance.delay.ms", _T.INT, "3000",
              "How long a new group waits for more members before partitions are assigned.",
              dynamic=True, minimum=0),
    ConfigKey("group.max.groups", _T.INT, "100000",
              "Maximum number of groups in a partition of __consumer_offsets.", minimum=1),
    ConfigKey("group.max.session.timeout.ms", _T.INT, "1800000",
              "Longest session timeout that a member may request.", minimum=1),
    ConfigKey("group.max.size", _T.INT, "10000", "Maximum number of members in a group.",
              minimum=1),
    ConfigKey("group.min.session.timeout.ms", _T.INT, "6000",
              "Shortest session timeout that a member may request.", minimum=1),
    ConfigKey("group.share.delivery.count.limit", _T.INT, "5",
              "How often a record is delivered to a share group before it is given up.",
              minimum=2, maximum=10),
    ConfigKey("group.share.heartbeat.interval.ms", _T.INT, "5000",
              "How often members of share groups send heartbeats.",
              minimum=1),
    ConfigKey("group.share.max.delivery.count.limit", _T.INT, "10",
              "Highest delivery limit that a group can be given.",
              minimum=5, maximum=25),
    ConfigKey("group.share.max.heartbeat.interval.ms", _T.INT, "15000",
              "Longest heartbeat interval that a share group can be given.",
              minimum=1),
    ConfigKey("group.share.max.partition.max.record.locks", _T.INT, "4000",
              "Highest share.partition.max.record.locks that a group can be given.",
              minimum=2000, maximum=10000),
    ConfigKey("group.share.max.record.lock.duration.ms", _T.INT, "60000",
              "Longest lock duration that a share group can be given.",
              minimum=30000, maximum=3600000),
    ConfigKey("group.share.max.session.timeout.ms", _T.INT, "60000",
              "Longest session timeout that a share group can be given.",
              minimum=1),
    ConfigKey("group.share.max.share.sessions", _T.INT, "2000",
              "Maximum number of share sessions on a broker. Each member that fetches from it has "
              "one.",
              minimum=1),
    ConfigKey("group.share.max.size", _T.INT, "200",
              "Maximum number of members in a share group.",
              minimum=1, maximum=1000),
    ConfigKey("group.share.min.delivery.count.limit", _T.INT, "2",
              "Lowest delivery limit that a group can be given.",
              minimum=2, maximum=5),
    ConfigKey("group.share.min.heartbeat.interval.ms", _T.INT, "5000",
              "Shortest heartbeat interval that a share group can be given.",
              minimum=1),
    ConfigKey("group.share.min.partition.max.record.locks", _T.INT, "100",
              "Lowest share.partition.max.record.locks that a group can be given.",
              minimum=100, maximum=2000),
    ConfigKey("group.share.min.record.lock.duration.ms", _T.INT, "15000",
              "Shortest lock duration that a share group can be given.",
              minimum=1000, maximum=30000),
    ConfigKey("group.share.min.session.timeout.ms", _T.INT, "45000",
              "Shortest session timeout that a share group can be given.",
              minimum=1),
    ConfigKey("group.share.partition.max.record.locks", _T.INT, "2000",
              "Records of a partition that a share group may have received and not completed.",
              minimum=100, maximum=10000),
    ConfigKey("group.share.record.lock.duration.ms", _T.INT, "30000",
              "How long a member of a share group may work on a record before others get it.",
              minimum=1000, maximum=3600000),
    ConfigKey("group.share.session.timeout.ms", _T.INT, "45000",
              "A member of a share group that sends no heartbeat for this long is removed.",
              minimum=1),
    ConfigKey("http.authentication", _T.LIST, "",
              "How visitors of the HTTP pages authenticate: basic (a user of the cluster and the "
              "password), bearer (a token), certificate, or several of these; none lets "
              "everybody in. Empty: if clients have to log in or http.tokens.file is set, every "
              "way that the other settings allow, and otherwise none. /healthz and /readyz never "
              "require a login.",
              choices=("basic", "bearer", "certificate", "none"), listed=False),
    ConfigKey("http.listener", _T.STRING, None,
              "Address of the HTTP pages (metrics, health, live page): host:port, or "
              "https://host:port for TLS. By default, there are no such pages.", listed=False),
    ConfigKey("http.tokens.file", _T.STRING, None,
              "File with lines name:token, for authentication with bearer tokens. It is read again "
              "when it changes. The tokens that Kafka clients use (OAUTHBEARER) are accepted too.",
              listed=False),
    ConfigKey("inter.broker.listener.name", _T.STRING, None,
              "The listener that brokers use among themselves, if there are several."),
    ConfigKey("leader.imbalance.check.interval.seconds", _T.LONG, "5",
              "How often the controller looks for partitions that are not led by their preferred "
              "replica. A broker that has restarted waits this long for its partitions, so choose "
              "more than the lifetime of DNS caches if its address can change. A broker that "
              "crashes again within a minute leads none until it has stayed up for at least 10 "
              "seconds.", minimum=1),
    ConfigKey("leader.replication.throttled.rate", _T.LONG, str(LONG_MAX),
              "Bytes per second that throttled replicas may copy from this broker.",
              dynamic=True, minimum=1,
              listed=False),
    ConfigKey("listener.name.controller.ssl.client.auth", _T.STRING, "required",
              "Whether nodes must present a certificate when they connect to a controller, if "
              "these connections are encrypted.",
              choices=("required", "requested", "none"), listed=False),
    ConfigKey("listener.security.protocol.map", _T.STRING,
              "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
              "Protocols of listeners with names of their own, each as NAME:PROTOCOL (PLAINTEXT, "
              "SASL_PLAINTEXT, SSL or SASL_SSL). CONTROLLER:SSL encrypts all traffic with "
              "controllers."),
    ConfigKey("listeners", _T.LIST, "PLAINTEXT://127.0.0.1:9092",
              "Addresses for clients, each as NAME://host:port. In a file for Kafka, the "
              "controller's addresses are here too. listener.name.NAME.KEY (in lower case) sets "
              "ssl.*, sasl.enabled.mechanisms or connections.max.reauth.ms for one listener."),
    ConfigKey("log.check.interval.ms", _T.LONG, "86400000",
              "How often a broker begins to read all of its replicas in the background, to find "
              "damage. It reads at most 8 MiB or 1,000 batches a second. -1 turns this off.",
              dynamic=True, minimum=-1),
    ConfigKey("log.cleaner.backoff.ms", _T.LONG, "15000",
              "How often the broker looks for logs to compact.", dynamic=True, minimum=1),
    ConfigKey("log.cleaner.dedupe.buffer.size", _T.LONG, "134217728",
              "Memory for the keys of the logs that are being compacted; used only during a pass. "
              "A key takes its length and about 11 bytes. By default, at most an eighth of the "
              "cgroup's memory limit.", dynamic=True),
    ConfigKey("log.cleaner.enable", _T.BOOLEAN, "true",
              "Compact logs whose cleanup.policy contains compact."),
    ConfigKey("log.cleaner.io.max.bytes.per.second", _T.DOUBLE, "1.7976931348623157E308",
              "Bytes per second that compaction may read and write.", dynamic=True),
    ConfigKey("log.dir", _T.LIST, None, "The same as log.dirs, which takes precedence."),
    ConfigKey("log.dir.reserved.bytes", _T.LONG, "-1",
              "Disk space that clients' records may not use. When less is free, writes are "
              "rejected; everything else continues. -1: 2 % of the disk, at most 512 MiB.",
              minimum=-1),
    ConfigKey("log.dirs", _T.LIST, None,
              "Directory for all data of this node. Only one is possible. Also called data.dir."),
    ConfigKey("log.flush.scheduler.interval.ms", _T.LONG, str(LONG_MAX),
              "Sync at least this often, if log.flush.interval.ms is not set.", minimum=0),
    ConfigKey("log.retention.check.interval.ms", _T.LONG, "300000",
              "How often logs are checked for records to delete. retention.bytes is also applied "
              "whenever a segment is full, and while the disk is full.", minimum=1),
    ConfigKey("log.retention.hours", _T.INT, "168", "log.retention.ms in hours."),
    ConfigKey("log.retention.minutes", _T.INT, None,
              "log.retention.ms in minutes; takes precedence over log.retention.hours."),
    ConfigKey("log.roll.hours", _T.INT, "168", "log.roll.ms in hours.", minimum=1),
    ConfigKey("log.roll.jitter.hours", _T.INT, "0", "log.roll.jitter.ms in hours.", minimum=0),
    ConfigKey("max.connection.creation.rate", _T.INT, str(INT_MAX),
              "New client connections per second, from all addresses. Further ones are delayed.",
              dynamic=True, minimum=0),
    ConfigKey("max.connections", _T.INT, "10000",
              "Maximum number of client connections. Further ones are closed at once.",
              dynamic=True, minimum=1),
    ConfigKey("max.connections.per.ip", _T.INT, str(INT_MAX),
              "Maximum number of connections from one address, including those of brokers. Further "
              "ones are closed at once.",
              dynamic=True, minimum=0),
    ConfigKey("max.connections.per.ip.overrides", _T.STRING, "",
              "Overrides of max.connections.per.ip, each as address:number.",
              dynamic=True, check=wrong_overrides),
    ConfigKey("max.decompressed.batch.bytes", _T.INT, "104857600",
              "Largest batch that a producer may send, once it is decompressed. By default, at "
              "most a sixteenth of the cgroup's memory limit. A topic's max.message.bytes applies "
              "instead if it is higher.",
              minimum=1_048_576, maximum=104_857_600),
    ConfigKey("max.incremental.fetch.session.cache.slots", _T.INT, "1000",
              "Maximum number of fetch sessions.", minimum=0),
    ConfigKey("max.request.partition.size.limit", _T.INT, "2000",
              "Maximum number of partitions in a response to DescribeTopicPartitions.", minimum=1),
    ConfigKey("node.id", _T.INT, None, "The id of this node."),
    ConfigKey("node.secret.file", _T.STRING, None,
              "File with the secrets that controllers and brokers use to authenticate to each "
              "other: one per line, at least 16 characters each. A node uses the first one and "
              "accepts all. The file is read again when it changes.",
              listed=False),
    ConfigKey("node.secret.required", _T.BOOLEAN, "true",
              "Reject nodes that have none of the secrets in node.secret.file. Set it to false "
              "until every node has the file, or to leave the controller's port open although "
              "clients have to log in.",
              listed=False),
    ConfigKey("num.partitions", _T.INT, "1",
              "Partitions of a new topic that does not specify a number.", minimum=1),
    ConfigKey("offset.metadata.max.bytes", _T.INT, "4096",
              "Longest metadata, in characters, that a client may commit with an offset.",
              dynamic=True, minimum=0),
    ConfigKey("offsets.commit.timeout.ms", _T.INT, "5000",
              "How long a commit waits for the replicas of __consumer_offsets.", minimum=1),
    ConfigKey("offsets.retention.check.interval.ms", _T.LONG, "600000",
              "How often groups are checked for expired offsets.", minimum=1),
    ConfigKey("offsets.retention.minutes", _T.INT, "10080",
              "How long a group without members raises alerts, and keeps offsets whose records "
              "are gone.", minimum=1),
    ConfigKey("offsets.topic.num.partitions", _T.INT, "50",
              "Partitions of __consumer_offsets, whose leaders coordinate groups; fixed once the "
              "topic exists.", minimum=1),
    ConfigKey("offsets.topic.replication.factor", _T.SHORT, "3",
              "Replicas of __consumer_offsets; fewer until enough brokers have joined.",
              minimum=1),
    ConfigKey("offsets.topic.segment.bytes", _T.INT, "104857600",
              "Maximum segment size of __consumer_offsets. Segments of 1 MiB or more are closed "
              "earlier, to keep the log short.", minimum=14),
    ConfigKey("page.access", _T.STRING, "auto",
              "What the live page may do: none, look (show the state of the cluster), read (also "
              "show records and groups) or change. auto: change if only this machine can reach the "
              "page, else look.", choices=("auto", "none", "look", "read", "change")),
    ConfigKey("page.hosts", _T.LIST, None,
              "Host names at which browsers may open the live page, besides localhost and the "
              "names in the node's own listeners."),
    ConfigKey("process.roles", _T.LIST, None, "broker, controller or both."),
    ConfigKey("producer.id.expiration.ms", _T.INT, "86400000",
              "How long an idle producer's state is kept.", dynamic=True, minimum=1),
    ConfigKey("queued.max.request.bytes", _T.LONG, "268435456",
              "Memory for the requests of all clients that are still arriving, or that wait for a "
              "busy disk. When it is full, the broker reads at most the oldest request. -1: no "
              "limit. By default, at most an eighth of the cgroup's memory limit.", minimum=-1),
    ConfigKey("quota.window.num", _T.INT, "11",
              "Windows over which a client's rate is measured, including the current one.",
              minimum=1),
    ConfigKey("quota.window.size.seconds", _T.INT, "1",
              "Length of each of the windows in quota.window.num.", minimum=1),
    ConfigKey("reassignment.throttled.rate", _T.LONG, str(LONG_MAX),
              "Bytes per second that each broker may copy to move replicas. If it is set for all "
              "brokers, the controller removes it once nothing has moved for 10 seconds.",
              dynamic=True, minimum=1),
    ConfigKey("replica.fetch.max.bytes", _T.INT, "4194304",
              "Bytes that a follower requests per partition.", minimum=0),
    ConfigKey("replica.fetch.response.max.bytes", _T.INT, "10485760",
              "Bytes that a follower requests from a leader at a time. For the replicas that "
              "reassignments add, this is the sum over all leaders.",
              minimum=0),
    ConfigKey("replica.fetch.wait.max.ms", _T.INT, "2000",
              "Longest time that a leader delays the response to an idle follower. New records "
              "are sent at once; other updates, such as a new high watermark, within half a "
              "second.",
              minimum=0),
    ConfigKey("replica.lag.time.max.ms", _T.LONG, "30000",
              "A follower that has not caught up for this long leaves the ISR. A follower that its "
              "leader cannot hear leaves after 1.25 times `broker.session.timeout.ms`, if enough "
              "replicas for `min.insync.replicas` remain.", minimum=1),
    ConfigKey("replica.replacement.moves.max", _T.INT, "16",
              "Replicas of lost brokers to rebuild at the same time. Values for single brokers "
              "have no effect.", dynamic=True, minimum=1),
    ConfigKey("replica.replacement.timeout.ms", _T.LONG, "600000",
              "How long a broker must be gone before its replicas are rebuilt on others; -1: "
              "never, nor do they move back to separate racks. A new active controller starts "
              "counting again. Values for single brokers have no effect.",
              dynamic=True, minimum=-1),
    ConfigKey("replica.slow.threshold.ms", _T.INT, "100",
              "A broker that keeps holding up writes for longer than this, while the other "
              "replicas do not, leaves the ISR if enough replicas remain, and hands over its "
              "leaderships. Its round trip does not count, and neither does load. 0: never.",
              dynamic=True, minimum=0),
    ConfigKey("request.slow.log.ms", _T.LONG, "1000",
              "Requests that take longer are logged; 0: none.", dynamic=True, minimum=0),
    ConfigKey("sasl.bootstrap.users.file", _T.STRING, None,
              "File with the first users of a new cluster, in lines user:password."),
    ConfigKey("sasl.enabled.mechanisms", _T.LIST, "",
              "SASL mechanisms that clients can use. Empty: clients do not authenticate.",
              choices=("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")),
    ConfigKey("sasl.oauthbearer.allow.unverified.audience", _T.BOOLEAN, "false",
              "Whether tokens for any audience are accepted if sasl.oauthbearer.expected.audience "
              "is empty. Then a token that was issued for another service works here too."),
    ConfigKey("sasl.oauthbearer.clock.skew.seconds", _T.INT, "30",
              "How much the clocks of this node and the token issuer may differ.", minimum=0),
    ConfigKey("sasl.oauthbearer.expected.audience", _T.LIST, "",
              "Accepted audiences. A token must name one of them. Empty: only tokens without an "
              "audience are accepted."),
    ConfigKey("sasl.oauthbearer.expected.issuer", _T.STRING, None,
              "The issuer that a token must name. Required if tokens are accepted."),
    ConfigKey("sasl.oauthbearer.jwks.endpoint.refresh.ms", _T.LONG, "3600000",
              "How often the keys of sasl.oauthbearer.jwks.endpoint.url are fetched. If a token "
              "has an unknown key, they are fetched at once. A file is read at least every five "
              "seconds.",
              minimum=1000),
    ConfigKey("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", _T.LONG, "10000",
              "Longest delay before the keys are requested again after a failure.", minimum=1),
    ConfigKey("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", _T.LONG, "100",
              "Delay before the keys are requested again after a first failure. It doubles with "
              "each further failure.", minimum=1),
    ConfigKey("sasl.oauthbearer.jwks.endpoint.url", _T.STRING, None,
              "Where to get the keys that sign bearer tokens: https://…, or file:///… on a node."),
    ConfigKey("sasl.oauthbearer.scope.claim.name", _T.STRING, "scope",
              "The claim that contains a token's scopes. Only its format is checked."),
    ConfigKey("sasl.oauthbearer.sub.claim.name", _T.STRING, "sub",
              "The claim that names the user."),
    ConfigKey("sasl.server.max.receive.size", _T.INT, "524288",
              "Largest request of a client that has not authenticated.", minimum=1),
    ConfigKey(REGISTRY_USER, _T.PASSWORD, None,
              "The live page's credentials for the registry, as user:password.", listed=False),
    ConfigKey(REGISTRY_URL, _T.STRING, None,
              "Schema registry with which the live page decodes Avro, Protobuf and JSON Schema.",
              listed=False),
    ConfigKey("security.inter.broker.protocol", _T.STRING, "PLAINTEXT",
              "If there are several listeners and inter.broker.listener.name is not set, brokers "
              "use the one with this protocol among themselves. They authenticate there if clients "
              "have to.",
              choices=("PLAINTEXT", "SASL_PLAINTEXT", "SSL", "SASL_SSL")),
    ConfigKey("share.coordinator.snapshot.update.records.per.snapshot", _T.INT, "500",
              "Changes of a share partition after which its whole state is written again.",
              minimum=0, maximum=500),
    ConfigKey("share.coordinator.state.topic.min.isr", _T.SHORT, "2",
              "How many replicas of __share_group_state must have a change before it counts. If "
              "the topic has fewer replicas, all of them must have it. If this is not set, a topic "
              "that is created with two replicas takes the cluster's min.insync.replicas.",
              minimum=1),
    ConfigKey("share.coordinator.state.topic.num.partitions", _T.INT, "50",
              "Partitions of __share_group_state, which has the progress of share groups; fixed "
              "once the topic exists.",
              minimum=1),
    ConfigKey("share.coordinator.state.topic.replication.factor", _T.SHORT, "3",
              "Replicas of __share_group_state; fewer if there are fewer brokers.",
              minimum=1),
    ConfigKey("share.coordinator.state.topic.segment.bytes", _T.INT, "104857600",
              "Segment size of __share_group_state.",
              minimum=14),
    ConfigKey("socket.request.max.bytes", _T.INT, "104857600",
              "Largest accepted request.", minimum=1),
    ConfigKey("ssl.cipher.suites", _T.LIST, "",
              "Allowed cipher suites; empty: no restriction. If the list has at least one suite of "
              "TLS 1.3, all suites of TLS 1.3 are allowed; if it has none, TLS 1.3 is disabled.",
              dynamic=True),
    ConfigKey("ssl.client.auth", _T.STRING, "none",
              "Whether clients must present a certificate: required, requested or none.",
              dynamic=True, choices=("required", "requested", "none")),
    ConfigKey("ssl.enabled.protocols", _T.LIST, "TLSv1.2,TLSv1.3",
              "Allowed versions of TLS.", dynamic=True),
    ConfigKey("ssl.endpoint.identification.algorithm", _T.STRING, "https",
              "Whether another node's certificate must contain its host name; empty: no.",
              dynamic=True),
    ConfigKey("ssl.key.password", _T.PASSWORD, None, "Password of an encrypted private key."),
    ConfigKey("ssl.keystore.certificate.chain", _T.PASSWORD, None,
              "This node's certificate (PEM), followed by any intermediate certificates."),
    ConfigKey("ssl.keystore.key", _T.PASSWORD, None,
              "Private key of this node's certificate (PEM)."),
    ConfigKey("ssl.keystore.location", _T.STRING, None,
              "File (PEM or PKCS12) with this node's certificate and private key. Read again when "
              "it changes."),
    ConfigKey("ssl.keystore.password", _T.PASSWORD, None,
              "Password of the file in ssl.keystore.location, if it is PKCS12."),
    ConfigKey("ssl.principal.mapping.rules", _T.STRING, "DEFAULT",
              "How the subject of a client's certificate becomes a user name: DEFAULT, or rules "
              "such as RULE:pattern/replacement/, followed by L or U for lower or upper case. The "
              "first rule that matches applies.", check=wrong_rules),
    ConfigKey("ssl.truststore.certificates", _T.PASSWORD, None,
              "Trusted CAs (PEM), for the certificates of clients and other nodes."),
    ConfigKey("ssl.truststore.location", _T.STRING, None,
              "File with trusted CAs (PEM or PKCS12), read again when it changes. A listener that "
              "asks for certificates needs this or ssl.truststore.certificates. Without both, a "
              "node checks the servers that it connects to with the system's CAs."),
    ConfigKey("ssl.truststore.password", _T.PASSWORD, None,
              "Password of the file in ssl.truststore.location, if it is PKCS12."),
    ConfigKey("super.users", _T.STRING, "",
              "Users who may do everything, whatever the ACLs say: User:alice;User:bob.",
              check=wrong_principals, listed=False),
    ConfigKey("transaction.max.timeout.ms", _T.INT, "900000",
              "Longest timeout that a producer may choose for its transactions.", minimum=1),
    ConfigKey("transaction.remove.expired.transaction.cleanup.interval.ms", _T.INT, "3600000",
              "How often transactional ids are checked for expiry.", minimum=1),
    ConfigKey("transaction.state.log.min.isr", _T.INT, "2",
              "How many replicas of __transaction_state must have a change before it counts. If "
              "the topic has fewer replicas, all of them must have it. If this is not set, a topic "
              "that is created with two replicas takes the cluster's min.insync.replicas.",
              minimum=1),
    ConfigKey("transaction.state.log.num.partitions", _T.INT, "50",
              "Partitions of __transaction_state, whose leaders coordinate transactions; fixed "
              "once the topic exists.", minimum=1),
    ConfigKey("transaction.state.log.replication.factor", _T.SHORT, "3",
              "Replicas of __transaction_state; fewer until enough brokers have joined.",
              minimum=1),
    ConfigKey("transaction.state.log.segment.bytes", _T.INT, "104857600",
              "Maximum segment size of __transaction_state. Segments of 1 MiB or more are closed "
              "earlier, to keep the log short.", minimum=14),
    ConfigKey("transactional.id.expiration.ms", _T.INT, "604800000",
              "How long an unused transactional id is kept.", minimum=1),
    ConfigKey("unclean.recovery.timeout.ms", _T.LONG, "10000",
              "If all replicas lost their page cache, or the quorum was recovered: how long an "
              "election waits for replicas that are down, to compare their log ends too.",
              minimum=0),
])  # fmt: skip
