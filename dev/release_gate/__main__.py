"""``make release-gate``: tests the wheel of the last commit, outside the checkout."""

from __future__ import annotations

import os
import subprocess
import sys
import time
import traceback
import zipfile
from pathlib import Path
from tempfile import TemporaryDirectory

import click
import pytest

from dev.release_gate.checks import CHECKS, NotRunError
from dev.release_gate.contents import changed_files, missing_files
from dev.release_gate.installation import Installation, run

ROOT = Path(__file__).resolve().parents[2]
_FAILED = "FAILED"
_FILES_LISTED_MAX = 12


@click.command(epilog=f"Checks: {', '.join(CHECKS)}.")
@click.option(
    "--wheel",
    type=click.Path(exists=True, dir_okay=False, resolve_path=True, path_type=Path),
    help="Test this wheel of the last commit, instead of building one.",
)
@click.argument("checks", nargs=-1, metavar="[CHECK]...", type=click.Choice(list(CHECKS)))
def gate(wheel: Path | None, checks: tuple[str, ...]) -> None:
    """Check that the wheel is complete, install it, and run the named checks, or all."""
    os.environ.pop("PYTHONPATH", None)  # it could put another Pegel before the wheel
    with TemporaryDirectory(prefix="pegel-gate-") as folder:
        try:
            installation = _prepare(Path(folder), wheel)
        except subprocess.CalledProcessError:
            raise click.ClickException("the wheel was not installed; the reason is above") from None
        chosen = [name for name in CHECKS if not checks or name in checks]
        verdicts = {name: _verdict(name, installation) for name in chosen}
    click.echo()
    for name, verdict in verdicts.items():
        click.echo(f"{name:10}{verdict}")
    if _FAILED in verdicts.values():
        sys.exit(1)


def _prepare(folder: Path, wheel: Path | None) -> Installation:
    if wheel is not None and not zipfile.is_zipfile(wheel):
        raise click.ClickException(f"{wheel.name} is not a wheel")
    if subprocess.check_output(["git", "status", "--porcelain", "--untracked-files=no"], cwd=ROOT):
        click.echo("Warning: the gate tests the last commit, without your uncommitted changes")
    clone = folder / "clone"
    run("git", "clone", "--quiet", "--shared", ROOT, clone, at=folder)
    if wheel is None:
        click.echo("building the wheel, which takes minutes if modules are compiled")
        os.environ.setdefault("PEGEL_COMPILE", "1")  # or a failed compilation gives a pure wheel
        run(sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", clone, at=folder)
        (wheel,) = folder.glob("*.whl")
    if missing := missing_files(wheel, clone):
        raise click.ClickException(f"{wheel.name} lacks:{_listed(missing)}")
    if changed := changed_files(wheel, clone):
        raise click.ClickException(f"the wheel differs from the last commit in:{_listed(changed)}")
    click.echo(f"installing {wheel.name}")
    installation = Installation(clone, folder / "environment")
    installation.install(wheel)
    return installation


def _listed(files: list[str]) -> str:
    lines = files[:_FILES_LISTED_MAX]
    if len(files) > len(lines):
        lines.append(f"and {len(files) - len(lines)} more")
    return "".join(f"\n  {line}" for line in lines)


def _verdict(name: str, installation: Installation) -> str:
    click.echo(f"\n== {name}")
    started = time.monotonic()
    try:
        CHECKS[name](installation)
    except NotRunError as error:
        return f"not run: {error}"
    # The README's reader skips if it has no namespaces.
    except (AssertionError, subprocess.CalledProcessError, pytest.skip.Exception) as error:
        click.echo(error)
        return _FAILED
    except Exception:  # The remaining checks still run.
        click.echo(traceback.format_exc())
        return _FAILED
    finally:
        click.echo(f"== {name} took {time.monotonic() - started:.0f} s")
    return "passed"


if __name__ == "__main__":
    gate()
