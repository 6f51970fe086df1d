"""Sets up one server for a Compose service. Each test starts after an unfinished setup."""

from __future__ import annotations

import os

# layout.py reads it when it is imported.
os.environ["POSTGRES_SUPERUSER"] = "muster.admin"

import base64
import gzip
import json
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import files
import plain_server
from layout import VOLUME, Failure, data_major
from links import catalog
from plain_server import admin, run, sql
from psycopg2 import OperationalError
from psycopg2.errors import InsufficientPrivilege
from psycopg2.extensions import make_dsn
from service import progress
from sessions import PRIMARY, connect

PASSWORD = "it's a \\ p%sswörd"
ORDER = "SELECT x FROM unnest(ARRAY['De Luca', 'apple', 'Dean']) x ORDER BY x"


def setUpModule() -> None:
    plain_server.start(log_statement="all", shared_preload_libraries="pg_stat_statements")


def request(scripts: dict[str, bytes] | None = None, **changes: Any) -> bytes:
    service = {"user": "postgres", "password": PASSWORD, "database": "postgres", "extensions": []}
    service = {**service, "encoding": "UTF-8", "locale": "en_US.utf8", **changes}
    texts = (scripts or {}).items()
    listed = [{"name": name, "encoded": base64.b64encode(text).decode()} for name, text in texts]
    return json.dumps({"service": service, "scripts": listed}).encode()


def apply(mode: str, scripts: dict[str, bytes] | None = None, **changes: Any) -> Any:
    return json.loads(admin("service", mode, stdin=request(scripts, **changes)))


def url(database: str = "postgres", user: str = "postgres", password: str = PASSWORD) -> str:
    return str(make_dsn(dbname=database, user=user, password=password))


def schema_of(name: str) -> list[str]:
    """The lines of a dump, without the random ones that guard psql."""
    return [line for line in run("pg_dump", name).splitlines() if "restrict " not in line]


def restore(name: str, is_dropped: bool = False) -> list[dict[str, Any]]:
    """Loads a database from its own dump, as after a replay. Returns the events."""
    run("pg_dump", "--format=directory", f"--file={VOLUME}/.muster-replayed-1", name)
    if is_dropped:
        sql(PRIMARY, f'DROP DATABASE "{name}" WITH (FORCE)')
    fields = {"server": "db", "name": name, "beside": None, "size": 0, "copies": {}}
    asked = json.dumps({**fields, "may_replace": True, "restores_service": True})
    assert json.loads(admin("loading", "check", asked))["warnings"] == []
    words = [asked, "directory", ".muster-replayed-1"]
    return [json.loads(line) for line in admin("loading", "load", *words).splitlines()]


