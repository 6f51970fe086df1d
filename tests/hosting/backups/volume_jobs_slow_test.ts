/**
 * Backs up and restores one volume with the real restic: unusual files, files that change during
 * the backup, a disk that is nearly full, and `backup` commands with pipelines.
 *
 * `member.save` backs up the directory `live`, and `fetch` restores it into `restored`. A read is
 * restic's pass over the volume, `room` is the free disk space, `note` is a backup's warning, and
 * `torn` says why it is not one moment.
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { spawnSync } from "node:child_process";
import { namesIn } from "../../support/in_folder.ts";
import { outputOf } from "../../support/output_of.ts";
import { createMember, installed, type Member } from "../../support/round_trip/member.ts";
import { describe, roundTrip, SETUPS, untilSettled } from "../../support/round_trip/mod.ts";

const MIB = 2 ** 20;
/** A Git that is new enough for the reftable format, if one is installed. */
const REFTABLE_GIT = installed("git").find((git) =>
  /ref-format/.test(spawnSync(git, ["init", "-h"]).output.join())
);
/** One setup for each installed restic, without a sandbox. */
const EACH_RESTIC = SETUPS.filter(({ isIsolated }) => !isIsolated);

/** Registers a test that runs with a new member for each setup, and is skipped if there is none. */
function test(
  name: string,
  body: (member: Member) => Promise<void>,
  setups = EACH_RESTIC.slice(-1),
) {
  Deno.test(name, { ignore: setups.length === 0 }, async () => {
    for (const setup of setups) {
      await using member = await createMember(setup);
      await body(member);
    }
  });
}

for (const [at, setup] of SETUPS.entries()) {
  // Odd seeds add a concurrent writer. The seeds 0, 1, 3, 4 try it with and without a sandbox.
  const seed = at + Math.floor(at / 2);
  Deno.test(`random file tree ${seed} is restored with ${JSON.stringify(setup)}`, async () => {
    await roundTrip(seed, setup);
  });
}

test("a plain file named like an SQLite journal is left intact, and restored", async (member) => {
  await member.shell(
    `python3 -c 'import sqlite3; sqlite3.connect("trade").execute("CREATE TABLE t(n)")'
    echo bought > trade-journal`,
  );
  const before = await describe(member.live);
  await member.fetch(await member.save());
  assertEquals(await describe(member.live), before);
  assertEquals(Deno.readTextFileSync(`${member.restored}/trade-journal`), "bought\n");
});

/** Appends each entry to a log, and then to a table. Both begin with much older data. */
function tableWriter(log: string, table: string): string[] {
  const script = `append() { echo >>"$1"; echo >>"$2"; }
    head -c 20M /dev/urandom | tee "$1" >"$2"; echo ready
    until read -t 0; do append "$@"; read -t 0.001 || true; done`;
  return ["bash", "-ec", script, "bash", log, table];
}

test(
  "a table and its write-ahead log in two volumes are restored as of one moment",
  async (member) => {
    const logs = await member.addVolume("logs");
    await using _ = await member.startProgram(tableWriter(`${logs}/wal`, "table"));
    const sizes: number[] = [];
    for (const saved of await member.saveAll()) {
      assert("snapshot" in saved && !saved.torn, JSON.stringify(saved));
      await member.fetch(saved);
      sizes.push(Deno.statSync(`${member.restored}/${namesIn(member.restored)}`).size);
    }
    const [table = 0, log = 0] = sizes;
    assert(table > 20 * MIB && [0, 1].includes(log - table), `${table} entries, ${log} in the log`);
  },
  SETUPS.slice(-2),
);

test("a backup's pause takes turns with those of a standby", async (member) => {
  const writers = member.host.processes.writersOf!("shop");
  await using _ = await member.startProgram(tableWriter("wal", "table"));
  // The program may get no processor between two passes, which would then need no pause.
  member.beforePass = () => member.shell("echo >> other");
  let next: Promise<boolean> | undefined;
  member.beforePause = async () => {
    member.beforePause = () => {};
    const first = await writers.pause(5_000);
    // The backup's request is queued between these two.
    next = writers.mappedInodes().then(async () => {
      const second = writers.pause(5_000);
      return await first.resume() && await (await second).resume();
    });
  };
  const saved = await member.save();
  assertEquals([saved.torn, await next], [undefined, true]);
  await member.fetch(saved);
  const [log, table] = ["wal", "table"].map((name) => Deno.statSync(`${member.restored}/${name}`));
  assert([0, 1].includes(log!.size - table!.size));
}, SETUPS.slice(-1));

