"""The messages of SCRAM: what RFC 5802 and Apache Kafka accept, and what they refuse."""

import base64
import hashlib
import hmac
import random

import pytest
import scramp

from pegel.security.scram import MIN_ITERATIONS, Mechanism, derive_keys, salt_password
from pegel.security.scram_exchange import (
    ScramClient,
    ScramError,
    ScramServer,
    Verifier,
    WrongProofError,
)

SHA256 = Mechanism.SCRAM_SHA_256
SALT = base64.b64decode("W22ZaJ0SNY7soEsUEjb6gQ==")


def server_of(user="alice", password="pencil", mechanism=SHA256, nonce="server"):
    keys = derive_keys(mechanism, salt_password(mechanism, password, SALT, MIN_ITERATIONS))
    return ScramServer(mechanism, {user: Verifier(SALT, MIN_ITERATIONS, keys)}.get, nonce)


def log_in(
    header="n,,", bare="n=alice,r=own", final="c={header},r={nonce}", password=b"pencil", cut=None
):
    """Log in with messages of the caller's choice, and return the user."""
    server = server_of()
    challenge = server.step(f"{header}{bare}".encode()).decode()
    nonce = challenge.split(",")[0].removeprefix("r=")
    final = final.format(header=base64.b64encode(header.encode()).decode(), nonce=nonce)
    salted = hashlib.pbkdf2_hmac("sha256", password, SALT, MIN_ITERATIONS)
    key = hmac.digest(salted, b"Client Key", "sha256")
    transcript = f"{bare},{challenge},{final}".encode()
    signature = hmac.digest(hashlib.sha256(key).digest(), transcript, "sha256")
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))[:cut]
    server.step(f"{final},p=".encode() + base64.b64encode(proof))
    return server.user


def test_both_ends_send_the_example_of_rfc_7677():
    client = ScramClient(SHA256, "user", "pencil", "rOprNGfwEbeRWgbNEkqO")
    server = server_of("user", nonce="%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0")
    final = client.final(server.step(client.first().encode()).decode())
    assert final.endswith(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
    last = server.step(final.encode()).decode()
    assert last == "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
    client.verify(last)


def test_both_ends_escape_commas_and_equals_signs_in_a_name():
    client, server = ScramClient(SHA256, "a,b=2C", "pencil", "own"), server_of("a,b=2C")
    assert client.first() == "n,,n=a=2Cb=3D2C,r=own"
    server.step(client.final(server.step(client.first().encode()).decode()).encode())
    assert server.user == "a,b=2C"


@pytest.mark.parametrize("mechanism", list(Mechanism))
def test_the_client_logs_in_at_an_independent_server(mechanism):
    theirs = scramp.ScramMechanism(mechanism.sasl_name)
    server = theirs.make_server({"a,b=c": theirs.make_auth_info("pencil")}.get)
    client = ScramClient(mechanism, "a,b=c", "pencil", "own")
    server.set_client_first(client.first())
    server.set_client_final(client.final(server.get_server_first()))
    client.verify(server.get_server_final())


@pytest.mark.parametrize(
    "messages",
    [
        {"bare": "n=alice,r=own,tokenauth=false"},
        {"bare": "n=alice,r=own,tokenauth=nil"},
        {"bare": "n=alice,r=own,x=1,traceId=a=b c"},
        {"header": "y,,"},
        {"header": "n,a=alice,"},
        {"header": "n,a=alice,", "final": "c=biws,r={nonce}"},
        {"final": "c={header},r={nonce},extension=1"},
        {"final": "c={header},r=own{nonce}"},
    ],
    ids=str,
)
def test_a_valid_form_works_with_the_right_password_only(messages):
    assert log_in(**messages) == "alice"
    with pytest.raises(WrongProofError):
        log_in(**messages, password=b"wrong")


@pytest.mark.parametrize(
    "messages",
    [
        {"bare": "n=alice,r=own,tokenauth=true"},
        {"bare": "n=alice,r=own,tokenauth=TRUE"},
        {"bare": "m=needed,n=alice,r=own"},
        {"bare": "n=alice,r=own,m=needed"},
        {"bare": "n=alice,r=own,empty="},
        {"bare": "n=alice,r=own,"},
        {"bare": "n=alice,r="},
        {"bare": "n=al=ice,r=own"},
        {"bare": "n=Alice,r=own"},
        {"bare": "r=own,n=alice"},
        {"header": "n,a=admin,"},
        {"header": "p=tls-unique,,"},
        {"header": "y,,", "final": "c=biws,r={nonce}"},
        {"final": "c={header},r=own"},
        {"final": "c={header},r={nonce}more"},
        {"cut": 31},
        {"cut": 0},
    ],
    ids=str,
)
def test_an_invalid_form_is_refused_despite_the_right_password(messages):
    with pytest.raises(ScramError):
        log_in(**messages)


def test_names_and_passwords_count_byte_for_byte():
    chance = random.Random(1)
    letters = "a1,= =2C=3D\t₹🔑\ufe0fא\u00a0\u00ad²e\u0301é"
    for _ in range(40):
        user, password = ("".join(chance.choices(letters, k=6)) for _ in range(2))
        client, server = ScramClient(SHA256, user, password, "own"), server_of(user, password)
        final = client.final(server.step(client.first().encode()).decode())
        client.verify(server.step(final.encode()).decode())
        assert server.user == user
    with pytest.raises(WrongProofError):
        log_in(password="pen\u00adcil".encode())  # SASLprep would drop the soft hyphen


@pytest.mark.parametrize(
    "challenge",
    [
        "r=own,s=c2FsdA==,i=4096",
        "r=other1,s=c2FsdA==,i=4096",
        "r=own1,s=c2FsdA==,i=1",
        "r=own1,s=c2FsdA==,i=2000000000",
        "m=needed,r=own1,s=c2FsdA==,i=4096",
        "e=other-error",
    ],
)
def test_the_client_sends_no_proof_for_an_unsafe_challenge(challenge):
    with pytest.raises(ScramError):
        ScramClient(SHA256, "alice", "pencil", "own").final(challenge)


@pytest.mark.parametrize("last", ["v=", "v=c2FsdA==", "e=invalid-proof", ""])
def test_the_client_refuses_a_server_that_does_not_know_the_password(last):
    client = ScramClient(SHA256, "alice", "pencil", "own")
    client.final("r=own1,s=c2FsdA==,i=4096")
    with pytest.raises(ScramError):
        client.verify(last)


def test_a_changed_byte_fails_the_login_with_a_scram_error():
    chance, client = random.Random(2), ScramClient(SHA256, "alice", "pencil", "own")
    first = client.first().encode()
    messages = [first, client.final(server_of().step(first).decode()).encode()]
    for _ in range(100):
        changed = [bytearray(message) for message in messages]
        message = chance.choice(changed)
        # The last two characters of the proof hold its padding.
        message[chance.randrange(len(message) - 2)] ^= chance.randrange(1, 256)
        server = server_of()
        with pytest.raises(ScramError):
            list(map(server.step, map(bytes, changed)))
        assert server.user is None
