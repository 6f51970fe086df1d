"""Loads, copies and drops databases on one server. Only `Essentials` and `Parsing` run in CI."""

from __future__ import annotations

import gzip
import io
import json
import os
import random
import resource
import signal
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
import tracemalloc
import unittest
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from shutil import which
from typing import Any

import psycopg2
from layout import VOLUME, Failure, data_major
from loading import contents, statements, unpacking
from loading.control import quote
from plain_server import admin, link, run, sql, start, stop
from sessions import PRIMARY, connect, query

SOURCE = "postgres:///source"
# `forged` overwrites the statement that sets this comment.
PLACEHOLDER = f"COMMENT ON TABLE public.t IS '{'x' * 400}';"
# What a splitter could misread, and what a load must skip or omit.
VARIED = r"""
CREATE SCHEMA x; CREATE EXTENSION citext SCHEMA x; CREATE EXTENSION pg_stat_statements;
CREATE VIEW slow AS TABLE pg_stat_statements; COMMENT ON VIEW slow IS 'omitted';
CREATE TABLE t (id serial PRIMARY KEY, v x.citext CHECK (v <> ' OWNER TO a'), "end" bytea);
INSERT INTO t (v) VALUES (E'\\.'), (E'\n\\.\n\\! touch ran\n'), ('é;'':v`id`'), (''), (NULL);
CREATE TABLE "a;
-- Name: b; Type: SERVER; Schema: -; Owner: c" (); CREATE PUBLICATION omitted FOR TABLE t;
CREATE FUNCTION total() RETURNS int8 LANGUAGE plpgsql AS $f$BEGIN PERFORM $$;
\connect postgres
$$; RETURN count(*) FROM public.t; END$f$;
CREATE FUNCTION atomic(begin int) RETURNS int BEGIN ATOMIC
    SELECT 1 AS "case"; SELECT CASE WHEN begin > 0 THEN 1 END; END;
CREATE RULE r AS ON DELETE TO t DO (NOTIFY a; NOTIFY b);
CREATE MATERIALIZED VIEW m AS SELECT total(); CREATE VIEW v AS SELECT v FROM t GROUP BY id;
ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; GRANT SELECT ON t TO PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC; COMMENT ON DATABASE source IS 'd';
SELECT lo_create(8), lo_from_bytea(7, 'large'); COMMENT ON LARGE OBJECT 7 IS 'seven'
"""
LEFTOVERS = """
SELECT datname FROM pg_database WHERE datname ~ '^muster' OR NOT datallowconn AND NOT datistemplate
UNION SELECT rolname FROM pg_roles WHERE rolname ~ '^muster'
"""


def setUpModule() -> None:
    start(
        shared_preload_libraries="pg_stat_statements",
        wal_level="logical",
        max_connections="30",
        max_locks_per_transaction="32",
    )


def dump_of(script: str) -> bytes:
    query(PRIMARY, "DROP DATABASE IF EXISTS source")
    query(PRIMARY, "CREATE DATABASE source")
    sql(SOURCE, script)
    return subprocess.check_output(["pg_dump", "--format=custom", "source"])


def dumped(flags: str) -> bytes:
    """Another dump of the last `dump_of`. A directory comes as a tar archive."""
    if "-Fd" in flags:
        flags += " -f dumped && tar c dumped && rm -r dumped"
    return subprocess.check_output(f"pg_dump source {flags}", shell=True)


def random_piece(generator: random.Random) -> tuple[bytes, bytes | None]:
    """A statement, comment or command full of delimiters, and the rows if it is a COPY."""
    marks = [";", "'", '"', "\\", "$$", "$a$", "--", "(", ")", " END ", "é", "\n", "\n\\.\n"]

    def noise() -> str:
        return "".join(generator.choices(marks, k=4))

    def line() -> str:
        return noise().replace("\n", " ")

    def token() -> str:
        doubled = noise().replace("'", "''")
        escaped = noise().replace("\\", "\\\\").replace("'", generator.choice(["''", "\\'"]))
        quoted = [f"'{doubled}'", f"date'{doubled}'", f"E'{escaped}'", quote(noise())]
        comments = [f"/* {noise()} /* ; */ ; */", f"--{line()}\n"]
        others = [f"$End${noise()} $End$", "(a; b)", "a$b$", "$1", "CASE a END", "t.end", "begin"]
        return generator.choice(quoted + comments + others)

    tokens = " ".join(token() for _ in range(4))
    function = f"CREATE FUNCTION f() BEGIN ATOMIC {tokens}; {tokens}; END;"
    copy = f"COPY {quote(noise())} FROM stdin;"
    text = generator.choice([f"SELECT {tokens};", function, copy, f"--{line()}", f"\\{line()}"])
    rows = "".join(f"{line()}\n" for _ in range(generator.randrange(3)))
    return text.encode(), rows.encode() if text == copy else None


def pieces_of(script: bytes) -> list[tuple[bytes, bytes | None]]:
    return [
        (text, None if rows is None else script[rows.start : rows.stop])
        for _, _, text, rows in statements.split(script, 0, len(script))
    ]


def forged(dump: bytes, statement: str) -> bytes:
    return dump.replace(PLACEHOLDER.encode(), statement.ljust(len(PLACEHOLDER)).encode())


def added(dump: bytes, after: str, statement: str) -> bytes:
    """A plain dump with one more statement at the end of the entry that has the text `after`."""
    end = dump.index(b"\n--\n", dump.index(after.encode()))
    return dump[:end] + f"\n{statement}\n".encode() + dump[end:]


def tar_header(name: str, size: int, kind: bytes = tarfile.REGTYPE) -> bytes:
    member = tarfile.TarInfo(name)
    member.size = size
    member.type = kind
    return member.tobuf(tarfile.GNU_FORMAT)


def unpack(*parts: bytes | tuple[str, bytes]) -> None:
    """Unpacks a tar archive of raw blocks, and of files as their name and content."""
    blocks = (
        part
        if isinstance(part, bytes)
        else tar_header(part[0], len(part[1])) + part[1] + bytes(-len(part[1]) % 512)
        for part in (*parts, ("toc.dat", b"PGDMP"), bytes(1024))
    )
    with tempfile.TemporaryDirectory() as top:
        unpacking.unpack(io.BytesIO(b"".join(blocks)), Path(top, "dump"))


