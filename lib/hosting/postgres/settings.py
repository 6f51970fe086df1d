"""Shows and changes PostgreSQL's settings on all copies (replicas), for `muster postgres set`."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import setting_rules
import store
from configuration import initial_settings
from health import check_server
from layout import Failure, copy_title
from sessions import TRANSIENT_ERRORS
from setting_defaults import ARCHIVER, with_defaults
from setting_rollout import Rollout


def show() -> None:
    for name, value in sorted(_effective().items()):
        # A script that applied this list again would tie the archive to this release's directory.
        if ARCHIVER not in str(value):
            print(f"{name}={value}")


def change(assignments: list[str]) -> None:
    """Applies each `NAME=VALUE`; `NAME=` resets a setting. Rolls back if that breaks a copy."""
    pairs = (each.partition("=") for each in assignments)
    given = {name.lower(): value for name, _, value in pairs}
    rollout = Rollout()
    for name, value in given.items():
        setting_rules.check(name, value, len(rollout.members))
    urls = {copy: member["conn_url"] for copy, member in rollout.members.items()}
    for copy, url in urls.items():
        setting_rules.check_on_copy(copy, url, given)

    defaults = initial_settings()["postgresql"]["parameters"]
    wanted = {name: value or defaults.get(name) for name, value in given.items()}
    resets = [name for name, value in given.items() if not value]
    previous = _configured_values(sorted(set(given) - set(resets) - set(_effective())))
    previous.update(_set_parameters(wanted))
    try:
        confirmed = rollout.apply(_expected(wanted), resets)
    except TRANSIENT_ERRORS as error:
        outcome = _undo({name: previous.get(name) for name in wanted})
        raise Failure(f"the previous settings are back, because {error}{outcome}") from error
    if not confirmed:
        raise Failure("they are stored, but no copy runs with them: see muster postgres status")
    for copy in confirmed:
        # `muster postgres set` reads these lines.
        print(f"Applied on {copy_title(copy)}")
        try:
            check_server(urls[copy])
        except Failure as error:
            print(f"Warning: on {copy_title(copy)}, {error}")
    # The default `archive_mode=always` applies only with the built-in command.
    has_own_archiver = given.get("archive_command") or given.get("archive_library")
    if has_own_archiver and "archive_mode" not in _effective():
        print("Warning: no WAL is archived until you also set archive_mode=on")


def _effective() -> dict[str, Any]:
    return with_defaults(store.settings()["postgresql"]["parameters"])


def _expected(stored: dict[str, Any]) -> dict[str, Any]:
    """What the copies should show for settings that have just been stored."""
    effective = _effective()
    return {name: None if value is None else effective.get(name) for name, value in stored.items()}


def _configured_values(names: list[str]) -> dict[str, Any]:
    """The current values of these settings, for a rollback.

    A rollback sets them explicitly, since after a mere reset Patroni would still expect a restart.
    """
    values = {}
    for name in names:
        with suppress(Failure):
            values[name] = setting_rules.configured_value(name)
    return values


def _undo(previous: dict[str, Any]) -> str:
    """Restores the previous settings. Returns a suffix for the error if a copy lacks them."""
    _set_parameters(previous)
    with suppress(*TRANSIENT_ERRORS):
        rollout = Rollout()
        expected = sorted(rollout.members)
        if expected and rollout.apply(_expected(previous), []) == expected:
            return ""
    return ". Not every copy runs with them yet: see muster postgres status"


def _set_parameters(changes: dict[str, Any]) -> Any:
    """Writes changes to Patroni's store, where `None` deletes. Returns the previous parameters."""

    def edit(settings: Any) -> None:
        merged = {**settings["postgresql"]["parameters"], **changes}
        kept = {name: value for name, value in merged.items() if value is not None}
        settings["postgresql"]["parameters"] = kept

    return store.edit_settings(edit)["postgresql"]["parameters"]
