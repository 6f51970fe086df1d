import { assert, assertEquals, assertThrows } from "@std/assert";
import type { OutgoingRequest } from "../../../lib/base/rpc/mod.ts";
import { ClusterError, type Json, type JsonObject } from "../../../lib/base/core/mod.ts";
import {
  sendSnapshot,
  SnapshotReceiver,
} from "../../../lib/cluster/consensus/snapshot_transfer.ts";
import { TableRegistry } from "../../../lib/cluster/state/store/mod.ts";
import { TALLY } from "../state/store/tally_table.ts";
import { collectGarbage } from "../../support/collect_garbage.ts";
import { ReplicatedState } from "../../support/replicated_state.ts";

const META = { index: 3, term: 1, config: { voters: ["n1"], learners: [] } };

/** A state with a key, as chunks. */
function chunksOfState(): Json[] {
  const machine = new ReplicatedState();
  machine.apply(3, { type: "put", key: "a", value: 1 });
  return JSON.parse(JSON.stringify([...machine.snapshot()]));
}

function receiverOf(machine: ReplicatedState): SnapshotReceiver {
  return new SnapshotReceiver(() => machine.restore());
}

/** What a snapshot is sent as. */
async function bodiesOf(chunks: Json[]): Promise<Json[]> {
  const bodies: Json[] = [];
  const call = (_: string, { body }: OutgoingRequest) => {
    bodies.push(body);
    return Promise.resolve(null);
  };
  await sendSnapshot({ call }, "n2", 7, { meta: META, chunks });
  return bodies;
}

Deno.test("a snapshot that is sent arrives as the state that it was taken of", async () => {
  const machine = new ReplicatedState();
  const receiver = receiverOf(machine);
  const received = (await bodiesOf(chunksOfState())).map((body) => receiver.take("n1", body));
  assertEquals(received.slice(0, -1).every((each) => each === undefined), true);
  const last = received.at(-1);
  assertEquals([last?.from, last?.term, last?.meta], ["n1", 7, META]);
  assertEquals(machine.state.revision, 1, "nothing has changed yet");
  last?.adopt();
  assertEquals(machine.state.list("").revision, 2);
});

Deno.test("a snapshot that is not whole is refused before it takes the place of anything", async () => {
  const machine = new ReplicatedState();
  const receiver = receiverOf(machine);
  const bodies = await bodiesOf(chunksOfState().slice(0, -1));
  const last = bodies.pop() as Json;
  for (const body of bodies) receiver.take("n1", body);
  const error = assertThrows(() => receiver.take("n1", last), ClusterError);
  assertEquals(error.code, "BAD_MESSAGE");
  const again = (await bodiesOf(chunksOfState())).map((body) => receiver.take("n1", body));
  assertEquals(again.at(-1)?.meta, META);
});

Deno.test("a snapshot with a table that this version does not know takes the place of nothing", async () => {
  const newer = new ReplicatedState(new TableRegistry([TALLY]));
  newer.apply(3, { type: "tally-add", name: "a", by: 1 }, "tally");
  const machine = new ReplicatedState();
  const receiver = receiverOf(machine);
  const bodies = await bodiesOf(JSON.parse(JSON.stringify([...newer.snapshot()])));
  const error = assertThrows(() => {
    for (const body of bodies) receiver.take("n1", body);
  }, ClusterError);
  assertEquals([error.code, error.retryable], ["NEWER_CLUSTER", false]);
  assertEquals(machine.state.appliedIndex, 0);
});

Deno.test("a partial snapshot is kept until another node leads", async () => {
  let partial: WeakRef<object> | undefined;
  const receiver = new SnapshotReceiver(() => {
    const reader = new ReplicatedState().restore();
    partial = new WeakRef(reader);
    return reader;
  });
  const [header = null] = await bodiesOf(chunksOfState());
  receiver.take("n1", header);
  receiver.follow("n1");
  await collectGarbage();
  assert(partial?.deref() !== undefined);
  receiver.follow("n2");
  await collectGarbage();
  assertEquals(partial.deref(), undefined);
});

Deno.test("chunks come in order, from one sender at a time, and the newer master's win", async () => {
  const receiver = receiverOf(new ReplicatedState());
  const code = (from: string, body: Json) =>
    assertThrows(() => receiver.take(from, body), ClusterError).code;
  for (const body of [null, {}, { term: 1 }, { term: 1, part: "0" }, { term: 1, part: 0 }]) {
    assertEquals(code("n1", body as Json), "BAD_REQUEST");
  }
  const bodies = await bodiesOf(chunksOfState());
  const [first, second] = bodies as [Json, Json];
  assertEquals(code("n1", second), "BAD_REQUEST");
  receiver.take("n1", first);
  assertEquals([code("n2", second), code("n1", first === null ? null : bodies.at(-1) as Json)], [
    "BAD_REQUEST",
    "BAD_REQUEST",
  ]);
  // One of a newer term begins anew; the older one is heard no more.
  const newer = (body: Json) => ({ ...(body as JsonObject), term: 8 });
  receiver.take("n2", newer(first));
  assertEquals([code("n1", second), code("n1", first)], ["BAD_REQUEST", "BAD_REQUEST"]);
  const received = bodies.slice(1).map((body) => receiver.take("n2", newer(body)));
  assertEquals([received.at(-1)?.from, received.at(-1)?.term], ["n2", 8]);
});
