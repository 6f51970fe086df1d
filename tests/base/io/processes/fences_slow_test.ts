import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { CannotRun, type ProgramEnd } from "../../../../lib/base/core/mod.ts";
import { outputOf, processTable } from "../../../../lib/base/io/processes/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { eventually } from "../../../support/eventually.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { FencedMachine, HOUR_MS, WRITER } from "./fenced_machine.ts";

const window = { columns: 80, rows: 24 };

function test(name: string, body: (machine: FencedMachine) => Promise<void>) {
  Deno.test(name, NEEDS_BUBBLEWRAP, () =>
    inFolder(async (folder) => {
      await using machine = new FencedMachine(folder);
      await machine.isolate();
      await body(machine);
    }));
}

/** Checks that nothing is written during a pause. Listing the host's processes passes the time. */
async function pauseOnce(machine: FencedMachine): Promise<void> {
  const pause = await machine.fence.pause(HOUR_MS);
  const before = machine.written;
  await processTable();
  const after = machine.written;
  assertEquals([after, await pause.resume(), await pause.resume()], [before, true, true]);
}

/** Runs `fenced_machine.ts` as a program. */
function startNode({ folder }: FencedMachine, argument: string): Deno.ChildProcess {
  const permissions = ["read", "write", "run", "env"].map((name) => `--allow-${name}`);
  const args = [
    "run",
    ...permissions,
    import.meta.resolve("./fenced_machine.ts"),
    folder,
    argument,
  ];
  return new Deno.Command(Deno.execPath(), { args, stdout: "piped" }).spawn();
}

/** The leader of the shells with which a node is pausing. */
async function pauseShellOf(node: number): Promise<number | undefined> {
  for (const { pid } of (await processTable()).filter(({ parent }) => parent === node)) {
    const words = await outputOf("cat", [`/proc/${pid}/cmdline`]).catch(() => "");
    if (words.includes("muster-pause")) return pid;
  }
  return undefined;
}

test("the end of a fence's lease kills every process, and none starts", async (machine) => {
  for (const leftMs of [0, 1]) {
    machine.renew(HOUR_MS);
    const script = `exec 9>lock; flock -n 9 && setsid env -i sh -c '${WRITER}'`;
    const command = await machine.start(script, { lease: { leftMs: HOUR_MS } });
    await machine.writes();
    assert(!machine.fence.isEmpty);
    machine.renew(leftMs);
    assertEquals((await command.ended).signal, "SIGKILL");
    await eventually("an empty fence", () => machine.fence.isEmpty);
  }
  machine.renew(0);
  await assertRejects(() => machine.start("true"), CannotRun, "no lease");
  machine.renew(HOUR_MS);
  await (await machine.start(WRITER, { lease: { leftMs: 1 } })).ended;
  machine.fence[Symbol.dispose]();
  await assertRejects(() => machine.start("true"), CannotRun, "no lease");
});

test("a worker gets its stop signal before the lease ends, and is killed then", async (machine) => {
  const { promise: ended, resolve } = Promise.withResolvers<ProgramEnd>();
  machine.spawnWorker(resolve);
  const command = await machine.start(`trap ': >finished' TERM; echo up; ${WRITER}`);
  await command.prints("up");
  await eventually("the worker", () => machine.has("started"));
  machine.renew(2_001);
  assertEquals([(await ended).signal, (await command.ended).signal], ["SIGKILL", "SIGKILL"]);
  assertEquals([machine.has("saved"), machine.has("finished")], [true, false]);

  // A renewal after the signal comes too late.
  for (const name of ["started", "saved"]) Deno.removeSync(`${machine.isolation.release}/${name}`);
  machine.renew(HOUR_MS);
  const halfStopped = new Promise<ProgramEnd>((resolve) => machine.spawnWorker(resolve));
  await eventually("the worker", () => machine.has("started"));
  machine.renew(2_001);
  await eventually("the signal", () => machine.has("saved"));
  machine.renew(HOUR_MS);
  assertEquals((await halfStopped).signal, "SIGKILL");
});

test("a worker gets its stop signal when its node dies, and is killed soon", async (machine) => {
  const node = startNode(machine, "worker");
  await eventually("the worker", () => machine.has("started"));
  node.kill("SIGKILL");
  await node.output();
  await (await machine.start("flock lock true")).ended;
  assert(machine.has("saved"));
});

test("a pause stops daemons, forks and nested sandboxes, also as they start", async (machine) => {
  const busy = "while :; do sh -c 'echo >>log'; done";
  const scripts = [
    `(setsid env -i sh -c "${busy}" &); read -r _`,
    `printf ') T\\nState:\\tT\\r\\377' >/proc/self/comm; ${WRITER}`,
    `unshare --user --pid --fork sh -c "${busy}"`,
  ];
  for (const script of scripts) {
    await machine.start(script);
    await pauseOnce(machine);
  }
  for (let round = 0; round < 5; round++) {
    await machine.writes();
    await pauseOnce(machine);
  }
});

test("a program in a graceful stop is paused, and keeps its time", async (machine) => {
  const script = `finish() { (${WRITER}) & read -r _; kill -9 $!; exit 7; }
    trap finish TERM; echo up; while :; do sleep 0.05; done`;
  const command = await machine.start(script);
  await command.prints("up");
  Deno.kill(-command.pid, "SIGTERM");
  await machine.writes();
  await pauseOnce(machine);
  await command.type("\n");
  assertEquals((await command.ended).code, 7);
});

