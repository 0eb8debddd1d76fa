"""Reads a run that ``--json`` has saved."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import msgspec

from pegel_bench.results.result import Report
from pegel_bench.shared.errors import WrongOptionError


def read_saved(path: str) -> Report:
    """Return the first target of the run, with the measurements that have succeeded.

    Raises:
        WrongOptionError: the file cannot be read, or has no such measurements.
    """
    try:
        document = json.loads(Path(path).read_bytes())
        kept = {name: document[name] for name in ("command", "environment", "setup", "targets")}
        rows = [row | {"costs": None} for row in document["rows"]]
        saved = msgspec.convert(kept | {"rows": rows}, Report)
        name, target = next(iter(saved.targets.items()))
    except OSError as error:
        raise WrongOptionError(f"{path} cannot be read: {error.strerror}") from None
    except (ValueError, LookupError, TypeError, StopIteration, msgspec.ValidationError):
        raise WrongOptionError(
            f"{path} is not a saved run: write one with `pegel bench --rounds 5 --json > FILE`, "
            "and send the output of this run to another file"
        ) from None
    whole = [row for row in saved.rows if row.target == name and row.ok and not row.interrupted]
    if not whole:
        raise WrongOptionError(f"{path} has no measurement that succeeded")
    return replace(saved, targets={name: target}, rows=whole)
