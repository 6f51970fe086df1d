import { assertEquals } from "@std/assert";
import {
  type BenchFlags,
  COMPARED_SECTIONS,
  readFlags,
  type Section,
  SECTIONS,
} from "../../scripts/bench/flags.ts";
import { INTERFACES, OPERATIONS } from "../../scripts/bench/matrix/cells.ts";

const DEFAULTS: BenchFlags = {
  sections: new Set(SECTIONS),
  seconds: 1,
  rounds: 5,
  memory: false,
  against: undefined,
  matrix: {
    operations: OPERATIONS,
    interfaces: INTERFACES,
    sizes: ["100B", "5kB", "50kB", "400kB"],
    nodes: [1, 3],
    onlyTargets: false,
    hasPeers: true,
  },
  json: false,
  help: false,
};

Deno.test("without flags everything is measured", () => {
  assertEquals(readFlags([]), DEFAULTS);
});

Deno.test("sections are named with commas, or one by one", () => {
  const some: BenchFlags = { ...DEFAULTS, sections: new Set(["writes", "start"]) };
  assertEquals(readFlags(["--only", "start,writes"]), some);
  assertEquals(readFlags(["--only", "writes", "--only=start"]), some);
});

Deno.test("figures are taken as they are, and rounds are whole", () => {
  const given = readFlags(["--seconds", "0.5", "--rounds=2.2", "--json", "--memory", "-h"]);
  const expected = { seconds: 0.5, rounds: 3, json: true, memory: true, help: true };
  assertEquals(given, { ...DEFAULTS, ...expected });
});

Deno.test("beside a revision stands only what says something about a version", () => {
  const sections = new Set(COMPARED_SECTIONS);
  assertEquals(readFlags(["--against", "HEAD~1"]), { ...DEFAULTS, sections, against: "HEAD~1" });
  const one = new Set<Section>(["writes"]);
  const given = readFlags(["--against", "v1", "--only", "writes"]);
  assertEquals(given, { ...DEFAULTS, sections: one, against: "v1" });
});

Deno.test("what makes no sense is told in one line", () => {
  const table: [args: string[], fault: string][] = [
    [
      ["--only", "reads"],
      "--only reads: one of matrix, commands, deploy, apps, calls, workers, programs, secured, start, idle, writes, slow-disk, busy-host, engines, queues, workflows, transactions, proxy, slow-line, static, hosts, postgres, pgbench, restores, exec, isolation, images, backups, standby, logs, history, dev, xatmi, direct, commits, bundle is meant",
    ],
    [
      ["--only", "calls,"],
      "--only : one of matrix, commands, deploy, apps, calls, workers, programs, secured, start, idle, writes, slow-disk, busy-host, engines, queues, workflows, transactions, proxy, slow-line, static, hosts, postgres, pgbench, restores, exec, isolation, images, backups, standby, logs, history, dev, xatmi, direct, commits, bundle is meant",
    ],
    [["--sizes", "1MB"], "--sizes 1MB: one of 100B, 5kB, 50kB, 400kB is meant"],
    [["--seconds", "0"], "--seconds 0: a number above 0 is meant"],
    [["--seconds", "Infinity"], "--seconds Infinity: a number above 0 is meant"],
    [["--rounds", "many"], "--rounds many: a number above 0 is meant"],
    [["--rounds="], "--rounds : a number above 0 is meant"],
    [
      ["--against", "HEAD", "--only", "proxy"],
      "--only proxy: with --against, one of calls, workers, start, idle, writes, queues, direct, " +
      "matrix, commands, deploy is meant",
    ],
    [["--against="], "--against: a revision is meant, such as HEAD~1"],
    [["--fast"], "Unknown argument --fast (--help lists what there is)"],
    [["writes"], "Unknown argument writes (--help lists what there is)"],
  ];
  for (const [args, fault] of table) assertEquals(readFlags(args), fault);
});