test("a backup that is not one moment names the file, and can be restored", async (member) => {
  await member.shell("echo cat > photo");
  member.beforePass = () => member.shell("head -c 9999 /dev/zero >> log");
  member.beforePause = () => Promise.reject(new Error("it cannot be paused"));
  const saved = await member.save();
  assertMatch(String(saved.torn), /^files\/log keeps changing.* not be paused: run/);
  await member.fetch(saved);
  assertEquals(namesIn(member.restored), ["log", "photo"]);
  member.room = 5_000;
  assertMatch(String((await member.save()).torn), /^files\/log .* lacks room/);
});

test("a restore has the renames, links and deletions from during the read", async (member) => {
  await member.shell(`mkdir photos blue green gone closed; echo cat > photos/1; ln photos/1 twin
    echo 1 > blue/version; echo 2 > green/version; touch -r blue/version green/version
    touch gone/file closed/old kind; echo old > same`);
  await untilSettled();
  // To restic, this is a move into a directory that it has already read.
  member.beforeRead = () => member.shell("mv photos ..");
  member.afterRead = () =>
    member.shell(`mv ../photos .; mv blue swap; mv green blue; mv swap green; rm -r gone kind
      mkdir kind; mkfifo kind/pipe; ln -s nowhere link; rm closed/old; chmod 500 closed
      touch -r same ../time; echo new > same; touch -r ../time same`);
  const saved = await member.save();
  await member.fetch(saved);
  assertEquals(saved.torn, undefined);
  const [live, restored] = await Promise.all([member.live, member.restored].map(describe));
  for (const entry of [live, restored].flatMap((tree) => Object.values(tree!))) {
    delete entry["changedAt"];
  }
  assertEquals(restored, live);

  member.beforeRead = () => {};
  member.afterRead = () => member.shell(String.raw`touch "$(printf 'caf\351')"`);
  assertMatch(String((await member.save()).torn), /^files\/caf\ufffd .* not UTF-8/);
});

test("a change to a file whose name is not UTF-8 makes its volume torn", async (member) => {
  await member.shell(String.raw`touch "$(printf 'caf\351')"`);
  for (const change of ["echo more | tee -a caf*", "rm caf*"]) {
    member.afterRead = () => member.shell(change);
    assertMatch(String((await member.save()).torn), /^files\/caf\ufffd .* not UTF-8/, change);
  }
}, SETUPS.slice(-1));

test("during an upgrade, one snapshot has the whole volume if there is room", async (member) => {
  await member.shell("echo cat > photo; touch gone");
  member.afterRead = () => member.shell("head -c 9999 /dev/zero > log; rm gone");
  const saved = await member.save();
  const { snapshot } = await member.saveMerged(saved);
  // The previous release restores nothing else.
  const target = `${member.repository}.restored`;
  Deno.mkdirSync(target);
  await member.restic.restore(snapshot, target, () => {});
  assertEquals(namesIn(`${target}/data`), ["log", "photo"]);
  assertEquals(namesIn(`${target}/copies`), ["sparse.json"]);

  member.room = 5_000;
  const kept = await member.saveMerged(saved);
  assertEquals(kept.snapshot, saved.snapshot);
  assertMatch(String(kept.note), /needs Muster 0.9: the disk lacks/);
}, SETUPS.slice(-1));

test("writes through a mapping are stored, although they change no timestamp", async (member) => {
  const script = `import mmap, os, select
files = [mmap.mmap(os.open(name, os.O_RDWR), 0) for name in ("first", "sec$ond")]
step = 0
while not select.select([0], [], [], 0.001)[0]:
    step += 1
    for file in files: file[:] = b"%09d" % step
    if step == 1: print("ready", flush=True)`;
  await member.shell("truncate -s 9 first 'sec$ond'");
  await using _ = await member.startProgram(["python3", "-c", script]);
  await untilSettled();
  const steps = (directory: string) =>
    ["first", "sec$ond"].map((name) => Number(Deno.readTextFileSync(`${directory}/${name}`)));
  let afterRead = 0;
  member.afterRead = () => afterRead = steps(member.live)[1]!;
  await member.fetch(await member.save());
  const [first = 0, second = 0] = steps(member.restored);
  assert(second >= afterRead && [0, 1].includes(first - second), `${first} ${second}`);
}, SETUPS.slice(-1));

