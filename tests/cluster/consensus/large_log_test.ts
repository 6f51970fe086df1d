import { assert, assertEquals } from "@std/assert";
import {
  RECENT_LOG_BYTES,
  SNAPSHOT_BYTES,
  SNAPSHOT_CHUNKS,
} from "../../../lib/cluster/consensus/limits.ts";
import { SqliteStore } from "../../../lib/base/io/disk/sqlite_store.ts";
import { Founder } from "./founder.ts";

Deno.test("a few large entries trigger a snapshot, and are compacted from the log", async () => {
  const founder = new Founder();
  const { raft } = founder;
  const value = "x".repeat(500_000);
  const writes = Math.ceil(SNAPSHOT_BYTES / value.length) + 10;
  await founder.put(writes, value);
  for (let i = 0; i < SNAPSHOT_CHUNKS && raft.status().snapshot?.index === 0; i++) {
    await founder.turn();
  }
  const { snapshot, firstIndex, lastIndex } = raft.status();
  assert(snapshot !== undefined && snapshot.index > 0);
  assert(lastIndex - firstIndex < writes / 2, `${firstIndex} to ${lastIndex}`);
  raft.stop();
});

Deno.test("a durable node has only its recent log in memory, also after a restart", async () => {
  const directory = Deno.makeTempDirSync();
  const value = "x".repeat(500_000);
  const recent = Math.ceil(RECENT_LOG_BYTES / value.length);
  const run = async (writes: number) => {
    const store = new SqliteStore(directory);
    const founder = new Founder(store);
    const { raft, machine } = founder;
    try {
      const restored = { revision: machine.state.revision, ...raft.status() };
      await founder.put(writes, value);
      await founder.turn();
      for (const { firstIndex, lastIndex } of [restored, raft.status()]) {
        assert(lastIndex - firstIndex <= recent + 2, `${firstIndex} to ${lastIndex}`);
      }
      assertEquals([raft.status().snapshot?.index, founder.failures], [0, []]);
      return [restored.revision, machine.state.revision];
    } finally {
      raft.stop();
      store.close();
    }
  };
  try {
    const [, revision] = await run(recent + 8);
    assertEquals(await run(0), [revision, revision]);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});
