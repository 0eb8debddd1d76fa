"""Requests to an S3-compatible store: its address, its keys, retries and errors.

Everything that depends on how ``obstore`` behaves is here. Needs the extra ``s3``.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import urlsplit

import obstore
from obstore.exceptions import AlreadyExistsError, BaseError, GenericError
from obstore.store import S3Store

from pegel.runtime.disks.disk import RealDisk
from pegel_addons.backups.storage.format import BackupError

if TYPE_CHECKING:
    from obstore import ObjectMeta, PutMode
    from obstore.store import ClientConfig

T = TypeVar("T")

_REGION = "us-east-1"
# How long a store may be silent; the library's default is 30 seconds for the whole request.
_TIMEOUT = timedelta(minutes=15)
# A download has no limit while bytes arrive, but the library wants one.
_DOWNLOAD_TIMEOUT = timedelta(days=1)
# The library does not see an upload's progress. So each started portion of this size gets the
# whole timeout, which is enough for 10 kbit/s.
_UPLOAD_PORTION_BYTES = 1 << 20
# Seconds before each further attempt: two minutes in all. A store that has never answered gets only
# the first few, because its address is probably wrong.
_PAUSES = (0.1, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 30.0, 30.0)
_FIRST_PAUSES = 3
# Some have the types of Python's own errors.
_ERRORS = (BaseError, OSError, ValueError)
_ENDPOINTS = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT")


class StoreError(BackupError):
    """``status``: that of the store's response, if there was one."""

    def __init__(self, message: str, status: int | None) -> None:
        super().__init__(message)
        self.status = status


class S3Client:
    """The objects in a folder of a bucket. Calls block, and raise StoreError."""

    def __init__(self, place: str, environment: Mapping[str, str]) -> None:
        """``place``: ``BUCKET/FOLDER``. Raises BackupError."""
        self.url = f"s3://{place}"
        self._has_answered = False
        self._closed = threading.Event()
        bucket, _, folder = place.partition("/")
        # Files that are saved on Windows leave a carriage return at the end of each value.
        variables = {name: value.strip() for name, value in environment.items()}
        self._bucket, self._prefix = bucket, folder.strip("/") or None
        self._config = _config(bucket, variables)
        self._options: ClientConfig = {
            "allow_http": self._config.get("endpoint", "").startswith("http://")
        }
        self._uploaders: dict[tuple[int, bool], S3Store] = {}
        self._needs_checksums = False
        try:
            if authority := variables.get("AWS_CA_BUNDLE"):
                self._options["root_certificate"] = RealDisk().read_file(authority)
            self._store = self._new_store({"timeout": _DOWNLOAD_TIMEOUT, "read_timeout": _TIMEOUT})
        except _ERRORS as error:
            raise self._failed(error) from None

    def list(self, folder: str) -> dict[str, datetime]:
        """All objects in a folder, each with the time when it was written, by the store's clock."""
        return self._list(folder, lambda one: one["last_modified"])

    def sizes(self, folder: str) -> dict[str, int]:
        return self._list(folder, lambda one: one["size"])

    def get(self, name: str) -> bytes:
        return self._retrying(lambda: self._get(name))

    def get_range(self, name: str, start: int, size: int) -> bytes:
        return self._retrying(
            lambda: bytes(obstore.get_range(self._store, name, start=start, length=size))
        )

    def put(self, name: str, content: bytes) -> None:
        self._retrying(lambda: self._put(name, content, "overwrite"))

    def put_if_absent(self, name: str, content: bytes) -> bool:
        """Write on the condition that there is no such object; whether it now has this content."""

        def attempt() -> bool:
            try:
                self._put(name, content, "create")
            except AlreadyExistsError as conflict:
                try:  # the response to an earlier attempt may have been lost
                    return self._get(name) == content
                except FileNotFoundError:  # status 409: another upload has not ended yet
                    raise conflict from None
            return True

        return self._retrying(attempt)

    def delete(self, name: str) -> None:
        self._retrying(lambda: obstore.delete(self._store, name))

    def close(self) -> None:
        """Give up requests that wait for their next attempt, and repeat no later ones."""
        self._closed.set()

    def _new_store(self, timeouts: ClientConfig, *, checksums: bool = False) -> S3Store:
        config: Any = self._config | ({"checksum_algorithm": "SHA256"} if checksums else {})
        return S3Store(
            self._bucket,
            prefix=self._prefix,
            config=config,
            client_options=self._options | timeouts,
            # The library repeats no conditional upload whose connection broke, and no request
            # that gets Amazon's RequestTimeout, but it does repeat those that cannot succeed.
            retry_config={"max_retries": 0},
        )

    def _list(self, folder: str, detail: Callable[[ObjectMeta], T]) -> dict[str, T]:
        def every_page() -> dict[str, T]:
            pages = obstore.list(self._store, prefix=folder)
            return {one["path"]: detail(one) for page in pages for one in page}

        return self._retrying(every_page)

    def _put(self, name: str, content: bytes, mode: PutMode) -> None:
        """A bucket with Object Lock refuses uploads without a checksum, and some stores refuse
        uploads with one. So checksums are sent once an upload has needed one."""

        def upload(*, checksums: bool) -> None:
            portions = 1 + len(content) // _UPLOAD_PORTION_BYTES
            if (key := (portions, checksums)) not in self._uploaders:
                timeouts: ClientConfig = {"timeout": portions * _TIMEOUT}
                self._uploaders[key] = self._new_store(timeouts, checksums=checksums)
            obstore.put(self._uploaders[key], name, content, mode=mode, use_multipart=False)

        try:
            upload(checksums=self._needs_checksums)
        except _ERRORS as error:
            is_refused = _status(error) == HTTPStatus.BAD_REQUEST and not _is_temporary(error)
            if self._needs_checksums or not is_refused:
                raise
            upload(checksums=True)
            self._needs_checksums = True

    def _get(self, name: str) -> bytes:
        return bytes(obstore.get(self._store, name).bytes())

    def _retrying(self, request: Callable[[], T]) -> T:
        pauses = iter(_PAUSES if self._has_answered else _PAUSES[:_FIRST_PAUSES])
        while True:
            try:
                result = request()
            except _ERRORS as error:
                pause = next(pauses, None)
                if pause is None or not _is_temporary(error) or self._closed.wait(pause):
                    raise self._failed(error) from None
            else:
                self._has_answered = True
                return result

    def _failed(self, error: Exception) -> StoreError:
        text = str(error).strip()
        reason = text.partition("\n")[0]
        if said := re.search("<Message>(.+?)</Message>", text):  # by the store, after the request
            reason = f"{reason.partition(': Error performing')[0]}: {said[1]}"
        elif "redirect without LOCATION" in text:
            reason = "the bucket is in another region: set AWS_REGION"
        elif "InvalidCertificate" in text:
            reason = _why_not_trusted(text, has_authority="root_certificate" in self._options)
        return StoreError(f"{self.url}: {reason}", _status(error))


