/** Changes at the worst moment of a round, changes without events, and unusual hosts. */
import { assert, assertEquals, assertLess, assertRejects } from "@std/assert";
import { ASYNC_IO, type ProcessFence } from "../../../../../lib/base/core/mod.ts";
import { Captures } from "../../../../../lib/hosting/apps/standby/rounds/capture.ts";
import { RoundSender, RoundStore } from "../../../../../lib/hosting/apps/standby/rounds/mod.ts";
import { inject } from "../../deploy_world.ts";
import { contentsOf, fakeFence, type Pair, pairTest as test } from "./pair.ts";

/** A Python program in the volume `files`, under a real fence. */
async function startProgram(pair: Pair, script: string) {
  const lease = { leftMs: 600_000, onRenewed: { subscribe: () => () => {} } };
  const fence = pair.processes.openFence("app", lease);
  const cwd = `${pair.live}/files`;
  let answered = Promise.withResolvers<string>();
  const program = await pair.processes.startCommand({
    command: ["python3", "-uc", script],
    cwd,
    isolation: { release: cwd, home: cwd, volumes: [], fence: "app" },
  }, { line: (text) => answered.resolve(text) });
  return {
    fence,
    async ask(line: string) {
      answered = Promise.withResolvers();
      await program.write(new TextEncoder().encode(`${line}\n`));
      assertEquals(await answered.promise, "done");
    },
    async [Symbol.asyncDispose]() {
      program.stop();
      await program.ended;
      fence[Symbol.dispose]();
    },
  };
}

/**
 * Has each round end in a pause, and runs `change` before its other passes. A real writer may get
 * no processor during a pass, which is then one moment after all.
 */
function neverAtRest(change?: () => Promise<unknown>): Disposable {
  return inject(Captures.prototype, "capture", (capture) => {
    return function (this: Captures, order, passes) {
      const pass = async (isPaused: boolean) => {
        if (isPaused) return await passes.pass(true);
        await change?.();
        return { ...await passes.pass(false), isMoment: false, readMs: 10 };
      };
      return capture.call(this, order, { ...passes, pass });
    };
  });
}

/** Keeps two large files and the name of a third in step, as a database does with its log. */
const BUSY = `import os, sys, time
sys.stdin.readline()
log, table = [os.open(name, os.O_RDWR) for name in ["wal", "table"]]
print("done")
count = 0
while True:
    count += 1
    if count % 3 == 0: time.sleep(0.0005)
    os.pwrite(log, b"%9d" % count, 0)
    os.pwrite(table, b"%9d" % count, 11_000_000)
    os.rename("at-%d" % (count - 1), "at-%d" % count)`;
const BUSY_FILES = "head -c 12000000 /dev/zero | tee wal >table; mkdir at-0; echo 1 >at-0/file";

test("a round is one moment, though the programs never rest", async (pair) => {
  await pair.shell(BUSY_FILES);
  await using program = await startProgram(pair, BUSY);
  await program.ask("");
  let pauses = 0;
  for (let round = 0; round < 4 || pauses === 0; round++) {
    pauses += Number((await pair.send({ fence: program.fence })).pausedMs > 0);
    const script = "head -c 9 wal; echo; tail -c +11000001 table | head -c 9; echo; echo at-*/file";
    const [log = 0, table = 0, name = 0, ...rest] = (await pair.shell(script, pair.copy))
      .match(/\d+/g)!.map(Number);
    assert(log >= table && table >= name && log <= name + 1, `${log}, ${table}, ${name}`);
    assertEquals(rest, []);
  }
});

test("programs are not paused again for a round that cannot finish", async (pair) => {
  await pair.shell(BUSY_FILES);
  await pair.send();
  const before = await contentsOf(pair.live);
  using _busy = neverAtRest(() => pair.shell("date +%N | dd of=table conv=notrunc status=none"));
  let pauses = 0;
  const fence = fakeFence({
    pause: () => Promise.reject(new Error(`pause ${++pauses} has failed`)),
  });
  const fails = (message: string, pauseMs: number) =>
    assertRejects(() => pair.send({ fence, pauseMs }), Error, message);
  await fails('(12 MiB): raise "standby.pauseMs", or keep changing files smaller', 1);
  assertEquals(pauses, 0);
  // Each failure halves what may be left for a pause.
  while (await pair.send({ fence, pauseMs: 1_000 }).catch((e) => /has failed/.test(e.message))) {
    assert(pauses < 12);
  }
  const { clock } = pair.holder.ports;
  const now = clock.now.bind(clock);
  clock.now = () => now() + 3_600_000;
  await fails(`pause ${pauses + 1} has failed`, 60_000);
  await pair.assertCopy(before);
});

