import { assert, assertEquals, assertThrows } from "@std/assert";
import { isBlobRequest, receiveBlobs } from "../../../lib/cluster/consensus/blob_transfer.ts";
import { MemoryStore } from "../../../lib/cluster/consensus/memory_store.ts";
import { SnapshotReceiver } from "../../../lib/cluster/consensus/snapshot_transfer.ts";
import { Snapshots } from "../../../lib/cluster/consensus/snapshots.ts";
import { ClusterError, type Json, type JsonObject } from "../../../lib/base/core/mod.ts";
import { State } from "../../../lib/cluster/state/store/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { ReplicatedState } from "../../support/replicated_state.ts";
import { settle } from "../../support/settle.ts";

const metaOf = (index: number) => ({ index, term: 1, config: { voters: ["a"], learners: [] } });

/** One life of a node's snapshots, on a store that may outlive it. */
class Replica {
  readonly clock = new ManualClock();
  readonly machine = new ReplicatedState();
  readonly snapshots: Snapshots;
  #deliver = (_body: JsonObject): Promise<Json> => Promise.resolve(null);

  constructor(readonly store = new MemoryStore()) {
    this.snapshots = new Snapshots(this.clock, store, {
      call: (_, { body }) => this.#deliver(JSON.parse(JSON.stringify(body))),
    });
    this.snapshots.restoreInto(this.machine);
  }

  get stored() {
    return [...this.store.blobs.ids()];
  }

  async turns(count = 20) {
    for (let turn = 0; turn < count; turn++) {
      this.clock.advance(0);
      await settle();
    }
  }

  async snapshot(index: number, meanwhile = () => {}) {
    const taking = this.snapshots.take(index, this.machine);
    meanwhile();
    await this.turns();
    const input = await taking;
    this.snapshots.accept(metaOf(index));
    await this.turns();
    return input;
  }

  sendTo(
    { snapshots, machine }: Replica,
    before: (body: JsonObject) => unknown = () => {},
    refresh?: () => Promise<void>,
  ) {
    const receiver = new SnapshotReceiver((index) => snapshots.receive(index, 0, machine));
    this.#deliver = async (body) => {
      await before(body);
      if (isBlobRequest(body)) return receiveBlobs(snapshots.blobs, body);
      const received = receiver.take("a", body as Json);
      if (received === undefined) return null;
      snapshots.received(received);
      snapshots.install(metaOf(Number(received.meta["index"])));
      return null;
    };
    return this.snapshots.send("b", 1, metaOf(0), refresh);
  }
}

Deno.test("a blob is stored exactly while a snapshot or a backup needs it", async () => {
  const replica = new Replica();
  const { blobs } = replica.machine;
  for (const text of ["brief", "dropped during", "backed up", "kept"]) blobs.add(text);
  blobs.drop(1);
  await replica.snapshot(1, () => blobs.drop(2));
  assertEquals([replica.stored, blobs.unsavedBytes], [[2, 3, 4], 0]);
  assertEquals(blobs.read(2), undefined);
  assertEquals(new Replica(replica.store).machine.blobs.read(2), "dropped during");

  blobs.add("never stored");
  const backup = replica.machine.state.backup();
  replica.snapshots.blobs.pinned.add(blobs.live().ids);
  for (const id of [3, 5]) blobs.drop(id);
  await replica.snapshot(2);
  assertEquals(replica.stored, [3, 4]);
  const restored = State.restore(backup).blobs;
  assertEquals([3, 4, 5].map((id) => restored.read(id)), ["backed up", "kept", "never stored"]);

  const restarted = new Replica(replica.store);
  await restarted.turns();
  assertEquals([restarted.stored, restarted.machine.blobs.add("next")], [[4], 6]);
  replica.store.blobs.delete([4]);
  assertEquals(assertThrows(() => new Replica(replica.store), ClusterError).code, "STORE_FAILED");
});

Deno.test("a transfer resumes after both sides restart, and replaces a blob that differs", async () => {
  const leader = new Replica();
  for (let i = 0; i < 6; i++) leader.machine.blobs.add(String(i).repeat(300_000));
  await leader.snapshot(1);
  const follower = new Replica();
  const failed = await leader.sendTo(follower, () => {
    if (follower.stored.length === 4) throw new ClusterError("STORE_FAILED", "the follower's disk");
  });
  assertEquals(failed?.type, "snapshot-failed");

  follower.store.blobs.put([[2, "from before --force-new-cluster"]]);
  const restarted = new Replica(follower.store);
  await restarted.turns();
  const sent: number[] = [];
  await new Replica(leader.store).sendTo(restarted, ({ blobs = [] }) => {
    sent.push(...(blobs as [number][]).map(([id]) => id));
  });
  assertEquals(sent, [2, 5, 6]);
  assertEquals(restarted.machine.state.digest(), leader.machine.state.digest());
});

Deno.test("a transfer follows newer snapshots, and holds the log once its chunks are sent", async () => {
  const [leader, follower] = [new Replica(), new Replica()];
  const { blobs } = leader.machine;
  blobs.add("old");
  await leader.snapshot(1);
  let taken;
  const sent = await leader.sendTo(follower, async ({ offer, part }) => {
    if (part === 0) taken = await leader.snapshot(3);
    if (String(offer) !== "1") return;
    blobs.drop(1);
    blobs.add("new");
    await leader.snapshot(2);
  });
  assertEquals(sent, { type: "snapshot-sent", to: "b", index: 2 });
  assertEquals(taken, { type: "snapshot-taken", index: 3, sending: [2] });
  assertEquals([follower.stored, follower.machine.blobs.read(2)], [[2], "new"]);
});

Deno.test("a snapshot without its blobs is not installed", async () => {
  const [leader, follower] = [new Replica(), new Replica()];
  leader.machine.blobs.add("body");
  await leader.snapshot(1);
  let wasSentWhole = false;
  const sent = await leader.sendTo(follower, (body) => {
    wasSentWhole = body["last"] === true;
    if (isBlobRequest(body)) throw new ClusterError("BAD_REQUEST", "no blobs");
  });
  assert(wasSentWhole);
  assertEquals([sent?.type, follower.store.latestSnapshot()], ["snapshot-failed", undefined]);
});

Deno.test("a transfer copies the backlog before it holds the log and refreshes the snapshot", async () => {
  const [leader, follower] = [new Replica(), new Replica()];
  leader.machine.blobs.add("backlog");
  await leader.snapshot(1);
  leader.machine.blobs.add("recent");
  const held: number[][] = [];
  const sent = await leader.sendTo(
    follower,
    ({ offer, last }) => (offer || last) && held.push(leader.snapshots.sending),
    async () => void await leader.snapshot(2),
  );
  assertEquals(sent, { type: "snapshot-sent", to: "b", index: 2 });
  assertEquals([held, leader.snapshots.sending], [[[], [0], [2]], []]);
  assertEquals(follower.machine.state.digest(), leader.machine.state.digest());
});

Deno.test("a superseded transfer stops without disturbing its successor", async () => {
  const [leader, follower] = [new Replica(), new Replica()];
  leader.machine.blobs.add("body");
  await leader.snapshot(1);
  const [stalled, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const old = leader.sendTo(follower, () => stalled.promise);
  const current = leader.sendTo(follower, ({ last }) => last && resumed.promise);
  await leader.turns();
  stalled.reject(new ClusterError("TIMEOUT", "a call of an earlier term"));
  // A reported failure would start a third transfer, which breaks the second, and so on.
  assertEquals([await old, leader.snapshots.sending], [undefined, [1]]);
  resumed.resolve();
  assertEquals((await current)?.type, "snapshot-sent");
});
