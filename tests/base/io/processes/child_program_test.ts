import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import {
  checkMayRun,
  startChildProgram,
  SystemProcesses,
} from "../../../../lib/base/io/processes/mod.ts";
import { groupSignals } from "../../../../lib/base/io/processes/process_group.ts";
import { processUsage } from "../../../../lib/base/io/processes/process_usage.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isAlive } from "../../../support/is_alive.ts";
import { until } from "../until.ts";
import { Guard, ifShellRuns } from "../../../../lib/base/io/processes/guard.ts";

const ignore = Deno.build.os === "windows";

/** A shell that runs a script, once it has said something in a file; and how it ends. */
async function shell(
  folder: string,
  script: string,
): Promise<{ program: ReturnType<typeof startChildProgram>; ended: Promise<number>; pid: number }> {
  const said = `${folder}/said`;
  const program = startChildProgram(["sh", "-c", script], { SAID: said, COLOUR: "blue" });
  const ended = new Promise<number>((resolve) => program.onEnd(resolve));
  const text = () => {
    try {
      return Deno.readTextFileSync(said);
    } catch {
      return "";
    }
  };
  await until(() => text().endsWith("\n"), "the program says something");
  return { program, ended, pid: Number(text()) };
}

Deno.test({
  name: "a program that a command runs ends with its code, and what it started ends with it",
  ignore,
  fn: () =>
    inFolder(async (folder) => {
      const script = 'sleep 600 & echo $! > "$SAID"; [ "$COLOUR" = blue ] && exit 3';
      const { ended, pid } = await shell(folder, script);
      assertEquals(await ended, 3);
      await until(() => !isAlive(pid), "whoever adopted it has collected it");
    }),
});

Deno.test({
  name: "a signal is passed on to all that a program started, and it may end in its own way",
  ignore,
  fn: () =>
    inFolder(async (folder) => {
      // The child reports its id after it has set its trap: an earlier signal can be lost.
      const child = 'trap "exit 0" TERM; echo $$ > "$SAID"; while :; do sleep 0.01; done';
      const script = `exec 2>/dev/null; trap 'exit 5' TERM; sh -c '${child}' & wait; wait`;
      const { program, ended, pid } = await shell(folder, script);
      program.signal("SIGTERM");
      assertEquals(await ended, 5);
      await until(() => !isAlive(pid), "whoever adopted it has collected it");
    }),
});

Deno.test({
  name: "a program does not outlive us, and leaves no exit handlers when it ends",
  ignore,
  fn: () =>
    inFolder(async (folder) => {
      const { addEventListener, removeEventListener } = globalThis;
      const minding: string[] = [];
      globalThis.addEventListener = ((type: string, callback: () => void) => {
        minding.push(type);
        addEventListener.call(globalThis, type, callback);
      }) as typeof addEventListener;
      globalThis.removeEventListener = ((type: string, callback: () => void) => {
        minding.splice(minding.indexOf(type), 1);
        removeEventListener.call(globalThis, type, callback);
      }) as typeof removeEventListener;
      try {
        const { ended } = await shell(folder, 'echo $$ > "$SAID"; exec sleep 600');
        assertEquals(minding, ["unload", "error", "unhandledrejection"]);
        globalThis.dispatchEvent(new Event("unload"));
        assertEquals([await ended, minding], [137, []]);
      } finally {
        Object.assign(globalThis, { addEventListener, removeEventListener });
      }
    }),
});

Deno.test({
  name: "a program that may not be run is told with the permission",
  permissions: { run: ["cat"] },
  ignore,
  fn() {
    const { code, message } = assertThrows(() => startChildProgram(["sh"], {}), ClusterError);
    assertEquals(code, "NOT_PERMITTED");
    assertStringIncludes(message, "--allow-run=sh");
    const spawn = () => new SystemProcesses().spawn({ command: ["sh"] }, {} as never);
    assertThrows(spawn, ClusterError, "--allow-run=sh");
  },
});

Deno.test({
  name: "a node that may start programs but not `kill` says whom signals reach",
  permissions: { run: ["sh"] },
  ignore,
  fn() {
    const hint = "signals reach only sh, not its children: that needs --allow-run=sh,kill";
    assertEquals([checkMayRun("sh", true), checkMayRun("sh", false)], [hint, undefined]);
    assertEquals(new SystemProcesses().check("sh"), hint);
    assertEquals(groupSignals(), undefined);
    assertThrows(() => checkMayRun("cat", true), ClusterError, "--allow-run=cat");
  },
});

/** Signals a group of one, and then nobody. */
async function signalGroup(): Promise<void> {
  const { pid, status } = new Deno.Command("sleep", { args: ["600"], detached: true }).spawn();
  const group = groupSignals();
  assert(group !== undefined);
  assertEquals([await group.send(pid, "SIGCONT"), await group.send(pid, "SIGTERM")], [true, true]);
  assertEquals((await status).signal, "SIGTERM");
  assertEquals(await group.send(pid, "SIGCONT"), false);
}

Deno.test({
  name: "a process group is signalled by the system, where every program may be run",
  ignore,
  fn: signalGroup,
});

Deno.test({
  name: "a process group is signalled with `kill`, where that is permitted",
  permissions: { run: ["sleep", "kill"] },
  ignore,
  async fn() {
    assertEquals(checkMayRun("sleep", true), undefined);
    await signalGroup();
  },
});

Deno.test({
  name: "usage is not measured where `ps` is not permitted",
  permissions: { run: ["sleep"] },
  ignore,
  async fn() {
    const error = await processUsage([1]).catch((error) => error);
    assertEquals(error.code, "NOT_PERMITTED");
    assertStringIncludes(error.message, "--allow-run=ps");
  },
});

Deno.test({
  name: "a program that a node serves with runs in its folder, or in the node's",
  ignore,
  fn: () =>
    inFolder(async (folder) => {
      for (const [where, expected] of [[{ cwd: folder }, folder], [{}, Deno.cwd()]] as const) {
        const lines: string[] = [];
        await new Promise<void>((resolve) => {
          new SystemProcesses().spawn({ command: ["pwd"], ...where }, {
            ...{ line: (text) => void lines.push(text), tooLong() {}, errorLine() {} },
            ...{ writable() {}, ended: () => resolve() },
          });
        });
        assertEquals(lines.map(Deno.realPathSync), [Deno.realPathSync(expected)]);
      }
    }),
});

const isWindows = Deno.build.os === "windows";

Deno.test({
  name: "without the permission to start a shell nobody is asked for it, and there is no guard",
  permissions: { run: ["git"] },
  fn() {
    const { Command } = Deno;
    let started = 0;
    Deno.Command = class extends Command {
      constructor(...given: ConstructorParameters<typeof Command>) {
        super(...given);
        started++;
      }
    };
    try {
      assertEquals(
        [ifShellRuns(() => new Guard({ signal: "SIGTERM", stopTimeoutMs: 0 })), started],
        [
          undefined,
          0,
        ],
      );
    } finally {
      Deno.Command = Command;
    }
  },
});

Deno.test({
  name: "a guard that is dismissed ends nobody, and is gone",
  ignore: isWindows,
  async fn() {
    const program = new Deno.Command("sleep", { args: ["600"] }).spawn();
    const guard = ifShellRuns(() => new Guard({ signal: "SIGTERM", stopTimeoutMs: 0 }));
    guard?.watch(program.pid);
    await guard?.dismiss();
    assertEquals([guard === undefined, isAlive(program.pid)], [false, true]);
    program.kill("SIGKILL");
    await program.status;
  },
});