def request(name: str, **fields: object) -> str:
    usual = {"server": "db", "beside": None, "size": 0, "copies": {}, "may_replace": True}
    return json.dumps({**usual, "name": name, **fields})


def load(name: str, stdin: bytes, source: str = "file", **fields: object) -> dict[str, Any]:
    output = admin("loading", "load", request(name, **fields), *source.split(), stdin=stdin)
    events = [json.loads(line) for line in output.splitlines()]
    warnings = "\n".join(each["warning"] for each in events if "warning" in each)
    return {**events[-1]["loaded"], "warnings": warnings}


def spawn(*words: str) -> Any:
    pipes: Any = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    command = [sys.executable, "admin.py", "loading", *words]
    return subprocess.Popen(command, start_new_session=True, **pipes)


def start_load(name: str, dump: bytes, **fields: object) -> Any:
    process = spawn("load", request(name, **fields), "file")
    process.stdin.write(dump)
    process.stdin.close()
    return process


def copy(source: str, target: str) -> dict[str, Any]:
    with spawn("share", source) as sharing:
        return load(target, sharing.stdout.readline(), "server")


def restore(name: str, **fields: object) -> dict[str, Any]:
    """Loads a database from its own dump, as after a replay."""
    run("pg_dump", "--format=directory", f"--file={VOLUME}/.muster-replayed-1", name)
    return load(name, b"", "directory .muster-replayed-1", **fields)


def lines_of(name: str) -> list[str]:
    # Each dump has a random key for psql's restricted mode.
    return [line for line in run("pg_dump", name).splitlines() if "restrict " not in line]


def drop(name: str) -> None:
    oid = json.loads(admin("loading", "check-drop", "db", name))["oid"]
    admin("loading", "drop", "db", name, str(oid))


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def waiting_for(event: str) -> list[Any]:
    return query(PRIMARY, "SELECT pid FROM pg_stat_activity WHERE wait_event = %s", event)


class Case(unittest.TestCase):
    """Each test has an application, whose table `t` says "old". In `dump` it says "new"."""

    dump: bytes

    @classmethod
    def setUpClass(cls) -> None:
        cls.dump = dump_of(f"CREATE TABLE t AS SELECT 'new' AS v; {PLACEHOLDER}")

    def setUp(self) -> None:
        self.app = self._testMethodName[len("test_") :][:50]
        self.url = link(self.app)
        sql(self.url, "CREATE TABLE t AS SELECT 'old' AS v")

    def tearDown(self) -> None:
        self.assertEqual(query(PRIMARY, LEFTOVERS), [])

    def expect(self, value: str) -> None:
        self.assertEqual(sql(self.url, "TABLE t"), [(value,)])

    def refuses(self, dump: bytes, reason: str, **fields: Any) -> None:
        with self.assertRaisesRegex(Failure, reason):
            load(self.app, dump, **fields)
        self.expect("old")

    def clean_up(self) -> None:
        """Does what the next load would, once the server has noticed that the last one is dead."""
        until(lambda: not query(PRIMARY, "SELECT 1 FROM pg_locks WHERE locktype = 'advisory'"))
        admin("loading", "check", request(self.app))


