"""Gives a loaded database its settings, privileges and name, in one transaction.

Connections are never disallowed, since a kill or failover could leave them so. A rename locks the
database, which makes new connections wait, and then gives the open ones five seconds to end. A
second session ends them meanwhile.
"""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import psycopg2
from layout import ADMIN_DATABASE, Failure, log
from links import catalog
from psycopg2.errors import ObjectInUse
from sessions import cause_of

from loading.control import column, quote, session_in
from loading.plan import Plan, check_obstacles

# The exit status if the commit may have happened. The client takes 1 to mean that it has not.
IN_DOUBT = 75
# A session can take longer to end than a rename waits.
ATTEMPTS = 3
TERMINATE_SECONDS = 0.05
# The transaction blocks the application's connections, so it must end if this script freezes.
BEGIN = (
    "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '20s'; SET LOCAL lock_timeout = '20s'"
)

# ALTER DATABASE SET would need different quoting for lists, such as search_path, and other values.
# The new database has settings only if an extension has made them.
COPY_SETTINGS = """
DELETE FROM pg_db_role_setting WHERE setdatabase = %(new)s
    AND setrole IN (SELECT setrole FROM pg_db_role_setting WHERE setdatabase = %(current)s);
INSERT INTO pg_db_role_setting
SELECT %(new)s, setrole, setconfig FROM pg_db_role_setting WHERE setdatabase = %(current)s
"""

ACCESS_STATEMENTS = """
SELECT format('GRANT %%s ON DATABASE %%I TO %%s %%s', privilege_type, %(name)s,
    CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
    CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END)
FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE oid = %(current)s
UNION ALL SELECT format(
    'ALTER DATABASE %%1$I CONNECTION LIMIT %%2$s; COMMENT ON DATABASE %%1$I IS %%3$L',
    %(name)s, greatest(datconnlimit, -1), shobj_description(oid, 'pg_database'))
FROM pg_database WHERE oid = %(current)s
"""


def exchange(control: Any, plan: Plan, name: str, oid: int, search_path: str | None) -> str | None:
    """Puts the database `name` in place, and returns the new name of the one that it replaces.

    `search_path` applies unless the current database has one.
    """
    for attempt in range(1, ATTEMPTS + 1):
        try:
            control.execute(BEGIN)
            _configure(control, plan, name, oid, search_path)
            kept = _rename(control, plan, name, oid)
            break
        except BaseException as error:
            with suppress(psycopg2.Error):
                control.execute("ROLLBACK")
            if not isinstance(error, ObjectInUse) or attempt == ATTEMPTS:
                raise
    commit(control)
    return kept


def settings_of(control: Any, oid: int) -> list[str]:
    """A database's settings for all roles, as `NAME=VALUE`."""
    statement = "SELECT unnest(setconfig) FROM pg_db_role_setting"
    return column(control, f"{statement} WHERE setdatabase = %s AND setrole = 0", oid)


def _configure(control: Any, plan: Plan, name: str, oid: int, search_path: str | None) -> None:
    if plan.current:
        values = {"name": name, "new": oid, "current": plan.current.oid}
        control.execute(COPY_SETTINGS, values)
        control.execute(ACCESS_STATEMENTS, values)
        for (statement,) in control.fetchall():
            control.execute(statement)
    has_path = any(each.startswith("search_path=") for each in settings_of(control, oid))
    if search_path and not has_path:
        control.execute(f"ALTER DATABASE {quote(name)} SET search_path = {search_path}")


def _rename(control: Any, plan: Plan, name: str, oid: int) -> str | None:
    old = plan.replaced
    if old is None:
        kind: catalog.Kind = "beside" if plan.is_beside and plan.name != plan.owner else "linked"
        catalog.record(control, oid, kind, plan.current.name if plan.current else plan.owner)
        with _ending_sessions(oid):
            control.execute(f"ALTER DATABASE {quote(name)} RENAME TO {quote(plan.name)}")
        return None
    if column(control, "SELECT oid FROM pg_database WHERE datname = %s", old.name) != [old.oid]:
        raise Failure(f"{old.name} was dropped or renamed during the load")
    check_obstacles(control, old)
    kept = _name_for_replaced(control, old.name)
    catalog.record(control, old.oid, "replaced", old.name)
    catalog.record(control, oid, old.kind, old.origin)
    with _ending_sessions(oid, old.oid):
        control.execute(
            f"ALTER DATABASE {quote(old.name)} RENAME TO {quote(kept)};"
            f"ALTER DATABASE {quote(name)} RENAME TO {quote(old.name)}"
        )
    return kept


def _name_for_replaced(control: Any, name: str) -> str:
    taken = column(control, "SELECT datname FROM pg_database")
    second = time.time()
    while True:
        suffix = time.strftime("_replaced_%Y%m%d_%H%M%S", time.gmtime(second))
        stem = name.encode()[: catalog.NAME_BYTES - len(suffix)].decode(errors="ignore")
        if stem + suffix not in taken:
            return stem + suffix
        second += 1


@contextmanager
def _ending_sessions(*oids: int) -> Iterator[None]:
    """Keeps ending the sessions in these databases while the block runs."""
    is_done = threading.Event()

    def terminate(cursor: Any) -> None:
        statement = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datid IN %s"
        with suppress(psycopg2.Error):
            while not is_done.wait(TERMINATE_SECONDS):
                cursor.execute(statement, [oids])

    with session_in(ADMIN_DATABASE) as cursor:
        thread = threading.Thread(target=terminate, args=[cursor])
        thread.start()
        try:
            yield
        finally:
            is_done.set()
            thread.join()


def commit(control: Any) -> None:
    notices = control.connection.notices
    notices.clear()
    try:
        control.execute("COMMIT")
        # If its wait for the standby is cancelled, a commit succeeds with a warning.
        doubts = notices
    except psycopg2.Error as error:
        doubts = [cause_of(error)]
    if doubts:
        log(f"its last commit was not confirmed ({' '.join(doubts[0].split())})")
        sys.exit(IN_DOUBT)
