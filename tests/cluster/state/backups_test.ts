import { assertEquals } from "@std/assert";
import {
  ClusterError,
  type Json,
  LEADER_WAIT_MS,
  type NodeId,
  SeededRandom,
} from "../../../lib/base/core/mod.ts";
import {
  BACKUP_IDLE_MS,
  BACKUP_RETRY_MS,
  BACKUP_YIELD_MS,
  BACKUPS,
} from "../../../lib/cluster/state/limits.ts";
import { BACKUP_SERVICE } from "../../../lib/cluster/state/access/mod.ts";
import { BACKUP, Backups } from "../../../lib/cluster/state/backups.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { failureOf } from "../../support/local_cluster.ts";

/** A node with a state of so many chunks, or without one. */
function backupsOf(chunks: number | undefined, replicas: NodeId[] = []) {
  const clock = new ManualClock();
  const passed: [node: NodeId, service: string, body: Json][] = [];
  const reads = { count: 0 };
  const copy = { isReady: true, failures: 0 };
  const raft = {
    pinBlobs: () => () => {},
    hasState: chunks !== undefined,
    readiness: {
      check: () => {
        if (!copy.isReady) throw new ClusterError("NOT_READY", "it has just restarted");
      },
    },
    status: () => ({ term: 7 }),
    read: () => {
      reads.count++;
      if (copy.failures-- <= 0) return Promise.resolve();
      return Promise.reject(new ClusterError("NO_QUORUM", "the master is silent"));
    },
  } as never;
  const backups = new Backups(
    "n1",
    { clock, random: new SeededRandom(1) },
    {
      state: {
        backup: () =>
          Object.assign(Array.from({ length: chunks ?? 0 }, (_, at) => at), {
            count: 9,
          }) as never,
        backupNotes: {},
      },
    },
    { raft, replicas: () => replicas },
    {
      call: (node, { service, body }) => {
        passed.push([node, service, body]);
        return Promise.resolve("passed");
      },
    },
    (cause) => new ClusterError("NO_QUORUM", "nobody leads", { cause }),
  );
  const serve = async (body: unknown): Promise<unknown> => await backups.serve(BACKUP.parse(body));
  const begin = async () => (await serve({ op: "begin" }) as { backup: number }).backup;
  const chunk = (backup: unknown, part: unknown) => serve({ op: "chunk", backup, part });
  return { clock, passed, reads, copy, backups, serve, begin, chunk };
}

Deno.test("a backup is read part by part to its last, and a lost answer is given again", async () => {
  const { serve, chunk, reads, copy, clock, backups } = backupsOf(2);
  const begun = await serve({ op: "begin" }) as { backup: number };
  const told = { backup: 0, node: "n1", term: 7, items: 9, format: 2 };
  assertEquals([{ ...begun, backup: 0 }, reads.count], [told, 1]);
  const { backup } = begun;
  const early = await failureOf(chunk(backup, 1));
  assertEquals([early.code, early.message], ["BAD_REQUEST", '"muster.backup" gives part 0 next']);
  assertEquals(await chunk(backup, 0), { chunk: 0 });
  assertEquals(await chunk(backup, 0), { chunk: 0 });
  assertEquals(await chunk(backup, 1), { chunk: 1 });
  assertEquals((await failureOf(chunk(backup, 0))).code, "BAD_REQUEST");
  assertEquals(await chunk(backup, 2), { last: true });
  assertEquals(await chunk(backup, 2), { last: true });
  await serve({ op: "begin", stale: true });
  assertEquals(reads.count, 1, "what may be stale asks nobody");
  copy.isReady = false;
  const unready = await failureOf(serve({ op: "begin", stale: true }));
  assertEquals(unready.code, "NOT_READY");
  backups.stop();
  assertEquals((await failureOf(chunk(backup, 2))).code, "BAD_REQUEST");
  assertEquals(clock.due, []);
});

Deno.test("a backup waits for the next master, for as long as any read does", async () => {
  const { serve, copy, clock } = backupsOf(1);
  const begin = async () => {
    const begun = serve({ op: "begin" }).then(() => "begun", ({ message }) => message);
    for (let waitedMs = 0; waitedMs <= LEADER_WAIT_MS; waitedMs += BACKUP_RETRY_MS) {
      for (let turn = 0; turn < 9; turn++) await null;
      clock.advance(clock.time + BACKUP_RETRY_MS);
    }
    return await begun;
  };
  copy.failures = 3;
  assertEquals(await begin(), "begun");
  copy.failures = Infinity;
  assertEquals(await begin(), "nobody leads");
});

