import { X509Certificate } from "node:crypto";
import { assert, assertEquals, assertThrows } from "@std/assert";
import type { CertificateFacts } from "../../../../lib/base/core/mod.ts";
import { SystemCryptography } from "../../../../lib/base/io/tls/system_cryptography.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { around } from "../../../support/secured_members.ts";

const cryptography = new SystemCryptography();
const HAS_OPENSSL = Deno.build.os === "linux" &&
  await new Deno.Command("openssl", { args: ["version"], stdout: "null" }).output()
    .then(({ success }) => success, () => false);

/** An authority and a request, as earlier versions made them: without the identifiers of keys. */
const OLDER_AUTHORITY = `-----BEGIN CERTIFICATE-----
MIIBTDCB9KADAgECAhBACGrtfiW0Oj7lA1J3SwqEMAoGCCqGSM49BAMCMBUxEzAR
BgNVBAMMCk11c3RlciBYIDEwHhcNMjYwMTAxMDAwMDAwWhcNMzYwMTAxMDAwMDAw
WjAVMRMwEQYDVQQDDApNdXN0ZXIgWCAxMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcD
QgAEgcBC2rvKo5JGxa4uY4x3mt2XIv38DIdiuwLkswVtmrEPZ03rLELXygZZHw3l
Ai9D43+NCmRRmKqfXH2/CPAFZqMmMCQwEgYDVR0TAQH/BAgwBgEB/wIBATAOBgNV
HQ8BAf8EBAMCAQYwCgYIKoZIzj0EAwIDRwAwRAIgQN98kSBCoKUN68LMrytdXsI8
D+u1ba3TNs0RYVMEQGwCICEsOvTGHRJHdm86kNYxSA6yRoBX4v0yvoMhySEsmNng
-----END CERTIFICATE-----
`;
const OLDER_REQUEST = `-----BEGIN CERTIFICATE REQUEST-----
MIHKMHECAQAwETEPMA0GA1UEAwwGbXVzdGVyMFkwEwYHKoZIzj0CAQYIKoZIzj0D
AQcDQgAEX/PJyyLx6z9xvQM94FLcZG0iOtHT8Aiy+9nDzadDzoOahKEb0FBSxsxt
ea4UoGQq35e5Wl3SxUFL6MK1j68BAzAKBggqhkjOPQQDAgNJADBGAiEAxFpsYNLL
zPhonLpCdglBLWNpVu8uvX0B6Ey3AyBxM4YCIQDsVvwtJheE+jtbykhV0ndCrlOI
dgGjQF0L0KhVDNztxg==
-----END CERTIFICATE REQUEST-----
`;

Deno.test("a member's certificate is what was asked for, and leads to its authority", async () => {
  const times = around(Date.UTC(2026, 5, 1));
  const authority = await cryptography.newAuthority("Muster X 1", times);
  const pair = await cryptography.newKeyPair();
  const request = await cryptography.newRequest(pair);
  const publicKey = await cryptography.publicKeyOfRequest(request);
  assertEquals(publicKey, pair.publicKey);
  const uri = "muster://X/voter/ada";
  const own = await cryptography.signMember(authority, uri, pair.publicKey, times);
  const [leaf, root] = cryptography.factsOf([own, authority.certificate]) as [
    CertificateFacts,
    CertificateFacts,
  ];
  assertEquals([leaf.names, leaf.isAuthority], [`URI:${uri}`, false]);
  assertEquals([leaf.notBefore, leaf.notAfter], [times.notBefore, times.notAfter]);
  assertEquals(leaf.key, cryptography.keyDigest(pair.publicKey));
  assertEquals([leaf.isSignedByNext, root.isSignedByNext, root.isAuthority], [true, true, true]);
  assertEquals(leaf.serial.length, 32);
});

Deno.test("a machine that trusts the older authority is led to it by the newer one's members", async () => {
  const times = around(Date.now());
  const older = await cryptography.newAuthority("Muster X 1", times);
  const newer = await cryptography.newAuthority("Muster X 2", times);
  const cross = await cryptography.crossSign(older, newer, times);
  const { publicKey } = await cryptography.newKeyPair();
  const own = await cryptography.signMember(newer, "muster://X/node/a", publicKey, times);
  const facts = cryptography.factsOf([own, cross, older.certificate]);
  assertEquals(facts.map(({ isSignedByNext }) => isSignedByNext), [true, true, true]);
  assertEquals(facts[1]?.key, cryptography.factsOf([newer.certificate])[0]?.key);
  assertEquals(cryptography.factsOf([own, older.certificate])[0]?.isSignedByNext, false);
});

