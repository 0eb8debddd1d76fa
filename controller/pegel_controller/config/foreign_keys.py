"""Configs of Apache Kafka's brokers (4.4) that Pegel does not use, and how it treats each of them.

Some tune a component that Pegel does not have: they are accepted, and the log says once that they
have no effect. Others ask for a feature that Pegel does not have: they are rejected, unless their
value describes what Pegel does anyway.
"""

from __future__ import annotations

from dataclasses import dataclass

from pegel_controller.config.keys import ConfigKey, Effect
from pegel_controller.config.kinds import ConfigType
from pegel_controller.config.topic_keys import NOT_TIERED

_T = ConfigType


@dataclass(frozen=True, slots=True)
class _Row:
    name: str
    type: ConfigType
    default: str | None
    low: float | None = None
    high: float | None = None
    choices: tuple[str, ...] = ()
    dynamic: bool = False


def _keys(effect: Effect, why: str, *rows: _Row) -> list[ConfigKey]:
    return [
        ConfigKey(
            row.name,
            row.type,
            row.default,
            f"{effect.value.capitalize()} here: {why}.",
            dynamic=row.dynamic,
            minimum=row.low,
            maximum=row.high,
            choices=row.choices,
            effect=effect,
            why=why,
        )
        for row in rows
    ]


