"""Random directory trees that are hard to back up, for the round-trip test in mod.ts.

This is Python because Deno cannot name files that are not UTF-8. Each command works in the
current directory:

    tree.py build SEED    creates a tree
    tree.py churn SEED    keeps changing the directory `busy`, until stdin closes
    tree.py describe      prints the attributes of every path outside `busy`, as JSON
    tree.py verify        checks that a restored `busy` is consistent
"""

import hashlib
import json
import os
import random
import select
import socket
import sqlite3
import stat
import sys

NAMES = [name.encode() for name in [
    "a", "b", "trade", "*", "?", "[ab]", "**", "\\", "a\\b", "$HOME", "#a", "!a", "-rf", "a ", " a",
    "a\nb", "a\r", "\t", "'\"", "%41", "a?mode=rw", "\u00e9", "e\u0301", "\U0001f600", "\ufffd",
    "a\u00a0", "\ufeffa", "\u2028", "...", "data", "copies", "x.lock", "n" * 240, "n" * 255,
]]
# Sidecars are the files that SQLite keeps beside a database.
SIDECAR_SUFFIXES = [b"-wal", b"-shm", b"-journal"]
# The number of files in the directory that `churn` renames. A restore must have them all.
RECORDS = 20
# The first bytes of an SQLite `-shm` file.
SHM_HEADER = b"\x18\xe2\x2d\0"


def write(path, content):
    with open(path, "wb") as file:
        file.write(content)


def create_database(path, mode, is_crashed):
    """Creates an SQLite database in a child process, which can exit in mid-transaction."""
    if os.fork() == 0:
        database = sqlite3.connect("new.db", isolation_level=None)
        database.executescript(f"""PRAGMA synchronous=OFF; PRAGMA journal_mode={mode};
            PRAGMA cache_size=1; CREATE TABLE t AS SELECT zeroblob(50000) AS n""")
        if is_crashed:
            database.executescript("BEGIN; UPDATE t SET n = zeroblob(200000)")
        else:
            database.close()
        os._exit(0)
    os.wait()
    for suffix in [b"", *SIDECAR_SUFFIXES]:
        if os.path.exists(b"new.db" + suffix):
            os.rename(b"new.db" + suffix, path + suffix)


def create_git_directory(rng, path, name):
    """Creates a directory with the file names of a Git repository. Half have a valid HEAD."""
    os.makedirs(path + b"/refs")
    is_real = rng.random() < 0.5
    write(path + b"/HEAD", b"ref: refs/heads/main\n" if is_real else b"a heading")
    for each in [b"config", b"objects", b"refs-wal", b"refs/" + name.replace(b".l", b"")]:
        write(path + b"/" + each, b"text")
    if not is_real:
        write(path + b"/refs/yarn.lock", b"text")


def maybe_create_false_sidecar(rng, path):
    """May create something that is only named like one of a database's sidecar files."""
    sidecar = path + rng.choice(SIDECAR_SUFFIXES)
    if not os.path.lexists(sidecar) and rng.random() < 0.6:
        content = rng.choice([b"", b"bought 3", b"\0\0\0\0sold", None, None])
        if content is None:
            rng.choice([os.mkdir, os.mkfifo])(sidecar)
        else:
            write(sidecar, content)


def build(rng):
    names = NAMES + ([b"\xff", b"caf\xe9", b"\xe2\x82"] if rng.random() < 0.25 else [])
    directories = [b"."]
    files = []
    kinds = ["directory", "file", "database"] * 3 + ["symlink", "link", "sparse", "special", "git"]
    for kind in rng.choices(kinds, k=70):
        name = rng.choice(names)
        path = os.path.join(rng.choice(directories), name)
        if os.path.lexists(path):
            continue
        if kind == "directory":
            os.mkdir(path)
            directories.append(path)
        elif kind == "git":
            create_git_directory(rng, path, name)
        elif kind == "symlink":
            os.symlink(rng.choice(names + [b"..", b"/absent"]), path)
        elif kind == "link" and files:
            os.link(rng.choice(files), path)
        elif kind == "special" and rng.random() < 0.5:
            os.mkfifo(path)
        elif kind == "special":
            socket.socket(socket.AF_UNIX).bind("socket")
            os.rename("socket", path)
        elif kind == "database" and len(name) < 247:
            create_database(path, rng.choice(["wal", "delete", "persist"]), rng.random() < 0.3)
            files.append(path)
            maybe_create_false_sidecar(rng, path)
        else:
            with open(path, "wb") as file:
                for _ in range(rng.randrange(3)):
                    file.write(rng.randbytes(rng.choice([1, 512, 9000])))
                    file.seek(rng.randrange(3_000_000) if kind == "sparse" else 0, os.SEEK_CUR)
                file.truncate()
            files.append(path)
    for path in files:
        os.chmod(path, rng.choice([0o644, 0o600, 0o400, 0o777, 0o4755, 0o2750]))
    for path in directories[1:]:
        os.chmod(path, rng.choice([0o755, 0o700, 0o555, 0o1777, 0o2775]))
    for path in files + directories:
        os.utime(path, (0, rng.choice([0, -86400, 1_500_000_000.25, 4_000_000_000])))


