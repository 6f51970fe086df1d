/** What rounds cost, and how they fail. */
import { assert, assertEquals, assertLess, assertRejects } from "@std/assert";
import type { Clock, Json } from "../../../../../lib/base/core/mod.ts";
import { openStream } from "../../../../../lib/base/streams/mod.ts";
import { RoundSender, RoundStore } from "../../../../../lib/hosting/apps/standby/rounds/mod.ts";
import { untilPasses } from "../../../../support/polling.ts";
import { contentsOf, fakeFence, pairTest as test, VOLUMES } from "./pair.ts";

const MB = 1_000_000;
const MANY = "mkdir many; head -c 3000000 /dev/urandom | split -b 200000 - many/";
const PATCH = "dd conv=notrunc status=none bs=1";

test("a round sends only the blocks that changed, and a log starts none", async (pair) => {
  const due = Promise.withResolvers<void>();
  let onChange = () => {};
  pair.sender = new RoundSender(pair.holder, () => onChange());
  await pair.shell(
    `${MANY}; for f in db app.log 7.log; do head -c 12000000 /dev/urandom >$f; done`,
  );
  await pair.send();
  const isCurrent = () => pair.sender.isCurrent(fakeFence());
  assertEquals([(await pair.send()).hasChanges, pair.sentBytes, await isCurrent()], [
    false,
    0,
    true,
  ]);

  await pair.shell("echo line >>app.log; cat db many/* >/dev/null");
  assert(await isCurrent());
  onChange = due.resolve;
  await pair.shell(`echo commit | ${PATCH} seek=5000000 of=db; echo row >>7.log`);
  // `isCurrent` would take the events, and then nothing might be left to tell of.
  await due.promise;
  assert(!await isCurrent());
  await pair.send();
  assertLess(pair.sentBytes, MB / 4);
  assertEquals(pair.started.holder.length + pair.started.standby.length, 2);
  await pair.assertCopy();

  // Only the end of a log that has grown is read, until the last round.
  await pair.shell(`echo edit | ${PATCH} seek=5000000 of=app.log; echo line >>app.log`);
  await pair.send({ isFinal: true });
  await pair.assertCopy();
  await pair.shell(`echo again | ${PATCH} seek=5000000 of=app.log; echo line >>app.log`);
  await pair.send({ isFinal: true });
  await pair.assertCopy();
});

test("no file crosses twice after an interruption, a restart or a handover", async (pair) => {
  await pair.shell(`${MANY}; head -c 12000000 /dev/urandom >video; echo 1 >same; ln same twin`);
  await assertRejects(() => pair.send({ onChunk: () => assertLess(pair.sentBytes, 11 * MB) }));
  assertEquals(await pair.store.read(), undefined);
  await pair.send();
  // 4 MB were not sent, and up to 5 MB were in the queues of a standby that got little CPU time.
  assertLess(pair.sentBytes, 10 * MB);

  await pair.restartHolder();
  // Neither sizes nor times show these changes.
  await pair.shell(`cp -p same new; echo 2 >new; touch -r same new; mv new twin
    cp -p video time; echo other | ${PATCH} seek=5000000 of=video; touch -r time video; rm time`);
  const { capturedAt } = await pair.send();
  assertLess(pair.sentBytes, MB / 4);
  await pair.assertCopy();

  await pair.restartHolder();
  const round = { number: 0, capturedAt, volumes: VOLUMES };
  const other = new RoundStore({ ...pair.standby, directory: `${pair.directory}/other` });
  for (const name of Object.keys(VOLUMES)) {
    await other.keep(round, name, `${pair.live}/${name}`);
    await other.keep(round, name, `${pair.live}/${name}`);
    await pair.store.take(name, `${pair.live}/${name}`);
  }
  assertEquals([await other.read(), await pair.store.read()], [round, undefined]);
  await pair.shell("rm -r ../../in; mv ../../other ../../in");
  const source = { volumes: VOLUMES, directoryOf: (name: string) => `${pair.live}/${name}` };
  await pair.sender.startFromHandover(source, fakeFence({ isEmpty: true }));
  await pair.shell("echo 3 >same");
  await pair.send({ onChunk: (chunk) => assert(!Array.isArray(chunk) || chunk[0] === null) });
  await pair.assertCopy();
});

test("a large file that changes during a first round does not cross twice", async (pair) => {
  await pair.shell("head -c 9000000 /dev/urandom >db; cd ../constructor; seq 4200 | xargs touch");
  const edits = [`echo edit | ${PATCH} of=db`];
  await pair.send({ onChunk: () => pair.sentBytes > MB && pair.shell(edits.pop() ?? ":") });
  assertLess(pair.sentBytes, 12 * MB);
});

test("a standby that is not as the holder remembers it is repaired", async (pair) => {
  await pair.shell("echo 1 >value; touch -d @1 value other");
  await pair.send();
  await pair.shell("cp -a ../../in ../../saved; echo 2 >value; touch -d @1 value");
  await pair.send();
  await pair.restartStandby();
  await pair.shell("rm -r ../../in; mv ../../saved ../../in");
  await pair.send();
  await pair.assertCopy();

  // The regular check finds what no event has shown.
  await pair.shell("mv other stray", pair.copy);
  const { clock } = pair.holder.ports;
  const now = clock.now.bind(clock);
  clock.now = () => now() + 3_600_000;
  await pair.send();
  await untilPasses(async () => assert(!await pair.sender.isCurrent(fakeFence())));
  await untilPasses(() => pair.send().then(() => pair.assertCopy()));
});

