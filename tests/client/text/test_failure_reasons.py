"""The cause of another program's failure is shown, wherever that program prints it."""

import pytest

from pegel.text.failure_reasons import reasons_in


@pytest.mark.parametrize(
    ("cause", "after"),
    [
        ('level=error msg="loading groups failed"', 'level=error err="errors occurred"'),
        ('time=1 level=ERROR msg="bad flag"', "level=INFO msg=bye\n" * 9),
        ("panic: Unable to create mmap-ed active query log", "main.main()\n\tmain.go:3\n" * 9),
        ('Exception in thread "main" java.lang.UnsupportedClassVersionError: 61', "\tat a\n" * 9),
        ("Caused by: java.net.BindException: in use", "\tat a\n" * 9),
        ("E: Unable to locate package promtool", ""),
        ("unknown option", "usage: program"),
    ],
)
def test_the_cause_is_found_in_a_few_lines(cause, after):
    said = reasons_in("starting\n" * 50 + f"{cause}\n{after}")
    assert cause in said
    assert said.count("\n") <= 4


def test_silence_is_named():
    assert reasons_in(" \n") == "it printed nothing"
