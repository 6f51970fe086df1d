"""change.py SEED: makes random changes below the current directory that are hard to copy."""

import contextlib
import mmap
import os
import random
import shutil
import stat
import sys

rng = random.Random(sys.argv[1])
NAMES = [b"a", b"b", b"\xff\n", b"-C", b"#a", b"=  0", b"a,b.log", b"[*]", b"\\#012", b"n" * 255]


def pick(is_wanted=lambda mode: True):
    paths = [
        os.path.join(parent, name)
        for parent, directories, files in os.walk(b".")
        for name in directories + files
    ]
    return rng.choice(sorted(path for path in paths if is_wanted(os.lstat(path).st_mode)))


def new_path():
    return os.path.join(b"." if rng.random() < 0.3 else pick(stat.S_ISDIR), rng.choice(NAMES))


def overwrite(path=None):
    """Keeps the size and the time."""
    path = path or pick(stat.S_ISREG)
    info = os.stat(path)
    with open(path, "r+b") as file:
        file.write(rng.randbytes(min(info.st_size, 8)))
    os.utime(path, ns=(0, info.st_mtime_ns))


def write_mapped():
    with open(pick(stat.S_ISREG), "r+b") as file:
        size = min(os.fstat(file.fileno()).st_size, 200_000)
        if size > 0:
            with mmap.mmap(file.fileno(), size) as mapping:
                mapping[rng.randrange(size)] ^= 1


def append():
    with open(pick(stat.S_ISREG), "ab") as file:
        file.write(rng.randbytes(rng.choice([1, 70_000])))


def resize():
    os.truncate(pick(stat.S_ISREG), rng.choice([0, 100, 5_000_000]))


def create(path=None):
    path = path or new_path()
    kind = rng.randrange(4)
    if kind == 0:
        os.makedirs(path + b"/a" * rng.choice([0, 1, 40]))
    elif kind == 1:
        os.symlink(rng.choice([b".", b"..", b"../../1/files", b"/absent", *NAMES]), path)
    elif kind == 2:
        os.mkfifo(path)
    else:
        with open(path, "xb") as file:
            file.write(rng.randbytes(rng.randrange(9000)))


def remove():
    path = pick()
    (shutil.rmtree if stat.S_ISDIR(os.lstat(path).st_mode) else os.remove)(path)
    return path


def change_type():
    create(remove())


def rename():
    os.rename(pick(), new_path())


def swap_directories():
    one, other = pick(stat.S_ISDIR), pick(stat.S_ISDIR)
    for source, target in [(one, b"swapped"), (other, one), (b"swapped", other)]:
        os.rename(source, target)


def link():
    """Skips FIFOs, whose hard links tar does not preserve."""
    os.link(pick(lambda mode: not stat.S_ISFIFO(mode)), new_path(), follow_symlinks=False)


def replace_with_twin():
    """Breaks a hard link, if it is one, and keeps all attributes."""
    path = pick(stat.S_ISREG)
    if os.stat(path).st_size < 100_000 and not os.path.lexists(b"twin"):
        shutil.copy2(path, b"twin")
        if rng.random() < 0.5:
            overwrite(b"twin")
        os.rename(b"twin", path)


def change_mode():
    # Only root could still compare what is unreadable.
    modes = [0o755, 0o500, 0o2770, 0 if os.getuid() == 0 else 0o700]
    os.chmod(pick(lambda mode: not stat.S_ISLNK(mode)), rng.choice(modes))


def touch():
    os.utime(pick(), (0, 1_500_000_000 + rng.random()), follow_symlinks=False)


CHANGES = [
    overwrite, resize, create, create, remove, change_type, rename, swap_directories, link, link,
    replace_with_twin, replace_with_twin, change_mode, touch, write_mapped, append,
]
for change in rng.choices(CHANGES, k=rng.choice([1, 10, 30])):
    # Some are impossible, like moving a directory into itself.
    with contextlib.suppress(OSError, IndexError):
        change()
