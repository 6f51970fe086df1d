import { assertEquals, assertThrows } from "@std/assert";
import {
  CLUSTER_VERSION,
  ClusterError,
  type JsonObject,
  type LinkFailure,
  type Message,
  type Network,
} from "../../../lib/base/core/mod.ts";
import { answerProof, LinkGuard } from "../../../lib/cluster/security/mod.ts";
import {
  askAdmission,
  askRenewal,
  parseAdmitted,
} from "../../../lib/cluster/security/ask_admission.ts";
import {
  ADMIT_RETRY_LONGEST_MS,
  ADMIT_RETRY_MS,
  CROWD_MS,
} from "../../../lib/cluster/security/rules/mod.ts";
import { presentCertificate } from "../../../lib/cluster/security/returning_member.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { settle } from "../../support/settle.ts";
import { AgreedSecurity, BOB, CLUSTER } from "./agreed_security.ts";

const MEMBER = { id: "01890000-0000-7000-8000-000000000001", name: "ada", address: "a:1" };
const AT = [{ host: "10.0.0.1", port: 8001 }, { host: "10.0.0.2", port: 8001 }];
/** For how long a machine asks where nobody says a word. */
const TIMEOUT_MS = 5_000;

/** What a member does with a question: answers it, or breaks the link, or says nothing. */
type Answer = Message | LinkFailure | undefined;

/** A machine that asks a member which answers as the test says. */
class Asking {
  readonly links: FakeLink[] = [];
  /** How the next dials fail. */
  failure: LinkFailure | undefined;
  readonly network: Network;
  readonly agreed: AgreedSecurity;

  constructor(agreed: AgreedSecurity, answer: (question: Message, asked: number) => Answer) {
    this.agreed = agreed;
    this.network = {
      listen: () => {
        throw new TypeError("It does not listen yet");
      },
      dial: (_address, _timeout, handler) => {
        const { failure } = this;
        if (failure !== undefined) {
          queueMicrotask(() => handler.failed(failure));
          return { cancel: () => {} };
        }
        const link = new FakeLink();
        this.links.push(link);
        const send = link.send.bind(link);
        link.send = (message) => {
          send(message);
          queueMicrotask(() => this.#reply(link, message, answer));
          return true;
        };
        queueMicrotask(() => handler.connected(link));
        return { cancel: () => {} };
      },
    };
  }

  #reply(link: FakeLink, message: Message, answer: (question: Message, asked: number) => Answer) {
    if (message.type === "hello") {
      return link.receive({ type: "welcome", protocol: 1, version: CLUSTER_VERSION, node: MEMBER });
    }
    const reply = answer(message, this.links.length);
    if (reply === undefined) return;
    // What answers no question of its own is nothing to it.
    link.receive({ type: "error", id: 99, code: "REMOVED", message: "another's" });
    if (!("type" in reply)) link.end(reply);
    else link.receive({ id: message["id"] as number, ...reply } as Message);
  }

  /** Lets time pass until it is over; gives the certificate or error, and how long that took. */
  async over<T>(asking: Promise<T>): Promise<[result: T | ClusterError, tookMs: number]> {
    const { clock } = this.agreed;
    const startedAt = clock.time;
    let result: T | ClusterError | undefined;
    asking.then((value) => result = value, (error) => result = error);
    await settle();
    while (result === undefined) {
      clock.advance(Math.max(clock.time, Math.min(...clock.due)));
      await settle();
    }
    return [result, clock.time - startedAt];
  }

  /** Asks to be let in as Bob. */
  async admit() {
    const { agreed, network } = this;
    const { certificates, clock } = agreed;
    const pair = await certificates.newKeyPair();
    const token = agreed.token("join");
    const ports = { clock, network };
    return await this.over(askAdmission(ports, certificates, AT, token, BOB, TIMEOUT_MS, pair));
  }
}

/** What the master answers. */
const ADMITTED = {
  cluster: CLUSTER,
  kind: "node",
  chain: ["C"],
  trust: ["T"],
  removed: [],
} as const;

function failed(code: string): Message {
  return { type: "error", code, message: "no", retryable: true };
}

Deno.test("a machine takes the answer that proves itself, and no changed one", async () => {
  const agreed = await AgreedSecurity.founded();
  for (const change of [{}, { trust: ["T", "X"] }, { kind: "voter" }, { removed: [BOB] }]) {
    const asking = new Asking(agreed, (question) => {
      const token = agreed.copy.tokens.get(String(question["token"]));
      const request = String(question["request"]);
      const proof = answerProof(agreed.certificates, String(token?.hash), request, ADMITTED);
      return { type: "admit", ...ADMITTED, proof, ...change } as Message;
    });
    const [result] = await asking.admit();
    const isChanged = Object.keys(change).length > 0;
    if (isChanged) assertEquals((result as ClusterError).code, "WRONG_AUTHORITY");
    else assertEquals([(result as { id: string }).id, asking.links[0]?.isClosed], [BOB, true]);
  }
});

