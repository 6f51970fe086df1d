import { assert, assertEquals } from "@std/assert";
import {
  type CertificateFacts,
  ClusterError,
  type ShownCertificates,
} from "../../../../lib/base/core/mod.ts";
import {
  judge,
  memberUri,
  provenKeys,
  RENEWAL_GRACE_MS,
} from "../../../../lib/cluster/security/rules/mod.ts";

const CLUSTER = "0193a000-0000-7000-8000-000000000001";
const OTHER = "0193a000-0000-7000-8000-000000000002";
const ADA = "0193a000-0000-7000-8000-00000000000a";
const NOW = Date.UTC(2026, 0, 31);
const HOUR = 3_600_000;
const PIN = "a".repeat(64);

const ROOT: CertificateFacts = {
  names: "",
  isAuthority: true,
  serial: "01",
  notBefore: NOW - HOUR,
  notAfter: NOW + HOUR,
  key: PIN,
  isSignedByNext: true,
};
const LEAF: CertificateFacts = {
  ...ROOT,
  names: `URI:${memberUri(CLUSTER, "voter", ADA)}`,
  isAuthority: false,
  serial: "40ff",
  key: "1".repeat(64),
};
const CROSS: CertificateFacts = { ...ROOT, key: "b".repeat(64) };

/** What a member shows, but for what is changed of its certificate. */
function shown(leaf: Partial<CertificateFacts> = {}, ...above: CertificateFacts[]) {
  const chain = [{ ...LEAF, ...leaf }, ...(above.length > 0 ? above : [ROOT])];
  return { chain, bytes: 1_000, isAuthorized: true };
}

const verdicts: [what: string, shown: ShownCertificates, accepted: string, dialled: string][] = [
  ["a member", shown(), "member", "member"],
  [
    "a node that may never vote",
    {
      ...shown({ names: `URI:${memberUri(CLUSTER, "node", ADA)}` }),
    },
    "member",
    "member",
  ],
  ["no certificate", { chain: [], bytes: 0, isAuthorized: false }, "stranger", "WRONG_AUTHORITY"],
  [
    "eight certificates",
    shown({}, CROSS, CROSS, CROSS, CROSS, CROSS, CROSS, ROOT),
    "BAD_MESSAGE",
    "BAD_MESSAGE",
  ],
  ["seven certificates", shown({}, CROSS, CROSS, CROSS, CROSS, CROSS, ROOT), ...twice("member")],
  ["16 kB of them", { ...shown(), bytes: 16_384 }, ...twice("member")],
  ["a byte more than that", { ...shown(), bytes: 16_385 }, ...twice("BAD_MESSAGE")],
  ["a newer authority that the older certifies", shown({}, CROSS, ROOT), "member", "member"],
  [
    "a leaf alone, be its key the pin",
    { chain: [{ ...LEAF, key: PIN }], bytes: 1, isAuthorized: true },
    "WRONG_AUTHORITY",
    "WRONG_AUTHORITY",
  ],
  ["an authority of another key", shown({}, CROSS), "WRONG_AUTHORITY", "WRONG_AUTHORITY"],
  [
    "one that the next has not signed",
    shown({ isSignedByNext: false }),
    ...twice("WRONG_AUTHORITY"),
  ],
  [
    "a step that the next has not signed",
    shown({}, { ...CROSS, isSignedByNext: false }, ROOT),
    ...twice("WRONG_AUTHORITY"),
  ],
  [
    "a member that signs as an authority",
    shown({}, { ...CROSS, isAuthority: false }, ROOT),
    ...twice("WRONG_AUTHORITY"),
  ],
  ["an authority that ran out", shown({}, { ...ROOT, notAfter: NOW }), ...twice("WRONG_AUTHORITY")],
  [
    "what TLS itself does not believe",
    { ...shown(), isAuthorized: false },
    ...twice("WRONG_AUTHORITY"),
  ],
  ["an authority as a member", shown({ isAuthority: true }), ...twice("IDENTITY_MISMATCH")],
  ["two names", shown({ names: `${LEAF.names}, DNS:ada` }), ...twice("IDENTITY_MISMATCH")],
  [
    "a client's name",
    shown({ names: `URI:muster://${CLUSTER}/client/${ADA}` }),
    ...twice("IDENTITY_MISMATCH"),
  ],
  ["a name without ids", shown({ names: "URI:muster://x/voter/y" }), ...twice("IDENTITY_MISMATCH")],
  [
    "a cluster and no member",
    shown({ names: `URI:muster://${CLUSTER}/voter/y` }),
    ...twice("IDENTITY_MISMATCH"),
  ],
  [
    "a member of another cluster",
    shown({ names: `URI:${memberUri(OTHER, "voter", ADA)}` }),
    ...twice("OTHER_CLUSTER"),
  ],
  [
    "one that begins in a moment",
    shown({ notBefore: NOW + 1 }),
    ...twice("CERTIFICATE_NOT_YET_VALID"),
  ],
  ["one that begins now", shown({ notBefore: NOW }), ...twice("member")],
  ["one that ends now", shown({ notAfter: NOW }), "may-renew", "CERTIFICATE_EXPIRED"],
  ["one that ends in a moment", shown({ notAfter: NOW + 1 }), ...twice("member")],
  [
    "one within its grace",
    { ...shown({ notAfter: NOW - RENEWAL_GRACE_MS + 1 }), isAuthorized: false },
    "may-renew",
    "CERTIFICATE_EXPIRED",
  ],
  ["one past it", shown({ notAfter: NOW - RENEWAL_GRACE_MS }), ...twice("CERTIFICATE_EXPIRED")],
];

