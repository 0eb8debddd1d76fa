"""Client for a schema registry. Blocks: call it from a thread."""

from __future__ import annotations

import json
from base64 import b64encode
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple, TypedDict, TypeVar
from urllib.parse import quote, unquote, urlsplit, urlunsplit

from pegel.errors import SchemaRegistryError
from pegel.runtime.clock import RealClock, give_way
from pegel.runtime.networks.web import WebError, fetch, wrong_url

# Seconds allowed for fetching a schema with all of its references.
TIMEOUT = 3.0
# Maximum number of files that a schema can refer to.
REFERENCES_MAX = 100
PROTOBUF = "PROTOBUF"

T = TypeVar("T")

# Bytes of a response: the largest schema that registries take, with the escapes of JSON.
_ANSWER_BYTES_MAX = 4 << 20
# Status codes of a registry that is busy or unavailable, also behind a proxy. Confluent's clients
# try again after the same ones.
_BUSY = {408, 429, 500, 502, 503, 504}
# Seconds before each further attempt.
_RETRY_PAUSES = (0.05, 0.2)
# Status codes for a schema that is invalid, or incompatible with earlier versions.
_REFUSED = {409, 422}


class SilentRegistryError(SchemaRegistryError):
    """The registry does not respond, or is too busy."""

    default_retriable = True


class _NotFoundError(SchemaRegistryError):
    """The registry answers 404."""


@dataclass(frozen=True, slots=True)
class Source:
    """A registered schema, and those it refers to, by the names it uses for them.

    ``serialized`` means compiled Protobuf instead of source text. Each reference is listed after
    its own references.
    """

    kind: str
    text: str
    references: tuple[tuple[str, str], ...] = ()
    serialized: bool = False

    @property
    def size(self) -> int:
        return len(self.text) + sum(len(text) for _, text in self.references)


class Version(NamedTuple):
    """A version of a subject as it is registered; ``references`` are name, subject and version."""

    id: int
    kind: str
    text: str
    references: list[tuple[str, str, int]]


def without_login(url: str) -> tuple[str, str]:
    """The URL without credentials, and the ``user:password`` that it contained, or "".

    Raises:
        ValueError: the URL is invalid. The message does not quote the URL, which may contain a
            password.
    """
    try:
        parts = urlsplit(url)
    except ValueError:
        parts = urlsplit("")
    if parts.scheme not in {"http", "https"}:
        raise ValueError("that is not the URL of a schema registry: write https://…")
    login, _, host = parts.netloc.rpartition("@")
    return urlunsplit((parts.scheme, host, parts.path.rstrip("/"), "", "")), unquote(login)


class New(TypedDict):
    """A schema to register, as in the registry's API."""

    schema: str
    schemaType: str
    references: list[dict[str, str | int]]


