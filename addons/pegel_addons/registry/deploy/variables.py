"""The variables of ``confluentinc/cp-schema-registry`` that the registry does not follow.

Names are without ``SCHEMA_REGISTRY_``. A variable is refused if the registry would be less
protected without it, or would judge schemas differently. For all others, the log says why they
have no effect.
"""

from __future__ import annotations

import re
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Unfollowed:
    """Variables that are treated alike; both patterns have to match in full.

    Attributes:
        harmless: the values with which the registry starts, in any letter case.
    """

    names: str
    why: str
    harmless: str = "(?s:.*)"

    def allows(self, value: str) -> bool:
        return not value or re.fullmatch(self.harmless, value, re.IGNORECASE) is not None


_TABLE = (
    Unfollowed(
        r"(SCHEMA_REGISTRY_|INIT_)?RESOURCE_EXTENSION_CLASS(ES)?|KAFKASTORE_UPDATE_HANDLERS"
        r"|REST_SERVLET_INITIALIZOR_CLASSES|SCHEMA_PROVIDERS|.*_AUTHORIZER_CLASS",
        "Pegel cannot load Java classes",
        harmless="",
    ),
    Unfollowed("METADATA_ENCODER_(OLD_)?SECRET", "metadata is not encrypted", harmless=""),
    Unfollowed("ENABLE_FIPS(_MODE)?", "there is no FIPS mode", harmless="false"),
    Unfollowed(
        "MODE_MUTABILITY",
        "whoever has the right alter-configs on the cluster can change modes",
        harmless="true",
    ),
    Unfollowed("SCHEMA_VALIDATE_NEW_SCHEMAS", "new schemas are always validated", harmless="true"),
    Unfollowed(
        "SCHEMA_VALIDATE_FIELDS|SCHEMA_REJECT_EMPTY_SUBJECT|REFERENCE_VERSIONS_STRICT",
        "the registry does not have this check",
        harmless="false",
    ),
    Unfollowed(
        "(KAFKASTORE_)?SSL_ENABLED_PROTOCOLS",
        "TLS 1.2 and 1.3 are both allowed, and no others",
        harmless=r".*TLSv1\.2.*",
    ),
    Unfollowed(
        "KAFKASTORE_TOPIC_REPLICATION_FACTOR",
        "a new topic gets three replicas, or the brokers' default if there are fewer brokers",
        harmless="[123]",
    ),
    Unfollowed("PORT", "the port is that of SCHEMA_REGISTRY_LISTENERS"),
    Unfollowed("PORT_.*|SERVICE_.*", "Kubernetes sets these for a service"),
    Unfollowed(
        "(LEADER|MASTER)_.*|(SCHEMA_REGISTRY_)?(INTER_INSTANCE_.*|GROUP_ID)|KAFKAGROUP_.*"
        "|KAFKASTORE_GROUP_ID|HOST_PORT",
        "instances of the registry have no leader, and each of them writes",
    ),
    Unfollowed(
        "ACCESS_CONTROL_.*", "browsers cannot call the registry from the page of another site"
    ),
    Unfollowed(
        "AUTHENTICATION_(REALM|ROLES|SKIP_PATHS)", "users and ACLs are those of the cluster"
    ),
    Unfollowed(
        "KAFKASTORE_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM",
        "a broker's certificate always has to contain its name",
    ),
    Unfollowed(
        "(KAFKASTORE_)?SSL_(CIPHER_SUITES|PROTOCOL|PROVIDER|.*MANAGER_ALGORITHM)",
        "TLS has the defaults of Python and OpenSSL",
    ),
    Unfollowed("(KAFKASTORE_)?SSL_KEY_PASSWORD", "a key has the password of its store"),
    Unfollowed("(KAFKASTORE_)?(SSL|SASL)_.*", "the protocol of this connection does not use it"),
    Unfollowed("KAFKASTORE_CONNECTION_URL", "the bootstrap servers take precedence"),
    Unfollowed(
        ".*_TIMEOUT_MS|SCHEMA_CACHE_.*|SIZE_LIMIT_FILTER_.*|.*_SEARCH_(DEFAULT|MAX)_LIMIT",
        "the registry has its own timeouts and limits",
    ),
    Unfollowed(
        "(.*_)?OPTS|JMX_.*|LOG4J.*|DEBUG|METRICS?_.*", "there is no JVM; metrics are at /metrics"
    ),
)
_UNKNOWN = Unfollowed(".*", "the registry has no such setting")


def treatment(name: str) -> Unfollowed:
    return next((row for row in _TABLE if re.fullmatch(row.names, name)), _UNKNOWN)
