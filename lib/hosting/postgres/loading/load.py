"""The steps of a load. Only the last one, the exchange, touches the application's database."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from layout import Failure

from loading import contents, extensions, privileges, staging
from loading.control import column, open_control, session_in, size_of
from loading.dump import Dump, RestoreFailure
from loading.exchange import exchange, settings_of
from loading.loader import Loader
from loading.plain import PlainDump
from loading.plan import Plan, Request, current_extensions, free_connections, make_plan
from loading.progress import Progress, emit, warn_of
from loading.sources import Source
from loading.temporary import Role, temporary_role

# Heroku has kept extensions in this schema, which is on its servers' search path.
HEROKU_SCHEMA = "heroku_ext"
HEROKU_PATH = f'"$user", public, {HEROKU_SCHEMA}'
# More would take processors and connections from the applications, which keep running.
JOBS = 2
AS_ADVICE = "With --as NAME, restore omits what needs a superuser, and constraints that fail"

TABLE_COUNT = "SELECT count(*) FROM pg_tables WHERE pg_has_role(%s, tableowner, 'USAGE')"
# An object in a schema depends on it. Extensions do not count, since an unused database has some.
HAS_OBJECTS = """
SELECT EXISTS (SELECT FROM pg_largeobject_metadata) OR EXISTS (
    SELECT FROM pg_namespace n JOIN pg_depend d ON refclassid = n.tableoid AND refobjid = n.oid
    WHERE nspname !~ '^(pg_|information_schema$)' AND classid <> 'pg_extension'::regclass
        AND NOT EXISTS (
            SELECT FROM pg_depend WHERE classid = d.classid AND objid = d.objid AND deptype = 'e'))
