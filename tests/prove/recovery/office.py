"""A web page, a workflow and a cron program, which all add notes to PostgreSQL."""

import json
import os
import sys
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import muster
import psycopg2


def query(sql, *values):
    host = os.environ["MUSTER_TCP_HOST"]
    with closing(psycopg2.connect(host=host, port=15432, user="postgres")) as db, db:
        cursor = db.cursor()
        cursor.execute(sql, values)
        return cursor.description and [row[0] for row in cursor]


def note(text):
    query("INSERT INTO notes VALUES (%s)", text)


def order(job):
    job.step("charge", lambda: note(f"charged {job.body}"))
    job.wait_for("approval", timeout=86_400)
    job.step("ship", lambda: note(f"shipped {job.body}"))


def tick():
    note(f"tick {time.time()}")
    time.sleep(8)  # Most backups then have a job in flight.


class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        self.reply(query("SELECT text FROM notes"))

    def do_POST(self):
        self.reply(note(self.rfile.read(int(self.headers["content-length"])).decode()))

    def reply(self, value):
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())


{
    # This fails if it is run again.
    "migrate": lambda: query("CREATE TABLE notes (text text)"),
    "web": lambda: ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever(),
    "orders": lambda: muster.Client().queue("orders").work(order),
    "tick": tick,
}[sys.argv[1]]()