class Essentials(Case):
    def test_a_load_keeps_the_settings_and_can_be_undone(self) -> None:
        query(
            PRIMARY,
            f"""CREATE ROLE "re%ader"; GRANT CONNECT ON DATABASE {self.app} TO "re%ader";
            ALTER DATABASE {self.app} SET search_path = "a, b", public;
            ALTER DATABASE {self.app} CONNECTION LIMIT 9;
            ALTER ROLE {self.app} IN DATABASE {self.app} SET work_mem = '7MB'""",
        )
        properties = """SELECT datdba, datacl, datconnlimit, current_setting('search_path'),
            current_setting('work_mem') FROM pg_database WHERE datname = current_database()"""
        before = sql(self.url, properties)
        script = """GRANT SELECT ON t TO "re%ader";
            CREATE FUNCTION ok() RETURNS bool LANGUAGE sql AS 'SELECT count(*) < 9 FROM t';
            ALTER TABLE t ADD CHECK (ok())"""
        sql(self.url, script)
        own = connect(self.url, {})
        other = connect(SOURCE)
        replaced = load(self.app, gzip.compress(self.dump))["replaced"]
        self.expect("new")
        self.assertEqual(sql(self.url, properties), before)
        sql(self.url, "ALTER TABLE t ADD n int; CREATE TABLE more ()")
        self.assertRaises(psycopg2.Error, own.execute, "SELECT")
        other.execute("SELECT")
        other.connection.close()
        copy(replaced, self.app)
        self.expect("old")
        self.assertTrue(sql(self.url, "SELECT has_table_privilege('re%ader', 't', 'SELECT')")[0][0])
        drop(replaced)
        self.assertRaisesRegex(Failure, "first run muster postgres unlink", drop, self.app)

    def test_a_bad_or_killed_load_changes_nothing(self) -> None:
        self.refuses(b"SELECT 1;\n", "not from pg_dump")
        self.refuses(forged(self.dump, f"DROP DATABASE {self.app} (FORCE)"), "must be owner")
        with start_load(self.app, forged(self.dump, "SELECT pg_sleep(600)")) as process:
            until(lambda: waiting_for("PgSleep"))
            self.refuses(self.dump, "another command is loading")
            os.killpg(process.pid, signal.SIGKILL)
        self.expect("old")
        self.clean_up()

    def test_every_format_gives_the_same_database(self) -> None:
        dump = dump_of(VARIED)
        warnings = load(self.app, dump)["warnings"]
        expected = lines_of(self.app)
        for flags in ("", "-Z1 --create --clean --inserts", "-Ft", "-Fd"):
            with self.subTest(flags):
                loaded = load(self.app, dumped(flags))
                self.assertEqual(lines_of(self.app), expected)
                self.assertEqual("VIEW public slow" in loaded["warnings"], "slow" in warnings)

    def test_plain_sql_runs_no_command_and_must_be_whole(self) -> None:
        dump_of(f"CREATE TABLE t AS SELECT 'new' AS v; {PLACEHOLDER}")
        plain = dumped("")
        self.refuses(forged(plain, "\\! touch ran"), r"not run: remove \\! at line \d+$")
        self.refuses(forged(plain, "SELECT 1 \\! touch ran\n;"), r"not run: remove \\!")
        self.refuses(forged(plain, f"DROP DATABASE {self.app} (FORCE);"), "must be owner")
        self.refuses(plain[: plain.index(b"\\.\n") + 3], "truncated")
        self.assertEqual(list(Path().rglob("ran")), [])

    def test_plain_sql_skips_no_statement_that_was_added(self) -> None:
        dump_of(VARIED)
        plain = dumped("--create")
        for after, statement in {
            "CREATE EXTENSION IF NOT EXISTS citext": "CREATE EXTENSION pgcrypto;",
            "COMMENT ON EXTENSION": "COMMENT ON SCHEMA x IS 'mine';",
            "CREATE DATABASE": "CREATE TABLE public.mine ();",
            "CREATE PUBLICATION": "DELETE FROM public.t;",
            "CREATE VIEW public.slow": "ALTER SCHEMA x RENAME TO y;",
        }.items():
            with self.subTest(after):
                self.refuses(added(plain, after, statement), r"at line \d+ .*after the dump's last")
        statement = "CREATE TABLE public.mine AS TABLE public.slow;"
        self.refuses(added(plain, "CREATE VIEW public.v", statement), "statement failed")

    def test_an_empty_dump_replaces_nothing_unasked(self) -> None:
        empty = dump_of("DROP SCHEMA public; CREATE SCHEMA public")
        for dump in (empty, dumped(""), dumped("-Ft"), dump_of("CREATE EXTENSION citext")):
            self.refuses(dump, "no tables or other objects.*--allow-empty")
        load(self.app, dump_of("CREATE TABLE t (v text)"))
        self.assertEqual(sql(self.url, "TABLE t"), [])
        load(self.app, dump_of("CREATE FUNCTION f() RETURNS int RETURN 1"))
        load(self.app, empty, may_be_empty=True)
        self.assertEqual(load(self.app, empty)["tables"], 0)

    def test_an_archive_names_no_file_outside_it(self) -> None:
        dump_of("CREATE TABLE t AS SELECT 'new' AS v; SELECT lo_from_bytea(7, 'large')")
        (VOLUME / "outside").write_text("outside")
        for depth in (1, 342):
            line = f"7 {'../' * depth}outside"
            script = f"pg_dump source -Fd -f d; echo {line} > $(ls d/blobs*.toc); tar c d; rm -r d"
            archive = subprocess.check_output(script, shell=True)
            self.refuses(archive, "damaged|invalid file name|too long")

    def test_an_extensions_script_calls_nothing_of_the_dump(self) -> None:
        body = "LANGUAGE plpgsql SET search_path = '' AS $$BEGIN RAISE 'ran as %', user; END$$"
        for trap in (
            f"CREATE FUNCTION public.format(text, regprocedure) RETURNS text {body}",
            f"CREATE FUNCTION public.f() RETURNS SETOF pg_proc {body};"
            "CREATE TEMP VIEW pg_proc AS SELECT * FROM public.f()",
        ):
            script = f"{trap}; CREATE EXTENSION pgcrypto SCHEMA public; SELECT 1 / 0"
            with self.subTest(trap):
                self.refuses(forged(self.dump, script), "by zero")


class Parsing(unittest.TestCase):
    def test_any_name_survives(self) -> None:
        pieces = ['"', " ", ";", "é", "a", "\nCREATE EXTENSION IF NOT EXISTS b WITH SCHEMA c;\n"]
        for seed in range(500):
            generator = random.Random(seed)
            name, schema = ("".join(generator.choices(pieces, k=4)) for _ in range(2))
            script = f"CREATE EXTENSION IF NOT EXISTS {quote(name)} WITH SCHEMA {quote(schema)};"
            self.assertEqual(contents.parse_extensions(script), {name: schema}, seed)
            title = f"TABLE {schema} {name}".replace("\n", " ")
            listing = f";\n{seed}; 1 2 {title} {generator.choice(['', 'o'])}\n;\tdepends on: 3 4\n"
            self.assertEqual(contents.parse_entries(listing), [contents.Entry(seed, title, {3, 4})])

    def test_statements_end_where_they_were_joined(self) -> None:
        for seed in range(500):
            generator = random.Random(seed)
            expected = [random_piece(generator) for _ in range(5)]
            script = b"".join(
                text + b"\n" + (b"" if rows is None else rows + b"\\.\n") for text, rows in expected
            )
            self.assertEqual(pieces_of(script), expected, seed)
            # A truncated script fails, or only its last piece differs.
            with suppress(Failure):
                cut = pieces_of(script[: generator.randrange(len(script))])[:-1]
                self.assertEqual(cut, expected[: len(cut)], seed)

    def test_an_archives_headers_are_bounded(self) -> None:
        unpack(("dump/" * 800 + "restore.sql", bytes(1 << 20)))
        for kind in (tarfile.GNUTYPE_LONGNAME, tarfile.XHDTYPE, tarfile.XGLTYPE):
            for headers in (
                tar_header("x", 1 << 20, kind) + bytes(1 << 20),
                tar_header("x", 0, kind) * 2000,
            ):
                self.assertRaisesRegex(Failure, "header", unpack, headers)
        self.assertRaisesRegex(Failure, "sparse", unpack, tar_header("1.dat", 0, b"S"))
        empty_files = tar_header("x", 0) * 5000
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        unpack(empty_files)
        self.assertLess(tracemalloc.get_traced_memory()[1], len(empty_files) + (1 << 20))

    @unittest.skipUnless(which("lz4") and which("zstd"), "needs lz4 and zstd")
    def test_a_compressed_table_must_be_whole(self) -> None:
        rows = random.Random(1).randbytes(100_000) + bytes(100_000)
        for suffix, command in (
            ("lz4", "lz4 -B4 --no-frame-crc"),
            ("lz4", "lz4 -B4 -BX"),
            ("zst", "zstd"),
            ("zst", "zstd --no-check --stream-size=200000"),
        ):
            whole = subprocess.check_output([*command.split(), "-qc"], input=rows)
            unpack((f"1.dat.{suffix}", whole * 2))
            for cut in (whole[:5], whole[:-1], whole[:-4], whole[:70_000] + bytes(4)):
                self.assertRaisesRegex(Failure, "truncated", unpack, (f"1.dat.{suffix}", cut))

    def test_an_unknown_line_is_not_skipped(self) -> None:
        self.assertRaises(Failure, contents.parse_entries, "; Header\n7: TABLE DATA public t o\n")


