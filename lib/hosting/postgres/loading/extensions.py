"""Creates a dump's extensions, while the new database is still empty.

An extension's script runs as the superuser. Later, it could call functions that the dump has made.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from layout import Failure

from loading.control import column, quote
from loading.plan import Plan

# Hosting providers add these for monitoring. They have no data, so a load can do without them.
OPTIONAL = ("pg_stat_statements", "pg_buffercache", "pgaudit")

AVAILABLE = """
SELECT name, trusted OR NOT superuser FROM pg_available_extension_versions
JOIN pg_available_extensions USING (name) WHERE version = default_version
"""

# Dumps have rows for some of an extension's tables, such as PostGIS's spatial_ref_sys.
GRANTS = """
SELECT format('GRANT SELECT, %%s ON %%s TO %%I',
    CASE relkind WHEN 'S' THEN 'UPDATE' ELSE 'INSERT' END, c.oid::regclass, %s)
FROM pg_extension JOIN pg_class c ON c.oid = ANY (extconfig)
"""

# The functions of earthdistance 1.1 need a search path, and pg_restore has none. Without this, the
# usual index on ll_to_earth() cannot be loaded.
EARTHDISTANCE_PATHS = """
SELECT format('ALTER FUNCTION %s SET search_path = %s, %s',
    objid::regprocedure, e.extnamespace::regnamespace, c.extnamespace::regnamespace)
FROM pg_extension e, pg_extension c, pg_depend
WHERE e.extname = 'earthdistance' AND e.extversion = '1.1' AND c.extname = 'cube'
    AND refobjid = e.oid AND deptype = 'e' AND classid = 'pg_proc'::regclass
"""

# dblink's functions that any role may call. Those that end in "_u" are for superusers.
DBLINK_FUNCTIONS = """
SELECT p.oid::regprocedure::text FROM pg_extension e, pg_depend, pg_proc p
WHERE extname = 'dblink' AND refobjid = e.oid AND deptype = 'e' AND classid = 'pg_proc'::regclass
    AND objid = p.oid AND proname !~ '_u$'
"""


def choose(
    control: Any, plan: Plan, wanted: Mapping[str, str], approved: Collection[str]
) -> dict[str, str]:
    """Returns the part of `wanted` to create. One that needs a superuser must be in `approved`."""
    is_trusted = available(control)
    allowed = {name for name in is_trusted if is_trusted[name] or name in approved}
    refused = [name for name in wanted if name not in allowed and name not in OPTIONAL]
    if missing := [name for name in refused if name not in is_trusted]:
        raise Failure(
            f"the dump needs extensions that are not installed ({', '.join(missing)}):"
            " add their packages with muster machine upgrade --install"
        )
    if refused:
        flags = " ".join(f"--extension {name}" for name in refused)
        command = f"muster postgres link {plan.server} {plan.owner} {flags}"
        raise Failure(f"the dump has extensions that need a superuser: first run {command}")
    return {name: schema for name, schema in wanted.items() if name in allowed}


def create(cursor: Any, role: str, extensions: Mapping[str, str]) -> None:
    """Creates extensions and their schemas. `role` owns the schemas and the trusted extensions."""
    is_trusted = available(cursor)
    for name, schema in extensions.items():
        if not column(cursor, "SELECT 1 FROM pg_namespace WHERE nspname = %s", schema):
            cursor.execute(f"CREATE SCHEMA {quote(schema)} AUTHORIZATION {quote(role)}")
        cursor.execute(
            f"SET LOCAL ROLE {quote(role) if is_trusted[name] else 'NONE'};"
            f"CREATE EXTENSION IF NOT EXISTS {quote(name)} SCHEMA {quote(schema)}"
        )
    for statement in column(cursor, GRANTS, role) + column(cursor, EARTHDISTANCE_PATHS):
        cursor.execute(statement)


def allow_dblink(cursor: Any, is_allowed: bool) -> None:
    """Grants or revokes the use of dblink, with which a dump could reach another database."""
    for function in column(cursor, DBLINK_FUNCTIONS):
        if is_allowed:
            cursor.execute(f"GRANT EXECUTE ON FUNCTION {function} TO PUBLIC")
        else:
            cursor.execute(f"REVOKE EXECUTE ON FUNCTION {function} FROM PUBLIC")


def available(cursor: Any) -> dict[str, bool]:
    """Maps each installed extension to whether a database's owner may create it."""
    cursor.execute(AVAILABLE)
    return dict(cursor.fetchall())
