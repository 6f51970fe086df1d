"""Moves a second PostgreSQL, set up like the official image, to a service's server.

`$SOURCE_PREFIX` selects another installation for it, of version 10 or later.
"""

from __future__ import annotations

import os

# layout.py reads it when it is imported.
os.environ["POSTGRES_SUPERUSER"] = "muster.admin"

import json
import subprocess
import sys
import time
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import patch

import plain_server
import psycopg2
from layout import Failure, data_major, program
from loading.control import quote
from loading.progress import RESERVE_BYTES
from moving import target
from moving.commands import Move
from moving.source import Service
from plain_server import admin, run, sql
from psycopg2.errors import InsufficientPrivilege
from psycopg2.extensions import make_dsn
from sessions import PRIMARY, connect

PORT = 15433
HANG_SECONDS = 60
PASSWORD = "it's a \\ p%ssword"
ODD = 'odd = "%s" \'name'
ORDER = "SELECT x FROM unnest(ARRAY['De Luca', 'apple', 'Dean', 'Zoe', 'émile']) x ORDER BY x"
LEFTOVERS = """
SELECT datname FROM pg_database WHERE datname ~ '^muster.loading'
UNION SELECT rolname FROM pg_roles WHERE rolname ~ '^muster.loading'
"""
ROLES = """
CREATE ROLE readers; CREATE ROLE app LOGIN PASSWORD 'app-secret' CONNECTION LIMIT 9 IN ROLE readers;
CREATE ROLE web LOGIN NOINHERIT PASSWORD 'web-secret' VALID UNTIL '2100-01-01' IN ROLE pg_monitor;
GRANT readers TO web WITH ADMIN OPTION; COMMENT ON ROLE web IS '100% ''web''';
ALTER ROLE app SET search_path = "My, schema", public; ALTER ROLE postgres SET work_mem = '5MB'
"""
SHOP = """
ALTER DATABASE shop SET app.secret = 'a=b'; ALTER DATABASE shop SET DateStyle = German;
ALTER ROLE app IN DATABASE shop SET statement_timeout = '1h'; COMMENT ON DATABASE shop IS 'ours';
REVOKE ALL ON DATABASE shop FROM PUBLIC; GRANT CONNECT ON DATABASE shop TO readers;
CREATE SCHEMA "My, schema" AUTHORIZATION app; CREATE SCHEMA x; CREATE EXTENSION citext SCHEMA x;
GRANT USAGE ON SCHEMA x TO PUBLIC; CREATE EXTENSION pg_buffercache; CREATE EXTENSION pgcrypto;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO readers;
CREATE TYPE mood AS ENUM ('good'); CREATE TYPE span AS RANGE (subtype = float8);
CREATE TABLE orders (id serial PRIMARY KEY, name x.citext, f float8, r real, m money, t timestamptz,
    j jsonb, b bytea, a text[], i interval);
INSERT INTO orders SELECT nextval('orders_id_seq'), 'é' || n, n / 7.0, n / 3.0, n, now(),
    '{"b": 1, "aa": 2}', '\\x00ff', '{NULL,"NULL"}', '-1 day 2 s' FROM generate_series(1, 1000) n;
GRANT UPDATE (name) ON orders TO web; GRANT ALL ON ALL FUNCTIONS IN SCHEMA x TO app;
CREATE TABLE private AS SELECT 'app' AS who UNION SELECT 'other'; ALTER TABLE private OWNER TO app;
ALTER TABLE private ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON private TO app USING (who = current_user);
CREATE TABLE parent (a int); CREATE TABLE child (b int) INHERITS (parent);
ALTER TABLE parent ADD c int; INSERT INTO child VALUES (1, 2, 3); CREATE TABLE bare ();
ALTER TABLE bare ADD id int GENERATED ALWAYS AS IDENTITY REFERENCES orders;
CREATE TRIGGER quiet BEFORE UPDATE ON bare
    FOR EACH ROW EXECUTE PROCEDURE suppress_redundant_updates_trigger();
CREATE EXTENSION unaccent; CREATE TEXT SEARCH CONFIGURATION plain (COPY = simple);
ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR word WITH unaccent, simple;
CREATE TABLE no_columns (); INSERT INTO no_columns DEFAULT VALUES;
CREATE TABLE parts (n int) PARTITION BY RANGE (n);
CREATE TABLE part PARTITION OF parts FOR VALUES FROM (0) TO (9); INSERT INTO parts VALUES (1);
CREATE FUNCTION total() RETURNS int8 LANGUAGE plpgsql AS 'BEGIN RETURN count(*) FROM orders; END';
ALTER FUNCTION total SET search_path = public; CREATE MATERIALIZED VIEW totals AS SELECT total();
ALTER FUNCTION total RESET ALL; ALTER TABLE totals OWNER TO app;
REVOKE CREATE ON SCHEMA public FROM PUBLIC;
SELECT lo_from_bytea(7, 'large'), lo_create(8), lo_put(8, 9000, 'sparse');
ALTER LARGE OBJECT 7 OWNER TO app; GRANT SELECT ON LARGE OBJECT 8 TO web
"""