Deno.test("what earlier versions made is read, and signed for", async () => {
  const publicKey = await cryptography.publicKeyOfRequest(OLDER_REQUEST);
  assert(publicKey !== undefined);
  const times = around(Date.UTC(2026, 5, 1));
  const { privateKey } = await cryptography.newKeyPair();
  const authority = { certificate: OLDER_AUTHORITY, privateKey };
  const uri = "muster://X/voter/ada";
  const own = await cryptography.signMember(authority, uri, publicKey, times);
  const issuer = new X509Certificate(OLDER_AUTHORITY);
  // The key is another, but the names match byte by byte.
  assert(new X509Certificate(own).checkIssued(issuer));
  assertEquals(cryptography.factsOf([own])[0]?.key, cryptography.keyDigest(publicKey));
});

Deno.test({
  name: "certificates pass strict X.509 validation",
  ignore: !HAS_OPENSSL,
  fn: async () => {
    const times = around(Date.now());
    const older = await cryptography.newAuthority("Muster X 1", times);
    const newer = await cryptography.newAuthority("Muster X 2", times);
    const cross = await cryptography.crossSign(older, newer, times);
    const { publicKey } = await cryptography.newKeyPair();
    const own = await cryptography.signMember(newer, "muster://X/node/a", publicKey, times);
    await inFolder(async (folder) => {
      const files = { "older.pem": older.certificate, "cross.pem": cross, "own.pem": own };
      for (const [name, text] of Object.entries(files)) {
        await Deno.writeTextFile(`${folder}/${name}`, text);
      }
      const { success, stderr } = await new Deno.Command("openssl", {
        args: ["verify", "-x509_strict"].concat(
          ["-CAfile", "older.pem", "-untrusted", "cross.pem", "own.pem"],
        ),
        cwd: folder,
      }).output();
      assert(success, new TextDecoder().decode(stderr));
    });
  },
});

Deno.test({
  name: "other tools read a certificate's usage and critical extensions",
  ignore: !HAS_OPENSSL,
  fn: async () => {
    const times = around(Date.now());
    const authority = await cryptography.newAuthority("Muster X 1", times);
    const { publicKey } = await cryptography.newKeyPair();
    const own = await cryptography.signMember(authority, "muster://X/node/a", publicKey, times);
    const read = async (certificate: string) => {
      const extensions = "basicConstraints,keyUsage,extendedKeyUsage,subjectAltName";
      const openssl = new Deno.Command("openssl", {
        args: ["x509", "-noout", "-ext", extensions],
        ...{ stdin: "piped", stdout: "piped", stderr: "null" },
      }).spawn();
      const writer = openssl.stdin.getWriter();
      await writer.write(new TextEncoder().encode(certificate));
      await writer.close();
      const { stdout } = await openssl.output();
      return new TextDecoder().decode(stdout).split("\n").map((line) => line.trim()).filter(
        Boolean,
      );
    };
    assertEquals(await read(authority.certificate), [
      ...["X509v3 Basic Constraints: critical", "CA:TRUE, pathlen:1"],
      ...["X509v3 Key Usage: critical", "Certificate Sign, CRL Sign"],
    ]);
    assertEquals(await read(own), [
      ...["X509v3 Basic Constraints: critical", "CA:FALSE"],
      ...["X509v3 Key Usage: critical", "Digital Signature"],
      "X509v3 Extended Key Usage:",
      "TLS Web Server Authentication, TLS Web Client Authentication",
      ...["X509v3 Subject Alternative Name:", "URI:muster://X/node/a"],
    ]);
  },
});

Deno.test("a request is signed by the key that it shows, or shows none", async () => {
  const der = (text: string) =>
    Uint8Array.from(
      atob(text.replaceAll(/-----[A-Z ]+-----|\s/g, "")),
      (byte) => byte.charCodeAt(0),
    );
  const request = der(await cryptography.newRequest(await cryptography.newKeyPair()));
  const asked = (bytes: Uint8Array) =>
    cryptography.publicKeyOfRequest(btoa(String.fromCharCode(...bytes)));
  assert(await asked(request) !== undefined);
  // In the name that it asks for, and in the signature.
  const name = new TextDecoder("latin1").decode(request).indexOf("muster");
  for (const at of [name, request.length - 1]) {
    assertEquals(await asked(request.with(at, (request[at] as number) ^ 1)), undefined, `${at}`);
  }
});

Deno.test("serial numbers are unique, positive and of fixed length", async () => {
  const authorities = await Promise.all(
    Array.from({ length: 12 }, () => cryptography.newAuthority("Muster X 1", around(Date.now()))),
  );
  const numbers = authorities.map(({ certificate }) =>
    cryptography.factsOf([certificate])[0]?.serial ?? ""
  );
  assertEquals(new Set(numbers).size, numbers.length);
  for (const number of numbers) assertEquals(/^[1-7][0-9a-f]{31}$/i.test(number), true, number);
});