function twice(verdict: string): [string, string] {
  return [verdict, verdict];
}

Deno.test.each(verdicts)(
  "a peer that presents $0 gets the right verdict",
  (_, shown, accepted, dialled) => {
    const beliefs = believing();
    assertEquals(nameOf(judge(shown, beliefs, NOW)), accepted);
    assertEquals(nameOf(judge(shown, beliefs, NOW, {})), dialled);
  },
);

Deno.test("a machine that has only a pin trusts that CA, whatever TLS reports", () => {
  const unproved = { ...shown(), isAuthorized: false };
  const beliefs = { ...believing(), hasTrust: false, cluster: undefined };
  assertEquals(nameOf(judge(unproved, beliefs, NOW, {})), "member");
});

Deno.test("a member that was removed, or that is not the one that was dialled, is refused", () => {
  const removed = { ...believing(), isRemoved: (id: string) => id === ADA };
  assertEquals(nameOf(judge(shown(), removed, NOW)), "REMOVED");
  assertEquals(nameOf(judge(shown(), believing(), NOW, { expected: OTHER })), "IDENTITY_MISMATCH");
  assertEquals(nameOf(judge(shown(), believing(), NOW, { expected: ADA })), "member");
});

Deno.test("an error of dates names both clocks", () => {
  const late = judge(shown({ notAfter: NOW - 2 * RENEWAL_GRACE_MS }), believing(), NOW);
  assert(late instanceof ClusterError);
  for (const time of ["2025-12-02", "2026-01-31"]) {
    assert(late.message.includes(time), late.message);
  }
  assert(late.message.endsWith("join again with a token"), late.message);
  const renewing = judge(shown({ notAfter: NOW }), believing(), NOW, {});
  assert(renewing instanceof ClusterError && renewing.message.includes("it renews it by dialling"));
});

Deno.test("a member whose authority is not trusted hears which is, and what may be the reason", () => {
  const pins = new Set(["0123456789abcdef".repeat(4), PIN]);
  const reasonFor = (dialled?: object) => {
    const verdict = judge(shown({}, CROSS), { ...believing(), pins }, NOW, dialled);
    assert(verdict instanceof ClusterError);
    return verdict.message;
  };
  assert(reasonFor().includes("(0123456789ab…): it belongs to another cluster"), reasonFor());
  assert(reasonFor({}).includes("(0123456789ab…): a wrong address"), reasonFor({}));
});

Deno.test("a chain proves the authorities on the way to the first that is trusted, and no further", () => {
  const proven = (...above: CertificateFacts[]) => [
    ...provenKeys(shown({}, ...above).chain, new Set([PIN]), NOW),
  ];
  const older = { ...ROOT, key: "c".repeat(64) };
  assertEquals(proven(ROOT), [PIN]);
  assertEquals(proven(CROSS, ROOT), [CROSS.key, PIN]);
  assertEquals(proven(ROOT, older), [PIN]);
  assertEquals(proven(CROSS, older), []);
  assertEquals(proven({ ...ROOT, notBefore: NOW + 1 }), []);
});

function believing() {
  return { pins: new Set([PIN]), hasTrust: true, cluster: CLUSTER, isRemoved: () => false };
}

function nameOf(verdict: ReturnType<typeof judge>): string {
  return verdict instanceof ClusterError ? verdict.code : verdict.standing;
}