class Restores(Case):
    def test_functions_may_rely_on_the_search_path(self) -> None:
        sql(self.url, f'ALTER DATABASE {self.app} SET search_path = public, "a, b"')
        # Since PostgreSQL 17, such an index can be built only while the function has a path.
        script = """CREATE SCHEMA "a, b"; CREATE EXTENSION unaccent SCHEMA "a, b";
            CREATE FUNCTION f_unaccent(text) RETURNS text IMMUTABLE LANGUAGE sql
                SET search_path FROM CURRENT AS $$SELECT unaccent('unaccent', $1)$$;
            CREATE FUNCTION ok(text) RETURNS bool LANGUAGE plpgsql
                AS 'BEGIN RETURN f_unaccent($1) = $1; END';
            CREATE FUNCTION total() RETURNS int8 LANGUAGE sql
                SET search_path FROM CURRENT AS 'SELECT count(*) FROM t';
            CREATE FUNCTION inlined(text) RETURNS text LANGUAGE sql AS 'SELECT lower($1)';
            CREATE FUNCTION own() RETURNS int LANGUAGE sql SET search_path = x AS 'SELECT 1';
            ALTER TABLE t ADD g text GENERATED ALWAYS AS (f_unaccent(v)) STORED, ADD CHECK (ok(v));
            CREATE INDEX ON t (f_unaccent(v)); CREATE INDEX ON t (inlined(v));
            CREATE MATERIALIZED VIEW m AS SELECT total();
            ALTER FUNCTION f_unaccent RESET ALL; ALTER FUNCTION total RESET ALL"""
        sql(self.url, script)
        before = lines_of(self.app)
        restore(self.app)
        dump = subprocess.check_output(["pg_dump", "--format=custom", self.app])
        expected = "cannot maintain.*f_unaccent" if int(data_major()) >= 17 else "^$"
        self.assertRegex(load(self.app, dump)["warnings"], expected)
        self.assertEqual(lines_of(self.app), before)
        self.assertEqual(sql(self.url, "SELECT * FROM t, m"), [("old", "old", 1)])

    def test_privileges_are_kept(self) -> None:
        query(PRIMARY, 'CREATE ROLE "re;port%"; CREATE ROLE gone')
        script = """CREATE FUNCTION f() RETURNS int SECURITY DEFINER RETURN 1;
            REVOKE ALL ON FUNCTION f FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC;
            GRANT USAGE ON SCHEMA public TO "re;port%"; GRANT SELECT (v) ON t TO "re;port%";
            REVOKE DELETE ON t FROM CURRENT_USER;
            ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
            CREATE TABLE "a;\nGRANT b" (); GRANT ALL ON "a;\nGRANT b" TO PUBLIC;
            SELECT lo_create(7); GRANT SELECT ON LARGE OBJECT 7 TO "re;port%";
            ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO "re;port%" """
        sql(self.url, script)
        before = lines_of(self.app)
        restored = restore(self.app)
        self.assertEqual((restored["warnings"], lines_of(self.app)), ("", before))
        copy(restored["replaced"], self.app)
        self.assertEqual(lines_of(self.app), before)
        link("staging")
        copy(self.app, "staging")
        self.assertNotIn("re;port%", run("pg_dump", "staging"))

        sql(self.url, "GRANT ALL ON FUNCTION f TO gone")
        run("pg_dump", "--format=directory", f"--file={VOLUME}/.muster-replayed-1", self.app)
        sql(f"dbname={self.app}", "DROP OWNED BY gone; DROP ROLE gone")
        self.assertIn("TO gone", load(self.app, b"", "directory .muster-replayed-1")["warnings"])
        self.assertEqual(lines_of(self.app), before)
        self.assertRegex(load(self.app, self.dump)["warnings"], "grants.*re;port%")

    def test_what_gets_weaker_is_named(self) -> None:
        script = """CREATE TABLE audit (); CREATE EXTENSION pgcrypto;
            REVOKE ALL ON FUNCTION pg_sleep FROM PUBLIC; CREATE PUBLICATION p;
            CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
            CREATE EVENT TRIGGER e ON sql_drop EXECUTE FUNCTION f()"""
        sql(f"dbname={self.app}", script)
        warnings = admin("loading", "check", request(self.app))
        self.assertIn('other roles own now: public.audit, public.f()"', warnings)
        self.assertIn("event trigger e, publication p", warnings)
        self.assertRegex(restore(self.app)["warnings"], "REVOKE.*pg_sleep")

    def test_as_omits_what_needs_a_superuser(self) -> None:
        script = """CREATE FUNCTION low(text) RETURNS text IMMUTABLE LANGUAGE internal AS 'lower';
            CREATE FUNCTION hash(text) RETURNS text IMMUTABLE LANGUAGE internal AS 'md5_text';
            CREATE FUNCTION wrapper(text) RETURNS text IMMUTABLE LANGUAGE sql
                AS 'SELECT public.low($1)';
            CREATE INDEX ON t (wrapper(v)); CREATE VIEW lowered AS SELECT low(v) FROM t;
            CREATE MATERIALIZED VIEW m AS SELECT wrapper(v) FROM t;
            CREATE CAST (text AS int) WITH INOUT; COMMENT ON FUNCTION low IS 'low';
            CREATE OPERATOR CLASS o FOR TYPE text USING hash AS
                OPERATOR 1 =, FUNCTION 1 hashtext(text);
            CREATE INDEX ON t USING hash (v o);
            CREATE TEXT SEARCH TEMPLATE e (LEXIZE = dsimple_lexize);
            CREATE TEXT SEARCH DICTIONARY custom (TEMPLATE = e);
            CREATE TEXT SEARCH DICTIONARY usual (TEMPLATE = simple, STOPWORDS = english);
            ALTER TABLE t ALTER v SET DEFAULT hash(''), ADD CHECK (hash(v) <> '')"""
        sql(f"dbname={self.app}", script)
        self.assertRaisesRegex(Failure, "--as NAME", restore, self.app)
        warnings = restore(self.app, beside="rows")["warnings"]
        for pattern in ("FUNCTION public low", "CAST", "return NULL.*hash"):
            self.assertRegex(warnings, pattern)
        statement = "SELECT v, ts_lexize('usual', 'the') FROM t"
        self.assertEqual(sql(f"{self.url}&dbname=rows", statement), [("old", [])])

    def test_as_omits_constraints_that_the_rows_violate(self) -> None:
        script = """CREATE TABLE p (v text PRIMARY KEY); CREATE TABLE c (v text REFERENCES p);
            ALTER TABLE c ADD CHECK (user = 'postgres');
            SET session_replication_role = replica; INSERT INTO c VALUES ('orphan')"""
        sql(f"dbname={self.app}", script)
        self.assertRegex(restore(self.app, beside="orphans")["warnings"], "(?s)c_check.*c_v_fkey")
        self.assertEqual(sql(f"{self.url}&dbname=orphans", "TABLE c"), [("orphan",)])

    def test_a_full_server_refuses_before_the_long_work(self) -> None:
        with ExitStack() as stack:
            held = []
            with suppress(psycopg2.OperationalError):
                while True:
                    held.append(stack.enter_context(closing(connect(self.url, {}).connection)))
            with self.assertRaisesRegex(Failure, "free connections"):
                admin("loading", "check", request(self.app))
            for connection in held[:4]:
                connection.close()
            restore(self.app)


