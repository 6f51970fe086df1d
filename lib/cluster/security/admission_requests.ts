import { ClusterError, type Message } from "../../base/core/mod.ts";
import type { Connection, MessageHandler, Messages } from "../../base/transport/mod.ts";
import { errorMessage, numberOf } from "../../base/wire/mod.ts";
import { ADMISSION, type AdmissionCalls, type MemberRequest } from "./admission_calls.ts";
import { ADMIT, RENEW } from "./ask_admission.ts";
import { ADMISSIONS_AT_ONCE } from "./rules/mod.ts";
import type { WrongTokens } from "./wrong_tokens.ts";

/** Asks a member that must not see an admin token where to present it. */
const FIND_VOTERS = "find-voters";

/**
 * Relays certificate requests to the master, for machines without a valid certificate. Anyone may
 * send them, so each link may have one in flight, and the total is bounded.
 */
export class AdmissionRequests {
  /** The messages of machines without a valid certificate. */
  readonly messages: Messages;
  readonly #calls: Pick<AdmissionCalls, "leader">;
  readonly #wrong: Pick<WrongTokens, "note">;
  readonly #votersFor: (token: unknown) => Promise<string[]>;
  readonly #asking = new Set<Connection>();

  /** `votersFor` gives the addresses at which the admin token with that ID may be presented. */
  constructor(
    calls: Pick<AdmissionCalls, "leader">,
    wrong: Pick<WrongTokens, "note">,
    votersFor: (token: unknown) => Promise<string[]>,
  ) {
    this.#votersFor = votersFor;
    this.#calls = calls;
    this.#wrong = wrong;
    const handler: MessageHandler = {
      from: "stranger",
      receive: (connection, message) => void this.#passOn(connection, message),
    };
    this.messages = { [ADMIT]: handler, [RENEW]: handler, [FIND_VOTERS]: handler };
  }

  async #passOn(connection: Connection, message: Message): Promise<void> {
    const { type } = message;
    const number = numberOf(message);
    const asking = this.#asking;
    if (asking.has(connection) || asking.size >= ADMISSIONS_AT_ONCE) {
      const reason = "Too many certificate requests on this node; try again in a moment";
      connection.send(errorMessage(new ClusterError("OVERLOADED", reason), number));
      return;
    }
    asking.add(connection);
    try {
      if (type === FIND_VOTERS) {
        connection.send({ type, ...number, voters: await this.#votersFor(message["token"]) });
        return;
      }
      const request = type === ADMIT ? admissionOf(message) : renewalOf(connection, message);
      const answer = await this.#calls.leader(request);
      connection.send({ ...answer, type, ...number });
    } catch (error) {
      const isWrong = error instanceof ClusterError && error.code === "TOKEN_INVALID";
      if (isWrong) this.#wrong.note(connection.link.remote.host);
      connection.send(errorMessage(ClusterError.from(error), number));
    } finally {
      asking.delete(connection);
      // Another request needs another handshake, and those are throttled.
      connection.close("request complete");
    }
  }
}

/** Passes on only the known fields of a stranger's message. */
function admissionOf({ token, proof, node, request }: Message): MemberRequest {
  return ADMISSION.parse({ op: "admit", token, proof, node, request });
}

/**
 * Requires the member's expired certificate on the link. Otherwise anyone could make the master
 * verify signatures.
 */
function renewalOf({ link: { standing } }: Connection, message: Message): MemberRequest {
  const { node, request, key, signature } = message;
  const wish = ADMISSION.parse({ op: "renew", node, request, key, signature });
  const shown = standing !== undefined && "identity" in standing ? standing.identity.id : undefined;
  if (shown === node) return wish;
  const reason = "To renew a certificate, a member must present its current one";
  throw new ClusterError("UNAUTHENTICATED", reason);
}