/** Writes each line to a file through a mapping, or to another by asynchronous I/O. */
const SILENT = `import ctypes, mmap, os, platform, struct, sys
call = ctypes.CDLL(None).syscall
setup, submit, wait = (206, 209, 208) if platform.machine() == "x86_64" else (0, 2, 4)
mapping = mmap.mmap(os.open("mapped", os.O_RDWR), 0)
queued = os.open("queued", os.O_RDWR)
ring = ctypes.c_ulong()
assert call(setup, 1, ctypes.byref(ring)) == 0
for line in sys.stdin.buffer:
    mapping[:] = line
    data = ctypes.create_string_buffer(line)
    fields = (0, 0, 0, 1, 0, queued, ctypes.addressof(data), len(line), 0, 0, 0, 0)
    request = ctypes.create_string_buffer(struct.pack("QIIHhIQQqQII", *fields))
    assert call(submit, ring, 1, ctypes.byref(ctypes.c_void_p(ctypes.addressof(request)))) == 1
    assert call(wait, ring, 1, 1, ctypes.create_string_buffer(32), None) == 1
    print("done")`;

for (const hasFence of [true, false]) {
  test(`writes that cause no event arrive ${hasFence ? "in a round" : "in a move"}`, async (pair) => {
    await pair.shell("echo 0 | tee mapped >queued");
    const copied = async () => (await pair.shell("cat mapped queued", pair.copy)).match(/\d/g);
    {
      await using program = await startProgram(pair, SILENT);
      const fence: ProcessFence | undefined = hasFence ? program.fence : undefined;
      await program.ask("1");
      // A second write to a page sets no ctime.
      await pair.send({ fence, verify: () => program.ask("2") });
      if (fence) {
        assert(!await pair.sender.isCurrent(fence));
        await pair.send({ fence });
        assertEquals(await copied(), ["2", "2"]);
        assert(await pair.sender.isCurrent(fence));
      }
      await program.ask("3");
    }
    await pair.send({ fence: hasFence ? fakeFence() : undefined });
    assertEquals(await copied(), ["3", "3"]);
  });
}

test("the ring of asynchronous I/O that nginx always opens does not count", async (pair) => {
  await pair.shell("echo 0 | tee mapped >queued");
  for (const name of ["mariadbd", "nginx"]) {
    const rename = `with open("/proc/self/comm", "w") as comm: comm.write("${name}")`;
    await using program = await startProgram(pair, `${rename}\n${SILENT}`);
    await program.ask("1");
    const found = await program.fence.mappedInodes();
    assert(found.has(String(Deno.statSync(`${pair.live}/files/mapped`).ino)));
    assertEquals(found.has(ASYNC_IO), name !== "nginx");
  }
});

test("directories may be renamed before they are watched, and swap while they are sent", async (pair) => {
  await pair.shell(
    "mkdir -p a/in b/in; echo a >a/in/file; echo b >b/in/file; echo 1 >one; ln one two",
  );
  await pair.send();
  await pair.shell("mkdir new; mv new kept; mkdir new; mv a c; ln -s c a; echo c >>a/in/file");
  await pair.shell("head -c 3000000 /dev/urandom >b/in/large; mv b d; mv d b");
  const steps = ["mv b d; mv c b; mv d c", "mv b d; mv c b; mv d c"];
  await pair.send({ onChunk: () => steps.length > 0 && pair.shell(steps.pop()!) });
  await pair.assertCopy();
  // No event names the link that is left.
  await pair.shell("touch kept/1 new/2 b/in/3 c/in/4; echo 2 >two; rm two");
  await pair.send();
  await pair.assertCopy();
});