def churn(rng):
    """Keeps committing to a database, appending to a log, and replacing and renaming files."""
    os.makedirs("busy/store")
    os.chdir("busy")
    os.mkdir("records0")
    for number in range(RECORDS):
        write(f"records0/record{number}", b"kept")
    mode = rng.choice(["wal", "delete", "truncate"])
    reopens = rng.random() < 0.5
    rename_chance = rng.choice([0, 0.005, 0.05])
    database = sqlite3.connect("db", timeout=60)
    database.executescript(f"""PRAGMA journal_mode={mode}; CREATE TABLE head AS SELECT 0 AS n;
        CREATE TABLE bulk AS SELECT zeroblob(2000000); CREATE TABLE tail AS SELECT 0 AS n""")
    step = renames = 0
    while not select.select([sys.stdin], [], [], 0.005)[0]:
        if reopens:
            database.close()
            database = sqlite3.connect("db", timeout=60)
        database.executescript("""PRAGMA synchronous=OFF; BEGIN IMMEDIATE;
            UPDATE head SET n = n + 1; UPDATE tail SET n = n + 1; COMMIT""")
        with open("log", "a") as log:
            log.write("line\n")
        write(f"store/{step}", b"segment")
        write("store/next", b"%d" % step)
        os.rename("store/next", "store/manifest")
        if rng.random() < rename_chance:
            os.rename(f"records{renames % 3}", f"records{(renames + 1) % 3}")
            renames += 1
        if step == 0:
            print("ready", flush=True)
        else:
            os.remove(f"store/{step - 1}")
        step += 1


def verify():
    """Fails unless the files are as `churn` had them at one moment."""
    os.chdir("busy")
    database = sqlite3.connect("db")
    assert database.execute("PRAGMA integrity_check").fetchone() == ("ok",)
    assert database.execute("SELECT head.n = tail.n AND head.n FROM head, tail").fetchone() == (1,)
    found = {name for _, _, names in os.walk(".") for name in names if name.startswith("record")}
    assert len(found) == RECORDS, "records are lost"
    with open("store/manifest") as manifest:
        step = int(manifest.read())
    assert os.path.exists(f"store/{step}"), "the manifest names an absent segment"
    assert len(os.listdir("store")) <= 4, "deleted segments are back"
    (commits,) = database.execute("SELECT n FROM head").fetchone()
    assert commits >= os.path.getsize("log") // 5 >= step + 1 >= commits - 1, "not one moment"


def describe():
    paths = [b"."]
    for directory, directories, names in os.walk(b"."):
        directories[:] = [name for name in directories if name != b"busy"]
        paths += [os.path.join(directory, name) for name in directories + names]
    first_links = {}
    entries = {}
    for path in sorted(paths):
        info = os.lstat(path)
        content = os.readlink(path) if stat.S_ISLNK(info.st_mode) else b""
        if stat.S_ISREG(info.st_mode):
            with open(path, "rb") as file:
                content = file.read()
        entries[ascii(path)] = {
            "mode": stat.filemode(info.st_mode),
            "modifiedAt": info.st_mtime_ns // 1_000_000,
            "content": hashlib.md5(content).hexdigest(),
            # Hard links to one file share this value: the first of their paths.
            "firstLink": first_links.setdefault(info.st_ino, ascii(path)),
            "isSparse": info.st_size - info.st_blocks * 512 > max(300_000, info.st_size * 0.9),
            "isTransient": stat.S_ISSOCK(info.st_mode) or content[:4] == SHM_HEADER,
            "isUtf8": is_utf8(path + b"/" + (content if stat.S_ISLNK(info.st_mode) else b"")),
            "changedAt": str(info.st_ctime_ns),
        }
    print(json.dumps(entries))


def is_utf8(name):
    return name.decode(errors="ignore").encode() == name


COMMANDS = {"build": build, "churn": churn, "describe": describe, "verify": verify}
command, *seeds = sys.argv[1:]
COMMANDS[command](*(random.Random(int(seed)) for seed in seeds))
