import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { AddressCheck, checkVoterAddresses } from "../../../lib/cluster/bootstrap/address_check.ts";
import type { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import type { Node } from "../../../lib/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import { CLUSTER_VERSION, DIAL_MS, Signal } from "../../../lib/base/core/mod.ts";
import { ADDRESS_RECHECK_MS, ADDRESS_SILENCES } from "../../../lib/cluster/bootstrap/limits.ts";
import { type House, idOf, Street } from "../../support/street.ts";
import { eventually } from "../../support/eventually.ts";
import { deadAddress, LocalCluster } from "../../support/local_cluster.ts";

function warnings(events: readonly NodeEvent[]): string[] {
  return events.flatMap((event) =>
    event.event === "warning" && event.code === "UNREACHABLE" ? [event.message] : []
  );
}

Deno.test("a node with an undialable address is admitted, and both sides suggest --advertise", async () => {
  await using cluster = new LocalCluster();
  const [heard, told]: [NodeEvent[], NodeEvent[]] = [[], []];
  const a = await cluster.found({ name: "a", onEvent: (event) => heard.push(event) });
  const advertise = deadAddress();
  const b = await cluster.join(a, {
    name: "b",
    advertise,
    onEvent: (event) => told.push(event),
  });
  const c = await cluster.join(a, { name: "c", advertise: deadAddress() });
  c.handle("where", () => "c");
  a.handle("where", () => "a");
  const nodes = [a, b, c];
  await eventually(
    "all know that two cannot be dialled",
    () =>
      nodes.every((node) =>
        node.members.filter(({ undialable }) => undialable).map(({ name }) => name).join() === "b,c"
      ),
    nodes,
  );
  await eventually(
    "all know who serves",
    () =>
      nodes.every((node) =>
        node.members.filter(({ services }) => services.length > 0).length === 2
      ),
    nodes,
  );
  for (const events of [heard, told]) {
    const said = warnings(events).filter((message) => message.includes(advertise));
    assertEquals(said.length, 1);
    assertStringIncludes(said[0] as string, "--advertise");
    assertStringIncludes(said[0] as string, "refused");
  }
  for (const node of nodes) {
    const notes = JSON.stringify(node.statusView()["notes"]);
    assertStringIncludes(notes, "--advertise");
    assertEquals(node.statusView()["voters"], ["a"]);
  }
  // Of those that serve, the one that can be dialled is called.
  for (let time = 0; time < 20; time++) assertEquals(await b.call("where"), "a");
  const counts = nodes.map((node) => node.statusView()["counters"] as Record<string, number>);
  assert(counts.every(({ suspicions = 0 }) => suspicions <= 2), JSON.stringify(counts));
});

Deno.test("a founder with an undialable address is warned, and told where it was reached", async () => {
  await using cluster = new LocalCluster();
  const [heard, told]: [NodeEvent[], NodeEvent[]] = [[], []];
  const advertise = deadAddress();
  const onEvent = (event: NodeEvent) => heard.push(event);
  const a = await cluster.found({ name: "a", advertise, onEvent });
  const b = await cluster.join(a.listening, { name: "b", onEvent: (event) => told.push(event) });
  await eventually(
    "both know",
    () =>
      [a, b].every((node) =>
        node.members.some(({ name, undialable }) => name === "a" && undialable)
      ),
    [a, b],
  );
  for (const events of [heard, told]) {
    const [message = "", ...others] = warnings(events);
    assertEquals(others, []);
    assertStringIncludes(message, advertise);
    assertStringIncludes(message, `it was reached at ${a.listening}`);
  }
});

Deno.test("a node that can be dialled again says so, and is called again", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b");
  assert(a && b);
  const isUndialable = (node: Node) => node.members.some(({ undialable }) => undialable);
  assertEquals([a, b].map(isUndialable), [false, false]);
  const advertise = deadAddress();
  const c = await cluster.join(a, { name: "c", advertise });
  await eventually("it is known", () => [a, b].every(isUndialable), [a, b, c]);
  const [host, port] = advertise.split(":") as [string, string];
  const [ownHost, ownPort] = c.listening.split(":") as [string, string];
  using way = new Way({ hostname: host, port: Number(port) }, {
    hostname: ownHost,
    port: Number(ownPort),
  });
  // The newest dials all others: so it finds the way at once.
  await cluster.join(a, { name: "d" });
  await eventually("it is over", () => ![a, b].some(isUndialable), [a, b, c]);
  c.handle("where", () => "c");
  assertEquals(await a.call("where", null, { node: "c" }), "c");
  assertEquals(way.connections > 0, true);
});

