import { assertEquals, assertStringIncludes } from "@std/assert";
import { findTwin, isOfTwin, TwinWatch, watchFormer } from "../../../lib/cluster/bootstrap/twin.ts";
import {
  CLUSTER_VERSION,
  ClusterError,
  type Message,
  type Ports,
} from "../../../lib/base/core/mod.ts";
import { welcomeMessage } from "../../../lib/base/transport/handshake.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { TWIN_LOOK_MS, TWIN_MS } from "../../../lib/cluster/bootstrap/limits.ts";
import { type House, idOf, Street } from "../../support/street.ts";

const [SELF, OTHER, CLUSTER] = [idOf(1), idOf(2), idOf(3)] as [string, string, string];
/** Lives in the order in which they began. */
const [EARLIER, OWN, LATER] = [idOf(4), idOf(5), idOf(6)] as [string, string, string];
const WHERE = { host: "10.0.0.1", port: 8001 };

/** A network in which that node listens everywhere, or nobody does. */
function ports(listens?: { id: string; life: string }): Ports {
  const dial: Ports["network"]["dial"] = (_, __, handler) => {
    queueMicrotask(() => {
      if (listens === undefined) return handler.failed({ kind: "refused", message: "nobody" });
      const link = new FakeLink();
      handler.connected(link);
      const node = { id: listens.id, name: "ada", address: "10.0.0.1:8001" };
      link.receive(welcomeMessage(1, CLUSTER, node, listens.life));
    });
    return { cancel: () => {} };
  };
  return { clock: new ManualClock(), network: { dial } } as unknown as Ports;
}

const own = { id: SELF, life: OWN };

Deno.test("a twin is this very node in another process, and nobody else", async () => {
  const table: [listens: { id: string; life: string } | undefined, found: string | undefined][] = [
    [{ id: SELF, life: EARLIER }, EARLIER],
    [{ id: SELF, life: LATER }, LATER],
    [{ id: SELF, life: OWN }, undefined],
    [{ id: OTHER, life: EARLIER }, undefined],
    [undefined, undefined],
  ];
  for (const [listens, found] of table) {
    assertEquals(await findTwin(ports(listens), WHERE, own, 100), found);
  }
});

Deno.test("the later of two processes of one node stops, and says where the other is", async () => {
  for (
    const [life, stops] of [[EARLIER, true], [LATER, false], [
      OWN,
      false,
    ]] as const
  ) {
    const found: ClusterError[] = [];
    const listens = { id: SELF, life };
    const watch = new TwinWatch(
      ports(listens),
      own,
      { leader: undefined },
      (error) => found.push(error),
    );
    // One question is enough, however often others are heard of.
    await Promise.all([watch.look("10.0.0.9:7"), watch.look("10.0.0.9:7")]);
    assertEquals(found.map(({ code }) => code), stops ? ["RUNS_ELSEWHERE"] : [], `${life}`);
    if (stops) {
      assertStringIncludes(
        found[0]?.message ?? "",
        "This node is already running at 10.0.0.9:7",
      );
    }
  }
});

Deno.test("a frozen process whose place another one has taken stops, once that one has stayed", async () => {
  const table: [listens: string | undefined, leads: boolean, afterMs: number, stops: boolean][] = [
    [LATER, false, TWIN_LOOK_MS, true],
    // The other one may have found this one, and be about to stop.
    [LATER, false, 1_000, false],
    // It hears a master: it has its place, and the other one will find out.
    [LATER, true, TWIN_LOOK_MS, false],
    [undefined, false, TWIN_LOOK_MS, false],
  ];
  for (const [life, leads, afterMs, stops] of table) {
    const leader = leads ? OTHER : undefined;
    const found: ClusterError[] = [];
    const at = ports({ id: life === undefined ? OTHER : SELF, life: life ?? LATER });
    const watch = new TwinWatch(at, own, { leader }, (error) => found.push(error));
    await watch.look("10.0.0.9:7");
    assertEquals(found, []);
    const clock = at.clock as ManualClock;
    clock.advance(clock.now() + afterMs);
    await watch.look("10.0.0.9:7");
    assertEquals(found.map(({ code }) => code), stops ? ["RUNS_ELSEWHERE"] : []);
    if (stops) assertStringIncludes(found[0]?.message ?? "", "Do not use this directory again");
  }
});

Deno.test("a SELF refusal indicates a twin only if it comes from another process", () => {
  const refusal = (code: "SELF" | "REMOVED", details?: Record<string, unknown>) =>
    isOfTwin(new ClusterError(code, "no", details === undefined ? {} : { details }), own);
  assertEquals(
    [
      refusal("SELF", { life: EARLIER }),
      refusal("SELF", { life: OWN }),
      refusal("SELF", { life: 5 }),
      refusal("SELF"),
      refusal("REMOVED", { life: EARLIER }),
    ],
    [true, false, false, false, false],
  );
});

Deno.test("a moved node sends a hello to its former address whenever its twin runs there", async () => {
  const node = { id: SELF, name: "ada", address: "10.0.0.0:8001" };
  const welcome: Message = {
    type: "welcome",
    protocol: 1,
    version: CLUSTER_VERSION,
    cluster: CLUSTER,
    node,
    life: EARLIER,
  };
  const table: [house: House, dials: number][] = [
    [{ afterMs: 10, says: welcome }, 2],
    [{ afterMs: 10 }, 1],
    ["silent", 1],
  ];
  for (const [house, dials] of table) {
    const street = new Street([house]);
    const [over, shown] = [new AbortController(), [] as number[]];
    const hello = () => ({ type: "hello", shown: shown.push(street.clock.now()) });
    let found = 0;
    const [former] = street.addresses;
    watchFormer(street.ports, former as never, own, hello, () => found++, over.signal);
    const pass = (ms: number) =>
      street.comesTo(new Promise<void>((passed) => street.clock.setTimer(ms, passed)));
    await pass(TWIN_LOOK_MS - 10);
    assertEquals(street.dialled, []);
    for (const round of [1, 2, 3]) {
      await pass(round === 1 ? 100 : TWIN_LOOK_MS + TWIN_MS);
      assertEquals([street.dialled.length, shown.length], [round * dials, round * (dials - 1)]);
      assertEquals(found, Math.max(0, shown.length - 2));
    }
    over.abort();
    await pass(2 * TWIN_LOOK_MS);
    assertEquals([street.dialled.length, street.clock.due], [3 * dials, []]);
    assertEquals([...street.links.values()].every(({ isClosed }) => isClosed), true);
  }
});
