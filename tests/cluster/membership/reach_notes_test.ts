import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";
import {
  outOfReachText,
  reachNotes,
  undialableMemberText,
  undialableSelfText,
} from "../../../lib/cluster/membership/reach_notes.ts";

function member(name: string, changes: Partial<Member> = {}): Member {
  const address = `10.0.0.1:${name.length}`;
  const calm = { state: "alive", isSelf: false, isUndialable: false, isOutOfReach: false } as const;
  return { name, address, ...calm, ...changes } as Member;
}

Deno.test("nothing is noted of members that can be dialled, or are gone", () => {
  const gone = { state: "dead", isUndialable: true, isOutOfReach: true } as const;
  assertEquals(reachNotes([]), []);
  assertEquals(reachNotes([member("a", { isSelf: true }), member("b"), member("c", gone)]), []);
});

Deno.test("this node's own undialable address is noted separately from other members'", () => {
  const ada = member("ada", { isSelf: true, isUndialable: true });
  const grace = member("grace", { isUndialable: true, state: "suspect" });
  assertEquals(reachNotes([ada]), [undialableSelfText(ada.address)]);
  const [own, others, ...rest] = reachNotes([ada, grace]);
  assertEquals([own, rest], [undialableSelfText(ada.address), []]);
  assertStringIncludes(others ?? "", "Others cannot dial grace at 10.0.0.1:5:");
  assert(others?.includes("ada") === false);
});

Deno.test("a member that is both out of reach and undialable is noted once, as undialable", () => {
  const far = member("far", { isOutOfReach: true });
  const both = member("both", { isOutOfReach: true, isUndialable: true });
  assertEquals(reachNotes([far]), [outOfReachText([far])]);
  assertEquals(reachNotes([both]).length, 1);
  assertStringIncludes(reachNotes([both])[0] ?? "", "Others cannot dial both");
  assertEquals(reachNotes([far, both]).length, 2);
});

Deno.test("five are named, of more the rest is a number; a name that is an address is said once", () => {
  const many = (count: number) =>
    Array.from({ length: count }, (_, at) => ({ name: `n${at}`, address: `a:${at}` }));
  assertStringIncludes(
    outOfReachText(many(5)),
    "n0 at a:0, n1 at a:1, n2 at a:2, n3 at a:3, n4 at a:4,",
  );
  assertStringIncludes(outOfReachText(many(6)), "n4 at a:4 and 1 other,");
  assertStringIncludes(outOfReachText(many(7)), "n4 at a:4 and 2 others,");
  assertStringIncludes(outOfReachText([{ name: "a:1", address: "a:1" }]), "reach a:1,");
});

Deno.test("why an address cannot be dialled is said where it is known", () => {
  assertStringIncludes(undialableSelfText("a:1", "refused"), "at a:1 (refused): it gets no vote");
  assertStringIncludes(undialableSelfText("a:1"), "at a:1: it gets no vote");
  assertStringIncludes(
    undialableMemberText("ada", "a:1", "refused"),
    "Cannot dial ada at a:1 (refused)",
  );
});

Deno.test("a member that gives a loopback address is told first to listen elsewhere", () => {
  const texts = (address: string) => [
    undialableSelfText(address),
    undialableMemberText("ada", address, "refused"),
    reachNotes([member("ada", { address, isUndialable: true })])[0],
  ];
  for (const text of texts("127.0.0.1:8001")) {
    assertStringIncludes(text ?? "", "start it with --host 0.0.0.0");
  }
  for (const text of texts("10.0.0.1:8001")) {
    assertStringIncludes(text ?? "", "Start it with --advertise");
  }
});
