import { assertEquals } from "@std/assert";
import { messageOfNews, viewOf } from "../../../../lib/hosting/workers/programs/program_view.ts";
import type {
  ProgramNews,
  SupervisedWorker,
} from "../../../../lib/hosting/workers/supervision/mod.ts";
import { planOf } from "./program_machine.ts";

/** How a worker is shown that has done nothing yet. */
const IDLE = { restarts: 0, busy: 0, concurrency: 1, calls: 0 } as const;
const READY: SupervisedWorker = {
  ...IDLE,
  id: 4,
  worker: 1,
  state: "ready",
  pid: 100,
  sinceMs: 9.6,
};
const WAITING: SupervisedWorker = { ...READY, id: null, worker: 2, state: "waiting", pid: null };

Deno.test("a program is shown with what its workers say of themselves, and what they take", () => {
  const supervised = { state: "running", waiting: 3, workers: [READY, WAITING] } as const;
  const said = new Map([
    [3, { about: { version: "1", description: "old" } }],
    [4, { about: { version: "2", description: "greets" } }],
    [5, { about: undefined }],
  ]);
  const usage = new Map([[100, { residentBytes: 5, cpuMs: 6 }]]);
  const { workers, ...program } = viewOf(planOf("a"), supervised, said, false, usage);
  const about = { program: "a", services: ["a"], group: null, waiting: 3 };
  assertEquals(program, { ...about, state: "running", description: "greets" });
  const shown = workers.map(({ sinceMs, version, memoryBytes, cpuMs }) => [
    ...[sinceMs, version, memoryBytes, cpuMs],
  ]);
  assertEquals(shown, [[10, "2", 5, 6], [10, null, null, null]]);
  const plan = planOf("a", { group: "shop" });
  const elsewhere = viewOf(plan, { ...supervised, workers: [] }, new Map(), true);
  assertEquals([elsewhere.state, elsewhere.group, elsewhere.description], [
    "waiting",
    "shop",
    null,
  ]);
  assertEquals(viewOf(plan, supervised, new Map()).state, "running");
});

/** What happens to a program, and what people read behind its name. */
const NEWS: readonly [news: ProgramNews, message: string][] = [
  [{ news: "ready", worker: 1 }, "is ready"],
  [
    { news: "crashed", worker: 1, reason: "it exited with code 1", againInMs: 1_750 },
    "ended: it exited with code 1; restarting in 1.8 s",
  ],
  [
    { news: "crashed", worker: 1, reason: "x", againInMs: 30_000 },
    "ended: x; restarting in 30 s",
  ],
  [
    { news: "crash-looping", crashes: 5 },
    "ended 5 times in a row; retrying with increasing backoff",
  ],
  [{ news: "hung", worker: 1, reason: "x" }, "is hung: x; stopping it"],
  [
    { news: "too-large", worker: 1, residentBytes: 314_572_800 },
    "uses 300 MiB of memory, over its limit: replacing it",
  ],
];

Deno.test("people read what happens to a program in their own units", () => {
  for (const [news, message] of NEWS) assertEquals(messageOfNews(news), message);
});
