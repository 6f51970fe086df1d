"""Applies changed PostgreSQL settings to every copy (replica) of a database.

The settings are already in Patroni's store. This reloads each server, restarts those that need it,
and verifies that each has the new values and still accepts clients.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import setting_defaults
import store
from health import check_server
from layout import Failure, call_patroni, copy_status, copy_title, patroni_state, patroni_url
from patroni.postgresql.config import ConfigHandler
from patroni.utils import compare_values
from sessions import TRANSIENT_ERRORS, cause_of, query
from setting_rules import FIXED, PER_DATABASE, overridden

# The timeout for PostgreSQL's start. A restart request gets twice this, to cover the shutdown too.
RESTART_SECONDS = 300
# The timeout for every other step. It is longer than a failover takes.
STEP_SECONDS = 60
POLL_SECONDS = 0.5

# Selects each setting's last line in the configuration files, which overrides any earlier ones.
LINES = """
SELECT DISTINCT ON (1) lower(line.name), sourcefile, setting, applied, error, vartype, unit
FROM pg_file_settings line
LEFT JOIN (SELECT name, vartype, unit FROM pg_settings) known
  ON lower(known.name) = lower(line.name)
ORDER BY 1, seqno DESC
"""


class Rollout:
    """One change of settings across the copies.

    Create it before the settings are stored. It records which copies are healthy, so that a copy
    that was already broken does not make the change fail.
    """

    def __init__(self) -> None:
        # The copies whose Patroni runs. One that goes down is removed.
        self.members = store.members()
        statuses = {name: _status(name) for name in self.members}
        self._were_ready = {name for name, each in statuses.items() if each.get("ready", True)}
        self._had_successor = any(each.get("canTakeOver") for each in statuses.values())
        self._were_running = set(self._running())

    def apply(self, wanted: dict[str, Any], resets: list[str]) -> list[str]:
        """Returns the copies that now use the settings. Raises `Failure` if they break a copy.

        `wanted` has the new values, with `None` for a default. `resets` names the settings whose
        ALTER SYSTEM overrides are to be cleared.
        """
        self.await_reload()
        self._await_each(lambda name: self._write_files(name, wanted, resets))
        self.await_reload()
        self._restart_pending()
        confirmed = self._await_each(lambda name: self._confirm(name, wanted))
        if self._were_running and not self.members:
            raise Failure("all copies have gone down: see muster logs")
        self._await_each(lambda _: self._confirm_successor())
        return confirmed

    def await_reload(self) -> None:
        """Waits until each Patroni has read the store twice more, as its `dcs_last_seen` shows."""
        seen: dict[str, set[int]] = {name: set() for name in self.members}

        def observe(name: str) -> None:
            seen[name].add(patroni_state(self.members[name])["dcs_last_seen"])
            if len(seen[name]) < 3:
                raise Failure("it has not read the settings")

        self._await_each(observe)

    def _write_files(self, name: str, wanted: dict[str, Any], resets: list[str]) -> None:
        """Clears ALTER SYSTEM overrides of `resets`, and has Patroni rewrite the configuration.

        Without this explicit reload, Patroni skips a change if the server was starting, or if its
        own session already has the new value.
        """
        member = self.members[name]
        for setting in set(resets) & set(overridden(member["conn_url"])):
            query(member["conn_url"], f'ALTER SYSTEM RESET "{setting}"')
        if patroni_state(member)["state"] != "running":
            raise Failure("PostgreSQL does not run")
        call_patroni("POST", patroni_url(member, "reload"), {})

    def _restart_pending(self) -> None:
        """Restarts the copies that need it: the standbys, the primary, then the standbys again.

        A standby must raise a limit like max_connections before the primary does, but can lower it
        only afterwards.
        """
        running = self._running()
        primary = [name for name in running if self.members[name]["role"] == "primary"]
        standbys = [name for name in running if name not in primary]
        for name in standbys + primary + standbys:
            if name in self.members and patroni_state(self.members[name]).get("pending_restart"):
                self._restart(name)

    def _restart(self, name: str) -> None:
        title = copy_title(name)
        print(f"Restarting {title}", flush=True)
        url = patroni_url(self.members[name], "restart")
        try:
            # Without a timeout, Patroni allows only `primary_start_timeout`, and then fails over.
            call_patroni("POST", url, {"timeout": RESTART_SECONDS}, 2 * RESTART_SECONDS)
        except Failure as error:
            raise Failure(f"{title} did not restart: see muster logs. {error}") from error
        self.await_reload()
        self._await_each(self._confirm_ready)
        if name not in self.members:
            raise Failure(f"{title} has gone down after its restart: see muster logs")

    def _confirm(self, name: str, wanted: dict[str, Any]) -> None:
        """Raises `Failure` unless a copy has the wanted values in effect, and is still ready."""
        lines = {setting: line for setting, *line in query(self.members[name]["conn_url"], LINES)}
        for setting, value in wanted.items():
            _confirm_line(setting, value, lines.get(setting))
        self._confirm_ready(name)

    def _confirm_ready(self, name: str) -> None:
        if name not in self._were_ready:
            return
        check_server(self.members[name]["conn_url"])
        status = _status(name)
        if not status.get("ready", True):
            raise Failure(status["note"])

    def _confirm_successor(self) -> None:
        """Raises `Failure` if a failover was possible before the change, and no longer is."""
        is_expected = self._had_successor and len(self._were_ready & set(self.members)) > 1
        if is_expected and not any(_status(name).get("canTakeOver") for name in self.members):
            raise Failure("no copy can take over")

    def _running(self) -> list[str]:
        return sorted(name for name, each in self.members.items() if each["state"] == "running")

    def _await_each(self, step: Callable[[str], None]) -> list[str]:
        """Retries a step until it has succeeded for each copy, and returns those copies.

        If a copy still fails at the timeout, this raises `Failure`. A copy that was already down
        before the change is removed from `members` instead.
        """
        deadline = time.monotonic() + STEP_SECONDS
        done: set[str] = set()
        while waiting := sorted(set(self.members) - done):
            is_last_attempt = time.monotonic() > deadline
            for name in waiting:
                try:
                    step(name)
                    done.add(name)
                except TRANSIENT_ERRORS as error:
                    if is_last_attempt and name in self._were_running:
                        raise Failure(f"on {copy_title(name)}, {cause_of(error)}") from error
                    if is_last_attempt:
                        del self.members[name]
            if not done >= set(self.members):
                time.sleep(POLL_SECONDS)
                self._refresh_members()
        return sorted(done)

    def _refresh_members(self) -> None:
        """Drops the copies that have died. The store lists them until their leases expire."""
        with suppress(*TRANSIENT_ERRORS):
            listed = store.members()
            self.members = {name: listed[name] for name in self.members if name in listed}


def _confirm_line(setting: str, value: Any, line: list[Any] | None) -> None:
    """Raises `Failure` unless a row of `LINES` has `value`. `None` expects the default."""
    if line is None:
        if value is not None:
            raise Failure(f"Patroni has left out {setting}")
        return
    file, written, is_applied, error, kind, unit = line
    if value is None:
        has_default = _has_patroni_default(setting) or setting in setting_defaults.NAMES
        is_wanted = file.endswith(".base.conf") or has_default
    else:
        text = "replica" if (setting, value) == ("wal_level", "hot_standby") else str(value)
        is_wanted = written == text or compare_values(kind, unit, written, text)
    if not is_wanted:
        raise Failure(f"{setting} is still {written}")
    if not is_applied and setting not in PER_DATABASE:
        raise Failure(f"{setting} is not in effect: {error or 'the configuration has an error'}")


def _has_patroni_default(setting: str) -> bool:
    is_managed = setting in ConfigHandler.CMDLINE_OPTIONS or setting == "hot_standby_feedback"
    return is_managed or FIXED.fullmatch(setting) is not None


def _status(name: str) -> Any:
    try:
        return copy_status(name)
    except TRANSIENT_ERRORS:
        return {"ready": False, "note": "its program does not answer"}
