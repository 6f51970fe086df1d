"""Gives a dump's functions the application's search path for the duration of the load.

pg_restore empties the search path, so an index, check, generated column or materialized view fails
if its function uses an unqualified name. A path for the session would not do, since PostgreSQL 17
and later ignore that while they build an index. So each function gets a setting. An event trigger
adds it, because the very next statement may create a table that needs it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from loading.control import column, quote, session_in
from loading.plan import Plan

# The most specific setting comes first.
CONFIGURED = """
SELECT option_value FROM pg_db_role_setting, pg_options_to_table(setconfig)
WHERE option_name = 'search_path' AND setdatabase IN (0, %s) AND setrole IN (0, %s::regrole)
ORDER BY setrole DESC, setdatabase DESC LIMIT 1
"""

# The temporary role's name ends the path, which tells our setting from the dump's.
TRIGGER = """
DECLARE
    f pg_proc;
BEGIN
    -- A dump can create a trusted extension, whose script fires this trigger as the superuser.
    IF current_user <> session_user THEN
        RETURN;
    END IF;
    SELECT p.* INTO f FROM pg_event_trigger_ddl_commands() JOIN pg_proc p ON p.oid = objid;
    IF 'search_path' IN (SELECT option_name FROM pg_options_to_table(f.proconfig)) THEN
        RETURN;
    END IF;
    -- An index can use such a function only if it is inlined, which a setting prevents.
    IF f.provolatile <> 'i' AND f.prolang = (SELECT oid FROM pg_language WHERE lanname = 'sql') THEN
        BEGIN
            PERFORM fmgr_sql_validator(f.oid);
            RETURN;
        EXCEPTION WHEN OTHERS THEN
            NULL;
        END;
    END IF;
    PERFORM set_config('search_path',
        concat_ws(', ', %s, f.pronamespace::regnamespace, quote_ident(current_user)), true);
    EXECUTE pg_catalog.format(
        'ALTER FUNCTION %%s SET search_path FROM CURRENT', f.oid::pg_catalog.regprocedure);
END
"""

# The temporary role runs the next two statements.
RESET = """
DO $$DECLARE f regprocedure; BEGIN
    FOR f IN SELECT oid FROM pg_proc WHERE strpos(proconfig::text, current_user) > 0 LOOP
        EXECUTE format('ALTER FUNCTION %s RESET search_path', f);
    END LOOP;
END$$
"""
# After `RESET`, this fails if autovacuum's ANALYZE would.
ANALYZE_INDEXED = """
DO $$DECLARE t regclass; BEGIN
    FOR t IN SELECT DISTINCT indrelid FROM pg_index
        JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = indexrelid
        JOIN pg_proc p ON refclassid = 'pg_proc'::regclass AND p.oid = refobjid
        WHERE pg_get_userbyid(proowner) = current_user
    LOOP
        EXECUTE format('ANALYZE %s', t);
    END LOOP;
END$$
"""


def add_trigger(control: Any, plan: Plan, name: str, extension_schemas: Iterable[str]) -> None:
    """Creates the event trigger in the database `name`, with a schema of the same name."""
    oid = plan.current.oid if plan.current else 0
    configured = column(control, CONFIGURED, oid, quote(plan.owner))
    schemas = [*filter(None, configured), '"$user"', "public", *map(quote, extension_schemas)]
    path = ", ".join(schemas).replace('"$user"', quote(plan.owner))
    function = f"{quote(name)}.set_path()"
    with session_in(name) as cursor:
        cursor.execute(
            f"""CREATE SCHEMA {quote(name)};
            CREATE FUNCTION {function} RETURNS event_trigger LANGUAGE plpgsql
                SET search_path = pg_catalog, pg_temp SET check_function_bodies = on AS %s;
            CREATE EVENT TRIGGER set_path ON ddl_command_end WHEN TAG IN ('CREATE FUNCTION')
                EXECUTE FUNCTION {function}""",
            [cursor.mogrify(TRIGGER, [path]).decode()],
        )


def drop_trigger(cursor: Any, name: str) -> None:
    cursor.execute(f"DROP SCHEMA {quote(name)} CASCADE")