Deno.test("admission is retried after transient errors, and for longer under overload", async () => {
  const agreed = await AgreedSecurity.founded();
  const table: [answer: Answer, code: string, atLeastMs: number, isRetried: boolean][] = [
    [failed("TOKEN_INVALID"), "TOKEN_INVALID", 0, false],
    [failed("NO_QUORUM"), "NO_QUORUM", TIMEOUT_MS, true],
    [failed("OVERLOADED"), "OVERLOADED", CROWD_MS, true],
    [{ kind: "reset", message: "cut" } as LinkFailure, "UNREACHABLE", TIMEOUT_MS, true],
    [undefined, "TIMEOUT", TIMEOUT_MS, false],
  ];
  for (const [answer, code, atLeastMs, isRetried] of table) {
    const asking = new Asking(agreed, () => answer);
    const [error, tookMs] = await asking.admit();
    assertEquals((error as ClusterError).code, code);
    const isInTime = tookMs >= atLeastMs && tookMs <= atLeastMs + ADMIT_RETRY_LONGEST_MS;
    assertEquals([isInTime, asking.links.length > 1], [true, isRetried], `${code}: ${tookMs} ms`);
    assertEquals(asking.links.every(({ isClosed }) => isClosed), true);
    assertEquals(agreed.clock.due, [], "no timer is left");
  }
  // The first pause is short: some had their turn by then.
  const asking = new Asking(agreed, (_, asked) => failed(asked === 1 ? "OVERLOADED" : "REMOVED"));
  const [error, tookMs] = await asking.admit();
  assertEquals([(error as ClusterError).code, tookMs <= ADMIT_RETRY_MS], ["REMOVED", true]);
});

Deno.test("a failed admission names the addresses tried, or the member that refused", async () => {
  const asking = new Asking(await AgreedSecurity.founded(), () => undefined);
  asking.failure = { kind: "refused", message: "nobody listens" };
  const [nobody, atOnceMs] = await asking.admit();
  const where = AT.map(({ host, port }) => `${host}:${port} (nobody listens)`).join(", ");
  assertEquals((nobody as ClusterError).message, `No member of the cluster answered at ${where}`);
  assertEquals([atOnceMs < TIMEOUT_MS, (nobody as ClusterError).details], [true, undefined]);
  // Whoever has too many handshakes under way closes them without a word.
  asking.failure = { kind: "reset", message: "cut" };
  const [closed, laterMs] = await asking.admit();
  assertEquals([(closed as ClusterError).code, laterMs >= TIMEOUT_MS], ["NO_CLUSTER", true]);
  const error = new ClusterError("SECURED", "provide a token", { details: { a: 1 } });
  asking.failure = { kind: "rejected", message: "no", error };
  const [refused] = await asking.admit() as [ClusterError, number];
  assertEquals([refused.code, refused.details], ["SECURED", { a: 1 }]);
  assertEquals(refused.message, "Cannot join through 10.0.0.1:8001: provide a token");
});

Deno.test("a member that relays a renewal cannot add its own CA", async () => {
  const agreed = await AgreedSecurity.founded();
  const { certificates, clock, founder: { certificate } } = agreed;
  const times = { notBefore: 0, notAfter: 2 * clock.time };
  const [older, newer, foreign] = [
    {
      certificate: certificate.trust[0] as string,
      privateKey: agreed.keys.open(agreed.copy.authorities[0]!)!.privateKey,
    },
    await certificates.newAuthority("new", times),
    await certificates.newAuthority("foreign", times),
  ];
  const pair = await certificates.newKeyPair();
  const uri = `muster://${CLUSTER}/voter/${certificate.id}`;
  const own = await certificates.signMember(newer, uri, pair.publicKey, times);
  const chain = [own, await certificates.crossSign(older, newer, times), older.certificate];
  const trust = [older, newer, foreign].map((each) => each.certificate);
  const asking = new Asking(agreed, () => ({ type: "renew", ...ADMITTED, chain, trust }));
  const ports = { clock, network: asking.network };
  const renewing = askRenewal(ports, certificates, AT, certificate, TIMEOUT_MS, pair);
  const [renewed] = await asking.over(renewing);
  assertEquals(renewed, {
    ...certificate,
    chain,
    trust: trust.slice(0, 2),
    privateKey: pair.privateKey,
  });
});

Deno.test("an admission that lacks a certificate, or anything else, is refused", () => {
  assertEquals(parseAdmitted({ ...ADMITTED, kind: "voter", more: 1 } as JsonObject), {
    ...ADMITTED,
    kind: "voter",
  });
  const wrong = [
    ...[{ cluster: "x" }, { kind: "client" }, { chain: [] }, { chain: [1] }, { chain: "C" }],
    ...[{ trust: [] }, { trust: undefined }, { removed: [null] }, { removed: undefined }],
  ];
  for (const fault of wrong) {
    const parse = () => parseAdmitted({ ...ADMITTED, ...fault } as unknown as JsonObject);
    assertEquals(assertThrows(parse, ClusterError).code, "BAD_MESSAGE", JSON.stringify(fault));
  }
});

Deno.test("a member is told that its token is for another cluster than its folder", async () => {
  const agreed = await AgreedSecurity.founded();
  const { certificates, clock, keys, founder: { certificate } } = agreed;
  const token = { ...agreed.token("join"), pin: "another" };
  const elsewhere = { ...ADMITTED, cluster: BOB };
  const asking = new Asking(agreed, ({ request }) => {
    const hash = certificates.digest(token.secret);
    const proof = answerProof(certificates, hash, String(request), elsewhere);
    return { type: "admit", ...elsewhere, proof } as Message;
  });
  const returning = {
    ...{ cryptography: certificates, keys, token, members: AT, keepComing: () => {} },
    ...{ guard: new LinkGuard(certificates, () => clock.time) },
    ports: { clock, network: asking.network },
  };
  const kept = { certificate, sealKeys: [], authorities: [], removed: [] };
  const [error] = await asking.over(presentCertificate(returning, kept));
  assertEquals((error as ClusterError).code, "OTHER_CLUSTER");
});
