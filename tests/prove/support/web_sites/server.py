"""A WSGI and an ASGI application without signal handling. sites.ts describes what they do."""

import asyncio
import os
import signal
import sys
import threading
import time
from pathlib import Path


def append(name, line):
    with Path(name).open("a") as file:
        file.write(f"{line}\n")


VERSION = Path("version").read_text()
append("starts", f"{VERSION} {Path('/proc/self/ns/net').readlink()}")
if VERSION == "broken":
    raise RuntimeError("cannot start")


def die(pids):
    print("out of luck", file=sys.stderr, flush=True)
    for pid in pids:
        os.kill(pid, signal.SIGKILL)


def handle(method, path, body, pids):
    if method == "POST":
        append("ledger", body.decode())
    elif path == "/" and VERSION == "dies":
        threading.Timer(0.2, die, [pids]).start()


def wsgi(environ, start_response):
    # gunicorn's master would replace its child, so it has to die too.
    pids = [os.getppid(), os.getpid()]
    handle(environ["REQUEST_METHOD"], environ["PATH_INFO"], environ["wsgi.input"].read(), pids)
    time.sleep(0.02)
    start_response("200 OK", [("Content-Length", str(len(VERSION)))])
    return [VERSION.encode()]


async def asgi(scope, receive, send):
    if scope["type"] != "http":
        return
    body, message = b"", {"more_body": True}
    while message.get("more_body"):
        message = await receive()
        body += message.get("body", b"")
    handle(scope["method"], scope["path"], body, [os.getpid()])
    await asyncio.sleep(0.02)
    headers = [(b"content-length", str(len(VERSION)).encode())]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    await send({"type": "http.response.body", "body": VERSION.encode()})
