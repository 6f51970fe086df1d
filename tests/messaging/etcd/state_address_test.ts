import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { readEtcdAccess } from "../../../lib/messaging/etcd/mod.ts";
import { readStateAddress } from "../../../lib/messaging/etcd/state_address.ts";

Deno.test("a state URL gives endpoints, TLS and a prefix", () => {
  const table: [string, [string[], boolean, string]][] = [
    ["etcd://10.0.0.5", [["10.0.0.5:2379"], false, "/muster/"]],
    ["etcd://a:1,b:2,a:1/", [["a:1", "b:2"], false, "/muster/"]],
    ["etcds://[::1]:7/team/a/", [["[::1]:7"], true, "/team/a/"]],
    ["etcd://a/team", [["a:2379"], false, "/team/"]],
  ];
  for (const [text, [endpoints, isSecured, prefix]] of table) {
    assertEquals(readStateAddress(text), { endpoints, isSecured, prefix });
  }
  assertEquals(readStateAddress("embedded"), undefined);
  assertEquals(readStateAddress(`etcd://a/${"x".repeat(256)}`)?.prefix.length, 258);
});

Deno.test("an invalid state URL is refused with the expected form", () => {
  const table = [
    ["etcd", "etcd://HOST:PORT"],
    ["http://a:1", "etcd://HOST:PORT"],
    ["etcd://", "names no endpoint"],
    ["etcd://a:x", "port"],
    ["etcd://a/b c", "without spaces"],
    [`etcd://a/${"x".repeat(257)}`, "1 to 256 characters"],
    ["etcd://me:secret@a", "--state-user"],
  ] as const;
  for (const [text, part] of table) {
    const { message } = assertThrows(() => readStateAddress(text), TypeError, part);
    assertEquals(message.includes("secret"), false);
  }
});

Deno.test("TLS files and a user must match the state URL", async () => {
  const block = (label: string, body: string) =>
    `-----BEGIN ${label}-----\n${body}\n-----END ${label}-----\n`;
  const ca = block("CERTIFICATE", "AAAA");
  const [cert, key] = [block("CERTIFICATE", "BBBB"), block("EC PRIVATE KEY", "CCCC")];
  const files: Record<string, string> = {
    ca: `\ufeff${ca}`,
    c: key + cert,
    k: `${cert}${key}\r\n`,
  };
  const read = (path: string) => Promise.resolve(files[path] ?? "");
  await assertRejects(
    () => readEtcdAccess({ url: "etcds://a", cert: "c", key: "ca" }, read),
    TypeError,
    "--state-key: ca holds no unencrypted private key",
  );
  const found = await readEtcdAccess(
    { url: "etcds://a", ca: "ca", cert: "c", key: "k", user: "ada", password: "x" },
    read,
  );
  assertEquals(found?.access, {
    endpoints: ["a:2379"],
    tls: { ca, cert, key },
    user: { name: "ada", password: "x" },
  });
  assertEquals(await readEtcdAccess({ url: "etcd://a/m" }, read), {
    prefix: "/m/",
    access: { endpoints: ["a:2379"] },
  });
  const tls = { ca: undefined, cert: undefined, key: undefined };
  const secured = await readEtcdAccess({ url: "etcds://a" }, read);
  assertEquals(secured?.access, { endpoints: ["a:2379"], tls });
  assertEquals(await readEtcdAccess({ url: "embedded" }, read), undefined);
  const table = [
    [{ url: "embedded", key: "k" }, "need --state etcds://"],
    [{ url: "etcd://a", key: "k" }, "etcds://"],
    [{ url: "etcd://a", cert: "c", key: "k" }, "etcds://"],
    [{ url: "etcds://a", key: "k" }, "must be used together"],
    [{ url: "etcd://a", user: "ada", password: "" }, "--state-password-file"],
    [{ url: "embedded", user: "ada" }, "need --state etcds://"],
    [{ url: "etcd://a", ca: "ca" }, "etcds://"],
    [{ url: "etcds://a", cert: "c" }, "must be used together"],
    [{ url: "etcd://a", user: "ada" }, "--state-password-file"],
  ] as const;
  for (const [choice, part] of table) {
    await assertRejects(() => readEtcdAccess(choice, read), TypeError, part);
  }
});