Deno.test("a certificate may expire after the range of two-digit years", async () => {
  const times = { notBefore: Date.UTC(2049, 11, 31, 23, 59, 59), notAfter: Date.UTC(2050, 0, 1) };
  const { certificate } = await cryptography.newAuthority("Muster X 1", times);
  const [facts] = cryptography.factsOf([certificate]);
  assertEquals([facts?.notBefore, facts?.notAfter], [times.notBefore, times.notAfter]);
});

Deno.test("an invalid, unsigned or non-P-256 request yields no key", async () => {
  const request = await cryptography.newRequest(await cryptography.newKeyPair());
  const middle = request.length >> 1;
  const changed = request[middle] === "A" ? "B" : "A";
  const damaged = request.slice(0, middle) + changed + request.slice(middle + 1);
  for (const text of ["", "no request", damaged]) {
    assertEquals(await cryptography.publicKeyOfRequest(text), undefined);
  }
});

Deno.test("what is sealed opens with its key, for what it is for, unchanged", () => {
  const key = cryptography.randomHex(32);
  const sealed = cryptography.seal(key, "the authority's key", "cluster/1");
  assertEquals(cryptography.open(key, sealed, "cluster/1"), "the authority's key");
  assertEquals(cryptography.open(key, sealed, "cluster/2"), undefined);
  assertEquals(cryptography.open(cryptography.randomHex(32), sealed, "cluster/1"), undefined);
  assertEquals(cryptography.open(key, sealed.slice(0, -8), "cluster/1"), undefined);
  assertEquals(cryptography.open(key, "", "cluster/1"), undefined);
  assert(sealed !== cryptography.seal(key, "the authority's key", "cluster/1"));
});

Deno.test("a proof matches RFC 4231, and depends on its secret and text", () => {
  // Test case 2 of the RFC, whose key is the text "Jefe".
  const key = "4a656665";
  const text = "what do ya want for nothing?";
  const expected = "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
  assertEquals(cryptography.proof(key, text), expected);
  assert(cryptography.isSame(expected, expected));
  assert(!cryptography.isSame(expected, cryptography.proof(key, `${text}?`)));
  assert(!cryptography.isSame(expected, ""));
});

Deno.test("a signature verifies with its public key, and nothing else does", async () => {
  const { privateKey, publicKey } = await cryptography.newKeyPair();
  const signature = cryptography.sign(privateKey, "renew me");
  assertEquals(cryptography.publicKeyOf(privateKey), publicKey);
  assert(cryptography.isSignedBy(publicKey, "renew me", signature));
  assert(!cryptography.isSignedBy(publicKey, "renew her", signature));
  assert(
    !cryptography.isSignedBy((await cryptography.newKeyPair()).publicKey, "renew me", signature),
  );
  assert(!cryptography.isSignedBy("no key", "renew me", signature));
});

/** A certificate that any stranger can make: its key is one of DSA, of a few digits. */
const OF_ANOTHER_KIND = `-----BEGIN CERTIFICATE-----
MIIBCjCBsaADAgECAg0JOM/jzpe0zSoo3mPzMAoGCCqGSM49BAMCMA4xDDAKBgNV
BAMMA2JhZDAeFw0yNTAxMDEwMDAwMDBaFw0zNTAxMDEwMDAwMDBaMA4xDDAKBgNV
BAMMA2JhZDA6MCsGByqGSM44BAEwIAIJAJ87ku4h1tHnAgkA7A2yJIltVusCCF9d
8oR1vQWpAwsAAgg99jJO433i86MTMBEwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjO
PQQDAgNIADBFAiAmmkkwgRkfxcLMilQRqvgFo2auVBgpxpahl2VnZ5lWbAIhAKG8
92iyXs40Qe4X2PBMJPnTGVdb77u9cS9yn6aJC99k
-----END CERTIFICATE-----
`;
const KEY_OF_ANOTHER_KIND = `-----BEGIN PUBLIC KEY-----
MDowKwYHKoZIzjgEATAgAgkAnzuS7iHW0ecCCQDsDbIkiW1W6wIIX13yhHW9BakD
CwACCD32Mk7jfeLz
-----END PUBLIC KEY-----
`;

Deno.test("a key of another kind is not read: the runtime takes seconds for a long one", async () => {
  const { certificate } = await cryptography.newAuthority("Muster X 1", around(Date.now()));
  const reason = "must be on the curve P-256";
  for (const chain of [[OF_ANOTHER_KIND], [certificate, OF_ANOTHER_KIND]]) {
    assertThrows(() => cryptography.factsOf(chain), TypeError, reason);
  }
  assertThrows(() => cryptography.keyDigest(KEY_OF_ANOTHER_KIND), TypeError, reason);
  assert(!cryptography.isSignedBy(KEY_OF_ANOTHER_KIND, "renew me", ""));
});
