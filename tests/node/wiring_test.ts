import { assertEquals } from "@std/assert";
import { ClusterError } from "../../lib/core/mod.ts";
import { compose } from "../../lib/node/mod.ts";
import { embeddedEngine } from "../../lib/state/mod.ts";
import type { NodeEvent } from "../../lib/wire/mod.ts";
import { FakeLink } from "../support/fake_link.ts";
import { StandingNode } from "../support/standing_node.ts";
import { idOf } from "../support/street.ts";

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

Deno.test("lower parts are wired to the gatekeeper, the call chooser and the state backend", () => {
  const { life } = new StandingNode({ join: [] });
  const identity = { kind: "etcd", id: "e1" };
  const engine: typeof embeddedEngine = (ground) => ({ ...embeddedEngine(ground), identity });
  const { acceptor, reception, rpc, services } = compose(life, { target: {} as never, engine });
  assertEquals([acceptor.gatekeeper === reception, rpc.registry.chooser === services], [
    true,
    true,
  ]);
  assertEquals(life.local.engine, identity);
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
