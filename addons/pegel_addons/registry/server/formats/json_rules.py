"""Whether one JSON Schema accepts all that another allows, and if not, what to change. Pure.

Each demand of the reader has to follow from the writer's. Where that cannot be shown, as for two
different patterns, the change is refused. So "compatible" always means that all data is valid.

The exception is the lenient policy. It assumes that writers use only the properties that they name,
and that readers skip those that they do not know and fill in defaults.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import islice
from typing import Any, NamedTuple

from pegel_addons.registry.server.formats.json_cases import (
    Case,
    cases,
    item_schema,
    matches,
    property_schemas,
)
from pegel_addons.registry.server.formats.json_graph import ANYTHING, NOTHING, Node
from pegel_addons.registry.server.formats.limits import Budget
from pegel_addons.registry.server.formats.parsed import Roles

_PROBLEMS_MAX = 20
_SIZES = {"string": "Length", "array": "Items", "object": "Properties"}
# Keywords that are not compared: they have to stay the same.
_CONDITION = ("if", "then", "else")
_CONTAINS = ("contains", "minContains", "maxContains")
_UNEVALUATED = {"array": "unevaluatedItems", "object": "unevaluatedProperties"}


class _Problem(NamedTuple):
    """``text`` has ``<reader>`` and ``<writer>`` for the names of the schemas.

    ``backward`` is the remedy if the reader is the new schema, ``forward`` if the writer is.
    """

    text: str
    backward: str
    forward: str
    path: str = ""


def problems(
    reader: Node, writer: Node, roles: Roles, budget: Budget, *, lenient: bool = False
) -> Iterator[str]:
    """Why ``reader`` may reject data of ``writer``. Raises CheckTooLongError."""
    comparison = _Comparison(budget, lenient=lenient, prover=_Comparison(budget))
    for problem in comparison.problems(reader, (writer,)):
        text = problem.text.replace("<reader>", roles.reader).replace("<writer>", roles.writer)
        remedy = problem.backward if roles.reader_is_new else problem.forward
        yield f"{problem.path.removeprefix('.')[-500:] or 'top level'}: {text}. {remedy}"


def _demand(demand: str) -> _Problem:
    return _Problem(
        f"<reader> demands {demand:.300}, and <writer> does not",
        "Remove or loosen this constraint",
        "Keep or tighten this constraint",
    )


class _Comparison:
    """``prover`` is a second comparison, which does not share this one's assumptions."""

    def __init__(
        self, budget: Budget, *, lenient: bool = False, prover: _Comparison | None = None
    ) -> None:
        self._budget, self._lenient, self._prover = budget, lenient, prover
        self._refused: dict[tuple[Node, frozenset[Node]], list[_Problem]] = {}
        # In the order in which they were begun. A pair counts as accepted while it is compared,
        # which ends the recursion of schemas that contain themselves.
        self._accepted: dict[tuple[Node, frozenset[Node]], None] = {}

    def problems(self, reader: Node, writers: Sequence[Node]) -> list[_Problem]:
        """Why ``reader`` may reject a value that matches all ``writers``."""
        self._budget.spend(1 + len(writers))
        pair = reader, frozenset(writers)
        if not reader.keywords or pair in self._accepted:
            return []
        if pair in self._refused:
            return self._refused[pair]
        accepted_before = len(self._accepted)
        self._accepted[pair] = None
        if any(self._same(reader, writer) for writer in writers):
            return []
        every = (p for case in cases(writers, self._budget) for p in self._case(reader, case))
        found = list(dict.fromkeys(islice(every, _PROBLEMS_MAX)))
        if found:
            # Whatever was accepted meanwhile may have relied on this pair.
            while len(self._accepted) > accepted_before:
                self._accepted.popitem()
            self._refused[pair] = found
        return found

    def _same(self, one: Any, other: Any) -> bool:
        """Whether two nodes, or values of keywords, demand the same in the same words."""
        waiting, seen = [(one, other)], set()
        while waiting:
            self._budget.spend()
            one, other = waiting.pop()
            if isinstance(one, Node) and isinstance(other, Node):
                if one is not other and (one, other) not in seen:
                    seen.add((one, other))
                    waiting.append((one.keywords, other.keywords))
            elif isinstance(one, dict) and isinstance(other, dict):
                self._budget.spend(len(one) // 50)
                if one.keys() != other.keys():
                    return False
                waiting += [(value, other[key]) for key, value in one.items()]
            elif isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
                self._budget.spend(len(one) // 50)
                waiting += zip(one, other, strict=True)
            elif one != other:
                return False
        return True

    def _has_same(self, reader: Node, case: Case, keywords: Sequence[str]) -> bool:
        demanded = [reader.keywords.get(each) for each in keywords]
        return any(
            self._same(demanded, [node.keywords.get(each) for each in keywords])
            for node in case.nodes
        )

    def _case(self, reader: Node, case: Case) -> Iterator[_Problem]:
        self._budget.spend(1 + len(case.nodes))
        keywords = reader.keywords
        if "type" in keywords and case.type not in keywords["type"]:
            yield _other_type(keywords["type"], case.type)
            return
        if "enum" in keywords and case.constant not in keywords["enum"]:
            allowed = case.constant or f"any {case.type}"
            yield _Problem(
                f"<writer> allows {allowed:.100}, which is not among the values in <reader>",
                "Values can be added, but not removed",
                "Values can be removed, but not added",
            )
        if case.type in {"integer", "number"}:
            yield from _number(keywords, case)
        elif case.type in _SIZES:
            yield from _size(keywords, case)
        if case.type == "string" and "pattern" in keywords:
            pattern = keywords["pattern"]
            is_met = bool(case.constant) and matches(pattern, case.value)
            if not is_met and pattern not in case.all("pattern"):
                yield _Problem(
                    f"<reader> demands the pattern {pattern:.200}, and <writer> does not",
                    "A pattern can be removed, but not added or changed",
                    "A pattern can be added, but not removed or changed",
                )
        elif case.type == "array":
            yield from self._array(reader, case)
        elif case.type == "object":
            yield from self._required(keywords, case)
            yield from self._properties(reader, case)
        yield from self._combinations(reader, case)

    def _accepts(self, reader: Node, case: Case) -> bool:
        return next(self._case(reader, case), None) is None

    def _inside(self, step: str, reader: Node, writers: Sequence[Node]) -> Iterator[_Problem]:
        for problem in self.problems(reader, writers):
            yield problem._replace(path=step + problem.path)

    def _array(self, reader: Node, case: Case) -> Iterator[_Problem]:
        keywords = reader.keywords
        longest = min(case.all("maxItems"), default=math.inf)
        listed = max(map(len, [keywords.get("prefixItems", ()), *case.all("prefixItems")]))
        for index in range(listed + 1):
            if index < longest:
                step = f"[{index}]" if index < listed else "[]"
                yield from self._inside(step, item_schema(reader, index), case.item(index))
        if "uniqueItems" in keywords and not case.all("uniqueItems") and longest > 1:
            yield _demand("uniqueItems")
        if "contains" in keywords and not self._has_same(reader, case, _CONTAINS):
            yield _unchangeable("contains")

    def _required(self, keywords: dict[str, Any], case: Case) -> Iterator[_Problem]:
        for name in sorted(keywords.get("required", ())):
            self._budget.spend(len(case.nodes))
            has_default = keywords.get("properties", {}).get(name, ANYTHING).has_default
            if not case.requires(name) and not (self._lenient and has_default):
                yield _Problem(
                    "<reader> requires this property, and <writer> does not",
                    'Leave it out of "required"',
                    'Keep it in "required"',
                    f".{name}",
                )
        for name, others in keywords.get("dependentRequired", {}).items():
            self._budget.spend((1 + len(others)) * len(case.nodes))
            known = {
                other for each in case.all("dependentRequired") for other in each.get(name, ())
            }
            missing = sorted(each for each in others - known - {name} if not case.requires(each))
            if missing and self.problems(NOTHING, case.property(name)):
                yield _demand(f"{', '.join(missing)} together with {name}")
        for name, schema in keywords.get("dependentSchemas", {}).items():
            known_schemas = [each[name] for each in case.all("dependentSchemas") if name in each]
            if self.problems(NOTHING, case.property(name)):
                yield from self.problems(schema, [*case.nodes, *known_schemas, _OBJECT])
        if "propertyNames" in keywords:
            names = [*case.all("propertyNames"), _STRING]
            yield from self._inside(".(names)", keywords["propertyNames"], names)

    def _properties(self, reader: Node, case: Case) -> Iterator[_Problem]:
        keywords = reader.keywords
        declared = keywords.get("properties", {})
        patterns = keywords.get("patternProperties", {})
        written = {name: None for each in case.all("properties") for name in each}
        written_patterns = case.all("patternProperties")
        # Each pattern that both have is compared below, for all names at once.
        shared = {schema for p, schema in patterns.items() if any(p in w for w in written_patterns)}
        cost = len(case.nodes) + len(patterns) + sum(map(len, written_patterns))
        for name in declared | written:
            self._budget.spend(cost)
            certain, possible = property_schemas(reader, name)
            for schema in (*certain, *(each for each in possible if each not in shared)):
                found = self._named(schema, name, case)
                if found and name not in written:
                    if not self._lenient or any(each.keywords for each in case.property(name)):
                        yield _added(name)
                elif found and name not in declared and schema is NOTHING:
                    if not self._lenient:
                        yield _removed(name)
                else:
                    yield from (each._replace(path=f".{name}{each.path}") for each in found)
        for pattern, schema in patterns.items():
            self._budget.spend(cost)
            if known := [each[pattern] for each in written_patterns if pattern in each]:
                yield from self._inside(f".({pattern})", schema, known)
            else:
                yield from self._unnamed(f".({pattern})", schema, case, ())
        if "additionalProperties" in keywords:
            schema = keywords["additionalProperties"]
            is_open = not any(each.keywords for each in case.all("additionalProperties"))
            if self._lenient and (is_open or schema is NOTHING):
                return
            found = list(self._unnamed(".*", schema, case, patterns))
            yield from [_CLOSED] if found and schema is NOTHING else found

    def _named(self, schema: Node, name: str, case: Case) -> list[_Problem]:
        found = self.problems(schema, case.property(name))
        for node in case.nodes if found else ():
            certain, possible = property_schemas(node, name)
            # It is not known which of these applies, but one does.
            if not certain and not any(self.problems(schema, (each,)) for each in possible):
                return []
        return found

    def _unnamed(self, step: str, schema: Node, case: Case, except_for: Any) -> Iterator[_Problem]:
        """Compares properties that no node names, unless they match a pattern in ``except_for``."""
        plain = [node for node in case.nodes if "patternProperties" not in node.keywords]
        certain = [node.keywords.get("additionalProperties", ANYTHING) for node in plain]
        patterned = next((node for node in case.nodes if node not in plain), ANYTHING).keywords
        possible = [
            each
            for pattern, each in patterned.get("patternProperties", {}).items()
            if pattern not in except_for
        ]
        for each in (*possible, patterned.get("additionalProperties", ANYTHING)):
            yield from self._inside(step, schema, [*certain, each])

    def _combinations(self, reader: Node, case: Case) -> Iterator[_Problem]:
        keywords = reader.keywords
        for part in keywords.get("allOf", ()):
            yield from self._case(part, case)
        for keyword in ("anyOf", "oneOf"):
            if keyword in keywords and not self._has_same(reader, case, (keyword,)):
                yield from self._alternatives(keyword, keywords[keyword], case)
        if "not" in keywords and not self._excludes(case, keywords["not"]):
            yield _demand('what "not" says')
        if "if" in keywords and not self._has_same(reader, case, _CONDITION):
            outcomes = (keywords.get(each, ANYTHING) for each in ("then", "else"))
            if not all(self._accepts(outcome, case) for outcome in outcomes):
                yield _unchangeable("if")
        if self._lenient and case.type == "object":
            return
        unevaluated = _UNEVALUATED.get(case.type, "")
        if keywords.get(unevaluated, ANYTHING).keywords and not any(
            self._same(reader, node) for node in case.nodes
        ):
            yield _unchangeable(unevaluated)

    def _alternatives(self, keyword: str, branches: list[Node], case: Case) -> Iterator[_Problem]:
        chosen = next((at for at, each in enumerate(branches) if self._accepts(each, case)), None)
        if chosen is None:
            similar = [each for each in branches if not self._disjoint(case, each, 1)]
            if len(similar) == 1:
                yield from self._case(similar[0], case)
                return
            yield _Problem(
                f"<writer> allows {case.constant or f'a kind of {case.type}':.100} that no branch "
                f"of {keyword} in <reader> accepts",
                "Branches can be added or loosened, but not removed or tightened",
                "Branches can be removed or tightened, but not added or loosened",
            )
        elif (
            keyword == "oneOf"
            and not self._lenient
            and not all(
                self._excludes(case, each) for at, each in enumerate(branches) if at != chosen
            )
        ):
            remedy = "Use anyOf, or give the branches a required property with different constants"
            yield _Problem(
                f"<writer> allows a kind of {case.type} that may match several branches of oneOf "
                "in <reader>, which is invalid",
                remedy,
                remedy,
            )

    def _excludes(self, case: Case, schema: Node) -> bool:
        """Whether it is certain that no value of the case matches the schema."""
        # The pairs that this comparison assumes to be accepted prove nothing here.
        return (
            self._disjoint(case, schema, 2)
            or any(self._same(schema, each) for each in case.excluded)
            or self._is_overlap_excluded(case, schema)
        )

    def _is_overlap_excluded(self, case: Case, schema: Node) -> bool:
        """Whether the writer already rejects the values that match both the case and the schema.

        If the tag of a union is optional, a value without it matches several branches. But then it
        was invalid for the writer's oneOf too.
        """
        if self._prover is None or not case.excluded:
            return False
        overlaps = (
            Case(case.nodes + other.nodes, (), case.type, case.constant, case.value)
            for other in cases((schema,), self._budget)
            if other.type == case.type
        )
        accepts = self._prover._accepts
        return all(any(accepts(each, overlap) for each in case.excluded) for overlap in overlaps)

    def _disjoint(self, case: Case, schema: Node, depth: int) -> bool:
        """Whether types or constants tell them apart, in up to ``depth`` levels of properties."""
        for other in cases((schema,), self._budget):
            if other.type != case.type:
                continue
            if case.constant and other.constant and case.constant != other.constant:
                continue
            if case.type != "object" or not depth:
                return False
            required = {n for each in case.all("required") + other.all("required") for n in each}
            if not any(
                all(
                    any(self._disjoint(inner, each, depth - 1) for each in other.property(name))
                    for inner in cases(case.property(name), self._budget)
                )
                for name in sorted(required)
            ):
                return False
        return True


_OBJECT = Node({"type": frozenset(["object"])})
_STRING = Node({"type": frozenset(["string"])})
_CLOSED = _Problem(
    "<writer> allows properties that it does not name, and <reader> does not",
    'Leave out "additionalProperties": false',
    'Keep "additionalProperties": false',
)


def _added(name: str) -> _Problem:
    return _Problem(
        "<reader> restricts this property, and <writer> allows other values for it, because it "
        "allows properties that it does not name",
        'Properties can be added after a version with "additionalProperties": false, or at the '
        "level FORWARD",
        'Keep the property, or set "additionalProperties": false',
        f".{name}",
    )


def _removed(name: str) -> _Problem:
    return _Problem(
        '<writer> allows this property, and <reader> has "additionalProperties": false without it',
        "Keep the property, or allow additional properties",
        "Properties can be added after a version that allows additional ones, or at the level "
        "BACKWARD",
        f".{name}",
    )


def _other_type(accepted: frozenset[str], written: str) -> _Problem:
    names = " or ".join(sorted(accepted - {"integer"} if "number" in accepted else accepted))
    allowed = f"only {names}" if names else "nothing"
    return _Problem(
        f"<writer> allows the type {written}, and <reader> {allowed}",
        f"Allow {written} too",
        f"Allow only {names}" if names else "Allow nothing here",
    )


def _unchangeable(keyword: str) -> _Problem:
    return _Problem(
        f'<reader> has "{keyword}", and <writer> does not have the same',
        f'"{keyword}" can be removed, but not added or changed',
        f'"{keyword}" can be added, but not removed or changed',
    )


def _size(keywords: dict[str, Any], case: Case) -> Iterator[_Problem]:
    least, most = (end + _SIZES[case.type] for end in ("min", "max"))
    exact = [len(case.value)] if case.constant else []
    required = [len(each) for each in case.all("required") if case.type == "object"]
    if keywords.get(least, 0) > max([0, *exact, *required, *case.all(least)]):
        yield _demand(f"{least} {keywords[least]}")
    if keywords.get(most, math.inf) < min([math.inf, *exact, *case.all(most)]):
        yield _demand(f"{most} {keywords[most]}")


def _number(keywords: dict[str, Any], case: Case) -> Iterator[_Problem]:
    exact = [Fraction(str(case.value))] if case.constant else []
    for sign, closed, open_ in (
        (1, "minimum", "exclusiveMinimum"),
        (-1, "maximum", "exclusiveMaximum"),
    ):
        # Lower bounds, with whether they are exclusive; upper bounds are mirrored.
        bounds = [(sign * each, False) for each in (*exact, *case.all(closed))]
        bounds += [(sign * each, True) for each in case.all(open_)]
        if case.type == "integer":
            bounds = [(math.floor(at) + 1 if out else math.ceil(at), False) for at, out in bounds]
        for keyword in (closed, open_):
            if keyword in keywords:
                demanded = sign * keywords[keyword], keyword == open_
                if not any(bound >= demanded for bound in bounds):
                    yield _demand(f"{keyword} {_decimal(keywords[keyword])}")
    if "multipleOf" in keywords:
        factors = [*exact, *case.all("multipleOf"), *([1] if case.type == "integer" else [])]
        if not any(factor % keywords["multipleOf"] == 0 for factor in factors):
            yield _demand(f"multipleOf {_decimal(keywords['multipleOf'])}")


def _decimal(number: Fraction) -> str:
    return str(number if number.denominator == 1 else float(number))
