#!/usr/bin/python3 -u
"""Keeps notes in a database, and also in Redis and in files if it has those.

Each argument names a step to run: migrate, serve or work. It has no handler for SIGTERM, so any
request in flight then fails.
"""

import os
import sys
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import psycopg2
import pymysql
import redis

UPLOADS = Path("/app/uploads")
cache = redis.from_url(os.environ["REDIS_URL"]) if "REDIS_URL" in os.environ else None


def connect():
    url = urlsplit(os.environ["DATABASE_URL"])
    if url.scheme != "mysql":
        return psycopg2.connect(url.geturl())
    return pymysql.connect(
        host=url.hostname, user=url.username, password=url.password, database=url.path[1:]
    )


def query(sql, *values):
    with closing(connect()) as connection, connection.cursor() as cursor:
        cursor.execute(sql, values)
        column = [row[0] for row in cursor] if cursor.description else []
        connection.commit()
        return column


def add(note):
    if UPLOADS.exists():
        (UPLOADS / note).write_text(note)
    if cache:
        cache.pipeline().sadd("notes", note).rpush("jobs", note).execute()
    else:
        query("INSERT INTO notes VALUES (%s)", note)


def complete_notes():
    """The notes that every store has."""
    notes = set(query("SELECT note FROM notes"))
    if UPLOADS.exists():
        notes &= {file.read_text() for file in UPLOADS.iterdir()}
    if cache:
        notes &= {note.decode() for note in cache.smembers("notes")}
    return notes


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path == "/notes":
            self.reply(" ".join(complete_notes()))
        elif self.path == "/migrations":
            self.reply(" ".join(query("SELECT version FROM migrations ORDER BY version")))
        else:
            self.reply(os.environ["VERSION"])

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if self.path == "/notes":
            add(body)
        self.reply(os.environ["VERSION"])

    def reply(self, text):
        self.send_response(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_request(self, *_):
        pass


def migrate():
    # Muster must mask the password in this line.
    print("Migrating", os.environ["DATABASE_URL"])
    query("CREATE TABLE IF NOT EXISTS notes (note text)")
    query("CREATE TABLE IF NOT EXISTS migrations (version text)")
    query("INSERT INTO migrations VALUES (%s)", os.environ["VERSION"])


def serve():
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()


def work():
    while True:
        _, note = cache.blpop("jobs")
        query("INSERT INTO notes VALUES (%s)", note.decode())


for step in sys.argv[1:]:
    {"migrate": migrate, "serve": serve, "work": work}[step]()
