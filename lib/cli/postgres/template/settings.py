"""Changes the server's settings on all copies."""

from __future__ import annotations

import json
import re
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import store
from configuration import initial_settings
from layout import DATA, Failure, call_patroni, program, request
from monitor import TRANSIENT_ERRORS
from patroni.postgresql.config import ConfigHandler

KEY = f"{store.PATRONI}config"
RESTART_SECONDS = 300
# What replication, failover or the durability of commits depends on.
FIXED = re.compile(
    r"fsync|full_page_writes|synchronous_standby_names|listen_addresses|port|cluster_name"
    r"|hot_standby|wal_log_hints|data_directory|password_encryption|default_transaction_read_only"
    r"|restore_command|(config|hba|ident|external_pid)_file|(ssl|unix_socket|primary|recovery).*"
)


def show() -> None:
    for name, value in sorted(_read()[1]["postgresql"]["parameters"].items()):
        print(f"{name}={value}")


def change(assignments: list[str]) -> None:
    """Sets `NAME=VALUE`, and resets `NAME=`. If a copy then fails to start, all is undone."""
    defaults = initial_settings()["postgresql"]["parameters"]
    wanted = {}
    for assignment in assignments:
        name, _, value = assignment.partition("=")
        _check(name.lower(), value)
        wanted[name.lower()] = value or defaults.get(name.lower())
    # After a mere reset, Patroni would still expect a restart.
    known = {name: _ask_server("-C", name) for name in wanted}
    before = {name: each.stdout.strip() for name, each in known.items() if each.returncode == 0}
    before.update(_set_parameters(wanted))
    try:
        _restart_pending()
    except TRANSIENT_ERRORS as error:
        _set_parameters({name: before.get(name) for name in wanted})
        raise Failure(f"the previous settings are back, because {error}") from error


def accept_one_copy() -> None:
    if json.loads(store.get(f"{store.PATRONI}sync") or "{}").get("sync_standby"):
        raise Failure("there is a synchronous standby, so writes do not wait for one")
    _edit(lambda settings: settings.update(synchronous_mode_strict=False))


def _check(name: str, value: str) -> None:
    if not re.fullmatch(r"[a-z_][a-z0-9_.]*", name) or not value.isprintable():
        raise Failure(f"{name!r} is not a setting with a value of one line")
    if FIXED.fullmatch(name):
        raise Failure(f"{name} cannot be changed, because replication or failover depends on it")
    if name == "synchronous_commit" and value not in ("", "on", "remote_apply"):
        raise Failure("with that synchronous_commit, a failover can lose commits")
    if re.search(rf"(?mi)^{re.escape(name)} *=", (DATA / "postgresql.auto.conf").read_text()):
        raise Failure(f"ALTER SYSTEM overrides {name}: first reset it there")
    test = [f"--{name}={value}", "-C", "port"] if value else ["-C", name]
    if value or "." not in name:
        result = _ask_server(*test)
        if result.returncode != 0:
            raise Failure(result.stderr.partition("FATAL:")[2].strip() or result.stderr.strip())
    # Patroni would silently use its default instead.
    _, is_valid, _ = ConfigHandler.CMDLINE_OPTIONS.get(name, (None, None, None))
    if value and is_valid is not None and not is_valid(value):
        raise Failure(f"Patroni does not allow {name}={value}")


def _ask_server(*words: str) -> subprocess.CompletedProcess[str]:
    command = [program("postgres"), "-D", str(DATA), *words]
    return subprocess.run(command, capture_output=True, text=True)


def _read() -> tuple[str, Any]:
    text = store.get(KEY)
    if text is None:
        raise Failure("the database has not started yet")
    return text, json.loads(text)


def _edit(edit: Callable[[Any], object]) -> Any:
    """Returns the previous settings. It needs no primary, so it can undo what keeps one down."""
    while True:
        text, settings = _read()
        edit(settings)
        if store.swap(KEY, text, json.dumps(settings)):
            return json.loads(text)


def _set_parameters(changes: dict[str, Any]) -> Any:
    def edit(settings: Any) -> None:
        merged = {**settings["postgresql"]["parameters"], **changes}
        kept = {name: value for name, value in merged.items() if value is not None}
        settings["postgresql"]["parameters"] = kept

    return _edit(edit)["postgresql"]["parameters"]


def _restart_pending() -> None:
    """The standbys go first, and again last: they can lower some limits only after the primary."""
    running = {name: each for name, each in store.members().items() if each["state"] == "running"}
    primary = [name for name, each in running.items() if each["role"] == "primary"]
    standbys = sorted(set(running) - set(primary))
    urls = {name: each["api_url"] for name, each in running.items()}
    urls = _await_reload(urls)
    for name in standbys + primary + standbys:
        if name not in urls or not _state(urls[name]).get("pending_restart"):
            continue
        title = f"copy {name[len('copy')]}"
        print(f"Restarting {title}", flush=True)
        try:
            call_patroni("POST", urls[name].replace("/patroni", "/restart"), {}, RESTART_SECONDS)
        except Failure as error:
            raise Failure(f"{title} did not restart: see muster logs. {error}") from error
        urls = _await_reload(urls)
        if name not in urls:
            raise Failure(f"{title} has gone down after its restart: see muster logs")
    if running and not urls:
        raise Failure("all copies have gone down: see muster logs")
    for name in sorted(set(running) - set(urls)):
        print(f"Skipped copy {name[len('copy')]}, which is down: check its status when it is back")


def _await_reload(urls: dict[str, str]) -> dict[str, str]:
    """Waits until each Patroni has read the store twice more. Returns those that are still up."""
    seen: dict[str, set[int]] = {name: set() for name in urls}
    deadline = time.monotonic() + 60
    while any(len(seen[name]) < 3 for name in urls):
        if time.monotonic() > deadline:
            raise Failure("a copy has not applied the settings: see muster postgres status")
        for name, url in urls.items():
            with suppress(*TRANSIENT_ERRORS):
                seen[name].add(_state(url)["dcs_last_seen"])
        time.sleep(0.5)
        # A copy that has just died is listed until its lease ends.
        with suppress(*TRANSIENT_ERRORS):
            urls = {name: urls[name] for name in store.members() if name in urls}
    return urls


def _state(url: str) -> Any:
    return request("GET", url, None, "", 15)[1]
