"""The roles with which applications log in, and their passwords."""

from __future__ import annotations

import base64
import hashlib
import hmac
import os
import re
import time
from typing import Any
from urllib.parse import quote

from layout import USER, Failure
from psycopg2.extensions import encrypt_password, quote_ident

from links.catalog import Database

# How long the sessions of a role may take to end.
END_SECONDS = 20


def password_of(app: str) -> str:
    """Derives an application's password from a secret key.

    Unlike a random password, it comes out the same if the application is linked again after the
    database was restored from an older backup.
    """
    return hmac.new(os.environ["POSTGRES_LINK_KEY"].encode(), app.encode(), "sha256").hexdigest()


def url_of(role: str, database: str) -> str:
    # Muster's proxies already encrypt the traffic between members, so the server has no TLS. Some
    # drivers insist on it unless the URL disables it.
    address = f"{os.environ['PGHOST']}:{os.environ['PGPORT']}"
    login = f"{quote(role, safe='')}:{password_of(role)}"
    return f"postgresql://{login}@{address}/{quote(database, safe='')}?sslmode=disable"


def exists(cursor: Any, role: str) -> bool:
    cursor.execute("SELECT FROM pg_roles WHERE rolname = %s", [role])
    return bool(cursor.rowcount)


def enable(cursor: Any, role: str) -> None:
    """Creates or alters a role, so that it can log in with its derived password."""
    verb = "ALTER" if exists(cursor, role) else "CREATE"
    verifier = encrypt_password(password_of(role), role, cursor, "scram-sha-256")
    name = quote_ident(role, cursor)
    cursor.execute(f"{verb} ROLE {name} LOGIN PASSWORD '{verifier}' VALID UNTIL 'infinity'")


def act_as(cursor: Any, role: str, owner: str) -> None:
    """Makes a role's sessions start as `owner`, so that what they create belongs to `owner`."""
    member = quote_ident(role, cursor)
    group = quote_ident(owner, cursor)
    cursor.execute(f"GRANT {group} TO {member}; ALTER ROLE {member} SET role = {group}")


def stop_acting_as(cursor: Any, role: str, owner: str) -> None:
    member = quote_ident(role, cursor)
    group = quote_ident(owner, cursor)
    cursor.execute(f"REVOKE {group} FROM {member}; ALTER ROLE {member} RESET role")


def end_sessions(cursor: Any, role: str) -> None:
    """Ends the sessions that have logged in as this role so far, and waits until they are gone."""
    deadline = time.monotonic() + END_SECONDS
    cursor.execute("SELECT now()")
    (started_at,) = cursor.fetchone()
    while time.monotonic() < deadline:
        cursor.execute(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
            " WHERE usename = %s AND backend_start <= %s",
            [role, started_at],
        )
        if not cursor.rowcount:
            return
        time.sleep(0.05)
    raise Failure(f"a session of {role} has not ended after {END_SECONDS} s: try again")


def may_log_in(cursor: Any, app: str) -> bool:
    """Whether the role is enabled and has its derived password, by its SCRAM verifier (RFC 5802).

    A trial login would not tell, since it also fails when the server has no free connection.
    """
    cursor.execute(
        "SELECT rolpassword, rolcanlogin AND coalesce(rolvaliduntil > now(), true)"
        " FROM pg_authid WHERE rolname = %s",
        [app],
    )
    verifier, is_enabled = cursor.fetchone() or (None, False)
    parts = re.fullmatch(r"SCRAM-SHA-256\$(\d+):(.+)\$.+:(.+)", verifier or "")
    if parts is None or not is_enabled:
        return False
    rounds, salt, server_key = parts.groups()
    password = password_of(app).encode()
    salted = hashlib.pbkdf2_hmac("sha256", password, base64.b64decode(salt), int(rounds))
    return hmac.digest(salted, b"Server Key", "sha256") == base64.b64decode(server_key)


def owner_login(cursor: Any, database: Database) -> dict[str, str]:
    """The variables with which libpq connects to a database with only the rights of its owner.

    SET ROLE in a superuser's session would be unsafe: the application's functions and triggers
    could switch back to the superuser. So if the owner cannot log in, as after `unlink`, a member
    of its role does. No application can have that member's name, and thus its password.
    """
    cursor.execute("SELECT oid, rolsuper FROM pg_roles WHERE rolname = %s", [database.owner])
    oid, is_superuser = cursor.fetchone()
    if is_superuser:
        return {"PGUSER": USER, "PGDATABASE": database.name}
    role = database.owner if may_log_in(cursor, database.owner) else f"muster.operator.{oid}"
    if not may_log_in(cursor, role):
        with cursor.connection:
            cursor.execute("SELECT pg_advisory_xact_lock(hashtext(%s))", [role])
            enable(cursor, role)
            act_as(cursor, role, database.owner)
    return {"PGUSER": role, "PGDATABASE": database.name, "PGPASSWORD": password_of(role)}
