import { assert } from "@std/assert";
import { SNAPSHOT_BYTES, SNAPSHOT_CHUNKS } from "../../lib/consensus/limits.ts";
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
