import { assertEquals } from "@std/assert";
import type { RunningProcess } from "../../../../lib/base/core/mod.ts";
import { WORKER_INPUT_CHARACTERS } from "../../../../lib/hosting/workers/limits.ts";
import type { Codec } from "../../../../lib/hosting/workers/programs/codec.ts";
import { Worker, type WorkerHandler } from "../../../../lib/hosting/workers/programs/worker.ts";

/** Worker 7, which people know as 2, and all that is told of it. */
function started() {
  const told: unknown[] = [];
  const note = (what: string) => (...about: unknown[]) => void told.push([what, ...about]);
  const handler: WorkerHandler = {
    input: (input) => void told.push(input),
    serves: note("serves"),
    answered: note("answered"),
    skipped: () => {},
    faulty: note("faulty"),
    ended: note("ended"),
    log: note("log"),
    strayLine: note("stray"),
  };
  const system = { isReading: true };
  const process: RunningProcess = {
    pid: 4_711,
    write: () => system.isReading,
    end: note("end of input"),
    kill: note("kill"),
  };
  const codec = { begin: note("greeted"), ended: note("silent") } as unknown as Codec;
  const worker = new Worker(7, 2, handler);
  const take = () => told.splice(0);
  return { worker, system, take, begin: () => worker.began(process, codec) };
}

Deno.test("a worker is known by its process, is greeted, and tells of its end", () => {
  const { worker, take, begin } = started();
  worker.endInput();
  worker.kill("TERM");
  assertEquals([worker.pid, take()], [undefined, []]);
  begin();
  assertEquals([worker.pid, take()], [4_711, [
    { type: "spawned", worker: 7, pid: 4_711 },
    ["greeted"],
  ]]);
  worker.endInput();
  worker.kill("KILL");
  const how = { code: 0, signal: null };
  worker.ended(how);
  assertEquals(take(), [["end of input"], ["kill", "KILL"], ["silent"], ["ended", 7, how]]);
});

Deno.test("a worker with too much unread input is stalled until it has read all of it", () => {
  const { worker, system, take, begin } = started();
  begin();
  take();
  const half = "x".repeat(WORKER_INPUT_CHARACTERS / 2);
  const [stalled, writable] = ["stalled", "writable"].map((type) => ({ type, worker: 7 }));
  system.isReading = false;
  worker.write(half);
  worker.write(half.slice(1));
  assertEquals(take(), []);
  worker.write("x");
  worker.write("x");
  assertEquals(take(), [stalled], "it is told once");
  worker.writable();
  worker.writable();
  assertEquals(take(), [writable]);
  // What it has read counts no more, however it is known that it has.
  worker.write(half);
  worker.writable();
  worker.write(half);
  system.isReading = true;
  worker.write("x");
  system.isReading = false;
  worker.write(half);
  assertEquals(take(), []);
  worker.write(half);
  assertEquals(take(), [stalled]);
});

Deno.test("a worker's events carry its id, and its log lines its slot number", () => {
  const { worker, take } = started();
  const about = { version: "1", description: null };
  worker.ready({ isPinged: true, about });
  worker.ready({ isPinged: false, about, services: ["a"], concurrency: 3 });
  assertEquals([worker.about, ...take()], [
    about,
    ["serves", undefined, 7],
    { type: "ready", worker: 7, isPinged: true },
    ["serves", ["a"], 7],
    { type: "ready", worker: 7, isPinged: false, concurrency: 3 },
  ]);
  worker.tooLong(9);
  const reason = "it wrote a line of over 9 characters";
  assertEquals(take(), [["log", 2, reason, "error", undefined], [
    "faulty",
    7,
    reason,
    undefined,
    reason,
  ]]);
  worker.errorLine("oh");
  worker.strayLine("hm");
  worker.answered(5, "yes");
  assertEquals(take(), [
    ["log", 2, "oh", undefined, undefined],
    { type: "heard", worker: 7 },
    ["stray", 2, "hm"],
    ["answered", 7, 5, "yes"],
  ]);
});
