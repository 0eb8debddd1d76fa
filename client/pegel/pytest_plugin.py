"""The pytest plugin: provides the fixture ``kafka``, real brokers for any test that requests it.

It is loaded in every pytest run where Pegel is installed, so it imports nothing until it is used.
"""

from __future__ import annotations

import os
import threading
import warnings
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, TypeVar

import pytest

if TYPE_CHECKING:
    from pegel.testing.suite.kafka import Kafka
    from pegel.testing.suite.session import Session
    from pegel.testing.suite.shared_cluster.home import ClusterSpec
    from pegel.testing.suite.stable.entrance import Entrance

T = TypeVar("T")
# Each row is an option, its help text and its default. The option "brokers", for example, is
# kafka_brokers in pyproject.toml and PEGEL_KAFKA_BROKERS in the environment.
_OPTIONS = (
    ("bootstrap", "Run the tests on the cluster at this host:port, not on Pegel.", ""),
    ("version", "Run the tests on this version of Apache Kafka (3.3 or newer; needs java).", ""),
    ("brokers", "Number of brokers in the shared cluster.", "3"),
    ("keep", "Seconds for which an unused cluster waits for the next run.", "0"),
    ("seed", "Number of matching requests that pass before a fault of kafka_faults strikes.", "0"),
)
# The session of each owner, or the reason why the session could not be created.
_SESSIONS = pytest.StashKey["dict[str, Session | str]"]()
_STARTING = threading.Lock()  # a client of the application can start a session, in another thread
_ENTRANCE: pytest.StashKey[Entrance] = pytest.StashKey()
# Maps a test's name and parameters to the number of requests, by API key, in its run without
# faults, or to None if that run failed.
_ASKED = pytest.StashKey["dict[tuple[str, str], dict[int, int] | None]"]()
_SCOPES = ("class", "module", "package", "session")
# User properties of a report.
_FAULT, _CAUSE, _NOT_RUN = "kafka_fault", "kafka_cause", "kafka_not_run"


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("kafka", "real brokers for tests (Pegel)")
    for name, text, default in _OPTIONS:
        group.addoption(f"--kafka-{name}", metavar=name.upper(), help=text)
        parser.addini(f"kafka_{name}", f"{text} Default: {default or 'none'}")
    parser.addini("kafka_settings", "Broker settings, one NAME=VALUE each.", type="linelist")
    parser.addini(
        "kafka_env",
        "Environment variables to set to a bootstrap address that is the same in all tests.",
        type="args",
    )
    parser.addini(
        "kafka_env_per_test",
        "Set kafka_env only during each test, to an address that closes with the test.",
        type="bool",
    )


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Set the variables before pytest-django or a ``conftest.py`` imports the application."""
    _open_entrance(early_config)


def _open_entrance(config: pytest.Config) -> None:
    is_wanted = config.getini("kafka_env") and not config.getini("kafka_env_per_test")
    if _ENTRANCE in config.stash or not is_wanted:
        return
    _import_as_usual(config)
    from pegel.testing.suite.stable.entrance import Entrance

    entrance = config.stash[_ENTRANCE] = Entrance(lambda: _session_or_reason(config, ""))
    patch = pytest.MonkeyPatch()
    config.add_cleanup(entrance.close)
    config.add_cleanup(patch.undo)
    _set_variables(config, patch, entrance.bootstrap)


def _set_variables(config: pytest.Config, patch: pytest.MonkeyPatch, bootstrap: str) -> None:
    for name in config.getini("kafka_env"):
        patch.setenv(name, bootstrap)


def _option(config: pytest.Config, name: str) -> str:
    """The command-line option, else the environment variable, else the ini setting."""
    default = next(default for option, _, default in _OPTIONS if option == name)
    early = getattr(config.known_args_namespace, f"kafka_{name}", None)
    typed = config.getoption(f"kafka_{name}", None) or early
    found = typed or os.environ.get(f"PEGEL_KAFKA_{name.upper()}") or config.getini(f"kafka_{name}")
    return str(found or default)


def _session(config: pytest.Config, owner: str = "") -> Session:
    """The cluster of this process, or one for ``owner`` alone; created when first needed.

    If that fails, each test fails with the same message, without waiting again.
    """
    version, is_new = _option(config, "version"), owner not in config.stash.get(_SESSIONS, {})
    if is_new and version and not _option(config, "bootstrap"):
        _say(config, f"waiting for Apache Kafka {version}, which may take minutes to start …")
    found = _session_or_reason(config, owner)
    if isinstance(found, str):
        pytest.fail(found, pytrace=False)
    return found


def _session_or_reason(config: pytest.Config, owner: str) -> Session | str:
    with _STARTING:
        sessions = config.stash.setdefault(_SESSIONS, {})
        if owner in sessions:
            return sessions[owner]
        _import_as_usual(config)
        from pegel.errors import PegelError
        from pegel.testing.suite.session import Session
        from pegel.testing.suite.shared_cluster.home import ClusterSpec, SharedClusterError

        try:
            sessions[owner] = Session(
                _wanted(config, ClusterSpec, owner),
                _option(config, "bootstrap"),
                pytest.skip,
                entrance=config.stash.get(_ENTRANCE, None),
            )
        except (SharedClusterError, PegelError, ValueError) as error:
            sessions[owner] = f"there is no cluster for the fixture kafka: {error}"
        return sessions[owner]


def _say(config: pytest.Config, text: str) -> None:
    """Print a line at once, bypassing pytest's capture; an xdist worker prints nothing."""
    terminal: Any = config.pluginmanager.get_plugin("terminalreporter")
    capture: Any = config.pluginmanager.get_plugin("capturemanager")
    if terminal is not None and capture is not None:
        with capture.global_and_fixture_disabled():
            terminal.write_line(text)
            terminal.flush()


