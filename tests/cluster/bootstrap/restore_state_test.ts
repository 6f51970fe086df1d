import { assertEquals, assertThrows } from "@std/assert";
import { restoreState } from "../../../lib/cluster/bootstrap/mod.ts";
import { refusedReturn } from "../../../lib/cluster/bootstrap/rejoin.ts";
import { MemoryStore } from "../../../lib/cluster/consensus/mod.ts";
import {
  ClusterError,
  isJsonObject,
  type Json,
  type StoredLog,
} from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { idOf } from "../../support/street.ts";

const CHUNKS = [
  { type: "header", format: 1, index: 7, revision: 5, compactedRevision: 1 },
  { type: "end", items: 0 },
];

/** A disk that holds something already, and shows the identity that is saved. */
class SeenStore extends MemoryStore {
  saved: Json | undefined;

  constructor(readonly held: { identity?: Json; log?: StoredLog } = {}) {
    super();
  }

  override identity(): Json | undefined {
    return this.held.identity;
  }

  override load(): StoredLog | undefined {
    return this.held.log;
  }

  override saveIdentity(identity: Json): void {
    this.saved = identity;
  }
}

Deno.test("a backup is restored only into an unused data directory", () => {
  const restore = (store: SeenStore) =>
    restoreState(store, systemPorts(), { term: 3, chunks: CHUNKS });
  const log = { term: 1, votedFor: null, entries: [] };
  for (const held of [{ identity: { id: idOf(1) } }, { log }]) {
    const error = assertThrows(() => restore(new SeenStore(held)), ClusterError);
    assertEquals([error.code, error.message.includes("already belongs to a node")], [
      "BAD_REQUEST",
      true,
    ]);
  }
  const store = new SeenStore();
  const { id, cluster } = restore(store);
  const identity = isJsonObject(store.saved) ? store.saved : {};
  assertEquals([identity["id"], identity["cluster"], identity["isFounder"]], [id, cluster, true]);
  assertEquals(identity["restored"], { isSecured: false });
});

Deno.test("a restored directory records whether the cluster was secured", () => {
  const store = new SeenStore();
  const roles = [{ name: "shop" }];
  const secured = { isSecured: true, roles };
  const { isSecured } = restoreState(store, systemPorts(), { term: 3, chunks: CHUNKS, ...secured });
  assertEquals(isSecured, true);
  assertEquals(isJsonObject(store.saved) && store.saved["restored"], { isSecured: true, roles });
});

Deno.test("the refusal of a restarted node names its data directory's cluster, where that helps", () => {
  const removed = refusedReturn(new ClusterError("REMOVED", "it was removed"), idOf(9));
  assertEquals([removed.code, removed.message.includes(idOf(9))], ["REMOVED", true]);
  const taken = new ClusterError("NAME_TAKEN", "another has it");
  assertEquals(refusedReturn(taken, idOf(9)), taken);
});
