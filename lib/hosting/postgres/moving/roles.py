"""Copies the source's roles, memberships and settings, and refuses those that reach the host."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from layout import Failure, data_major, program
from links import catalog
from loading.control import column, quote
from loading.progress import listed
from loading.temporary import PREFIX

# The keyword of each column of pg_authid that is copied.
ATTRIBUTES = {
    "rolbypassrls": "BYPASSRLS",
    "rolcanlogin": "LOGIN",
    "rolcreatedb": "CREATEDB",
    "rolcreaterole": "CREATEROLE",
    "rolinherit": "INHERIT",
}
# The predefined roles that give no access to the host's files, programs or network.
SAFE_GROUPS = re.compile(
    r"pg_(checkpoint|maintain|monitor|read_all_\w+|signal_backend|stat_scan_tables"
    r"|use_reserved_connections|write_all_data)"
)

ROLES = """
SELECT rolname, to_jsonb(a) - 'oid'
    || jsonb_build_object('comment', shobj_description(oid, 'pg_authid'))
FROM pg_authid a WHERE rolname !~ '^pg_'
"""
# Before version 16, a membership has neither of the last two options.
MEMBERSHIPS = """
SELECT pg_get_userbyid(roleid), pg_get_userbyid(member), bool_or(admin_option),
    bool_or((to_json(m) ->> 'inherit_option')::bool), bool_or((to_json(m) ->> 'set_option')::bool)
FROM pg_auth_members m WHERE pg_get_userbyid(member) !~ '^pg_' GROUP BY 1, 2
"""
SETTINGS = """
SELECT datname, rolname, setconfig FROM pg_db_role_setting
LEFT JOIN pg_database d ON d.oid = setdatabase LEFT JOIN pg_roles r ON r.oid = setrole
"""
# ALTER ROLE SET would need different quoting for lists, such as search_path, and other values.
STORE_SETTINGS = """
INSERT INTO pg_db_role_setting
VALUES (%s, coalesce((SELECT oid FROM pg_roles WHERE rolname = %s), 0), %s)
"""
SAFE_SETTINGS = """
SELECT lower(name) FROM pg_settings
WHERE context = 'user' OR context = 'superuser' AND name ~ '^(log|track)_' UNION SELECT 'role'
"""


@dataclass(frozen=True)
class Roles:
    # The service's user, which is the source's superuser. It keeps what this server has given it.
    user: str
    # The row of pg_authid for each of the other roles.
    others: dict[str, dict[str, Any]]
    # The rows of `MEMBERSHIPS` and `SETTINGS`.
    memberships: list[Any]
    settings: list[Any]

    @property
    def names(self) -> list[str]:
        return [self.user, *self.others]

    def check_moved(self, name: str) -> None:
        """Keeps the source from naming one of this server's own roles as an owner."""
        if name not in self.names:
            raise Failure(f"the role {name} cannot be moved")


def read(cursor: Any, user: str) -> Roles:
    cursor.execute(ROLES)
    others = {name: row for name, row in cursor if name != user}
    cursor.execute(MEMBERSHIPS)
    memberships = cursor.fetchall()
    cursor.execute(SETTINGS)
    return Roles(user, others, memberships, cursor.fetchall())


def check(control: Any, roles: Roles) -> None:
    if refused := list(_refusals(control, roles)):
        raise Failure(f"only a superuser may have these: {listed(refused)}")


def create(control: Any, roles: Roles) -> None:
    """Creates the missing roles, without any rights."""
    existing = column(control, "SELECT rolname FROM pg_roles")
    for name in roles.others:
        if name not in existing:
            control.execute(f"CREATE ROLE {quote(name)}")
        else:
            # An earlier move may have set NOINHERIT, but a load gives its rights through a group.
            control.execute(f"ALTER ROLE {quote(name)} INHERIT")


