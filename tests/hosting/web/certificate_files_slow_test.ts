import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { SystemProcesses } from "../../../lib/base/io/processes/mod.ts";
import { createProxy } from "../../../lib/hosting/web/mod.ts";
import { testWith } from "../../clients/conformance.ts";
import { eventually } from "../../support/eventually.ts";
import { outputOf } from "../../support/output_of.ts";

/** A root, an intermediate and a namesake of it, and leaves with their keys in every format. */
const SCRIPT = `
issue() { name=$1 issuer=$2; shift 2
  openssl req -x509 -key $name.key -out $name.crt -CA $issuer.crt -CAkey $issuer.key "$@"; }
leaf() { name=$1; shift; issue $name middle -subj /CN=leaf -addext basicConstraints=CA:FALSE \\
  -addext subjectAltName=IP:127.0.0.1 "$@"; }
for name in root other ec; do openssl ecparam -name prime256v1 -genkey -out $name.key; done
openssl ecparam -name secp256k1 -genkey -out odd.key
openssl genrsa -traditional -out rsa.key 2048
cp rsa.key middle.key
cp ec.key pss.key
cp ec.key sha3.key
openssl req -x509 -key root.key -out root.crt -subj /CN=root
for name in middle other; do issue $name root -subj /CN=middle; done
for name in ec odd; do leaf $name; done
leaf pss -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest
leaf sha3 -sha3-256
openssl genrsa -traditional -out rsa.key 2048
leaf rsa
openssl pkey -in rsa.key -out pkcs8.key
openssl pkey -in rsa.key -out locked.key -aes128 -passout pass:secret
openssl pkcs12 -export -in rsa.crt -inkey rsa.key -certfile middle.crt -passout pass: -out all.p12
openssl pkcs12 -in all.p12 -passin pass: -nodes -out bags.pem
`;

testWith(
  ["openssl", "curl"],
  "PEM files load as people have them, or change nothing",
  async (cwd) => {
    await outputOf(["sh", "-ec", SCRIPT], cwd);
    const read = (...names: string[]) =>
      names.map((name) => Deno.readTextFileSync(`${cwd}/${name}`)).join("");
    const write = (cert: string | Uint8Array, key: string | Uint8Array) => {
      Deno.writeFileSync(`${cwd}/cert.pem`, Buffer.from(cert));
      Deno.writeFileSync(`${cwd}/key.pem`, Buffer.from(key));
    };
    const [chain, key] = [read("rsa.crt", "middle.crt"), read("rsa.key")];
    write(chain, key);
    const [clock, processes] = [new SystemClock(), new SystemProcesses()];
    const warnings: string[] = [];
    const warn = (message: string) => void warnings.push(message);
    const proxy = createProxy({ clock, processes, host: "127.0.0.1", warn });
    try {
      const tls = { cert: "cert.pem", key: "key.pem" };
      const route = await proxy.open("web", { port: 0, tls }, { cwd });
      const verify = async ({ port } = route) => {
        const url = `https://127.0.0.1:${port}/.muster/up`;
        assertEquals(
          await outputOf(["curl", "-sS", "--noproxy", "*", "--cacert", "root.crt", url], cwd),
          "No worker is ready",
        );
      };

      const windows = (text: string) => `\ufeff${text.replaceAll("\n", "\r\n")}\r\n`;
      const utf16 = (text: string) => Buffer.from(windows(text), "utf16le");
      const good = [
        [chain, `${key}\n`],
        [windows(chain), windows(read("pkcs8.key"))],
        [utf16(chain), utf16(key)],
        [read("bags.pem"), read("bags.pem")],
        [key + chain, chain + key],
        [read("rsa.crt").trim() + read("middle.crt").trim(), `# renewed in May\n${key}`],
        [read("root.crt", "middle.crt", "ec.crt"), read("ec.key")],
        [read("pss.crt", "middle.crt"), read("pss.key")],
        [read("sha3.crt", "middle.crt"), read("sha3.key")],
      ] as const;
      for (const [cert, key] of good) {
        write(cert, key);
        await route.reloadTls();
        await verify();
      }

      const bad = [
        [chain.slice(0, -200), key, "cert is damaged: a PEM block is cut short"],
        [chain.replace(/\n.{64}(?=\n.*\n.*\n$)/, ""), key, "certificate 2 cannot be read"],
        [read("rsa.crt", "other.crt"), key, "certificate 1 is not signed by its issuer"],
        [chain, key.slice(0, -200), "key is not a PEM private key"],
        [chain, read("locked.key"), "key is encrypted"],
        [read("odd.crt", "middle.crt"), read("odd.key"), "fail a TLS handshake"],
      ] as const;
      for (const [cert, key, message] of bad) {
        write(cert, key);
        await assertRejects(() => route.reloadTls(), ClusterError, message);
      }
      await verify();
      assertEquals(warnings, []);

      // Without a certificate to keep, a refusal would take the site down.
      write(chain + read("root.crt").slice(0, -200), key);
      await assertRejects(() => proxy.open("web", { port: 0, tls }, { cwd }), ClusterError, "cut");
      const started = await proxy.open("shop", { port: 0, tls }, { cwd });
      await eventually("it warns", () => warnings.length > 0);
      assertMatch(warnings[0] as string, /shop.*cert is damaged: a PEM block is cut short/);
      await started.reloadTls();
      write(read("rsa.crt", "other.crt"), key);
      await assertRejects(() => started.reloadTls(), ClusterError, "not signed");
      await verify(started);
    } finally {
      await proxy.stop();
    }
  },
);
