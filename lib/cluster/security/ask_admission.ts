import {
  type Address,
  ClusterError,
  DIAL_MS,
  formatAddress,
  isId,
  type JsonObject,
  type KeyPair,
  type Link,
  type Message,
  type Millis,
  type NodeId,
  type Ports,
  retry,
  SeededRandom,
} from "../../base/core/mod.ts";
import { type FailedDial, helloMessage, openFirstLink } from "../../base/transport/mod.ts";
import {
  admissionProof,
  type Admitted,
  answerProof,
  renewalRequest,
} from "./certificate_issuer.ts";
import type { Cryptography } from "./cryptography.ts";
import type { MemberCertificate } from "./link_guard.ts";
import {
  ADMIT_RETRY_LONGEST_MS,
  ADMIT_RETRY_MS,
  CROWD_MS,
  provenKeys,
  type Token,
  UNRESOLVED_MS,
} from "./rules/mod.ts";

/** The message type of an admission request and its reply. */
export const ADMIT = "admit";
/** Errors that are worth a retry. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  ...["OVERLOADED", "AUTHORITY_LOCKED", "NO_QUORUM", "NOT_MASTER", "NOT_READY"],
  ...["UNREACHABLE", "TIMEOUT"],
]);

/** The message type of a renewal request and its reply. */
export const RENEW = "renew";

/**
 * Requests admission to a secured cluster through any member. It talks only to peers whose chain
 * leads to the token's CA, and never sends the token's secret.
 *
 * @param pair the certificate's keys. A retry with the same keys costs no further use of the token.
 * @throws {ClusterError} the cluster's refusal, `NO_CLUSTER` if no member answered, or
 * `WRONG_AUTHORITY` if the relaying member altered the reply.
 */
export async function askAdmission(
  ports: Pick<Ports, "clock" | "network">,
  cryptography: Cryptography,
  addresses: readonly Address[],
  token: Token,
  node: NodeId,
  timeoutMs: Millis,
  pair: KeyPair,
): Promise<MemberCertificate> {
  const request = await cryptography.newRequest(pair);
  const secretHash = cryptography.digest(token.secret);
  const proof = admissionProof(cryptography, secretHash, node, request);
  const question = { type: ADMIT, id: 1, token: token.id, proof, node, request };
  const answer = await askInTurn(ports, addresses, question, timeoutMs, proof);
  const admitted = parseAdmitted(answer);
  const expected = answerProof(cryptography, secretHash, request, admitted);
  if (!cryptography.isSame(expected, String(answer["proof"]))) {
    throw new ClusterError(
      "WRONG_AUTHORITY",
      "The contacted member altered the master's response: join through another, and remove " +
        "that one",
    );
  }
  return { ...admitted, id: node, privateKey: pair.privateKey };
}

/**
 * Requests a new certificate for a member whose current one has expired.
 *
 * @param pair the new keys, which must be the same on every retry.
 * @throws {ClusterError} as {@linkcode askAdmission}.
 */
export async function askRenewal(
  ports: Pick<Ports, "clock" | "network">,
  cryptography: Cryptography,
  addresses: readonly Address[],
  certificate: MemberCertificate,
  timeoutMs: Millis,
  pair: KeyPair,
): Promise<MemberCertificate> {
  const wish = await renewalRequest(cryptography, certificate, pair);
  const question = { type: RENEW, id: 1, ...wish };
  const answer = await askInTurn(
    ports,
    addresses,
    question,
    timeoutMs,
    cryptography.digest(wish.key),
  );
  const { chain, trust } = parseAdmitted(answer);
  // The relaying member could have added its own CA.
  const pins = new Set(cryptography.factsOf(certificate.trust).map(({ key }) => key));
  const proven = provenKeys(cryptography.factsOf(chain), pins, ports.clock.wallTime());
  const believed = trust.filter((each) => {
    const [authority] = cryptography.factsOf([each]);
    return authority !== undefined && (pins.has(authority.key) || proven.has(authority.key));
  });
  return { ...certificate, chain, trust: believed, privateKey: pair.privateKey };
}

/**
 * Retries transient errors for `timeoutMs`, or for `CROWD_MS` if the cluster is overloaded.
 * `digits` is a per-machine hex string that seeds the jitter.
 */
