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
} from "../core/mod.ts";
import { type FailedDial, helloMessage, openFirstLink } from "../transport/mod.ts";
import { admissionProof, type Admitted, answerProof, renewalRequest } from "./admission_desk.ts";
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

/** The message by which a machine asks for its first certificate, and the type of its answer. */
export const ADMIT = "admit";
/** Errors of a cluster, or of who is in its place, that may let the machine in soon. */
const PASSING: ReadonlySet<string> = new Set([
  ...["OVERLOADED", "AUTHORITY_LOCKED", "NO_QUORUM", "NOT_MASTER", "NOT_READY"],
  ...["UNREACHABLE", "TIMEOUT"],
]);

/** The message by which a member asks for its next one. */
export const RENEW = "renew";

/**
 * Asks to be let into a secured cluster through any of its members.
 *
 * Nothing is said to who does not lead to the authority that the token names, and the secret of the
 * token is said to nobody.
 *
 * @param node who this machine will be.
 * @param timeoutMs for all of it.
 * @param pair the keys for the certificate. A machine that asks again with them, because the answer
 * was lost, is let in by the use of the token that it had.
 * @throws {ClusterError} what the cluster refused with, `NO_CLUSTER` when nobody answered,
 * `WRONG_AUTHORITY` when who passed the answer on has changed it.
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
 * Asks for the next certificate of a member that cannot join, as its last one has ended.
 *
 * @param pair the keys for it; the same ones whenever it asks again.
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
  // A member that passes the answer on could add an authority of its own.
  const pins = new Set(cryptography.factsOf(certificate.trust).map(({ key }) => key));
  const proven = provenKeys(cryptography.factsOf(chain), pins, ports.clock.wallTime());
  const believed = trust.filter((each) => {
    const [authority] = cryptography.factsOf([each]);
    return authority !== undefined && (pins.has(authority.key) || proven.has(authority.key));
  });
  return { ...certificate, chain, trust: believed, privateKey: pair.privateKey };
}

/**
 * Asks until there is an answer: for a while where there is no master, and for long where too many
 * ask, since each has its turn.
 *
 * @param timeoutMs without a word of the cluster.
 * @param digits hexadecimal, others for each machine: those that start together part by them.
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
    mayPass: (error) => {
      if (!(error instanceof ClusterError)) return false;
      const { code, details } = error;
      const isUnresolved = details?.["unresolved"] === true;
      if (code === "OVERLOADED") giveUpAt = startedAt + CROWD_MS;
      if (isUnresolved) return clock.now() < startedAt + UNRESOLVED_MS;
      // A member that has too many handshakes under way closes those of strangers without a word.
      const mayPass = PASSING.has(code) || details?.["closed"] === true;
      return mayPass && clock.now() < giveUpAt;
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

/**
 * A member that answered, and refused us or was refused, says more than those that did not answer.
 */
function notReached(tried: readonly FailedDial[]): ClusterError {
  const told = tried.find(({ refusal }) => refusal !== undefined);
  const where = (each: FailedDial) => formatAddress(each.address);
  if (told?.refusal !== undefined) {
    const { code, message, retryable, details } = told.refusal;
    const text = `Cannot join through ${where(told)}: ${message}`;
    return ClusterError.from({ code, message: text, retryable, details });
  }
  const list = tried.map((each) => `${where(each)} (${each.failure.message})`).join(", ");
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

/**
 * Reads the answer to either request.
 *
 * @throws {ClusterError} `BAD_MESSAGE`.
 */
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
