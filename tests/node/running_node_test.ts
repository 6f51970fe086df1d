import { assertEquals, assertRejects } from "@std/assert";
import {
  ClusterError,
  type DialHandler,
  type Network,
  type NodeId,
  SeededRandom,
} from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import {
  type FirstTokens,
  type Node,
  type OwnParts,
  startNode,
  startSecuredNode,
} from "../../lib/node/mod.ts";
import { embeddedEngine, type Engine } from "../../lib/cluster/state/mod.ts";
import { Connection } from "../../lib/base/transport/mod.ts";
import { PaperCertificates } from "../sim/paper_certificates.ts";
import { FakeLink } from "../support/fake_link.ts";
import { failureOf } from "../support/local_cluster.ts";

const ALONE = { port: 0, join: [], makeMasterOnError: true };

/** A part that only sees those below it. */
function seeing() {
  const seen = Promise.withResolvers<OwnParts>();
  const more = [(below: OwnParts) => {
    seen.resolve(below);
    return { name: "seeing" };
  }];
  return { seen: seen.promise, more };
}

/** A member that is alone, what it told since it was started, and the parts behind it. */
async function alone(): Promise<{ node: Node; parts: OwnParts; told: string[] }> {
  const told: string[] = [];
  const { seen, more } = seeing();
  const listen = ({ event }: { event: string }) => void told.push(event);
  const node = await startNode(systemPorts(), ALONE, listen, undefined, { more });
  return { node, parts: await seen, told };
}

/** The code of what something fails with, be it at once or later. */
async function codeOf(ask: () => unknown): Promise<string> {
  return (await failureOf((async () => await ask())())).code;
}

Deno.test("a node emits events from start to stop, and then refuses requests that need membership", async () => {
  const { node, told } = await alone();
  assertEquals(told.includes("ready"), true);
  await node.leave("done");
  assertEquals(told.at(-1), "stopped");
  const asks = [
    () => node.kv.get("k"),
    () => node.lock("l"),
    () => node.lease(),
    () => node.transfer(),
    // It would outlive the node, and nobody would end it.
    () => node.serve("late", { command: ["sleep", "60"], protocol: "none" }),
  ];
  for (const ask of asks) assertEquals(await codeOf(ask), "SHUTTING_DOWN", `${ask}`);
  await node.leave("again");
  assertEquals([node.statusView()["phase"], (await node.stopped).reason], ["stopped", "done"]);
});

Deno.test("a voter that is needed for a quorum stays without announcing a leave, unless forced", async () => {
  const { node, parts } = await alone();
  const forced: boolean[] = [];
  const refuse = (isForced: boolean) => {
    forced.push(isForced);
    return Promise.reject(new ClusterError("NO_QUORUM", "They need it"));
  };
  Object.assign(parts.consensus.departures, {
    mayLeave: (isForced: () => boolean) => refuse(isForced()),
    remove: (_: NodeId, isForced: boolean) => refuse(isForced),
  });
  let told = 0;
  const leaves = () => void told++;
  assertEquals(await codeOf(() => node.leave("done", { leaves })), "NO_QUORUM");
  assertEquals(await codeOf(() => node.removeMember(node.name)), "NO_QUORUM");
  assertEquals([forced, told, node.statusView()["phase"]], [[false, false], 0, "member"]);
  await assertRejects(() => node.leave("done", { drainTimeoutMs: -1 }), TypeError);
  await node[Symbol.asyncDispose]();
  assertEquals([forced.length, (await node.stopped).reason], [2, "left"]);
});

Deno.test("the master hands over to the member that is named, or to the voter that can do it best", async () => {
  const { node, parts } = await alone();
  await using _ = node;
  const to: (NodeId | undefined)[] = [];
  Object.assign(parts.state.leaderCalls, {
    transfer: (member: NodeId | undefined) => {
      to.push(member);
      return Promise.resolve("the new one");
    },
  });
  assertEquals(
    [await node.transfer(), await node.transfer(node.name)],
    Array(2).fill("the new one"),
  );
  assertEquals(to, [undefined, node.id]);
});

Deno.test("a node that is told to leave while it still joins never becomes a member", async () => {
  const { network, ...ports } = systemPorts();
  const dialled = Promise.withResolvers<DialHandler>();
  const busy: Network = {
    listen: (...given) => network.listen(...given),
    dial: (_address, _timeoutMs, handler) => {
      dialled.resolve(handler);
      return { cancel: () => {} };
    },
  };
  const { seen, more } = seeing();
  const options = { port: 0, join: [{ host: "127.0.0.1", port: 1 }] };
  const ended = failureOf(
    startNode({ ...ports, network: busy }, options, undefined, undefined, { more }),
  );
  const link = new FakeLink();
  const peer = { role: "client", node: undefined, channel: "data" } as const;
  const { router } = await seen;
  const { failed } = await dialled.promise;
  new Connection(link, peer, router).message({ type: "leave", id: 1 });
  failed({ kind: "refused", message: "nobody is there" });
  const { code, message } = await ended;
  assertEquals([code, message], ["SHUTTING_DOWN", "Told to leave while joining"]);
  assertEquals(link.take(), [{ type: "leave", id: 1 }]);
});

Deno.test("a secured node starts with its certificate, its engine and the first tokens of its cluster", async () => {
  const ports = systemPorts();
  const cryptography = new PaperCertificates(new SeededRandom(1));
  const secured = { cryptography, network: () => ports.network };
  let engines = 0;
  const engine: Engine = (dependencies) => {
    engines++;
    return embeddedEngine(dependencies);
  };
  const first = Promise.withResolvers<FirstTokens>();
  const start = { secured, founds: true, founded: first.resolve };
  const startEngine = () => Promise.resolve(engine);
  const node = await startSecuredNode(start, ports, ALONE, undefined, undefined, { startEngine });
  const { admin, voter } = await first.promise;
  assertEquals([admin.kind, voter.kind, engines], ["admin", "voter", 1]);
  await node.leave();
});
