"""Decides whether a move may empty this server, and does that.

A server learns of the switch only afterwards, when its phase becomes `done`. Until then, two guards
protect it. The fence stops the script of a command that a later one has replaced. And a database
with any object is dropped only if it still has exactly what a move has put there.
"""

from __future__ import annotations

from typing import Any

from layout import Failure
from links import catalog
from loading import temporary
from loading.control import SETTINGS, column, quote
from loading.load import has_objects
from service import progress, setup
from sessions import UNLOGGED, connect

from moving import comparison
from moving.databases import reader_role, session_of

TABLES = """
CREATE TABLE IF NOT EXISTS muster.move_fences (fence int8 NOT NULL);
CREATE TABLE IF NOT EXISTS muster.moved (oid oid PRIMARY KEY, source_major int, digest text)
"""
# A database whose DROP was interrupted has the connection limit -2, and can only be dropped again.
DATABASES = """
SELECT datname, pg_get_userbyid(datdba), source_major, digest, datconnlimit = -2
FROM pg_database LEFT JOIN muster.moved USING (oid)
WHERE datname NOT IN ('template0', current_database())
"""
OLD_TEMPLATE = f"{temporary.PREFIX}template1"
RETIRE_TEMPLATE = f"""
ALTER DATABASE template1 IS_TEMPLATE false; ALTER DATABASE template1 RENAME TO "{OLD_TEMPLATE}"
"""
CLEAR_SETTINGS = "DELETE FROM pg_db_role_setting WHERE setrole = %s::regrole"


def open_exclusively() -> Any:
    """Opens the session that makes every lasting change. It ends before another move's begins."""
    control = connect(settings={**SETTINGS, **UNLOGGED, **comparison.VALUE_SETTINGS})
    recorded = progress.lock(control)
    if recorded is None or recorded.phase != "receiving":
        raise Failure("the server already has the service's data, or is not prepared for it")
    catalog.create_tables(control)
    control.execute(TABLES)
    temporary.discard_abandoned(control)
    return control


def pass_fence(control: Any, fence: int) -> None:
    if column(control, "SELECT 1 FROM muster.move_fences WHERE fence > %s", fence):
        raise Failure("a later command has taken over")
    control.execute("INSERT INTO muster.move_fences VALUES (%s)", [fence])


def check_unused(control: Any) -> None:
    control.execute(DATABASES)
    for name, owner, source_major, digest, is_half_dropped in control.fetchall():
        if is_half_dropped:
            continue
        if digest is None:
            is_unused = not has_objects(name)
        else:
            with reader_role(control, [owner]) as role, session_of(role, name) as cursor:
                contents = comparison.read_all(cursor, source_major)
            is_unused = comparison.digest_of(contents) == digest
        if not is_unused:
            raise Failure(f"the server's database {name} has data of its own, which would be lost")


def empty(control: Any, user: str) -> None:
    """Drops all databases, and all roles but the service's user."""
    with temporary.temporary_role(control) as new:
        control.execute(f"CREATE DATABASE {quote(new.name)} TEMPLATE template0")
        # This is one transaction, because Patroni's crash recovery needs a template1.
        control.execute(f"{RETIRE_TEMPLATE}; ALTER DATABASE {quote(new.name)} RENAME TO template1")
    for name in column(control, setup.DATABASES):
        setup.drop_database(control, name)
    for name in column(control, setup.ROLES):
        if name != user:
            control.execute(f"DROP ROLE {quote(name)}")
    control.execute(CLEAR_SETTINGS, [quote(user)])
    control.execute("DELETE FROM muster.moved")


def record(control: Any, oid: int, source_major: int, contents: comparison.Contents) -> None:
    values = [oid, source_major, comparison.digest_of(contents)]
    control.execute("INSERT INTO muster.moved VALUES (%s, %s, %s)", values)