def add_memberships(control: Any, roles: Roles) -> None:
    """Gives the roles the rights with which they refresh their materialized views."""
    for group, member, is_admin, inherits, may_set in roles.memberships:
        options = ["ADMIN OPTION"] if is_admin else []
        if int(data_major()) >= 16:
            if inherits is None:
                inherits = roles.others.get(member, {}).get("rolinherit", True)
            options += [f"INHERIT {bool(inherits)}", f"SET {may_set is not False}"]
        clause = f"WITH {', '.join(options)}" if options else ""
        control.execute(f"GRANT {quote(group)} TO {quote(member)} {clause}")
    for name, row in roles.others.items():
        if row["rolbypassrls"]:
            control.execute(f"ALTER ROLE {quote(name)} BYPASSRLS")
        # As the superuser, the service's user could use every role's objects. A membership keeps
        # that, but must not be circular.
        if column(control, "SELECT pg_has_role(%s, %s, 'MEMBER')", name, roles.user) == [False]:
            control.execute(f"GRANT {quote(name)} TO {quote(roles.user)} WITH ADMIN OPTION")


def store_settings(control: Any, roles: Roles, database: str | None, oid: int) -> None:
    """Stores the settings for one of the source's databases, or for all with `None` and 0."""
    if database is not None:
        # An extension may have made some, which the source has too.
        control.execute("DELETE FROM pg_db_role_setting WHERE setdatabase = %s", [oid])
    for place, role, assignments in roles.settings:
        if place == database:
            control.execute(STORE_SETTINGS, [oid, role, assignments])


def enable(control: Any, roles: Roles) -> None:
    """Gives the roles their attributes, passwords and settings."""
    for name, row in roles.others.items():
        words = [word if row[key] else f"NO{word}" for key, word in ATTRIBUTES.items()]
        words.append("CONNECTION LIMIT %(rolconnlimit)s PASSWORD %(rolpassword)s")
        if row["rolvaliduntil"]:
            words.append("VALID UNTIL %(rolvaliduntil)s")
        control.execute(f"ALTER ROLE {quote(name)} {_bind(control, ' '.join(words), row)}")
        control.execute(f"COMMENT ON ROLE {quote(name)} IS {_bind(control, '%(comment)s', row)}")
    store_settings(control, roles, None, 0)


def describe(roles: Roles, names: Collection[str]) -> dict[str, object]:
    """What must be equal afterwards. `names` are the source's roles."""
    described: dict[str, object] = {
        f"role {name}": row for name, row in roles.others.items() if name in names
    }
    for group, member, is_admin, *_ in roles.memberships:
        if member in names and member != roles.user:
            described[f"membership of {member} in {group}"] = is_admin
    for database, role, assignments in roles.settings:
        if role is None or role in names:
            described[f"settings of {role or 'all roles'} in {database or 'all'}"] = assignments
    return described


def _bind(control: Any, template: str, values: dict[str, Any]) -> str:
    return str(control.mogrify(template, values).decode())


def _refusals(control: Any, roles: Roles) -> Iterator[str]:
    superusers = column(control, "SELECT rolname FROM pg_roles WHERE rolsuper")
    for name in roles.names:
        catalog.check_name(name)
        if name in superusers or name.startswith((PREFIX, "pg_")):
            yield f"the name {name}"
    for name, row in roles.others.items():
        if row["rolsuper"] or row["rolreplication"]:
            yield f"{'SUPERUSER' if row['rolsuper'] else 'REPLICATION'} of the role {name}"
        # Before version 16, such a role can grant itself pg_execute_server_program.
        if row["rolcreaterole"] and int(data_major()) < 16:
            yield f"CREATEROLE of the role {name} before PostgreSQL 16"
    for group, member, *_ in roles.memberships:
        is_safe = group in roles.names or SAFE_GROUPS.fullmatch(group)
        if not is_safe or member not in roles.names:
            yield f"the membership of {member} in {group}"
    yield from _refused_settings(control, roles)


def _refused_settings(control: Any, roles: Roles) -> Iterator[str]:
    """A stored setting applies with a superuser's rights, even that of a library loaded later."""
    safe = column(control, SAFE_SETTINGS)
    libraries = {path.stem for path in Path(program("postgres")).parents[1].glob("lib/**/*.so")}
    libraries.update(column(control, "SELECT name FROM pg_available_extensions"))
    for database, role, assignments in roles.settings:
        # A setting for all roles and databases would also apply to Patroni.
        is_in_scope = role in roles.names or (role is None and database is not None)
        for assignment in assignments:
            name = assignment.partition("=")[0].lower()
            custom = re.fullmatch(r"(\w+)(\.\w+)+", name)
            if not is_in_scope or not (name in safe or (custom and custom[1] not in libraries)):
                yield f"the setting {name} of {role or database or 'all roles'}"
