import { assert, assertEquals } from "@std/assert";
import type { ProgramEnd, UsageOfGroups } from "../../../../lib/base/core/mod.ts";
import {
  parseKernelFiles,
  type ProcessRow,
  SystemProcesses,
  TreeMeter,
} from "../../../../lib/base/io/processes/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder } from "../../../support/in_folder.ts";

const MIB = 2 ** 20;

/** A process, with its memory in MiB. By default it is an old child of process 1, in its group. */
interface Played extends Partial<ProcessRow> {
  readonly pid: number;
  readonly anonymous: number;
  /** Its share of that, unless its page tables cannot be read. */
  readonly share?: number;
  readonly segments?: [mapped: number, share: number];
}

/** The MiB of process 1's tree, and whether page tables were walked for that. */
async function measured(meter: TreeMeter, now: number, all: Played[]): Promise<[number, boolean]> {
  const shell = { pid: 99, group: 99, parent: 98, startTicks: 1_000, anonymous: 0 };
  const rows = [...all, shell].map((each: Played): ProcessRow => ({
    group: 1,
    parent: each.pid === 1 ? 0 : 1,
    identity: `${each.pid}`,
    cpuMs: 0,
    residentBytes: each.anonymous * MIB,
    ...each,
  }));
  const lines = all.flatMap(({ pid, anonymous, share, segments = [0, 0] }) => [
    `/proc/${pid}/status:RssAnon: ${anonymous * 1_024} kB`,
    `/proc/${pid}/status:RssShmem: ${segments[0] * 1_024} kB`,
    ...share === undefined ? [] : [
      `/proc/${pid}/smaps_rollup:Pss_Anon: ${share * 1_024} kB`,
      `/proc/${pid}/smaps_rollup:Pss_Shmem: ${segments[1] * 1_024} kB`,
    ],
  ]);
  let isWalked = false;
  const read = (paths: readonly string[]) => {
    isWalked = paths.some((path) => path.endsWith("smaps_rollup"));
    const asked = lines.filter((line) => paths.some((path) => line.startsWith(path)));
    return Promise.resolve(parseKernelFiles(asked.join("\n")));
  };
  const usage = await meter.measure(rows, meter.treesOf(rows, [1]), read, now);
  return [Number(usage.get(1)?.residentBytes) / MIB, isWalked];
}

Deno.test("shared pages count once, and page tables are walked only for forks, and seldom", async () => {
  const meter = new TreeMeter();
  const parent = { pid: 1, anonymous: 100, share: 50 };
  const fork = { ...parent, pid: 2, isFork: true };
  const huge = [{ ...parent, anonymous: 20_000, share: 10_000 }, {
    ...fork,
    anonymous: 20_000,
    share: 10_000,
  }];
  const steps: { at: number; all: Played[]; expected: [number, boolean] }[] = [
    { at: 0, all: [{ pid: 1, anonymous: 100 }, { pid: 5, anonymous: 7 }], expected: [107, false] },
    // A `vfork` reports all of its parent's memory.
    {
      at: 1,
      all: [{ ...parent, share: 100 }, { ...fork, share: 100, startTicks: 999 }],
      expected: [100, false],
    },
    { at: 2, all: [parent, fork], expected: [100, true] },
    { at: 3, all: [parent, { ...fork, anonymous: 130 }], expected: [130, false] },
    { at: 4, all: [parent, fork, { ...fork, pid: 3 }], expected: [100, false] },
    // The fork has written to every page.
    {
      at: 6_000,
      all: [{ ...parent, share: 100 }, { ...fork, share: 100 }],
      expected: [200, true],
    },
    {
      at: 12_000,
      all: [{ ...parent, segments: [30, 20] }, { ...fork, segments: [40, 30] }],
      expected: [150, true],
    },
    { at: 18_000, all: huge, expected: [20_000, true] },
    { at: 60_000, all: huge, expected: [20_000, false] },
    // The fork has ended, as it does after a snapshot of Redis.
    { at: 61_000, all: huge.slice(0, 1), expected: [20_000, false] },
  ];
  for (const { at, all, expected } of steps) {
    assertEquals(await measured(meter, at, all), expected, `at ${at}`);
  }
});

