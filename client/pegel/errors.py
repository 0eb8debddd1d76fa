"""The client's exceptions, each with Kafka's error code and whether a retry can help."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from contextvars import ContextVar

from pegel.protocol.errors import ErrorCode, Result
from pegel.protocol.fixed_texts import is_unnamed_denial, missing_right, why_fenced


class PegelError(Exception):
    """Base class of all errors.

    Attributes:
        code: Kafka's error code; an error that did not come from a broker has the closest code, or
            ``UNKNOWN_SERVER_ERROR``.
        retriable: the same call may succeed later without any change.
        may_be_written: in the error of a send, whether a record may be in the log, now or later. If
            not, sending it again cannot duplicate it.
    """

    may_be_written = False
    default_code = ErrorCode.UNKNOWN_SERVER_ERROR
    default_retriable: bool | None = None

    def __init__(
        self, message: str, code: ErrorCode | None = None, retriable: bool | None = None
    ) -> None:
        super().__init__(message)
        self.code = self.default_code if code is None else code
        chosen = self.default_retriable if retriable is None else retriable
        self.retriable = self.code.retriable if chosen is None else chosen


def with_outcome(error: PegelError, may_be_written: bool) -> PegelError:
    """Return a copy of ``error`` with ``may_be_written`` set; the original may be shared."""
    copy = type(error).__new__(type(error), *error.args)
    vars(copy).update(vars(error), may_be_written=may_be_written)
    copy.__cause__ = error.__cause__
    if hasattr(error, "__notes__"):
        copy.__notes__ = list(error.__notes__)
    return copy


class ConnectionFailedError(PegelError):
    """The connection could not be made, or broke before the response arrived.

    Attributes:
        shut_out: the broker closed the connection at the first request; it may require credentials,
            or the server is not a Kafka broker.
    """

    shut_out = False
    _is_wrong_port = False  # a known service that is no broker has answered
    _attempts = ""  # if no broker answered: which ones were tried, and the last error
    default_code = ErrorCode.NETWORK_EXCEPTION
    default_retriable = True


class NoTokenError(ConnectionFailedError):
    """The token issuer does not currently provide a token to authenticate with."""


def is_shut_out(error: BaseException) -> bool:
    """Whether the error means that the broker closed the connection at the first request."""
    return isinstance(error, ConnectionFailedError) and error.shut_out


def hides_refusal(error: BaseException, last: BaseException | None) -> bool:
    """Whether ``error`` is only about a wrong port, while ``last`` is a broker's refusal."""
    return (
        isinstance(error, ConnectionFailedError)
        and error._is_wrong_port
        and isinstance(last, ConnectionFailedError)
        and last.shut_out
        and not last._is_wrong_port
    )


class RequestTimeoutError(PegelError):
    """No response arrived in time; the request may still take effect."""

    default_code = ErrorCode.REQUEST_TIMED_OUT
    default_retriable = True


class UnsupportedVersionError(PegelError):
    """The broker does not support this request: it is too old, or a different implementation."""

    default_code = ErrorCode.UNSUPPORTED_VERSION
    default_retriable = False


class BrokerError(PegelError):
    """A broker responded with an error code."""


def is_better_reason(
    error: PegelError, last: PegelError | None, *, left: float, timeout: float
) -> bool:
    """Whether to report ``error`` instead of ``last`` if the call times out.

    ``left`` of ``timeout`` seconds remained when the request was sent. In the last tenth, the last
    second, and the last half of a short call, only an error from a broker counts: a retry that
    merely ran out of time says nothing about the cause.
    """
    if hides_refusal(error, last):
        return False
    enough = max(timeout / 10, min(timeout / 2, 1.0))
    return last is None or left > enough or isinstance(error, BrokerError)


