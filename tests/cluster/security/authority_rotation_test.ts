import { assertEquals } from "@std/assert";
import type { JsonObject, NodeId } from "../../../lib/base/core/mod.ts";
import type { AdmissionCalls } from "../../../lib/cluster/security/admission_calls.ts";
import { AuthorityRotation } from "../../../lib/cluster/security/authority_rotation.ts";
import { parseToken } from "../../../lib/cluster/security/mod.ts";
import type { PolicyKeeper, Said } from "../../../lib/cluster/security/policy_keeper.ts";
import {
  AUTHORITIES_LED_TO,
  type AuthorityRecord,
  ROTATION_LOOK_MS,
  ROTATION_PATIENCE_MS,
  STOLEN_PATIENCE_MS,
} from "../../../lib/cluster/security/rules/mod.ts";
import type { SecuredIdentity } from "../../../lib/cluster/security/secured_identity.ts";
import { settle } from "../../support/settle.ts";
import { ADA, AgreedSecurity, BOB, CLUSTER, codeOf, EVE } from "./agreed_security.ts";

/** Ada leads voters, of whom so many others take a key that she offers. */
async function leading(voters = 1, taking = 0) {
  const agreed = await AgreedSecurity.founded();
  const { certificates, keys, clock } = agreed;
  let kept = 0;
  const identity = { cryptography: certificates, keys, changed: () => void kept++ };
  const offered: JsonObject[] = [];
  const member = (node: NodeId, body: JsonObject) => {
    offered.push(body);
    return Promise.resolve(Number(node) <= taking ? {} : undefined);
  };
  const others = Array.from({ length: voters - 1 }, (_, at) => `${at + 1}`);
  const here = { live: [ADA], away: [] as NodeId[], isLeader: true };
  const members = {
    live: () => here.live,
    away: () => here.away,
    nameOf: (node: NodeId) => `the ${node.at(-1)}`,
    otherVoters: () => others,
    voters: () => [ADA, ...others],
  };
  const known = new Map<NodeId, Said>();
  const rotation = new AuthorityRotation(
    clock,
    identity as unknown as SecuredIdentity,
    agreed,
    { member } as unknown as AdmissionCalls,
    { known } as unknown as PolicyKeeper,
    members,
  );
  const over = new AbortController();
  const begin = (isStolen = false, overMs = 0) => rotation.begin(CLUSTER, overMs, isStolen);
  return {
    ...{ agreed, clock, certificates, offered, here, known, rotation, begin, over },
    kept: () => kept,
    run: () => void rotation.run(() => here.isLeader, over.signal),
    /** Lets so long pass, a look at a time; gives the step that it is at then. */
    step: async (ms: number) => {
      for (const end = clock.time + ms; clock.time < end;) {
        clock.advance(clock.time + ROTATION_LOOK_MS);
        await settle();
      }
      return agreed.copy.rotation?.step;
    },
  };
}

Deno.test("a new CA is announced once every majority has a voter that can sign", async () => {
  for (
    const [voters, needed] of [[1, 0], [2, 0], [3, 1], [4, 1], [5, 2], [6, 2], [7, 3]] as const
  ) {
    const enough = await leading(voters, needed);
    const { step } = await enough.begin();
    assertEquals([step, enough.offered.length], ["announced", voters - 1], `${voters} voters`);
    if (needed === 0) continue;
    const few = await leading(voters, needed - 1);
    assertEquals([await codeOf(few.begin()), few.agreed.proposed], ["NO_QUORUM", []]);
  }
});

Deno.test("cross-signing links a CA to the three before it", async () => {
  const { agreed, begin, rotation, offered, kept, clock, certificates } = await leading(2, 1);
  const pins: string[] = [agreed.copy.authorities[0]!.pin];
  for (let change = 1; change <= 5; change++) {
    const { authorities } = await begin(false, 7);
    const [old, next] = agreed.copy.authorities as [AuthorityRecord, AuthorityRecord];
    assertEquals(authorities.map(({ pin, signs }) => [pin, signs]), [[old.pin, true], [
      next.pin,
      false,
    ]]);
    const { keys, authority } = offered.at(-1) as { keys: string[]; authority: AuthorityRecord };
    assertEquals([keys, authority, kept()], [[agreed.keys.keyOf(next)], next, change]);
    assertEquals(agreed.copy.rotation, {
      ...{ step: "announced", since: clock.time, overMs: 7, revision: agreed.copy.revision },
    });
    const steps = certificates.factsOf(next.bridge as string[]);
    const led = pins.toReversed().slice(0, AUTHORITIES_LED_TO);
    // A step is of the newer one's key, signed by the older one's; the last is the oldest's own.
    assertEquals(steps.map(({ key }) => key), [next.pin, ...led].slice(0, AUTHORITIES_LED_TO + 1));
    assertEquals(steps.slice(0, -1).every(({ isSignedByNext }) => isSignedByNext), true);
    assertEquals(await codeOf(begin()), "BAD_REQUEST");
    for (const from of ["announced", "switched"] as const) {
      agreed.copy.apply({ type: "security-advance", from, at: clock.time });
    }
    pins.push(next.pin);
    assertEquals([rotation.view()["step"], rotation.view()["awaited"]], [null, []]);
  }
});

