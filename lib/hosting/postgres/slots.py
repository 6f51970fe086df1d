"""Manages the replication slots of a PostgreSQL database.

Each copy (replica) has a slot that retains WAL while it is down. Users may create slots too, which
survive a failover only if Patroni is told to keep them on all copies.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress
from typing import Any

import store
from layout import DATA, Failure, cached_settings, copy_number, is_copy, local_url, log
from sessions import PRIMARY, TRANSIENT_ERRORS, query

# How long Patroni keeps the slot of a copy that is down. `max_slot_wal_keep_size` limits its WAL.
ABSENT_TTL_SECONDS = 7 * 24 * 3600
# The short TTL for when every absent copy has been replaced by a new one, and will never return.
REPLACED_TTL_SECONDS = 21
# The timeout for a slot to reach all copies. Patroni restarts each standby to add a logical slot.
PROPAGATION_SECONDS = 120
LOGICAL = {"type": "logical"}

# Selects the users' slots. It omits those of the copies, the short-lived ones that a subscription
# makes for each table, and those that PostgreSQL 17 has synchronized from the primary by itself.
USER_SLOTS = """
SELECT slot_name, slot_type, database, plugin FROM pg_replication_slots slot
WHERE NOT temporary AND slot_name !~ '^(copy[0-9]_|pg_[0-9]+_sync_)'
  AND to_json(slot)->>'synced' IS DISTINCT FROM 'true'
ORDER BY slot_name
"""


def add_defaults(settings: dict[str, Any]) -> None:
    """Adds the settings that keep Patroni from dropping slots.

    By default it drops an absent copy's slot after 30 minutes, and a user's at each restart.
    """
    settings.setdefault("member_slots_ttl", ABSENT_TTL_SECONDS)
    ignored = settings.get("ignore_slots") or []
    if LOGICAL not in ignored:
        settings["ignore_slots"] = [*ignored, LOGICAL]


def expire_replaced() -> None:
    """Shortens the slots' TTL until Patroni has dropped those of replaced copies.

    Dropping such a slot directly would not work, since Patroni recreates it until its TTL ends.
    """
    current = cached_settings().get("member_slots_ttl")
    copies = {os.environ["MUSTER_COPY_ID"], *filter(is_copy, _names_on_disk())}
    wanted = ABSENT_TTL_SECONDS
    # A replacement has the number of the copy that it replaces, but another id.
    has_replaced_copy = len({copy_number(name) for name in copies}) < len(copies)
    if has_replaced_copy:
        present = {copy_number(name) for name in store.members()}
        if all(copy_number(name) in present for name in copies):
            wanted = REPLACED_TTL_SECONDS
    # Any other TTL was set by an operator, and is left alone.
    if current != wanted and current in (ABSENT_TTL_SECONDS, REPLACED_TTL_SECONDS):
        store.edit_settings(lambda settings: settings.update(member_slots_ttl=wanted))


def unreplicated() -> list[str]:
    """The users' slots on this copy that Patroni has not been told to keep on all copies."""
    kept = cached_settings().get("slots") or {}
    # Most databases have none, and need no session to find that out.
    if all(is_copy(name) or name in kept for name in _names_on_disk()):
        return []
    return [name for name, *_ in query(local_url(), USER_SLOTS) if name not in kept]


def loss_warning(name: str) -> str:
    advice = f"run muster postgres set {os.environ['MUSTER_APP']} --keep-slot {name}"
    return f"a replication slot is lost when the primary moves: {advice}"


def drop_left_behind() -> None:
    """Drops the users' logical slots that remain on a former primary.

    Clients reach only the current primary, so these slots would just retain WAL.
    """
    statement = (
        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s"
        " AND slot_type = 'logical' AND NOT active AND pg_is_in_recovery()"
    )
    for name in unreplicated():
        # The cached settings can lag behind a slot that Patroni has just copied.
        if name not in _kept() and query(local_url(), statement, name):
            log(f"Dropped the replication slot {name}, because this copy is not the primary")


def keep(name: str) -> None:
    """Has Patroni maintain a slot on all copies, and waits until the running ones have it."""
    rows = [row for row in query(PRIMARY, USER_SLOTS) if row[0] == name]
    if not rows:
        raise Failure(f"the primary has no replication slot {name} of yours: create it first")
    _, kind, database, plugin = rows[0]
    slot = {"type": kind, "database": database, "plugin": plugin} if plugin else {"type": kind}

    def add(settings: dict[str, Any]) -> None:
        settings["slots"] = {**(settings.get("slots") or {}), name: slot}

    store.edit_settings(add)
    deadline = time.monotonic() + PROPAGATION_SECONDS
    while not all(_has_slot(member, name) for member in store.members().values()):
        if time.monotonic() > deadline:
            raise Failure(f"a copy does not have the slot {name} yet: see muster logs")
        time.sleep(1)


def release(name: str) -> None:
    """Undoes `keep`. Until then, Patroni creates the slot again if a user drops it."""
    if name not in _kept():
        raise Failure(f"no slot {name} is kept. Kept: {', '.join(_kept()) or 'none'}")
    store.edit_settings(lambda settings: settings["slots"].pop(name, None))


def _kept() -> list[str]:
    """The names of the slots that Patroni maintains on all copies."""
    return sorted(store.settings().get("slots") or {})


def _has_slot(member: Any, name: str) -> bool:
    with suppress(*TRANSIENT_ERRORS):
        return any(row[0] == name for row in query(member["conn_url"], USER_SLOTS))
    return False


def _names_on_disk() -> list[str]:
    return os.listdir(DATA / "pg_replslot")
