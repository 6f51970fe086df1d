/** Tests programs that are process 1, with one user and with an image's real users. */
import { assert, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { STOP_SIGNALS } from "../../../../lib/base/core/mod.ts";
import { GroupRecord } from "../../../../lib/base/io/processes/mod.ts";
import { programIn } from "../../../../lib/base/io/processes/sandbox_processes.ts";
import { eventually } from "../../../support/eventually.ts";
import { namesIn } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";
import { poll } from "../../../support/polling.ts";
import { type ImageNode, type SandboxOptions, testAsNode, WWW } from "./image_node.ts";

const test = testAsNode.bind(undefined, import.meta);
const HOUR_MS = 3_600_000;
const KINDS = [
  { kind: "one user", image: { user: WWW, isProcessOne: true }, hasImageUsers: false },
  { kind: "real users", image: { user: WWW }, hasImageUsers: true },
];
const IDLE = "while :; do sleep 0.1; done";
/** Its daemon leaves the session, has no mark, and writes `log` for ever. `$0` names it in `ps`. */
const WRITER = `cd /volume; trap ': >saved' USR1
(setsid env -i /bin/sh -c 'trap "" USR1 TERM HUP; while :; do echo >>log; sleep 0.01; done' $0 &)
${IDLE}`;

const OLD_UNSHARE = "process 1 can handle its stop signal with the unshare of util-linux 2.37";

// The test's node is still root here, and has its own mount namespace.
if (Deno.env.get("MUSTER_TEST_NODE")?.startsWith(OLD_UNSHARE)) {
  await outputOf(["mount", "-n", "-t", "tmpfs", "tmpfs", "/usr/local/bin"], "/");
  const script = `#!/bin/sh
case " $* " in *" --fork "*) trap '' INT TERM ;; esac
exec /usr/bin/unshare "$@"`;
  Deno.writeTextFileSync("/usr/local/bin/unshare", script, { mode: 0o755 });
}

/** Starts `WRITER` in a fence, and waits for its first write. */
async function startWriter(node: ImageNode, { image, isolation }: SandboxOptions) {
  let renewed = () => {};
  const subscribe = (subscriber: () => void) => {
    renewed = subscriber;
    return () => {};
  };
  const lease = { leftMs: HOUR_MS, onRenewed: { subscribe } };
  const fence = node.processes.openFence("app", lease);
  const worker = node.spawn("", {
    image: { ...image },
    isolation: { ...isolation, fence: "app" },
    start: { command: ["sh", "-c", WRITER, `writer:${node.folder}`], stopSignal: "SIGUSR1" },
  });
  await eventually("a write", () => namesIn("volume").includes("log"));
  const renew = (leftMs: number) => {
    lease.leftMs = leftMs;
    renewed();
  };
  return { worker, fence, renew };
}

for (const { kind, image, hasImageUsers } of KINDS) {
  const options = { image, isolation: { hasImageUsers } };

  await test(`process 1 leads its session, and its end is reported: ${kind}`, async (node) => {
    const script = "echo $$; cut -d' ' -f4-6 /proc/1/stat; ls /proc/self/fd | xargs; kill 0";
    assertEquals(await node.lines(`${script}; true`, options), ["1", "0 1 1", "0 1 2 3"]);
    for (const code of [3, 130, 141, 143]) {
      const { ended } = node.spawn(`sleep 600 & exit ${code}`, options);
      assertEquals(await ended, { code, signal: null });
    }
    const absent = node.spawn("", { ...options, start: { command: ["/absent"] } });
    assertEquals((await absent.ended).code, 127);
    assertMatch(absent.lines.join(), /\/absent.*only the commands of that image/);

    const worker = node.spawn("echo up; exec sleep 600", options);
    await worker.printed("up");
    const pid = (await programIn(worker.process.pid))!;
    if (namesIn("/proc/self").includes("autogroup")) {
      const autogroup = () => Deno.readTextFileSync(`/proc/${pid}/autogroup`);
      await eventually("a lower priority", () => autogroup().endsWith(" nice 5\n"), [], 60_000);
    }
    Deno.kill(pid, "SIGKILL");
    assertEquals(await worker.ended, { code: null, signal: "SIGKILL" });
  });

  await test(`only process 1 gets the stop signal, once: ${kind}`, async (node) => {
    for (const stopSignal of STOP_SIGNALS) {
      const name = stopSignal.slice("SIG".length);
      const script = `trap 'echo stopping; sleep 0.3; kill -0 $!; exit 7' ${name}
        (trap 'echo child' ${name}; echo up; ${IDLE}) & wait`;
      const worker = node.spawn(script, { ...options, start: { stopSignal } });
      const command = await node.command(script, { ...options, start: { stopSignal } });
      await Promise.all([worker.printed("up"), command.prints("up")]);
      worker.process.kill("TERM");
      command.stop();
      assertEquals([(await worker.ended).code, worker.lines], [7, ["up", "stopping"]]);
      assertEquals([(await command.ended).code, command.text()], [7, "up\nstopping\n"]);
    }
  });

  await test(`a shell that would drop SIGTERM as process 1 passes it on: ${kind}`, async (node) => {
    const server = `trap 'sleep 0.3; echo saved; exit' TERM; echo up; ${IDLE}`;
    const start = { env: { SCRIPT: 'sh -c "$SERVER"; echo next', SERVER: server } };
    await using worker = node.spawn('eval "$SCRIPT"', { ...options, start });
    await worker.printed("up");
    worker.process.kill("TERM");
    await worker.printed("saved");
    await worker.ended;
    assertEquals(worker.lines, ["up", "saved"]);
  });

  await test(`the log says why a process 1 had to be killed: ${kind}`, async (node) => {
    const worker = node.spawn("echo up; exec sleep 600", options);
    await worker.printed("up");
    worker.process.kill("TERM");
    worker.process.kill("KILL");
    await worker.ended;
    assertMatch(
      worker.lines.join(),
      /^up,muster: process 1 did not exit after SIGTERM.*"processOne"/,
    );
  });

  await test(`a pause and a lease hold for the daemons of process 1: ${kind}`, async (node) => {
    const { worker, fence, renew } = await startWriter(node, options);
    const written = () => Deno.statSync("volume/log").size;
    assert(await writersIn(node.folder) >= 2);
    const pause = await fence.pause(HOUR_MS);
    const before = written();
    await fence.mappedInodes();
    assertEquals(written(), before);
    assert(await pause.resume());
    await eventually("a write", () => written() > before);
    await fence.mappedInodes();
    renew(3_000);
    assertEquals((await worker.ended).signal, "SIGKILL");
    assert(fence.isEmpty);
    assertEquals(await writersIn(node.folder), 0);
    assert(namesIn("volume").includes("saved"));
  });

  await test(`a process 1 without node and guard gets time to stop: ${kind}`, async (node) => {
    await new Promise<void>((done) => node.processes.recover("data", () => {}, done));
    const script = `trap 'sleep 0.3; echo saved; exit' TERM; echo up; ${IDLE}`;
    await using worker = node.spawn(script, options);
    await worker.printed("up");
    // In a copy of the record, the node and the guard have ended.
    const [group] = JSON.parse(Deno.readTextFileSync("data/muster.pids"));
    Deno.writeTextFileSync("muster.pids", JSON.stringify([{ ...group, owner: 0, guard: 0 }]));
    await new GroupRecord(".", () => {}).endOrphans();
    assertEquals([(await worker.ended).code, worker.lines], [0, ["up", "saved"]]);
  });

  for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
    await test(`no daemon of process 1 survives ${signal} to its node: ${kind}`, async (node) => {
      const { renew } = await startWriter(node, options);
      if (signal === "SIGSTOP") renew(3_000);
      // This process has written to its guards when it has written to another pipe afterwards.
      await node.lines("true");
      Deno.kill(Deno.pid, signal);
    }, async (node, folder) => {
      const hasLog = () => namesIn(folder).includes("volume") && has(folder, "log");
      await eventually("a write", hasLog, [], 60_000);
      await poll("the end of the writers", async () => await writersIn(folder) === 0);
      assert(has(folder, "saved"));
      if (signal === "SIGSTOP") node.kill("SIGKILL");
      assertNotEquals((await node.status).signal, null);
    });
  }
}

await test(OLD_UNSHARE, async (node) => {
  const ignored = (isProcessOne: boolean) =>
    node.lines("exec grep SigIgn /proc/self/status", { image: { isProcessOne } });
  assertEquals(await ignored(true), await ignored(false));
  await using worker = node.spawn(`trap 'exit 7' TERM; echo up; ${IDLE}`);
  await worker.printed("up");
  worker.process.kill("TERM");
  assertEquals((await worker.ended).code, 7);
});

/** How many processes run `WRITER` or its daemon for the node in `folder`. */
async function writersIn(folder: string): Promise<number> {
  // With the brackets, `grep` does not find itself.
  const script = 'grep -ls "[w]riter:$1" /proc/[0-9]*/cmdline | wc -l';
  return Number(await outputOf(["sh", "-c", script, "sh", folder], folder));
}

function has(folder: string, name: string): boolean {
  return namesIn(`${folder}/volume`).includes(name);
}
