"""The steps of a load. Only the last one, the exchange, touches the application's database."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from layout import Failure

from loading import contents, extensions, staging
from loading.control import column, open_control, session_in, size_of
from loading.dump import Dump
from loading.exchange import exchange, settings_of
from loading.plan import Plan, Request, current_extensions, make_plan
from loading.progress import ProgramFailure, Progress, emit
from loading.sources import Source
from loading.temporary import Role, temporary_role

# Heroku has kept extensions in this schema, which is on its servers' search path.
HEROKU_SCHEMA = "heroku_ext"
HEROKU_PATH = f'"$user", public, {HEROKU_SCHEMA}'
# How many objects a warning names, and how much of each name.
WARNING_NAMES = 10
NAME_CHARACTERS = 200

TABLE_COUNT = "SELECT count(*) FROM pg_tables WHERE tableowner = %s"
POLICY_ROLES = """
SELECT DISTINCT rolname FROM pg_policy JOIN pg_roles r ON r.oid = ANY (polroles)
WHERE NOT pg_has_role(%s, r.oid, 'USAGE') ORDER BY 1
"""


def load(request: Request, source: Source) -> None:
    control = open_control()
    plan = make_plan(control, request)
    if plan.replaced and not request.may_replace:
        raise Failure(f"{plan.name} has been created meanwhile: run the command again")
    progress = Progress(request.copies)
    source.fetch(progress)
    dump = Dump(source, progress)
    wanted, entries = _choose_contents(control, plan, source, dump)
    with temporary_role(control) as role:
        emit(step="Loading it into a new database")
        oid = staging.create(control, plan, role.name, wanted)
        entries = contents.without_schemas(entries, staging.schemas_of(role.name))

        def measure() -> int:
            source.touch()
            return size_of(control, role.name)

        dump.restore(entries, role.login(role.name), measure)
        emit(step="Analyzing it")
        try:
            progress.run(["psql", "-X", "-c", "ANALYZE"], role.login(role.name), measure)
        except ProgramFailure as error:
            emit(warning=f"queries may be slow, since ANALYZE failed: {error}")
        staging.hand_over(control, role.name, plan.owner)
        summary = _inspect(control, plan, role)
        emit(step=f"{'Exchanging it with' if plan.replaced else 'Naming it'} {plan.name}")
        search_path = HEROKU_PATH if HEROKU_SCHEMA in wanted.values() else None
        replaced = exchange(control, plan, role.name, oid, search_path)
        emit(loaded={"database": plan.name, "replaced": replaced, **summary})


def _choose_contents(
    control: Any, plan: Plan, source: Source, dump: Dump
) -> tuple[dict[str, str], list[contents.Entry]]:
    """Returns the extensions to create and the entries to load, and warns of the rest."""
    current = current_extensions(plan)
    # In a database of this cluster, only a superuser can have created an untrusted extension.
    approved = current if source.kind == "file" else set(dump.extensions)
    wanted = extensions.choose(control, plan, dump.extensions, approved)
    entries, omitted = contents.select(dump.entries, dump.extensions.keys() - wanted)
    _warn("not loaded", [each.title.replace(" - ", " ", 1) for each in omitted])
    if plan.replaced:
        lost = sorted(current - {*wanted, "plpgsql"})
        _warn(f"{plan.name} loses the extensions that the dump lacks", lost)
    if not dump.has("TABLE DATA"):
        emit(warning="the dump has no table data")
    has_settings = plan.current and settings_of(control, plan.current.oid)
    if dump.has("DATABASE PROPERTIES") and not has_settings:
        emit(warning="the source's settings from ALTER DATABASE are not loaded")
    return wanted, entries


def _inspect(control: Any, plan: Plan, role: Role) -> dict[str, Any]:
    with session_in(role.name) as cursor:
        roles = column(cursor, POLICY_ROLES, plan.owner)
        tables = column(cursor, TABLE_COUNT, plan.owner)[0]
    _warn(f"some row security policies apply to other roles than {plan.owner}", roles)
    return {"tables": tables, "bytes": size_of(control, role.name)}


def _warn(text: str, names: Sequence[str]) -> None:
    shown = [name[:NAME_CHARACTERS] for name in names[:WARNING_NAMES]]
    if len(names) > WARNING_NAMES:
        shown.append(f"and {len(names) - WARNING_NAMES} more")
    if shown:
        emit(warning=f"{text}: {', '.join(shown)}")
