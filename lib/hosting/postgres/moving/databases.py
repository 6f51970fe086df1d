"""Creates and fills the copy of one database under a temporary name, and then renames it."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Any

from layout import Failure
from links import catalog
from loading import contents, extensions, search_path, sources, temporary
from loading.control import column, quote, session_in, size_of
from loading.dump import Dump, RestoreFailure
from loading.loader import STRICT, Loader
from loading.plan import Plan
from loading.progress import Progress, listed
from loading.temporary import Role, temporary_role
from psycopg2.extensions import make_dsn
from sessions import connect, startup_options

from moving import collation, roles
from moving.comparison import VALUE_SETTINGS
from moving.roles import Roles
from moving.source import LOCK_WAIT_MS, READ_ONLY, Service

# The server has no other clients yet, so a load may take more of it than that of `import`.
JOBS = 4
PRIVILEGES = ("CONNECT", "CREATE", "TEMPORARY")
REFRESH = "MATERIALIZED VIEW DATA"

DATABASES = """
SELECT datname, to_jsonb(d) || jsonb_build_object(
    'encoding', pg_encoding_to_char(encoding),
    'owner', pg_get_userbyid(datdba),
    'comment', shobj_description(oid, 'pg_database'),
    'grants', ARRAY(
        SELECT DISTINCT jsonb_build_array(
            pg_get_userbyid(nullif(grantee, 0)), privilege_type, is_grantable)
        FROM aclexplode(nullif(coalesce(datacl, acldefault('d', datdba)), '{}'))))
FROM pg_database d WHERE datname <> 'template0' ORDER BY datname
"""
SCHEMAS = """
SELECT nspname, pg_get_userbyid(nspowner) FROM pg_namespace n
WHERE nspname !~ '^(pg_|information_schema$)' AND NOT EXISTS (
    SELECT FROM pg_depend WHERE classid = n.tableoid AND objid = n.oid AND deptype = 'e')
"""
# initdb takes these from its environment, and they change what a client's statement stores. A
# role's own setting hides the database's, and is moved with the role.
INITDB_SETTINGS = """
SELECT name, regexp_replace(reset_val, '^(Etc/)?(UTC|GMT)0?$', 'UTC', 'i') FROM pg_settings
WHERE name IN ('DateStyle', 'TimeZone', 'default_text_search_config') AND source !~ 'user'
"""


def read(cursor: Any) -> dict[str, dict[str, Any]]:
    """Maps each database's name to its row of pg_database, with some more fields."""
    cursor.execute(DATABASES)
    return dict(cursor.fetchall())


def describe(rows: dict[str, dict[str, Any]], names: Collection[str]) -> dict[str, object]:
    """What must be equal afterwards. `names` are the source's databases."""
    fields = ("owner", "encoding", "comment", "datconnlimit", "datistemplate")
    return {
        f"database {name}": ([row[each] for each in fields], sorted(map(str, row["grants"])))
        for name, row in rows.items()
        if name in names
    }


@contextmanager
def reader_role(control: Any, groups: Collection[str]) -> Iterator[Role]:
    """A temporary role that acts for the roles `groups`, and sees all rows."""
    with temporary_role(control) as role:
        control.execute(f"ALTER ROLE {quote(role.name)} BYPASSRLS")
        granted = ", ".join(map(quote, ["pg_read_all_data", *groups]))
        control.execute(f"GRANT {granted} TO {quote(role.name)}")
        yield role


@contextmanager
def session_of(role: Role, database: str) -> Iterator[Any]:
    address = make_dsn(dbname=database, user=role.name, password=role.password)
    settings = {**temporary.session_settings(), **VALUE_SETTINGS, "search_path": "pg_catalog"}
    cursor = connect(address, settings)
    with closing(cursor.connection):
        yield cursor