test("without enough watches, only moves succeed, until the limit is raised", async (pair) => {
  const start = pair.processes.startCommand.bind(pair.processes);
  let watches = 3;
  const startCommand: typeof start = (program, output) => {
    const limit = `echo ${watches} >/proc/sys/user/max_inotify_watches && exec "$@"`;
    const command = ["unshare", "-Ur", "sh", "-c", limit, "sh", ...program.command];
    return start({ ...program, command, isolation: undefined }, output);
  };
  // Neither side has a sandbox, as on nodes without --isolate.
  pair.sender = new RoundSender({ ...pair.holder, isIsolated: false });
  pair.store = new RoundStore({ ...pair.standby, isIsolated: false });
  Object.assign(pair.processes, { startCommand });
  await pair.shell("mkdir a b c d; touch a/1 b/1 c/1 d/1");
  await assertRejects(() => pair.send(), Error, "fs.inotify.max_user_watches");
  await pair.send({ fence: undefined });
  await pair.shell("echo 2 | tee a/1 b/1 c/1 >d/1");
  await pair.send({ fence: undefined, isFinal: true });
  await pair.assertCopy();

  await assertRejects(() => pair.send(), Error, "fs.inotify.max_user_watches");
  watches = 99;
  await pair.send();
});

test("read-only directories need no nested user namespace", async (pair) => {
  const start = pair.processes.startCommand.bind(pair.processes);
  const startCommand: typeof start = (program, output) => {
    const command = program.command.map((word) => word.replace("unshare", "false"));
    return start({ ...program, command }, output);
  };
  Object.assign(pair.processes, { startCommand });
  await pair.shell("mkdir -p a/b; seq 9 | tee a/old a/b/old >fixed; chmod 555 a a/b fixed");
  await pair.send();
  await pair.shell("chmod 755 a a/b fixed; rm -r a/*; seq 8 | tee a/new >fixed; chmod 555 a fixed");
  await pair.send();
  await pair.shell("chmod 755 fixed; seq 7 >fixed; chmod 555 fixed");
  await pair.send();
  await pair.assertCopy();
});

test("a large file that only grows is not read in the pause, but its edits arrive", async (pair) => {
  await pair.shell("head -c 40000000 /dev/zero >upload");
  const send = async (script: string) => {
    await pair.shell(`${script}; echo more >>upload`);
    await pair.send();
    await pair.shell(`cmp upload '${pair.copy}/files/upload'`);
  };
  for (const script of [":", ":", "echo edit | dd of=upload bs=1M seek=9 conv=notrunc", ":"]) {
    await send(script);
  }
  const readBytes = async () => {
    const io = await pair.shell(
      `cat $(pgrep -g ${pair.started.holder[0]!.pid} | sed 's|.*|/proc/&/io|')`,
    );
    return [...io.matchAll(/rchar: (\d+)/g)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  };
  let readInPause: number | undefined;
  const pause = async () => {
    await pair.shell("echo more >>upload");
    const before = await readBytes();
    return { resume: async () => (readInPause ??= await readBytes() - before, true) };
  };
  // The passes before the pause find it as it was, as between two pieces of a slow upload.
  await pair.shell(": >>upload");
  using _busy = neverAtRest();
  await pair.send({ fence: fakeFence({ pause }) });
  assertLess(readInPause ?? Infinity, 10_000_000);
  await pair.assertCopy();
});

test("an upload that gets its final name during a round costs no second pause", async (pair) => {
  await pair.shell("mkdir parts; head -c 9000000 /dev/zero | tee parts/one >two");
  const grow = () => pair.shell("echo more | tee -a parts/one >>two");
  for (let round = 0; round < 2; round++) await grow().then(() => pair.send());
  await grow();
  let pauses = 0;
  const pause = async () => {
    if (++pauses === 1) await pair.shell("mv parts whole; mv two done");
    return { resume: () => Promise.resolve(true) };
  };
  using _busy = neverAtRest();
  await pair.send({ fence: fakeFence({ pause }) });
  assertEquals(pauses, 1);
  await pair.assertCopy();
});