class NoControllerError(BrokerError):
    """There is no active controller: nothing can be changed, and brokers' metadata may be stale.

    Attributes:
        silent: the controllers that do not respond, with their addresses, by node id.
        reason: why there is no active controller, such as how many have to respond.
    """

    default_code = ErrorCode.REQUEST_TIMED_OUT

    def __init__(self, silent: Mapping[int, str], voters: int) -> None:
        self.silent = dict(silent)
        names = " and ".join(f"{i} ({at})" for i, at in sorted(silent.items()))
        many = len(silent) != 1
        self.reason = (
            f"controller{'s' * many} {names} {'do' if many else 'does'} not answer, and "
            f"{voters // 2 + 1} of {voters} have to"
            if silent
            else "all of them answer, but none is elected yet; if most have lost their disks, none "
            "will be"
        )
        super().__init__(f"no controller leads: {self.reason}")


class TopicNotFoundError(BrokerError):
    """The topic or partition does not exist, or not yet.

    The error is ``retriable``, as in Kafka's own client, because the topic may just have been
    created.
    """

    default_code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    _missing_topic = ""  # set if the message only says that this topic has to be created


class TopicExistsError(BrokerError):
    """A topic with this name already exists."""

    default_code = ErrorCode.TOPIC_ALREADY_EXISTS


class OffsetOutOfRangeError(BrokerError):
    """The position is not in the log (any more), and no reset policy says where to continue."""

    default_code = ErrorCode.OFFSET_OUT_OF_RANGE


class LogTruncationError(BrokerError):
    """Records that were already read are gone: an unclean leader election lost them (KIP-320)."""

    default_code = ErrorCode.OFFSET_OUT_OF_RANGE


class DeliveryTimeoutError(PegelError):
    """A record was not acknowledged within ``delivery_timeout``; see ``may_be_written``."""

    default_code = ErrorCode.REQUEST_TIMED_OUT
    default_retriable = False


class RecordTooLargeError(BrokerError):
    """A record is larger than the topic's ``max.message.bytes`` or a limit of this client."""

    default_code = ErrorCode.MESSAGE_TOO_LARGE


class InvalidTopicError(BrokerError):
    """The topic name is invalid."""

    default_code = ErrorCode.INVALID_TOPIC_EXCEPTION


class AuthorizationError(BrokerError):
    """The user is authenticated, but not authorized for this operation.

    Attributes:
        resource: the name of the topic, group or transactional id; empty if it is not known.
    """

    resource = ""
    default_code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    _lacks_unknown_right = False  # whether a right is missing that the message cannot name


class AuthenticationError(BrokerError):
    """The broker rejects the credentials, or cannot prove that it knows them."""

    default_code = ErrorCode.SASL_AUTHENTICATION_FAILED
    default_retriable = False


class EncryptionError(AuthenticationError):
    """Only one side uses TLS, or one side does not trust the other's certificate."""

    default_code = ErrorCode.NETWORK_EXCEPTION


class CorruptResponseError(PegelError):
    """Records from a broker have a wrong checksum or cannot be decoded."""

    default_code = ErrorCode.CORRUPT_MESSAGE
    default_retriable = False


class UnsupportedFeatureError(PegelError):
    """This release does not support the feature; the message says what to do instead."""

    default_code = ErrorCode.INVALID_REQUEST
    default_retriable = False


class GroupError(BrokerError):
    """The group does not accept this consumer, or no longer does."""

    default_code = ErrorCode.UNKNOWN_MEMBER_ID


class CommitFailedError(GroupError):
    """Offsets were not committed: the group has rebalanced without this consumer.

    Another member may have read the same records; everything read since the last commit will be
    read again.
    """


class NoOffsetError(BrokerError):
    """The group has no committed offset for a partition, and ``offset_reset="none"``."""

    default_code = ErrorCode.OFFSET_OUT_OF_RANGE


class GroupNotFoundError(GroupError):
    """The group does not exist."""

    default_code = ErrorCode.GROUP_ID_NOT_FOUND


class GroupNotEmptyError(GroupError):
    """The group still has members."""

    default_code = ErrorCode.NON_EMPTY_GROUP


