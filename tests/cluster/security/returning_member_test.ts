import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type Json, type Network } from "../../../lib/base/core/mod.ts";
import { issueCertificate } from "../../../lib/cluster/security/certificates.ts";
import {
  AuthorityKeys,
  LinkGuard,
  type MemberCertificate,
} from "../../../lib/cluster/security/mod.ts";
import {
  knownAddresses,
  presentCertificate,
  selfIssued,
} from "../../../lib/cluster/security/returning_member.ts";
import {
  type AuthorityRecord,
  chainOf,
  RENEWAL_GRACE_MS,
} from "../../../lib/cluster/security/rules/mod.ts";
import { ADA, AgreedSecurity, BOB, CLUSTER } from "./agreed_security.ts";

/** How long a certificate of the cluster lasts. */
const LIFE_MS = 100_000;

/** How a member comes back: what it has, and what it finds. */
interface Return {
  readonly kind?: "voter" | "node";
  /** Milliseconds from the end of its certificate. */
  readonly afterEndMs?: number;
  /** The authority was replaced since then; "stolen": it knows nothing of that. */
  readonly isReplaced?: boolean | "stolen";
  /** It has lost what opens the authority's key. */
  readonly isLocked?: boolean;
  readonly hasToken?: boolean;
}

/** How a member comes by its certificate that starts again, in a word. */
async function comesBackBy(how: Return): Promise<string> {
  const { kind = "voter", afterEndMs = -1, isReplaced = false, isLocked, hasToken } = how;
  const agreed = await AgreedSecurity.founded();
  const { certificates, clock, keys } = agreed;
  const [first] = agreed.copy.authorities as [AuthorityRecord];
  const pair = await certificates.newKeyPair();
  const subject = { cluster: CLUSTER, id: BOB, kind };
  const signer = keys.open(first)!;
  const issued = await issueCertificate(
    ...[certificates, signer, subject, pair.publicKey, clock.time, LIFE_MS] as const,
  );
  const certificate: MemberCertificate = {
    ...{ ...subject, privateKey: pair.privateKey, trust: [first.certificate] },
    chain: chainOf(issued.certificate, first),
  };
  clock.time = issued.notAfter + afterEndMs;
  const next = keys.seal(
    await certificates.newAuthority("", { notBefore: 0, notAfter: 2 * clock.time }),
  );
  const known = isReplaced === true ? [first, next] : [first];
  if (isReplaced !== false) agreed.copy.authorities.splice(0, 1, next);
  const dialled: string[] = [];
  const network: Network = {
    listen: () => {
      throw new TypeError("It does not listen yet");
    },
    dial: (_address, _timeout, handler) => {
      dialled.push(guard.certificate === undefined ? "a stranger" : "itself");
      const error = new ClusterError("TOKEN_USED_UP", "no");
      queueMicrotask(() => handler.failed({ kind: "rejected", message: "no", error }));
      return { cancel: () => {} };
    },
  };
  const guard = new LinkGuard(certificates, () => clock.time);
  let coming: string | undefined;
  const returning = {
    ...{ cryptography: certificates, guard, ports: { clock, network } },
    keys: new AuthorityKeys(certificates, isLocked === true ? [] : keys.all),
    token: hasToken === true ? agreed.token("join") : undefined,
    members: [{ host: "a", port: 1 }],
    keepComing: (privateKey: string) => void (coming = privateKey),
  };
  const kept = { certificate, authorities: known, sealKeys: [], removed: [] };
  try {
    const shown = await presentCertificate(returning, kept);
    const asked = dialled.length === 0 ? "" : `refused as ${dialled[0]}, `;
    if (shown === certificate) return `${asked}shows the last`;
    const [own, by] = certificates.factsOf(shown.chain);
    const isNew = own!.notAfter > clock.time && shown.privateKey !== certificate.privateKey;
    return `${isNew ? "signs for itself" : "?"} by the ${by?.key === next.pin ? "next" : "first"}`;
  } catch (error) {
    const { code } = error as ClusterError;
    return dialled.length === 0 ? code : `asks as ${dialled[0]}${coming ? ", key kept" : ""}`;
  }
}

