"""Repeats the GRANTs and REVOKEs of a dump that this cluster has made for the same application.

They name the application's role, so they run once that owns the objects, and with its rights. An
imported file must never get here, since it could use those rights on the current database.

A Compose service has several roles. Its user runs the statements, and first restores the owners.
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

# A new owner must be able to create objects in the schema. Nobody else can connect yet.
ON_ALL_SCHEMAS = """
DO $$DECLARE s regnamespace; BEGIN
    FOR s IN SELECT oid FROM pg_namespace WHERE pg_has_role(nspowner, 'USAGE') LOOP
        EXECUTE format('{}', s);
    END LOOP;
END$$
"""
OPEN_SCHEMAS = ON_ALL_SCHEMAS.format("GRANT CREATE ON SCHEMA %s TO PUBLIC")
CLOSE_SCHEMAS = ON_ALL_SCHEMAS.format("REVOKE CREATE ON SCHEMA %s FROM PUBLIC")


def with_open_schemas(owner_changes: Sequence[str]) -> list[str]:
    """The schemas change their owners last, so that the same role opens and closes them."""
    schemas = [each for each in owner_changes if each.startswith("ALTER SCHEMA ")]
    others = [each for each in owner_changes if each not in schemas]
    return [OPEN_SCHEMAS, *others, CLOSE_SCHEMAS, *schemas] if others else schemas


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
                except (psycopg2.ProgrammingError, psycopg2.NotSupportedError):
                    has_failed = True
                if has_failed:
                    failed.append(statement)
    # The warning is shortened, and a missing REVOKE matters most.
    failed.sort(key=lambda each: not each.startswith("REVOKE"))
    warn_of("these privileges need a superuser, or a missing role or object", failed)
