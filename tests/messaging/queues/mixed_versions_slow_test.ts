import { assertEquals } from "@std/assert";
import { connect } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { ProcessCluster } from "../../support/process_cluster.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../../support/release.ts";
import { until } from "./postgres/checks.ts";

Deno.test({
  name: "queues span the last release and this one, whichever passes the gate of workflows",
  ignore: !HAS_RELEASES,
  async fn() {
    const main = await mainOf(LAST_RELEASE);
    const library: { connect: typeof connect } = await import(
      main.replace("main.ts", "lib/mod.ts")
    );
    for (const masters of [["new", "old"], ["old", "new"]]) {
      await using released = new ProcessCluster(main);
      await using cluster = new LocalCluster();
      const old = await released.start("old", undefined);
      const node = await cluster.join(old.address, { name: "new" });
      await cluster.join(node);
      await old.voters(3);
      // Each library talks to a node of the other version.
      await using current = await connect(old.address);
      await using previous = await library.connect(node.address);
      const queues = [current.queue("q"), previous.queue("q")];
      await node.queue("q").create();
      await node.queue("q").put(null, { id: "before the gate", delayMs: 3_600_000 });
      for (const name of masters) {
        const master = await node.transfer(name);
        await eventually(`${name} leads`, () => node.master === master, [node]);
        for (const [index, queue] of queues.entries()) {
          const ids = ["a", "b"].map((id) => `${id} ${name} ${index}`);
          await Promise.all(ids.map((id) => queue.put(null, { id })));
          await using _worker = queue.work((job) => job.waitFor("go"));
          for (const id of ids) {
            await until(async () => (await queue.job(id)).state === "waiting");
            await queue.signal(id, "go", id);
            assertEquals(await queue.result(id), { value: id });
          }
        }
        assertEquals((await node.queue("q").job("before the gate")).state, "delayed");
      }
      assertEquals((await node.queue("q").show()).counts.done, 8);
      await released.leave(old);
    }
  },
});

Deno.test({
  name: "steps in a checkpoint pass between the last release and this one, in both directions",
  ignore: !HAS_RELEASES,
  async fn() {
    const main = await mainOf(LAST_RELEASE);
    const library: { connect: typeof connect } = await import(
      main.replace("main.ts", "lib/mod.ts")
    );
    for (const hasOldMember of [true, false]) {
      await using released = new ProcessCluster(main);
      await using cluster = new LocalCluster();
      const old = hasOldMember ? await released.start("old", undefined) : undefined;
      const node = await (old ? cluster.join(old.address) : cluster.found());
      await using current = await connect(node.address);
      await using previous = await library.connect(node.address);
      await node.queue("q").create({ historyMs: 0 });
      const opened = await node.call("muster.queue", { op: "open", queue: "q" });
      assertEquals((opened as { appends?: true }).appends, old ? undefined : true);
      const { id } = await node.queue("q").put(null);
      const ran: number[] = [];
      for (const [round, client] of [current, previous, current, previous].entries()) {
        const count = 5 * (round + 1);
        await using _worker = client.queue("q").work(async (job) => {
          for (let step = 0; step < count; step++) await job.step("page", () => ran.push(step));
          await job.dead();
        });
        if (round > 0) await node.queue("q").retry({ ids: [id] });
        await until(async () => (await node.queue("q").job(id)).state === "dead");
        const values = Array.from({ length: count }, (_, step) => step + 1);
        const { checkpoint } = await previous.queue("q").job(id);
        assertEquals(Object.values(checkpoint as object), values.toSpliced(1, 0, true as never));
      }
      assertEquals(ran, [...Array(20).keys()]);
    }
  },
});
