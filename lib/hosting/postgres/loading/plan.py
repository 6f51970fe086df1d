"""Decides what a load creates and replaces, and refuses one that could not finish."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from layout import Failure
from links import catalog, logins
from service import progress

from loading import temporary
from loading.control import column, lock_database, session_in, size_of
from loading.progress import RESERVE_BYTES, free_bytes, listed

# What belongs to one database, and would stay with it under another name.
OBSTACLES = """
SELECT format('the prepared transaction %%L: commit it or roll it back', gid)
FROM pg_prepared_xacts WHERE database = %(name)s
UNION ALL SELECT format('the replication slot %%I: drop that first', slot_name)
FROM pg_replication_slots WHERE database = %(name)s
UNION ALL SELECT format('the subscription %%I: drop that first', subname)
FROM pg_subscription WHERE subdbid = %(oid)s
"""

# The most WAL that a copy keeps: until a checkpoint, and for a standby that lags. NULL is no limit.
WAL_LIMIT = """
SELECT pg_size_bytes(current_setting('max_wal_size'))
    + nullif(pg_size_bytes(current_setting('max_slot_wal_keep_size')), -1)
"""

# The relations and functions that neither belong to a role nor are built in or from an extension.
# PostgreSQL's own objects have OIDs below 16384.
OWNED_BY_OTHERS = """
SELECT name FROM (
    SELECT tableoid, oid, oid::regclass::text, relowner FROM pg_class
    WHERE relkind IN ('r', 'p', 'v', 'm') AND relpersistence <> 't'
    UNION ALL SELECT tableoid, oid, oid::regprocedure::text, proowner FROM pg_proc
) AS objects (class, id, name, owner)
WHERE id >= 16384 AND pg_get_userbyid(owner) <> %s AND NOT EXISTS (
    SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype IN ('e', 'i'))
ORDER BY 1
"""
# What `contents.OMITTED_KINDS` keeps out of every loaded database.
NEVER_LOADED = """
SELECT 'event trigger ' || evtname FROM pg_event_trigger
WHERE oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e')
UNION ALL SELECT 'publication ' || pubname FROM pg_publication
UNION ALL SELECT 'foreign server ' || srvname FROM pg_foreign_server
"""

# The connections that are left for a role that is no superuser.
FREE_CONNECTIONS = """
SELECT current_setting('max_connections')::int - count(*)
    - (SELECT sum(setting::int) FROM pg_settings WHERE name ~ '^(superuser_)?reserved_connections')
