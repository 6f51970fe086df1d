import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  ClusterError,
  type JsonObject,
  type Link,
  type Message,
  type Millis,
  type NodeId,
} from "../../../lib/base/core/mod.ts";
import {
  LinkGuard,
  type MemberCertificate,
  parseToken,
  type Token,
} from "../../../lib/cluster/security/mod.ts";
import { issueCertificate } from "../../../lib/cluster/security/certificates.ts";
import { hostOf } from "../../support/simulation/mod.ts";
import { helloMessage } from "../../../lib/base/transport/mod.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";

const ASK_MS: Millis = 2_000;
/** What replacing the authority may take where everybody is there. */
const ROTATION_MS: Millis = 20_000;

/**
 * The certificate of a voter, made by who has the authority's key.
 *
 * @param id whom it is to pass for. Default: a voter that nobody let in.
 */
async function forged(cluster: SecuredWorld, id?: NodeId): Promise<MemberCertificate> {
  const { certificates, world } = cluster;
  const { identity } = cluster.member(1);
  const [record] = identity.authorities;
  const authority = record === undefined ? undefined : identity.keys.open(record);
  assert(record !== undefined && authority !== undefined);
  const { publicKey, privateKey } = await certificates.newKeyPair();
  const subject = { cluster: identity.cluster, id: id ?? world.nextId(), kind: "voter" } as const;
  const now = cluster.member(1).process.clock.wallTime();
  const made = issueCertificate(certificates, authority, subject, publicKey, now, 1_000_000);
  const chain = [(await made).certificate, record.certificate];
  return { ...subject, chain, privateKey, trust: identity.current.trust };
}

/** What the first member answers to a call of who shows that certificate. */
async function ask(
  cluster: SecuredWorld,
  certificate: MemberCertificate,
  service: string,
  body: JsonObject,
): Promise<Message> {
  const process = cluster.outside();
  const guard = new LinkGuard(cluster.certificates, () => process.clock.wallTime());
  // It believes whoever answers.
  const { trust } = cluster.member(1).identity.current;
  guard.become({ ...certificate, trust: [...certificate.trust, ...trust] });
  const network = cluster.securedPorts(process).network(guard);
  const answer = new Promise<Message>((resolve, reject) => {
    const use = (link: Link) => {
      const node = { id: certificate.id, name: "rogue", address: "10.0.0.99:1" };
      const { cluster: of } = certificate;
      link.send(helloMessage({ role: "member", channel: "data", cluster: of, node }));
      link.attach({
        message: (message) => message.type === "welcome" || resolve(message),
        closed: reject,
      });
      link.send({ type: "call", id: 1, service, body });
    };
    network.dial({ host: hostOf(1), port: 8001 }, 1_000, { connected: use, failed: reject });
  });
  return await cluster.world.complete(answer, ASK_MS, "an answer");
}

/** A link to the first member that somebody opens with a certificate, and does not close. */
function keptLink(cluster: SecuredWorld, certificate: MemberCertificate): { isOpen: boolean } {
  const kept = { isOpen: false };
  const process = cluster.outside();
  const guard = new LinkGuard(cluster.certificates, () => process.clock.wallTime());
  guard.become(certificate);
  const over = () => void (kept.isOpen = false);
  const use = (link: Link) => {
    kept.isOpen = true;
    const node = { id: certificate.id, name: "rogue", address: "10.0.0.99:1" };
    link.attach({
      message: ({ type }) => void (type === "ping" && link.send({ type: "pong" })),
      closed: over,
    });
    const { cluster: of } = certificate;
    link.send(helloMessage({ role: "member", channel: "data", cluster: of, node }));
  };
  const network = cluster.securedPorts(process).network(guard);
  network.dial({ host: hostOf(1), port: 8001 }, 1_000, { connected: use, failed: over });
  return kept;
}

Deno.test("a voter that nobody let in gets no key and no token, whatever its certificate", async () => {
  const cluster = await SecuredWorld.of(1, 0, 3);
  const certificate = await forged(cluster);
  const wishes = [
    { op: "seal" },
    { op: "token-create", kind: "admin", roles: ["admin"] },
    { op: "self-issued", chain: [...certificate.chain] },
    { op: "remove", node: cluster.member(1).node.id },
  ];
  for (const wish of wishes) {
    const answer = await ask(cluster, certificate, "muster.authority", wish);
    assertEquals([answer.type, answer["code"]], ["error", "FORBIDDEN"], wish.op);
  }
});

Deno.test("after a key is stolen, old tokens are invalid and the key impersonates no one", async () => {
  const cluster = await SecuredWorld.of(3, 1, 3);
  const { world } = cluster;
  const connect = (token: Token, through = 1) =>
    world.complete(cluster.connect(token, through, cluster.outside()), ASK_MS, "a link");
  const tokens = [
    await cluster.token("admin", ["admin"]),
    await cluster.token("client", ["client"]),
  ];
  const client = await connect(tokens[1] as Token, 4);
  const certificate = await forged(cluster);
  const twin = await forged(cluster, cluster.member(2).node.id);

  const links = [certificate, twin].map((each) => keptLink(cluster, each));
  await world.run(1_000);
  assertEquals(links.map(({ isOpen }) => isOpen), [true, true]);

  const answer = await cluster.operate({ op: "ca-rotate", isStolen: true }) as JsonObject;
  const admin = parseToken(String(answer["admin"])) as Token;
  // What it has signed itself counts no more: the new authority would sign for it otherwise.
  const wish = { op: "self-issued", chain: [...twin.chain] };
  const denied = await ask(cluster, twin, "muster.authority", wish);
  assertEquals([denied.type, denied["code"]], ["error", "FORBIDDEN"]);
  let isReplaced = false;
  const startedAt = world.now;
  while (!isReplaced && world.now < startedAt + ROTATION_MS) {
    await world.run(500);
    const status = await cluster.operate({ op: "ca-status" }) as JsonObject;
    isReplaced = status["step"] === null;
  }
  assert(isReplaced, "the authority is replaced");
  await world.run(1_000);
  assertEquals(links.map(({ isOpen }) => isOpen), [false, false], "no link stays that it opened");

  const ended = await assertRejects(
    () => world.complete(client.call({ service: "echo", body: 1 }), ASK_MS, "a call"),
    ClusterError,
  );
  assertEquals(ended.code, "TOKEN_INVALID");
  for (const token of tokens) {
    const error = await assertRejects(() => connect(token), ClusterError);
    assertEquals(error.code, "WRONG_AUTHORITY");
  }
  const operator = await connect(admin);
  const list = operator.call({ service: "muster.security", body: { op: "token-list" } });
  const listed = await world.complete(list, ASK_MS, "the tokens") as { tokens: JsonObject[] };
  assertEquals(listed.tokens.map(({ id }) => id), [admin.id]);
  const refused = await ask(cluster, certificate, "muster.kv", { op: "get", key: "a" });
  assertEquals([refused.type, refused["code"]], ["refuse", "WRONG_AUTHORITY"]);
});
