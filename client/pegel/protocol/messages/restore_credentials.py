"""RestoreCredentials (API 20006), version 0: Pegel's own, sets what DescribeCredentials returned.

Kafka's AlterUserScramCredentials needs the salted password, which brokers do not keep.
"""

from __future__ import annotations

from pegel.protocol.messages.describe_credentials import StoredCredential
from pegel.protocol.schema import Message, Struct, array, int16, int32, string


class RestoreCredentialsRequest(Message):
    credentials: list[StoredCredential] = array(StoredCredential, "0+")


class RestoredUser(Struct):
    user: str = string("0+", names="user")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")


class RestoreCredentialsResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    results: list[RestoredUser] = array(RestoredUser, "0+")
