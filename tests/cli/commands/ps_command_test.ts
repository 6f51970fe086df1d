import { assertEquals, assertMatch } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { programsTable } from "../../../lib/cli/commands/ps_command.ts";
import { heads } from "../terminal/heads.ts";

Deno.test("a crash-looping program is shown as such", () => {
  const worker = (number: number, state: "waiting" | "ready") => ({
    ...{ worker: number, state, pid: null, restarts: 5, sinceMs: 100, busy: 0, concurrency: 1 },
    ...{ calls: 0, memoryBytes: null, cpuMs: null, version: number === 2 ? "1.4" : null },
  });
  const programs = [{
    member: { id: "a", name: "ada" },
    ...{ program: "odd", services: ["odd"], state: "crash-looping" as const, group: null },
    ...{ description: null, waiting: 0, workers: [worker(1, "waiting"), worker(2, "ready")] },
  }];
  const table = programsTable({ programs, silent: [] }, (_tone, text) => text);
  assertMatch(table, /^odd#1 +ada +crash-looping .* -\nodd#2 +ada +ready .* 1\.4$/m);
});

Deno.test("the worker of an unready copy is not shown as ready", () => {
  const copy = { id: "copy1", isPrimary: false, isReady: false, canTakeOver: false };
  const programs = serving(null).programs.map((program) => ({ ...program, copy }));
  assertMatch(programsTable({ programs, silent: [] }, (_tone, text) => text), /#1 +\S+ +unready /);
});

Deno.test("ps does not claim that silent members run no programs", () => {
  const error = new ClusterError("TIMEOUT", "No answer");
  const silent = [{ member: { id: "a", name: "ada" }, error }];
  const table = programsTable({ programs: [], silent }, (_tone, text) => text);
  assertEquals(
    table,
    "No programs are running on the members that answered\nada did not answer: No answer",
  );
});

/** A program with workers, of which one has what there is to tell. */
function serving(version: string | null) {
  const worker = {
    ...{ worker: 1, state: "ready" as const, pid: 517, restarts: 2, sinceMs: 61_000, busy: 3 },
    ...{ concurrency: 4, calls: 1_200, memoryBytes: 64.25 * 2 ** 20, cpuMs: 59_851, version },
  };
  const quiet = { ...worker, worker: 2, pid: null, memoryBytes: null, cpuMs: null, version: null };
  const program = {
    ...{ member: { id: "a", name: "ada" }, program: "odd", services: ["odd"], group: null },
    ...{ description: null, state: "running" as const, waiting: 7 },
  };
  return {
    programs: [
      { ...program, workers: [worker, { ...quiet, cpuMs: 60_000 }, { ...quiet, worker: 3 }] },
      { ...program, program: "even", state: "stopped" as const, workers: [] },
    ],
    silent: [],
  };
}

Deno.test("each worker has a row, and the first shows the queued calls", () => {
  const table = (version: string | null) =>
    programsTable(serving(version), (_tone, text) => text).split("\n");
  assertEquals(table(null), [
    "PROGRAM  MEMBER  STATE    PID  SINCE  BUSY  WAITING  CALLS  RESTARTS  MEMORY    CPU",
    "odd#1    ada     ready    517   1m1s   3/4        7   1200         2   64.3M  59.9s",
    "odd#2    ada     ready      -   1m1s   3/4            1200         2       -   1m0s",
    "odd#3    ada     ready      -   1m1s   3/4            1200         2       -      -",
    "even     ada     stopped    -      -     -        7      -         -       -      -",
  ]);
  assertEquals(
    table("1.4").map((line) => line.slice(-9)),
    [
      "  VERSION",
      "59.9s  1.4",
      "  1m0s  -",
      "     -  -",
      "     -  -",
    ].map((end) => end.slice(-9)),
  );
});

Deno.test("a narrow terminal drops a program's state and load columns last", () => {
  const all = "PROGRAM MEMBER STATE PID SINCE BUSY WAITING CALLS RESTARTS MEMORY CPU";
  const less = [
    "PROGRAM MEMBER STATE SINCE BUSY WAITING CALLS RESTARTS MEMORY CPU",
    "PROGRAM MEMBER STATE SINCE BUSY WAITING CALLS RESTARTS MEMORY",
    "PROGRAM MEMBER STATE SINCE BUSY WAITING RESTARTS MEMORY",
    "PROGRAM MEMBER STATE SINCE BUSY WAITING RESTARTS",
    "PROGRAM MEMBER STATE BUSY WAITING RESTARTS",
    "PROGRAM MEMBER STATE BUSY RESTARTS",
    "PROGRAM MEMBER STATE BUSY",
  ];
  const headsOf = (version: string | null) =>
    heads((paint) => programsTable(serving(version), paint)).slice(0, 8);
  assertEquals(headsOf(null), [all, ...less]);
  assertEquals(headsOf("1.4").slice(0, 3), [`${all} VERSION`, `${less[0]} VERSION`, less[0] ?? ""]);
});