class Dumps(Case):
    def test_damaged_files_are_refused(self) -> None:
        self.refuses(b"", "is empty")
        self.refuses(self.dump[:6] + b"\x63" + self.dump[7:], "newer pg_dump")
        self.refuses(gzip.compress(self.dump)[:-4], "truncated")
        for length in (5, 100, -30, -8, -1):
            self.refuses(self.dump[:length], "truncated")

    def test_no_format_takes_more_than_its_memory(self) -> None:
        filler = gzip.compress(b"x" * (1 << 20)) * 300
        dump_of("CREATE TABLE t ()")
        plain = dumped("")
        at = plain.index(b"SET ")
        # The first string of a custom dump is the name of its database.
        length = self.dump.index(b"source") - 4
        name = self.dump[:length] + (300 << 20).to_bytes(4, "little")
        limits = resource.getrlimit(resource.RLIMIT_DATA)
        resource.setrlimit(resource.RLIMIT_DATA, (256 << 20, limits[1]))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_DATA, limits)
        for head, tail in ((plain[:at] + b"--", b"\n" + plain[at:]), (name, b"")):
            bomb = gzip.compress(head) + filler + gzip.compress(tail)
            self.refuses(bomb, "takes more than the 256 MiB of memory")

    def test_plain_sql_with_any_flags(self) -> None:
        load(self.app, dump_of(f"{VARIED}; ALTER DATABASE source SET work_mem = '9MB'"))
        expected = lines_of(self.app)
        for flags in (
            "--clean",
            "--clean --if-exists --verbose 2>/dev/null",
            "--create --quote-all-identifiers",
            "--use-set-session-authorization --column-inserts --rows-per-insert 2",
            "--encoding LATIN1 --disable-dollar-quoting",
            "-Fc | pg_restore -f - --single-transaction",
            "--section pre-data; pg_dump source --section data --section post-data",
            "-Ft --inserts | gzip",
            "-Fd -Z0",
            *(("-Fd -Z lz4", "-Fd -Z zstd") if int(data_major()) >= 16 else ()),
        ):
            with self.subTest(flags):
                load(self.app, dumped(flags))
                self.assertEqual(lines_of(self.app), expected)

    def test_plain_sql_from_a_terminal_has_carriage_returns(self) -> None:
        dump_of("CREATE EXTENSION citext; CREATE TABLE t AS SELECT 'new'::citext AS v")
        load(self.app, dumped("").replace(b"\n", b"\r\n"))
        self.expect("new")

    def test_plain_sql_omits_nothing_for_an_extension_that_it_has(self) -> None:
        dump_of("CREATE EXTENSION citext; CREATE TABLE t (v citext); CREATE UNIQUE INDEX ON t (v)")
        plain = dumped("").replace(b"btree (v)", b"btree (v public.citext_newer_ops)")
        self.refuses(plain, "citext_newer_ops")

    def test_bad_plain_sql_is_refused(self) -> None:
        dump_of(f"CREATE TABLE t AS SELECT 'new' AS v; {PLACEHOLDER}")
        plain = dumped("")
        for length in range(40, plain.index(b"dump complete"), 97):
            self.refuses(plain[:length], "truncated")
        self.refuses(plain[: plain.index(b"CREATE TABLE")] + plain, "truncated")
        self.refuses(dumped("--create") * 2, "several databases")
        self.refuses(subprocess.check_output(["pg_dumpall", "--globals-only"]), "pg_dumpall")
        self.refuses(plain.decode().encode("utf-16"), "UTF-16")
        for statement, reason in {
            f"\\connect {self.app}": "not run",
            "\\copy t from program 'touch ran'": "not run",
            "\\i /dev/null": "not run",
            "\\set a `touch ran`": "not run",
            "SELECT :USER;": "syntax error",
            "COPY public.t TO PROGRAM 'touch ran';": "more rights",
            f"SET ROLE {self.app};": "more rights",
            "BEGIN;": "transaction open",
            "CREATE VIEW public.v AS TABLE public.missing;": "at line .*missing",
        }.items():
            self.refuses(forged(plain, statement), reason)
        self.assertEqual(list(Path().rglob("ran")), [])
        with start_load(self.app, forged(plain, "SELECT pg_sleep(600);")) as process:
            until(lambda: waiting_for("PgSleep"))
            process.terminate()
        self.expect("old")

    def test_an_incomplete_archive_is_refused(self) -> None:
        dump_of("CREATE TABLE t AS SELECT generate_series(1, 2000)")
        archive = dumped("-Ft")
        for length in range(512, archive.index(b"\n2000\n"), 1024):
            self.refuses(archive[:length], "truncated")
        for compression in ("0", "1", *(("lz4", "zstd") if int(data_major()) >= 16 else ())):
            for damage in ("rm", "truncate -s 0", "truncate -s 18", "truncate -s -20"):
                script = f"pg_dump source -Fd -Z {compression} -f d; {damage} d/[0-9]*; tar c d"
                with self.subTest(script):
                    damaged = subprocess.check_output(f"{script}; rm -r d", shell=True)
                    self.refuses(damaged, "truncated")
        self.assertEqual(list(VOLUME.glob(".muster-replayed-*")), [])

    def test_a_dump_has_no_rights_outside_its_database(self) -> None:
        in_database = "DO $$BEGIN EXECUTE format('{}', current_database()); END$$"
        for statement in (
            "COPY public.t TO PROGRAM 'touch ran'",
            "SELECT pg_read_file('PG_VERSION')",
            "RESET ROLE; SET SESSION AUTHORIZATION postgres",
            f"SET ROLE {self.app}",
            f"ALTER ROLE {self.app} PASSWORD 'changed'",
            "CREATE EXTENSION dblink SCHEMA public",
            f"\\connect {self.app}",
            "\\! touch ran",
            in_database.format("ALTER DATABASE %I IS_TEMPLATE true"),
            "BEGIN; ALTER ROLE CURRENT_USER PASSWORD 'x'; PREPARE TRANSACTION 'p'; FAIL",
        ):
            self.refuses(forged(self.dump, statement), "denied|must |syntax error")
        self.assertEqual(list(Path().rglob("ran")), [])

    def test_functions_run_only_as_the_temporary_role(self) -> None:
        dump = dump_of("""
            CREATE FUNCTION f(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
                ASSERT session_user ~ '^muster' OR current_database() = 'source'; RETURN n; END$$;
            CREATE TABLE t AS SELECT 1 AS n; CREATE INDEX ON t (f(n));
            CREATE MATERIALIZED VIEW m AS SELECT f(n) FROM t;
            CREATE DOMAIN d AS int CHECK (VALUE > f(0));
            CREATE TABLE p (n int CHECK (n > f(0)), d d) PARTITION BY LIST ((n + f(1)));
            CREATE TABLE p1 PARTITION OF p DEFAULT; CREATE INDEX ON p ((n + f(2))) WHERE n > f(3);
            ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY""")
        self.assertEqual(load(self.app, dump)["warnings"], "")
        self.assertEqual(
            sql(self.url, "SELECT attname FROM pg_stats WHERE tablename = 'm'"), [("f",)]
        )

    def test_a_providers_additions_are_omitted(self) -> None:
        dump = dump_of("""
            DROP SCHEMA public; CREATE SCHEMA public; COMMENT ON SCHEMA public IS 'mine';
            CREATE SCHEMA heroku_ext; CREATE EXTENSION "uuid-ossp" SCHEMA heroku_ext;
            CREATE EXTENSION pg_stat_statements; CREATE VIEW slow AS TABLE pg_stat_statements;
            CREATE TABLE t AS SELECT 'new' AS v; CREATE PUBLICATION p FOR TABLE t;
            CREATE FOREIGN DATA WRAPPER w; CREATE SERVER s FOREIGN DATA WRAPPER w;
            CREATE USER MAPPING FOR postgres SERVER s;
            CREATE FOREIGN TABLE far (n int DEFAULT 1) SERVER s; COMMENT ON COLUMN far.n IS 'n';
            CREATE MATERIALIZED VIEW near AS TABLE slow; CREATE INDEX ON near (queryid);
            CREATE SCHEMA _heroku;
            CREATE FUNCTION _heroku.f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
            CREATE EVENT TRIGGER e ON sql_drop EXECUTE FUNCTION _heroku.f();
            COMMENT ON EVENT TRIGGER e IS 'e'; COMMENT ON DATABASE source IS 'd';
            ALTER DATABASE source SET work_mem = '9MB'""")
        warnings = load(self.app, dump)["warnings"]
        for text in ("EVENT TRIGGER e", "FOREIGN TABLE", "VIEW public slow", "ALTER DATABASE"):
            self.assertIn(text, warnings)
        self.expect("new")
        sql(self.url, 'SELECT uuid_generate_v4(); DROP EXTENSION "uuid-ossp"')

    def test_an_untrusted_extension_needs_approval(self) -> None:
        dump = dump_of("""CREATE EXTENSION earthdistance CASCADE;
            CREATE TABLE t AS SELECT 1.0::float AS x;
            CREATE INDEX ON t USING gist (ll_to_earth(x, x))""")
        self.refuses(dump, f"link db {self.app} --extension earthdistance$")
        self.refuses(dump.replace(b"earthdistance", b"venusdistance"), "not installed")
        copy("source", self.app)
        self.assertEqual(load(self.app, dump)["warnings"], "")
        sql(self.url, "INSERT INTO t VALUES (2)")

    def test_postgis_keeps_the_rows_of_its_own_tables(self) -> None:
        statement = "SELECT 1 FROM pg_available_extensions WHERE name = 'postgis_tiger_geocoder'"
        if not query(PRIMARY, statement):
            self.skipTest("PostGIS is not installed")
        # PostGIS's container image has these two extensions in every database.
        dump_of("""CREATE EXTENSION postgis_topology CASCADE;
            CREATE EXTENSION postgis_tiger_geocoder CASCADE;
            INSERT INTO spatial_ref_sys (srid) VALUES (990001);
            CREATE TABLE t (); SELECT topology.CreateTopology('roads', 990001);
            SELECT topology.AddTopoGeometryColumn('roads', 'public', 't', 'at', 'POINT')""")
        copy("source", self.app)
        statement = "SELECT srid FROM layer, topology JOIN spatial_ref_sys USING (srid)"
        self.assertEqual(sql(self.url, statement), [(990001,)])

    def test_policies_are_never_omitted(self) -> None:
        dump = dump_of("CREATE ROLE anon; CREATE TABLE t (); CREATE POLICY p ON t TO anon")
        self.refuses(dump.replace(b"anon", b"gone"), "names a role.*gone")
        self.assertRegex(load(self.app, dump)["warnings"], "policies.*anon")

    def test_a_copy_has_the_same_objects_and_owners(self) -> None:
        script = """CREATE SCHEMA "a b"; CREATE EXTENSION citext SCHEMA "a b";
            CREATE TYPE e AS ENUM ('a'); CREATE TYPE r AS RANGE (subtype = float8);
            CREATE DOMAIN d AS int CHECK (VALUE > 0); CREATE COLLATION c FROM "C";
            CREATE TEXT SEARCH CONFIGURATION s (COPY = english); CREATE SEQUENCE "100%";
            CREATE TABLE p (id serial PRIMARY KEY, n "a b".citext) PARTITION BY RANGE (id);
            CREATE TABLE p1 PARTITION OF p DEFAULT; INSERT INTO p DEFAULT VALUES;
            CREATE UNLOGGED TABLE "SERVER" (id int GENERATED ALWAYS AS IDENTITY REFERENCES p);
            CREATE STATISTICS s ON id, n FROM p1;
            CREATE AGGREGATE a (int) (sfunc = int4pl, stype = int);
            CREATE VIEW v AS SELECT n FROM p GROUP BY id; COMMENT ON SCHEMA public IS 'mine'"""
        sql(self.url, script)
        before = lines_of(self.app)
        self.assertEqual(copy(self.app, self.app)["warnings"], "")
        self.assertEqual(lines_of(self.app), before)

    def test_an_upload_that_is_cut_short_is_refused(self) -> None:
        dump = dump_of("""CREATE TABLE a AS SELECT 1 AS n; CREATE TABLE b AS TABLE a;
            SELECT lo_from_bytea(0, 'a'), lo_from_bytea(0, 'b')""")
        for missing in range(1, 150, 13):
            self.refuses(dump[:-missing], "truncated")

    def test_odd_names_and_owners(self) -> None:
        dump = dump_of("""CREATE ROLE "Jo Doe"; CREATE SCHEMA x AUTHORIZATION "Jo Doe";
            CREATE EXTENSION citext SCHEMA x; CREATE SCHEMA "x Jo";
            COMMENT ON SCHEMA x IS 'kept'; CREATE PUBLICATION omitted;
            CREATE TABLE "x Jo"."a\n;\rb" AS SELECT 'new' AS v;
            CREATE VIEW t AS TABLE "x Jo"."a\n;\rb"; ALTER VIEW t OWNER TO "Jo Doe" """)
        load(self.app, dump)
        self.expect("new")
        self.assertIn("COMMENT ON SCHEMA x IS 'kept';", lines_of(self.app))

    def test_pgvector(self) -> None:
        if not query(PRIMARY, "SELECT 1 FROM pg_available_extensions WHERE name = 'vector'"):
            self.skipTest("pgvector is not installed")
        sql(f"dbname={self.app}", "CREATE EXTENSION vector")
        script = """ALTER TABLE t ADD e vector(2) DEFAULT '[1,2]';
            CREATE INDEX ON t USING hnsw (e vector_l2_ops); CREATE INDEX ON t USING ivfflat (e)"""
        sql(self.url, script)
        self.assertEqual(restore(self.app)["warnings"], "")
        load(self.app, subprocess.check_output(["pg_dump", "--format=custom", self.app]))
        self.assertEqual(sql(self.url, "SELECT v FROM t ORDER BY e <-> '[0,0]'"), [("old",)])

    def test_dblink_works_only_after_the_load(self) -> None:
        sql(f"dbname={self.app}", "CREATE EXTENSION dblink")
        dump = dump_of(f"""CREATE EXTENSION dblink; CREATE TABLE t AS SELECT 'new' AS v;
            GRANT ALL ON t TO PUBLIC; {PLACEHOLDER}""")
        script = """BEGIN; ALTER ROLE CURRENT_USER PASSWORD 'x'; COMMIT; SELECT public.dblink_exec(
            'host=127.0.0.1 port=15432 password=x dbname={} user=' || user, '{}'); SELECT 1 / 0"""
        self.refuses(forged(dump, script.format(self.app, "DELETE FROM t")), "permission denied")
        self.refuses(forged(dump, script.format("source", "DELETE FROM t")), "permission denied")
        self.assertEqual(sql(SOURCE, "TABLE t"), [("new",)])
        load(self.app, dump)
        may_call = "SELECT has_function_privilege('{}(text)', 'EXECUTE')"
        self.assertEqual(sql(self.url, may_call.format("dblink_connect")), [(True,)])
        self.assertEqual(sql(self.url, may_call.format("dblink_connect_u")), [(False,)])
        dump_of("SELECT")
        self.clean_up()

    def test_more_objects_than_locks(self) -> None:
        for _ in range(20):
            sql(self.url, "SELECT lo_from_bytea(0, 'a') FROM generate_series(1, 500)")
        copy(self.app, self.app)
        statement = "SELECT count(lo_get(oid)) FROM pg_largeobject_metadata"
        self.assertEqual(sql(self.url, statement), [(10_000,)])


