"""Generates docs/reference/commands.md from the help of the commands; run by ``make docs``.

Each command's help is complete by itself. The page says only once what several of them share.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import click

from dev.manual.prose import fenced, inline, paragraphs
from pegel_tools.cli.main import pegel

_HEAD = """\
# Commands

`make docs` generates this page from `pegel COMMAND --help`, which also has examples.
[The command line](../guides/command-line.md) is the guide, and
[this table](kafka-tools.md) translates Apache Kafka's scripts."""
# Sentences that the help of many commands has, and that the page has once.
_PATTERN = (
    "A topic name that begins with ^ is a pattern: a regular expression that has to match the "
    "beginning of a name. Add $ to match the whole name."
)
_TIME = "TIME is 10m (ago), 2d, 2026-11-23T20:05, or seconds or milliseconds since 1970."
_USUAL = (
    "Print one JSON document.",
    "Print one JSON document, not a table.",
    "Only show what would be done.",
)
_PREVIEW_BY_DEFAULT = "Only show what would be done. This is the default."
# Matches a help text of --execute that adds nothing to the conventions, such as "Delete them."
_PLAIN_EXECUTE = re.compile(
    r"\w+ (the \w+|them)\.(?P<default> This is the default\.)?( Without this, only show them\.)?"
)
_USUAL_MEANINGS = (
    "Unless a command says otherwise, `--json` prints one JSON document, `--execute` makes the "
    "change, and `--dry-run` only shows what would be done."
)
_RANGES = "Ranges that only exclude negative or oversized numbers are left to `--help`."
# Matches a range that allows any port, any 32-bit number or any number from 0 on.
_PLAIN_RANGE = re.compile(r"(; | ?\[)(x>=0(\.0)?|0<=x<=(65535|2147483647))\]$")
# The options that all commands of these groups have are listed with the group.
_SHARED_AMONG = ("pegel bench", "pegel mirror", "pegel rights", "pegel quotas")
_APART = ("pegel bench profile",)
# Options for the second of two things repeat those for the first, with these words replaced.
_COUNTERPARTS = {
    "TO": ("--from-", "--to-", "FROM", "TO"),
    "the key": ("--value-", "--key-", "value", "key"),
}
# Click's notes on an option, such as its default and its range, follow its text.
_NOTES = re.compile(r"\s*(\[(default: |[-\d.<=]*x[<>]|required).*\])?$")
_REPEATED = re.compile(r"; may be repeated(?=\.)|\. May be repeated(?=\.)|; repeatable(?=\.)")
# Fewer options than this are listed one by one, even if another command has the same.
_OPTIONS_FOR_A_REFERENCE = 4
# A shorter item is repeated, because that is quicker to read than a link is to follow.
_WORDS_FOR_A_REFERENCE = 11
# If an earlier command explains this many of the options, a link replaces even the short ones.
_SHORT_OPTIONS_FOR_A_REFERENCE = 2


@dataclass(frozen=True)
class _Option:
    usage: str  # such as "-p, --partition N"
    text: str
    notes: str

    @property
    def flag(self) -> str:
        """The first long spelling, or else the short one."""
        words = self.usage.split()
        return next((word for word in words if word.startswith("--")), words[0])

    def item(self) -> str:
        return f"- `{self.usage}`: {inline(f'{self.text} {self.notes}')}".rstrip(": ")


def document() -> str:
    contexts = list(below(click.Context(pegel, info_name="pegel")))
    options = {context.command_path: _options(context) for context in contexts}
    connection = [one for one in options["pegel certificates"] if one.flag != "--json"]
    connected, unconnected = [], []
    for path, own in options.items():
        if (others := _beside_connection(own, connection)) is not None:
            options[path] = others
            connected.append(path)
        elif own:
            unconnected.append(path)
    exceptions = _code(_shortest_names(unconnected, connected))
    blocks = [
        _HEAD,
        "## Conventions",
        "\n".join(f"- {one}" for one in (_USUAL_MEANINGS, _RANGES, _PATTERN, _TIME)),
        "## Connection options",
        f"All commands take these options, except for {exceptions}.",
        "\n".join(one.item() for one in connection),
    ]
    lists = _OptionLists()
    for context in contexts:
        path = context.command_path
        blocks += [f"{'#' * min(len(path.split()), 3)} {path}", *_description(context)]
        blocks.append("\n".join(lists.items(path, options[path])))
        if path in _SHARED_AMONG:
            blocks += _take_shared(path, options, lists)
    return "\n\n".join(filter(None, blocks)) + "\n"