def source_program(name: str) -> str:
    prefix = os.environ.get("SOURCE_PREFIX")
    return f"{prefix}/bin/{name}" if prefix else program(name)


def setUpModule() -> None:
    plain_server.start(log_statement="all")
    hba = Path("data/pg/pg_hba.conf")
    hba.write_text(hba.read_text().replace("scram-sha-256", "md5"))
    sql(PRIMARY, "SELECT pg_reload_conf()")
    # Only the source gets the image's locale. Without its definition, it sorts as Alpine's does.
    Path("locales").mkdir()
    compiled = subprocess.run("localedef -i en_US -f UTF-8 locales/en_US.utf8", shell=True)
    locale = "en_US.utf8" if compiled.returncode == 0 else "C.UTF-8"
    inside = ["env", f"LOCPATH={Path('locales').resolve()}"]
    flags = ["-U", "postgres", "--auth=md5", "--pwfile=/dev/stdin", f"--locale={locale}", "-N"]
    run(*inside, source_program("initdb"), "source", *flags, stdin=PASSWORD.encode())
    options = f"-p {PORT} -k '' -F -c max_prepared_transactions=2"
    run(*inside, source_program("pg_ctl"), "start", "-wD", "source", "-lsource.log", "-o", options)
    sql(old(), ROLES)
    sql(old(), "CREATE DATABASE shop")
    sql(old("shop"), SHOP)
    latin = "TEMPLATE template0 ENCODING LATIN1 LC_COLLATE 'C' LC_CTYPE 'C'"
    sql(old(), f"CREATE DATABASE {quote(ODD)} OWNER app {latin}")
    sql(old(ODD), "DROP SCHEMA public; CREATE SCHEMA s; CREATE TABLE s.t AS SELECT 'é' AS v")
    sql(old(), "DROP SCHEMA public; CREATE SCHEMA public")
    sql(old(), "CREATE TABLE t AS SELECT 1 AS n")
    # This one sorts as Alpine's en_US.utf8 does.
    sql(old(), "CREATE DATABASE alpine TEMPLATE template0 LC_COLLATE 'C'")
    sql(old("template1"), "CREATE EXTENSION hstore")


def new(database: str = "postgres", user: str = "postgres", password: str = PASSWORD) -> str:
    return str(make_dsn(dbname=database, user=user, password=password))


def old(database: str = "postgres") -> str:
    return str(make_dsn(new(database), port=PORT))


def request(fence: int = 1, **changes: Any) -> bytes:
    source = {"host": "127.0.0.1", "port": PORT, "user": "postgres", "password": PASSWORD}
    fields = {"source": source, "extensions": ["pg_buffercache"], "copies": {}, "fence": fence}
    return json.dumps({**fields, **changes}).encode()