test("threads, a parent in vfork and shared mappings are all found", async (machine) => {
  const program = `import ctypes, mmap, os, threading, time
def write():
    while True: os.write(log, b"x"); time.sleep(0.001)
def mapped(name, access):
    file = os.open(name, os.O_RDWR | os.O_CREAT); os.ftruncate(file, 1)
    return mmap.mmap(file, 1, access=access)
libc = ctypes.CDLL(None)
libc.prctl(4, 0)  # PR_SET_DUMPABLE
log = os.open("log", os.O_WRONLY)
maps = [mapped("shared", mmap.ACCESS_WRITE), mapped("private", mmap.ACCESS_COPY)]
threading.Thread(target=write).start()
# The child blocks on the FIFO before its exec.
os.mkfifo("fifo")
actions = ctypes.create_string_buffer(256)
libc.posix_spawn_file_actions_addopen(actions, 20, b"forked", os.O_CREAT, 0o600)
libc.posix_spawn_file_actions_addopen(actions, 21, b"fifo", 0, 0)
libc.posix_spawn(None, b"/bin/true", actions, None, (ctypes.c_char_p * 2)(b"true"), None)`;
  const { release } = machine.isolation;
  await machine.start("", {}, { command: ["/usr/bin/python3", "-c", program] });
  const hasForked = () => Deno.readDirSync(release).some(({ name }) => name === "forked");
  await eventually("the child", hasForked);
  await pauseOnce(machine);
  await machine.writes();
  const expected = new Set([String(Deno.statSync(`${release}/shared`).ino)]);
  assertEquals(await machine.fence.mappedInodes(), expected);
  const pause = await machine.fence.pause(HOUR_MS);
  assertEquals([await machine.fence.mappedInodes(), await pause.resume()], [expected, true]);
});

test("a terminal and its jobs do not notice a pause", async (machine) => {
  const shell = await machine.start("exec bash --norc", { window });
  await pauseOnce(machine);
  await shell.type(`script -qc '${WRITER}' /dev/null\n`);
  for (let round = 0; round < 3; round++) {
    await machine.writes();
    await pauseOnce(machine);
  }
  // Only a running script(1) passes the keys on, and only then does the terminal echo them.
  await shell.type("echoed");
  await shell.prints("echoed");
  assertNotMatch(shell.text(), /Stopped/);
  const brief = await machine.start("echo up; read -r _; exit 7", { window });
  await brief.prints("up");
  await brief.type("\n");
  // The pause may not count, since the node kills what is left of a command that has exited.
  await (await machine.fence.pause(HOUR_MS)).resume();
  assertEquals((await brief.ended).code, 7);
});

test("a process that was stopped before a pause stays stopped", async (machine) => {
  const command = await machine.start(`sleep 600 & kill -STOP $!
    until grep -q stopped /proc/$!/status; do :; done
    echo up; read -r _; grep State /proc/$!/status; kill -9 $!`);
  await command.prints("up");
  await pauseOnce(machine);
  await command.type("\n");
  await command.ended;
  assertMatch(command.text(), /stopped/);
});

test("a new sandbox waits for a pause, and a process that ran spoils it", async (machine) => {
  const first = await machine.fence.pause(HOUR_MS);
  const starting = machine.start(WRITER);
  const isolation = { release: machine.isolation.release, home: machine.isolation.home };
  await (await machine.start("true", {}, { isolation: { ...isolation, volumes: [] } })).ended;
  assertEquals([machine.written, await first.resume()], [0, true]);
  const { pid } = await starting;
  const second = await machine.fence.pause(HOUR_MS);
  Deno.kill(-pid, "SIGCONT");
  await machine.writes();
  Deno.kill(-pid, "SIGSTOP");
  assertEquals(await second.resume(), false);
});

test("no program stays paused when the node or its shells are frozen or killed", async (machine) => {
  const cases = [
    { limitMs: 300, kills: "nothing" },
    { limitMs: 500, kills: "the first shell" },
    { limitMs: HOUR_MS, kills: "all shells" },
  ];
  for (const { limitMs, kills } of cases) {
    const node = startNode(machine, String(limitMs));
    try {
      for await (const _ of node.stdout) break;
      const shell = await pauseShellOf(node.pid);
      if (shell && kills === "the first shell") Deno.kill(shell, "SIGKILL");
      if (kills === "all shells") Deno.kill(-shell!, "SIGKILL");
      const before = machine.written;
      await eventually(`a write after killing ${kills}`, () => {
        if (kills === "all shells") node.kill("SIGCONT");
        return machine.written > before;
      });
    } finally {
      node.kill("SIGKILL");
      await node.status;
    }
    await (await machine.start("flock lock true")).ended;
  }
});

test("a running worker can be moved into a fence, and out of it", async (machine) => {
  const { promise: ended, resolve } = Promise.withResolvers<ProgramEnd>();
  const pid = machine.spawnWorker(resolve, { ...machine.isolation, fence: undefined });
  await machine.writes();
  assert(machine.fence.isEmpty);
  await machine.processes.setFence(pid, "app");
  assert(!machine.fence.isEmpty);
  await machine.processes.setFence(pid, undefined);
  // The lease's end kills this command, and so would have killed the worker too.
  const command = await machine.start("sleep 9999");
  machine.renew(1);
  await command.ended;
  machine.renew(0);
  await machine.writes();
  assert(!machine.has("saved"));
  await assertRejects(() => machine.processes.setFence(pid, "app"), Error, "no lease");
  machine.renew(HOUR_MS);
  await machine.processes.setFence(pid, "app");
  machine.renew(1);
  assertEquals((await ended).signal, "SIGKILL");
});