class ProducerFencedError(BrokerError):
    """A newer producer with the same transactional id or producer id has taken over."""

    default_code = ErrorCode.INVALID_PRODUCER_EPOCH


class RecordFencedError(BrokerError):
    """A fenced topic has refused a record whose fencing token belongs to a former lock owner.

    The program had lost the lock before it sent the record.
    """

    default_code = ErrorCode.INVALID_RECORD


class TransactionError(PegelError):
    """The operation is not valid in the current state of the producer's transaction."""

    default_code = ErrorCode.INVALID_TXN_STATE
    default_retriable = False


class TransactionAbortedError(TransactionError):
    """The transaction was not committed, and none of its records will be visible.

    It can be retried, unless the cause is permanent (see ``retriable``).
    """

    default_code = ErrorCode.TRANSACTION_ABORTABLE
    default_retriable = True


class BufferFullError(PegelError):
    """The producer's buffer stayed full for as long as the call may wait."""

    default_code = ErrorCode.REQUEST_TIMED_OUT
    default_retriable = True


class LockError(PegelError):
    """A lock or an election was used incorrectly."""

    default_code = ErrorCode.INVALID_REQUEST
    default_retriable = False


class LockTimeoutError(LockError):
    """The timeout expired while somebody else held the lock or led the election."""

    default_code = ErrorCode.REQUEST_TIMED_OUT
    default_retriable = True


class LockLostError(LockError):
    """The lock or leadership may have passed to somebody else: stop work, and acquire it again."""

    default_code = ErrorCode.UNKNOWN_MEMBER_ID
    default_retriable = True


class ClosedError(PegelError):
    """The client has been closed."""

    default_retriable = False


_BY_CODE: dict[int, type[BrokerError]] = {
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: TopicNotFoundError,
    ErrorCode.UNKNOWN_TOPIC_ID: TopicNotFoundError,
    ErrorCode.TOPIC_ALREADY_EXISTS: TopicExistsError,
    ErrorCode.OFFSET_OUT_OF_RANGE: OffsetOutOfRangeError,
    ErrorCode.GROUP_ID_NOT_FOUND: GroupNotFoundError,
    ErrorCode.NON_EMPTY_GROUP: GroupNotEmptyError,
    ErrorCode.INVALID_PRODUCER_EPOCH: ProducerFencedError,
    ErrorCode.PRODUCER_FENCED: ProducerFencedError,
    ErrorCode.MESSAGE_TOO_LARGE: RecordTooLargeError,
    ErrorCode.RECORD_LIST_TOO_LARGE: RecordTooLargeError,
    ErrorCode.INVALID_TOPIC_EXCEPTION: InvalidTopicError,
    ErrorCode.SASL_AUTHENTICATION_FAILED: AuthenticationError,
    ErrorCode.UNSUPPORTED_SASL_MECHANISM: AuthenticationError,
    ErrorCode.ILLEGAL_SASL_STATE: AuthenticationError,
}


# The command that grants a missing right.
ALLOW = "pegel rights allow"
# The user of the client that this task used last; "" if only the brokers know the user.
client_user: ContextVar[str] = ContextVar("client_user", default="")
# For each authorization error: the option of that command, and a placeholder for the resource.
_RESOURCES = {
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: ("", "TOPIC"),
    ErrorCode.GROUP_AUTHORIZATION_FAILED: ("--group ", "GROUP"),
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED: ("--transaction ", "ID"),
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: ("--cluster", ""),
}


_CODES = {code.value: code for code in ErrorCode}  # several times as fast as ErrorCode(number)


def to_error_code(code: int) -> ErrorCode:
    """The enum member for a code from the protocol; newer brokers may send codes unknown here."""
    return _CODES.get(code, ErrorCode.UNKNOWN_SERVER_ERROR)


def meaning(code: int) -> str:
    """What an error code from the protocol means, as a sentence."""
    known = to_error_code(code)
    if known != code:
        return f"the broker answered with error {code}, which this release does not know."
    return known.message


