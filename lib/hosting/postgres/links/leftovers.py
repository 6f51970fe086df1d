"""Reports what an application has on this server, and who else can use it. It changes nothing."""

from __future__ import annotations

from typing import Any

from service import progress

from links import catalog, logins, migrations

# The roles that are connected to one of these databases, or that can log in and own or were granted
# something there, perhaps through another role. Muster's own sessions and roles do not count.
USERS = """
SELECT rolname FROM pg_roles r
WHERE rolname NOT IN (%(app)s, current_user) AND NOT starts_with(rolname, 'muster.') AND (
    r.oid IN (SELECT usesysid FROM pg_stat_activity WHERE datid = ANY(%(oids)s::oid[]))
    OR rolcanlogin AND NOT rolsuper AND EXISTS (
        SELECT FROM pg_shdepend
        WHERE CASE classid WHEN 'pg_database'::regclass THEN objid ELSE dbid END
                = ANY(%(oids)s::oid[])
            AND refclassid = 'pg_authid'::regclass AND pg_has_role(r.oid, refobjid, 'MEMBER')))
ORDER BY 1
"""


def describe(cursor: Any, app: str) -> dict[str, Any]:
    """The fields of `LinkReport` in lib/cli/commands/undeploy/databases.ts."""
    everything = catalog.databases(cursor)
    own = [each for each in everything if each.owner == app]
    # The database of an unfinished import belongs to a temporary role.
    names = {each.name for each in own}
    own += [each for each in everything if each.kind == "loading" and each.origin in names]
    was_linked = migrations.linked_owner(cursor, app) is not None
    cursor.execute(USERS, {"app": app, "oids": [each.oid for each in own]})
    roles = [name for (name,) in cursor]
    cursor.execute("SELECT count(*) FROM pg_stat_activity WHERE usename = %s", [app])
    (connections,) = cursor.fetchone()
    return {
        "isLinked": was_linked and not catalog.was_unlinked(cursor, app),
        "password": logins.password_of(app),
        "connections": connections,
        "partner": catalog.shares(cursor).get(app),
        "roles": roles,
        "databases": [
            {
                "name": each.name,
                "oid": each.oid,
                "bytes": _size(cursor, each.oid),
                "isManaged": was_linked and each.kind != "other",
            }
            for each in own
        ],
        "allDatabases": [each.name for each in everything],
        "outsideProject": _outside_project(cursor, everything),
    }


def _outside_project(cursor: Any, everything: list[catalog.Database]) -> list[str]:
    """On the server of a project's service, only `link` gives a database to somebody else."""
    is_of_service = progress.read(cursor) is not None
    return [
        each.name
        for each in everything
        if not is_of_service or catalog.recorded_owner(cursor, each.owner)
    ]


def _size(cursor: Any, oid: int) -> int:
    cursor.execute("SELECT coalesce(pg_database_size(%s::oid), 0)", [oid])
    return int(cursor.fetchone()[0])
