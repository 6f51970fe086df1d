"""Creates the extensions that an application's own role may not create."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from typing import Any

from layout import Failure
from psycopg2.extensions import make_dsn, quote_ident
from sessions import SESSION_SETTINGS, connect

# These override what the owner has set with ALTER DATABASE. An extension goes into the first schema
# of the search path, unless it names its own. PostgreSQL still looks in pg_catalog first.
SETTINGS = {**SESSION_SETTINGS, "search_path": "public", "role": "none", "lock_timeout": "20s"}


def check_available(cursor: Any, names: Sequence[str]) -> None:
    for name in names:
        cursor.execute("SELECT FROM pg_available_extensions WHERE name = %s", [name])
        if not cursor.rowcount:
            major = cursor.connection.server_version // 10000
            raise Failure(
                f"PostgreSQL {major} has no extension {name}: check the name, or install its"
                " package with muster machine upgrade --install"
            )


def create(database: str, name: str) -> None:
    """Creates an extension and its dependencies as the superuser, unless it exists."""
    cursor = connect(make_dsn(dbname=database), SETTINGS)
    with closing(cursor.connection):
        cursor.execute(f"CREATE EXTENSION IF NOT EXISTS {quote_ident(name, cursor)} CASCADE")
