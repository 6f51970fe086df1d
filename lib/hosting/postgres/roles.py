"""Finds which copy (replica) of a database may become the primary, and performs switchovers."""

from __future__ import annotations

import json
import os
import time
from contextlib import suppress
from typing import Any

import store
from layout import (
    Failure,
    Refusal,
    cached_settings,
    call_patroni,
    copy_title,
    is_copy,
    patroni_state,
    patroni_url,
)
from sessions import TRANSIENT_ERRORS

# The timeout for a switchover. It is long, because the old primary first writes all changed pages.
SWITCHOVER_SECONDS = 300
# The wait for a chosen standby to become synchronous: a few of Patroni's loops, and its lag.
SYNCHRONIZE_SECONDS = 45
# A key of the shared settings, which Patroni ignores. It exists while all standbys are synchronous
# for a switchover, and holds the time at which the primary ends that if the command has not.
ALL_SYNCHRONOUS_UNTIL = "muster_all_synchronous_until"


def synchronous_clients(state: Any) -> list[str]:
    """The replication clients that confirm commits now, from the state of a primary's Patroni."""
    clients = state.get("replication", [])
    return [each["application_name"] for each in clients if each["sync_state"] == "sync"]


def synchronous_standby(state: Any) -> str | None:
    """The id of the copy that confirms the primary's commits now, if any.

    Patroni's /sync key cannot tell this, since newer versions leave a dead standby's name in it.
    """
    return next((name for name in synchronous_clients(state) if is_copy(name)), None)


def failover_wait() -> str | None:
    """Says why this copy may not be promoted, and which copies may. `None` if this one may."""
    candidates = _promotable()
    if not candidates or os.environ["MUSTER_COPY_ID"] in candidates:
        return None
    titles = " or ".join(map(copy_title, candidates))
    return f"it may lack the last commits, so the failover waits for {titles}"


def _promotable() -> list[str]:
    """The ids of the copies that Patroni knows to have every commit, including the primary."""
    sync = json.loads(store.get(f"{store.PATRONI}sync") or "{}")
    names = [sync.get("leader") or "", *(sync.get("sync_standby") or "").split(",")]
    return sorted(filter(is_copy, names))


def switch_over(target: str | None = None) -> None:
    """Makes the copy with the id `target` the primary, by default the synchronous standby."""
    name, primary = store.leader()
    standby = synchronous_standby(patroni_state(primary))
    if standby is None:
        raise Failure("no copy can take over: see muster postgres status")
    if target is None or target in _promotable():
        _hand_over(name, primary, target or standby)
        return
    # Patroni promotes only a synchronous standby, and lets us choose only how many there are.
    count = len(store.members()) - 1
    until = time.time() + 2 * SYNCHRONIZE_SECONDS
    changes = {"synchronous_node_count": count, ALL_SYNCHRONOUS_UNTIL: until}
    try:
        store.edit_settings(lambda settings: settings.update(changes))
        _await_promotable(target)
        _hand_over(name, primary, target)
    finally:
        # If the store is unavailable, `expire_all_synchronous` does it later.
        with suppress(*TRANSIENT_ERRORS):
            store.edit_settings(_end_all_synchronous)


def expire_all_synchronous() -> None:
    """Returns to one synchronous standby, if a switchover was killed before it could."""
    if cached_settings().get(ALL_SYNCHRONOUS_UNTIL, float("inf")) < time.time():
        store.edit_settings(_end_all_synchronous)


def _end_all_synchronous(settings: Any) -> None:
    if settings.pop(ALL_SYNCHRONOUS_UNTIL, None) is not None:
        settings.pop("synchronous_node_count", None)


def _await_promotable(copy: str) -> None:
    deadline = time.monotonic() + SYNCHRONIZE_SECONDS
    while copy not in _promotable():
        if time.monotonic() >= deadline:
            raise Failure(f"{copy_title(copy)} has not caught up: see muster postgres status")
        time.sleep(0.5)


def _hand_over(name: str, primary: Any, standby: str) -> None:
    try:
        body = {"leader": name, "candidate": standby}
        call_patroni("POST", patroni_url(primary, "switchover"), body)
    except Refusal:
        raise
    except TRANSIENT_ERRORS:
        # After 20 s Patroni answers 503, while the switchover goes on.
        _await_switchover(name)


def _await_switchover(former: str) -> None:
    deadline = time.monotonic() + SWITCHOVER_SECONDS
    while time.monotonic() < deadline:
        time.sleep(1)
        try:
            is_pending = json.loads(store.get(f"{store.PATRONI}failover") or "{}")
            current, _ = store.leader()
        except TRANSIENT_ERRORS:
            continue
        if current != former:
            return
        if not is_pending:
            raise Failure("Patroni has kept the primary: see muster logs")
    raise Failure("it has not ended yet, and may still succeed: see muster postgres status")


def accept_one_copy() -> None:
    """Lets the primary acknowledge commits alone, until it has a synchronous standby again."""
    standby = None
    # The operator may run this command while there is no primary to ask.
    with suppress(Failure):
        standby = synchronous_standby(patroni_state(store.leader()[1]))
    if standby is not None:
        raise Failure("there is a synchronous standby, so writes do not wait for one")
    store.edit_settings(lambda settings: settings.update(synchronous_mode_strict=False))