/** Each way to come back, and what a member does then. */
const RETURNS: readonly [how: Return, outcome: string][] = [
  [{}, "shows the last"],
  [{ kind: "node" }, "shows the last"],
  [{ afterEndMs: 0 }, "signs for itself by the first"],
  [{ afterEndMs: 10 * RENEWAL_GRACE_MS }, "signs for itself by the first"],
  [{ isReplaced: true }, "signs for itself by the next"],
  [{ isReplaced: true, kind: "node" }, "shows the last"],
  [{ isReplaced: true, isLocked: true }, "shows the last"],
  [{ afterEndMs: 0, isLocked: true }, "asks as itself, key kept"],
  [{ afterEndMs: 0, kind: "node" }, "asks as itself, key kept"],
  [{ afterEndMs: RENEWAL_GRACE_MS - 1, kind: "node" }, "asks as itself, key kept"],
  [{ afterEndMs: RENEWAL_GRACE_MS, kind: "node" }, "CERTIFICATE_EXPIRED"],
  [{ afterEndMs: RENEWAL_GRACE_MS, kind: "node", hasToken: true }, "asks as a stranger"],
  // A token that names its own authority may be its first one.
  [{ hasToken: true }, "shows the last"],
  [{ hasToken: true, isReplaced: "stolen", kind: "node" }, "refused as a stranger, shows the last"],
];

Deno.test("a restarting member uses or replaces its stored certificate", async () => {
  for (const [how, outcome] of RETURNS) {
    assertEquals(await comesBackBy(how), outcome, JSON.stringify(how));
  }
});

Deno.test("a self-issued certificate needs a trusted CA, and must name that voter", async () => {
  const agreed = await AgreedSecurity.founded();
  const { certificates, clock, keys, copy } = agreed;
  const [first] = copy.authorities as [AuthorityRecord];
  const next = keys.seal(
    await certificates.newAuthority("", { notBefore: 0, notAfter: 2 * clock.time }),
  );
  copy.authorities.push(next);
  const subject = { cluster: CLUSTER, id: ADA, kind: "voter" } as const;
  const { publicKey } = await certificates.newKeyPair();
  const chainBy = async (
    record: AuthorityRecord,
    of: Parameters<typeof issueCertificate>[2] = subject,
  ) => {
    const signer = keys.open(record)!;
    const { certificate } = await issueCertificate(
      certificates,
      signer,
      of,
      publicKey,
      clock.time,
      LIFE_MS,
    );
    return [certificate, record.certificate];
  };
  const judge = (chain: readonly string[], rotation?: object) => {
    const table = { authorities: copy.authorities, rotation: rotation as undefined };
    return selfIssued(certificates, table, subject, chain, clock.time);
  };
  const record = {
    ...{ node: ADA, kind: "voter", key: certificates.keyDigest(publicKey) } as const,
    ...{ notAfter: clock.time + LIFE_MS, at: clock.time },
  };
  for (const each of [first, next]) {
    assertEquals(judge(await chainBy(each)), { ...record, authority: each.pin });
  }
  // While the older one's key is in wrong hands only the new one counts.
  const stolen = { step: "announced", admin: "a1" };
  assertEquals(judge(await chainBy(next), stolen).authority, next.pin);
  const [own] = await chainBy(first) as [string];
  const wrong: [chain: readonly string[], rotation?: object][] = [
    [await chainBy(first), stolen],
    [await chainBy(first, { ...subject, id: BOB })],
    [await chainBy(first, { ...subject, kind: "node" })],
    [[own]],
    [[own, next.certificate]],
    [[]],
  ];
  for (const [chain, rotation] of wrong) {
    assertEquals(assertThrows(() => judge(chain, rotation), ClusterError).code, "FORBIDDEN");
  }
});

Deno.test("a node remembers where members were, as far as it kept addresses", () => {
  const members = [{ address: "10.0.0.1:8001" }, { address: "x" }, { address: 5 }, null, "a:1"];
  assertEquals(knownAddresses({ members }), [{ host: "10.0.0.1", port: 8001 }]);
  for (const none of [undefined, null, {}, { members: 5 }, []]) {
    assertEquals(knownAddresses(none as Json), []);
  }
});
