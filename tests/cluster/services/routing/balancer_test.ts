import { assert, assertEquals } from "@std/assert";
import { type Random, randomBelow, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { chooseMember, memberOfKey } from "../../../../lib/cluster/services/routing/mod.ts";

const MEMBERS = Array.from({ length: 50 }, (_, index) => `m${index}`);

/**
 * Gives as many calls as there are members, none of which ends, and says how long the longest queue
 * is.
 */
function longestQueue(choose: (loads: Map<string, number>) => string | undefined): number {
  const loads = new Map<string, number>();
  for (let call = 0; call < MEMBERS.length * 20; call++) {
    const member = choose(loads) as string;
    loads.set(member, (loads.get(member) ?? 0) + 1);
  }
  return Math.max(...loads.values());
}

Deno.test("no candidates give no member, and a single one is chosen however loaded", () => {
  const random = new SeededRandom(1);
  assertEquals(chooseMember([], "self", () => 0, random), undefined);
  assertEquals(chooseMember(["m1"], "self", () => 1_000, random), "m1");
});

Deno.test("this node serves itself when it would start the call at once", () => {
  const random = new SeededRandom(1);
  for (let i = 0; i < 100; i++) {
    assertEquals(chooseMember(["m1", "self", "m2"], "self", () => 0, random), "self");
  }
});

Deno.test("this node takes part in the draw as any other while its programs are busy", () => {
  const random = new SeededRandom(1);
  const loads: Record<string, number> = { m1: 1, self: 3, m2: 2 };
  const loadOf = (member: string) => loads[member] as number;
  const chosen = Array.from(
    { length: 100 },
    () => chooseMember(["m1", "self", "m2"], undefined, loadOf, random),
  );
  assertEquals([...new Set(chosen)].toSorted(), ["m1", "m2"]);
});

Deno.test("the less loaded of two candidates is always chosen", () => {
  const random = new SeededRandom(2);
  const loadOf = (member: string) => member === "m1" ? 3 : 2;
  for (let i = 0; i < 100; i++) {
    assertEquals(chooseMember(["m1", "m2"], "self", loadOf, random), "m2");
  }
});

Deno.test("with equal loads every candidate has the same chance", () => {
  const random = new SeededRandom(3);
  const counts = new Map<string, number>();
  for (let i = 0; i < 30_000; i++) {
    const member = chooseMember(["m1", "m2", "m3"], "self", () => 0, random) as string;
    counts.set(member, (counts.get(member) ?? 0) + 1);
  }
  for (const [member, count] of counts) {
    assert(Math.abs(count - 10_000) < 400, `${member}: ${count}`);
  }
  assertEquals(counts.size, 3);
});

Deno.test("the longest queue of two choices stays near the mean, that of one random choice does not", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = new SeededRandom(seed);
    const twoChoices = longestQueue((loads) =>
      chooseMember(MEMBERS, "self", (member) => loads.get(member) ?? 0, random)
    );
    const oneChoice = longestQueue(() => MEMBERS[randomBelow(random, MEMBERS.length)]);
    assert(twoChoices <= 23, `seed ${seed}: ${twoChoices}, the mean is 20`);
    assert(oneChoice >= twoChoices + 3, `seed ${seed}: ${oneChoice} against ${twoChoices}`);
  }
});

/** Draws what it is told, in turn. */
function drawing(...values: number[]): Random {
  return { next: () => values.shift() ?? 0 };
}

Deno.test("the second candidate is never the first, and may be any other", () => {
  const members = ["m0", "m1", "m2", "m3"];
  for (let first = 0; first < 4; first++) {
    const others = new Set<string | undefined>();
    for (const second of [0, 1, 2]) {
      // The first is full: whoever is compared with it is chosen.
      const loadOf = (member: string) => member === `m${first}` ? 1 : 0;
      const random = drawing((first + 0.5) / 4, (second + 0.5) / 3);
      others.add(chooseMember(members, "self", loadOf, random));
    }
    assertEquals(others.size, 3, `m${first} and ${[...others]}`);
    assertEquals(others.has(`m${first}`), false);
  }
});

Deno.test("of two equally loaded members the first drawn is chosen", () => {
  const random = drawing(0.9, 0);
  assertEquals(chooseMember(["m0", "m1", "m2"], "self", () => 5, random), "m2");
});

Deno.test("nothing is drawn where there is nothing to choose", () => {
  const never: Random = { next: () => assert(false, "it was drawn") as never };
  assertEquals(chooseMember([], "self", () => 0, never), undefined);
  assertEquals(chooseMember(["m1"], "self", () => 0, never), "m1");
  assertEquals(chooseMember(["m1", "self"], "self", () => 0, never), "self");
});

const KEYS = Array.from({ length: 10_000 }, (_, at) => `user/${at}`);
const IDS = Array.from({ length: 8 }, (_, at) => `0193a7c0-0000-7000-8000-00000000000${at}`);

Deno.test("a key belongs to one member, whatever the order in which they are known", () => {
  for (const key of KEYS.slice(0, 100)) {
    const owner = memberOfKey(key, IDS);
    assertEquals(memberOfKey(key, IDS.toReversed()), owner);
  }
  assertEquals(memberOfKey("any", []), undefined);
});

Deno.test("every member has its share of the keys", () => {
  const shares = new Map<string | undefined, number>();
  for (const key of KEYS) {
    const owner = memberOfKey(key, IDS);
    shares.set(owner, (shares.get(owner) ?? 0) + 1);
  }
  const mean = KEYS.length / IDS.length;
  for (const [member, share] of shares) {
    assert(share > 0.85 * mean && share < 1.15 * mean, `${member}: ${share}`);
  }
  assertEquals(shares.size, IDS.length);
});

Deno.test("a member that goes moves its own keys alone, at most 1.5/n of all, to all others", () => {
  for (const gone of IDS) {
    const rest = IDS.filter((member) => member !== gone);
    const moved = KEYS.filter((key) => memberOfKey(key, IDS) !== memberOfKey(key, rest));
    assert(moved.every((key) => memberOfKey(key, IDS) === gone));
    assert(moved.length <= 1.5 / IDS.length * KEYS.length, `${gone}: ${moved.length}`);
    assertEquals(new Set(moved.map((key) => memberOfKey(key, rest))).size, rest.length);
  }
});

Deno.test("which member a key belongs to is the same in every version", () => {
  const owners = ["", "a", "user/1", "ключ"].map((key) =>
    IDS.indexOf(memberOfKey(key, IDS) as string)
  );
  assertEquals(owners, [7, 7, 5, 5]);
});

Deno.test("of two members with equal hashes, the one with the greater id has the key", () => {
  // These two are equal with this key alone: with any other, one of them has a greater hash.
  const equal = ["m140914", "m1018920"];
  assertEquals(memberOfKey("k", equal), "m140914");
  assertEquals(memberOfKey("k", equal.toReversed()), "m140914");
});