FROM pg_stat_activity WHERE backend_type = 'client backend'
"""
# Besides `control`: one for pg_restore, and one that the server has not released yet.
MIN_CONNECTIONS = 2


@dataclass(frozen=True)
class Request:
    """What `lib/hosting/procedures/postgres/loads.ts` asks for."""

    # The server's name, for the commands that messages suggest.
    server: str
    # An application or a database.
    name: str
    # The value of `--as`.
    beside: str | None
    # The expected bytes of data, or `None` for as many as the current database has.
    size: int | None
    # The name of each copy's member, by the copy's id.
    copies: dict[str, str]
    # Whether the operator has agreed to replace a database.
    may_replace: bool = False
    # Whether a dump without any object may replace a database that has some.
    may_be_empty: bool = False
    # The role that gets a database which has been dropped. By default one of the same name.
    owner: str | None = None
    # Set for a restore on the server of a Compose service.
    restores_service: bool = False


@dataclass(frozen=True)
class Plan:
    server: str
    # The name and owner that the loaded database gets.
    name: str
    owner: str
    # The database whose locale, settings and access it gets. `None` if that has been dropped.
    current: catalog.Database | None
    # Whether `name` comes from `--as`.
    is_beside: bool = False
    # The user of a Compose service, if it has the rights of `owner`. It has those of all the
    # service's roles, so it can give objects back to them.
    service_user: str | None = None

    @property
    def replaced(self) -> catalog.Database | None:
        return self.current if self.current and self.current.name == self.name else None


def make_plan(control: Any, request: Request) -> Plan:
    """Cleans up after earlier loads, locks the name to be loaded, and checks the request."""
    temporary.discard_abandoned(control)
    resolved = catalog.find(control, request.name)
    name = resolved.name if resolved else request.name
    lock_database(control, request.beside or name)
    # Another load may have replaced it just before the lock.
    current = catalog.find(control, name)
    owner = current.owner if current else request.owner or name
    service = progress.read(control)
    if service and request.restores_service and not logins.exists(control, owner):
        owner = service.user
    user = service.user if service and _has_rights(control, service.user, owner) else None
    plan = Plan(request.server, request.beside or name, owner, current, bool(request.beside), user)
    _check_owner(control, plan)
    if plan.replaced and not request.beside:
        check_obstacles(control, plan.replaced)
    else:
        _check_unused(control, plan.name)
    current_size = size_of(control, name) if current else 0
    check_disks(control, request.copies, current_size if request.size is None else request.size)
    return plan


def check_obstacles(control: Any, database: catalog.Database) -> None:
    """Raises `Failure` if a database cannot be replaced or dropped."""
    control.execute(OBSTACLES, {"name": database.name, "oid": database.oid})
    if obstacle := control.fetchone():
        raise Failure(f"{database.name} has {obstacle[0]}")


def free_connections(control: Any) -> int:
    return int(column(control, FREE_CONNECTIONS)[0])


def check_connections(control: Any, server: str) -> None:
    if free_connections(control) < MIN_CONNECTIONS:
        raise Failure(
            f"{server} has fewer than {MIN_CONNECTIONS + 1} free connections: stop an application,"
            " or raise max_connections with muster postgres set"
        )


def plan_warnings(control: Any, plan: Plan, request: Request) -> list[str]:
    """What the operator should know before agreeing to replace a database."""
    if plan.replaced is None:
        return []
    warnings = []
    if plan.name == plan.owner and (further := catalog.further_names(control, plan.owner)):
        warnings.append(f"the other databases of {plan.owner} are unchanged: {', '.join(further)}")
    with session_in(plan.name) as cursor:
        keeps_owners = request.restores_service and plan.service_user is not None
        if not keeps_owners and (names := column(cursor, OWNED_BY_OTHERS, plan.owner)):
            warnings.append(f"{plan.owner} will own what other roles own now: {listed(names)}")
        if names := column(cursor, NEVER_LOADED):
            warnings.append(f"these must be created again afterwards: {listed(names)}")
    return warnings


def current_extensions(plan: Plan) -> set[str]:
    if plan.current is None:
        return set()
    with session_in(plan.current.name) as cursor:
        return set(column(cursor, "SELECT extname FROM pg_extension"))


def _has_rights(control: Any, member: str, role: str) -> bool:
    statement = "SELECT pg_has_role(oid, %s, 'USAGE') FROM pg_roles WHERE rolname = %s"
    return column(control, statement, role, member) == [True]


def _check_owner(control: Any, plan: Plan) -> None:
    statement = "SELECT rolsuper FROM pg_roles WHERE rolname = %s AND rolname !~ '^pg_'"
    found = column(control, statement, plan.owner)
    if not found:
        command = f"muster postgres link {plan.server} {_link_arguments(control, plan.owner)}"
        raise Failure(f"{plan.server} has no database {plan.owner}: to create it, run {command}")
    if found == [True]:
        raise Failure("its owner is a superuser, whose rights a dump's functions would get")


def _link_arguments(control: Any, name: str) -> str:
    """The arguments of the `link` that creates a database, which may be a further one."""
    for each in reversed(catalog.databases(control)):
        if each.kind == "linked" and name.startswith(f"{each.name}_"):
            return f"{each.name} --also {name[len(each.name) + 1 :]}"
    return name


def _check_unused(control: Any, name: str) -> None:
    catalog.check_name(name)
    exists = column(control, "SELECT 1 FROM pg_database WHERE datname = %s", name)
    if exists or name in catalog.shares(control):
        raise Failure(f"the name {name} is in use: choose another, or drop that database")


def check_disks(control: Any, copies: dict[str, str], size: int) -> None:
    wal = min(size, column(control, WAL_LIMIT)[0] or size)
    needed = size + wal + RESERVE_BYTES
    for copy, member in copies.items():
        free = free_bytes(copy)
        if free is not None and free < needed:
            raise Failure(
                f"the data, its WAL and a reserve need {needed >> 20} MiB,"
                f" but {member} has {free >> 20} MiB free"
            )
