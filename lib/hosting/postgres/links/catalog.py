"""Knows what each database of the server is for, and which applications use it.

An application's URL names its database, so links go by name, and survive when a load puts another
database under that name. A database with the name of its owner needs no record at all. The
databases that loads leave behind are recorded by OID, which a rename keeps.

The records are tables in `ADMIN_DATABASE`, where applications cannot connect. Every `cursor`
here is the superuser's in that database. Reading works on a standby, and before the tables exist.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from layout import Failure
from psycopg2.extensions import quote_ident
from service import progress

# PostgreSQL silently truncates a longer name, which may then be that of another database.
NAME_BYTES = 63

Kind = Literal[
    "linked",  # An application's main database.
    "further",  # From `link --also`.
    "unlinked",  # One of those two, after the `unlink` of its last application.
    "beside",  # Loaded with `--as`.
    "replaced",  # A load has given its name to another database.
    "loading",  # Its load is running, or was interrupted.
    "other",  # Created with SQL.
]

# IF NOT EXISTS alone fails when two sessions run it at once.
TABLES = """
SELECT pg_advisory_xact_lock(hashtext('muster.catalog'));
CREATE SCHEMA IF NOT EXISTS muster;
CREATE TABLE IF NOT EXISTS muster.databases (
    oid oid PRIMARY KEY, kind text NOT NULL, origin text, time timestamptz NOT NULL DEFAULT now());
CREATE TABLE IF NOT EXISTS muster.further (name text PRIMARY KEY, owner text NOT NULL);
CREATE TABLE IF NOT EXISTS muster.links (
    app text PRIMARY KEY, owner text NOT NULL, is_active boolean NOT NULL);
"""


@dataclass(frozen=True)
class Database:
    name: str
    oid: int
    owner: str
    kind: Kind
    # The applications that have its URL, the owner first. Only `linked` and `further` have any.
    apps: tuple[str, ...] = ()
    # What `record` was given, and when it was called, in milliseconds since 1970.
    origin: str | None = None
    recorded_at: int | None = None


def databases(cursor: Any) -> list[Database]:
    """All databases by name, except the three that every server has."""
    statement = "SELECT oid, kind, origin, (extract(epoch FROM time) * 1000)::int8"
    records = {row[0]: row[1:] for row in _read(cursor, f"{statement} FROM muster.databases")}
    further = dict(_read(cursor, "SELECT name, owner FROM muster.further"))
    sharing = shares(cursor)
    service = progress.read(cursor)
    cursor.execute(
        "SELECT datname, d.oid, rolname, rolsuper, rolcanlogin"
        " FROM pg_database d JOIN pg_roles r ON r.oid = datdba"
        " WHERE datname NOT IN (current_database(), 'template0', 'template1') ORDER BY 1"
    )
    found = []
    for name, oid, owner, is_superuser, can_log_in in cursor.fetchall():
        kind, origin, recorded_at = records.get(oid, ("other", None, None))
        is_main = name == owner or (service is not None and name == service.database)
        has_url = (is_main or owner == further.get(name)) and not is_superuser and kind != "loading"
        if has_url:
            apps = [owner] if can_log_in else []
            apps += [app for app in sharing if sharing[app] == owner]
            kind = "linked" if is_main else "further"
            found.append(Database(name, oid, owner, kind if apps else "unlinked", tuple(apps)))
        else:
            found.append(Database(name, oid, owner, kind, (), origin, recorded_at))
    return found


def find(cursor: Any, name: str) -> Database | None:
    """The database with this name, or else the one that an application with this name shares."""
    by_name = {each.name: each for each in databases(cursor)}
    return by_name.get(name) or by_name.get(shares(cursor).get(name, ""))


def resolve(cursor: Any, name: str) -> Database:
    """Like `find`, but raises `Failure` if there is no such database."""
    database = find(cursor, name)
    if database is None:
        raise Failure(f"{name} is neither a linked application nor a database of this server")
    return database


def shares(cursor: Any) -> dict[str, str]:
    """Maps each application that was linked `--with` another to that other one."""
    statement = (
        "SELECT app, owner FROM muster.links JOIN pg_roles ON rolname = app"
        " WHERE is_active AND owner <> app ORDER BY app"
    )
    return dict(_read(cursor, statement))


def recorded_owner(cursor: Any, app: str) -> str | None:
    """The owner of the databases of an application's last link, whether or not that has ended."""
    statement = "SELECT owner FROM muster.links JOIN pg_roles ON rolname = app WHERE app = %s"
    return next((owner for (owner,) in _read(cursor, statement, app)), None)


