import { assert, assertEquals, assertLess, assertRejects } from "@std/assert";
import {
  type Clock,
  isJsonObject,
  type Json,
  type ProcessFence,
} from "../../../../../lib/base/core/mod.ts";
import { openStream } from "../../../../../lib/base/streams/mod.ts";
import { RoundSender, RoundStore } from "../../../../../lib/hosting/apps/standby/rounds/mod.ts";
import { contentsOf, fakeFence, NEEDS_RSYNC, Pair, VOLUMES } from "./pair.ts";

const MB = 1_000_000;
/** Enough files to be sent before the pause. */
const MANY = "mkdir many; head -c 3000000 /dev/urandom | split -b 10000 - many/";

function test(name: string, body: (pair: Pair) => Promise<void>): void {
  Deno.test(name, NEEDS_RSYNC, async () => {
    await using pair = await Pair.create();
    await body(pair);
  });
}

/** Sets the holder's clock ahead, so that no file counts as just changed. */
function skipAhead({ holder }: Pair): void {
  holder.ports.clock.wallTime = () => Date.now() + 60_000;
}

function isRequest(chunk: Json, op: string): boolean {
  return isJsonObject(chunk) && chunk["op"] === op;
}

/** A fence whose programs act just before each pause, and just after it. */
function around(before: () => unknown, after: () => unknown = () => {}): ProcessFence {
  const resume = () => Promise.try(after).then(() => true);
  return fakeFence({ pause: () => Promise.try(before).then(() => ({ resume })) });
}

test("a round has the moment of its pause, whatever happens before and after", async (pair) => {
  await pair.shell(`${MANY}; head -c 9000000 /dev/urandom >large`);
  await pair.send();
  for (const script of ["echo >>large", "ln large link", "mv large moved; mkdir large"]) {
    await pair.shell("rm -f link; echo >>large; touch journal");
    let expected;
    const before = async () => {
      await pair.shell(script);
      expected = await contentsOf(pair.live);
    };
    await pair.send({ fence: around(before, () => pair.shell("rm journal; echo >>many/aa")) });
    await pair.assertCopy(expected);
  }
});

test("quiet files may change and vanish while they are sent", async (pair) => {
  skipAhead(pair);
  await pair.shell(`${MANY}; mkdir -p gone/deep away; touch gone/deep/file away/file`);
  const steps = [
    { op: "rsync", script: "rm -r gone many/ab; echo >>many/aa; mv away elsewhere" },
    { op: "list", script: "mv elsewhere away; echo >>many/ac" },
  ];
  await pair.send({
    async onChunk(chunk) {
      if (steps[0] && isRequest(chunk, steps[0].op)) await pair.shell(steps.shift()!.script);
    },
  });
  assertEquals(steps, []);
  await pair.assertCopy();
});

test("writes through a mapping arrive, also once it is gone", async (pair) => {
  skipAhead(pair);
  await pair.shell("echo 0 >mapped");
  const script = `import mmap, os, sys
mapping = mmap.mmap(os.open("mapped", os.O_RDWR), 0)
for line in sys.stdin.buffer:
    mapping[:] = line
    print("written", flush=True)`;
  using fence = pair.processes.openFence("app", {
    leftMs: 600_000,
    onRenewed: { subscribe: () => () => {} },
  });
  const cwd = `${pair.live}/files`;
  let written = Promise.withResolvers<string>();
  const program = await pair.processes.startCommand({
    command: ["python3", "-c", script],
    cwd,
    isolation: { release: cwd, home: cwd, volumes: [], fence: "app" },
  }, { line: (text) => written.resolve(text) });
  const write = async (digit: number) => {
    written = Promise.withResolvers();
    await program.write(new TextEncoder().encode(`${digit}\n`));
    assertEquals(await written.promise, "written");
  };
  const copied = () => Number(Deno.readTextFileSync(`${pair.copy}/files/mapped`));

  // A second write to a page sets no ctime, if it comes before the standby syncs this same disk.
  await write(1);
  await pair.send({ fence, verify: () => write(2) });
  await pair.send({ fence });
  assertEquals(copied(), 2);
  const { pausedMs, capturedAt } = await pair.send({ fence });
  assertEquals([pausedMs, pair.sentBytes], [0, 0]);
  assertEquals(await pair.store.read(), { number: 3, capturedAt, volumes: VOLUMES });

  await write(3);
  await pair.send({ fence, verify: () => write(4) });
  assertEquals(copied(), 3);
  program.end();
  await program.ended;
  await pair.send({ fence });
  assertEquals(copied(), 4);
});