def _wanted(config: pytest.Config, make: type[ClusterSpec], owner: str) -> ClusterSpec:
    from pegel.text.parsing.pairs import split_setting

    lines = config.getini("kafka_settings")
    settings = dict(split_setting(line, "NAME=VALUE, as kafka_settings needs") for line in lines)
    keep = 0.0 if owner else _number(config, "keep", float)  # no other run will reuse it
    version = _option(config, "version")
    return make(_number(config, "brokers", int), settings, keep, version, owner)


def _number(config: pytest.Config, name: str, kind: Callable[[str], T]) -> T:
    text = _option(config, name)
    try:
        return kind(text)
    except ValueError:
        raise ValueError(f"kafka_{name} must be a number, not {text!r}") from None


def _seed(config: pytest.Config) -> int:
    try:
        seed = _number(config, "seed", int)
    except ValueError as error:
        pytest.fail(str(error), pytrace=False)
    if seed < 0:
        pytest.fail(f"kafka_seed must be 0 or more, not {seed}", pytrace=False)
    return seed


def pytest_configure(config: pytest.Config) -> None:
    _open_entrance(config)  # if a conftest.py has loaded this plugin
    config.addinivalue_line(
        "markers",
        "kafka_faults(*names): run the test without a fault, and once with each named fault "
        "(default: all)",
    )
    config.pluginmanager.register(_Lines(config), "pegel-lines")
    if _ENTRANCE in config.stash:
        config.pluginmanager.register(_KafkaFirst(), "pegel-kafka-first")


class _KafkaFirst:
    """Sets ``kafka`` up before the test's other fixtures, which may start the application."""

    @pytest.fixture(autouse=True)
    def _kafka_first(self, request: pytest.FixtureRequest) -> None:
        if "kafka" in request.fixturenames:
            request.getfixturevalue("kafka")
        else:
            _resume(request.config)

    @pytest.hookimpl(tryfirst=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: pytest.FixtureRequest) -> None:
        if any(f"{scope}_kafka" in fixturedef.argnames for scope in _SCOPES):
            _resume(request.config)


def _resume(config: pytest.Config) -> None:
    """Lead the stable address back to a fixture of a wider scope, if one is active."""
    for session in _open_sessions(config):
        if session.stable is not None:
            session.run(session.stable.resume())


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    marker = metafunc.definition.get_closest_marker("kafka_faults")
    if marker is None:
        return
    from pegel.testing.suite.matrix import chosen, unknown_faults

    if "kafka" not in metafunc.fixturenames:
        pytest.fail("kafka_faults needs a test with the fixture kafka", pytrace=False)
    if unknown := unknown_faults(marker.args):
        pytest.fail(f"kafka_faults: {unknown}", pytrace=False)
    metafunc.parametrize("kafka_fault", chosen(marker.args), indirect=True)


def _import_as_usual(config: pytest.Config) -> None:
    """Exempt Pegel from assertion rewriting, which pytest applies to a plugin's whole distribution.

    Rewriting the client would double the time to the first test, for no benefit. If pytest stores
    these names elsewhere, this has no effect, and only the time is lost.
    """
    hook = getattr(config.pluginmanager, "rewrite_hook", None)
    marked, known = (getattr(hook, n, None) for n in ("_must_rewrite", "_marked_for_rewrite_cache"))
    if isinstance(marked, set) and isinstance(known, dict):
        marked -= {name for name in marked if name.split(".")[0].startswith("pegel")}
        known.clear()


