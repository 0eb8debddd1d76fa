"""Finds out whether Python was built with its profile-guided optimizations."""

from __future__ import annotations

import sysconfig
from collections.abc import Mapping

NOTE = (
    "this Python was built without --enable-optimizations, so Pegel is slower than with the "
    "Python of a distribution, of uv or of the official images"
)


def is_optimized(build: Mapping[str, object] | None = None) -> bool:
    """Judge an interpreter by its ``sysconfig`` variables; by default, the one that runs.

    The builds of uv, conda-forge and the official images name the option, and pyenv's default
    build lacks it. Debian's optimized program reports the variables of a separate build, that of
    its shared library, which shows no sign of it. So a distribution's own Python is trusted.
    """
    if build is None:
        build = sysconfig.get_config_vars()
    if build.get("Py_DEBUG"):
        return False
    # conda-forge's build has no spaces between its quoted options.
    options = str(build.get("CONFIG_ARGS")).replace("'", " ").split()
    signs = ("--enable-optimizations", "--enable-optimizations=yes", "--prefix=/usr")
    return any(sign in options for sign in signs)
