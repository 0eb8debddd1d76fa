"""The headers of dead letters (KIP-1191), and the settings that make brokers write them.

All values are UTF-8 text, numbers too.
"""

from __future__ import annotations

PREFIX = "__dlq.errors."
# Where the job is.
TOPIC = f"{PREFIX}topic"
PARTITION = f"{PREFIX}partition"
OFFSET = f"{PREFIX}offset"
# The share group that gave it up, after how many deliveries, and why.
GROUP = f"{PREFIX}group"
DELIVERY_COUNT = f"{PREFIX}delivery.count"
MESSAGE = f"{PREFIX}message"
# Pegel's workers add these: where the job is, such as jobs-0@17, and how often it has failed.
# Earlier releases wrote only the first, and none of the above.
ORIGIN = "pegel.origin"
ATTEMPTS = "pegel.attempts"
# The job's id. With the prefix, earlier releases do not take it for one of the job's own headers.
ID = f"{PREFIX}pegel.id"
# The header in which a job that is sent back keeps that id.
JOB_ID = "pegel.job-id"

# Stored values, the same as Kafka's: a reader of dead letters has only this header to tell the two
# causes apart.
REJECTED = "Offset rejected by client."
EXHAUSTED = "Offset delivery count exceeded the threshold."

# The setting of a group that names its dead-letter topic, and the first share.version that has it.
TOPIC_SETTING = "errors.deadletterqueue.topic.name"
SHARE_VERSION = 2