test("Git repositories that get commits during a backup are restored intact", async (member) => {
  const git = `${REFTABLE_GIT} -c user.name=a -c user.email=a@example.com -c gc.auto=0`;
  const script = `commit() {
      for f in files reftable; do (cd $f; date +%N > n; ${git} add n; ${git} commit -qm n); done
    }
    for f in files reftable; do ${git} init -q -b main --ref-format=$f $f; done
    head -c 20M /dev/urandom > reftable/.git/padding; for n in $(seq 300); do echo $n > reftable/.git/p$n; done
    commit; echo ready; until read -t 0; do commit; done`;
  await using _ = await member.startProgram(["bash", "-ec", script]);
  await member.fetch(await member.save());
  // As after a power cut, the commit in progress has left its locks.
  await member.shell("find . -name '*.lock' -delete", member.restored);
  for (const format of ["files", "reftable"]) {
    const use = `${git} fsck; ${git} log -1; ${git} commit --allow-empty -m next`;
    await outputOf(["sh", "-ec", use], `${member.restored}/${format}`);
  }
}, REFTABLE_GIT ? EACH_RESTIC.slice(0, 1) : []);

test("hard links and sparse files take no extra disk space when restored", async (member) => {
  await member.shell(`head -c 1M /dev/urandom > 0; for n in $(seq 45); do ln 0 $n; done
    echo start > image; truncate -s 40M image; echo end >> image; ln image twin; chmod 400 image`);
  member.room = 5 * MIB;
  const saved = await member.save();
  await member.fetch(saved).catch((error) => {
    assertMatch(error.message, /lacks 42 MiB.*restic 0.15 or later/);
    member.room = 45 * MIB;
    return member.fetch(saved);
  });
  assert(parseInt(await outputOf(["du", "-sm"], member.restored)) <= 2);
  await outputOf(["diff", "-r", member.live, "."], member.restored);
  // Version 0.5.0 recorded a size that counted each hard link. Its snapshots must still fit.
  member.room = 45 * MIB;
  await member.fetch(saved, 126 * MIB);
  member.room = MIB / 2;
  await assertRejects(() => member.fetch(saved), Error, "the disk lacks");
}, EACH_RESTIC);

test("a backup command fails if any stage of a pipeline fails", async (member) => {
  const out = '> "$MUSTER_BACKUP_DIR/dump"';
  const broken = `(echo half; exit 3) | gzip ${out}`;
  for (const command of [broken, `${broken}; echo done`, ["bash", "-c", `${broken} && true`]]) {
    await assertRejects(() => member.save(command), Error, "status 3");
  }
  await assertRejects(() => member.save(`sh -c 'false | gzip' ${out}`), Error, "wrote nothing");
  const working = [
    `yes | head -1 ${out} && echo more >${out}`,
    `false; false | cat || true; echo x | grep y; echo 'a\\tb' {1,2} | cat ${out}`,
  ];
  for (const command of working) {
    await member.fetch(await member.save(command));
    await member.shell(`set +e; MUSTER_BACKUP_DIR=.; ${command}`);
    await outputOf(["diff", "-r", member.live, "."], member.restored);
  }
}, SETUPS.slice(-1));

test("a backup command that closes a pipe early runs once, as in sh", async (member) => {
  const saved = await member.save(`echo run >> runs; cp runs "$MUSTER_BACKUP_DIR"
    if seq 99999 | grep -q 1; then touch "$MUSTER_BACKUP_DIR/dump"; fi; seq 99999 | head -1`);
  await member.fetch(saved);
  assertEquals(await outputOf(["cat", "runs", "dump"], member.restored), "run");
  assertMatch(String(saved.note), /not checked/);
});

test("a backup command can give its run a warning", async (member) => {
  const saved = await member.save(
    'echo "muster: warning: no server"; date >"$MUSTER_BACKUP_DIR/a"',
  );
  assertEquals(saved.note, "no server");
}, SETUPS.slice(-1));

// This runs only in a sandbox, because outside one, root can read every directory.
test("an unreadable directory fails the backup, also if its path is not UTF-8", async (member) => {
  await member.shell(String.raw`mkdir -p "$(printf 'caf\351')/photos"; chmod 0 caf*/photos`);
  try {
    await assertRejects(() => member.save(), Error, "cannot read data/caf\ufffd/photos");
  } finally {
    await member.shell("rmdir caf*/photos caf*");
  }
  await member.shell("touch secret; chmod 0 secret");
  assertMatch(String((await member.save()).torn), /^files\/secret cannot be read/);
}, SETUPS.filter(({ isIsolated }) => isIsolated));
