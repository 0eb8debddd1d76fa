"""Values of settings are parsed like Kafka does. Apache Kafka 4.3 confirmed each example."""

from __future__ import annotations

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from pegel_controller.config.kinds import ConfigType, Value, read, write

T = ConfigType
INTEGERS = {T.SHORT: 16, T.INT: 32, T.LONG: 64}


@pytest.mark.parametrize(
    ("kind", "text", "value"),
    [
        (T.LONG, "+5", 5),
        (T.LONG, "-0", 0),
        (T.LONG, "007", 7),
        (T.LONG, " 5\t", 5),
        (T.LONG, "٣٤", 34),
        (T.LONG, "9223372036854775807", 2**63 - 1),
        (T.BOOLEAN, " tRUE ", True),
        (T.BOOLEAN, "FALSE", False),
        (T.DOUBLE, "1e-1", 0.1),
        (T.DOUBLE, ".5", 0.5),
        (T.DOUBLE, "5.d", 5.0),
        (T.DOUBLE, "0x1p-3", 0.125),
        (T.DOUBLE, "1e999", float("inf")),
        (T.LIST, "", []),
        (T.LIST, " a , b\t,c ", ["a", "b", "c"]),
        (T.LIST, "a,,b,", ["a", "", "b", ""]),
        (T.STRING, " a b ", "a b"),
        (T.STRING, "\u00a0a", "\u00a0a"),
    ],
)
def test_values_that_kafka_accepts(kind: ConfigType, text: str, value: Value) -> None:
    assert read(kind, text) == value


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        *[
            (T.LONG, text)
            for text in ("1_000", "0x10", "1e3", "5L", "", "+", "5 5", "\u00a05", "²")
        ],
        (T.LONG, "𝟗"),
        (T.LONG, "9223372036854775808"),
        (T.LONG, "9" * 10_000),
        (T.INT, "2147483648"),
        (T.SHORT, "-32769"),
        *[(T.BOOLEAN, text) for text in ("yes", "1", "", "t")],
        *[(T.DOUBLE, text) for text in ("1_0", "", ".", "inf", "infinity", "٣", "0x10", "1e")],
        # Kafka accepts NaN, with which every comparison fails.
        (T.DOUBLE, "NaN"),
    ],
)
def test_invalid_values_are_rejected(kind: ConfigType, text: str) -> None:
    with pytest.raises(ValueError, match=r"^(write a (whole )?number.*|write true or false)$"):
        read(kind, text)


@given(
    st.sampled_from(list(INTEGERS)), st.integers(-(2**65), 2**65), st.text(" \t\n\r", max_size=3)
)
def test_an_integer_is_taken_within_its_bits(kind: ConfigType, number: int, blanks: str) -> None:
    text = f"{blanks}{number}{blanks}"
    if -(2 ** (INTEGERS[kind] - 1)) <= number < 2 ** (INTEGERS[kind] - 1):
        assert read(kind, text) == number
        assert write(read(kind, text)) == str(number)
    else:
        with pytest.raises(ValueError, match=f"to {2 ** (INTEGERS[kind] - 1) - 1}$"):
            read(kind, text)


@given(st.floats(allow_nan=False))
@example(1.7976931348623157e308)
@example(5e-324)
@example(1e7)
@example(0.001)
def test_a_double_is_written_to_be_read(number: float) -> None:
    assert read(T.DOUBLE, write(number)) == number


@pytest.mark.parametrize(
    ("number", "text"),
    [(0.5, "0.5"), (1e7, "1.0E7"), (12_345_678.5, "1.23456785E7"), (9_999_999.0, "9999999.0"),
     (0.0001, "1.0E-4"), (-0.00025, "-2.5E-4"), (0.0, "0.0"),
     (1.7976931348623157e308, "1.7976931348623157E308")],
)  # fmt: skip
def test_doubles_are_formatted_as_in_java(number: float, text: str) -> None:
    assert write(number) == text


@given(st.lists(st.text(st.characters(codec="utf-8", exclude_characters=","))))
def test_a_list_is_written_to_be_read(items: list[str]) -> None:
    once = read(T.LIST, ",".join(items))
    assert read(T.LIST, write(once)) == once


@given(st.sampled_from(list(ConfigType)), st.text())
def test_any_text_has_a_value_or_a_reason(kind: ConfigType, text: str) -> None:
    try:
        value = read(kind, text)
    except ValueError:
        return
    assert read(kind, write(value)) == value
