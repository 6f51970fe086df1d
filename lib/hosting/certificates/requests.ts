import {
  array,
  boolean,
  integer,
  matching,
  object,
  type Shape,
  string,
  tagged,
} from "../../base/core/shapes/mod.ts";
import type { Challenge } from "../web/mod.ts";
import { CERTIFIED_NAMES, DIRECTORY_CA_CHARACTERS } from "./limits.ts";
import type { CaSettings } from "./types.ts";

/** The service behind `muster certs`. */
export const CERTS_SERVICE = "muster.certs";
/** The service through which a voter passes those requests to the master. */
export const CERTS_MASTER_SERVICE = "muster.certs-master";
/** The service through which members get certificates and their keys. */
export const CERT_KEYS_SERVICE = "muster.cert-keys";
/** The service through which the master gives members a challenge. */
export const CHALLENGE_SERVICE = "muster.cert-challenge";

/** An operator's request. */
export type CertsRequest =
  | { op: "list" }
  | { op: "setup"; email: string; reset?: boolean } & Partial<CaSettings>;

/** Validates an operator's request. */
export const CERTS_REQUEST: Shape<CertsRequest> = tagged("op", {
  list: object({}),
  setup: object({
    email: matching("an email address", /^[\w.+'=-]{1,64}@[a-z\d.-]{1,253}$/i),
  }, {
    directory: matching(
      "an https:// URL without a password",
      /^https:\/\/[\w.:[\]-]{1,260}(?:\/[!-~]{0,512})?$/,
    ),
    directoryCa: matching(
      `PEM certificates of up to ${DIRECTORY_CA_CHARACTERS} characters`,
      new RegExp(`^(?=-----BEGIN CERTIFICATE-----)[\\w\\s+/=-]{1,${DIRECTORY_CA_CHARACTERS}}$`),
    ),
    reset: boolean,
  }),
});

/** The certificate that a member has for a name; `issuedAt` is 0 if it has none. */
export type Held = { host: string; issuedAt: number };

/** A certificate on its way to a member's proxy. */
export type Handed = Held & { cert: string; key: string };

/** Validates a member's request for newer certificates. */
export const KEYS_REQUEST: Shape<{ held: readonly Held[] }> = object({
  held: array(object({ host: string, issuedAt: integer(0) }), CERTIFIED_NAMES),
});

/** Without a challenge, it only asks whether the member could answer one. */
export const CHALLENGE_REQUEST: Shape<{ host: string; challenge?: Challenge }> = object(
  { host: string },
  { challenge: object({ token: string, answer: string }) },
);

/** Whether a member answers a name's challenges, lacks port 80, or does not serve the name. */
export type ChallengeReply = "ready" | "unbound" | "absent";

/** Returns a request that has that shape, or throws `BAD_REQUEST`. */
export function parsed<Request>(check: Shape<Request>, body: unknown): Request {
  check(body, "request");
  return body as Request;
}
