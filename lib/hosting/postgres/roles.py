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
    call_patroni,
    copy_title,
    is_copy,
    patroni_state,
    patroni_url,
)
from sessions import TRANSIENT_ERRORS

# The timeout for a switchover. It is long, because the old primary first writes all changed pages.
SWITCHOVER_SECONDS = 300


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
    sync = json.loads(store.get(f"{store.PATRONI}sync") or "{}")
    names = [sync.get("leader") or "", *(sync.get("sync_standby") or "").split(",")]
    candidates = sorted(filter(is_copy, names))
    if not candidates or os.environ["MUSTER_COPY_ID"] in candidates:
        return None
    titles = " or ".join(map(copy_title, candidates))
    return f"it may lack the last commits, so the failover waits for {titles}"


def switch_over() -> None:
    """Makes the synchronous standby the primary."""
    name, primary = store.leader()
    standby = synchronous_standby(patroni_state(primary))
    if standby is None:
        raise Failure("no copy can take over: see muster postgres status")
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
