import { assertEquals, assertThrows } from "@std/assert";
import { CannotRun, ClusterError, PROGRAM_GRACE_MS } from "../../../../lib/base/core/mod.ts";
import { cannotRun, checkMayRun, notPermitted } from "../../../../lib/base/io/processes/may_run.ts";
import { endGroup } from "../../../../lib/base/io/processes/group_exit.ts";
import { groupSignals } from "../../../../lib/base/io/processes/process_group.ts";
import { played } from "../../../support/played_runtime.ts";
import { HeldTime } from "../../../support/held_time.ts";

/** Ends a group whose members live for so long; gives the signals that it got, and when. */
async function ended(
  livesMs: number,
  wasAsked: boolean,
  isZombie = false,
): Promise<[signal: string, at: number][]> {
  using time = new HeldTime();
  const begunAt = time.now;
  const signals: [string, number][] = [];
  const group = {
    send: (leader: number, signal: Deno.Signal) => {
      assertEquals(leader, 7);
      signals.push([signal, time.now - begunAt]);
      return Promise.resolve(time.now - begunAt < livesMs);
    },
  };
  let isOver = false;
  const list = () => isZombie ? Promise.resolve([]) : Promise.reject(new Error("no ps"));
  const ending = endGroup(group, 7, wasAsked, PROGRAM_GRACE_MS, list).then(() => isOver = true);
  while (!isOver) {
    for (let step = 0; step < 10; step++) await null;
    time.pass(time.due[0] ?? 0);
  }
  await ending;
  return signals;
}

Deno.test("leftover processes get SIGTERM, are polled, and are killed after the timeout", async () => {
  assertEquals(await ended(0, false), [["SIGTERM", 0]]);
  assertEquals(await ended(0, true), [["SIGCONT", 0]], "twice would mean at once to many");
  assertEquals(await ended(30, false), [
    ["SIGTERM", 0],
    ["SIGCONT", 0],
    ["SIGCONT", 20],
    ["SIGCONT", 40],
  ]);
  const stubborn = await ended(Infinity, false);
  assertEquals((await ended(Infinity, false, true)).at(-1), ["SIGCONT", 20], "only zombies");
  assertEquals(stubborn.find(([signal]) => signal === "SIGKILL"), ["SIGKILL", PROGRAM_GRACE_MS]);
  assertEquals(stubborn.filter(([signal]) => signal !== "SIGCONT").length, 2);
});

Deno.test("why a program cannot be started is told in words, with the exit code that shells have for it", () => {
  const { NotFound, PermissionDenied } = Deno.errors;
  const table: [
    program: string,
    error: Error,
    cwd: string | undefined,
    why: string,
    code: number,
  ][] = [
    ["a", new NotFound("os error 2"), undefined, "there is no such program", 127],
    ["a", new NotFound("os error 2"), "/b", "there is no such program, or no directory /b", 127],
    [
      ...["a b", new NotFound("os error 2"), undefined] as const,
      ...[
        "there is no such program; pass its arguments separately from its name, or run it with sh -c",
        127,
      ] as const,
    ],
    [
      "a",
      new PermissionDenied("os error 13"),
      undefined,
      "it is not executable",
      126,
    ],
    ["a", new Error("odd"), "/b", "odd", 126],
  ];
  for (const [program, error, cwd, why, code] of table) {
    const told = cannotRun(program, error, cwd);
    assertEquals([told instanceof CannotRun, told.message, told.exitCode, told.cause], [
      ...[true, `Cannot run ${program}: ${why}`, code, error],
    ]);
  }
  assertEquals(notPermitted("sh").code, "NOT_PERMITTED");
});

Deno.test({
  name: "which processes signals reach follows from which programs may be run",
  ignore: Deno.build.os === "windows",
  fn() {
    const alone = "signals reach only sh, not its children: that needs --allow-run=sh,kill";
    const table: [permitted: string[], says: string | undefined, reachesAll: boolean][] = [
      [["sh"], alone, false],
      [["sh", "kill"], undefined, true],
      // Any program.
      [["sh", ""], undefined, true],
    ];
    for (const [permitted, says, reachesAll] of table) {
      using _permissions = played(Deno.permissions, {
        querySync: ({ command = "" }: { command?: string }) => ({
          state: permitted.includes(command) ? "granted" : "denied",
        }),
      });
      assertEquals([checkMayRun("sh", true), checkMayRun("sh", false)], [says, undefined]);
      assertEquals(groupSignals() !== undefined, reachesAll);
      assertThrows(() => checkMayRun("cat", true), ClusterError, "--allow-run=cat");
    }
  },
});
