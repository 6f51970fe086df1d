import { assertEquals } from "@std/assert";
import { MemoryStore } from "../../../lib/cluster/consensus/mod.ts";
import type { DialHandler, Json, Ports } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { compose, Lifecycle, type NodeOptions, unsecured } from "../../../lib/node/mod.ts";
import { welcomeMessage } from "../../../lib/base/transport/handshake.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { idOf } from "../../support/street.ts";

/** Who the node was, at another address than it has now. */
const KEPT: Json = {
  ...{ id: idOf(1), cluster: idOf(9), isFounder: true, incarnation: 1 },
  ...{ address: "10.0.0.7:8001", members: [], voters: [] },
};

/** The disk of a node that was a member before. */
class KeptStore extends MemoryStore {
  override readonly isDurable = true;

  override identity(): Json {
    return KEPT;
  }
}

const THERE = { host: "10.0.0.2", port: 8001 };

/** What comes of the first dial, before or after the node is ended. */
type Comes = (dial: DialHandler, end: () => Promise<void>) => Promise<void>;

/** Gives what follows from a step the time to follow. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setTimeout(resolve, 0));
}

/** A member lets the node in, too late. */
const letIn: Comes = async (dial, end) => {
  const link = new FakeLink();
  dial.connected(link);
  const member = { id: idOf(2), name: "bob", address: "10.0.0.2:8001" };
  link.receive(welcomeMessage(1, idOf(9), member, idOf(3)));
  await end();
  const leads = { master: idOf(2), term: 1, voters: [idOf(2)], learners: [] };
  link.receive({ type: "joined", id: 1, cluster: idOf(9), ...leads, members: [] });
};

const refuse = (dial: DialHandler) =>
  dial.failed({ kind: "refused", message: "nothing listens there" });

/** Nobody is there, which is known too late. */
const refusedLate: Comes = async (dial, end) => {
  await end();
  refuse(dial);
};

/** Nobody is there; then the node waits whether somebody dials it. */
const refusedBefore: Comes = async (dial, end) => {
  refuse(dial);
  await turns();
  await end();
};

Deno.test("a node stopped while joining never becomes a member, whatever succeeds later", async () => {
  const founds = { join: [THERE], makeMasterOnError: true };
  const table: [what: string, options: NodeOptions, isKept: boolean, comes: Comes][] = [
    ["a member lets it in", { join: [THERE] }, false, letIn],
    ["its folder has no twin", { join: [] }, true, refusedLate],
    ["nobody is there", founds, false, refusedLate],
    ["nobody dials it", founds, false, refusedBefore],
    ["others are awaited", { join: [THERE], expect: 2 }, false, refusedLate],
  ];
  for (const [what, options, isKept, comes] of table) {
    const dials: DialHandler[] = [];
    const network = {
      listen: () => ({ address: { host: "127.0.0.1", port: 7001 }, close: () => {} }),
      dial: (_: unknown, __: unknown, handler: DialHandler) => {
        dials.push(handler);
        return { cancel: () => {} };
      },
    };
    const ports = { ...systemPorts(), network } as unknown as Ports;
    const store = isKept ? new KeptStore() : new MemoryStore();
    const life = new Lifecycle(ports, { port: 7001, ...options }, store);
    const events: NodeEvent["event"][] = [];
    life.events.listen(({ event }) => events.push(event));
    const parts = compose(life, { target: {} as never, security: unsecured });
    const running = failureOf(life.run(parts));
    while (dials.length === 0) await turns();
    await comes(dials[0] as DialHandler, () => life.end("told to"));
    await turns();
    assertEquals([life.phase, parts.membership.cluster], ["stopped", undefined], what);
    assertEquals([(await running).code, events.includes("ready")], ["SHUTTING_DOWN", false], what);
  }
});