def error_name(code: int) -> str:
    """Kafka's name for an error, or its number."""
    known = to_error_code(code)
    return known.name if known == code else f"error {code}"


def left_out(what: str) -> BrokerError:
    """The error to raise if a broker's response does not contain what was asked for."""
    detail = "the broker returned no result for it: check whether it took effect"
    return broker_error(ErrorCode.UNKNOWN_SERVER_ERROR, what, detail)


def in_words(error: BaseException) -> str:
    """The error's message, or its type if it has none."""
    return str(error) or type(error).__name__


def broker_error(
    code: int, what: str, detail: str | None = None, *, needs: str = "", name: str = ""
) -> BrokerError:
    """The error for ``code``; ``what`` names its subject, ``detail`` is the broker's message.

    If access is denied, ``needs`` is the operation that the user lacks, and ``name`` is the
    resource.
    """
    known = to_error_code(code)
    text = (detail or meaning(code)).removesuffix(".")
    if known is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION and text == known.message.removesuffix("."):
        text = "the broker knows no such topic or partition"  # the usual cause is a typo
    if known in _RESOURCES:
        return _denied(known, what, text, needs, name)
    if known is ErrorCode.INVALID_RECORD and (why := why_fenced(text)) is not None:
        text = f"the write was fenced, and not stored: {why}"
        return RecordFencedError(f"{what}: {text} ({error_name(code)})", known)
    return _BY_CODE.get(known, BrokerError)(f"{what}: {text} ({error_name(code)})", known)


def check_result(result: Result, what: str, *, needs: str = "", name: str = "") -> None:
    """Raise the ``broker_error`` of a response, or of a part of one, if it has an error code."""
    if result.error_code:
        detail = getattr(result, "error_message", None)
        raise broker_error(result.error_code, what, detail, needs=needs, name=name)


def allowing(right: str, user: str = "") -> str:
    """The command that grants this right, by default to the user of the client."""
    user = user or client_user.get()
    return f"{ALLOW} {shlex.quote(user) if user else '<user>'} {right}"


def _denied(code: ErrorCode, what: str, text: str, needs: str, name: str) -> AuthorizationError:
    """Build an error that names the missing right and the command that grants it."""
    option, placeholder = _RESOURCES[code]
    user, lacks_right = "", True
    if told := missing_right(text):
        user = told.user
        needs = needs or re.sub(r"\B(?=[A-Z])", "-", told.operation).lower()
        name = name or told.name
    elif text != meaning(code).removesuffix(".") and not is_unnamed_denial(text):
        # There is another reason, such as brokers that are being upgraded.
        needs, lacks_right = "", False
    if needs:
        on = " on the cluster" if code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED else ""
        text = f'this user lacks the right "{needs}"{on}'
    text = f"{what}: {text} ({code.name})"
    if needs:
        resource = (
            f"{option}{shlex.quote(name) if name else placeholder}" if placeholder else option
        )
        command = allowing(f"{needs} {resource}", user)
        text += f"; an administrator can allow it with `{command}`"
    error = AuthorizationError(text, code)
    error.resource = name
    error._lacks_unknown_right = lacks_right and not needs
    return error


class DeserializationError(PegelError):
    """The ``key_deserializer`` or ``value_deserializer`` of a consumer failed.

    The deserializer's exception is the ``__cause__``.

    Attributes:
        topic, partition, offset: the position of the record.
        data: the key or value as it was written.
        retriable: true if the cause is temporary, as when a schema registry did not respond.
    """

    default_retriable = False
    topic = ""
    partition = offset = -1
    data: bytes | None = None


class SchemaRegistryError(PegelError):
    """The schema registry does not have this schema, refuses it, or does not respond.

    The error is ``retriable`` if the registry does not respond.
    """

    default_retriable = False


class ConcurrentReadError(PegelError):
    """Another thread or task is reading from this consumer; each needs a consumer of its own."""

    default_retriable = False
