import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type Json, Signal } from "../../../lib/base/core/mod.ts";
import { memberServices } from "../../../lib/cluster/consensus/member_services.ts";
import type { RaftNode } from "../../../lib/cluster/consensus/raft_node.ts";
import { SNAPSHOT_SERVICE } from "../../../lib/cluster/consensus/snapshot_transfer.ts";
import { ServedCall } from "../../../lib/base/rpc/mod.ts";
import { ReplicatedState } from "../../support/replicated_state.ts";

Deno.test("a transfer accepts only a string target, and only members may send snapshots", async () => {
  const wanted: unknown[] = [];
  const raft = {
    receive: () => new ReplicatedState().restore(),
    durable: () => Promise.resolve(),
    onChange: new Signal<[{ leader: string }]>(),
    transfer: (to: unknown) => Promise.resolve(void wanted.push(to)),
  };
  const services = memberServices(raft as unknown as RaftNode, undefined as never, () => {});
  const nobody = new ServedCall("s", undefined, 1_000, null);
  for (const body of [{ to: "b" }, {}, null, { to: "" }, { to: 5 }]) {
    await services["muster.transfer"]?.serve(body, nobody);
  }
  assertEquals(wanted, ["b", undefined, undefined, undefined, undefined]);
  const send = () => services[SNAPSHOT_SERVICE]?.serve({}, nobody);
  assertEquals(assertThrows(send, ClusterError).message, "Only members send snapshots");
  const state = new ReplicatedState();
  state.apply(1, { type: "put", key: "k", value: 1 });
  const chunks = [...state.snapshot()];
  const part = (part: number) =>
    services[SNAPSHOT_SERVICE]?.serve(
      { term: 1, part, meta: { index: 3 }, chunk: chunks[part] as Json },
      new ServedCall("s", "a", 1_000, null),
    );
  part(0);
  raft.onChange.emit({ leader: "a" });
  part(1);
  raft.onChange.emit({ leader: "b" });
  assertThrows(() => part(2), ClusterError, "Chunk 2 is not the next of this snapshot");
});
