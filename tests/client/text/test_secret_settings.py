"""Secrets are hidden by the names of their settings, and nothing else is."""

import pytest

from pegel.text.secret_settings import HIDDEN, holds_secret, without_secrets
from pegel_controller.config import BROKER_CONFIGS, ConfigType
from pegel_controller.config.foreign_keys import FOREIGN_BROKER_CONFIGS

SECRETS = [
    "sasl.password",
    "SASL.Password",
    "sasl.oauthbearer.client.secret",
    "sasl.oauthbearer.config",
    "sasl.oauthbearer.assertion.private.key.passphrase",
    "ssl.key.pem",
    "ssl.keystore.password",
    "listener.name.external.plain.sasl.jaas.config",
]


@pytest.mark.parametrize("name", SECRETS)
def test_a_secret_is_hidden_in_each_form(name):
    words = ["--client-set", f"{name}=a=b\nc", f"--set={name}=x", f" {name} = x"]
    hidden = ["--client-set", f"{name}={HIDDEN}", f"--set={name}={HIDDEN}", f" {name} ={HIDDEN}"]
    assert without_secrets(words) == hidden
    assert without_secrets({"settings": {name: "x"}}) == {"settings": {name: HIDDEN}}


def test_other_settings_stay():
    setup = {"keys": 5, "set": ["linger.ms=5", "ssl.key.location=/k", "--password-file=/p"]}
    assert without_secrets(setup) == setup


def test_of_a_brokers_settings_exactly_the_passwords_are_secrets():
    for key in *BROKER_CONFIGS.values(), *FOREIGN_BROKER_CONFIGS:
        assert holds_secret(key.name) == (key.type is ConfigType.PASSWORD), key.name


@pytest.mark.parametrize(
    ("typed", "shown"),
    [
        ("sasl.password:x", f"sasl.password:{HIDDEN}"),
        ("sasl.password x", f"sasl.password {HIDDEN}"),
        ("ann:x@y@host:9092", f"ann:{HIDDEN}@host:9092"),
        ("https://ann:x@host/", f"https://ann:{HIDDEN}@host/"),
        ("https://ann@host/", "https://ann@host/"),
        ("[::1]:9092", "[::1]:9092"),
    ],
)
def test_a_secret_is_hidden_in_what_was_mistyped(typed, shown):
    assert without_secrets(typed) == shown