FOREIGN_BROKER_CONFIGS = [
    *_keys(
        Effect.FIXED,
        "Pegel cannot load Java classes: leave it out",
        _Row("alter.config.policy.class.name", _T.CLASS, None),
        _Row("client.quota.callback.class", _T.CLASS, None),
        _Row("config.providers", _T.LIST, "", dynamic=True),
        _Row("create.topic.policy.class.name", _T.CLASS, None),
        _Row(
            "group.share.dlq.manager.class.name",
            _T.STRING,
            "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager",
        ),
        _Row("group.streams.topology.description.plugin.class", _T.CLASS, None),
        _Row("kafka.metrics.reporters", _T.LIST, ""),
        _Row(
            "metric.reporters",
            _T.LIST,
            "org.apache.kafka.common.metrics.JmxReporter",
            choices=("",),
            dynamic=True,
        ),
        _Row(
            "principal.builder.class",
            _T.CLASS,
            "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
            dynamic=True,
        ),
        _Row(
            "remote.log.metadata.manager.class.name",
            _T.STRING,
            "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
        ),
        _Row("remote.log.storage.manager.class.name", _T.STRING, None),
        _Row(
            "replica.selector.class",
            _T.STRING,
            None,
            # Brokers always send a consumer that names its rack to a replica there.
            choices=("org.apache.kafka.common.replica.RackAwareReplicaSelector",),
        ),
        _Row("sasl.client.callback.handler.class", _T.CLASS, None),
        _Row("sasl.login.callback.handler.class", _T.CLASS, None),
        _Row("sasl.login.class", _T.CLASS, None),
        _Row(
            "sasl.oauthbearer.jwt.retriever.class",
            _T.CLASS,
            "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
        ),
        _Row(
            "sasl.oauthbearer.jwt.validator.class",
            _T.CLASS,
            "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        ),
        _Row(
            "sasl.server.callback.handler.class",
            _T.CLASS,
            None,
            # Brokers do this here as well if there are sasl.oauthbearer.* settings.
            choices=(
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
                (
                    "org.apache.kafka.common.security.oauthbearer.secured."
                    "OAuthBearerValidatorCallbackHandler"
                ),
            ),
        ),
        _Row("security.providers", _T.STRING, None),
        _Row("ssl.engine.factory.class", _T.CLASS, None),
    ),
    *_keys(
        Effect.FIXED,
        "delegation tokens are not supported: leave it out",
        _Row("delegation.token.secret.key", _T.PASSWORD, None),
    ),
    *_keys(
        Effect.FIXED,
        "a node has one log directory: leave it out",
        _Row("cordoned.log.dirs", _T.LIST, "", dynamic=True),
        _Row("metadata.log.dir", _T.STRING, None),
    ),
    *_keys(
        Effect.FIXED,
        "a node always hands over its leadership before it stops",
        _Row("controlled.shutdown.enable", _T.BOOLEAN, "true"),
    ),
    *_keys(
        Effect.FIXED,
        "controllers join with `pegel cluster quorum add`",
        _Row("controller.quorum.auto.join.enable", _T.BOOLEAN, "false"),
    ),
    *_keys(
        Effect.FIXED,
        NOT_TIERED,
        _Row("remote.log.storage.system.enable", _T.BOOLEAN, "false"),
    ),
    *_keys(
        Effect.FIXED,
        "committed offsets are stored uncompressed",
        _Row("offsets.topic.compression.codec", _T.INT, "0"),
    ),
    *_keys(
        Effect.FIXED,
        "the cluster stores its users: see sasl.bootstrap.users.file and `pegel users`",
        _Row("sasl.jaas.config", _T.PASSWORD, None, dynamic=True),
    ),
    *_keys(
        Effect.FIXED,
        "all listeners start together",
        _Row("early.start.listeners", _T.LIST, None),
    ),
    *_keys(
        Effect.FIXED,
        "only released API versions are supported",
        _Row("unstable.api.versions.enable", _T.BOOLEAN, "false"),
        _Row("unstable.feature.versions.enable", _T.BOOLEAN, "false"),
    ),
    *_keys(
        Effect.IDLE,
        "there is one log directory, and replicas do not move within a broker",
        _Row("replica.alter.log.dirs.io.max.bytes.per.second", _T.LONG, None, low=0, dynamic=True),
    ),
    *_keys(
        Effect.IDLE,
        "a node uses one event loop and a few threads for its disks, whose number is fixed",
        _Row("background.threads", _T.INT, "10", low=1, dynamic=True),
        _Row("group.consumer.assignor.offload.enable", _T.BOOLEAN, "true", dynamic=True),
        _Row("group.coordinator.background.threads", _T.INT, "2", low=1),
        _Row("group.coordinator.threads", _T.INT, "4", low=1),
        _Row("group.share.assignor.offload.enable", _T.BOOLEAN, "true", dynamic=True),
        _Row("log.cleaner.threads", _T.INT, "1", low=0, dynamic=True),
        _Row("num.io.threads", _T.INT, "8", low=1, dynamic=True),
        _Row("num.network.threads", _T.INT, "3", low=1, dynamic=True),
        _Row("num.recovery.threads.per.data.dir", _T.INT, "2", low=1, dynamic=True),
        _Row("num.replica.alter.log.dirs.threads", _T.INT, None),
        _Row("num.replica.fetchers", _T.INT, "1", low=1, dynamic=True),
        _Row("share.coordinator.threads", _T.INT, "1", low=1),
    ),
    *_keys(
        Effect.IDLE,
        "buffers adapt to their content, and the kernel sizes those of sockets",
        _Row("group.coordinator.append.linger.ms", _T.INT, "-1", low=-1),
        _Row(
            "group.coordinator.cached.buffer.max.bytes", _T.INT, "1048588", low=524288, dynamic=True
        ),
        _Row("log.cleaner.io.buffer.load.factor", _T.DOUBLE, "0.9", dynamic=True),
        _Row("log.cleaner.io.buffer.size", _T.INT, "524288", low=0, dynamic=True),
        _Row("offsets.load.buffer.size", _T.INT, "5242880", low=1),
        _Row("transaction.state.log.load.buffer.size", _T.INT, "5242880", low=1),
        _Row("queued.max.requests", _T.INT, "500", low=1),
        _Row("replica.socket.receive.buffer.bytes", _T.INT, "65536"),
        _Row("socket.listen.backlog.size", _T.INT, "50", low=1),
        _Row("socket.receive.buffer.bytes", _T.INT, "102400"),
        _Row("socket.send.buffer.bytes", _T.INT, "102400"),
    ),
    *_keys(
        Effect.IDLE,
        "delayed operations leave memory as soon as they complete",
        _Row("delete.records.purgatory.purge.interval.requests", _T.INT, "1"),
        _Row("fetch.purgatory.purge.interval.requests", _T.INT, "1000"),
        _Row("producer.purgatory.purge.interval.requests", _T.INT, "1000"),
        _Row("share.fetch.purgatory.purge.interval.requests", _T.INT, "1000"),
    ),
    *_keys(
        Effect.IDLE,
        "metrics are plain counters, from which Prometheus computes rates",
        _Row("alter.log.dirs.replication.quota.window.num", _T.INT, "11", low=1),
        _Row("alter.log.dirs.replication.quota.window.size.seconds", _T.INT, "1", low=1),
        _Row("kafka.metrics.polling.interval.secs", _T.INT, "10", low=1),
        _Row("metrics.num.samples", _T.INT, "2", low=1),
        _Row("metrics.recording.level", _T.STRING, "INFO"),
        _Row("metrics.sample.window.ms", _T.LONG, "30000", low=1),
        _Row("replication.quota.window.num", _T.INT, "11", low=1),
        _Row("replication.quota.window.size.seconds", _T.INT, "1", low=1),
        _Row("telemetry.max.bytes", _T.INT, "1048576", low=1),
    ),
    *_keys(
        Effect.IDLE,
        "controllers use fixed intervals for elections, replication and their log",
        _Row("controller.performance.always.log.threshold.ms", _T.LONG, "2000", low=0),
        _Row("controller.performance.sample.period.ms", _T.LONG, "60000", low=100),
        _Row("controller.quorum.append.linger.ms", _T.INT, "25", low=0),
        _Row("controller.quorum.election.backoff.max.ms", _T.INT, "1000", low=0),
        _Row("controller.quorum.election.timeout.ms", _T.INT, "1000", low=0),
        _Row("controller.quorum.fetch.max.bytes", _T.INT, "1048576", low=1),
        _Row("controller.quorum.fetch.snapshot.max.bytes", _T.INT, "1048576", low=1),
        _Row("controller.quorum.fetch.timeout.ms", _T.INT, "2000", low=0),
        _Row("controller.quorum.request.timeout.ms", _T.INT, "2000", low=0),
        _Row("controller.quorum.retry.backoff.ms", _T.INT, "20", low=0),
        _Row("controller.socket.timeout.ms", _T.INT, "30000"),
        _Row("internal.metadata.delete.delay.millis", _T.LONG, "60000"),
        _Row("internal.metadata.log.segment.bytes", _T.INT, None),
        _Row("internal.metadata.max.batch.size.in.bytes", _T.INT, "8388608"),
        _Row("metadata.log.max.record.bytes.between.snapshots", _T.LONG, "20971520", low=1),
        _Row("metadata.log.max.snapshot.interval.ms", _T.LONG, "3600000", low=0),
        _Row("metadata.log.segment.bytes", _T.INT, "1073741824", low=8388608),
        _Row("metadata.log.segment.ms", _T.LONG, "604800000"),
        _Row("metadata.max.idle.interval.ms", _T.INT, "500", low=0),
        _Row("metadata.max.retention.bytes", _T.LONG, "104857600"),
        _Row("metadata.max.retention.ms", _T.LONG, "604800000"),
        _Row("unclean.leader.election.interval.ms", _T.LONG, "300000", low=1),
    ),
    *_keys(
        Effect.IDLE,
        "brokers use fixed intervals to connect, retry, fetch and write checkpoints",
        _Row("initial.broker.registration.timeout.ms", _T.INT, "60000"),
        _Row("log.dir.failure.timeout.ms", _T.LONG, "30000", low=1),
        _Row("log.flush.offset.checkpoint.interval.ms", _T.INT, "60000", low=0),
        _Row("log.flush.start.offset.checkpoint.interval.ms", _T.INT, "60000", low=0),
        _Row("log.initial.task.delay.ms", _T.LONG, "30000", low=0),
        _Row("producer.id.expiration.check.interval.ms", _T.INT, "600000", low=1),
        _Row("replica.fetch.backoff.ms", _T.INT, "1000", low=0),
        _Row("replica.fetch.min.bytes", _T.INT, "1"),
        _Row("replica.high.watermark.checkpoint.interval.ms", _T.LONG, "5000"),
        _Row("replica.socket.timeout.ms", _T.INT, "30000"),
        _Row("request.timeout.ms", _T.INT, "30000"),
        _Row("server.max.startup.time.ms", _T.LONG, "9223372036854775807", low=0),
        _Row("socket.connection.setup.timeout.max.ms", _T.LONG, "30000"),
        _Row("socket.connection.setup.timeout.ms", _T.LONG, "10000"),
    ),
    *_keys(
        Effect.IDLE,
        "the feature group.version decides which group protocols are offered",
        _Row("group.coordinator.rebalance.protocols", _T.LIST, "classic,consumer,streams"),
    ),
    *_keys(
        Effect.IDLE,
        "streams groups are not supported",
        _Row("group.streams.acceptable.recovery.lag", _T.LONG, "10000", low=0),
        _Row("group.streams.assignment.interval.ms", _T.INT, "1000", low=0, dynamic=True),
        _Row("group.streams.assignor.offload.enable", _T.BOOLEAN, "true", dynamic=True),
        _Row("group.streams.assignors", _T.LIST, "sticky"),
        _Row("group.streams.heartbeat.interval.ms", _T.INT, "5000", low=1),
        _Row("group.streams.initial.rebalance.delay.ms", _T.INT, "3000", low=0),
        _Row("group.streams.max.assignment.interval.ms", _T.INT, "15000", low=0),
        _Row("group.streams.max.heartbeat.interval.ms", _T.INT, "15000", low=1),
        _Row("group.streams.max.session.timeout.ms", _T.INT, "60000", low=1),
        _Row("group.streams.max.size", _T.INT, "2147483647", low=1),
        _Row("group.streams.max.standby.replicas", _T.INT, "2", low=0),
        _Row("group.streams.max.warmup.replicas", _T.INT, "20", low=0),
        _Row("group.streams.min.assignment.interval.ms", _T.INT, "0", low=0),
        _Row("group.streams.min.heartbeat.interval.ms", _T.INT, "5000", low=1),
        _Row("group.streams.min.session.timeout.ms", _T.INT, "45000", low=1),
        _Row("group.streams.min.task.offset.interval.ms", _T.INT, "15000", low=1),
        _Row("group.streams.num.standby.replicas", _T.INT, "0", low=0),
        _Row("group.streams.num.warmup.replicas", _T.INT, "2", low=0),
        _Row("group.streams.rack.aware.assignment.tags", _T.LIST, ""),
        _Row("group.streams.session.timeout.ms", _T.INT, "45000", low=1),
        _Row("group.streams.task.offset.interval.ms", _T.INT, "60000", low=1),
    ),
    *_keys(
        Effect.IDLE,
        "there is one assignor, and the state of share groups is written at once",
        _Row("group.share.assignment.interval.ms", _T.INT, "1000", low=0, dynamic=True),
        _Row("group.share.assignors", _T.LIST, "simple"),
        _Row("group.share.initialize.retry.interval.ms", _T.INT, "30000", low=1),
        _Row("group.share.max.assignment.interval.ms", _T.INT, "15000", low=0),
        _Row("group.share.min.assignment.interval.ms", _T.INT, "0", low=0),
        _Row(
            "group.share.persister.class.name",
            _T.STRING,
            "org.apache.kafka.server.share.persister.DefaultStatePersister",
        ),
        _Row("share.coordinator.append.linger.ms", _T.INT, "-1", low=-1),
        _Row(
            "share.coordinator.cached.buffer.max.bytes", _T.INT, "1048588", low=524288, dynamic=True
        ),
        _Row("share.coordinator.cold.partition.snapshot.interval.ms", _T.INT, "300000", low=1),
        _Row("share.coordinator.load.buffer.size", _T.INT, "5242880", low=1),
        _Row("share.coordinator.state.topic.compression.codec", _T.INT, "0"),
        _Row("share.coordinator.state.topic.prune.interval.ms", _T.INT, "300000", low=1),
        _Row("share.coordinator.write.timeout.ms", _T.INT, "5000", low=1),
    ),
    *_keys(
        Effect.IDLE,
        "a transaction ends when its timeout expires, and the next one begins when it has ended",
        _Row("add.partitions.to.txn.retry.backoff.max.ms", _T.INT, "100", low=0),
        _Row("add.partitions.to.txn.retry.backoff.ms", _T.INT, "20", low=1),
        _Row("transaction.abort.timed.out.transaction.cleanup.interval.ms", _T.INT, "10000", low=1),
    ),
    *_keys(
        Effect.IDLE,
        "brokers always verify that a partition belongs to the transaction",
        _Row("transaction.partition.verification.enable", _T.BOOLEAN, "true", dynamic=True),
    ),
    *_keys(
        Effect.IDLE,
        "two-phase commit with other systems is not supported",
        _Row("transaction.two.phase.commit.enable", _T.BOOLEAN, "false"),
    ),
    *_keys(
        Effect.IDLE,
        NOT_TIERED,
        _Row("follower.fetch.last.tiered.offset.enable", _T.BOOLEAN, "false", dynamic=True),
        _Row("remote.fetch.max.wait.ms", _T.INT, "500", low=1, dynamic=True),
        _Row("remote.list.offsets.request.timeout.ms", _T.LONG, "30000", low=1, dynamic=True),
        _Row(
            "remote.log.index.file.cache.total.size.bytes",
            _T.LONG,
            "1073741824",
            low=1,
            dynamic=True,
        ),
        _Row("remote.log.index.file.cache.ttl.ms", _T.LONG, "900000", low=-1),
        _Row("remote.log.manager.copier.thread.pool.size", _T.INT, "10", low=1, dynamic=True),
        _Row(
            "remote.log.manager.copy.max.bytes.per.second",
            _T.LONG,
            "9223372036854775807",
            low=1,
            dynamic=True,
        ),
        _Row("remote.log.manager.copy.quota.window.num", _T.INT, "11", low=1),
        _Row("remote.log.manager.copy.quota.window.size.seconds", _T.INT, "1", low=1),
        _Row("remote.log.manager.expiration.thread.pool.size", _T.INT, "10", low=1, dynamic=True),
        _Row(
            "remote.log.manager.fetch.max.bytes.per.second",
            _T.LONG,
            "9223372036854775807",
            low=1,
            dynamic=True,
        ),
        _Row("remote.log.manager.fetch.quota.window.num", _T.INT, "11", low=1),
        _Row("remote.log.manager.fetch.quota.window.size.seconds", _T.INT, "1", low=1),
        _Row("remote.log.manager.follower.thread.pool.size", _T.INT, "2", low=1, dynamic=True),
        _Row("remote.log.manager.task.interval.ms", _T.LONG, "30000", low=1),
        _Row("remote.log.manager.task.retry.backoff.max.ms", _T.LONG, "30000", low=1),
        _Row("remote.log.manager.task.retry.backoff.ms", _T.LONG, "500", low=1),
        _Row("remote.log.manager.task.retry.jitter", _T.DOUBLE, "0.2", low=0, high=0.5),
        _Row("remote.log.manager.thread.pool.size", _T.INT, "2", low=1),
        _Row("remote.log.metadata.custom.metadata.max.bytes", _T.INT, "128", low=0),
        _Row("remote.log.metadata.manager.class.path", _T.STRING, None),
        _Row("remote.log.metadata.manager.impl.prefix", _T.STRING, "rlmm.config."),
        _Row("remote.log.metadata.manager.listener.name", _T.STRING, None),
        _Row("remote.log.reader.max.pending.tasks", _T.INT, "100", low=1),
        _Row("remote.log.reader.threads", _T.INT, "10", low=1, dynamic=True),
        _Row("remote.log.storage.manager.class.path", _T.STRING, None),
        _Row("remote.log.storage.manager.impl.prefix", _T.STRING, "rsm.config."),
    ),
    *_keys(
        Effect.IDLE,
        "Pegel uses OpenSSL, not the TLS of the JVM",
        _Row("ssl.keymanager.algorithm", _T.STRING, "SunX509", dynamic=True),
        _Row("ssl.protocol", _T.STRING, "TLSv1.3", dynamic=True),
        _Row("ssl.provider", _T.STRING, None, dynamic=True),
        _Row("ssl.secure.random.implementation", _T.STRING, None, dynamic=True),
        _Row("ssl.trustmanager.algorithm", _T.STRING, "PKIX", dynamic=True),
    ),
    *_keys(
        Effect.IDLE,
        "a new certificate in the file is accepted, whatever names it contains",
        _Row("ssl.allow.dn.changes", _T.BOOLEAN, "false"),
        _Row("ssl.allow.san.changes", _T.BOOLEAN, "false"),
    ),
    *_keys(
        Effect.IDLE,
        "the format of a file is detected: PEM or PKCS12",
        _Row("ssl.keystore.type", _T.STRING, "JKS"),
        _Row("ssl.truststore.type", _T.STRING, "JKS"),
    ),
    *_keys(
        Effect.IDLE,
        "clients authenticate with PLAIN, SCRAM or tokens, brokers with a secret of the cluster",
        _Row("sasl.kerberos.kinit.cmd", _T.STRING, "/usr/bin/kinit", dynamic=True),
        _Row("sasl.kerberos.min.time.before.relogin", _T.LONG, "60000", dynamic=True),
        _Row("sasl.kerberos.principal.to.local.rules", _T.LIST, "DEFAULT", dynamic=True),
        _Row("sasl.kerberos.service.name", _T.STRING, None, dynamic=True),
        _Row("sasl.kerberos.ticket.renew.jitter", _T.DOUBLE, "0.05", dynamic=True),
        _Row("sasl.kerberos.ticket.renew.window.factor", _T.DOUBLE, "0.8", dynamic=True),
        _Row("sasl.login.connect.timeout.ms", _T.INT, None),
        _Row("sasl.login.read.timeout.ms", _T.INT, None),
        _Row("sasl.login.refresh.buffer.seconds", _T.SHORT, "300", dynamic=True),
        _Row("sasl.login.refresh.min.period.seconds", _T.SHORT, "60", dynamic=True),
        _Row("sasl.login.refresh.window.factor", _T.DOUBLE, "0.8", dynamic=True),
        _Row("sasl.login.refresh.window.jitter", _T.DOUBLE, "0.05", dynamic=True),
        _Row("sasl.login.retry.backoff.max.ms", _T.LONG, "10000"),
        _Row("sasl.login.retry.backoff.ms", _T.LONG, "100"),
        _Row("sasl.mechanism.controller.protocol", _T.STRING, "GSSAPI"),
        _Row("sasl.mechanism.inter.broker.protocol", _T.STRING, "GSSAPI", dynamic=True),
        _Row("sasl.oauthbearer.assertion.algorithm", _T.STRING, "RS256"),
        _Row("sasl.oauthbearer.assertion.claim.aud", _T.STRING, None),
        _Row("sasl.oauthbearer.assertion.claim.exp.seconds", _T.INT, "300", low=0, high=86400),
        _Row("sasl.oauthbearer.assertion.claim.iss", _T.STRING, None),
        _Row("sasl.oauthbearer.assertion.claim.jti.include", _T.BOOLEAN, "false"),
        _Row("sasl.oauthbearer.assertion.claim.nbf.seconds", _T.INT, "60", low=0, high=3600),
        _Row("sasl.oauthbearer.assertion.claim.sub", _T.STRING, None),
        _Row("sasl.oauthbearer.assertion.file", _T.STRING, None),
        _Row("sasl.oauthbearer.assertion.private.key.file", _T.STRING, None),
        _Row("sasl.oauthbearer.assertion.private.key.passphrase", _T.PASSWORD, None),
        _Row("sasl.oauthbearer.assertion.template.file", _T.STRING, None),
        _Row("sasl.oauthbearer.client.credentials.client.id", _T.STRING, None),
        _Row("sasl.oauthbearer.client.credentials.client.secret", _T.PASSWORD, None),
        _Row("sasl.oauthbearer.scope", _T.STRING, None),
        _Row("sasl.oauthbearer.token.endpoint.url", _T.STRING, None),
    ),
    *_keys(
        Effect.IDLE,
        "the issuer of tokens is always checked",
        _Row("sasl.oauthbearer.allow.unverified.issuer", _T.BOOLEAN, "false"),
    ),
    *_keys(
        Effect.IDLE,
        "delegation tokens are not supported",
        _Row("delegation.token.expiry.check.interval.ms", _T.LONG, "3600000", low=1),
        _Row("delegation.token.expiry.time.ms", _T.LONG, "86400000", low=1),
        _Row("delegation.token.max.lifetime.ms", _T.LONG, "604800000", low=1),
    ),
]
