"""Turns errors of the operating system into one line with advice for people."""

from __future__ import annotations

import errno


def advise(error: OSError) -> str:
    """The file, what is wrong with it, and what to do."""
    if not error.filename:
        return str(error)
    return f"{error.filename}: {error.strerror}; {_ADVICE.get(error.errno or 0, _ADVICE_ELSE)}"


_ADVICE_ELSE = "fix that, or use another directory (--data-dir)"
_ADVICE = {
    errno.ENOENT: "nothing can be created there: use another directory (--data-dir)",
    errno.EACCES: "allow this user to write there (chown), or use another directory (--data-dir)",
    errno.EPERM: "allow this user to write there (chown), or use another directory (--data-dir)",
    errno.ENOSPC: "free some space, then start again",
    errno.EROFS: "use a writable directory (--data-dir)",
    errno.ENOLCK: "mount the file system with locking, or use another directory (--data-dir)",
    errno.ENOTDIR: "a file is in the way: use another directory (--data-dir)",
    errno.EEXIST: "a file is in the way: use another directory (--data-dir)",
}
