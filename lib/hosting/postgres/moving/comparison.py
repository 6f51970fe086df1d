"""Describes a database in a form that is the same in every major version, and compares two.

On this server, only a temporary role may run these queries, since they read the tables.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from typing import Any

from layout import Failure
from loading.progress import listed

# These decide how a value is printed and parsed, and a database may have its own.
VALUE_SETTINGS = {
    "array_nulls": "on",
    "bytea_output": "hex",
    "DateStyle": "ISO,YMD",
    "IntervalStyle": "postgres",
    "lc_monetary": "C",
    "quote_all_identifiers": "off",
    "row_security": "off",
    # Unlike "UTC", this needs no time zone database.
    "TimeZone": "UTC0",
}

# The owner and privileges of each object, and what else shows that it has arrived. PostgreSQL's own
# objects have OIDs below 16384. The privilege MAINTAIN is new in version 17.
OBJECTS = """
WITH objects (class, id, kind, namespace, name, owner, acl, detail) AS (
    SELECT tableoid, oid, 'schema', oid, '', nspowner,
        coalesce(nspacl, acldefault('n', nspowner)), ''
    FROM pg_namespace WHERE nspname !~ '^pg_'
    UNION ALL SELECT tableoid, oid, 'relation', relnamespace, '.' || relname, relowner,
        coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner)),
        concat(relkind, relpersistence, relrowsecurity, relforcerowsecurity)
    FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'S', 'f') AND relpersistence <> 't'
    UNION ALL SELECT c.tableoid, c.oid, 'column', relnamespace, concat('.', relname, '.', attname),
        relowner, attacl, ''
    FROM pg_class c JOIN pg_attribute ON attrelid = c.oid WHERE attacl <> '{}' AND NOT attisdropped
    UNION ALL SELECT tableoid, oid, 'function', pronamespace,
        format('.%s(%s)', proname, (
            SELECT string_agg(typname, ', ' ORDER BY place)
            FROM unnest(proargtypes) WITH ORDINALITY a (id, place) JOIN pg_type t ON t.oid = id)),
        proowner, coalesce(proacl, acldefault('f', proowner)), concat(prosecdef, md5(prosrc))
    FROM pg_proc WHERE NOT EXISTS (
        SELECT FROM pg_depend
        WHERE classid = pg_proc.tableoid AND objid = pg_proc.oid AND deptype = 'i')
    UNION ALL SELECT tableoid, oid, 'type', typnamespace, '.' || typname, typowner,
        coalesce(typacl, acldefault('T', typowner)), ''
    FROM pg_type WHERE typtype IN ('d', 'e', 'r')
    UNION ALL SELECT tableoid, oid, 'default privileges', defaclnamespace,
        format(' of %s for %s', pg_get_userbyid(defaclrole), defaclobjtype),
        defaclrole, defaclacl, ''
    FROM pg_default_acl
)
SELECT concat(kind, ' ', nspname, name), concat_ws(' ', pg_get_userbyid(owner), detail, ARRAY(
    SELECT DISTINCT concat(nullif(grantee, 0)::regrole, privilege_type, is_grantable) COLLATE "C"
    FROM aclexplode(nullif(acl, '{}')) WHERE privilege_type <> 'MAINTAIN' ORDER BY 1))
FROM objects LEFT JOIN pg_namespace n ON n.oid = namespace
WHERE (id >= 16384 OR kind = 'schema' AND nspname = 'public')
    AND coalesce(nspname, '') !~ '^(pg_temp_|information_schema$)'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype = 'e')
"""

# A sum does not depend on the order of the rows.
CHECKSUM = "concat(count(*), ' ', sum(('x' || left(md5(%s::text), 16))::bit(64)::int8))"

# A query for each table and sequence. Columns go by name, since a load can reorder inherited ones.
# It computes generated columns again, and leaves an extension only the rows that users have added.
ROW_QUERIES = """
SELECT concat(CASE relkind WHEN 'S' THEN 'sequence ' ELSE 'rows of ' END, nspname, '.', relname),
    CASE relkind
    WHEN 'S' THEN format('SELECT concat(last_value, is_called) FROM %%s', c.oid::regclass)
    ELSE format('SELECT %%s FROM ONLY %%s %%s', format(%s, format('ROW(%%s)', (
        SELECT string_agg(quote_ident(attname), ', ' ORDER BY attname) FROM pg_attribute a
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
            AND coalesce(to_json(a) ->> 'attgenerated', '') = ''
    ))), c.oid::regclass, extcondition[array_position(extconfig, c.oid)]) END
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    LEFT JOIN pg_extension e ON c.oid = ANY (extconfig)
WHERE relkind IN ('r', 'S') AND relpersistence <> 't' AND c.oid >= 16384
    AND nspname <> 'information_schema' AND (e.oid IS NOT NULL OR NOT EXISTS (
        SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e'))
"""

# A load fills the holes of a sparse object with zeros, so zeros at a page's end must not count.
PAGE = "(loid, pageno, length(btrim('\\x01' || data || '\\x00', '\\x00')), btrim(data, '\\x00'))"
GRANTS = """(oid, pg_get_userbyid(lomowner), ARRAY(
    SELECT DISTINCT concat(nullif(grantee, 0)::regrole, privilege_type, is_grantable) COLLATE "C"
    FROM aclexplode(nullif(coalesce(lomacl, acldefault('L', lomowner)), '{}')) ORDER BY 1))
"""
LARGE_OBJECT_QUERIES = {
    "large objects": f"SELECT {CHECKSUM % GRANTS} FROM pg_largeobject_metadata",
    "contents of large objects": f"SELECT {CHECKSUM % PAGE} FROM pg_largeobject"
    " WHERE btrim(data, '\\x00') <> ''",
}

# Maps the name of each thing in a database to its description or checksum.
Contents = dict[str, str]


def read_schema(cursor: Any) -> Contents:
    cursor.execute(OBJECTS)
    return dict(cursor.fetchall())


def read_all(cursor: Any, source_major: int) -> Contents:
    """The schema, and the count and checksum of each table's rows."""
    # Since version 12, a float is printed with the fewest digits that are exact. Before that, the
    # same text takes rounding to 15 digits.
    cursor.execute("SET extra_float_digits = %s", [3 if source_major >= 12 else 0])
    contents = read_schema(cursor)
    cursor.execute(ROW_QUERIES, [CHECKSUM])
    for name, statement in [*cursor.fetchall(), *LARGE_OBJECT_QUERIES.items()]:
        cursor.execute(statement)
        contents[name] = cursor.fetchone()[0]
    return contents


def check_equal(place: str, source: Mapping[str, object], target: Mapping[str, object]) -> None:
    """Raises `Failure` with the names of what differs. The values may be secret."""
    names = sorted(name for name in {*source, *target} if source.get(name) != target.get(name))
    if names:
        raise Failure(f"the copy of {place} differs from the service in: {listed(names)}")


def digest_of(contents: Contents) -> str:
    return hashlib.sha256(json.dumps(contents, sort_keys=True).encode()).hexdigest()


def row_counts(contents: Contents) -> list[int]:
    return [int(contents[name].split()[0]) for name in contents if name.startswith("rows of ")]
