"""The new database, from its creation until its contents belong to the application.

A temporary role with the same name loads it. Logged in as the application, a dump could drop the
current database or change the password. The superuser owns the database during the load, so
the dump cannot change its settings or who may connect.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from layout import USER
from links import catalog

from loading import extensions, search_path, temporary
from loading.control import column, quote, session_in
from loading.plan import Plan

PROVIDERS = {"b": "builtin", "c": "libc", "i": "icu"}

# REASSIGN OWNED locks all objects in one transaction, and the server's lock table has room for only
# some thousands. So the kinds that can be numerous change their owner first, in batches.
BATCH_OBJECTS = 100
OWNER_CHANGES = """
SELECT format('ALTER TABLE %%s', oid::regclass) FROM pg_class
WHERE relowner = %(role)s::regrole AND relkind IN ('r', 'p', 'v', 'm') AND relpersistence <> 't'
UNION ALL SELECT format('ALTER LARGE OBJECT %%s', oid) FROM pg_largeobject_metadata
WHERE lomowner = %(role)s::regrole
"""


def create(control: Any, plan: Plan, name: str, wanted: Mapping[str, str]) -> int:
    """Creates the database `name` with the `wanted` extensions, and returns its OID."""
    # Whatever has been added to template1 is also in a dump, and would conflict.
    options = f"TEMPLATE template0 {_locale_options(control, plan)}"
    oid = catalog.create_database(control, name, name, options)
    catalog.record(control, oid, "loading", plan.name)
    # Some of PostGIS's scripts rely on the default search path, and on owning the database.
    with session_in(name, search_path='"$user", public') as cursor:
        cursor.execute(f"ALTER SCHEMA public OWNER TO {quote(name)}")
        extensions.create(cursor, name, wanted)
        extensions.allow_dblink(cursor, False)
    search_path.add_trigger(control, plan, name, wanted.values())
    control.execute(f"ALTER DATABASE {quote(name)} OWNER TO {quote(USER)}")
    control.execute(f"GRANT ALL ON DATABASE {quote(name)} TO {quote(name)}")
    return oid


def hand_over(control: Any, name: str, owner: str) -> None:
    """Gives `owner` the database and all its contents, and drops the temporary role."""
    temporary.lock_out(control, name)
    with session_in(name) as cursor:
        cursor.execute("SET synchronous_commit = off")
        search_path.drop_trigger(cursor, name)
        extensions.allow_dblink(cursor, True)
        cursor.execute(OWNER_CHANGES, {"role": quote(name)})
        changes = [f"{alter} OWNER TO {quote(owner)}" for (alter,) in cursor]
        for start in range(0, len(changes), BATCH_OBJECTS):
            cursor.execute(";".join(changes[start : start + BATCH_OBJECTS]))
        if column(cursor, "SELECT 1 FROM pg_namespace WHERE nspname = 'public'"):
            cursor.execute("ALTER SCHEMA public OWNER TO pg_database_owner")
        cursor.execute(f"REASSIGN OWNED BY {quote(name)} TO {quote(owner)}")
        cursor.execute(f"DROP OWNED BY {quote(name)}")
    # This commit waits until the standby has the whole load, so that of the exchange is quick.
    control.execute(f"ALTER DATABASE {quote(name)} OWNER TO {quote(owner)}")
    temporary.drop_role(control, name)


def _locale_options(control: Any, plan: Plan) -> str:
    """The options of CREATE DATABASE for the current database's encoding and collation.

    If that has been dropped, they are those of any new database.
    """
    # The columns differ between PostgreSQL's versions.
    statement = "SELECT to_json(d) FROM pg_database d WHERE datname = %s"
    row = column(control, statement, plan.current.name if plan.current else "template1")[0]
    provider = PROVIDERS[row["datlocprovider"]]
    options = {
        "encoding": row["encoding"],
        "lc_collate": row["datcollate"],
        "lc_ctype": row["datctype"],
        "locale_provider": provider,
        f"{provider}_locale": row.get("datlocale") or row.get("daticulocale"),
        "icu_rules": row.get("daticurules"),
    }
    given = {name: value for name, value in options.items() if value is not None}
    return str(control.mogrify(" ".join(f"{name} %({name})s" for name in given), given).decode())