/** Carries connections from an address to another, as a port that was opened at last does. */
class Way implements Disposable {
  readonly #listener: Deno.TcpListener;
  readonly #open = new Set<Deno.TcpConn>();
  connections = 0;

  constructor(from: { hostname: string; port: number }, to: { hostname: string; port: number }) {
    this.#listener = Deno.listen(from);
    void this.#run(to);
  }

  async #run(to: { hostname: string; port: number }): Promise<void> {
    for await (const near of this.#listener) {
      this.connections++;
      const far = await Deno.connect(to);
      for (const [one, other] of [[near, far], [far, near]] as const) {
        this.#open.add(one);
        one.readable.pipeTo(other.writable).catch(() => {});
      }
    }
  }

  [Symbol.dispose](): void {
    this.#listener.close();
    for (const conn of this.#open) {
      try {
        conn.close();
      } catch {
        // It was closed by its stream.
      }
    }
  }
}

Deno.test("only checks of a member's current address change its undialable flag", () => {
  const self = { id: "n1", name: "ada", address: "10.0.0.1:8001" };
  const warned: string[] = [];
  const described: boolean[] = [];
  const membership = {
    member: () => ({ isUndialable: described.at(-1) ?? false }),
    step: ({ isUndialable }: { isUndialable: boolean }) => void described.push(isUndialable),
  };
  const emit = (event: NodeEvent) => void warned.push((event as { message: string }).message);
  const check = new AddressCheck(
    { id: self.id, self, events: { emit } } as unknown as NodeContext,
    membership as unknown as MembershipService,
    undefined as never,
  );
  const hear = (ok: boolean, address = self.address) => {
    check.receive({ type: "address-check", ok, address, reason: "refused" });
    return described.splice(0, described.length - 1).length + warned.splice(0).length;
  };
  const isUndialable = () => described.at(-1) ?? false;
  assertEquals([hear(false, "10.0.0.1:9"), isUndialable()], [0, false]);
  assertEquals([hear(false), isUndialable()], [1, true]);
  assertEquals([hear(false), isUndialable()], [0, true]);
  hear(true);
  assertEquals(isUndialable(), false);
  // One that cannot dial it says nothing of those that have.
  assertEquals([hear(false), isUndialable()], [0, false]);
});

const GONE: House = { kind: "refused", message: "nothing listens there" };
const MEMBER: House = { afterMs: 10 };

/** A node that has just let in the member in the first house of a street. */
function checking(houses: House[]) {
  const street = new Street(houses);
  const told: boolean[] = [];
  const warned: string[] = [];
  const member = { name: "node0", state: "alive", address: "10.0.0.0:8001" };
  const context = {
    phase: "member",
    ports: street.ports,
    events: { emit: ({ message }: { message: string }) => void warned.push(message) },
  };
  const peers = { send: (_: string, __: string, { ok }: { ok: boolean }) => void told.push(ok) };
  const membership = { member: () => member };
  const check = new AddressCheck(context as never, membership as never, peers as never);
  void check.check(idOf(0), member.address);
  const pass = async (ms: number) => {
    await street.comesTo(new Promise<void>((over) => street.clock.setTimer(ms, over)));
    return told.splice(0);
  };
  return { street, houses, member, context, check, warned, pass };
}