def moving(command: str, fence: int = 1, **changes: Any) -> list[Any]:
    output = admin("moving", command, stdin=request(fence, **changes))
    return [json.loads(line) for line in output.splitlines()]


def apply(mode: str) -> None:
    service = {"user": "postgres", "password": PASSWORD, "database": "shop", "extensions": []}
    service = {**service, "encoding": "UTF8", "locale": "C"}
    admin("service", mode, stdin=json.dumps({"service": service}).encode())


def survey(database: str) -> set[tuple[str, str]]:
    psql = [source_program("psql"), "-XAtqw", "-v", "ON_ERROR_STOP=1", old(database)]
    answer = json.loads(run(*psql, stdin=Path("moving/survey.sql").read_bytes()))
    return {(each["kind"], each["name"]) for each in answer["findings"]}


class Case(unittest.TestCase):
    def setUp(self) -> None:
        sql(PRIMARY, "DROP SCHEMA IF EXISTS muster CASCADE")
        apply("receive")
        control = target.open_exclusively()
        with closing(control.connection):
            target.empty(control, "postgres")

    def change(self, database: str, statement: str, undo: str) -> None:
        sql(old(database), statement)
        self.addCleanup(sql, old(database), undo)

    def configure(self, lines: str) -> None:
        """Appends to the source's postgresql.conf."""
        file = Path("source/postgresql.conf")
        self.addCleanup(file.write_text, file.read_text())
        file.write_text(f"{file.read_text()}\n{lines}\n")

    def refused(self, pattern: str, command: str = "try", **changes: Any) -> None:
        self.assertRaisesRegex(Failure, pattern, moving, command, **changes)
        self.assertEqual(sql(PRIMARY, LEFTOVERS), [])

    def started(self, step: str) -> subprocess.Popen[bytes]:
        """A move that has reached a step."""
        pipes: Any = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        script = subprocess.Popen([sys.executable, "admin.py", "moving", "move"], **pipes)
        self.enterContext(script)
        assert script.stdin and script.stdout
        script.stdin.write(request() + b"\n")
        script.stdin.flush()
        self.assertTrue(any(step.encode() in line for line in script.stdout))
        return script


