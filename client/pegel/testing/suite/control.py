"""A request that the test itself inspects, and can answer. Pure."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.error_responses import refusal
from pegel.protocol.messages import RESPONSES
from pegel.protocol.schema import Message
from pegel.testing.suite.argument_checks import checked
from pegel.testing.suite.messages.plan import RequestAction, Rule
from pegel.testing.suite.messages.responses import error_named


@checked
class Request:
    """A request in transit. If the test does not decide anything, it is forwarded unchanged.

    Attributes:
        name: Kafka's name for the request, such as "Produce".
        client: the client's name for itself (client.id).
        message: the request's fields, named as in Kafka's protocol guide but in snake case, with
            the names that the test knows: ``request.message.topic_data[0].name``.
    """

    def __init__(self, message: Message, client: str, find_broker: Callable[[], int]) -> None:
        self.name = APIS[message.api_key].name
        self.client = client
        self.message: Any = message  # its class depends on `name`
        self._find_broker = find_broker
        # What the test decided: a rule, or a response.
        self.rule: Rule | None = None
        self.response: Message | None = None

    @property
    def broker(self) -> int:
        """The id of the broker that the request is sent to."""
        return self._find_broker()

    def fail(self, error: str | int) -> None:
        """Reject the request with this error, by Kafka's name or number; it is not executed."""
        self._decide(RequestAction.FAIL, error=error)

    def delay(self, seconds: float) -> None:
        """Execute the request immediately, but delay the response."""
        self._decide(RequestAction.LATE, seconds=seconds)

    def lose_answer(self) -> None:
        """Execute the request, but break the connection before the response."""
        self._decide(RequestAction.LOSE)

    def refusal(self, error: str | int) -> Message:
        """Return a response with this error for every item, to modify and pass to ``answer``."""
        return refusal(self.message, error_named(error))

    def answer(self, response: Message) -> None:
        """Send the client this response; the request is not executed."""
        expected = RESPONSES[self.message.api_key]
        if not isinstance(response, expected):
            raise TypeError(
                f"response must be a {expected.__name__}, as request.refusal(error) returns it, "
                f"not {response!r:.200}"
            )
        self.response = response

    def _decide(self, action: RequestAction, error: str | int = 0, seconds: float = 0.0) -> None:
        key = ApiKey(self.message.api_key)
        self.rule = Rule(key, action, 1, error_named(error), seconds)

    def __repr__(self) -> str:
        return f"<{self.name} of {self.client}>"
