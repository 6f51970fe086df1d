"""The superuser's sessions during a load.

One session, called `control`, holds the load's locks and makes the exchange. It is never opened
again. A failover or crash, which may lose what was loaded, thus also prevents the exchange.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

from layout import Failure
from psycopg2.extensions import make_dsn
from sessions import SESSION_SETTINGS, connect

SETTINGS = {
    **SESSION_SETTINGS,
    # A database's owner can set a default role for all of its sessions.
    "role": "none",
    "synchronous_commit": "on",
    "client_min_messages": "warning",
    # Otherwise `muster postgres status` would list these queries among the application's.
    "pg_stat_statements.track": "none",
    # Without this, a killed script's statement would run on, and keep its locks.
    "client_connection_check_interval": "1s",
}


def open_control() -> Any:
    return connect(settings=SETTINGS)


@contextmanager
def session_in(database: str, **settings: str) -> Iterator[Any]:
    """A cursor in an untrusted database. It must not read the tables or call the functions."""
    cursor = connect(make_dsn(dbname=database), {**SETTINGS, **settings})
    with closing(cursor.connection):
        yield cursor


def column(cursor: Any, statement: str, *values: object) -> list[Any]:
    """Runs a query, and returns its first column."""
    cursor.execute(statement, values or None)
    return [row[0] for row in cursor]


def quote(name: str) -> str:
    """Quotes an identifier. It may contain "%", so its statement must have no parameters."""
    return '"' + name.replace('"', '""') + '"'


def try_lock(control: Any, name: str) -> bool:
    """Takes an advisory lock on a name until the session ends, unless another session has it."""
    return bool(column(control, "SELECT pg_try_advisory_lock(hashtextextended(%s, 0))", name)[0])


def lock_database(control: Any, name: str) -> None:
    if not try_lock(control, name):
        raise Failure(f"another command is loading or dropping {name}")


def size_of(control: Any, database: str) -> int:
    return int(column(control, "SELECT pg_database_size(%s::name)", database)[0])
