import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../lib/base/core/mod.ts";
import { compose, unsecured } from "../../lib/node/mod.ts";
import { embeddedEngine } from "../../lib/cluster/state/mod.ts";
import type { NodeEvent } from "../../lib/base/wire/mod.ts";
import { FakeLink } from "../support/fake_link.ts";
import { StandingNode } from "../support/standing_node.ts";
import { idOf } from "../support/street.ts";

const target = {} as never;

Deno.test("lower parts signal higher ones, and consensus is first to learn of a broken link", () => {
  const { life, parts } = new StandingNode({ join: [] });
  const told: unknown[][] = [];
  const hear = (part: object, method: string) =>
    Object.assign(part, { [method]: (...given: unknown[]) => void told.push([method, ...given]) });
  const { acceptor, bootstrap, consensus, membership, others, peers, policies, services } = parts;
  hear(consensus, "link");
  hear(membership, "step");
  hear(membership, "offer");
  hear(services, "follow");
  hear(others, "answered");
  hear(life, "fail");
  hear(parts.reception, "rejected");
  hear(bootstrap.addressCheck, "dialled");
  hear(bootstrap.keeper, "changed");
  const [node, error, link] = [idOf(2), new ClusterError("REMOVED", "no"), new FakeLink()];
  const shown: NodeEvent = { event: "voters", voters: [], names: [], notes: [] };
  const table: [happens: () => void, told: unknown[][]][] = [
    [() => peers.onLinkMade.emit(node), [["link", node, "link-made"]]],
    [() => peers.onLinkBroken.emit(node, "reset"), [
      ["link", node, "link-broken"],
      ["step", { type: "link-broken", node, kind: "reset" }],
    ]],
    [() => peers.onUnreachable.emit(node, "refused"), [
      ["step", { type: "unreachable", node, kind: "refused" }],
    ]],
    [() => peers.onOtherCluster.emit(node, "a:1", undefined), [
      ["answered", node, "a:1", undefined],
    ]],
    [() => peers.onRefused.emit(error), [["fail", error]]],
    [() => acceptor.onDialled.emit("a:1"), [["dialled", "a:1"]]],
    [() => acceptor.onRejected.emit(link, error, undefined), [
      ["rejected", link, error, undefined],
    ]],
    [() => policies.onChange.emit(new Map() as never), [["follow", new Map()]]],
    [() => parts.rpc.registry.handle("greet", () => 1), [["offer", ["greet"]]]],
    [() => life.events.emit(shown), [["changed"]]],
    [() => life.events.emit({ event: "warning", code: "TIMEOUT", message: "m" }), []],
  ];
  for (const [happens, expected] of table) {
    happens();
    assertEquals(told.splice(0), expected, `${happens}`);
  }
});

Deno.test("lower parts are wired to the call chooser and the state backend", () => {
  const { life } = new StandingNode({ join: [] });
  const identity = { kind: "etcd", id: "e1" };
  const engine: typeof embeddedEngine = (dependencies) => ({
    ...embeddedEngine(dependencies),
    identity,
  });
  const { rpc, services, backends } = compose(life, { target, security: unsecured, engine });
  assertEquals([rpc.registry.chooser === services, backends.engine], [true, identity]);
});

Deno.test("a node that is to join nobody founds at once; one that names others waits for their dials", async () => {
  const there = [{ host: "10.0.0.2", port: 8001 }];
  for (const [join, phase] of [[[], "member"], [there, "joining"]] as const) {
    const node = new StandingNode({ join, makeMasterOnError: true });
    await node.run();
    assertEquals(node.life.phase, phase);
    await node.end();
  }
});

Deno.test("two parts cannot supply the same thing, since their order would decide", () => {
  const { life } = new StandingNode({ join: [] });
  const more = ["a", "b"].map((name) => ({ name, supplies: { voterRefusal: name } }));
  const twice = () => compose(life, { target, security: unsecured, more });
  assertThrows(twice, TypeError, 'b supplies a second "voterRefusal"');
});

Deno.test("a part that asks the policy before it exists stops the node from being built", () => {
  const { life } = new StandingNode({ join: [] });
  assertThrows(() =>
    compose(life, {
      target,
      security: ({ rpc }) => (rpc.registry.allows("client:c1", { action: "see" }), unsecured()),
    }), ReferenceError);
});
