import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { type EtcdClientOptions, HttpEtcdClient } from "../../../../lib/base/io/etcd/mod.ts";
import { bytesOf as b } from "../../../messaging/etcd/engine/key_text.ts";
import { EtcdServer, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { letInOnly } from "../../../support/etcd_users.ts";
import { played } from "../../../support/played_runtime.ts";
import { until } from "../until.ts";

const ignore = WHY_NO_ETCD !== "";
const NOWHERE = "127.0.0.1:1";

/** A client that is closed at the end of its test. */
class ClosedClient extends HttpEtcdClient implements Disposable {
  constructor(options: EtcdClientOptions) {
    super(options);
  }

  /** Fails unless a put is refused so. */
  async refusesPut(key: string, code: number, message: RegExp): Promise<void> {
    const error = await assertRejects(() => this.call("put", { key: b(key) }), EtcdError);
    assertMatch(error.message, message);
    assertEquals([error.code, error.sent], [code, false]);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

Deno.test("an endpoint that does not answer is passed over, and said to be wrong", async () => {
  using mute = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const endpoints = [NOWHERE, `127.0.0.1:${mute.addr.port}`];
  using client = new ClosedClient({ endpoints });
  await client.refusesPut(
    "a",
    ETCD_CODES.UNAVAILABLE,
    /^no endpoint of etcd answers \(127\.0\.0\.1:1: nothing listens there; 127\.0\.0\.1:\d+: unresponsive for 1000 ms\)$/,
  );
  assertEquals(client.endpoints().map(({ state }) => state), ["refused", "silent"]);
});

Deno.test("a stream that reaches no endpoint ends with the reasons, after open returns", async () => {
  using client = new ClosedClient({ endpoints: [NOWHERE] });
  const ends: (EtcdError | undefined)[] = [];
  const stream = client.open("watch", { onMessage() {}, onEnd: (error) => ends.push(error) });
  stream.send({ createRequest: { key: b("a") } });
  assertEquals(ends, []);
  await until(() => ends.length > 0, "the stream ends");
  assertEquals(ends.map((error) => error?.code), [ETCD_CODES.UNAVAILABLE]);
});

/** Keeps a lease alive that there is not; resolves when etcd, or the stream's end, says so. */
async function keepAlive(client: HttpEtcdClient): Promise<unknown> {
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const stream = client.open("leaseKeepAlive", {
    onMessage: ({ ttl }) => resolve({ ttl }),
    onEnd: (error) => resolve(error?.code),
  });
  stream.send({ id: 7 });
  const answer = await promise;
  stream.close();
  return answer;
}

Deno.test({
  name: `a member that is stopped or killed is left for another${WHY_NO_ETCD}`,
  ignore,
}, async () => {
  await using server = await EtcdServer.start({ members: 3 });
  // One that does not lead comes first: the others go on without it.
  const follower = (await server.leader() + 1) % 3;
  const address = server.addresses[follower] ?? "";
  const others = server.addresses.filter((each) => each !== address);
  using client = new ClosedClient({ endpoints: [NOWHERE, address, ...others] });
  const states = () => client.endpoints().map(({ state }) => state);
  await client.call("put", { key: b("a") });
  assertEquals(await keepAlive(client), { ttl: 0 });
  assertEquals(states(), ["refused", "answers", "untried", "untried"]);

  server.signal(follower, "SIGSTOP");
  // Whoever gives a stream up himself does not have to know why there is no answer.
  const given = client.open("leaseKeepAlive", { onMessage() {}, onEnd() {} });
  given.send({ id: 7 });
  // In the next turn it is said.
  await new Promise((resolve) => setTimeout(resolve));
  given.close();
  await until(() => states()[1] === "silent", "the silence is noticed");
  assertEquals(await keepAlive(client), { ttl: 0 });
  await client.call("put", { key: b("a") });

  await server.kill(follower);
  server.restart(follower);
  await server.ready();
  const next = client.endpoints().findIndex(({ state }) => state === "answers");
  await server.kill(server.addresses.indexOf(client.endpoints()[next]?.address ?? ""));
  await until(() => states()[next] !== "answers", "the next one is known to be gone");
  assertEquals(await keepAlive(client), { ttl: 0 });
});

Deno.test({
  name: `a user shows a token, and gets another when etcd has forgotten it${WHY_NO_ETCD}`,
  ignore,
}, async () => {
  await using server = await EtcdServer.start();
  const endpoints = server.addresses;
  const user = { name: "ada", password: "countess" };
  using client = new ClosedClient({ endpoints, user });
  // Nobody is asked who he is yet.
  await client.call("put", { key: b("/muster/a") });
  await letInOnly(endpoints[0] ?? "", user, "/muster/");
  await client.call("put", { key: b("/muster/a") });
  await client.refusesPut(
    "/other",
    ETCD_CODES.PERMISSION_DENIED,
    /^etcdserver: permission denied$/,
  );

  using nobody = new ClosedClient({ endpoints });
  const { UNAUTHENTICATED } = ETCD_CODES;
  await nobody.refusesPut("/muster/a", UNAUTHENTICATED, /^etcdserver: user name is empty$/);
  using liar = new ClosedClient({ endpoints, user: { ...user, password: "duchess" } });
  await liar.refusesPut("/muster/a", UNAUTHENTICATED, /authentication failed/);

  await server.kill(0);
  await client.refusesPut("/muster/a", ETCD_CODES.UNAVAILABLE, /nothing listens there/);
  server.restart(0);
  await server.ready();
  await client.call("put", { key: b("/muster/a") });
  const told: unknown[] = [];
  const stream = client.open("watch", {
    onMessage: ({ created, canceled }) => told.push([created, canceled]),
    onEnd: (error) => told.push(error),
  });
  stream.send({ createRequest: { key: b("/muster/a") } });
  await until(() => told.length > 0, "the watch begins");
  assertEquals(told, [[true, false]]);
});

/** Makes an authority, certificates of it for both sides, and an authority that is nobody's. */
async function makeCertificates(folder: string): Promise<(name: string) => string> {
  const key = (name: string) =>
    `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -subj /CN=${name}`;
  const signed = (name: string) => `
    openssl req ${key(name)} -out ${name}.csr
    openssl x509 -req -in ${name}.csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile names \
      -out ${name}.pem`;
  const script = `set -e
    echo subjectAltName=IP:127.0.0.1 > names
    openssl req -x509 ${key("ca")} -out ca.pem
    openssl req -x509 ${key("other")} -out other.pem
    ${signed("server")}
    ${signed("client")}`;
  const { success, stderr } = await new Deno.Command("sh", { args: ["-c", script], cwd: folder })
    .output();
  assert(success, new TextDecoder().decode(stderr));
  return (name) => Deno.readTextFileSync(`${folder}/${name}`);
}

Deno.test({
  name: `secured connections show and ask for certificates${WHY_NO_ETCD}`,
  ignore,
}, async () => {
  const folder = await Deno.makeTempDir({ prefix: "muster-etcd-tls-" });
  try {
    const read = await makeCertificates(folder);
    await using server = await EtcdServer.start({
      isSecured: true,
      flags: {
        "cert-file": `${folder}/server.pem`,
        "key-file": `${folder}/server.key`,
        "trusted-ca-file": `${folder}/ca.pem`,
        "client-cert-auth": "true",
      },
    });
    const endpoints = server.addresses;
    const own = { cert: read("client.pem"), key: read("client.key") };
    using client = new ClosedClient({ endpoints, tls: { ca: read("ca.pem"), ...own } });
    await client.call("put", { key: b("a") });
    {
      const get = (name: string) => name === "SSL_CERT_FILE" ? `${folder}/ca.pem` : undefined;
      using _environment = played(Deno.env, { get });
      using trusting = new ClosedClient({ endpoints, tls: own });
      assertEquals((await trusting.call("range", { key: b("a") })).count, 1);
    }

    const { UNAUTHENTICATED, UNAVAILABLE } = ETCD_CODES;
    using nameless = new ClosedClient({ endpoints, tls: { ca: read("ca.pem") } });
    await nameless.refusesPut("a", UNAUTHENTICATED, /certificate/i);
    using wary = new ClosedClient({ endpoints, tls: { ca: read("other.pem"), ...own } });
    await wary.refusesPut("a", UNAUTHENTICATED, /unable to verify the first certificate/);
    using plain = new ClosedClient({ endpoints });
    await plain.refusesPut("a", UNAVAILABLE, /perhaps it speaks TLS \(etcds:\/\/\)/);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
