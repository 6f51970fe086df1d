import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { checkPolicy, readPolicy } from "../../../../lib/cluster/services/routing/mod.ts";

const FULL = {
  timeoutMs: 2_000,
  balance: "round-robin",
  retries: 3,
  idempotent: true,
  breaker: null,
};

const WRONG: readonly [value: unknown, message: string][] = [
  [null, 'A policy must be an object, like {"timeoutMs": 2000}'],
  [[1], 'A policy must be an object, like {"timeoutMs": 2000}'],
  [{ timeoutMs: 0 }, '"timeoutMs" of a policy must be 1 to 3600000 milliseconds'],
  [{ balance: "most" }, '"balance" of a policy must be one of least, random, round-robin'],
  [{ retries: 9 }, '"retries" of a policy must be 0 to 8'],
  [{ idempotent: 1 }, '"idempotent" of a policy must be true or false'],
  [{ breaker: false }, '"breaker" of a policy must be null, which switches it off'],
  [{ timeoutMS: 1 }, 'A policy has no field "timeoutMS": did you mean "timeoutMs"?'],
  [
    { localPercent: 70 },
    'A policy has no field "localPercent": there are timeoutMs, balance, retries, idempotent, breaker',
  ],
];

Deno.test("a policy has the given fields, and an empty one is valid", () => {
  assertEquals([checkPolicy(FULL), checkPolicy({})], [FULL as never, {}]);
});

for (const [value, message] of WRONG) {
  Deno.test(`${JSON.stringify(value)} is no policy, and it is said why`, () => {
    const error = assertThrows(() => checkPolicy(value), ClusterError, message);
    assertEquals([error.message, error.code], [message, "BAD_REQUEST"]);
  });
}

Deno.test("the known fields of a later version's policy count", () => {
  assertEquals(readPolicy({ ...FULL, hedge: 2 }), FULL as never);
  assertThrows(() => readPolicy({ retries: "many", hedge: 2 }), ClusterError);
  for (const value of [null, 5, [1]]) {
    assertThrows(() => readPolicy(value), ClusterError, "It is not an object");
  }
});
