import { assertEquals } from "@std/assert";
import type { JsonObject, NodeId } from "../../../lib/base/core/mod.ts";
import type { AdmissionCalls } from "../../../lib/cluster/security/admission_calls.ts";
import { KeySharing } from "../../../lib/cluster/security/key_sharing.ts";
import { AuthorityKeys } from "../../../lib/cluster/security/mod.ts";
import {
  type AuthorityRecord,
  SEAL_LOOK_MS,
  SEAL_RETRY_MS,
} from "../../../lib/cluster/security/rules/mod.ts";
import type { SecuredIdentity } from "../../../lib/cluster/security/secured_identity.ts";
import { settle } from "../../support/settle.ts";
import { AgreedSecurity } from "./agreed_security.ts";

const TIMES = { notBefore: 0, notAfter: 1 };

Deno.test("an authority's key is opened by its seal key alone, which another voter may take", async () => {
  const { certificates } = await AgreedSecurity.founded();
  const keys = new AuthorityKeys(certificates);
  const authority = await certificates.newAuthority("", TIMES);
  const record = keys.seal(authority);
  const other = keys.seal(await certificates.newAuthority("", TIMES));
  assertEquals([keys.all.length, record.seal.length, keys.all[0]?.length], [2, 16, 64]);
  assertEquals([keys.has(record), keys.open(record)], [true, authority]);
  const key = keys.keyOf(record) as string;

  const stranger = new AuthorityKeys(certificates);
  assertEquals([stranger.has(record), stranger.open(record), stranger.keyOf(record)], [
    ...[false, undefined, undefined],
  ]);
  const damaged = { ...record, sealedKey: "x" };
  const wrong: [key: string, record: AuthorityRecord][] = [
    [key.slice(1), record],
    [key.replaceAll(/./g, "x"), record],
    [key, other],
    [key, damaged],
  ];
  for (const [given, of] of wrong) assertEquals(stranger.take(given, of), false);
  assertEquals([stranger.all, stranger.take(key, record), stranger.all], [[], true, [key]]);
  assertEquals([stranger.open(record), stranger.open(damaged)], [authority, undefined]);
  // What a folder has kept opens it as well.
  assertEquals(new AuthorityKeys(certificates, keys.all).open(other), keys.open(other));
});

/** A voter that asks others for keys, and what they are asked. */
async function sharing(others: readonly NodeId[], answer: (node: NodeId) => unknown) {
  const agreed = await AgreedSecurity.founded();
  const keys = new AuthorityKeys(agreed.certificates);
  let kept = 0;
  const identity = { keys, changed: () => kept++ } as unknown as SecuredIdentity;
  const asked: [NodeId, JsonObject][] = [];
  const member = (node: NodeId, body: JsonObject) => {
    asked.push([node, body]);
    return Promise.resolve(answer(node));
  };
  const calls = { member } as unknown as AdmissionCalls;
  const voter = new KeySharing(agreed.clock, identity, agreed, calls, () => others, () => []);
  const [record] = agreed.copy.authorities as [AuthorityRecord];
  const key = agreed.keys.keyOf(record) as string;
  return { agreed, keys, asked, voter, key, kept: () => kept };
}

Deno.test("a voter fetches seal keys until it can sign, and watches for a new CA", async () => {
  let offered: unknown[] = [];
  const { agreed, asked, voter, key, kept } = await sharing(
    ["a", "b"],
    (node) => node === "a" ? undefined : { keys: offered },
  );
  const { clock } = agreed;
  const over = new AbortController();
  void voter.run(over.signal);
  await settle();
  assertEquals([asked.map(([node]) => node), voter.isComplete, voter.own], [["a", "b"], false, []]);
  assertEquals([asked[0]?.[1], clock.due], [{ op: "seal" }, [clock.time + SEAL_RETRY_MS]]);
  offered = [5, "x", key];
  clock.advance(clock.time + SEAL_RETRY_MS);
  await settle();
  assertEquals([voter.isComplete, voter.own, kept()], [true, [key], 1]);
  assertEquals(clock.due, [clock.time + SEAL_LOOK_MS]);
  clock.advance(clock.time + SEAL_LOOK_MS);
  await settle();
  assertEquals(asked.length, 4, "nothing is missing");
  // An authority that is about to be announced is known to nobody yet.
  const coming = agreed.keys.seal(await agreed.certificates.newAuthority("", TIMES));
  voter.take([agreed.keys.keyOf(coming)!]);
  assertEquals(kept(), 1);
  voter.take([agreed.keys.keyOf(coming)!], coming);
  assertEquals([kept(), voter.isComplete], [2, true]);
  agreed.copy.authorities.push(coming);
  assertEquals([voter.isComplete, voter.own.length], [true, 2]);
  over.abort();
});

Deno.test("a leaving voter hands its seal keys to the others", async () => {
  const { asked, voter, key, agreed, keys } = await sharing(["a", "b"], () => ({}));
  await voter.give();
  assertEquals(asked, []);
  keys.take(key, agreed.copy.authorities[0]!);
  await voter.give();
  const offer = { op: "take-seal", keys: [key] };
  assertEquals(asked, [["a", offer], ["b", offer]]);
  agreed.copy.authorities.splice(0);
  assertEquals(voter.isComplete, false, "there is none to sign for");
});