Deno.test("a refusing address is reported on every check and logged once, until it answers", async () => {
  const { street, houses, warned, pass } = checking([GONE]);
  assertEquals(await pass(100), [false]);
  assertEquals(await pass(ADDRESS_RECHECK_MS), [false]);
  assertEquals(warned.length, 1);
  houses[0] = MEMBER;
  assertEquals(await pass(ADDRESS_RECHECK_MS), [true]);
  assertEquals([await pass(3 * ADDRESS_RECHECK_MS), street.clock.due], [[], []]);
  // One that answers at first has nothing to hear.
  assertEquals(await checking([MEMBER]).pass(3 * ADDRESS_RECHECK_MS), []);
});

Deno.test("the admitting member is told once whether its advertised address works", async () => {
  const { check, member, pass, street } = checking([MEMBER]);
  await pass(100);
  check.checkHost(idOf(0), member.address, { host: "10.0.0.0", port: 8001 });
  assertEquals([await pass(0), street.dialled.length], [[true], 1]);
  check.checkHost(idOf(0), member.address, { host: "10.0.0.9", port: 8001 });
  assertEquals([await pass(100), street.dialled.length], [[true], 2]);
  assertEquals(await pass(3 * ADDRESS_RECHECK_MS), []);
});

Deno.test("a few timeouts at startup do not mark a member as undialable", async () => {
  const { houses, warned, pass } = checking(["silent"]);
  const eachMs = ADDRESS_RECHECK_MS + DIAL_MS;
  assertEquals(await pass((ADDRESS_SILENCES - 1) * eachMs + DIAL_MS - 200), []);
  assertEquals([await pass(400), warned.length], [[false], 1]);
  houses[0] = MEMBER;
  assertEquals(await pass(eachMs), [true]);
});

Deno.test("another node at the address fails the check, and checks end for gone or moved members", async () => {
  const node = { id: idOf(7), name: "eve", address: "10.0.0.0:8001" };
  const stranger: House = {
    afterMs: 10,
    says: { type: "welcome", protocol: 1, version: CLUSTER_VERSION, node },
  };
  const { warned, pass } = checking([stranger]);
  assertEquals(await pass(100), [false]);
  assertStringIncludes(warned[0] ?? "", "eve listens there");
  const ends: ((all: ReturnType<typeof checking>) => void)[] = [
    ({ member }) => member.state = "dead",
    ({ member }) => member.address = "10.0.0.9:8001",
    ({ context }) => context.phase = "leaving",
    ({ check }) => check.stop(),
  ];
  for (const end of ends) {
    const all = checking([GONE]);
    await all.pass(100);
    end(all);
    assertEquals([await all.pass(2 * ADDRESS_RECHECK_MS), all.street.clock.due], [[], []]);
  }
});

Deno.test("the master has the address of each other voter checked, once for each", () => {
  const checked: string[] = [];
  const [memberChange, leaderChange] = [new Signal(), new Signal()];
  const context = { id: "a", phase: "member" };
  const [bob, eve] = [{ state: "alive", address: "b:1" }, { state: "suspect", address: "c:1" }];
  const members: Record<string, object> = {
    a: { state: "alive", address: "a:1", isSelf: true },
    ...{ b: bob, c: eve, d: { state: "alive", address: "d:1" } },
  };
  const membership = { onChange: memberChange, member: (id: string) => members[id] };
  const view = { voters: ["a", "b", "c", "unknown"] };
  const consensus = { onChange: leaderChange, leader: "b", view };
  const check = (id: string, address: string) => void checked.push(`${id} at ${address}`);
  checkVoterAddresses(
    ...[context, membership, consensus, { check }] as unknown as Parameters<
      typeof checkVoterAddresses
    >,
  );
  const after = (change: () => void, signal: Signal = memberChange) => {
    change();
    signal.emit();
    return checked.splice(0);
  };
  assertEquals(after(() => {}), [], "another leads");
  assertEquals(after(() => consensus.leader = "a", leaderChange), ["b at b:1"]);
  assertEquals(after(() => {}), []);
  assertEquals(after(() => eve.state = "alive"), ["c at c:1"]);
  assertEquals(after(() => bob.address = "b:2"), ["b at b:2"]);
  assertEquals(after(() => context.phase = "leaving"), []);
  assertEquals(after(() => context.phase = "member"), ["b at b:2", "c at c:1"], "it begins anew");
});
