"""``--command-config``: typed options override the file, and the file overrides variables."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar

import click

from pegel_tools.cli.shared.group import ConnectionOption, was_typed
from pegel_tools.cli.shared.output import echo

if TYPE_CHECKING:
    from pegel_tools.cli.shared.client_properties import ClientProperties

F = TypeVar("F", bound=Callable[..., object])

_HELP = (
    "A client.properties file with the brokers, SASL and TLS settings, as for Kafka's scripts "
    "or kcat. Options override the file, and the file overrides variables."
)


class _CommandConfig(ConnectionOption):
    def __init__(self, *args: Any, **attributes: Any) -> None:
        attributes["type"] = click.Path(exists=True, dir_okay=False)
        super().__init__(*args, is_eager=True, expose_value=False, **attributes)

    def handle_parse_result(
        self, ctx: click.Context, opts: Mapping[str, Any], args: list[str]
    ) -> tuple[Any, list[str]]:
        path, rest = super().handle_parse_result(ctx, opts, args)
        if isinstance(path, str) and not ctx.resilient_parsing:
            assert isinstance(opts, dict)
            if was_typed(ctx.parent, self.name):
                raise click.BadParameter("give only one file", ctx, self)
            found = self._read(ctx, path)
            self._apply(ctx, opts, path, found)
            warn_of_unused(found)
        return path, rest

    def _apply(
        self, ctx: click.Context, opts: dict[str, Any], path: str, found: ClientProperties
    ) -> None:
        ctx.meta[__name__] = found
        if any(option.name == "partitioner" for option in ctx.command.params):
            self._take(ctx, opts, found, "partitioner", "partitioner")
        if found.bootstrap:
            # As a default, it would lose against PEGEL_BOOTSTRAP, which may be another cluster.
            opts.setdefault("bootstrap", found.bootstrap)
        elif "bootstrap" not in opts and not _has_bootstrap_variable(ctx):
            problem = f"{path} has no bootstrap.servers: add them, or give --bootstrap"
            raise click.BadParameter(problem, ctx, self)

    def _take(
        self,
        ctx: click.Context,
        opts: dict[str, Any],
        found: ClientProperties,
        setting: str,
        name: str,
    ) -> None:
        """Use a setting of the file as the option ``name``, unless that was typed."""
        value = found.unused.pop(setting, None)
        if value is None or name in opts:
            return
        opts[name] = value.strip()
        # Click would blame a wrong value on an option that the user has not typed.
        option = next(each for each in ctx.command.params if each.name == name)
        try:
            option.type.convert(opts[name], option, ctx)
        except click.BadParameter as error:
            problem = f"{found.path}: {setting}: {error.message}"
            raise click.BadParameter(problem, ctx, self) from None

    def _read(self, ctx: click.Context, path: str) -> ClientProperties:
        from pegel_tools.cli.shared.client_properties import read_client_properties

        try:
            return read_client_properties(path)
        except (OSError, ValueError) as error:
            raise click.BadParameter(f"{path}: {error}", ctx, self) from None


class ProducerConfig(_CommandConfig):
    """A file that also has a producer's settings.

    Args:
        options: the option for each of these settings.
        alternatives: for some of those options, another one that also overrides the file.
    """

    def __init__(
        self,
        *args: Any,
        options: Mapping[str, str],
        alternatives: Mapping[str, str],
        **attributes: Any,
    ) -> None:
        super().__init__(*args, **attributes)
        self._options, self._alternatives = options, alternatives

    def _apply(
        self, ctx: click.Context, opts: dict[str, Any], path: str, found: ClientProperties
    ) -> None:
        for setting, name in self._options.items():
            if self._alternatives.get(name) in opts:
                found.unused.pop(setting, None)
            self._take(ctx, opts, found, setting, name)
        if found.bootstrap or found.login or found.tls:
            if "command_config" in opts:
                problem = f"{path} also says how to connect: leave --command-config out"
                raise click.BadParameter(problem, ctx, self)
            super()._apply(ctx, opts, path, found)


def _has_bootstrap_variable(ctx: click.Context) -> bool:
    """Whether PEGEL_BOOTSTRAP is set, and this command reads it."""
    return any(p.name == "bootstrap" and p.resolve_envvar_value(ctx) for p in ctx.command.params)


def warn_of_unused(file: ClientProperties) -> None:
    if file.unused:
        echo(f"pegel: {file.path}: without effect here: {', '.join(file.unused_names())}", err=True)


def command_config_option(text: str = _HELP) -> Callable[[F], F]:
    return click.option("-F", "--command-config", cls=_CommandConfig, help=text)


def chosen_properties() -> ClientProperties | None:
    """The file of the running command, if it has one."""
    context = click.get_current_context(silent=True)
    return None if context is None else context.meta.get(__name__)