test("no file crosses twice after an interruption, a restart or a handover", async (pair) => {
  skipAhead(pair);
  await pair.shell(`${MANY}; head -c 12000000 /dev/urandom >video; echo 1 >same; ln same twin`);
  await assertRejects(() => pair.send({ onChunk: () => assertLess(pair.sentBytes, 11 * MB) }));
  assertEquals(await pair.store.read(), undefined);
  const { capturedAt } = await pair.send();
  assertLess(pair.sentBytes, 11 * MB);

  const round = { number: 0, capturedAt, volumes: VOLUMES };
  const other = new RoundStore({ ...pair.standby, directory: `${pair.directory}/other` });
  for (const name of Object.keys(VOLUMES)) {
    await other.keep(round, name, `${pair.live}/${name}`);
    await other.keep(round, name, `${pair.live}/${name}`);
    await pair.store.take(name, `${pair.live}/${name}`);
  }
  assertEquals([await other.read(), await pair.store.read()], [round, undefined]);
  await pair.shell("rm -r ../../in; mv ../../other ../../in");
  // Neither sizes nor times show these changes.
  await pair.shell("cp -p same new; mv new twin; touch -r many/aa many/ab; cp -p many/aa time");
  await pair.shell("cat many/ac >many/aa; touch -r time many/aa");
  pair.sender = new RoundSender(pair.holder);
  pair.standby.files.room = () => MB;
  await pair.send();
  assertLess(pair.sentBytes, MB / 4);
  await pair.assertCopy();
});

test("a standby that is not as the holder remembers it is repaired", async (pair) => {
  skipAhead(pair);
  await pair.shell("echo 1 >value; touch -d @1 value other");
  await pair.send();
  await pair.shell("cp -a ../../in ../../saved; echo 2 >value; touch -d @1 value");
  const receive = pair.store.receive.bind(pair.store);
  pair.store.receive = (...args) => receive(...args).then(() => Promise.reject(new Error("lost")));
  await assertRejects(() => pair.send(), Error, "lost");
  pair.store.receive = receive;
  await pair.send();

  await pair.shell("rm -r ../../in; mv ../../saved ../../in");
  pair.store = new RoundStore(pair.standby);
  await pair.send();
  await pair.assertCopy();

  await pair.shell("mv other stray", pair.copy);
  await pair.shell("touch new");
  await assertRejects(() => pair.send(), Error, "the next round repairs them");
  await pair.send();
  await pair.assertCopy();
});

test("a failed round names its remedy, and leaves the complete round alone", async (pair) => {
  await pair.shell("echo 1 >small; seq 9999 >big");
  await pair.send();
  const before = await contentsOf(pair.live);
  await pair.shell("echo 2 >small; seq 99999 >big");
  const mappedInodes = () =>
    Promise.resolve(new Set([String(Deno.statSync(`${pair.live}/files/big`).ino)]));
  const fails = (message: string, fence = fakeFence({ mappedInodes })) =>
    assertRejects(() => pair.send({ fence }), Error, message);

  const tooShort = '"files/big" (1 MiB): raise "standby.pauseMs", or keep changing files smaller';
  const pause = () => Promise.resolve({ resume: () => Promise.resolve(false) });
  await fails(tooShort, fakeFence({ mappedInodes, pause }));
  // The disk fills once rsync has been allowed to start.
  const rooms = [MB, MB];
  pair.standby.files.room = () => rooms.shift() ?? -1;
  await fails("the standby's disk is too full for 1 MiB");
  assertEquals((await pair.standby.files.list(pair.standby.directory)).sort(), ["1", "round.json"]);
  pair.standby.files.room = () => Infinity;
  pair.holder.files.room = () => -1;
  await fails("the holder's disk is too full");
  assertEquals(await pair.holder.files.list(pair.holder.directory), []);
  await pair.shell(`mkdir -p ${`${"d".repeat(200)}/`.repeat(25)}`);
  await fails("shorten or delete it");
  await pair.shell("rm -r d*");
  await pair.assertCopy(before);

  // A drain needs no space on the holder.
  await pair.send({ fence: fakeFence({ isEmpty: true }) });
  await pair.assertCopy();
});

test("the side that lacks rsync is named", async (pair) => {
  const { processes } = pair;
  const start = processes.startCommand.bind(processes);
  const tools = { from: `${pair.live}/files`, to: "/run/tools" };
  await pair.shell("ln -s /bin/sh /bin/dd /usr/bin/head .");
  for (const side of ["holder", "standby"] as const) {
    const startCommand: typeof start = (program, output) => {
      if (program.cwd !== pair[side].directory) return start(program, output);
      const isolation = { ...program.isolation!, mounts: [tools] };
      return start({ ...program, isolation, env: { PATH: tools.to } }, output);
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
