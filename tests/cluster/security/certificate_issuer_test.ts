import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type KeyPair } from "../../../lib/base/core/mod.ts";
import {
  admissionProof,
  type AdmissionRequest,
  answerProof,
  AuthorityKeys,
  CertificateIssuer,
  renewalRequest,
  type Token,
} from "../../../lib/cluster/security/mod.ts";
import {
  ADMISSIONS_PER_SECOND,
  ADMISSIONS_WAITING,
  RENEWAL_GRACE_MS,
  REQUEST_CHARACTERS,
  SKEW_AGAIN_MS,
  UNKNOWN_TOKENS_PER_SECOND,
} from "../../../lib/cluster/security/rules/mod.ts";
import { settle } from "../../support/settle.ts";
import { ADMISSION } from "../../../lib/cluster/security/admission_calls.ts";
import { ADA, AgreedSecurity, BOB, CLUSTER, codeOf, EVE } from "./agreed_security.ts";

/** How long certificates of the cluster last. */
const LIFE_MS = 100_000;

/** The certificate issuer of a cluster that Ada has founded. */
async function opened() {
  const agreed = await AgreedSecurity.founded(LIFE_MS);
  const { clock, certificates, keys } = agreed;
  const warned: string[] = [];
  const warn = (message: string) => void warned.push(message);
  const issuer = new CertificateIssuer(clock, certificates, keys, agreed, warn);
  /** Asks to be let in, as whoever has that token and those keys. */
  const admit = async (token: Token, node: string, pair?: KeyPair) =>
    await issuer.admit(CLUSTER, await admissionOf(agreed, token, node, pair));
  /** Asks for the next certificate, by the key of the last one. */
  const renew = async (node: string, last: KeyPair, next: KeyPair, from = node) => {
    const wish = await renewalRequest(certificates, { id: node, ...last }, next);
    return await issuer.renew(CLUSTER, wish, from);
  };
  return { agreed, clock, certificates, issuer, warned, admit, renew };
}

async function admissionOf(
  { certificates }: AgreedSecurity,
  token: Token,
  node: string,
  pair?: KeyPair,
): Promise<AdmissionRequest> {
  const request = await certificates.newRequest(pair ?? await certificates.newKeyPair());
  const proof = admissionProof(certificates, certificates.digest(token.secret), node, request);
  return { token: token.id, proof, node, request };
}

Deno.test("a machine with a token is admitted as its kind, and gets an authenticated reply", async () => {
  const { agreed, clock, certificates, issuer } = await opened();
  agreed.copy.apply({ type: "security-remove", node: EVE, at: clock.time });
  for (const [kind, node] of [["voter", BOB], ["join", EVE.replace("e", "f")]] as const) {
    const token = agreed.token(kind);
    const wish = await admissionOf(agreed, token, node);
    const { proof, ...admitted } = await issuer.admit(CLUSTER, wish);
    const isVoter = kind === "voter" ? "voter" : "node";
    assertEquals([admitted.cluster, admitted.kind, admitted.removed], [CLUSTER, isVoter, [EVE]]);
    const secret = certificates.digest(token.secret);
    assertEquals(proof, answerProof(certificates, secret, wish.request, admitted));
    const [own] = certificates.factsOf(admitted.chain);
    const key = certificates.keyDigest(wish.request);
    assertEquals([own?.names, own?.key], [`URI:muster://${CLUSTER}/${isVoter}/${node}`, key]);
    const { notAfter, at, authority } = agreed.copy.issued.get(node) ?? {};
    const { pin, certificate } = agreed.copy.authorities[0]!;
    assertEquals([notAfter, at, authority], [own?.notAfter, clock.time, pin]);
    assertEquals([own?.notAfter, admitted.trust], [clock.time + LIFE_MS, [certificate]]);
  }
});

