"""The forms of the nonce in the last SCRAM message: the standard's, and that of old librdkafka."""

import base64
import hashlib
import hmac

import pytest

from dev.support.node import running_node
from pegel.protocol.errors import ErrorCode
from tests.broker.network.sasl_requests import SETTINGS, exchange, is_served, shake

OWN = "a" * 32
FIRST = f"n=alice,r={OWN}"
STANDARD, REPEATED = "{whole}", "{own}{whole}"
FAILED = ErrorCode.SASL_AUTHENTICATION_FAILED


async def begin(node, bits=256):
    client = await node.connect()
    await shake(client, f"SCRAM-SHA-{bits}")
    return client, bytes((await exchange(client, f"n,,{FIRST}".encode())).auth_bytes).decode()


def conclude(challenge, form, *, signed_form=None, password=b"a secret", bits=256):
    """Return the client's last message, and the signature that it expects from the broker."""
    given, digest = dict(field.split("=", 1) for field in challenge.split(",")), f"sha{bits}"
    nonces = {"own": OWN, "whole": given["r"], "server": given["r"].removeprefix(OWN)}
    salted = hashlib.pbkdf2_hmac(digest, password, base64.b64decode(given["s"]), int(given["i"]))
    signed = f"{FIRST},{challenge},c=biws,r={(signed_form or form).format(**nonces)}".encode()
    key = hmac.digest(salted, b"Client Key", digest)
    signature = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
    verifier = hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest)
    last = f"c=biws,r={form.format(**nonces)},p={proof}"
    return last.encode(), b"v=" + base64.b64encode(verifier)


@pytest.mark.parametrize("bits", [256, 512])
@pytest.mark.parametrize("form", [STANDARD, REPEATED])
async def test_both_forms_log_in_once_and_cannot_be_replayed(form, bits):
    async with running_node(**SETTINGS) as node:
        client, challenge = await begin(node, bits)
        last, verifier = conclude(challenge, form, bits=bits)
        answer = await exchange(client, last)
        assert (answer.error_code, bytes(answer.auth_bytes)) == (0, verifier)
        assert await is_served(client)
        replaying, _ = await begin(node, bits)
        assert (await exchange(replaying, last)).error_code == FAILED


async def test_no_further_form_is_accepted():
    forms = ["{own}{own}{whole}", "x{whole}", "{whole}{own}", "{own}{whole}x", "{whole}{whole}"]
    async with running_node(**SETTINGS) as node:
        for form in [*forms, "{own}", "{own}{own}", "{server}"]:
            client, challenge = await begin(node)
            last, _ = conclude(challenge, form)
            assert (await exchange(client, last)).error_code == FAILED, form


@pytest.mark.parametrize(
    ("form", "wrong"),
    [
        (REPEATED, {"signed_form": STANDARD}),
        (STANDARD, {"signed_form": REPEATED}),
        (REPEATED, {"password": b"another"}),
    ],
)
async def test_the_proof_covers_the_password_and_the_message_as_it_was_sent(form, wrong):
    async with running_node(**SETTINGS) as node:
        client, challenge = await begin(node)
        last, _ = conclude(challenge, form, **wrong)
        assert (await exchange(client, last)).error_code == FAILED