def _take_shared(group: str, options: dict[str, list[_Option]], lists: _OptionLists) -> list[str]:
    """List the options that a group's commands share, and remove them from ``options``."""
    members = [path for path in options if path.startswith(f"{group} ") and path not in _APART]
    shared = [one for one in options[members[0]] if all(one in options[path] for path in members)]
    for path in members:
        options[path] = [one for one in options[path] if one not in shared]
    apart = [path.removeprefix(f"{group} ") for path in _APART if path.startswith(f"{group} ")]
    exceptions = f" except {_code(apart)}" if apart else ""
    return [
        f"All of these commands{exceptions} take the following options:",
        "\n".join(lists.items(group, shared)),
    ]


class _OptionLists:
    """Lists the options of commands in the page's order, and refers back to those it has listed."""

    def __init__(self) -> None:
        self._listed: dict[str, list[_Option]] = {}
        self._explained_at: dict[tuple[str, str], str] = {}

    def items(self, path: str, options: list[_Option]) -> Iterator[str]:
        model = self._model(options)
        self._listed[path] = options
        if model:
            differing = [one for one in options if one not in self._listed[model]]
            yield f"- The options of {_link(model)}{', with these changes:' if differing else '.'}"
            yield from (f"  {self._change(one, model)}" for one in differing)
            return
        elsewhere: dict[str, list[str]] = {}
        repeated: dict[str, list[str]] = {}
        places = Counter(self._explained_at.get((one.usage, one.text)) for one in options)
        for option in options:
            if subject := _repeated_for(option, options):
                repeated.setdefault(subject, []).append(option.flag)
                continue
            first = self._explained_at.setdefault((option.usage, option.text), path)
            is_short = len(option.item().split()) < _WORDS_FOR_A_REFERENCE
            if mention := _usual_mention(option, options):
                elsewhere.setdefault("", []).append(mention)
            elif first == path or (is_short and places[first] < _SHORT_OPTIONS_FOR_A_REFERENCE):
                yield _item_in(options, option)
            else:
                notes = inline(_changed_notes(option, self._listed[first]))
                elsewhere.setdefault(first, []).append(f"`{option.flag}` {notes}".strip())
        for subject, flags in repeated.items():
            yield f"- Likewise for {subject}: {_code(flags)}."
        usual = elsewhere.pop("", [])
        yield from (f"- As for {_link(at)}: {', '.join(flags)}." for at, flags in elsewhere.items())
        if usual:
            yield f"- {', '.join(usual)}"

    def _model(self, options: list[_Option]) -> str:
        """Find a listed command whose flags are all among these, and mostly unchanged."""
        if len(options) >= _OPTIONS_FOR_A_REFERENCE:
            for path, theirs in self._listed.items():
                has_all_flags = {one.flag for one in theirs} <= {one.flag for one in options}
                if has_all_flags and 2 * sum(one in theirs for one in options) > len(options):
                    return path
        return ""

    def _change(self, option: _Option, model: str) -> str:
        if all(one.text != option.text for one in self._listed[model]):
            return option.item()
        notes = inline(_changed_notes(option, self._listed[model]))
        return f"- `{option.flag}`: {notes if 'default' in notes else 'no default'}"


def _usual_mention(option: _Option, options: list[_Option]) -> str:
    """Name an option that the page's conventions explain, and return "" for any other."""
    execute = next((one.text for one in options if one.flag == "--execute"), "")
    if option.flag == "--execute" and (plain := _PLAIN_EXECUTE.fullmatch(execute)):
        is_default = bool(plain["default"])
    elif option.text == _PREVIEW_BY_DEFAULT:
        is_default = True
    elif option.text in _USUAL:
        is_default = option.flag == "--dry-run" and "Without this" in execute
    else:
        return ""
    return f"`{option.flag}` (the default)" if is_default else f"`{option.flag}`"


