"""Temporary roles and databases, and the cleanup after a load that was killed.

A role and its database have the same name. The session that uses them holds an advisory lock on
that name, so those without a lock are abandoned.
"""

from __future__ import annotations

import os
import secrets
import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

from layout import data_major
from links import catalog
from psycopg2.errors import DependentObjectsStillExist
from psycopg2.extensions import encrypt_password
from sessions import CONNECT_SECONDS, TRANSIENT_ERRORS, settings_for, startup_options

from loading.control import SETTINGS, column, lock_database, quote, session_in, try_lock

# Neither an application's name nor the value of `--as` can contain a dot.
PREFIX = "muster.loading_"
SUPERUSER_SETTINGS = ("pg_stat_statements.track", "session_preload_libraries", "temp_file_limit")


@dataclass(frozen=True)
class Role:
    name: str
    password: str

    def login(self, database: str) -> dict[str, str]:
        """The environment of a program that connects as this role."""
        return {
            "PGHOST": os.environ["PGHOST"],
            "PGPORT": os.environ["PGPORT"],
            "PGDATABASE": database,
            "PGUSER": self.name,
            "PGPASSWORD": self.password,
            "PGOPTIONS": startup_options(session_settings()),
            "PGCONNECT_TIMEOUT": str(CONNECT_SECONDS),
        }


def session_settings() -> dict[str, str]:
    settings = {
        **settings_for(data_major()),
        **SETTINGS,
        "search_path": "public",
        # The commit of the exchange waits for the standby, and so covers all earlier ones.
        "synchronous_commit": "off",
    }
    return {name: value for name, value in settings.items() if name not in SUPERUSER_SETTINGS}


@contextmanager
def temporary_role(control: Any) -> Iterator[Role]:
    """Creates a role, and afterwards drops it and any database that has its name."""
    role = Role(PREFIX + secrets.token_hex(6), secrets.token_hex(32))
    lock_database(control, role.name)
    verifier = encrypt_password(role.password, role.name, control, "scram-sha-256")
    try:
        control.execute(
            f"CREATE ROLE {quote(role.name)} LOGIN PASSWORD %s;"
            f"ALTER ROLE {quote(role.name)} SET temp_file_limit = -1;"
            # The load recognizes some errors by their English text.
            f"ALTER ROLE {quote(role.name)} SET lc_messages = 'C';"
            # ANALYZE would log a warning for each system table that it skips.
            f"ALTER ROLE {quote(role.name)} SET log_min_messages = error",
            [verifier],
        )
        yield role
    finally:
        # A signal would cut the cleanup short, so it takes effect afterwards.
        deferred: list[int] = []
        handler = signal.signal(signal.SIGTERM, lambda number, _: deferred.append(number))
        with suppress(*TRANSIENT_ERRORS):
            discard(control, role.name)
        signal.signal(signal.SIGTERM, handler)
        if deferred:
            signal.raise_signal(signal.SIGTERM)


def discard_abandoned(control: Any) -> None:
    """Must precede `temporary_role`, since a session can take its own lock again."""
    statement = "SELECT rolname FROM pg_roles UNION SELECT datname FROM pg_database"
    for name in column(control, statement):
        if name.startswith(PREFIX) and try_lock(control, name):
            discard(control, name)


def discard(control: Any, name: str) -> None:
    """Drops the temporary role and database with this name, as far as they exist."""
    lock_out(control, name)
    control.execute(f"DROP DATABASE IF EXISTS {quote(name)} WITH (FORCE)")
    drop_role(control, name)
    catalog.forget_dropped(control)


def drop_role(control: Any, name: str) -> None:
    """Drops a role after `lock_out`, unless another database refers to it.

    Any application can grant it something, and must not block all later loads with that.
    """
    with suppress(DependentObjectsStillExist):
        control.execute(f"DROP ROLE IF EXISTS {quote(name)}")


def lock_out(control: Any, name: str) -> None:
    """Ends a temporary role's login, its sessions, and transactions that a dump has prepared."""
    # These come first too, since their locks could block ALTER ROLE.
    _end_transactions(control, name)
    if column(control, "SELECT 1 FROM pg_roles WHERE rolname = %s", name):
        control.execute(f"ALTER ROLE {quote(name)} NOLOGIN")
        _end_transactions(control, name)


def _end_transactions(control: Any, name: str) -> None:
    statement = "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = %s"
    control.execute(statement, [name])
    statement = "SELECT gid, database FROM pg_prepared_xacts WHERE %s IN (database, owner)"
    control.execute(statement, [name])
    for gid, database in control.fetchall():
        with session_in(database) as cursor:
            cursor.execute("ROLLBACK PREPARED %s", [gid])