@pytest.fixture
def kafka_fault(request: pytest.FixtureRequest) -> str:
    """The fault injected into this run of a test by ``kafka_faults``; empty if none."""
    return getattr(request, "param", "")


@pytest.fixture
def kafka(request: pytest.FixtureRequest, kafka_fault: str) -> Iterator[Kafka]:
    """Real brokers, on which this test sees only its own topics and groups."""
    if not kafka_fault:
        with _fixture(request) as found:
            yield found
        return
    from pegel.testing.suite.matrix import cannot_strike, within

    known, run = request.config.stash.get(_ASKED, {}), _in_calm(request.node.nodeid, kafka_fault)
    if run in known and (why := cannot_strike(kafka_fault, known[run])):
        if known[run] is None:
            request.node.user_properties.append((_NOT_RUN, True))
        pytest.skip(why)
    seed = within(kafka_fault, _seed(request.config), known.get(run) or {})
    # Clients that the application keeps cannot move to another cluster.
    owner = "" if _ENTRANCE in request.config.stash else _owner(kafka_fault)
    with _fixture(request, owner) as found:
        found.arm(kafka_fault, seed)
        yield found


def _in_calm(nodeid: str, fault: str) -> tuple[str, str]:
    """The fault-free run of the same test: its name, and its other parameters."""
    test, _, run = nodeid.partition("[")
    return test, run.replace(fault, "", 1)


def _owner(fault: str) -> str:
    """Give pytest-xdist workers their own cluster if the fault breaks brokers, to avoid waiting."""
    worker = os.environ.get("PYTEST_XDIST_WORKER", "")
    if not worker or not fault:
        return ""
    from pegel.testing.suite.matrix import breaks

    return f"{worker}-{os.environ.get('PYTEST_XDIST_TESTRUNUID', '')}" if breaks(fault) else ""


def _shared(request: pytest.FixtureRequest) -> Iterator[Kafka]:
    """Like ``kafka``, for fixtures of a wider scope that are shared by the tests within it."""
    with _fixture(request) as found:
        yield found


class_kafka = pytest.fixture(scope="class")(_shared)
module_kafka = pytest.fixture(scope="module")(_shared)
package_kafka = pytest.fixture(scope="package")(_shared)
session_kafka = pytest.fixture(scope="session")(_shared)


@contextmanager
def _fixture(request: pytest.FixtureRequest, owner: str = "") -> Iterator[Kafka]:
    session = _session(request.config, owner)
    from pegel.testing.suite.kafka import Kafka

    found = Kafka(session)
    try:
        with pytest.MonkeyPatch.context() as patch:
            # The stable address is set again, because a file such as .env may have replaced it.
            entrance = request.config.stash.get(_ENTRANCE, None)
            _set_variables(request.config, patch, (entrance or found).bootstrap)
            yield found
    finally:
        found.close()
        for text in found.warnings:
            _show_warning(request.node, text)


def _show_warning(node: Any, text: str) -> None:
    """Add a warning to pytest's summary; ``warnings.warn`` would fail tests under ``-W error``."""
    line = (getattr(node, "location", ("", 0))[1] or 0) + 1
    message = warnings.WarningMessage(UserWarning(text), UserWarning, str(node.path), line)
    node.ihook.pytest_warning_recorded.call_historic(
        kwargs={
            "warning_message": message,
            "when": "runtest",
            "nodeid": node.nodeid,
            "location": None,
        }
    )


