import { assert, assertEquals, assertRejects } from "@std/assert";
import { ClusterError, Signal } from "../../../lib/base/core/mod.ts";
import { MasterRole } from "../../../lib/base/part/mod.ts";

Deno.test("a master's work starts once per term, and a late start never becomes current", async () => {
  const status = { isLeading: false, leader: undefined, onLeading: new Signal<[boolean]>() };
  const lead = (isLeading: boolean) => status.onLeading.emit(status.isLeading = isLeading);
  const starts: (PromiseWithResolvers<string> & { over: AbortSignal })[] = [];
  const role = new MasterRole(status, (over) => {
    starts.push({ ...Promise.withResolvers<string>(), over });
    return starts.at(-1)!.promise;
  });
  assertEquals((await assertRejects(() => role.begin(), ClusterError)).code, "NOT_MASTER");
  lead(true);
  const late = role.begin();
  assert(role.begin() === late && !role.isDue);
  lead(false);
  lead(true);
  const failing = role.begin();
  starts[1]!.reject(new Error("no quorum"));
  await assertRejects(() => failing, Error, "no quorum");
  const work = role.begin();
  starts[2]!.resolve("new");
  starts[0]!.resolve("old");
  await Promise.all([work, late]);
  assertEquals([role.current, starts.map(({ over }) => over.aborted)], ["new", [
    true,
    true,
    false,
  ]]);
  role.stop();
  assertEquals([role.current, role.isDue, starts[2]!.over.aborted], [undefined, false, true]);
  await assertRejects(() => role.begin(), ClusterError);
});
