"""Starts and ends an application's access to the server.

CREATE DATABASE cannot run in a transaction, so a link checks everything first, and each of its
steps is safe to repeat.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from layout import Failure
from psycopg2.extensions import quote_ident
from service import progress

from links import catalog, extensions, logins, migrations


@dataclass(frozen=True)
class Link:
    """The arguments of `muster postgres link`."""

    app: str
    # The application whose databases it is to share.
    partner: str | None = None
    # A further database is named APP_SUFFIX.
    suffixes: Sequence[str] = ()
    extensions: Sequence[str] = ()


def link(cursor: Any, request: Link, resets_password: bool) -> str:
    """Creates whatever the link lacks. Returns the role that owns the application's databases."""
    app = request.app
    progress.check_linkable(cursor, app)
    owner = _owner_for(cursor, request)
    further = [f"{owner}_{suffix}" for suffix in request.suffixes]
    _check_role(cursor, app)
    for name in (owner, *further):
        _check_database(cursor, name, owner)
    extensions.check_available(cursor, request.extensions)

    _admit(cursor, app, owner, resets_password)
    _ensure_database(cursor, owner, owner)
    for name in further:
        _ensure_database(cursor, name, owner)
        catalog.record_further(cursor, name, owner)
    for name in (owner, *catalog.further_names(cursor, owner)):
        for extension in request.extensions:
            extensions.create(name, extension)
    return owner


def unlink(cursor: Any, app: str) -> str:
    """Disables an application's login, and ends its sessions. Returns its databases' owner."""
    progress.check_linkable(cursor, app)
    owner = migrations.linked_owner(cursor, app) or _main_database(cursor, app).owner
    # A session can hold a lock on its own role, which would block the change.
    cursor.execute(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = %s", [app]
    )
    with cursor.connection:
        role = quote_ident(app, cursor)
        cursor.execute(f"ALTER ROLE {role} NOLOGIN PASSWORD NULL")
        if owner != app:
            logins.stop_acting_as(cursor, app, owner)
        catalog.record_link(cursor, app, owner, is_active=False)
    logins.end_sessions(cursor, app)
    if owner != app:
        _revoke_grants(cursor, app, owner)
    return owner


def _revoke_grants(cursor: Any, app: str, owner: str) -> None:
    """Keeps a former partner out of the owner's databases, even if a later link enables it."""
    role = quote_ident(app, cursor)
    for database in catalog.databases(cursor):
        if database.owner == owner:
            name = quote_ident(database.name, cursor)
            cursor.execute(f"REVOKE ALL ON DATABASE {name} FROM {role} CASCADE")


def _owner_for(cursor: Any, request: Link) -> str:
    app = request.app
    shared = catalog.shares(cursor).get(app)
    if request.partner is None:
        return shared or app
    owner = _main_database(cursor, request.partner).owner
    if shared not in (None, owner):
        raise Failure(f"it shares the database of {shared}: run muster postgres unlink first")
    # Otherwise the application's name would stand for two databases in the other commands.
    own = [each.name for each in catalog.databases(cursor) if app in (each.name, each.owner)]
    if own:
        advice = "run muster postgres unlink and drop first"
        raise Failure(f"it has its own data in {', '.join(own)}: {advice}")
    return owner


def _main_database(cursor: Any, app: str) -> catalog.Database:
    database = catalog.find(cursor, app)
    if database and database.kind in ("linked", "unlinked") and database.name == database.owner:
        return database
    raise Failure(f"{app} is not a linked application")


def _check_role(cursor: Any, app: str) -> None:
    cursor.execute("SELECT FROM pg_roles WHERE rolname = %s AND rolsuper", [app])
    if cursor.rowcount or app.startswith("pg_"):
        raise Failure(f"{app} is the name of a superuser, or is reserved by PostgreSQL")


def _check_database(cursor: Any, name: str, owner: str) -> None:
    catalog.check_name(name)
    cursor.execute("SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = %s", [name])
    if cursor.fetchone() not in (None, (owner,)):
        raise Failure(f"{name} is the name of another role's database")
    if name in catalog.shares(cursor):
        raise Failure(f"{name} is the name of another application")


def _admit(cursor: Any, app: str, owner: str, resets_password: bool) -> None:
    """Lets the application log in, with the rights of `owner`."""
    with cursor.connection:
        if resets_password or catalog.was_unlinked(cursor, app) or not logins.exists(cursor, app):
            logins.enable(cursor, app)
        # A role with another password may be somebody else's, and must not gain any rights.
        if logins.may_log_in(cursor, app):
            if owner != app:
                logins.act_as(cursor, app, owner)
            catalog.record_link(cursor, app, owner, is_active=True)


def _ensure_database(cursor: Any, name: str, owner: str) -> None:
    if catalog.find(cursor, name) is None:
        catalog.create_database(cursor, name, owner)
    else:
        # An interrupted link may have left it closed.
        catalog.open_to_owner(cursor, name)