class Services(unittest.TestCase):
    def setUp(self) -> None:
        progress.write(connect(), progress.Progress("postgres", "postgres", "initializing"))

    def test_the_default_user_is_no_superuser(self) -> None:
        apply("initialize", {"a.sql": b"CREATE TABLE t AS SELECT 1 AS n"})
        self.assertEqual(sql(url(), ORDER), [("apple",), ("Dean",), ("De Luca",)])
        sql(url(), "CREATE DATABASE later")
        self.assertEqual(sql(url("later"), ORDER), sql(url(), ORDER))
        for statement in ("COPY t TO PROGRAM 'true'", "GRANT pg_read_server_files TO postgres"):
            self.assertRaises(InsufficientPrivilege, sql, url(), statement)
        self.assertRaisesRegex(OperationalError, "permission denied", connect, url("muster.admin"))

        apply("initialize", {"a.sql": b"INSERT INTO t VALUES (2)"}, password="changed-secret")
        self.assertEqual(sql(url(password="changed-secret"), "TABLE t"), [(1,)])
        self.assertRaisesRegex(OperationalError, "authentication failed", connect, url())
        self.assertRaisesRegex(
            Failure, "data in postgres, .*pg_dump.*volume delete", apply, "receive"
        )
        self.assertRaisesRegex(Failure, "set up for postgres", apply, "update", user="other")
        self.assertNotRegex(Path("server.log").read_text(), "sswörd|changed-secret")

    def test_a_deploy_takes_the_superuser_right_from_the_user(self) -> None:
        apply("initialize")
        sql(PRIMARY, "ALTER ROLE postgres SUPERUSER")
        self.addCleanup(sql, PRIMARY, "ALTER ROLE postgres NOSUPERUSER")
        apply("update")
        self.assertEqual(sql(url(), "SHOW is_superuser"), [("off",)])

    def test_scripts_do_what_psql_would(self) -> None:
        first = (
            b"\\set ON_ERROR_STOP on\nCREATE EXTENSION earthdistance;\n"
            b"COMMENT ON EXTENSION earthdistance IS 'from a dump';\n"
            b"SELECT 'CREATE DATABASE \"B-b\"' WHERE true \\gexec\n"
            b'\\connect "B-b";\nCREATE EXTENSION pgcrypto; CREATE TABLE t (a text, b earth);\n'
            b"COPY t (a) FROM stdin;\n\\N\n\\.\n"
            b"COPY t (a) FROM STDIN WITH (FORMAT csv);\n\\! true\n\\.\n"
        )
        second = gzip.compress(b"CREATE TABLE t AS SELECT current_user::text -- the end")
        names = {"user": "My-App", "database": "My Data"}
        scripts = {"1.sql": first, "2.sql.gz": second}
        apply("initialize", scripts, **names, locale="C", extensions=["earthdistance"])
        self.assertEqual(sql(url("B-b", "My-App"), "SELECT a FROM t"), [(None,), ("\\! true",)])
        self.assertEqual(sql(url("My Data", "My-App"), "TABLE t"), [("My-App",)])
        self.assertEqual(sql(url("postgres", "My-App"), ORDER)[0], ("De Luca",))
        kinds = {each.name: each.kind for each in catalog.databases(connect())}
        self.assertEqual(kinds, {"My Data": "linked", "B-b": "other", "postgres": "other"})
        self.assertRaisesRegex(Failure, "Compose service", admin, "links", "unlink", "My-App")
        drop = ("loading", "check-drop", "db", "My Data")
        self.assertRaisesRegex(Failure, "Compose service", admin, *drop)
        self.assertEqual(admin("psql", "My Data", "-XAtc", "SELECT current_user"), "My-App")

    def test_scripts_create_roles_where_that_is_safe(self) -> None:
        script = b"CREATE USER a PASSWORD 'in-script'; CREATE DATABASE a OWNER a;\n\\c a a\n"
        scripts = {"a.sql": script + b"CREATE TABLE t ()"}
        if int(data_major()) < 16:
            self.assertRaisesRegex(Failure, "line 1.*16 or later", apply, "initialize", scripts)
        else:
            apply("initialize", scripts)
            self.assertEqual(sql(url("a", "a", "in-script"), "TABLE t"), [])
            self.setUp()
            apply("initialize", scripts)
        self.assertNotIn("in-script", Path("server.log").read_text())

    def test_the_slowest_queries_have_nothing_from_a_script(self) -> None:
        apply("initialize", {"a.sql": b"ALTER USER postgres PASSWORD 'tracked'"})
        sql(PRIMARY, "CREATE EXTENSION IF NOT EXISTS pg_stat_statements")
        self.assertNotIn("tracked", str(sql(PRIMARY, "SELECT query FROM pg_stat_statements")))

    def test_data_without_a_record_is_never_discarded(self) -> None:
        apply("initialize", {"a.sql": b"CREATE TABLE t AS SELECT 1"})
        sql(PRIMARY, "DROP TABLE muster.service")
        self.assertRaisesRegex(Failure, "databases that no deploy has made", apply, "initialize")
        self.assertEqual(sql(url(), "TABLE t"), [(1,)])

    def test_a_restore_keeps_the_owners_and_grants_of_all_roles(self) -> None:
        apply("initialize", user="My-App", database="My-App")
        # A move makes the user a member of each role.
        sql(PRIMARY, 'CREATE ROLE "A b" ROLE "My-App"; CREATE ROLE reader ROLE "My-App"')
        sql(PRIMARY, "CREATE DATABASE other OWNER reader")
        objects = """
            CREATE SCHEMA s AUTHORIZATION "A b"; CREATE TABLE s.mine ();
            CREATE TABLE t (id serial); ALTER TABLE t OWNER TO "A b"; GRANT SELECT ON t TO reader;
            CREATE FUNCTION f() RETURNS text SECURITY DEFINER LANGUAGE sql AS $$SELECT '
ALTER TABLE s.mine OWNER TO reader;
'$$;
            ALTER FUNCTION f OWNER TO "A b"; ALTER TABLE s.mine OWNER TO "My-App";
            ALTER DEFAULT PRIVILEGES FOR ROLE "A b" GRANT SELECT ON TABLES TO reader;
            SELECT lo_create(7); ALTER LARGE OBJECT 7 OWNER TO "A b"
        """
        for name in ("My-App", "other"):
            sql(make_dsn(dbname=name), objects)
            before = schema_of(name)
            events = restore(name)
            self.assertEqual(schema_of(name), before)
            self.assertEqual([each for each in events if "warning" in each], [])
            self.assertEqual(events[-1]["loaded"]["tables"], 2)

    def test_a_dropped_database_returns_to_the_service(self) -> None:
        apply("initialize", {"a.sql": b"CREATE DATABASE more"})
        events = restore("more", is_dropped=True)
        self.assertEqual([each for each in events if "warning" in each], [])
        self.assertEqual(sql(url("more"), ORDER), sql(url(), ORDER))
        found = catalog.resolve(connect(), "more")
        self.assertEqual((found.owner, found.kind), ("postgres", "other"))

    def test_only_a_link_keeps_the_project_from_being_purged(self) -> None:
        apply("initialize", {"a.sql": b"CREATE DATABASE more"})
        admin("link", "blog")
        report = json.loads(admin("links", "leftovers", "db"))
        self.assertEqual(report["allDatabases"], ["blog", "more", "postgres"])
        self.assertEqual(report["outsideProject"], ["blog"])

    def test_a_failed_script_leaves_no_usable_server(self) -> None:
        for text, reason in {
            b"SELECT 1;\n\\! touch ran": r"line 2: this use of \\!",
            b"SELECT 1 \\g |touch ran": r"this use of \\g",
            b"\\c `touch ran`": r"this use of \\c",
            b"\\i other.sql": r"this use of \\i",
            b"SELECT 'open": "ends inside a string",
            b"BEGIN; CREATE TABLE t ()": "leaves a transaction open",
            b"CREATE EXTENSION file_fdw": "List it under extensions",
            b"CREATE DATABASE half;\n\\c muster.admin": "line 2.*permission denied",
        }.items():
            self.assertRaisesRegex(Failure, reason, apply, "initialize", {"a.sql": text})
        self.assertFalse(Path("ran").exists())
        self.assertEqual(catalog.databases(connect()), [])
        self.assertRaisesRegex(Failure, "does not have the service's data", apply, "update")
        self.assertRaisesRegex(Failure, "has not finished", admin, "link", "other")

    def test_a_killed_setup_starts_again(self) -> None:
        script = b"CREATE DATABASE half; CREATE TABLE t AS SELECT 1;"
        command = [sys.executable, "admin.py", "service", "initialize"]
        with subprocess.Popen(command, stdin=subprocess.PIPE) as process:
            assert process.stdin
            process.stdin.write(request({"a.sql": script + b"SELECT pg_sleep(600)"}))
            process.stdin.close()
            while not sql(PRIMARY, "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"):
                self.assertIsNone(process.poll())
            process.kill()
        self.assertRaisesRegex(OperationalError, "authentication failed", connect, url())
        apply("initialize", {"a.sql": script})
        self.assertEqual(sql(url(), "TABLE t"), [(1,)])

    def test_moved_data_is_never_initialized(self) -> None:
        apply("receive", user="mover", database="moved")
        sql(PRIMARY, "CREATE DATABASE moved OWNER mover")
        sql(url("moved", "mover"), "CREATE TABLE t AS SELECT 1")
        self.assertRaisesRegex(Failure, "move of data", apply, "initialize")
        for mode in ("receive", "update", "initialize"):
            outcome = apply(mode, {"a.sql": b"DROP TABLE t"}, user="mover", database="moved")
            self.assertEqual(outcome, {"isJustComplete": mode == "update"})
        self.assertEqual(sql(url("moved", "mover"), "TABLE t"), [(1,)])

    def test_a_server_that_holds_nothing_takes_a_move(self) -> None:
        apply("initialize")
        apply("receive")
        self.assertRaisesRegex(Failure, "move of data", apply, "initialize")

    def test_the_files_of_a_service_suit_no_other_server(self) -> None:
        marker = files.SUPERUSER_FILE
        marker.write_text(files.USER)
        self.addCleanup(marker.unlink)
        files.check_superuser()
        with mock.patch.object(files, "USER", "postgres"):
            self.assertRaisesRegex(Failure, "from a Compose file", files.check_superuser)

    def test_other_encodings(self) -> None:
        for encoding, locale in (("LATIN1", "de_DE"), ("SQL_ASCII", "en_US.utf8")):
            self.setUp()
            apply("initialize", encoding=encoding, locale=locale)
            self.assertEqual(sql(url(), "SHOW server_encoding"), [(encoding,)])
