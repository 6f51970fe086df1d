"""Reads the slowest queries from the extension pg_stat_statements."""

from __future__ import annotations

from typing import Any

from layout import Failure

LISTED_QUERIES = 10
TEXT_CHARACTERS = 2_000

# The extension counts each role separately, and an application can have several. Muster's own
# queries are left out: those of the superuser, and of the dropped roles that have loaded dumps.
SLOWEST_QUERY = """
SELECT datname, queryid::text, sum(calls)::bigint, sum(total_exec_time), max(max_exec_time),
  coalesce(min(left(query, %(characters)s)), '')
FROM {schema}.pg_stat_statements(true)
  JOIN pg_database ON pg_database.oid = dbid
  JOIN pg_roles ON pg_roles.oid = userid
WHERE dbid = ANY(%(databases)s::oid[]) AND toplevel AND calls > 0 AND rolname <> current_user
GROUP BY datname, queryid ORDER BY sum(total_exec_time) DESC LIMIT %(count)s
"""
FIELDS = ("database", "id", "calls", "totalMs", "maxMs", "text")


def slowest_queries(cursor: Any, oids: list[int]) -> list[dict[str, Any]]:
    """The statements with the highest total time in these databases."""
    # The library defines this setting only if it was preloaded.
    cursor.execute("SELECT 1 FROM pg_settings WHERE name = 'pg_stat_statements.max'")
    if cursor.fetchone() is None:
        raise Failure("pg_stat_statements is not in shared_preload_libraries")
    schema = _ensure_extension(cursor).replace("%", "%%")
    values = {"characters": TEXT_CHARACTERS, "databases": oids, "count": LISTED_QUERIES}
    cursor.execute(SLOWEST_QUERY.format(schema=schema), values)
    return [dict(zip(FIELDS, row, strict=True)) for row in cursor]


def _ensure_extension(cursor: Any) -> str:
    """Creates the extension in Muster's own database if needed. Returns its quoted schema.

    The library counts from the server's start: the extension only adds the way to read the counts.
    """
    cursor.execute(
        "SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'pg_stat_statements'"
    )
    if found := cursor.fetchone():
        return str(found[0])
    cursor.execute("CREATE EXTENSION IF NOT EXISTS pg_stat_statements SCHEMA public")
    return "public"