Deno.test("a child counts after it has left the group, and after it has lost its parent", async () => {
  const meter = new TreeMeter();
  const parent = { pid: 1, anonymous: 1 };
  const child = { pid: 2, anonymous: 10, group: 2 };
  const stranger = { pid: 3, anonymous: 100, group: 3, parent: 0 };
  assertEquals(await measured(meter, 0, [parent, child, stranger]), [11, false]);
  assertEquals(await measured(meter, 1, [parent, { ...child, parent: 0 }, stranger]), [11, false]);
});

Deno.test("a new process with an ended leader's id has nothing to do with its remains", async () => {
  const meter = new TreeMeter();
  const daemon = { pid: 2, anonymous: 10, group: 2, parent: 0 };
  await measured(meter, 0, [{ pid: 1, anonymous: 1 }, { ...daemon, parent: 1 }]);
  const heir = { pid: 1, anonymous: 5, identity: "heir" };
  const rows = [daemon, { pid: 3, group: 2, parent: 2 }, { ...heir, group: 1 }]
    .map((each) => ({ identity: `${each.pid}`, cpuMs: 0, residentBytes: 0, ...each }));
  assertEquals(meter.remainsOf(rows, 1).map(({ pid }) => pid), [2, 3]);
  assertEquals(await measured(meter, 1, [heir, daemon]), [5, false]);
  assertEquals(meter.remainsOf(rows, 1), []);
});

/** Eight forks share 100 MB, and one of them calls `setsid` and takes 60 MB of its own. */
const FORKS = `import os, sys, time
held = b"x" * 100_000_000
for number in range(8):
    if os.fork() == 0:
        if number == 0:
            os.setsid()
            own = b"y" * 60_000_000
        os.close(1)
        os.close(2)
        time.sleep(120)
        os._exit(0)
sys.stdin.read()`;

for (const isIsolated of [false, true]) {
  const ignore = Deno.build.os !== "linux" || (isIsolated && NEEDS_BUBBLEWRAP.ignore);
  const name = `real forks are measured as one program${isIsolated ? ", in a sandbox" : ""}`;
  Deno.test(name, { ignore }, () =>
    inFolder(async (folder) => {
      const processes = new SystemProcesses();
      const isolation = { release: `${folder}/one`, home: `${folder}/home`, volumes: [] };
      Deno.mkdirSync(isolation.release);
      if (isIsolated) await processes.isolate(folder, { visible: [], hidden: [] });
      const { promise: end, resolve: ended } = Promise.withResolvers<ProgramEnd>();
      const process = processes.spawn(
        { command: ["/usr/bin/python3", "-c", FORKS], ...isIsolated && { isolation } },
        { line() {}, errorLine() {}, tooLong() {}, writable() {}, ended },
      );
      // Each measurement waits for two child processes, which paces this loop.
      const measureUntil = async (isDone: (bytes: number) => boolean): Promise<number> => {
        const deadline = performance.now() + 60_000;
        while (true) {
          const usage = await new Promise((told) => processes.usage([process.pid], told));
          const bytes = (usage as UsageOfGroups).get(process.pid)?.residentBytes ?? 0;
          if (isDone(bytes)) return bytes;
          assert(performance.now() < deadline, `still ${bytes} bytes`);
        }
      };
      try {
        const bytes = await measureUntil((bytes) => bytes > 160e6);
        assert(bytes < 200e6, `${bytes} bytes`);
      } finally {
        process.end();
        process.kill("KILL");
        await end;
        await processes.killRemains(process.pid);
      }
      await measureUntil((bytes) => bytes === 0);
    }));
}