"""
POLICY_ROLES = """
SELECT DISTINCT rolname FROM pg_policy JOIN pg_roles r ON r.oid = ANY (polroles)
WHERE NOT pg_has_role(%s, r.oid, 'USAGE') ORDER BY 1
"""
# Roles that have been granted something in a database, other than through its owner.
GRANTEES = """
SELECT DISTINCT rolname FROM pg_shdepend JOIN pg_roles r ON r.oid = refobjid
WHERE dbid = %s AND deptype = 'a' AND rolname !~ '^pg_' AND NOT pg_has_role(r.oid, %s, 'USAGE')
"""


def load(request: Request, source: Source) -> None:
    control = open_control()
    plan = make_plan(control, request)
    if plan.replaced and not request.may_replace:
        raise Failure(f"{plan.name} has been created meanwhile: run the command again")
    progress = Progress(request.copies)
    source = source.fetch(progress)
    dump: Dump | PlainDump
    dump = PlainDump(source, progress) if source.is_plain else Dump(source, progress)
    wanted, entries = _choose_contents(control, plan, source, dump)
    may_omit = source.kind == "directory" and request.beside is not None
    # A restore's result is what the operator has asked for, even if that is an empty database.
    may_be_empty = request.may_be_empty or source.kind == "directory"
    attempt = Attempt(
        control, plan, source, progress, dump, wanted, entries, may_omit, may_be_empty
    )
    try:
        attempt.run(drops_checks=False)
    except RestoreFailure as error:
        if source.kind == "directory" and not may_omit:
            raise Failure(f"{error}. {AS_ADVICE}") from error
        if not may_omit or "violates check constraint" not in str(error):
            raise
        # A check that reads the clock or another table can reject rows that it once accepted.
        emit(warning=f"loading it again without check constraints, since {error}")
        attempt.run(drops_checks=True)


@dataclass(frozen=True)
class Attempt:
    """The steps from creating the new database to the exchange. A failure leaves nothing behind."""

    control: Any
    plan: Plan
    source: Source
    progress: Progress
    dump: Dump | PlainDump
    # The schema of each extension to create, by its name.
    extensions: dict[str, str]
    entries: list[contents.Entry]
    may_omit: bool
    may_be_empty: bool

    def run(self, drops_checks: bool) -> None:
        control = self.control
        plan = self.plan
        with temporary_role(control) as role:
            emit(step="Loading it into a new database")
            oid = staging.create(control, plan, role.name, self.extensions)
            loader = self._loader(role)
            loader.load(self.entries, drops_checks)
            emit(step="Analyzing it")
            loader.finish()
            staging.hand_over(control, role.name, plan.owner)
            if plan.replaced and not self.may_be_empty:
                _check_not_emptied(plan.name, role.name)
            statements = self._privileges(loader.has_omitted)
            privileges.apply(control, role.name, plan.service_user or plan.owner, statements)
            summary = _inspect(control, plan, role, oid)
            emit(step=f"{'Exchanging it with' if plan.replaced else 'Naming it'} {plan.name}")
            search_path = HEROKU_PATH if HEROKU_SCHEMA in self.extensions.values() else None
            replaced = exchange(control, plan, role.name, oid, search_path)
            emit(loaded={"database": plan.name, "replaced": replaced, **summary})

    def _loader(self, role: Role) -> Loader:
        def measure() -> int:
            self.source.touch()
            return size_of(self.control, role.name)

        # A job may connect before the server has released the previous connection.
        jobs = JOBS if free_connections(self.control) > 2 * JOBS else 1
        return Loader(self.dump, self.progress, role.login(role.name), measure, jobs, self.may_omit)

    def _privileges(self, has_omitted: bool) -> list[str]:
        if isinstance(self.dump, PlainDump) or self.source.kind == "file":
            return []
        if not self.dump.belongs_to(self.plan.owner):
            return []
        entries = [each for each in self.entries if each.is_a("ACL", "DEFAULT ACL")]
        statements = contents.parse_privileges(self.dump.script(entries))
        # An omitted policy may have limited what a GRANT allows.
        kept = [each for each in statements if not has_omitted or each.endswith("FROM PUBLIC")]
        return self._owner_changes(self.dump) + kept

    def _owner_changes(self, dump: Dump) -> list[str]:
        if self.plan.service_user is None:
            return []
        definitions = [each for each in self.entries if not each.is_a("TABLE DATA", "BLOBS")]
        changes = contents.parse_owner_changes(dump.script(definitions), self.plan.owner)
        return privileges.with_open_schemas(changes)


def _choose_contents(
    control: Any, plan: Plan, source: Source, dump: Dump | PlainDump
) -> tuple[dict[str, str], list[contents.Entry]]:
    """Returns the extensions to create and the entries to load, and warns of the rest."""
    current = current_extensions(plan)
    # In a database of this cluster, only a superuser can have created an untrusted extension.
    approved = current if source.kind == "file" else set(dump.extensions)
    wanted = extensions.choose(control, plan, dump.extensions, approved)
    entries, omitted = contents.select(dump.entries, dump.extensions.keys() - wanted)
    warn_of("not loaded", contents.names_of(omitted))
    if plan.replaced:
        lost = sorted(current - {*wanted, "plpgsql"})
        warn_of(f"{plan.name} loses the extensions that the dump lacks", lost)
    # A restore of a project also brings back its empty databases, such as `postgres`.
    if source.kind != "directory" and not contents.has(dump.entries, "TABLE DATA"):
        emit(warning="the dump has no table data")
    has_settings = plan.current and settings_of(control, plan.current.oid)
    if contents.has(dump.entries, "DATABASE PROPERTIES") and not has_settings:
        emit(warning="the source's settings from ALTER DATABASE are not loaded")
    return wanted, entries


def _check_not_emptied(current: str, loaded: str) -> None:
    if not has_objects(loaded) and has_objects(current):
        raise Failure(
            "the dump creates no tables or other objects:"
            f" to replace {current} with an empty database, add --allow-empty"
        )


def has_objects(database: str) -> bool:
    with session_in(database) as cursor:
        return bool(column(cursor, HAS_OBJECTS)[0])


def _inspect(control: Any, plan: Plan, role: Role, oid: int) -> dict[str, Any]:
    with session_in(role.name) as cursor:
        roles = column(cursor, POLICY_ROLES, plan.owner)
        tables = column(cursor, TABLE_COUNT, plan.service_user or plan.owner)[0]
    warn_of(f"some row security policies apply to other roles than {plan.owner}", roles)
    if plan.replaced:
        before = set(column(control, GRANTEES, plan.replaced.oid, plan.owner))
        after = set(column(control, GRANTEES, oid, plan.owner))
        warn_of(f"these roles lose their grants within {plan.name}", sorted(before - after))
    return {"tables": tables, "bytes": size_of(control, role.name)}
