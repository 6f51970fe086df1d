import {
  array,
  boolean,
  integer,
  matching,
  object,
  reply,
  type RequestOf,
  singleService,
  string,
  tableService,
} from "../../base/core/shapes/mod.ts";
import { CERTIFICATE_BATCH, DIRECTORY_CA_CHARACTERS } from "./limits.ts";
import type { CertificatesView } from "./types.ts";

const SETUP = object({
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
});
const view = reply<CertificatesView>();

/** @internal The service behind `muster certs`. */
export const CERTS_SERVICE = tableService("muster.certs", { from: "anyone", token: "direct" }, {
  list: { request: object({}), reply: view, rights: ["operate"] },
  setup: { request: SETUP, reply: view, rights: ["admin"] },
});

/** The service through which a voter passes those requests to the master. */
export const CERTS_MASTER_SERVICE = tableService("muster.certs-master", { from: "voter" }, {
  list: { request: object({}), reply: view },
  setup: { request: SETUP, reply: view },
});

/** An operator's request. */
export type CertsRequest = RequestOf<typeof CERTS_SERVICE>;

/** The certificate that a member has for a name; `issuedAt` is 0 if it has none. */
export type Held = { host: string; issuedAt: number };

/** A certificate on its way to a member's proxy. */
export type Handed = Held & { cert: string; key: string };

/** The service through which members get newer certificates and their keys. */
export const CERT_KEYS_SERVICE = singleService("muster.cert-keys", { from: "member" }, {
  request: object({
    held: array(object({ host: string, issuedAt: integer(0) }), CERTIFICATE_BATCH),
  }),
  reply: reply<Handed[]>(),
});

/** Whether a member answers a name's challenges, lacks port 80, or does not serve the name. */
export type ChallengeReply = "ready" | "unbound" | "absent";

/** Gives a member a challenge. Without one, it only asks whether the member could answer one. */
export const CHALLENGE_SERVICE = singleService("muster.cert-challenge", { from: "voter" }, {
  request: object({ host: string }, { challenge: object({ token: string, answer: string }) }),
  reply: reply<ChallengeReply>(),
});