Deno.test("a member without a copy of the state passes a backup on, and says when nobody has one", async () => {
  const alone = backupsOf(undefined);
  assertEquals((await failureOf(alone.serve({ op: "begin" }))).code, "NO_QUORUM");
  const { serve, chunk, passed } = backupsOf(undefined, ["n2", "n3"]);
  assertEquals(await serve({ op: "begin", stale: true }), "passed");
  assertEquals(await serve({ op: "chunk", backup: 1, part: 0, node: "n3" }), "passed");
  assertEquals(passed, [
    ["n2", BACKUP_SERVICE, { op: "begin", stale: true, node: "n2" }],
    ["n3", BACKUP_SERVICE, { op: "chunk", backup: 1, part: 0, node: "n3" }],
  ]);
  assertEquals((await failureOf(chunk(1, 0))).code, "BAD_REQUEST", "it has none itself");
});

Deno.test("an idle backup expires, and each chunk read postpones that", async () => {
  const { begin, chunk, clock } = backupsOf(9);
  const backup = await begin();
  clock.advance(BACKUP_IDLE_MS - 1);
  assertEquals(await chunk(backup, 0), { chunk: 0 });
  clock.advance(2 * BACKUP_IDLE_MS - 2);
  assertEquals(await chunk(backup, 1), { chunk: 1 });
  clock.advance(3 * BACKUP_IDLE_MS - 2);
  assertEquals((await failureOf(chunk(backup, 2))).code, "BAD_REQUEST");
  assertEquals(clock.due, []);
});

Deno.test("concurrent backups are limited, unless one is idle or finished", async () => {
  const { begin, chunk, clock } = backupsOf(1);
  const all: number[] = [];
  for (let at = 0; at < BACKUPS; at++) all.push(await begin());
  assertEquals((await failureOf(begin())).code, "TOO_MANY");
  // One that was read to its end makes room at once.
  const [first, second] = all as [number, number];
  for (const part of [0, 1]) await chunk(first, part);
  const next = await begin();
  assertEquals((await failureOf(chunk(first, 1))).code, "BAD_REQUEST");
  assertEquals((await failureOf(begin())).code, "TOO_MANY");
  clock.time = BACKUP_YIELD_MS - 1;
  for (const each of [...all.slice(2), next]) await chunk(each, 0);
  assertEquals((await failureOf(begin())).code, "TOO_MANY");
  clock.time = BACKUP_YIELD_MS;
  await begin();
  assertEquals((await failureOf(chunk(second, 0))).code, "BAD_REQUEST", "it was left");
});

Deno.test("the longest-idle backup is evicted first", async () => {
  const { begin, chunk, clock } = backupsOf(9);
  const all: number[] = [];
  for (let at = 0; at < BACKUPS; at++) {
    clock.time = at;
    all.push(await begin());
  }
  // Whoever reads on makes another the oldest.
  clock.time = BACKUPS;
  const [first, second, third, last] = all as [number, number, number, number];
  for (const each of [first, second]) await chunk(each, 0);
  clock.time = 2 * BACKUP_YIELD_MS;
  await begin();
  assertEquals((await failureOf(chunk(third, 0))).code, "BAD_REQUEST");
  assertEquals(clock.due.length, BACKUPS, "nothing is left of it");
  assertEquals(await chunk(last, 0), { chunk: 0 });
  for (const each of [first, second]) assertEquals(await chunk(each, 1), { chunk: 1 });
});

Deno.test("a finished backup is evicted before an idle one", async () => {
  const { begin, chunk, clock } = backupsOf(0);
  const all: number[] = [];
  for (let at = 0; at < BACKUPS; at++) all.push(await begin());
  const done = all[2] as number;
  assertEquals(await chunk(done, 0), { last: true });
  clock.time = BACKUP_YIELD_MS;
  await begin();
  assertEquals((await failureOf(chunk(done, 0))).code, "BAD_REQUEST");
  for (const each of all) if (each !== done) assertEquals(await chunk(each, 0), { last: true });
});

Deno.test("what is not a request of a backup is refused", async () => {
  const { serve, begin } = backupsOf(1);
  await begin();
  for (
    const body of [null, 1, "begin", {}, { op: "end" }, { op: "chunk" }, {
      op: "chunk",
      backup: "1",
    }]
  ) {
    assertEquals((await failureOf(serve(body))).code, "BAD_REQUEST", JSON.stringify(body));
  }
});
