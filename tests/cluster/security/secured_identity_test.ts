import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type ShownCertificates } from "../../../lib/base/core/mod.ts";
import { issueCertificate } from "../../../lib/cluster/security/certificates.ts";
import { LinkGuard, type MemberCertificate } from "../../../lib/cluster/security/mod.ts";
import { type AuthorityRecord, RENEWAL_GRACE_MS } from "../../../lib/cluster/security/rules/mod.ts";
import {
  readKeptSecurity,
  SecuredIdentity,
} from "../../../lib/cluster/security/secured_identity.ts";
import { securityMetrics } from "../../../lib/cluster/security/renewal.ts";
import { ADA, AgreedSecurity, BOB, CLUSTER, EVE } from "./agreed_security.ts";

/** Ada's node, as it starts after it has founded its cluster. */
async function started(comingKey?: string) {
  const agreed = await AgreedSecurity.founded(100_000);
  const { certificates, clock, keys, founder: { certificate } } = agreed;
  const guard = new LinkGuard(certificates, () => clock.time);
  const own = { ...certificate, removed: [EVE] };
  const identity = new SecuredIdentity(certificates, guard, keys, own, undefined, comingKey);
  let kept = 0;
  identity.changed = () => void kept++;
  /** What a member shows whose certificate is of the cluster's authority. */
  const shown = async (id: string, kind: "voter" | "node", isAuthorized = true) => {
    const signer = keys.open(agreed.copy.authorities[0]!)!;
    const { publicKey, privateKey } = await certificates.newKeyPair();
    const subject = { cluster: CLUSTER, id, kind };
    const issued = await issueCertificate(
      ...[certificates, signer, subject, publicKey, clock.time, 100_000] as const,
    );
    const chain = [issued.certificate, signer.certificate];
    const certificate: MemberCertificate = { ...own, ...subject, chain, privateKey };
    const facts: ShownCertificates = { chain: certificates.factsOf(chain), bytes: 1, isAuthorized };
    return { certificate, facts };
  };
  return { agreed, certificates, clock, guard, identity, own, shown, kept: () => kept };
}

Deno.test("a node shows its latest certificate, and keeps what it needs to come back", async () => {
  const { agreed, certificates, guard, identity, own, shown, kept } = await started();
  const [{ pin }] = agreed.copy.authorities as [AuthorityRecord];
  assertEquals([identity.id, identity.cluster, identity.kind], [ADA, CLUSTER, "voter"]);
  assertEquals([identity.signer, [...identity.counting], [...guard.removed]], [pin, [pin], [EVE]]);
  // The keys for the next one stay the same until it has come.
  const pair = await identity.keyPairToCome();
  assertEquals([await identity.keyPairToCome(), kept()], [pair, 1]);
  const keep = () => readKeptSecurity({ certified: identity.keep() });
  assertEquals([keep()?.comingKey, keep()?.removed, keep()?.certificate], [
    pair.privateKey,
    [EVE],
    own,
  ]);
  assertEquals(keep()?.sealKeys, agreed.keys.all);
  const { certificate } = await shown(ADA, "voter");
  identity.replace(certificate);
  assertEquals([keep()?.comingKey, kept(), guard.certificate], [pair.privateKey, 2, certificate]);
  identity.replace({ ...certificate, privateKey: pair.privateKey });
  assertEquals(keep()?.comingKey, undefined);
  assertEquals((await identity.keyPairToCome()).privateKey === pair.privateKey, false);
  const { notAfter } = certificates.factsOf(certificate.chain)[0]!;
  const metrics = [...securityMetrics(identity, { ageMs: 1_500 })];
  const authority = certificates.factsOf(own.trust)[0]!.notAfter;
  assertEquals(metrics.map(([, value]) => value), [notAfter / 1_000, authority / 1_000, 1.5]);
  assertEquals([...securityMetrics(identity, { ageMs: undefined })].length, 2);
});

Deno.test("a node goes on with the keys that it asked with before its restart", async () => {
  const { identity, kept } = await started("private 5");
  assertEquals(await identity.keyPairToCome(), { privateKey: "private 5", publicKey: "public 5" });
  assertEquals(kept(), 0);
  for (const plain of [undefined, null, {}, { certified: 1 }, { certified: { certificate: 1 } }]) {
    assertEquals(readKeptSecurity(plain as never), undefined);
  }
});

Deno.test("a certificate that others would refuse is shown to nobody", async () => {
  const { identity, guard, clock, own } = await started();
  clock.time += 100_000 + RENEWAL_GRACE_MS;
  const { code } = assertThrows(() => identity.replace({ ...own }), ClusterError);
  assertEquals([code, guard.certificate === own], ["CERTIFICATE_EXPIRED", true]);
});

Deno.test("a guard lets in who is a member, and shows an admin's token to voters alone", async () => {
  const { certificates, clock, guard, shown } = await started();
  const standing = (verdict: ReturnType<LinkGuard["judge"]>) =>
    verdict instanceof ClusterError ? verdict.code : verdict.standing;
  const [voter, node, gone] = [
    (await shown(BOB, "voter")).facts,
    (await shown(BOB, "node")).facts,
    (await shown(EVE, "node")).facts,
  ];
  const stranger = { chain: [], bytes: 0, isAuthorized: false };
  assertEquals([voter, node, gone, stranger].map((each) => standing(guard.judge(each))), [
    ...["member", "member", "REMOVED", "stranger"],
  ]);
  // Where TLS had authorities to judge by it has to agree.
  assertEquals(standing(guard.judge({ ...voter, isAuthorized: false })), "WRONG_AUTHORITY");
  const program = new LinkGuard(certificates, () => clock.time, voter.chain[1]!.key);
  assertEquals(program.credentials, { trust: [] });
  const dialled = (each: ShownCertificates) =>
    standing(program.judge({ ...each, isAuthorized: false }, {}));
  assertEquals([dialled(voter), dialled(node)], ["member", "member"]);
  program.isForVoters = true;
  assertEquals([dialled(voter), dialled(node)], ["member", "FORBIDDEN"]);
  assertEquals(dialled(stranger), "WRONG_AUTHORITY");
  assertEquals(standing(program.judge({ ...node, isAuthorized: false })), "member");
  guard.memberHosts = new Set(["a"]);
  assertEquals([guard.isMemberHost("a"), guard.isMemberHost("b")], [true, false]);
});
