import { assertEquals, assertThrows } from "@std/assert";
import { REFUSED_KNOWN } from "../../../lib/cluster/bootstrap/limits.ts";
import { ClusterError, type ErrorCode } from "../../../lib/base/core/mod.ts";
import { Reception } from "../../../lib/cluster/bootstrap/reception.ts";
import { RateLimitedWarnings } from "../../../lib/base/transport/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("a permanently refused machine that keeps dialling is reported once an hour", () => {
  const clock = new ManualClock();
  const told: string[] = [];
  const emit = (event: object) => void told.push((event as { code: string }).code);
  const context = { phase: "member", ports: { clock } } as never;
  const warnings = new RateLimitedWarnings(clock, { emit });
  const none = {} as never;
  const reception = new Reception(context, false, none, none, warnings);
  const refuse = (code: ErrorCode, hello: object) =>
    reception.rejected(new FakeLink(), new ClusterError(code, "no"), hello as never);
  const dial = (id: string, code: "REMOVED" | "WRONG_AUTHORITY") =>
    refuse(code, { role: "member", node: { id, name: id, address: "10.0.0.1:1" } });
  for (let second = 0; second < 7_200; second++) {
    clock.advance(second * 1_000);
    dial("forgotten", "WRONG_AUTHORITY");
  }
  dial("forgotten", "REMOVED");
  dial("another", "WRONG_AUTHORITY");
  assertEquals(told.splice(0), [
    "WRONG_AUTHORITY",
    "WRONG_AUTHORITY",
    "REMOVED",
    "WRONG_AUTHORITY",
  ]);
  // So is a program that looks for a cluster which was here before.
  for (let time = 0; time < 5; time++) refuse("OTHER_CLUSTER", { role: "client", cluster: "gone" });
  assertEquals(told, ["OTHER_CLUSTER"]);
});

/** Who stands at the door of a node in that phase, and what becomes of those it sends away. */
function doorOf(phase: string, isClosing = false) {
  const told: string[] = [];
  const note = (what: string) => () => void told.push(what);
  const context = { phase, isClosing, self: { name: "ada" }, ports: { clock: new ManualClock() } };
  const bootstrap = {
    metItself: note("itself"),
    checkVersion: () => {},
    seekers: { receive: note("seeker") },
  };
  const [others, warnings] = [{ dialled: note("stranger") }, { warn: note("warned") }];
  const parts = [context, true, bootstrap, others, warnings];
  const door = new Reception(...parts as unknown as ConstructorParameters<typeof Reception>);
  return { door, told };
}

Deno.test("a node lets others in while it is a member, also while it drains, and no longer", () => {
  const table: [phase: string, isClosing: boolean, code: string | undefined, told: string[]][] = [
    ["joining", false, "NOT_A_MEMBER", ["seeker"]],
    ["member", false, undefined, []],
    ["leaving", false, undefined, []],
    ["leaving", true, "SHUTTING_DOWN", []],
  ];
  for (const [phase, isClosing, code, told] of table) {
    const { door, told: noted } = doorOf(phase, isClosing);
    const open = () => door.checkOpen({} as never);
    if (code === undefined) open();
    else assertEquals(assertThrows(open, ClusterError).code, code);
    assertEquals(noted, told, phase);
  }
});

Deno.test("refusals are reported, unless they concern nobody, or another part reports them", () => {
  const [member, client] = [{ role: "member" }, { role: "client" }];
  const table: [phase: string, code: ErrorCode, hello: object | undefined, told: string[]][] = [
    ["member", "SELF", member, ["itself"]],
    ["stopped", "BAD_MESSAGE", undefined, []],
    ["member", "BAD_MESSAGE", undefined, ["warned"]],
    ["joining", "NOT_A_MEMBER", { ...member, cluster: "c" }, []],
    ["joining", "NOT_A_MEMBER", member, ["warned"]],
    ["member", "NAME_TAKEN", { ...member, cluster: "c" }, ["warned"]],
    ["member", "TOKEN_INVALID", { ...client, token: "t" }, []],
    ["member", "OVERLOADED", { ...client, token: "t" }, []],
    ["member", "TOKEN_INVALID", client, ["warned"]],
    ["member", "TOKEN_EXPIRED", { ...client, token: "t" }, ["warned"]],
    ["member", "OTHER_CLUSTER", member, ["stranger"]],
    ["member", "OTHER_CLUSTER", client, ["warned"]],
  ];
  for (const [phase, code, hello, expected] of table) {
    const { door, told } = doorOf(phase);
    door.rejected(new FakeLink(), new ClusterError(code, "no"), hello as never);
    assertEquals(told, expected, `${phase} ${code} ${JSON.stringify(hello)}`);
  }
});

Deno.test("only permanent refusals are remembered, up to a limit", () => {
  const { door, told } = doorOf("member");
  const dial = (number: number, retryable = false) => {
    const node = { id: `${number}`, name: "n", address: "10.0.0.1:1" };
    const error = new ClusterError("REMOVED", "no", { retryable });
    door.rejected(new FakeLink(), error, { role: "member", node } as never);
    return told.splice(0).length;
  };
  assertEquals([dial(0, true), dial(0, true), dial(0), dial(0)], [1, 1, 1, 0]);
  for (let number = 1; number < REFUSED_KNOWN; number++) dial(number);
  assertEquals(dial(0), 0, "there is room for so many");
  dial(REFUSED_KNOWN);
  assertEquals([dial(1), dial(0)], [0, 1], "the first gave way");
});

Deno.test("a connection closed for a protocol violation is reported, and a normal close is not", () => {
  const { door, told } = doorOf("member");
  for (const kind of ["closed", "reset", "rejected"] as const) {
    door.disconnected({ link: new FakeLink() } as never, { kind, message: "m" });
  }
  assertEquals(told, ["warned"]);
});