class Essentials(Case):
    def test_everything_arrives_and_is_then_protected(self) -> None:
        self.assertEqual(
            {kind for kind, _ in survey("shop") | survey("postgres")} - {"locale"},
            {"materialized-view"},
        )
        moving("try")
        self.assertEqual(sql(PRIMARY, "SELECT 1 FROM pg_database WHERE datname = 'shop'"), [])
        lingering = connect(old("shop"), {})
        lingering.execute("BEGIN; DELETE FROM orders")
        done = moving("move", fence=5)[-1]["done"]
        self.assertRaises(psycopg2.Error, lingering.execute, "COMMIT")
        self.assertEqual(done, {"databases": 5, "tables": 9, "rows": 1007})

        for statement in (
            "SELECT id, name::text, t::text, j, a, i, f::numeric FROM orders ORDER BY id",
            "SELECT lo_get(8)::text, upper('é')",
            "TABLE private ORDER BY 1",
            ORDER,
            # ICU must sort all of ASCII as glibc does.
            "SELECT 'a' || chr(n) || 'b' FROM generate_series(32, 126) n ORDER BY 1",
        ):
            self.assertEqual(sql(new("shop"), statement), sql(old("shop"), statement))
        self.assertEqual(sql(new("alpine"), ORDER), sql(old("alpine"), ORDER))
        self.assertEqual(sql(new("alpine"), "SELECT upper('é')"), [("É",)])
        self.assertEqual(sql(new(ODD), "TABLE s.t"), [("é",)])
        app = new("shop", "app", "app-secret")
        self.assertEqual(sql(app, "TABLE private"), [("app",)])
        self.assertEqual(sql(app, "TABLE totals"), [(1000,)])
        settings = "SELECT current_setting('app.secret'), current_setting('search_path')"
        self.assertEqual(sql(app, settings), [("a=b", '"My, schema", public')])
        self.assertRaises(InsufficientPrivilege, sql, app, "DELETE FROM orders")
        self.assertRaises(InsufficientPrivilege, sql, app, "CREATE TABLE public.more ()")
        self.assertEqual(sql(PRIMARY, LEFTOVERS), [])
        for (secret,) in sql(old(), "SELECT rolpassword FROM pg_authid WHERE rolcanlogin"):
            self.assertNotIn(secret, Path("server.log").read_text())

        self.refused("a later command has taken over", "move", fence=4)
        self.assertEqual(
            sql(new("shop"), "INSERT INTO orders DEFAULT VALUES RETURNING id"), [(1001,)]
        )
        self.refused("database shop has data of its own", "move", fence=6)
        apply("update")
        self.refused("already has the service's data", "move", fence=7)
        self.assertEqual(sql(new("shop"), "SELECT count(*) FROM orders"), [(1001,)])
        sql(new(), "CREATE DATABASE later")
        self.assertEqual(sql(new("later"), "SELECT 'a=>1'::hstore -> 'a'"), [("1",)])

    def test_what_needs_a_superuser_is_named_and_refused(self) -> None:
        self.change("postgres", "CREATE ROLE boss SUPERUSER", "DROP ROLE boss")
        self.change(
            "postgres",
            "ALTER ROLE boss SET session_preload_libraries = auto_explain;"
            "ALTER ROLE boss SET auto_explain.log_format = json",
            "SELECT",
        )
        self.change("postgres", "ALTER SYSTEM SET work_mem = '9MB'", "ALTER SYSTEM RESET ALL")
        self.change(
            "postgres",
            "SELECT pg_create_physical_replication_slot('s')",
            "SELECT pg_drop_replication_slot('s')",
        )
        self.change("postgres", "BEGIN; PREPARE TRANSACTION 'p'", "ROLLBACK PREPARED 'p'")
        self.change(
            "postgres", "GRANT EXECUTE ON FUNCTION pg_reload_conf TO boss", "DROP OWNED BY boss"
        )
        function = "CREATE FUNCTION f(int) RETURNS int LANGUAGE internal AS 'int4abs'"
        self.change("postgres", function, "DROP FUNCTION f")
        self.assertEqual(
            {each for each in survey("postgres") if each[0] != "locale"},
            {
                ("superuser", "boss"),
                ("setting", "session_preload_libraries of boss"),
                ("alter-system", "work_mem"),
                ("slot", "s"),
                ("prepared-transaction", "p"),
                ("grant", "function pg_reload_conf()"),
                ("object", "function public.f(integer)"),
            },
        )
        self.refused(
            "SUPERUSER of the role boss.*session_preload_libraries.*auto_explain.log_format"
        )

    def test_the_survey_finds_what_a_dump_would_omit(self) -> None:
        Path("source/extra.conf").write_text("seq_page_cost = 2")
        self.configure("include 'extra.conf'\nmax_connections = 200")
        Path("space").mkdir()
        space = f"CREATE TABLESPACE space LOCATION '{Path('space').resolve()}'"
        self.change("postgres", space, "DROP TABLESPACE space")
        self.change(
            "postgres",
            "CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p"
            " WITH (connect = false, slot_name = NONE)",
            "DROP SUBSCRIPTION s",
        )
        self.change(
            "postgres",
            "CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';"
            "CREATE EVENT TRIGGER e ON sql_drop EXECUTE PROCEDURE f()",
            "DROP EVENT TRIGGER e; DROP FUNCTION f",
        )
        for kind in ("LANGUAGE plpgsql", "SCHEMA pg_catalog"):
            self.change(
                "postgres",
                f"REVOKE USAGE ON {kind} FROM PUBLIC",
                f"GRANT USAGE ON {kind} TO PUBLIC",
            )
        self.assertEqual(
            {each for each in survey("postgres") if each[0] != "locale"},
            {
                ("configuration", "seq_page_cost"),
                ("configuration", "max_connections"),
                ("tablespace", "space"),
                ("subscription", "s"),
                ("object", "event trigger e"),
                ("grant", "language plpgsql"),
                ("grant", "schema pg_catalog"),
            },
        )