test("after a crash, the journal restores every confirmed round and no other", async (pair) => {
  await pair.shell(`${MANY}; cp -r many more; head -c 200000 /dev/urandom >db; ln many/aa twin`);
  await pair.send();
  // What the tree had when it was last synced.
  await pair.shell("cp -a . ../../../synced", pair.copy);
  for (const script of ["mv many moved; ln -s moved many", "rm twin; ln db twin", "rm twin"]) {
    await pair.shell(`${script}; echo "${script}" | ${PATCH} seek=70000 of=db`);
    await pair.send();
  }
  const confirmed = await contentsOf(pair.live);
  await pair.shell("cp -a ../../in ../../crashed; echo unconfirmed >db");
  await pair.send();
  await pair.restartHolder();

  // The tree may have all, none or some of the journal, and the journal any rubbish at its end.
  const damages = [":", "rm -r 1/files; cp -a ../synced 1/files", ": >1/files/moved/ab"];
  for (const [at, damage] of damages.entries()) {
    const rubbish = `head -c 999 ${
      at === 0 ? "/dev/zero" : ".journal"
    } >>rest; cat rest >>.journal`;
    await pair.shell(`cd ../..; rm -r in; cp -a crashed in; cd in; ${damage}; ${rubbish}`);
    pair.store = new RoundStore(pair.standby);
    assertEquals((await pair.store.read())?.number, 4);
    await pair.assertCopy(confirmed);
  }
});

test("a failed round names its remedy, and leaves the complete round alone", async (pair) => {
  const deep = `${"d".repeat(200)}/`.repeat(18);
  await pair.shell(`echo 1 >small; mkdir -p ${deep}`);
  await pair.send();
  const before = await contentsOf(pair.live);
  await pair.shell("echo 2 >small; seq 99999 >big");
  pair.standby.files.room = () => MB / 4;
  await assertRejects(() => pair.send(), Error, "the standby's disk is too full for 1 MiB");
  assertEquals((await pair.standby.files.list(pair.standby.directory)).sort(), ["1", "round.json"]);
  // These take far more room in the tree than in the journal.
  await pair.shell("rm big; seq 99 | split -l 1");
  await assertRejects(() => pair.send(), Error, "the standby's disk is too full");
  pair.standby.files.room = () => Infinity;
  for (const create of ["mkdir", "touch"]) {
    await pair.shell(`${create} ${deep}${"f".repeat(200)}`);
    await assertRejects(() => pair.send(), Error, "shorten or delete it");
    await pair.shell(`rm -r ${deep}f*`);
  }
  await pair.assertCopy(before);

  // The holder needs no space.
  pair.holder.files.room = () => -1;
  await pair.send();
  await pair.assertCopy();
});

test("the side that lacks rsync is named", async (pair) => {
  const { processes } = pair;
  const start = processes.startCommand.bind(processes);
  const tools = { from: `${pair.live}/files`, to: "/run/tools" };
  await pair.shell(
    "for f in sh dd head mktemp rm mv mkdir touch; do ln -s $(command -v $f) .; done",
  );
  for (const side of ["holder", "standby"] as const) {
    const startCommand: typeof start = (program, output) => {
      if (program.cwd !== pair[side].directory) return start(program, output);
      const isolation = { ...program.isolation!, mounts: [...program.isolation!.mounts!, tools] };
      return start({ ...program, isolation, env: { ...program.env, PATH: tools.to } }, output);
    };
    Object.assign(processes, { startCommand });
    await assertRejects(() => pair.send(), Error, `rsync is not installed on the ${side}`);
  }
});

test("a silent standby fails the round", async (pair) => {
  const { clock } = pair.holder.ports;
  const setTimer: Clock["setTimer"] = clock.setTimer.bind(clock);
  clock.setTimer = (delayMs, callback) => setTimer(delayMs / 100, callback);
  const stream = openStream<Json, Json, object>({}, () => new Promise(() => {}));
  await assertRejects(() => pair.send({ open: () => stream }), Error, "standby has not answered");
  assert(await stream.result.catch(() => true));
});

test("a record that is empty or has a later format is left alone", async (pair) => {
  await pair.send();
  const path = `${pair.standby.directory}/round.json`;
  const read = () => JSON.parse(Deno.readTextFileSync(path));
  assertEquals(read().format, 3);
  await pair.disconnect();
  const stored = read();
  assertEquals(stored.format, 1);
  Deno.writeTextFileSync(path, "");
  await assertRejects(() => pair.store.read(), Error, "is damaged");
  Deno.writeTextFileSync(path, JSON.stringify({ ...stored, format: 4 }));
  await assertRejects(() => pair.store.read(), Error, "upgrade");
  await assertRejects(() => pair.send(), Error, "upgrade");
});
