"""The web program of `--wait`. It syncs nothing, and reports to `witness.ts`.

PUT /NAME?OLD stores an upload, commits its row, and deletes the upload OLD. A name ends in the MD5
of the contents. GET / lists the intact uploads and the rows. `stalls.ts` uses the paths in /large.
"""

import hashlib
import json
import os
import signal
import socket
import sqlite3
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

RECEIVED = Path("files/received")
PARTIAL = Path("files/partial")
LARGE = Path("files/large")
PIECE_BYTES = 1 << 20

witness = socket.socket(socket.AF_UNIX)
witness.connect("/usr/local/bin/witness.sock")
# At any moment, every row has its file, and at most one file has no row.
lock = threading.Lock()


def report(kind, **fields):
    event = {"type": kind, "session": "", "at": time.time() * 1000, **fields}
    witness.sendall(f"{json.dumps(event)}\n".encode())


def list_files():
    paths = RECEIVED.iterdir()
    return {it.name for it in paths if it.name.endswith(hashlib.md5(it.read_bytes()).hexdigest())}


def list_rows():
    return {name for (name,) in database.execute("SELECT name FROM uploads")}


def open_database():
    opened = sqlite3.connect("databases/site.db", isolation_level=None, check_same_thread=False)
    # SQLite then syncs at a checkpoint, but not at a commit.
    opened.executescript("""PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
        CREATE TABLE IF NOT EXISTS uploads (name TEXT PRIMARY KEY)""")
    findings = opened.execute("PRAGMA integrity_check").fetchall()
    if findings != [("ok",)]:
        raise sqlite3.DatabaseError(findings)
    return opened


def repair():
    """Reports what is half stored, and deletes it."""
    files = list_files()
    rows = list_rows()
    strays = {path.name for path in RECEIVED.iterdir()} - (files & rows)
    report("opened", rowsWithoutFile=sorted(rows - files), strayFiles=sorted(strays))
    database.executemany("DELETE FROM uploads WHERE name = ?", [(it,) for it in rows - files])
    for path in [*PARTIAL.iterdir(), *(RECEIVED / name for name in strays)]:
        path.unlink()


def store(name, partial, old):
    with lock:
        partial.rename(RECEIVED / name)
        database.execute("BEGIN")
        database.execute("REPLACE INTO uploads VALUES (?)", (name,))
        database.execute("DELETE FROM uploads WHERE name = ?", (old,))
        database.execute("COMMIT")
        if old:
            (RECEIVED / old).unlink(missing_ok=True)
        report("stored")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    wbufsize = PIECE_BYTES

    def do_GET(self):
        with lock:
            found = {"files": [*list_files()], "rows": [*list_rows()]}
        self.respond(json.dumps(found).encode())

    def do_PUT(self):
        name, _, old = self.path[1:].partition("?")
        partial = PARTIAL / os.urandom(8).hex()
        with partial.open("wb") as file:
            for piece in self.read_body():
                file.write(piece)
        if name == "large":
            partial.rename(LARGE)
        else:
            store(name, partial, old)
        self.respond(b"stored")

    def do_POST(self):
        """Writes a file, and responds with as many pieces as the query says."""
        LARGE.write_bytes(os.urandom(8))
        self.respond(bytes(PIECE_BYTES), int(self.path.partition("?")[2]))

    def do_DELETE(self):
        LARGE.unlink()
        self.respond(b"deleted")

    def read_body(self):
        left = int(self.headers["Content-Length"])
        while left > 0:
            piece = self.rfile.read1(min(left, PIECE_BYTES))
            if not piece:
                raise ConnectionError("the request has ended early")
            left -= len(piece)
            yield piece

    def respond(self, piece, count=1):
        self.send_response(200)
        self.send_header("Content-Length", str(count * len(piece)))
        self.end_headers()
        for _ in range(count):
            self.wfile.write(piece)

    def log_message(self, *_):
        pass


def stop(*_):
    with lock:
        os._exit(0)


for directory in (RECEIVED, PARTIAL):
    directory.mkdir(exist_ok=True)
try:
    database = open_database()
except sqlite3.DatabaseError as error:
    report("corrupt", message=f"site.db: {error}")
    raise
repair()
signal.signal(signal.SIGTERM, stop)
ThreadingHTTPServer.request_queue_size = 256
address = (os.environ.get("BIND", "127.0.0.1"), int(os.environ["PORT"]))
ThreadingHTTPServer(address, Handler).serve_forever()
