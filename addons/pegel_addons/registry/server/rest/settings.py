"""``/config`` and ``/mode``, of a subject or of the whole registry."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from pegel.security.acl.rules import Operation
from pegel_addons.registry.server.core import decisions
from pegel_addons.registry.server.core.config import FLAGS, POLICIES, UNSUPPORTED, has_content
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.model import MODES
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.formats.schemas import LEVELS
from pegel_addons.registry.server.rest.call import Call, Routes


def _one_of(value: object, choices: Collection[str], code: Code, what: str) -> str:
    if not isinstance(value, str) or value.upper() not in choices:
        raise RegistryError(code, f"Invalid {what} {value!r:.50}: use {', '.join(choices)}.")
    return value.upper()


def _lacks_own(call: Call, state: State, settings: Collection[str | None]) -> bool:
    """Whether a subject's own setting is asked for, and it has none."""
    if call.scope is None:
        return False
    call.rights.check_read(state, call.scope)
    return call.scope not in settings and not call.flag("defaultToGlobal")


async def get_config(call: Call) -> object:
    def query(state: State) -> object:
        if _lacks_own(call, state, state.configs):
            raise RegistryError(
                Code.NO_SUBJECT_LEVEL,
                f"Subject '{call.scope}' has no level of its own; defaultToGlobal=true shows the "
                "one that applies.",
            )
        return call.registry.policy.config_of(state, call.scope)

    return await call.registry.read(query)


async def update_config(call: Call) -> object:
    call.rights.check(Operation.ALTER_CONFIGS, call.scope)
    document = call.document()
    for name, effect in UNSUPPORTED.items():
        if has_content(document.get(name)):
            raise RegistryError(
                Code.NOT_PERMITTED, f"This registry does not {effect}: leave out {name}."
            )
    # GET calls the level so. Confluent's registry ignores the name in a PUT, and answers 200.
    if "compatibilityLevel" in document and "compatibility" not in document:
        raise RegistryError(
            Code.INVALID_LEVEL, "To set the level, call it compatibility, not compatibilityLevel."
        )
    given: dict[str, Any] = {}
    for name in FLAGS:
        if name in document:
            flag = _one_of(str(document[name]), ("TRUE", "FALSE"), Code.BAD_REQUEST, name)
            given[name] = flag == "TRUE"
    if policy := document.get("compatibilityPolicy"):
        given["compatibilityPolicy"] = _one_of(
            policy, POLICIES, Code.INVALID_LEVEL, "compatibilityPolicy"
        )
    if "compatibility" in document or not given:
        given["compatibilityLevel"] = _one_of(
            document.get("compatibility"), LEVELS, Code.INVALID_LEVEL, "compatibility level"
        )
    await call.registry.change(lambda state: decisions.update_config(state, call.scope, given))
    return {name.removesuffix("Level"): value for name, value in given.items()}


async def delete_config(call: Call) -> object:
    call.rights.check(Operation.ALTER_CONFIGS, call.scope)
    return await call.registry.change(
        lambda state: decisions.delete_config(state, call.scope, call.registry.policy)
    )


async def get_mode(call: Call) -> object:
    def query(state: State) -> object:
        if _lacks_own(call, state, state.modes):
            raise RegistryError(
                Code.NO_SUBJECT_MODE,
                # Redpanda Connect's migrator searches for the words from "does" to "configured".
                f"Subject '{call.scope}' does not have subject-level mode configured; "
                "defaultToGlobal=true shows the mode that applies.",
            )
        return {"mode": state.mode(call.scope)}

    return await call.registry.read(query)


async def set_mode(call: Call) -> object:
    # Even for one subject: an import chooses ids, which all subjects share.
    call.rights.check(Operation.ALTER_CONFIGS, None)
    mode = _one_of(call.document().get("mode"), MODES, Code.INVALID_MODE, "mode")
    await call.registry.change(
        lambda state: decisions.set_mode(state, call.scope, mode, force=call.flag("force"))
    )
    return {"mode": mode}


async def delete_mode(call: Call) -> object:
    call.rights.check(Operation.ALTER_CONFIGS, None)
    before = await call.registry.change(
        lambda state: decisions.delete_mode(state, call.scope, recursive=call.flag("recursive"))
    )
    return {"mode": before}


ROUTES: Routes = {
    "GET /config": get_config,
    "PUT /config": update_config,
    "DELETE /config": delete_config,
    "GET /config/{subject}": get_config,
    "PUT /config/{subject}": update_config,
    "DELETE /config/{subject}": delete_config,
    "GET /mode": get_mode,
    "PUT /mode": set_mode,
    "DELETE /mode": delete_mode,
    "GET /mode/{subject}": get_mode,
    "PUT /mode/{subject}": set_mode,
    "DELETE /mode/{subject}": delete_mode,
}