def was_unlinked(cursor: Any, app: str) -> bool:
    """Whether `unlink` has disabled an application's role."""
    statement = (
        "SELECT app FROM muster.links JOIN pg_roles ON rolname = app"
        " WHERE app = %s AND NOT is_active AND NOT rolcanlogin"
    )
    return bool(_read(cursor, statement, app))


def further_names(cursor: Any, owner: str) -> list[str]:
    """The existing databases that `link --also` has created for a role."""
    statement = (
        "SELECT name FROM muster.further JOIN pg_database ON datname = name"
        " WHERE owner = %s AND owner = pg_get_userbyid(datdba) ORDER BY name"
    )
    return [name for (name,) in _read(cursor, statement, owner)]


def record(cursor: Any, oid: int, kind: Kind, origin: str | None = None) -> None:
    """Records what a database is for, as part of the caller's transaction if there is one.

    `origin` names the database that it was, or was loaded for. The kinds that follow from a
    database's name and owner only delete its earlier record.
    """
    create_tables(cursor)
    cursor.execute("DELETE FROM muster.databases WHERE oid = %s", [oid])
    if kind in ("beside", "replaced", "loading"):
        cursor.execute("INSERT INTO muster.databases VALUES (%s, %s, %s)", [oid, kind, origin])


def record_link(cursor: Any, app: str, owner: str, is_active: bool) -> None:
    create_tables(cursor)
    cursor.execute(
        "INSERT INTO muster.links VALUES (%s, %s, %s)"
        " ON CONFLICT (app) DO UPDATE SET owner = excluded.owner, is_active = excluded.is_active",
        [app, owner, is_active],
    )


def record_further(cursor: Any, name: str, owner: str) -> None:
    create_tables(cursor)
    cursor.execute(
        "INSERT INTO muster.further VALUES (%s, %s)"
        " ON CONFLICT (name) DO UPDATE SET owner = excluded.owner",
        [name, owner],
    )


def forget_dropped(cursor: Any) -> None:
    """Deletes the records of dropped databases, since their OIDs and names can be used again."""
    create_tables(cursor)
    cursor.execute(
        "DELETE FROM muster.databases WHERE oid NOT IN (SELECT oid FROM pg_database);"
        "DELETE FROM muster.further WHERE name NOT IN (SELECT datname FROM pg_database)"
    )


def create_database(cursor: Any, name: str, owner: str, options: str = "") -> int:
    """Creates a database that only its owner can connect to, and returns its OID.

    `options` is more SQL for CREATE DATABASE, which cannot run in a transaction.
    """
    check_name(name)
    forget_dropped(cursor)
    cursor.execute(
        f"CREATE DATABASE {quote_ident(name, cursor)} OWNER {quote_ident(owner, cursor)}"
        f" ALLOW_CONNECTIONS false {options}"
    )
    open_to_owner(cursor, name)
    cursor.execute("SELECT oid FROM pg_database WHERE datname = %s", [name])
    return int(cursor.fetchone()[0])


def open_to_owner(cursor: Any, name: str) -> None:
    """Allows connections, after revoking the default that lets every role connect."""
    quoted = quote_ident(name, cursor)
    cursor.execute(
        f"REVOKE ALL ON DATABASE {quoted} FROM PUBLIC;"
        f"ALTER DATABASE {quoted} ALLOW_CONNECTIONS true"
    )


def check_name(name: str) -> None:
    if not 0 < len(name.encode()) <= NAME_BYTES:
        raise Failure(f'the name "{name}" must have 1 to {NAME_BYTES} bytes')


def create_tables(cursor: Any) -> None:
    if not _has_tables(cursor):
        cursor.execute(TABLES)


def _has_tables(cursor: Any) -> bool:
    cursor.execute("SELECT to_regclass('muster.databases') IS NOT NULL")
    return bool(cursor.fetchone()[0])


def _read(cursor: Any, statement: str, *values: object) -> list[Any]:
    if not _has_tables(cursor):
        return []
    cursor.execute(statement, values or None)
    return list(cursor)
