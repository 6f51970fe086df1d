import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { MEMORY_BLOB_BYTES } from "../../../lib/cluster/consensus/limits.ts";
import { MemoryStore } from "../../../lib/cluster/consensus/mod.ts";
import { ClusterError, parseAddress, retry, type Store } from "../../../lib/base/core/mod.ts";
import { openDataFolder } from "../../../lib/base/io/disk/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { type Node, startNode } from "../../../lib/node/mod.ts";
import type { Queue } from "../../../lib/mod.ts";
import { proveBacklog } from "../../prove/backlog.ts";
import { DurableCluster, type Launcher } from "../../support/durable_cluster.ts";
import { run } from "../../support/cli_harness.ts";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";
import { eventually } from "../../support/eventually.ts";
import { NO_FULL_DISK, onSmallDisk } from "../../support/full_disk.ts";
import { KillablePorts } from "../../support/killable_ports.ts";
import { KillableStore } from "../../support/killable_store.ts";
import { ProcessCluster } from "../../support/process_cluster.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../../support/release.ts";

/** Nodes in this process, which take a snapshot after so many entries. */
const inProcess = (snapshotEntries: number): Launcher => ({
  async start({ name, directory, port, address }, join) {
    const ports = new KillablePorts();
    const store = new KillableStore(await openDataFolder(directory), snapshotEntries);
    const { clock, network, random, ids } = ports;
    const where = join === address
      ? { join: [], makeMasterOnError: true }
      : { join: [parseAddress(join)] };
    await startNode({ clock, network, random, ids, store }, {
      name,
      port,
      ...where,
    });
    return {
      pid: Deno.pid,
      async kill() {
        store.die();
        await ports.die();
      },
    };
  },
  async run(...args) {
    const { code, err } = await run(args);
    assertEquals(code, 0, err);
  },
});

Deno.test({
  name: "a backlog survives a restart, a new voter and a restore, and its space is reused",
  ignore: Deno.build.os !== "linux",
  async fn() {
    await proveBacklog(inProcess(4), {
      jobs: 4_000,
      cycles: 100,
      slackBytes: 4e6,
      print: () => {},
    });
  },
});

Deno.test("bodies that left memory before any snapshot survive a crash and reach new voters", async () => {
  await using cluster = new DurableCluster(inProcess(Infinity));
  const first = cluster.place("first");
  const bodies = Array.from({ length: 30 }, (_, at) => `${at}`.padEnd(400_000));
  const ids = [];
  for (const some of [bodies.slice(0, 25), bodies.slice(25)]) {
    await cluster.kill(first);
    await cluster.start(first);
    await using client = await cluster.connect();
    await client.queue("large").create();
    for (const body of some) ids.push((await client.queue("large").put(body)).id);
  }
  for (const name of ["second", "third"]) await cluster.start(cluster.place(name));
  await cluster.allVote();
  await using client = await cluster.connect(cluster.places.slice(1));
  // Commits the new configuration, before the first node goes.
  await client.kv.put("barrier", 0);
  await cluster.kill(first);
  for (const [at, id] of ids.entries()) {
    assert((await client.queue("large").job(id)).body === bodies[at]);
  }

  const store = await openDataFolder(first.directory);
  const hasSnapshot = store.latestSnapshot() !== undefined;
  store.close();
  assert(hasSnapshot, "the trimmed log called for a snapshot");
});

Deno.test({
  name: "large jobs count the same from a log, from a snapshot and on the last release",
  ignore: !HAS_RELEASES,
  async fn() {
    await using released = new ProcessCluster(await mainOf(LAST_RELEASE));
    await using cluster = new DurableCluster({
      async start(place, address) {
        const { name, port, directory } = place;
        if (name !== "old") return inProcess(name === "log" ? Infinity : 4).start(place, address);
        const flags = ["--myport", `${port}`, "--data", directory, "--makeMasterOnError"];
        const node = await released.start(name, { address }, ...flags);
        return { pid: node.pid, kill: () => released.kill(node) };
      },
    });
    const [old, ...current] = ["old", "log", "snapshot"].map((name) => cluster.place(name));
    const places = [old!, ...current];
    for (const place of places) await cluster.start(place);
    const text = 'é"\\\n東😀'.repeat(2_000);
    // A lone surrogate keeps a body from being carried.
    const bodies = [text, { text, numbers: [0.1, 1e21] }, [`\ud800${text}`], text.repeat(12)];
    const ids: string[] = [];
    const sizeOf = (body: unknown) => new TextEncoder().encode(JSON.stringify({ body })).length;
    const roundBytes = bodies.reduce((sum, body) => sum + sizeOf(body), 0);
    const leadInTurns = async (use: (queue: Queue) => Promise<void>) => {
      for (const [at, { name, address }] of places.entries()) {
        await cluster.allVote();
        await inProcess(Infinity).run("transfer", name, "--clusterip", address);
        await using client = await cluster.connect([places[(at + 1) % places.length]!]);
        await use(client.queue("large"));
      }
    };
    await leadInTurns(async (queue) => {
      await queue.create({ maxBytes: places.length * roundBytes });
      for (const body of bodies) ids.push((await queue.put(body)).id);
    });
    for (const place of current) {
      await cluster.kill(place);
      await cluster.start(place);
    }
    await leadInTurns(async (queue) => {
      assertEquals((await queue.show()).bytes, places.length * roundBytes);
      await assertRejects(() => queue.put(0), ClusterError, "would exceed");
      const jobs = await Promise.all(ids.map((id) => queue.job(id)));
      assertEquals(jobs.map(({ body }) => body), places.flatMap(() => bodies));
    });
  },
});

