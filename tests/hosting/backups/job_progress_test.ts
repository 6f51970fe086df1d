import { assertEquals } from "@std/assert";
import { SystemClock } from "../../../lib/base/io/clock_and_entropy.ts";
import type { ServedCall } from "../../../lib/base/rpc/mod.ts";
import { ChunkWriter } from "../../../lib/base/streams/mod.ts";
import {
  decodeProgress,
  encodeProgress,
  type JobProgress,
  type ProgressChunk,
} from "../../../lib/hosting/backups/job_progress.ts";
import { type BackupsDependencies, Session } from "../../../lib/hosting/backups/master/session.ts";
import type { Task } from "../../../lib/hosting/backups/master/tasks.ts";
import type { RepositoryAccess } from "../../../lib/hosting/backups/protocol/mod.ts";

Deno.test("a job's progress travels in the form that members of the last release send and read", () => {
  const rows: { progress: JobProgress; chunk: ProgressChunk }[] = [
    { progress: { phase: "transfer", bytes: 0, totalBytes: 0 }, chunk: [0, 0] },
    { progress: { phase: "transfer", bytes: 5, totalBytes: 9 }, chunk: [5, 9] },
    { progress: { phase: "replay" }, chunk: [-1, 0] },
  ];
  for (const { progress, chunk } of rows) {
    assertEquals(encodeProgress(progress), chunk);
    assertEquals(decodeProgress(chunk), progress);
  }
});

Deno.test("the master shows a job's transfer, and learns when its replay begins", async () => {
  const call = async (_member: string, { pipe }: ServedCall) => {
    const writer = new ChunkWriter(pipe!, pipe!.output);
    for (const chunk of [[5, 9], [-1, 0]]) await writer.write(chunk);
    return {};
  };
  const dependencies = {
    keys: { mayVote: () => true },
    rpc: { client: { call } },
    node: { ports: { clock: new SystemClock() } },
    host: () => ({}),
  } as unknown as BackupsDependencies;
  const seen: unknown[] = [];
  const task: Task = { signal: new AbortController().signal, tell: (...all) => seen.push(all) };
  const session = await Session.open(dependencies, task, {} as RepositoryAccess);
  const member = { id: "a", name: "ada" };
  await session.ask(member, { op: "describe" }, "fetching", () => seen.push("replay"));
  assertEquals(seen, [["fetching", 5, 9], "replay"]);
});
