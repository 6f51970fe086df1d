import { assertEquals, assertStringIncludes } from "@std/assert";
import { keepsNothing, withFolderTag } from "../../../lib/cluster/consensus/autopilot_runner.ts";
import { FolderWatch } from "../../../lib/cluster/consensus/folder_watch.ts";
import { FOLDER_LOOK_MS } from "../../../lib/cluster/consensus/limits.ts";
import type { Member, MembershipInput } from "../../../lib/cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A node on that store, and what it has warned of. */
function nodeOn(store: { isRemoved?: boolean }) {
  const [clock, warnings] = [new ManualClock(), [] as string[]];
  const events = { emit: ({ message }: { message: string }) => warnings.push(message) };
  const context = { id: "a", ports: { clock }, events, store } as unknown as NodeContext;
  const self = { tags: withFolderTag({ zone: "eu" }, true) };
  const membership = {
    member: (id: string) => id === "a" ? self as Member : undefined,
    step: (input: MembershipInput) => void Object.assign(self, input),
  };
  return { clock, warnings, self, watch: new FolderWatch(context, membership) };
}

Deno.test("a node whose data folder is removed says so once in its log, and in its notes", () => {
  const store = { isRemoved: false };
  const { clock, warnings, self, watch } = nodeOn(store);
  watch.start();
  clock.advance(FOLDER_LOOK_MS);
  assertEquals([warnings, watch.notes(), keepsNothing(self.tags)], [[], [], false]);
  store.isRemoved = true;
  for (const looks of [2, 3, 4]) clock.advance(looks * FOLDER_LOOK_MS);
  assertEquals([warnings.length, clock.due], [1, []]);
  assertStringIncludes(warnings[0] ?? "", "muster backup");
  assertEquals(watch.notes(), warnings);
  // The master counts disks by that.
  assertEquals([keepsNothing(self.tags), self.tags["zone"]], [true, "eu"]);
});

Deno.test("no check runs for a store without files, or after the node has stopped", () => {
  const [memory, ended] = [nodeOn({}), nodeOn({ isRemoved: false })];
  memory.watch.start();
  ended.watch.start();
  ended.watch.stop();
  assertEquals([memory.clock.due, ended.clock.due], [[], []]);
});