def _fixtures_of(item: pytest.Item) -> list[Kafka]:
    """The ``kafka`` fixtures of the test, function scope first."""
    known: dict[str, Any] = getattr(item, "funcargs", {})
    if _SESSIONS not in item.config.stash:
        return []
    from pegel.testing.suite.kafka import Kafka

    found = [known.get("kafka"), *(known.get(f"{scope}_kafka") for scope in _SCOPES)]
    return [one for one in found if isinstance(one, Kafka)]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Let others break the cluster between tests, even while a wider-scoped fixture is using it."""
    for session in _open_sessions(item.config):
        if session.is_shared:
            session.take_turn()


@pytest.hookimpl(hookwrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Generator[None, Any, None]:
    """Fail the test if a callback that inspects requests, in a separate thread, raised an error."""
    outcome = yield
    errors = [error for fixture in _fixtures_of(pyfuncitem) for error in fixture.taken_errors()]
    if errors and outcome.excinfo is None:
        found = errors[0]
        if found.__traceback__ is None:  # the message already says everything
            found = pytest.fail.Exception(str(found), pytrace=False)
        outcome.force_exception(found)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, Any, None]:
    """Add what the test's clients did to a failure; skip a test whose fault never occurred."""
    outcome = yield
    report = outcome.get_result()
    for session in _open_sessions(item.config):
        while session.stable is not None and session.stable.warnings:
            _show_warning(item, session.stable.warnings.popleft())
    fault = getattr(getattr(item, "callspec", None), "params", {}).get("kafka_fault", "")
    if fault:
        report.user_properties.append((_FAULT, fault))
    asked = item.config.stash.setdefault(_ASKED, {})
    if fault == "calm" and report.failed:
        asked[_in_calm(item.nodeid, fault)] = None
    if call.when != "call" or not (fixtures := _fixtures_of(item)):
        return
    if report.failed:
        cause, story = fixtures[0].story(call.excinfo.value if call.excinfo else None)
        if len(set(fixtures)) > 1:
            story += "\nThis test has kafka fixtures of several scopes; each has its own topics."
        if fault and fixtures[0].missed:
            cause = f"though the fault never struck: {cause}".removesuffix(": ")
        if fault:
            story += f"\nAgain: pytest '{item.nodeid}' --kafka-seed={fixtures[0].seed}"
        report.user_properties.append((_CAUSE, cause))
        report.sections.append(("what happened in Kafka", story))
        return
    if report.passed and fault == "calm":
        asked[_in_calm(item.nodeid, fault)] = fixtures[0].proxy.asked
    elif report.passed and fault and (why := fixtures[0].missed):
        report.outcome = "skipped"
        report.longrepr = (str(item.path), (item.location[1] or 0) + 1, f"Skipped: {why}")


class _Lines:
    """Prints one line per run under ``kafka_faults``, instead of pytest's letter."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._last_test = ""
        self._not_run: set[tuple[str, str]] = set()  # tests already reported as not run

    def _has_line(self, report: pytest.TestReport) -> bool:
        """False if pytest already prints each test's name (-v), or prints little (-qq)."""
        return (
            -1 <= self._config.option.verbose <= 0
            and any(name == _FAULT for name, _ in report.user_properties)
            and (report.when == "call" or not report.passed)
        )

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(
        self, report: pytest.CollectReport | pytest.TestReport
    ) -> tuple[str, str, str] | None:
        if not isinstance(report, pytest.TestReport) or not self._has_line(report):
            return None
        category = "error" if report.failed and report.when != "call" else report.outcome
        return category, "", category.upper()

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        terminal: Any = self._config.pluginmanager.get_plugin("terminalreporter")
        if terminal is None or not self._has_line(report):
            return
        known = dict(report.user_properties)
        fault = str(known[_FAULT])
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else "skipped"
        reason = reason.removeprefix("Skipped: ")
        is_not_run = report.skipped and _NOT_RUN in known
        if is_not_run:  # one line is enough for all faults
            if (run := _in_calm(report.nodeid, fault)) in self._not_run:
                return
            self._not_run.add(run)
        test, _, parameters = report.nodeid.partition("[")
        if not terminal._tw.width_of_current_line:
            terminal.currentfspath = None  # otherwise it would start another line first
        if test != self._last_test:
            self._last_test = test
            terminal.write_line(test.partition("::")[2] if terminal.showfspath else test)
        if report.passed:
            how, colour = "passed", "green"
        elif report.skipped:
            how, colour = reason.removeprefix(f"{fault} "), "yellow"
        else:
            how, colour = f"FAILED {known.get(_CAUSE, '')}".rstrip(), "red"
        others = [one for one in parameters.removesuffix("]").split("-") if one]
        for part in fault.split("-"):
            others.remove(part)
        which = f"[{'-'.join(others)}] " if others else ""
        what = "all faults" if is_not_run else fault
        line = f"  {what:<18} {report.duration:5.1f} s  {which}{how}"
        terminal.write_line(line, **{colour: True})
        if terminal.showfspath:  # the file name was already printed
            terminal.currentfspath = terminal.config.rootpath / test.partition("::")[0]


def _open_sessions(config: pytest.Config) -> list[Session]:
    with _STARTING:
        sessions = list(config.stash.get(_SESSIONS, {}).values())
    return [one for one in sessions if not isinstance(one, str)]


def pytest_unconfigure(config: pytest.Config) -> None:
    for session in _open_sessions(config):
        session.close()