Deno.test("a request without a valid proof is refused before its CSR is parsed", async () => {
  const { agreed, certificates, issuer, admit } = await opened();
  const token = agreed.token("join");
  const wish = await admissionOf(agreed, token, BOB);
  let looked = 0;
  certificates.publicKeyOfRequest = (request) => {
    looked++;
    return Promise.resolve(request.startsWith("public") ? request : undefined);
  };
  for (const wrong of [{ proof: "" }, { node: EVE }, { request: "public 5" }, { token: "j1" }]) {
    assertEquals(await codeOf(issuer.admit(CLUSTER, { ...wish, ...wrong })), "TOKEN_INVALID");
  }
  assertEquals(looked, 0);
  const odd = await admit(token, BOB, { publicKey: "odd", privateKey: "odd" }).catch((each) =>
    each
  );
  assertEquals([odd.code, agreed.proposed], ["BAD_REQUEST", []]);
});

Deno.test("quorum reads for unknown tokens are rate limited, and known tokens need none", async () => {
  const { agreed, clock, issuer, admit } = await opened();
  await admit(agreed.token("join"), BOB);
  assertEquals(agreed.reads, 0);
  const wish = { ...await admissionOf(agreed, agreed.token("join"), EVE), token: "j0000000000" };
  const guess = () => codeOf(issuer.admit(CLUSTER, wish));
  for (let second = 0; second < 2; second++) {
    for (let guesses = 0; guesses < UNKNOWN_TOKENS_PER_SECOND; guesses++) {
      assertEquals(await guess(), "TOKEN_INVALID");
    }
    assertEquals(await guess(), "OVERLOADED");
    clock.time += 1_000;
  }
  assertEquals(agreed.reads, 2 * UNKNOWN_TOKENS_PER_SECOND);
});

Deno.test("admissions are paced, and refused machines take no slot", async () => {
  const { agreed, clock, admit } = await opened();
  const [token, once] = [agreed.token("join"), agreed.token("join", { uses: 1 })];
  await admit(once, BOB);
  const ids = Array.from({ length: 60 }, (_, at) => `${BOB.slice(0, -2)}${10 + at}`);
  const ends: unknown[] = [];
  for (const id of ids) void codeOf(admit(token, id)).then((code) => ends.push(code));
  await settle();
  const done = () => ends.filter((code) => code === undefined).length;
  const turned = ends.filter((code) => code === "OVERLOADED").length;
  // The one before has had a turn as well.
  assertEquals([done(), turned], [
    ADMISSIONS_PER_SECOND - 1,
    ids.length - ADMISSIONS_PER_SECOND - ADMISSIONS_WAITING + 1,
  ]);
  assertEquals(await codeOf(admit(once, EVE)), "TOKEN_USED_UP");
  clock.advance(clock.time + 1_000 / ADMISSIONS_PER_SECOND);
  await settle();
  assertEquals(done(), ADMISSIONS_PER_SECOND);
});

Deno.test("a master that was not given the authority's key says so", async () => {
  const agreed = await AgreedSecurity.founded();
  const { clock, certificates } = agreed;
  const keys = new AuthorityKeys(certificates);
  const issuer = new CertificateIssuer(clock, certificates, keys, agreed, () => {});
  const wish = await admissionOf(agreed, agreed.token("join"), BOB);
  assertEquals(await codeOf(issuer.admit(CLUSTER, wish)), "AUTHORITY_LOCKED");
});

Deno.test("a member renews with its old key, and can retry with the new one", async () => {
  const { agreed, certificates, admit, renew, warned } = await opened();
  const [first, next, other, last] = await Promise.all(
    [1, 2, 3, 4].map(() => certificates.newKeyPair()),
  ) as [KeyPair, KeyPair, KeyPair, KeyPair];
  await admit(agreed.token("voter"), BOB, first);
  const { kind, chain } = await renew(BOB, first, next);
  const [own] = certificates.factsOf(chain);
  assertEquals([kind, own?.key], ["voter", certificates.keyDigest(next.publicKey)]);
  // The answer was lost: it still shows the first, and asks for the same.
  assertEquals(await codeOf(renew(BOB, first, next)), undefined);
  // Whoever has the first one only is a copy.
  assertEquals(await codeOf(renew(BOB, first, other)), "IDENTITY_TAKEN");
  assertEquals(await codeOf(renew(BOB, next, last)), undefined);
  assertEquals(warned.length, 1);
});

