"""A web program for proofs. POST stores a line, and GET returns all lines.

They are in PostgreSQL if there is a DATABASE_URL, and otherwise in a file. It retries nothing.
"""

import os
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2

# Transactions stay open this long, so that a switchover is sure to meet some.
WORK_SECONDS = 0.3
PAGE = os.environ.get("PAGE", "")


def in_database(note: str) -> str:
    with closing(psycopg2.connect(os.environ["DATABASE_URL"])) as connection, connection:
        cursor = connection.cursor()
        if not note:
            cursor.execute("SELECT note FROM notes")
            return "\n".join(row[0] for row in cursor)
        cursor.execute("INSERT INTO notes VALUES (%s)", [note])
        time.sleep(WORK_SECONDS)
        return ""


def in_file(note: str) -> str:
    with open("storage/notes", "a+") as file:
        if not note:
            file.seek(0)
            return file.read()
        file.write(f"{note}\n")
        return ""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        note = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        store = in_database if "DATABASE_URL" in os.environ else in_file
        try:
            status, text = 200, store(note) if self.path == "/notes" else PAGE
        except psycopg2.Error as error:
            status, text = 500, str(error)
        self.send_response_only(status)
        self.send_header("content-length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_POST(self) -> None:
        self.do_GET()


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
