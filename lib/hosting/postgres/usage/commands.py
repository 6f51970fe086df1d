"""`admin.py usage`: prints the primary's databases, connections and slowest queries as JSON.

Anybody who may see the cluster can have it run, and gets all but the field "text" of the queries.
So no note or error may quote a query.
"""

from __future__ import annotations

import json
from typing import Any

import psycopg2
from layout import Failure
from links import catalog
from sessions import SESSION_SETTINGS, connect

from usage.queries import slowest_queries

LISTED_DATABASES = 200
SETTINGS = {
    **SESSION_SETTINGS,
    # A slow part is left out of the report, so that the rest arrives in time.
    "statement_timeout": "2s",
    # Creating the extension must not wait for a standby. If a failover undoes it, it is repeated.
    "synchronous_commit": "local",
}

CONNECTIONS_QUERY = """
SELECT datid, count(*) FROM pg_stat_activity
WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() GROUP BY datid
"""
MAX_CONNECTIONS_QUERY = """
SELECT current_setting('max_connections')::int
  - current_setting('superuser_reserved_connections')::int
  - coalesce(current_setting('reserved_connections', true)::int, 0)
"""
SIZES_QUERY = "SELECT oid, pg_database_size(oid) FROM pg_database WHERE oid = ANY(%s::oid[])"


def main() -> None:
    print(json.dumps(report(connect(settings=SETTINGS))))


def report(cursor: Any) -> dict[str, Any]:
    """Returns a `ServerUsage`, as lib/hosting/apps/protocol/database_usage.ts describes it."""
    notes: list[str] = []
    databases = _listed_databases(cursor, notes)
    sizes = _sizes(cursor, databases, notes)
    cursor.execute(CONNECTIONS_QUERY)
    connections = dict(cursor.fetchall())
    cursor.execute(MAX_CONNECTIONS_QUERY)
    [max_connections] = cursor.fetchone()
    return {
        "connections": sum(connections.values()),
        "maxConnections": max_connections,
        "databases": [
            {
                "name": each.name,
                "kind": each.kind,
                "owner": each.owner,
                "apps": each.apps,
                "bytes": sizes.get(each.oid),
                "connections": connections.get(each.oid, 0),
            }
            for each in databases
        ],
        "queries": _queries(cursor, databases, notes),
        "notes": notes,
    }


def _listed_databases(cursor: Any, notes: list[str]) -> list[catalog.Database]:
    """If there are too many, those that Muster did not create are the first to be left out."""
    found = sorted(catalog.databases(cursor), key=lambda each: (each.kind == "other", each.name))
    if len(found) > LISTED_DATABASES:
        notes.append(f"Only {LISTED_DATABASES} of {len(found)} databases are listed")
    return sorted(found[:LISTED_DATABASES], key=lambda each: each.name)


def _sizes(cursor: Any, databases: list[catalog.Database], notes: list[str]) -> dict[int, int]:
    try:
        cursor.execute(SIZES_QUERY, [[each.oid for each in databases]])
        return dict(cursor.fetchall())
    except psycopg2.Error as error:
        notes.append(f"Sizes are unknown: {_reason(error)}")
        return {}


def _queries(cursor: Any, databases: list[catalog.Database], notes: list[str]) -> list[Any]:
    in_use = [each.oid for each in databases if each.kind not in ("replaced", "loading")]
    try:
        return slowest_queries(cursor, in_use)
    except (Failure, psycopg2.Error) as error:
        notes.append(f"The slowest queries are unknown: {_reason(error)}")
        return []


def _reason(error: Exception) -> str:
    """Says why a part is missing. The server's own message could quote bytes of a query."""
    if isinstance(error, psycopg2.errors.QueryCanceled):
        return "reading them took too long"
    if isinstance(error, psycopg2.Error):
        return f"the server reports {type(error).__name__}"
    return str(error)
