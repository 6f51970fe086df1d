"""Repeats the GRANTs and REVOKEs of a dump that this cluster has made for the same application.

They name the application's role, so they run once that owns the objects, and with its rights. An
imported file must never get here, since it could use those rights on the current database.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from typing import Any

import psycopg2
from psycopg2.extensions import make_dsn
from sessions import connect

from loading.control import quote
from loading.progress import warn_of
from loading.temporary import session_settings, temporary_role


def apply(control: Any, database: str, owner: str, statements: Sequence[str]) -> None:
    """Runs each statement separately, so that a GRANT to a dropped role undoes no REVOKE."""
    if not statements:
        return
    failed = []
    with temporary_role(control) as role:
        control.execute(f"GRANT {quote(owner)} TO {quote(role.name)}")
        login = make_dsn(dbname=database, user=role.name, password=role.password)
        cursor = connect(login, {**session_settings(), "role": owner, "search_path": "pg_catalog"})
        with closing(cursor.connection) as connection:
            for statement in statements:
                connection.notices.clear()
                try:
                    cursor.execute(statement)
                    # On another role's object, the statement may only warn.
                    has_failed = bool(connection.notices)
                except psycopg2.ProgrammingError:
                    has_failed = True
                if has_failed:
                    failed.append(statement)
    # The warning is shortened, and a missing REVOKE matters most.
    failed.sort(key=lambda each: not each.startswith("REVOKE"))
    warn_of("these privileges need a superuser, or a missing role or object", failed)