async function askInTurn(
  ports: Pick<Ports, "clock" | "network">,
  addresses: readonly Address[],
  question: Message,
  timeoutMs: Millis,
  digits: string,
): Promise<Message> {
  const { clock } = ports;
  const startedAt = clock.now();
  let giveUpAt = startedAt + timeoutMs;
  const once = async () => {
    const link = await openLink(ports, addresses, timeoutMs);
    return await ask(ports, link, question, timeoutMs);
  };
  return await retry(clock, once, {
    pauseMs: ADMIT_RETRY_MS,
    longestPauseMs: ADMIT_RETRY_LONGEST_MS,
    random: new SeededRandom(Number.parseInt(digits.slice(0, 8), 16)),
    shouldRetry: (error) => {
      if (!(error instanceof ClusterError)) return false;
      const { code, details } = error;
      const isUnresolved = details?.["unresolved"] === true;
      if (code === "OVERLOADED") giveUpAt = startedAt + CROWD_MS;
      if (isUnresolved) return clock.now() < startedAt + UNRESOLVED_MS;
      // A member with too many handshakes closes new connections without a reply.
      const shouldRetry = TRANSIENT_CODES.has(code) || details?.["closed"] === true;
      return shouldRetry && clock.now() < giveUpAt;
    },
  });
}

function openLink(
  ports: Pick<Ports, "clock" | "network">,
  addresses: readonly Address[],
  withinMs: Millis,
): Promise<Link> {
  const hello = helloMessage({ role: "client", channel: "data" });
  return new Promise((resolve, reject) => {
    openFirstLink(ports, addresses, hello, { eachMs: DIAL_MS, withinMs }, {
      opened: resolve,
      failed: (tried) => reject(notReached(tried)),
    });
  });
}

/** Prefers a refusal, which is more informative than no answer. */
function notReached(tried: readonly FailedDial[]): ClusterError {
  const told = tried.find(({ refusal }) => refusal !== undefined);
  const where = (each: FailedDial) => formatAddress(each.address);
  if (told?.refusal !== undefined) {
    const { code, message, retryable, details } = told.refusal;
    const text = `Cannot join through ${where(told)}: ${message}`;
    return ClusterError.from({ code, message: text, retryable, details });
  }
  const list = tried.map((each) => `${where(each)} (${each.failure.message})`).sort().join(", ");
  const unresolved = tried.some(({ failure }) => failure.isNameUnknown);
  const closed = tried.some(({ failure: { kind } }) => kind === "reset" || kind === "closed");
  return new ClusterError("NO_CLUSTER", `No member of the cluster answered at ${list}`, {
    ...closed ? { details: { closed } } : unresolved ? { details: { unresolved } } : {},
  });
}

function ask(
  { clock }: Pick<Ports, "clock">,
  link: Link,
  question: Message,
  timeoutMs: Millis,
): Promise<Message> {
  return new Promise((resolve, reject) => {
    const end = (settle: () => void) => {
      timer.cancel();
      link.attach({ message: () => {}, closed: () => {} });
      link.close("request complete");
      settle();
    };
    const fail = (error: ClusterError) => end(() => reject(error));
    const timer = clock.setTimer(timeoutMs, () => {
      const reason = `No answer to the request for a certificate in ${timeoutMs} ms`;
      fail(new ClusterError("TIMEOUT", reason));
    });
    link.attach({
      message: (message) => {
        if (message["id"] !== question["id"]) return;
        if (message.type === "error") fail(ClusterError.from(message));
        else end(() => resolve(message));
      },
      closed: ({ message }) =>
        fail(new ClusterError("UNREACHABLE", `The connection broke: ${message}`)),
    });
    link.send(question);
  });
}

/** Parses the reply to either request, or throws `BAD_MESSAGE`. */
export function parseAdmitted(
  { cluster, kind, chain, trust, removed }: Message | JsonObject,
): Admitted {
  const isSound = isId(cluster) && (kind === "voter" || kind === "node") && isTexts(chain) &&
    chain.length > 0 && isTexts(trust) && trust.length > 0 && isTexts(removed);
  if (isSound) return { cluster, kind, chain, trust, removed };
  throw new ClusterError("BAD_MESSAGE", "The answer to the request has no certificate");
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((each) => typeof each === "string");
}