class Targets(Case):
    def test_a_replay_loads_beside_or_after_a_drop(self) -> None:
        directory = VOLUME / ".muster-replayed-1"
        run("pg_dump", "--format=directory", f"--file={directory}", "source")
        loaded = load(self.app, b"", f"directory {directory.name}", beside="Before")
        self.assertEqual((loaded["replaced"], directory.exists()), (None, False))
        self.assertEqual(sql(f"{self.url}&dbname=Before", "TABLE t"), [("new",)])
        for name in ("Before", self.app, "template1"):
            self.refuses(self.dump, "is in use", beside=name)
        query(PRIMARY, f"DROP DATABASE {self.app}")
        load(self.app, self.dump)
        self.expect("new")
        self.assertRaisesRegex(Failure, "postgres link db nobody", load, "nobody", self.dump)
        self.assertRaisesRegex(Failure, "--also cache", load, f"{self.app}_cache", self.dump)
        self.assertRaisesRegex(Failure, "superuser", load, "source", self.dump)

    def test_the_locale_is_kept(self) -> None:
        options = "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'"
        query(PRIMARY, f"DROP DATABASE {self.app}")
        query(PRIMARY, f"CREATE DATABASE {self.app} OWNER {self.app} {options}")
        load(self.app, self.dump)
        self.assertEqual(sql(self.url, "SELECT 'ä' < 'b'"), [(True,)])

    def test_prepared_transactions_and_slots_refuse(self) -> None:
        sql(self.url, "BEGIN; PREPARE TRANSACTION 'p'")
        self.refuses(self.dump, "prepared transaction 'p'")
        sql(self.url, "ROLLBACK PREPARED 'p'")
        sql(f"dbname={self.app}", "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
        self.refuses(self.dump, "replication slot s")

    def test_session_defaults_do_not_apply(self) -> None:
        for setting in ("statement_timeout = 1", "default_transaction_read_only = on"):
            query(PRIMARY, f"ALTER ROLE ALL SET {setting}")
        try:
            self.assertEqual(copy(self.app, self.app)["warnings"], "")
        finally:
            query(PRIMARY, "ALTER ROLE ALL RESET ALL")


class Faults(Case):
    def test_clients_that_reconnect_lose_no_row(self) -> None:
        acknowledged = []
        is_done = threading.Event()

        def write() -> None:
            while not is_done.is_set():
                with suppress(psycopg2.Error):
                    cursor = connect(self.url, {})
                    while not is_done.is_set():
                        cursor.execute(
                            "INSERT INTO t SELECT random() FROM pg_sleep(0.05) RETURNING v"
                        )
                        acknowledged.append(cursor.fetchone())

        writers = [threading.Thread(target=write, daemon=True) for _ in range(8)]
        for writer in writers:
            writer.start()
        replaced = load(self.app, self.dump)["replaced"]
        is_done.set()
        for writer in writers:
            writer.join()
        stored = sql(self.url, "TABLE t") + sql(f"{self.url}&dbname={replaced}", "TABLE t")
        self.assertLess(set(acknowledged), set(stored))

    def test_a_kill_at_any_step_leaves_a_whole_database(self) -> None:
        for number in (signal.SIGTERM, signal.SIGKILL):
            for step in (b"Uploading", b"Loading", b"Analyzing", b"Exchanging"):
                with start_load(self.app, self.dump) as process:
                    next(line for line in process.stdout if step in line)
                    os.killpg(process.pid, number)
                self.clean_up()
                self.assertIn(sql(self.url, "TABLE t"), ([("old",)], [("new",)]))

    def test_a_kill_or_crash_within_the_exchange_leaves_it_open(self) -> None:
        lock = "SELECT 1 FROM pg_locks WHERE classid = 'pg_database'::regclass AND mode ~ 'Excl'"
        for crashes in (False, True):
            # A frozen session cannot end, so the rename waits with its lock.
            session = connect(self.url, {}).connection
            pid = session.get_backend_pid()
            os.kill(pid, signal.SIGSTOP)
            with start_load(self.app, self.dump) as process:
                next(line for line in process.stdout if b"Exchanging" in line)
                until(lambda: query(PRIMARY, lock))
                if crashes:
                    stop("immediate")
                    start()
                    self.assertEqual(process.wait(), 1)
                else:
                    process.kill()
                    os.kill(pid, signal.SIGCONT)
            self.expect("old")
            self.clean_up()

    def test_an_unconfirmed_commit_is_reported(self) -> None:
        def require_standby(name: str) -> None:
            query(PRIMARY, "ALTER SYSTEM SET synchronous_standby_names = %s", name)
            query(PRIMARY, "SELECT pg_reload_conf()")
            until(lambda: query(PRIMARY, "SHOW synchronous_standby_names") == [(name,)])
            query(PRIMARY, "CHECKPOINT")

        def cancel_waits() -> bool:
            for (pid,) in waiting_for("SyncRep"):
                query(PRIMARY, "SELECT pg_cancel_backend(%s)", pid)
            return process.poll() is not None

        blocker = connect()
        blocker.execute(f"BEGIN; COMMENT ON DATABASE {self.app} IS NULL")
        self.addCleanup(require_standby, "")
        with start_load(self.app, self.dump) as process:
            until(lambda: waiting_for("object"))
            require_standby("absent")
            blocker.connection.close()
            until(cancel_waits)
            self.assertIn(b"was not confirmed", process.stderr.read())
            self.assertNotIn(process.returncode, (0, 1))

    def test_a_standbys_disk_refuses_or_stops_a_load(self) -> None:
        status = {"freeBytes": 2 << 30}

        class Standby(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.wfile.write(b"HTTP/1.0 503 \r\n\r\n" + json.dumps(status).encode())

        with HTTPServer(("127.0.0.1", 0), Standby) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            os.environ["EACH_STATUS_PORT"] = str(server.server_port - 1)
            copies = {"copy1_a": "n1"}
            self.refuses(self.dump, "need 2560 MiB, but n1", copies=copies, size=1 << 30)
            endless = forged(self.dump, "SELECT pg_sleep(600)")
            with start_load(self.app, endless, copies=copies) as process:
                until(lambda: waiting_for("PgSleep"))
                # Another load neither waits for this one nor takes it for abandoned.
                load(self.app, self.dump, beside="meanwhile")
                status["freeBytes"] = 1 << 20
                self.assertIn(b"are free on n1", process.stderr.read())
            server.shutdown()