Deno.test("a stolen CA does not cross-sign the new one, and the reply has the only surviving token", async () => {
  const { agreed, begin } = await leading();
  const old = agreed.token("client");
  const { admin } = await begin(true);
  const [, next] = agreed.copy.authorities as [AuthorityRecord, AuthorityRecord];
  const token = parseToken(String(admin));
  assertEquals([token?.kind, token?.pin, next.bridge], ["admin", next.pin, undefined]);
  assertEquals([agreed.copy.rotation?.admin, agreed.copy.tokens.has(old.id)], [token?.id, true]);
  const { roles, expiresAt } = agreed.copy.tokens.get(token!.id)!;
  assertEquals([roles, expiresAt], [["admin"], null]);
});

Deno.test("each rotation step waits for its members, and the leader advances it", async () => {
  const { agreed, begin, here, known, rotation, run, step, over } = await leading();
  await begin();
  const { revision } = agreed.copy;
  const [, { pin }] = agreed.copy.authorities as [AuthorityRecord, AuthorityRecord];
  [here.live, here.away] = [[ADA, BOB], [EVE]];
  known.set(ADA, { revision, signer: "" }).set(BOB, { revision: revision - 1, signer: "" });
  assertEquals(rotation.view()["awaited"], ["the b"]);
  run();
  assertEquals(await step(5_000), "announced");
  known.set(BOB, { revision, signer: pin });
  here.isLeader = false;
  assertEquals(await step(5_000), "announced");
  here.isLeader = true;
  assertEquals(await step(5_000), "switched");
  // Who is away is waited for as well: it could not come back.
  assertEquals(rotation.view()["awaited"], ["the a", "the e"]);
  known.set(ADA, { revision, signer: pin });
  assertEquals(await step(5_000), "switched");
  agreed.copy.issued.set(EVE, { ...agreed.copy.issued.get(ADA)!, authority: pin });
  assertEquals(await step(5_000), undefined);
  over.abort();
});

Deno.test("a silent member is waited for, and for less time while a key is in wrong hands", async () => {
  for (const isStolen of [false, true]) {
    const { begin, here, run, step, over } = await leading();
    const overMs = 20_000;
    await begin(isStolen, overMs);
    [here.live, here.away] = [[BOB], [EVE]];
    run();
    const patienceMs = isStolen ? STOLEN_PATIENCE_MS : ROTATION_PATIENCE_MS;
    assertEquals(await step(patienceMs), "announced");
    assertEquals(await step(2_000), "switched");
    assertEquals(await step(patienceMs + overMs - 3_000), "switched");
    assertEquals(await step(4_000), undefined);
    over.abort();
  }
});

Deno.test("while a key is in wrong hands nobody waits for members that are away", async () => {
  const { agreed, begin, here, known, run, step } = await leading();
  await begin(true);
  const [, { pin }] = agreed.copy.authorities as [AuthorityRecord, AuthorityRecord];
  known.set(ADA, { revision: 99, signer: pin });
  here.away = [EVE];
  run();
  assertEquals(await step(2_000), undefined);
});

Deno.test("--stolen interrupts a normal rotation once, and the same CA keeps signing", async () => {
  const { agreed, begin } = await leading();
  const { signing } = agreed.copy;
  await begin();
  await begin(true);
  assertEquals([agreed.copy.signing, agreed.copy.authorities.length], [signing, 3]);
  assertEquals(await codeOf(begin(true)), "BAD_REQUEST");
  // An entry of version 0.1.0 must have the result that it had there.
  const other = await leading();
  await other.begin();
  other.agreed.copy.apply({ ...agreed.proposed.at(-1)!, interrupts: undefined } as never);
  assertEquals(other.agreed.copy.authorities.length, 2);
});