@dataclass(frozen=True)
class Copy:
    """The copy of the source's database `name`. Until `publish`, it has the name of `role`."""

    control: Any
    service: Service
    roles: Roles
    name: str
    row: dict[str, Any]
    # It loads the database, as a member of all the source's roles.
    role: Role
    # The group through which all roles may create objects during the load. A new owner needs that
    # right, but the dump's grants come later, and need not give it.
    creators: str

    def load(self, progress: Progress, approved: Collection[str], *dump_flags: str) -> None:
        """`approved` are the extensions that may be created although they need a superuser."""
        with sources.opened("server") as file:
            lock_wait = f"--lock-wait-timeout={LOCK_WAIT_MS}"
            file.dump(self.service.login(self.name), progress, lock_wait, *dump_flags)
            dump = Dump(file, progress, keeps_owners=True)
            self._check_extensions(dump.extensions, approved)
            self._create(dump)
            self._fill(dump, progress)
        self._remove_scaffolding()

    def check_initdb_settings(self) -> None:
        with self.service.session(self.name, READ_ONLY) as old, session_in(self.role.name) as new:
            old.execute(INITDB_SETTINGS)
            new.execute(INITDB_SETTINGS)
            on_server = dict(new.fetchall())
            for name, value in old:
                if value != on_server[name]:
                    raise Failure(
                        f"in the database {self.name}, {name} would change from '{value}' to"
                        f" '{on_server[name]}': choose one with ALTER DATABASE … SET {name}"
                    )

    def publish(self) -> int:
        """Gives the database its name and properties in the open transaction. Returns its OID."""
        control = self.control
        name = quote(self.name)
        oid = self._oid()
        catalog.record(control, oid, "other")
        control.execute(f"ALTER DATABASE {quote(self.role.name)} RENAME TO {name}")
        control.execute(f"REVOKE ALL ON DATABASE {name} FROM {quote(self.row['owner'])}")
        for grantee, privilege, is_grantable in self.row["grants"]:
            if privilege not in PRIVILEGES:
                raise Failure(f"a database has no privilege {privilege}")
            role = "PUBLIC" if grantee is None else quote(grantee)
            option = "WITH GRANT OPTION" if is_grantable else ""
            control.execute(f"GRANT {privilege} ON DATABASE {name} TO {role} {option}")
        control.execute(
            f"ALTER DATABASE {name} CONNECTION LIMIT {int(self.row['datconnlimit'])}"
            f" IS_TEMPLATE {bool(self.row['datistemplate'])}"
        )
        comment = control.mogrify("%s", [self.row["comment"]]).decode()
        control.execute(f"COMMENT ON DATABASE {name} IS {comment}")
        return oid

    def _oid(self) -> int:
        statement = "SELECT oid FROM pg_database WHERE datname = %s"
        return int(column(self.control, statement, self.role.name)[0])

    def _check_extensions(self, wanted: Collection[str], approved: Collection[str]) -> None:
        is_trusted = extensions.available(self.control)
        if missing := [name for name in wanted if name not in is_trusted]:
            advice = "add their packages with muster machine upgrade --install"
            raise Failure(f"the hosts lack the extensions {listed(missing)}: {advice}")
        if refused := [name for name in wanted if not is_trusted[name] and name not in approved]:
            advice = "list them under extensions in x-muster"
            raise Failure(f"the extensions {listed(refused)} need a superuser: {advice}")

    def _create(self, dump: Dump) -> None:
        """The superuser's part, which ends before any of the dump's SQL runs."""
        control = self.control
        name = self.role.name
        owner = self.row["owner"]
        with self.service.session(self.name) as source:
            options = collation.options_for(control, source, self.row)
            source.execute(SCHEMAS)
            schemas = dict(source.fetchall())
        self.roles.check_moved(owner)
        oid = catalog.create_database(control, name, owner, f"TEMPLATE template0 {options}")
        catalog.record(control, oid, "loading", self.name)
        control.execute(f"GRANT ALL ON DATABASE {quote(name)} TO {quote(self.creators)}")
        with session_in(name, search_path='"$user", public') as cursor:
            if "public" not in schemas:
                cursor.execute("DROP SCHEMA public")
            for schema, role in schemas.items():
                if role != "pg_database_owner":
                    self.roles.check_moved(role)
                if schema != "public":
                    cursor.execute(f"CREATE SCHEMA {quote(schema)}")
                cursor.execute(f"ALTER SCHEMA {quote(schema)} OWNER TO {quote(role)}")
                cursor.execute(f"GRANT ALL ON SCHEMA {quote(schema)} TO {quote(self.creators)}")
            extensions.create(cursor, name, dump.extensions)
        roles.store_settings(control, self.roles, self.name, oid)
        plan = Plan("", name, owner, catalog.Database(name, oid, owner, "loading"))
        search_path.add_trigger(control, plan, name, dump.extensions.values())

    def _fill(self, dump: Dump, progress: Progress) -> None:
        entries, omitted = contents.select(dump.entries, ())
        if omitted:
            raise Failure(f"these need a superuser: {listed(contents.names_of(omitted))}")
        login = self.role.login(self.role.name)
        login["PGOPTIONS"] += " " + startup_options(VALUE_SETTINGS)
        loader = Loader(
            dump, progress, login, lambda: size_of(self.control, self.role.name), JOBS, False
        )
        # `Loader` would refresh these before it enables row security, which reveals hidden rows.
        refreshes = [each for each in entries if each.is_a(REFRESH)]
        rest = [each for each in entries if not each.is_a("SCHEMA", REFRESH)]
        try:
            loader.load(rest, drops_checks=False)
            if refreshes:
                dump.restore(refreshes, [STRICT, "--enable-row-security"], login, loader.measure)
        except RestoreFailure as error:
            # The details quote a row, which may have a password.
            raise Failure(re.sub(r" (DETAIL|CONTEXT): .*", "", str(error))) from None
        loader.finish()

    def _remove_scaffolding(self) -> None:
        with session_in(self.role.name) as cursor:
            search_path.drop_trigger(cursor, self.role.name)
            # The loading role owns only the trusted extensions.
            cursor.execute(f"REASSIGN OWNED BY {quote(self.role.name)} TO {quote(self.roles.user)}")
            cursor.execute(f"DROP OWNED BY {quote(self.role.name)}, {quote(self.creators)}")
