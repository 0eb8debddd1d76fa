"""CreateAcls and DeleteAcls: validates the changes and plans the records."""

from collections.abc import Mapping
from functools import cached_property
from itertools import compress

from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.steps import Steps, listed
from pegel.security.acl.hosts import problem_of_host
from pegel.security.acl.rules import (
    Filter,
    Pattern,
    Rule,
    problem_of,
    problem_of_filter,
)
from pegel_controller.control.drafts import Draft
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.records import Record
from pegel_controller.metadata.rights import forget_removed_rules, kept, key_of, record_of, rule_of
from pegel_controller.rpc.rights_messages import (
    AlterRightsRequest,
    AlterRightsResponse,
    FilterResult,
    RuleResult,
)

# The maximum number of ACLs in a cluster. The limit exists because every broker and controller
# keeps all ACLs in memory.
MAX_RULES = 100_000
MAX_RULE_BYTES = 4096
# One request may make at most this many changes, as in Kafka. The changes are planned and applied
# as one Raft entry.
MAX_CHANGES = 10_000

RightsDraft = Draft[tuple[list[Record], AlterRightsResponse]]


class _RuleSearch:
    """Finds rules by filter. Tools send hundreds of filters at once, so most must need no scan."""

    def __init__(self, keys: Mapping[str, None]) -> None:
        self._keys = keys

    def matching(self, wanted: Filter) -> Steps[list[str]]:
        if wanted.is_one_rule:
            key = key_of(Rule(*wanted))  # type: ignore[arg-type]
            return [key] if key in self._keys else []
        is_named = wanted.name is not None and wanted.pattern != Pattern.MATCH
        word = wanted.name if is_named else wanted.principal
        candidates = self._keys if word is None else self._by_name_or_principal.get(word, ())
        matches = yield from listed(map(wanted.takes, map(rule_of, candidates)))
        return list(compress(candidates, matches))

    @cached_property
    def _by_name_or_principal(self) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for key in self._keys:
            rule = rule_of(key)
            found.setdefault(rule.name, []).append(key)
            if rule.principal != rule.name:
                found.setdefault(rule.principal, []).append(key)
        return found


def draft_rights(proposed: ProposedState, request: AlterRightsRequest) -> Steps[RightsDraft]:
    """Plan the changes of ACLs.

    Adding a rule that already exists is not an error, and writes no record.
    """
    basis = proposed.image
    keys = dict.fromkeys(kept(basis))
    forget_removed_rules(len(keys))
    gone: dict[str, None] = {}
    removed, search = [], _RuleSearch(keys)
    for fields in request.remove:
        wanted = Filter(*fields)
        problem = problem_of_filter(wanted)
        found = [] if problem else (yield from search.matching(wanted))
        if len(gone) + sum(key not in gone for key in found) > MAX_CHANGES:
            found, problem = [], f"Cannot remove more than {MAX_CHANGES} rules in a single request"
        gone.update(dict.fromkeys(found))
        code = ErrorCode.INVALID_REQUEST if problem else ErrorCode.NONE
        rules = tuple([rule[:] for rule in sorted(map(rule_of, found))])
        removed.append(FilterResult(code, problem, rules))
        yield 1 + len(found)
    for key in gone:
        del keys[key]
    made: dict[str, None] = {}
    added = []
    for number, rule in enumerate(map(Rule._make, request.add), 1):
        problem = problem_of(rule) or problem_of_host(rule.host)
        key = "" if problem else key_of(rule)
        if len(key) > MAX_RULE_BYTES:
            problem = f"A rule may have at most {MAX_RULE_BYTES} bytes, including all its names"
        if not problem and number > MAX_CHANGES:
            problem = f"Cannot add more than {MAX_CHANGES} rules in a single request"
        if not problem and key not in keys:
            if len(keys) >= MAX_RULES:
                problem = f"There are {MAX_RULES} rules, the maximum: use prefixes and ranges"
            else:
                keys[key] = made[key] = None
        added.append(RuleResult(ErrorCode.INVALID_REQUEST if problem else 0, problem))
        yield 1
    records: list[Record] = [record_of(key, removed=True) for key in gone]
    records += [record_of(key) for key in made]
    yield len(records)
    return Draft(basis, (records, AlterRightsResponse(tuple(added), tuple(removed))))