def _why_not_trusted(text: str, *, has_authority: bool) -> str:
    """Explain the TLS library's error. It is stricter than OpenSSL, and so than curl and boto3."""
    if "CaUsedAsEndEntity" in text:
        return (
            "the store's certificate is that of an authority, which a server may not use: make it "
            "again with `openssl req -x509 -addext basicConstraints=critical,CA:FALSE`"
        )
    if "NotValidForName" in text:
        return "the store's certificate does not have this host among its subjectAltNames"
    if "Expired" in text or "NotValidYet" in text:
        return "the store's certificate has expired, or is not valid yet: check this host's clock"
    if has_authority:
        return "the store's certificate is not signed by an authority in the file AWS_CA_BUNDLE"
    return "the store's certificate is not trusted: name its authority in AWS_CA_BUNDLE"


def _config(bucket: str, variables: Mapping[str, str]) -> dict[str, Any]:
    """The library reads ``AWS_…`` from the process's environment as well; these take precedence."""
    key, secret = variables.get("AWS_ACCESS_KEY_ID"), variables.get("AWS_SECRET_ACCESS_KEY")
    # Without a key, the library would look for a server on the network that gives it one.
    if not bucket or not key or not secret:
        raise BackupError(
            "write s3://BUCKET/FOLDER, and set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, "
            "unless it is Amazon's, AWS_ENDPOINT_URL"
        )
    config: dict[str, Any] = {
        "access_key_id": key,
        "secret_access_key": secret,
        "region": variables.get("AWS_REGION") or variables.get("AWS_DEFAULT_REGION") or _REGION,
        "conditional_put": "etag",
        "disable_bulk_delete": True,  # not all stores have it, and files go one at a time anyway
    }
    if token := variables.get("AWS_SESSION_TOKEN"):
        config["session_token"] = token
    # The library panics at what does not fit into an address or a header.
    if not re.fullmatch(r"[\w.-]+", bucket, re.ASCII):
        raise BackupError(f"{bucket!r} is not the name of a bucket")
    if not re.fullmatch("[!-~]+", f"{key}{config['region']}{token or ''}"):
        raise BackupError(
            "AWS_ACCESS_KEY_ID, AWS_REGION or AWS_SESSION_TOKEN has a space or another character "
            "that does not belong there"
        )
    if name := next((name for name in _ENDPOINTS if name in variables), None):
        config["endpoint"] = config["aws_endpoint_url_s3"] = _endpoint(name, variables[name])
    return config


def _endpoint(name: str, url: str) -> str:
    """An empty one is refused too: the backup would go to Amazon by mistake."""
    try:
        parts = urlsplit(url)
        if (
            parts.scheme in {"http", "https"}
            and parts.hostname
            and parts.port != 0
            and " " not in url
        ):
            return parts.geturl()
    except ValueError:
        pass
    raise BackupError(f"{name} is {url!r}: write an address such as https://s3.example.org")


def _status(error: Exception) -> int | None:
    """The library tells it only in its message."""
    found = re.search(r"non-2xx status code: (\d{3})", str(error))
    return int(found[1]) if found else None


def _is_temporary(error: Exception) -> bool:
    status = _status(error)
    if status is None:  # the connection failed
        return isinstance(error, GenericError) and "HTTP error" in str(error)
    if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return status != HTTPStatus.NOT_IMPLEMENTED
    busy = {HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.CONFLICT, HTTPStatus.TOO_MANY_REQUESTS}
    return status in busy or "<Code>RequestTimeout</Code>" in str(error)
