/** Backs up a volume with several owners, and restores it into a pool with another range of ids. */
import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import type { Workplace } from "../../../lib/hosting/backups/repository/mod.ts";
import { createMember, installed, type Member } from "../../support/round_trip/member.ts";
import { startWriter } from "../../support/round_trip/mod.ts";
import { NEEDS_USER_POOL, UserPool } from "../../support/user_pool.ts";

const LIST_OWNERS = String.raw`find . ! -name '*-shm' ! -name '*-wal' -printf '%U:%G %m %p\n' |
  sort -k 3`;

/** Registers a test for each installed restic, with two members that share a repository. */
function test(name: string, body: (old: Member, fresh: Member) => Promise<void>): void {
  const all = installed("restic");
  Deno.test(name, { ignore: NEEDS_USER_POOL.ignore || all.length === 0 }, async () => {
    await using first = await UserPool.create({ first: 1_000_000 });
    await using second = await UserPool.create({ first: 2_000_000 });
    for (const restic of all) {
      const setup = { restic, isIsolated: true };
      await using old = await createMember({ ...setup, userPool: first.path });
      const { repository } = old;
      await using fresh = await createMember({ ...setup, userPool: second.path, repository });
      await body(old, fresh);
    }
  });
}

function placeOf({ live }: Member): Workplace {
  return { directory: live, isIsolated: true, hasImageUsers: true };
}

test("files, a busy database and a Git repository keep their owners", async (old, fresh) => {
  const open = `import sqlite3, sys
db = sqlite3.connect("private/db", isolation_level=None)
db.executescript("PRAGMA journal_mode=WAL; CREATE TABLE t(n); INSERT INTO t VALUES (7)")
print("ready", flush=True); sys.stdin.read()`;
  await old.shell("mkdir private");
  await using _ = await startWriter(["python3", "-c", open], old.live);
  await old.shell(`git init -q git; echo run >tool; ln -s nowhere link; mkfifo pipe; touch root
    git -C git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m first
    chown -R 999:998 private; chown -R 1:33 git; chown -h 5:6 link pipe tool; chown 65535:70 .
    chmod 600 private/*; chmod 700 private git; chmod 6755 tool; chmod 2750 .`);
  const saved = await old.save();
  await fresh.fetch(saved);
  assertEquals(saved.note, undefined);
  assertEquals(await fresh.shell(LIST_OWNERS, fresh.restored), await old.shell(LIST_OWNERS));
  assertEquals(Deno.statSync(fresh.restored).uid, 2_000_000 + 65_534);
  const read = `import sqlite3; print(*sqlite3.connect("private/db").execute("SELECT n FROM t"))`;
  assertEquals(await fresh.shell(`python3 -c '${read}'`, fresh.restored), "(7,)");
  assertMatch(Deno.readTextFileSync(`${fresh.restored}/../.muster-volume`), /hasImageUsers/);
});

test("a directory that vanishes during a backup returns to its owner", async (old, fresh) => {
  const create = `import sqlite3; sqlite3.connect("a/b/db").execute("CREATE TABLE t(n)")`;
  await old.shell(`mkdir -p a/b; python3 -c '${create}'; chown -R 33:34 a`);
  old.beforeRead = () => old.shell("mv a ..");
  old.afterRead = () => old.shell("mv ../a .");
  await fresh.fetch(await old.save());
  assertEquals(await fresh.shell("stat -c %u:%g a a/b a/b/db | uniq", fresh.restored), "33:34");
});

test("a backup command's output gets the volume's owner and mode", async (old, fresh) => {
  await old.shell("chown 999:998 .; chmod 2750 .");
  const saved = await old.save(`cd "$MUSTER_BACKUP_DIR"; stat -c %u . >dump; chown 5:6 dump
    chmod 600 dump`);
  await fresh.fetch(saved);
  assertEquals(
    await fresh.shell(`${LIST_OWNERS}; cat dump`, fresh.restored),
    "999:998 2750 .\n5:6 600 ./dump\n999",
  );
});

test("a directory whose owner is outside the pool fails the backup", async (old) => {
  await old.shell("mkdir -p private/photos; chown 999 private; chmod 700 private private/photos");
  Deno.chownSync(`${old.live}/private/photos`, 4_242, 4_242);
  const restic = () => old.restic.backUp({ ...placeOf(old), paths: ["private"] }, [], () => {});
  await assertRejects(restic, Error, "private/photos");
});

// A path through a link is what restic reads if a program swaps a directory at the right moment.
test("restic in the pool cannot be led to its own or another job's keys", async (old) => {
  const backups = `${old.live}/../../../../backups`;
  Deno.mkdirSync(`${backups}/keys/other-job`);
  Deno.symlinkSync(Deno.realPathSync(backups), `${old.live}/swapped`);
  const id = await old.restic.backUp({ ...placeOf(old), paths: ["swapped/keys"] }, [], () => {})
    .catch((error) => error.details.snapshot);
  let listing = "";
  await old.restic.list(
    id,
    (bytes) => Promise.resolve(void (listing += new TextDecoder().decode(bytes))),
  );
  assert(listing.includes('"path":"/swapped/keys"'), listing);
  assertNotMatch(listing, /"path":"\/swapped\/keys\//);
});

Deno.test("an isolating root takes over a restored volume, but not where its links lead", {
  ignore: NEEDS_USER_POOL.ignore || installed("restic").length === 0,
}, async () => {
  const [restic = ""] = installed("restic");
  await using old = await createMember({ restic, isIsolated: false });
  await using fresh = await createMember({ restic, isIsolated: true, repository: old.repository });
  await old.shell(`mkdir -p a/b ../outside; ln -s "$PWD/../outside" link; touch a/b/file
    chown -hR 5:6 a link ../outside; install -m 4755 /dev/null a/b/tool`);
  await fresh.fetch(await old.save());
  const owners = await fresh.shell("find . -printf '%U:%G\\n' | sort -u", fresh.restored);
  assertEquals(owners, "0:0");
  assertEquals(
    await fresh.shell("stat -Lc '%u %a' a/b/tool link", fresh.restored),
    "0 4755\n5 755",
  );
});
