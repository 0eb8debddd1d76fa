"""Kafka's scripts with which containers have a start command of their own."""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from pegel_deploy.files import read
from pegel_deploy.image import storage, volumes
from pegel_deploy.image.conventions import MOUNTED_FILE, voters_of
from pegel_deploy.image.environment import Prepared, prepare, variable_name
from pegel_deploy.image.scripts.connecting import Say, ScriptError, key_and_value
from pegel_deploy.local_cluster.layout import new_cluster_id

_SCRAM = re.compile(r"SCRAM-SHA-(?:256|512)=\[(.*)\]", re.DOTALL)
_CONTROLLER = re.compile(r"\d+@.+:\d+:[\w-]+")
# Users get a random salt, and the number of iterations that Kafka has by default.
_SCRAM_WITHOUT_EFFECT = ("salt", "iterations")


def server_start(name: str, arguments: list[str], say: Say) -> None:
    # This imports the whole broker, which health checks must not wait for.
    from pegel_deploy.image.start import run_container

    parser = argparse.ArgumentParser(f"{name}.sh")
    parser.add_argument("file", type=Path)
    parser.add_argument("--override", action="append", default=[], type=key_and_value)
    chosen = parser.parse_args(arguments)
    variables, text = _sources(chosen.file, say)
    variables |= {variable_name(key): value for key, value in chosen.override}
    sys.exit(run_container(variables, text))


def _sources(file: Path, say: Say) -> tuple[dict[str, str], str | None]:
    """The variables and the text from which a script takes its settings.

    Kafka's scripts read only their file. If that is missing, it is the one that another image would
    have written from the variables.
    """
    text = read(file) if file.exists() else None
    if not text:
        say(f"{file} is missing or empty, so the settings are those of the variables")
        return dict(os.environ), text
    kept = (name for name in ("CLUSTER_ID", "KAFKA_OPTS") if name in os.environ)
    return {name: os.environ[name] for name in kept}, text


def kafka_storage(name: str, arguments: list[str], say: Say) -> None:
    """A node formats its directory itself, so `format` only leaves its options there."""
    parser = argparse.ArgumentParser(f"{name}.sh")
    actions = parser.add_subparsers(dest="action", required=True)
    actions.add_parser("random-uuid")
    info, formatting = actions.add_parser("info"), actions.add_parser("format")
    for action in info, formatting:
        action.add_argument("--config", "-c", type=Path, required=True)
    formatting.add_argument("--cluster-id", "-t", default="")
    formatting.add_argument("--add-scram", "-S", action="append", default=[])
    formatting.add_argument("--ignore-formatted", "-g", action="store_true")
    formatting.add_argument("--release-version", "-r")
    formatting.add_argument("--feature", "-f", action="append", default=[], type=key_and_value)
    quorum = formatting.add_mutually_exclusive_group()
    # Both are what the settings say as well, or else the node refuses to start.
    quorum.add_argument("--standalone", "-s", action="store_true")
    quorum.add_argument("--no-initial-controllers", "-N", action="store_true")
    quorum.add_argument("--initial-controllers", "-I", default="")
    chosen = parser.parse_args(_with_id_attached(arguments))
    if chosen.action == "random-uuid":
        say(new_cluster_id())
        return
    variables, text = _sources(chosen.config, say)
    if text is None and Path(MOUNTED_FILE).exists():
        text = read(Path(MOUNTED_FILE))
    found = prepare(variables, text, lambda path: read(Path(path)))
    directory = storage.data_directory(found).path
    if chosen.action == "format":
        _format(chosen, found, directory, say)
    elif storage.is_formatted(directory):
        say(f"Found log directory:\n  {directory}")
    else:
        raise ScriptError(f"{directory} is not formatted")


def _with_id_attached(arguments: list[str]) -> list[str]:
    """An id may begin with a hyphen, and would then be taken for an option."""
    words, found = iter(arguments), []
    for word in words:
        is_id_option = word in ("--cluster-id", "-t")
        found.append(f"--cluster-id={next(words, '')}" if is_id_option else word)
    return found


def _format(chosen: argparse.Namespace, found: Prepared, directory: Path, say: Say) -> None:
    for feature, level in chosen.feature:
        if level == "0" and feature != "kraft.version":
            raise ScriptError(
                f"--feature {feature}=0: a new cluster has all features; leave this out, and run "
                f"`pegel cluster features downgrade {feature} 0` when the cluster runs"
            )
    for entry in filter(None, map(str.strip, chosen.initial_controllers.split(","))):
        if not _CONTROLLER.fullmatch(entry):
            raise ScriptError(f"--initial-controllers: write ID@HOST:PORT:DIRECTORY, not {entry}")
    credentials = [_credential(text) for text in chosen.add_scram]
    users = {one["name"]: one["password"] for one in credentials}
    if any(users[one["name"]] != one["password"] for one in credentials):
        raise ScriptError("--add-scram: a user has one password for all mechanisms, not two")
    if storage.is_formatted(directory):
        say(f"{directory} is already formatted, so these options change nothing")
        return
    options = storage.Format(chosen.cluster_id, voters_of(chosen.initial_controllers), users)
    volumes.require_writable(directory)
    storage.save_format(directory, options)
    say(f"Formatting {directory}")
    for sentence in _without_effect(chosen, options, credentials, found):
        say(sentence)


def _credential(text: str) -> dict[str, str]:
    """The fields of ``SCRAM-SHA-512=[name=…,password=…]``. Errors never repeat the password."""
    match = _SCRAM.fullmatch(text.strip())
    pairs = (field.partition("=") for field in (match[1].split(",") if match else ()))
    fields = {key: re.sub(r'^"(.*)"$', r"\1", value) for key, _, value in pairs}
    if "saltedpassword" in fields and "password" not in fields:
        raise ScriptError("--add-scram of this image needs the password, not a saltedpassword")
    is_complete = fields.get("name") and fields.get("password")
    if not is_complete or fields.keys() - {"name", "password", *_SCRAM_WITHOUT_EFFECT}:
        raise ScriptError("--add-scram: write SCRAM-SHA-512=[name=NAME,password=PASSWORD]")
    return fields


def _without_effect(
    chosen: argparse.Namespace,
    options: storage.Format,
    credentials: list[dict[str, str]],
    found: Prepared,
) -> Iterator[str]:
    effective = found.settings | options.additions(found)
    if options.cluster_id not in ("", effective["cluster.id"]):
        yield f"--cluster-id has no effect: CLUSTER_ID or cluster.id is {effective['cluster.id']}"
    if not options.cluster_id and not found.has_cluster_id:
        yield f"--cluster-id is missing or empty, so the id is {effective['cluster.id']}"
    if options.voters and options.voters not in effective.values():
        yield "--initial-controllers has no effect: the settings list the controllers"
    if chosen.release_version or chosen.feature:
        yield "--release-version and --feature have no effect: a new cluster has Pegel's features"
    if any(key in one for one in credentials for key in _SCRAM_WITHOUT_EFFECT):
        yield "--add-scram: salt and iterations have no effect: the node chooses both"
    if credentials and effective.get("process.roles", "").strip() == "controller":
        yield "--add-scram has no effect on a controller: give it to the brokers, which add users"