class Registry:
    """A registry client; the login is ``user_info`` (``user:password``) or part of ``url``."""

    def __init__(self, url: str, user_info: str = "") -> None:
        """Raises ValueError if the URL is invalid, or if it would send the password unencrypted."""
        self.url, login = without_login(url)
        user_info = user_info or login
        if problem := wrong_url(self.url, secret=bool(user_info)):
            raise ValueError(problem)
        proof = b64encode(user_info.encode()).decode()
        headers = {"Authorization": f"Basic {proof}"} if user_info else {}
        headers["Content-Type"] = "application/vnd.schemaregistry.v1+json"
        self._fetch = partial(
            fetch, headers=headers, secret=bool(user_info), bytes_max=_ANSWER_BYTES_MAX
        )
        self._until = 0.0

    def __repr__(self) -> str:
        return f"Registry({self.url!r})"

    def schema(self, name: int | str) -> Source:
        """Get a schema by its id or GUID. Raises SchemaRegistryError."""
        self._until = RealClock().monotonic() + TIMEOUT
        path = f"/schemas/{'ids' if isinstance(name, int) else 'guids'}/{name}"
        found = self._ask(path)
        kind = str(found.get("schemaType") or "AVRO")
        if kind != PROTOBUF:
            return Source(kind, _text(found), tuple(self._references(found, "").items()))
        form = "format=serialized"  # compiled by the registry; some only have the source text
        try:
            compiled = _text(self._ask(f"{path}?{form}"))
            references = self._references(found, form)
        except SilentRegistryError:
            raise
        except SchemaRegistryError:
            return Source(kind, _text(found))
        texts = (compiled, *references.values())
        return Source(kind, compiled, tuple(references.items()), not any(map(_is_source, texts)))

    def latest(self, subject: str) -> tuple[int, Source]:
        """The id of a subject's newest schema, and the schema. Raises SchemaRegistryError."""
        self._until = RealClock().monotonic() + TIMEOUT
        found = self._ask(f"/subjects/{quote(subject, safe='')}/versions/latest")
        references = tuple(self._references(found, "").items())
        return _number(found, "id"), Source(
            str(found.get("schemaType") or "AVRO"), _text(found), references
        )

    def enter(self, subject: str, schema: New, *, register: bool) -> tuple[int, int]:
        """Return the id and version of a schema in a subject, adding it first if ``register``.

        Raises:
            SchemaRegistryError: the schema is not registered, or is incompatible with earlier
                versions.
        """
        self._until = RealClock().monotonic() + TIMEOUT
        path, body = f"/subjects/{quote(subject, safe='')}", json.dumps(schema).encode()
        if register:
            self._ask(f"{path}/versions", body, "id")
        found = self._ask(path, body, "version")
        return _number(found, "id"), _number(found, "version")

    def subjects(self) -> list[str]:
        """Return the names of all subjects. Raises SchemaRegistryError."""
        return self._list("/subjects", str)

    def versions(self, subject: str) -> list[int]:
        """Return a subject's version numbers in ascending order. Raises SchemaRegistryError."""
        return sorted(self._list(f"/subjects/{quote(subject, safe='')}/versions", int))

    def version(self, subject: str, number: int) -> Version:
        """Return a version of a subject, even if soft-deleted. Raises SchemaRegistryError."""
        self._until = RealClock().monotonic() + TIMEOUT
        found = self._ask(f"/subjects/{quote(subject, safe='')}/versions/{number}?deleted=true")
        kind = str(found.get("schemaType") or "AVRO")
        return Version(_number(found, "id"), kind, _text(found), self._listed(found))

    def level(self, subject: str) -> str:
        """The compatibility level that applies; "" if the registry does not say."""
        self._until = RealClock().monotonic() + TIMEOUT
        # Not every registry has the parameter, and not every user may see the levels.
        for path in (f"/config/{quote(subject, safe='')}?defaultToGlobal=true", "/config"):
            try:
                return str(self._ask(path, wanted="compatibilityLevel")["compatibilityLevel"])
            except SchemaRegistryError as error:
                if not isinstance(error, _NotFoundError):
                    break
        return ""

    def _list(self, path: str, kind: type[T]) -> list[T]:
        self._until = RealClock().monotonic() + TIMEOUT
        found = self._request(path)
        if not isinstance(found, list) or not all(isinstance(each, kind) for each in found):
            raise SchemaRegistryError(
                f"the response of {self.url} is not a list: is it a schema registry?"
            )
        return found

    def _listed(self, document: dict[str, Any]) -> list[tuple[str, str, int]]:
        """The direct references of a schema."""
        try:
            return [
                (str(each["name"]), str(each["subject"]), int(each["version"]))
                for each in document.get("references") or ()
            ]
        except (LookupError, TypeError, ValueError):
            raise SchemaRegistryError(f"the response of {self.url} contains no schema") from None

    def _references(
        self, document: dict[str, object], form: str, known: dict[str, str] | None = None
    ) -> dict[str, str]:
        known = {} if known is None else known
        for name, subject, version in self._listed(document):
            path = f"/subjects/{quote(subject, safe='')}/versions/{version}"
            if name in known:
                continue
            if len(known) >= REFERENCES_MAX:
                raise SchemaRegistryError(f"it refers to more than {REFERENCES_MAX} others")
            known[name] = ""  # in case of a circular reference
            # Records stay readable when the subject of a reference is soft-deleted.
            found = self._ask(f"{path}?deleted=true&{form}".removesuffix("&"))
            self._references(found, form, known)
            del known[name]
            known[name] = _text(found)
        return known

    def _ask(
        self, path: str, body: bytes | None = None, wanted: str = "schema"
    ) -> dict[str, object]:
        found = self._request(path, body)
        if not isinstance(found, dict) or not isinstance(found.get(wanted), str | int):
            raise SchemaRegistryError(
                f"the response of {self.url} contains no schema: is it a schema registry?"
            )
        return found

    def _request(self, path: str, body: bytes | None = None) -> object:
        """Return the parsed JSON response, or None if the response is not JSON."""
        try:
            return json.loads(self._fetch_with_retries(path, body))
        except WebError as error:
            if error.status == 404:
                raise _NotFoundError("the schema registry has no such schema") from None
            if error.status in {401, 403}:
                raise SchemaRegistryError(
                    f"the schema registry denies access ({error.status}): check the user and the "
                    "password"
                ) from None
            if error.status in _REFUSED:
                raise SchemaRegistryError(
                    f"the schema registry refuses the schema: {_reason(error)}"
                ) from None
            kind = SilentRegistryError if error.status in {0, *_BUSY} else SchemaRegistryError
            raise kind(f"the schema registry did not return the schema: {error}") from None
        except (ValueError, RecursionError):
            return None

    def _fetch_with_retries(self, path: str, body: bytes | None) -> bytes:
        """Retry while the registry is busy; registering a schema again returns the same id."""
        pauses = list(_RETRY_PAUSES)
        while (left := self._until - RealClock().monotonic()) > 0:
            try:
                return self._fetch(self.url + path, body, timeout=left)
            except WebError as error:
                if error.status not in _BUSY or not pauses:
                    raise
            give_way(pauses.pop(0))
        raise SilentRegistryError("the request to the schema registry timed out")


def _reason(error: WebError) -> str:
    with suppress(ValueError, LookupError, TypeError):
        return f"{json.loads(error.body)['message']:.1000}"
    return str(error)


def _number(document: dict[str, object], name: str) -> int:
    found = document.get(name)
    if type(found) is not int:
        raise SchemaRegistryError(f"the response of the schema registry has no {name}")
    return found


def _text(document: dict[str, object]) -> str:
    return str(document["schema"])


def _is_source(text: str) -> bool:
    """Whether it is the source of a .proto file rather than a compiled one in base64."""
    return any(mark in text for mark in (";", "{", " "))
