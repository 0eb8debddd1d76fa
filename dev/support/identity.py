"""An identity provider on loopback: a signing key, its tokens, and a token endpoint."""

from __future__ import annotations

import base64
import json
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qs

import jwt
from cryptography.hazmat.primitives.asymmetric import ec

from pegel.runtime.networks.threaded_http import ThreadedHttpServer

ISSUER, AUDIENCE = "http://identity.example", "pegel"


class SigningKey:
    """Created in a millisecond; ``public`` is its entry in a JWK set."""

    def __init__(self, key_id: str = "k1") -> None:
        self.key_id = key_id
        self._private = ec.generate_private_key(ec.SECP256R1())
        entry: dict[str, Any] = jwt.algorithms.ECAlgorithm.to_jwk(
            self._private.public_key(), as_dict=True
        )
        self.public = {**entry, "kid": key_id, "use": "sig", "alg": "ES256"}

    def token(self, user: str = "alice", lifetime: float = 3600, **claims: object) -> str:
        """Claims that are None are omitted."""
        now = time.time()
        own = {
            "sub": user,
            "iat": int(now) - 5,
            "exp": now + lifetime,
            "iss": ISSUER,
            "aud": AUDIENCE,
        }
        held = {name: value for name, value in {**own, **claims}.items() if value is not None}
        return jwt.encode(held, self._private, "ES256", headers={"kid": self.key_id})


def key_set(*keys: SigningKey) -> bytes:
    return json.dumps({"keys": [key.public for key in keys]}).encode()


class IdentityServer:
    """Knows one client, ``billing`` with the secret ``s3cret``; it is the issuer of its tokens."""

    def __init__(self) -> None:
        self.key = SigningKey()
        self.token_lifetime = 3600
        self.asked: list[str] = []  # requested paths
        self.is_away = False
        self.redirects_to = ""
        self.address = ""

    @property
    def keys_url(self) -> str:
        return f"{self.address}/keys"

    @property
    def token_url(self) -> str:
        return f"{self.address}/token"

    def answer(self, path: str, proof: str, form: str) -> tuple[int, bytes]:
        self.asked.append(path)
        if self.is_away:
            return 503, b"away"
        if path == "/keys":
            return 200, key_set(self.key)
        if path != "/token":
            return 404, b""
        if proof != "Basic " + base64.b64encode(b"billing:s3cret").decode():
            return 401, b'{"error": "invalid_client", "error_description": "who is that?"}'
        scope = parse_qs(form).get("scope", [""])[0]
        assert parse_qs(form)["grant_type"] == ["client_credentials"]
        token = self.key.token("billing", self.token_lifetime, scope=scope or None)
        told = {"access_token": token, "token_type": "bearer", "expires_in": self.token_lifetime}
        return 200, json.dumps(told).encode()


@contextmanager
def identity_server() -> Iterator[IdentityServer]:
    """Run it on a free port until the end of the block."""
    identity = IdentityServer()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            form = self.rfile.read(int(self.headers.get("Content-Length") or 0)).decode()
            status, body = identity.answer(self.path, self.headers.get("Authorization") or "", form)
            self.send_response(302 if identity.redirects_to else status)
            if identity.redirects_to:
                self.send_header("Location", identity.redirects_to)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, *_: object) -> None:
            pass

    server = ThreadedHttpServer(("127.0.0.1", 0), Handler)
    identity.address = f"http://127.0.0.1:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True)
    thread.start()
    try:
        yield identity
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