Deno.test("a renewal without proof is refused, and a copied certificate is reported once an hour", async () => {
  const { agreed, clock, certificates, issuer, renew, warned, admit } = await opened();
  const [own, next] = [await certificates.newKeyPair(), await certificates.newKeyPair()];
  await admit(agreed.token("join"), BOB, own);
  const wish = await renewalRequest(certificates, { id: BOB, ...own }, next);
  const { keyDigest } = certificates;
  certificates.keyDigest = (key) => {
    if (key === "junk") throw new TypeError("That is no key");
    return keyDigest.call(certificates, key);
  };
  const junk = { privateKey: "junk", publicKey: "junk" };
  const wrong = [
    { ...wish, signature: "x" },
    { ...wish, request: "public 5" },
    { ...wish, node: EVE },
    await renewalRequest(certificates, { id: BOB, ...junk }, next),
    await renewalRequest(certificates, { id: BOB, ...next }, junk),
  ];
  for (const each of wrong) {
    // Another member may pass on what a stranger says: that shows nothing.
    assertEquals(await codeOf(issuer.renew(CLUSTER, each, ADA)), "IDENTITY_TAKEN");
  }
  assertEquals(warned, []);
  for (const each of wrong) await codeOf(issuer.renew(CLUSTER, each, each.node));
  assertEquals(warned.length, 1);
  clock.time += SKEW_AGAIN_MS - 1;
  await codeOf(renew(BOB, next, next));
  assertEquals(warned.length, 1);
  clock.time++;
  await codeOf(renew(BOB, next, next));
  assertEquals(warned.length, 2);
});

Deno.test("a certificate is renewed until a month after its end, one at a time for each member", async () => {
  const { agreed, clock, certificates, admit, renew } = await opened();
  const pair = await certificates.newKeyPair();
  await admit(agreed.token("join"), BOB, pair);
  const endsAt = agreed.copy.issued.get(BOB)?.notAfter ?? 0;
  clock.time = endsAt + RENEWAL_GRACE_MS;
  assertEquals(await codeOf(renew(BOB, pair, pair)), "CERTIFICATE_EXPIRED");
  clock.time--;
  const both = Promise.all([codeOf(renew(BOB, pair, pair)), codeOf(renew(BOB, pair, pair))]);
  assertEquals((await both).toSorted(), ["OVERLOADED", undefined]);
  assertEquals(await codeOf(renew(BOB, pair, pair)), undefined);
  certificates.publicKeyOfRequest = () => Promise.resolve(undefined);
  assertEquals(await codeOf(renew(BOB, pair, pair)), "BAD_REQUEST");
});

Deno.test("the fields of a certificate request are strings of bounded length", () => {
  const [short, long] = ["x".repeat(64), "x".repeat(REQUEST_CHARACTERS)];
  const wishes: [op: string, wish: Record<string, string>][] = [
    ["admit", { token: short, proof: short, node: short, request: long }],
    ["renew", { node: short, request: long, key: long, signature: long }],
  ];
  for (const [op, wish] of wishes) {
    ADMISSION.parse({ op, ...wish, more: 1 });
    for (const field of Object.keys(wish)) {
      for (const wrong of [`${wish[field]}x`, "", 5, undefined]) {
        const { code } = assertThrows(
          () => ADMISSION.parse({ op, ...wish, [field]: wrong }),
          ClusterError,
        );
        assertEquals(code, "BAD_REQUEST");
      }
    }
  }
});
