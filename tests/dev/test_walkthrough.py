"""The runner of the manual's pages notices what a reader would."""

from __future__ import annotations

from pathlib import Path

import pytest

from dev.support.page_steps import NotRun, Run, is_printed, steps
from dev.support.walkthrough import follow

PAGE = """
```console
$ pip install no-such-package
$ export NAME=Ada && mkdir home && cd home
$ for word in hello \\
    $NAME; do
    echo $word
  done
hello
A…
```

```toml
# settings.toml
```

<!-- keeps running -->
```python
import os, time
print("waiting in", os.path.basename(os.getcwd()))
try:
    open("started", "w").close()
    print("started")
    time.sleep(600)
finally:
    open("stopped", "w").close()
```

```text
waiting in home
started
```

<!-- Ctrl-C: start -->

1. In a list:

   <!-- types: a secret -->
   <!-- exit code: 3 -->
   ```console
   $ ls settings.toml stopped && cat
   a secret
   $ (exit 3)
   ```

<!-- may take a moment -->
```console
$ echo >> attempts; wc -l < attempts
2
```
"""


def _follow(text: str, folder: Path) -> None:
    (folder / "page.md").write_text(text)
    follow(folder / "page.md")


@pytest.mark.process
def test_a_true_page_passes(tmp_path: Path) -> None:
    _follow(PAGE, tmp_path)


@pytest.mark.process
@pytest.mark.parametrize(
    ("block", "says"),
    [
        ("```console\n$ false | cat\n```", "page.md:1: false | cat ended with 1"),
        ("```console\n$ echo 12\n1\n```", "but it printed:\n12"),
        ("```python\nprint(1)\n```\n\n```text\n2\n```", "but it printed:\n1"),
        ("<!-- keeps running: ready -->\n```console\n$ true\n```", "does not keep running"),
    ],
)
def test_a_false_page_fails(block: str, says: str, tmp_path: Path) -> None:
    with pytest.raises(AssertionError) as failure:
        _follow(block, tmp_path)
    assert says in str(failure.value)


def test_shown_lines_are_printed_in_their_order() -> None:
    assert is_printed(("a  b", "… d"), "a b\nother\nc d\n")
    assert not is_printed(("c d", "a b"), "a b\nc d\n")
    assert not is_printed(("a", "a"), "a\n")


def test_a_cluster_is_started_only_if_the_page_says_so() -> None:
    block = "```console\n$ pegel topics list\n```\n"
    assert steps(block) == [Run(1, "pegel topics list")]
    assert steps(f"Start `pegel up`.\n{block}")[0] == Run(1, "pegel up", keeps_running=True)


def test_tests_are_run_together_at_the_end() -> None:
    block = "```python\ndef test_it(): ...\n```\n"
    assert steps(block * 2)[-1] == Run(6, "pytest test_line_1.py test_line_4.py")


def test_a_block_that_is_not_run_needs_a_reason() -> None:
    block = "```console\n$ reboot\n```\n"
    assert steps(f"<!-- not run: needs a host -->\n{block}") == [NotRun(2, "needs a host")]
    with pytest.raises(ValueError, match="say why"):
        steps(f"<!-- not run -->\n{block}")