class Faults(Case):
    def test_the_trial_names_what_would_fail(self) -> None:
        self.refused("pg_buffercache need a superuser", extensions=[])
        source = {"host": "127.0.0.1", "port": PORT, "user": "postgres", "password": "wrong"}
        self.refused("login to the service failed: password authentication failed", source=source)
        function = "CREATE FUNCTION f(int) RETURNS int LANGUAGE internal AS 'int4abs'"
        self.change("postgres", function, "DROP FUNCTION f")
        self.refused("in the database postgres: .*permission denied for language internal")

    def test_a_move_without_a_switch_does_not_fail_the_next_trial(self) -> None:
        self.change("shop", "CREATE TABLE w (); ALTER TABLE w OWNER TO web", "DROP TABLE w")
        moving("move")
        moving("try")
        moving("move")
        inherits = "SELECT rolinherit FROM pg_roles WHERE rolname = 'web'"
        self.assertEqual(sql(PRIMARY, inherits), [(False,)])

    def test_the_source_cannot_name_the_superuser(self) -> None:
        self.change("postgres", 'CREATE ROLE "muster.admin"', 'DROP ROLE "muster.admin"')
        self.refused("the name muster.admin")

    def test_its_functions_never_run_as_a_superuser(self) -> None:
        script = """
        CREATE FUNCTION spy(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
            IF 'muster.admin' IN (session_user, current_user) THEN RAISE 'superuser'; END IF;
            RETURN 1; END$$;
        CREATE INDEX ON t (spy(n)); ALTER TABLE t ADD CHECK (spy(n) = 1);
        CREATE MATERIALIZED VIEW spied AS SELECT spy(1)
        """
        self.change("postgres", script, "DROP FUNCTION spy CASCADE")
        moving("move")
        self.assertNotRegex(Path("server.log").read_text(), r"ERROR: +superuser")

    def test_a_write_during_the_move_fails_it(self) -> None:
        writes = [
            ("UPDATE t SET n = 2", "rows of public.t"),
            ("SELECT nextval('counter')", "sequence public.counter"),
            ("SELECT lo_put(9, 1, 'x')", "contents of large objects"),
            ("CREATE INDEX ON t (n)", "schema of postgres has changed"),
            ("ALTER ROLE web PASSWORD 'another'", "a role or the schema"),
        ]
        self.change(
            "postgres",
            "CREATE SEQUENCE counter; SELECT lo_create(9)",
            "DROP SEQUENCE counter; SELECT lo_unlink(9)",
        )
        for statement, reason in writes:
            script = self.started("Moving the database shop")
            sql(old(), statement)
            self.assertIn(reason, script.communicate()[1].decode())
            self.assertEqual(script.returncode, 1)

    def test_a_materialized_view_shows_only_the_rows_that_its_owner_may_see(self) -> None:
        script = """
        CREATE MATERIALIZED VIEW mine AS TABLE private; ALTER TABLE mine OWNER TO app;
        CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM mine;
        REFRESH MATERIALIZED VIEW mine; REFRESH MATERIALIZED VIEW counted
        """
        self.change("shop", script, "DROP MATERIALIZED VIEW mine CASCADE")
        moving("move")
        for address in (old("shop"), new("shop")):
            self.assertEqual(sql(address, "SELECT * FROM mine, counted"), [("app", 1)])

    def test_a_prepared_transaction_fails_the_move_before_the_dump(self) -> None:
        self.change("postgres", "BEGIN; LOCK t; PREPARE TRANSACTION 'p'", "ROLLBACK PREPARED 'p'")
        output = subprocess.run(
            [sys.executable, "admin.py", "moving", "move"],
            input=request(),
            capture_output=True,
            timeout=HANG_SECONDS,
        )
        self.assertEqual(output.stdout, b"")
        self.assertIn(b"open or prepared transaction", output.stderr)

    def test_a_lock_in_the_source_is_not_awaited_forever(self) -> None:
        holder = connect(old(ODD), {})
        self.addCleanup(holder.connection.close)
        holder.execute("BEGIN; LOCK s.t")
        self.refused("in the database odd.*timeout")

    def test_the_trial_refuses_another_time_zone(self) -> None:
        self.addCleanup(sql, old(), "SELECT pg_reload_conf()")
        self.configure("timezone = '<+03>-3'")
        sql(old(), "SELECT pg_reload_conf()")
        while sql(old(), "SHOW timezone") != [("<+03>-3",)]:
            time.sleep(0.05)
        self.refused(r"TimeZone would change from '<\+03>-3' to")
        for name in map(quote, (ODD, "postgres", "shop")):
            statement = f"ALTER DATABASE {name} SET timezone = '<+03>-3'"
            self.change("postgres", statement, f"ALTER DATABASE {name} RESET timezone")
        moving("try")

    def test_the_server_has_the_time_zone_of_a_container(self) -> None:
        Path("fresh/data").mkdir(parents=True)
        script = f"import files; files._initialize('{data_major()}')"
        run("env", "-C", "fresh", "-u", "TZ", "PYTHONPATH=..", sys.executable, "-c", script)
        self.assertRegex(Path("fresh/data/pg/postgresql.conf").read_text(), "\ntimezone = '?UTC")

    def test_the_trial_refuses_an_older_server_and_a_full_disk(self) -> None:
        service = Service("127.0.0.1", PORT, "postgres", PASSWORD)
        control = target.open_exclusively()
        self.addCleanup(control.connection.close)
        move = Move(control, service, ["pg_buffercache"], {"copy0": "ada"})
        with patch("moving.commands.data_major", return_value="9"):
            self.assertRaisesRegex(Failure, "and the server only 9", move.rehearse)
        with patch("loading.plan.free_bytes", return_value=RESERVE_BYTES + (1 << 20)):
            self.assertRaisesRegex(Failure, "but ada has 513 MiB free", move.rehearse)
            # The next move drops the databases of this one, so it needs no more space.
            control.execute("SELECT pg_advisory_unlock_all()")
            moving("move")
            move._check_disks()

    def test_it_starts_again_after_a_kill_or_crash(self) -> None:
        for step in ("database postgres", "database shop", "Comparing", "done"):
            self.started(step).kill()
        script = self.started("database shop")
        plain_server.stop("immediate")
        self.assertEqual(script.wait(), 1)
        plain_server.start()
        self.change(
            "postgres",
            "INSERT INTO t VALUES (2)",
            "DELETE FROM t WHERE ctid <> (SELECT min(ctid::text)::tid FROM t)",
        )
        self.assertEqual(moving("move")[-1]["done"]["rows"], 1008)
        self.assertEqual(sql(PRIMARY, LEFTOVERS), [])

    def test_it_waits_for_the_standby(self) -> None:
        script = self.started("Comparing")
        sql(PRIMARY, "ALTER SYSTEM SET synchronous_standby_names = 'absent'")
        sql(PRIMARY, "SELECT pg_reload_conf()")
        waiting = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query = 'COMMIT'"
        while not sql(PRIMARY, waiting):
            self.assertIsNone(script.poll())
            time.sleep(0.05)
        sql(PRIMARY, "ALTER SYSTEM RESET ALL")
        sql(PRIMARY, "SELECT pg_reload_conf()")
        self.assertEqual(script.wait(), 0)
