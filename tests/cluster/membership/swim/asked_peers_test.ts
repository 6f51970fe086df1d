import { assertEquals, assertThrows } from "@std/assert";
import { INCARNATION_JUMP, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { LEAP_PAUSE_MS } from "../../../../lib/cluster/membership/swim/limits.ts";
import {
  Membership,
  type MembershipEffect,
  PROFILES,
} from "../../../../lib/cluster/membership/swim/mod.ts";
import { countedIncarnation, type Leap } from "../../../../lib/cluster/membership/swim/record.ts";
import { PlayedMachine, sendsOf } from "./played_machine.ts";
import { idOf, numberOf, recordOf } from "./records.ts";

/** What a node sends, and to whom. */
function sent(effects: readonly MembershipEffect[]): [type: string, to: number][] {
  return sendsOf(effects).map(({ to, message }) => [message.type, numberOf(to)]);
}

Deno.test("a helper that cannot reach the target confirms a requester's refusal", () => {
  const asked = (refused: boolean, changes: object = {}) => {
    const played = new PlayedMachine(4);
    const first = played.input({ type: "unreachable", node: idOf(3), kind: "refused" });
    const [request] = sendsOf(first, "probe-request");
    if (request?.message.type !== "probe-request") throw new Error("no helper was asked");
    played.ack(request.to, request.message.sequence, idOf(3));
    if (Object.keys(changes).length > 0) {
      played.hear(4, recordOf(3, { incarnation: 9, ...changes }));
    }
    const question = { type: "probe-request", sequence: 77, target: idOf(3), refused };
    return sendsOf(played.receive(2, question)).flatMap(({ message }) =>
      message.type === "nack" ? [["nack", message.refused]] : [[message.type]]
    );
  };
  assertEquals(asked(true), [["nack", true]]);
  assertEquals(asked(false), [["probe"]]);
  assertEquals(asked(true, { undialable: true }), [["probe"]]);
});

Deno.test("a helper is chosen even if all candidates are being probed", () => {
  const played = new PlayedMachine(2);
  const broken = (n: number) => played.input({ type: "link-broken", node: idOf(n), kind: "reset" });
  assertEquals(sent(broken(2)), [["probe", 2], ["probe-request", 3]]);
  assertEquals(sent(broken(3)), [["probe", 3], ["probe-request", 2]]);
});

Deno.test("a dial timeout asks helpers at once, if a probe is in flight", () => {
  const played = new PlayedMachine(3);
  const late = (n: number) =>
    sendsOf(played.input({ type: "unreachable", node: idOf(n), kind: "timeout" }), "probe-request");
  let probed: number | undefined;
  while (probed === undefined) {
    const [probe] = sendsOf(played.wait(10), "probe");
    if (probe !== undefined) probed = numberOf(probe.to);
  }
  const other = probed === 2 ? 3 : 2;
  assertEquals([late(other).length, late(probed).length, late(probed).length], [0, 2, 0]);
});

Deno.test("a helper without an answer accuses nobody, and one that was refused does", () => {
  for (const [refused, state] of [[false, "alive"], [true, "suspect"]] as const) {
    const played = new PlayedMachine(4);
    const broken = played.input({ type: "link-broken", node: idOf(3), kind: "reset" });
    const [request] = sendsOf(broken, "probe-request");
    if (request?.message.type !== "probe-request") throw new Error("no helper was asked");
    const { sequence, target } = request.message;
    played.receive(numberOf(request.to), { type: "nack", sequence, target, refused });
    assertEquals(played.state(3), state);
  }
});

Deno.test("a foreign listener at a dead member's address is recorded once in its history", () => {
  const played = new PlayedMachine(2);
  played.hear(2, recordOf(3, { state: "dead" }));
  const causes = () => played.machine.history(idOf(3)).map(({ cause }) => cause).slice(2);
  const before = causes().length;
  const find = (kind: "refused" | "not-muster" | "other-cluster") =>
    played.input({ type: "unreachable", node: idOf(3), kind });
  for (const kind of ["refused", "not-muster", "not-muster", "other-cluster"] as const) find(kind);
  assertEquals(causes().slice(before), [
    "what listens at its address is not Muster",
    "a node of another cluster listens at its address",
  ]);
});

Deno.test("views that are equal are compared and no more, others share by share in order", () => {
  const played = new PlayedMachine(40);
  const other = new PlayedMachine(40);
  const ask = (from: PlayedMachine, message: object) =>
    sendsOf(from.receive(2, message)).map((each) => each.message).filter(({ type }) =>
      type.startsWith("sync")
    );
  assertEquals(ask(played, { type: "sync", digest: other.machine.viewDigest }), []);
  const [digests] = ask(played, { type: "sync", digest: 1 });
  assertEquals(digests?.type, "sync-digests");
  assertEquals(ask(other, { ...digests, gossip: [] }), []);
  const pull = { type: "sync-pull", of: 1, shares: [0], mutual: false };
  const [page] = ask(played, pull);
  const ids = page?.type === "sync-records" ? page.members.map(({ id }) => numberOf(id)) : [];
  assertEquals(ids, Array.from({ length: 41 }, (_, at) => at + 1));
});

Deno.test("a leap is capped, and the next of its kind is accepted only after a pause", () => {
  const counted = (by: Leap["by"], agoMs: number) =>
    countedIncarnation(10 ** 12, { known: 1, leaptAt: 0, by }, agoMs);
  const most = 1 + INCARNATION_JUMP;
  const pauseMs = LEAP_PAUSE_MS;
  assertEquals(counted("another", pauseMs - 1), undefined);
  assertEquals([counted("another", pauseMs), counted("itself", 0)], [most, most]);
  assertEquals([counted("us", pauseMs / 2), counted("us", pauseMs / 2 - 1)], [most, undefined]);
  assertEquals(countedIncarnation(2, { known: 1, leaptAt: 0, by: "another" }, 1), 2);
});

Deno.test("a node does not start with a record that others would reject", () => {
  const begin = (self: object) => () =>
    new Membership({
      self: { id: idOf(1), name: "n1", address: "10.0.0.1:1", ...self },
      profile: PROFILES.lan,
      random: new SeededRandom(1),
    });
  const table: [self: object, says: string][] = [
    [{ id: "x" }, 'Invalid node id "x"'],
    [{ name: "" }, 'Invalid name "": 1 to'],
    [{ name: "Master" }, 'Invalid name "Master": it is reserved for the current master'],
    [{ address: "a" }, 'Invalid address "a": expected HOST:PORT'],
    [{ tags: { big: "x".repeat(10_000) } }, "Tags and services take more than"],
  ];
  for (const [self, says] of table) assertThrows(begin(self), TypeError, says);
  assertEquals(begin({ incarnation: 2 })().selfRecord().returned, true);
  assertEquals(begin({})().selfRecord().returned, undefined);
});