def _changed_notes(option: _Option, earlier: list[_Option]) -> str:
    """Return the notes if they differ from those of the earlier option, without an equal range."""
    theirs = next(
        one.notes for one in earlier if (one.flag, one.text) == (option.flag, option.text)
    )
    if option.notes == theirs:
        return ""
    default, separator, limits = option.notes.partition("; ")
    return f"{default}]" if separator and theirs.endswith(limits) else option.notes


def _item_in(options: list[_Option], option: _Option) -> str:
    """An option with the text of an earlier one of its command refers to that one."""
    first = next(one for one in options if one.text == option.text)
    if first is option or not option.text:
        return option.item()
    return _Option(option.usage, f"As for `{first.flag}`.", option.notes).item()


def _repeated_for(option: _Option, options: list[_Option]) -> str:
    """Return "TO" for --to-user, which repeats --from-user, and "" if nothing is repeated."""
    for subject, (prefix, own_prefix, word, own_word) in _COUNTERPARTS.items():
        for other in options:
            usage = other.usage.replace(prefix, own_prefix)
            text = other.text.replace(word, own_word)
            if usage != other.usage and option == _Option(usage, text, other.notes):
                return subject
    return ""


def _beside_connection(own: list[_Option], connection: list[_Option]) -> list[_Option] | None:
    """Return what a command adds to the connection options, or None if it lacks them."""
    renamed = [_Option(o.usage, o.text.replace("--as", "--user"), o.notes) for o in own]
    texts = {one.text for one in renamed}
    if not all(one.text in texts for one in connection[2:]):  # the first two have other defaults
        return None
    return [one for one, same in zip(own, renamed, strict=True) if same not in connection]


def _description(context: click.Context) -> Iterator[str]:
    command = context.command
    is_group = isinstance(command, click.Group)
    if not is_group and (arguments := command.collect_usage_pieces(context)[1:]):
        yield f"Arguments: `{' '.join(arguments)}`"
    previous = ""
    for paragraph in paragraphs(command.help):
        if paragraph == _PATTERN:
            yield "Topic names may be [patterns](#conventions)."
        elif paragraph.startswith("```") and "pegel " in paragraph and previous.endswith("."):
            yield _formats_in(paragraph)
        else:  # also a block that completes a sentence
            yield paragraph
        previous = "." if paragraph.startswith("```") else paragraph


def _formats_in(examples: str) -> str:
    """Keep the examples that show JSON or its keys. The others only combine listed options."""
    commands = re.split(r"\n(?! )", examples)[1:-1]
    kept = [one for one in commands if re.search(r"jq |[{]", one)]
    return fenced("\n".join(kept)) if kept else ""


def _code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _link(path: str) -> str:
    return f"[`{path.removeprefix('pegel ')}`](#{path.replace(' ', '-')})"


def _shortest_names(paths: list[str], others: list[str]) -> Iterable[str]:
    """Name the commands in ``paths``, or their group if none of the ``others`` is in it."""
    mixed = {path.split()[1] for path in others}
    return dict.fromkeys(
        path.removeprefix("pegel ") if path.split()[1] in mixed else path.split()[1]
        for path in paths
    )


def below(parent: click.Context) -> Iterator[click.Context]:
    """Yield the context of each visible command below ``parent``, in the page's order."""
    if not isinstance(parent.command, click.Group):
        return
    for name in parent.command.list_commands(parent):
        command = parent.command.get_command(parent, name)
        if command is not None and not command.hidden:
            context = click.Context(command, parent, info_name=name)
            yield context
            yield from below(context)


def _options(context: click.Context) -> list[_Option]:
    records = (
        parameter.get_help_record(context)
        for parameter in context.command.params
        if isinstance(parameter, click.Option)
    )
    found = []
    for usage, help_text in filter(None, records):
        text = _REPEATED.sub(" (repeatable)", " ".join(help_text.replace(_TIME, "").split()))
        notes = _NOTES.search(text)
        assert notes is not None
        # The notes have the range.
        plain_usage = re.sub(r"(INTEGER|FLOAT) RANGE", r"\1", usage)
        telling = _PLAIN_RANGE.sub(lambda end: "]" if end[1] == "; " else "", notes[0].strip())
        found.append(_Option(plain_usage, text[: notes.start()], telling))
    return found


if __name__ == "__main__":
    print(document(), end="")