Deno.test("a voter of a secured cluster gets the bodies that it missed after the log was trimmed", async () => {
  const cluster = await SimulatedCluster.of("secured");
  await cluster.ok(1, "queue", "create", "large");
  cluster.kill(3);
  await cluster.pass(2_000);
  const bodies = Array.from({ length: 40 }, (_, at) => `body ${at}`.padEnd(500_000));
  for (const body of bodies) await cluster.ok(1, "queue", "put", "large", JSON.stringify(body));
  await cluster.boot(3);
  cluster.kill(2);
  await cluster.ok(1, "kv", "put", "needs-the-third", "1");
  cluster.kill(1);
  await cluster.ok(3, "backup", "copy", "--stale");
  const backup = cluster.files.get("copy")!;
  assertEquals(backup.match(/body \d+ +/g)?.filter((body, at) => body === bodies[at]).length, 40);
  cluster.kill(3);
  const store = cluster.disks.get("/data3")!.mount(cluster.world.boot(3));
  assert(store.latestSnapshot() !== undefined, "it was sent a snapshot");
});

function start(name: string, store: Store, through?: Node): Promise<Node> {
  const join = through === undefined ? [] : [parseAddress(through.address)];
  return startNode({ ...systemPorts(), store }, {
    name,
    port: 0,
    join,
    makeMasterOnError: !through,
  });
}

/** Puts jobs until they are refused, checks that all else works, and drains them. */
async function fillAndDrain(node: Node, store: Store, refusal: string) {
  const queue = node.queue("large");
  await queue.create();
  const body = "x".repeat(100_000);
  let accepted = 0;
  const fill = () =>
    assertRejects(async () => {
      for (; accepted < 1_000; accepted++) await queue.put(body);
    }, ClusterError);
  await fill();
  // Moving the bodies out of the log may make some room. The last megabyte may stay there.
  await eventually("the bodies are stored", () => [...store.blobs.ids()].length >= accepted - 10);
  const { code, message } = await fill();
  assertEquals(code, "NO_SPACE");
  assertStringIncludes(message, refusal);
  assert(accepted > 10, `${accepted} jobs fit`);
  await node.kv.put("keys", "still work");
  assertEquals((await queue.show()).counts.ready, accepted);

  let intact = 0;
  await using _worker = queue.work((job) => void (intact += Number(job.body === body)));
  await eventually("the queue is drained", () => intact === accepted);
  await eventually("their space is freed", () => [...store.blobs.ids()].length === 0);
  const { clock } = systemPorts();
  const again = { pauseMs: 50, giveUpAt: clock.now() + 30_000, shouldRetry: () => true };
  await retry(clock, () => queue.put(body), again);
}

Deno.test({
  name: `a nearly full disk refuses jobs until they are drained${NO_FULL_DISK}`,
  ignore: NO_FULL_DISK !== "",
  fn: () =>
    onSmallDisk(32e6, async (directory) => {
      const store = await openDataFolder(directory);
      await using node = await start("small", store);
      await fillAndDrain(node, store, "disk of small");
    }),
});

Deno.test("the master refuses jobs while another replica's memory is full", async () => {
  const store = new MemoryStore();
  const room = store.blobs.room.bind(store.blobs);
  store.blobs.room = () => room()! - MEMORY_BLOB_BYTES + 3e6;
  await using master = await start("master-node", new MemoryStore());
  await using small = await start("small", store, master);
  await using _third = await start("third", new MemoryStore(), master);
  await eventually("all vote", () => (master.statusView()["voters"] as string[]).length === 3);
  await fillAndDrain(small, store, "small keeps jobs in memory");
});
