"""Process 1 of the application's image: checks the volumes' owners, and starts three users."""

import json
import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

MARIADB, REDIS, WRITER = (101, 101), (1000, 102), (1000, 1000)
# The owner and mode of each directory that `migrate` has made.
DIRECTORIES = {
    "databases": (1000, 101, 0o750),
    "databases/mariadb": (*MARIADB, 0o700),
    "files": (*WRITER, 0o2750),
    "notes": (65535, 1000, 0o750),
}
# The first prefix that matches a path gives its owner.
OWNERS = {
    "databases/mariadb/": MARIADB,
    "databases/wal.db": WRITER,
    "databases/site.db": WRITER,
    "databases/": REDIS,
    "files/schema": (0, 1000),
    "files/": WRITER,
    "notes/": (0, 0),
}
# It leaves its parent and its session, and ignores every signal that it can.
STRAY = "(trap '' TERM HUP INT; exec setsid sleep 424242) &"


def wrong_owners():
    for directory, expected in DIRECTORIES.items():
        info = os.lstat(directory)
        if (info.st_uid, info.st_gid, info.st_mode & 0o7777) != expected:
            yield f"{directory} has {info.st_uid}:{info.st_gid} and mode {info.st_mode:o}"
    for volume in ("databases", "files", "notes"):
        for path in Path(volume).rglob("*"):
            expected = next(ids for prefix, ids in OWNERS.items() if str(path).startswith(prefix))
            info = path.lstat()
            if str(path) not in DIRECTORIES and (info.st_uid, info.st_gid) != expected:
                yield f"{path} has {info.st_uid}:{info.st_gid}"


def start(owner, command):
    uid, gid = owner
    options = {"user": uid, "group": gid, "extra_groups": [], "start_new_session": True}
    return subprocess.Popen(["sh", "-c", command], **options)


def stop(*_):
    for child in children:
        child.terminate()


# In a session of its own, process 1 is out of reach of a signal to the sandbox's group.
if os.getsid(0) != os.getpid():
    os.setsid()
problem = next(wrong_owners(), None)
if problem:
    witness = socket.socket(socket.AF_UNIX)
    witness.connect("/usr/local/bin/witness.sock")
    event = {"type": "corrupt", "session": "", "at": time.time() * 1000, "message": problem}
    witness.sendall(f"{json.dumps(event)}\n".encode())
    sys.exit(problem)

children = []
signal.signal(signal.SIGTERM, stop)
start((103, 103), STRAY).wait()
if "SERVERS" in os.environ:
    children += [start(MARIADB, os.environ["MARIADB"]), start(REDIS, os.environ["REDIS"])]
else:
    children.append(start(WRITER, "exec /usr/bin/python3 -B web.py"))
children.append(start(WRITER, "exec /usr/bin/python3 -B writer.py"))
while all(child.poll() is None for child in children):
    time.sleep(0.1)
stop()
for child in children:
    child.wait()
