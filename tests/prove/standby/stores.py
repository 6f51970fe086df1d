"""The six stores of the standby proof. Write N adds the row (N, session) to each.

`read` runs a store's own integrity check and returns its rows. `add` returns once a row is
durable. It sleeps halfway, so that a pause usually finds a transaction in flight.
"""

import hashlib
import os
import socket
import sqlite3
import subprocess
import time
from pathlib import Path

import pymysql

HALFWAY_SECONDS = 0.05
KEPT_UPLOADS = 100
COMMITS_PER_GC = 150
# Each write also overwrites one of this many large values in place.
SLOTS = 16


class Corrupt(Exception):
    """A store has failed a check."""


def require(condition, message):
    if not condition:
        raise Corrupt(message)


def payload(number):
    return hashlib.shake_128(str(number).encode()).digest(24_000)


def run(*command):
    # In a session of its own, a stop signal does not reach it, but a pause must.
    done = subprocess.run(command, capture_output=True, text=True, start_new_session=True)
    require(done.returncode == 0, f"{' '.join(command)}: {done.stderr}{done.stdout}")
    return done.stdout


class Sql:
    def __init__(self, connection):
        self.cursor = connection.cursor()
        self.query("CREATE TABLE IF NOT EXISTS writes (number INT PRIMARY KEY, session TEXT)")
        self.query("CREATE TABLE IF NOT EXISTS slots (slot INT PRIMARY KEY, body BLOB)")

    def query(self, statement):
        self.cursor.execute(statement)
        return list(self.cursor.fetchall())

    def read(self):
        findings = self.query(self.CHECK)
        require(all(row[-1].lower() == "ok" for row in findings), findings)
        rows = self.query("SELECT * FROM writes ORDER BY number")
        expected = {number % SLOTS: payload(number) for number, _ in rows[-SLOTS:]}
        require(dict(self.query("SELECT * FROM slots")) == expected, "it has half a transaction")
        return rows

    def add(self, number, session):
        self.query("BEGIN")
        self.query(f"REPLACE INTO slots VALUES ({number % SLOTS}, x'{payload(number).hex()}')")
        time.sleep(HALFWAY_SECONDS)
        self.query(f"INSERT INTO writes VALUES ({number}, '{session}')")
        self.query("COMMIT")


class Sqlite(Sql):
    CHECK = "PRAGMA integrity_check"

    def __init__(self, path, mode):
        super().__init__(sqlite3.connect(path, isolation_level=None))
        # With so small a cache, uncommitted pages reach the file.
        pragmas = ("cache_size = 2", "wal_autocheckpoint = 100", "synchronous = EXTRA")
        for pragma in (f"journal_mode = {mode}", *pragmas):
            self.query(f"PRAGMA {pragma}")


class Mariadb(Sql):
    CHECK = "CHECK TABLE writes, slots EXTENDED"

    def __init__(self):
        super().__init__(pymysql.connect(host="127.0.0.1", user="app", database="ledger"))


class Redis:
    def __init__(self):
        self.stream = socket.create_connection(("127.0.0.1", 6379)).makefile("rw")

    def call(self, command):
        print(command, file=self.stream, flush=True)
        reply = self.stream.readline()
        if reply[:1] in ("", "-"):
            raise ConnectionError(f"Redis replied {reply!r}")
        return int(reply[1:])

    def read(self):
        lines = [self.stream.readline() for _ in range(2 * self.call("LRANGE writes 0 -1"))]
        if "" in lines:
            raise ConnectionError("Redis has closed the connection")
        run("redis-check-aof", "databases/appendonlydir/appendonly.aof.manifest")
        return [parse_row(line) for line in lines[1::2]]

    def add(self, number, session):
        self.call(f"RPUSH writes {number}:{session}")


class Git:
    ROOT = Path("files/repository")

    def __init__(self):
        # Git leaves these behind in any crash, and asks its user to delete them.
        for pattern in ("*.lock", "gc.pid", "packed-refs.new"):
            for path in self.ROOT.rglob(pattern):
                path.unlink()
        if not self.ROOT.exists():
            run("git", "init", "--template=", str(self.ROOT))

    def git(self, *arguments):
        settings = "-c user.name=Ada -c user.email=ada@example.com -c maintenance.auto=false"
        settings += " -c core.fsync=all -c core.logAllRefUpdates=false"
        return run("git", "-C", str(self.ROOT), *settings.split(), *arguments)

    def read(self):
        self.git("fsck", "--strict", "--no-dangling")
        subjects = self.git("log", "--all", "--reverse", "--format=%s")
        return [parse_row(line) for line in subjects.split()]

    def add(self, number, session):
        (self.ROOT / "page").write_text(f"{number}:{session}")
        if number == 1:
            self.git("add", "page")
        self.git("commit", "-qam", f"{number}:{session}")
        run("/usr/bin/sync", str(self.ROOT / ".git/refs/heads"))
        if number % COMMITS_PER_GC == 0:
            self.git("gc", "--quiet")


class Uploads:
    """Only this store deletes its old rows."""

    ROOT = Path("files/uploads")

    def read(self):
        self.ROOT.mkdir(exist_ok=True)
        files = {parse_row(path.name): path for path in self.ROOT.glob("*:*")}
        rows = sorted(files)
        for row, path in files.items():
            require(path.read_bytes() == payload(row[0]), f"{path} is damaged")
        require(not rows or len(rows) >= min(rows[-1][0], KEPT_UPLOADS), "files are missing")
        return rows

    def add(self, number, session):
        partial = self.ROOT / "partial"
        partial.write_bytes(payload(number))
        run("/usr/bin/sync", str(partial))
        time.sleep(HALFWAY_SECONDS)
        partial.rename(self.ROOT / f"{number}:{session}")
        run("/usr/bin/sync", str(self.ROOT))
        for path in sorted(self.ROOT.iterdir(), key=lambda it: parse_row(it.name))[:-KEPT_UPLOADS]:
            path.unlink()


def parse_row(text):
    number, session = text.strip().split(":")
    return int(number), session


def open_stores():
    """The stores in the order of a write, which alternates between two volumes."""
    if "SERVERS" not in os.environ:
        return {"sqlite-wal": Sqlite("databases/wal.db", "WAL"), "uploads": Uploads()}
    redis = Redis()
    return {
        "mariadb": Mariadb(),
        "uploads": Uploads(),
        "sqlite-wal": Sqlite("databases/wal.db", "WAL"),
        "git": Git(),
        "redis": redis,
        "sqlite-journal": Sqlite("files/journal.db", "DELETE"),
    }
